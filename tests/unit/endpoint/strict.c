/* The objects of libfabric call through tables, which are replaced here by altered copies. */
#include "strict.h"

#include <rdma/fi_domain.h>
#include <rdma/fi_endpoint.h>
#include <rdma/fi_tagged.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define MODES   (FI_MR_LOCAL | FI_MR_ENDPOINT)
#define REGIONS 64U

typedef struct region {
    struct fid_mr mr; /* first */
    const char *data;
    size_t bytes;
    uint64_t access;
    bool is_used, is_bound, is_enabled;
} region;

strict_state strict;

static region regions[REGIONS];
static __typeof__(fi_getinfo) *real_getinfo;
static __typeof__(fi_fabric) *real_fabric;
static struct tables {
    struct fi_ops_fabric fabric;
    struct fi_ops_domain domain;
    struct fi_ops_mr mr;
    struct fi_ops ep;
    struct fi_ops_msg msg;
    struct fi_ops_tagged tagged;
} real, altered;

static void demand(bool holds, const char *fault)
{
    if (!holds) {
        (void)fprintf(stderr, "the strict provider: %s\n", fault);
        abort();
    }
}

/* ---------------------------------------------------------------- regions */

static int close_region(struct fid *fid)
{
    region *const r = (region *)fid;

    demand(r->is_used, "a region is closed twice");
    strict.pinned -= r->bytes;
    *r = (region){0};
    return 0;
}

static int bind_region(struct fid *fid, struct fid *owner, uint64_t flags)
{
    ((region *)fid)->is_bound = owner->fclass == FI_CLASS_EP && flags == 0;
    return 0;
}

static int control_region(struct fid *fid, int command, void *argument)
{
    region *const r = (region *)fid;

    (void)argument;
    r->is_enabled = r->is_bound && command == FI_ENABLE;
    return 0;
}

static int open_region(struct fid *domain, const void *data, size_t bytes, uint64_t access, uint64_t offset,
                       uint64_t key, uint64_t flags, struct fid_mr **made, void *context)
{
    static struct fi_ops table = {
        .size = sizeof table, .close = close_region, .bind = bind_region, .control = control_region};
    region *r = regions;

    (void)domain, (void)offset, (void)key, (void)flags, (void)context;
    while (r->is_used) {
        demand(++r < regions + REGIONS, "there are too many regions");
    }
    *r = (region){
        .mr = {.fid.ops = &table, .mem_desc = r}, .data = data, .bytes = bytes, .access = access, .is_used = true};
    strict.registrations++;
    strict.pinned += bytes;
    *made = &r->mr;
    return 0;
}

static void check(const char *data, size_t bytes, const region *r, uint64_t access)
{
    strict.registrations += r == NULL;
    demand(r == NULL ||
               (r->is_enabled && (r->access & access) != 0 && data >= r->data && data + bytes <= r->data + r->bytes),
           "a descriptor does not fit its buffer");
}

/* ---------------------------------------------------------------- the endpoint */

static ssize_t send_frame(struct fid_ep *ep, const struct fi_msg *message, uint64_t flags)
{
    struct fi_msg plain = *message;

    if ((flags & FI_INJECT) == 0) {
        check(message->msg_iov->iov_base, message->msg_iov->iov_len, message->desc != NULL ? *message->desc : NULL,
              FI_SEND);
    }
    plain.desc = NULL;
    return real.msg.sendmsg(ep, &plain, flags);
}

static ssize_t receive_frame(struct fid_ep *ep, void *data, size_t bytes, void *descriptor, fi_addr_t from,
                             void *context)
{
    check(data, bytes, descriptor, FI_RECV);
    return real.msg.recv(ep, data, bytes, NULL, from, context);
}

static ssize_t send_bulk(struct fid_ep *ep, const void *data, size_t bytes, void *descriptor, fi_addr_t to,
                         uint64_t tag, void *context)
{
    check(data, bytes, descriptor, FI_SEND);
    return real.tagged.send(ep, data, bytes, NULL, to, tag, context);
}

static ssize_t receive_bulk(struct fid_ep *ep, void *data, size_t bytes, void *descriptor, fi_addr_t from, uint64_t tag,
                            uint64_t ignored, void *context)
{
    check(data, bytes, descriptor, FI_RECV);
    return real.tagged.recv(ep, data, bytes, NULL, from, tag, ignored, context);
}

static int close_endpoint(struct fid *ep)
{
    demand(strict.pinned == 0, "the endpoint is closed before its regions");
    return real.ep.close(ep);
}

/* Keeps the object's table in `real`, and gives it the copy in `altered`. */
#define REPLACE(name, table) (real.name = altered.name = *(table), (table) = &altered.name)

static int open_endpoint(struct fid_domain *domain, struct fi_info *info, struct fid_ep **ep, void *context)
{
    const int mode = info->domain_attr->mr_mode;

    info->domain_attr->mr_mode &= ~MODES;
    const int result = real.domain.endpoint(domain, info, ep, context);

    info->domain_attr->mr_mode = mode;
    if (result == 0 && info->ep_attr->type == FI_EP_RDM) { /* the provider opens others for itself */
        REPLACE(ep, (*ep)->fid.ops);
        REPLACE(msg, (*ep)->msg);
        REPLACE(tagged, (*ep)->tagged);
        altered.ep.close = close_endpoint;
        altered.msg.sendmsg = send_frame;
        altered.msg.recv = receive_frame;
        altered.tagged.send = send_bulk;
        altered.tagged.recv = receive_bulk;
    }
    return result;
}

static int open_domain(struct fid_fabric *fabric, struct fi_info *info, struct fid_domain **domain, void *context)
{
    const int mode = info->domain_attr->mr_mode;

    info->domain_attr->mr_mode &= ~MODES;
    const int result = real.fabric.domain(fabric, info, domain, context);

    info->domain_attr->mr_mode = mode;
    if (result == 0) {
        REPLACE(domain, (*domain)->ops);
        REPLACE(mr, (*domain)->mr);
        altered.domain.endpoint = open_endpoint;
        altered.mr.reg = open_region;
    }
    return result;
}

/* ---------------------------------------------------------------- the library */

static int open_fabric(struct fi_fabric_attr *attributes, struct fid_fabric **fabric, void *context)
{
    const int result = real_fabric(attributes, fabric, context);

    if (result == 0 && strict.is_on) {
        REPLACE(fabric, (*fabric)->ops);
        altered.fabric.domain = open_domain;
    }
    return result;
}

static int get_info(uint32_t version, const char *node, const char *service, uint64_t flags,
                    const struct fi_info *hints, struct fi_info **list)
{
    const int result = real_getinfo(version, node, service, flags, hints, list);

    for (struct fi_info *info = result == 0 && strict.is_on && hints != NULL ? *list : NULL; info != NULL;
         info = info->next) {
        info->domain_attr->mr_mode |= hints->domain_attr->mr_mode & MODES;
    }
    return result;
}

/* The linker prescribes these names. */
// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,readability-identifier-naming)
void *__real_dlsym(void *handle, const char *name);
void *__wrap_dlsym(void *handle, const char *name);

void *__wrap_dlsym(void *handle, const char *name)
{
    void *const found = __real_dlsym(handle, name);

    if (found != NULL && strcmp(name, "fi_getinfo") == 0) {
        real_getinfo = (__typeof__(real_getinfo))found;
        return (void *)get_info;
    }
    if (found != NULL && strcmp(name, "fi_fabric") == 0) {
        real_fabric = (__typeof__(real_fabric))found;
        return (void *)open_fabric;
    }
    return found;
}
// NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,readability-identifier-naming)
