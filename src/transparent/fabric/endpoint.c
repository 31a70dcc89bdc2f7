/* The operations of endpoint.h, on one reliable endpoint of libfabric with one completion queue. */
#include "transparent/fabric/endpoint.h"

#include "transparent/fabric/provider.h"
#include "transparent/fabric/serve.h"

#include <rdma/fi_cm.h>
#include <rdma/fi_domain.h>
#include <rdma/fi_endpoint.h>
#include <rdma/fi_errno.h>
#include <rdma/fi_tagged.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SENDS_MAX  256U /* that await their completion */
#define FRAMES_MAX 256U /* receives that are posted, besides one bulk for each rank */
#define BATCH      64U  /* completions in one read */
#define NAME_BYTES 32U

/* A send or receive that the provider holds. */
typedef struct operation {
    struct fi_context2 context; /* first, so that a completion points to the operation */
    struct operation *next_free;
    uint64_t id;
    bool is_send;
    char copy[ENDPOINT_COPIED_MAX];
} operation;

typedef struct address {
    char provider[NAME_BYTES];
    uint32_t protocol, format;
    char name[ENDPOINT_ADDRESS_BYTES - NAME_BYTES - 2 * sizeof(uint32_t)];
} address;

_Static_assert(sizeof(address) == sizeof(endpoint_address), "an endpoint_address holds an address");

static struct endpoint {
    struct fid_fabric *fabric;
    struct fid_domain *domain;
    struct fid_av *vector;
    struct fid_cq *queue;
    struct fid_ep *ep;
    address own;
    char description[ENDPOINT_TEXT_BYTES];
    size_t inject_bytes;
    uint32_t ranks, open_sends;
    fi_addr_t *peers;
    operation *operations, *free; /* the array is used from its start, so that few pages are touched */
    size_t used, capacity;
} self;

/* ---------------------------------------------------------------- opening and closing */

static void close_objects(void)
{
#define CLOSE(object) ((void)((object) && fi_close(&(object)->fid)), (object) = NULL)
    CLOSE(self.ep);
    CLOSE(self.vector);
    CLOSE(self.queue);
    CLOSE(self.domain);
    CLOSE(self.fabric);
}

static void close_endpoint(void)
{
    close_objects();
    free(self.peers);
    free(self.operations);
    self = (struct endpoint){0};
}

static bool open_objects(struct fi_info *info, cairn_error *error)
{
    struct fi_av_attr vector = {.type = FI_AV_TABLE, .count = self.ranks};
    struct fi_cq_attr queue = {.size = self.capacity, .format = FI_CQ_FORMAT_MSG, .wait_obj = FI_WAIT_NONE};
    size_t name_bytes = sizeof self.own.name;
    self.own = (address){.protocol = info->ep_attr->protocol, .format = info->addr_format};
    return !(provider_failed(fi_domain(self.fabric, info, &self.domain, NULL), "fi_domain", error) ||
             provider_failed(fi_av_open(self.domain, &vector, &self.vector, NULL), "fi_av_open", error) ||
             provider_failed(fi_cq_open(self.domain, &queue, &self.queue, NULL), "fi_cq_open", error) ||
             provider_failed(fi_endpoint(self.domain, info, &self.ep, NULL), "fi_endpoint", error) ||
             provider_failed(fi_ep_bind(self.ep, &self.vector->fid, 0), "fi_ep_bind", error) ||
             provider_failed(fi_ep_bind(self.ep, &self.queue->fid, FI_TRANSMIT | FI_RECV), "fi_ep_bind", error) ||
             provider_failed(fi_enable(self.ep), "fi_enable", error) ||
             provider_failed(fi_getname(&self.ep->fid, self.own.name, &name_bytes), "fi_getname", error));
}

static cairn_status attempt(struct fid_fabric *fabric, struct fi_info *info, cairn_error *error)
{
    self.fabric = fabric;
    (void)snprintf(self.description, sizeof self.description, "%s on %s", info->fabric_attr->prov_name,
                   info->domain_attr->name);
    if (!open_objects(info, error)) {
        close_objects();
        return cairn_wrap(error, CAIRN_E_IO, "%s", self.description);
    }
    (void)snprintf(self.own.provider, sizeof self.own.provider, "%s", info->fabric_attr->prov_name);
    self.inject_bytes = info->tx_attr->inject_size;
    return CAIRN_OK;
}

static cairn_status open_endpoint(endpoint_request *request, cairn_error *error)
{
    close_endpoint();
    self.ranks = request->rank;
    self.capacity = (size_t)SENDS_MAX + FRAMES_MAX + self.ranks;
    self.peers = calloc(self.ranks, sizeof *self.peers);
    self.operations = calloc(self.capacity, sizeof *self.operations);
    if (!self.peers || !self.operations)
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory for an endpoint");
    for (uint32_t rank = 0; rank < self.ranks; rank++)
        self.peers[rank] = FI_ADDR_NOTAVAIL;
    if (provider_choose(self.ranks, attempt, error) != CAIRN_OK)
        return CAIRN_E_IO;
    memcpy(request->data, &self.own, sizeof self.own);
    memcpy(request->text, self.description, sizeof self.description);
    return CAIRN_OK;
}

static cairn_status add_peer(const endpoint_request *request, cairn_error *error)
{
    address other;
    memcpy(&other, request->data, sizeof other);
    if (request->rank >= self.ranks)
        return cairn_fail(error, CAIRN_E_INVALID, "there is no rank %u", request->rank);
    if (memcmp(&other, &self.own, offsetof(address, name)) != 0)
        return cairn_fail(error, CAIRN_E_INVALID, "rank %u has the provider %.*s, which cannot reach %s", request->rank,
                          (int)NAME_BYTES, other.provider, self.description);
    int added = fi_av_insert(self.vector, other.name, 1, &self.peers[request->rank], 0, NULL);
    return provider_failed(added == 0 ? -FI_EADDRNOTAVAIL : added, "fi_av_insert", error) ? CAIRN_E_IO : CAIRN_OK;
}

/* ---------------------------------------------------------------- messages */

static operation *take_operation(void)
{
    operation *taken = self.free;
    if (taken)
        self.free = taken->next_free;
    else if (self.used < self.capacity)
        taken = &self.operations[self.used++];
    return taken;
}

static void release_operation(operation *done)
{
    done->next_free = self.free;
    self.free = done;
}

/* Every send has a completion, also a short one: only that shows whether it needs further polls. */
static ssize_t post_send(const endpoint_request *request, operation *send)
{
    fi_addr_t peer = self.peers[request->rank];
    if (request->operation == ENDPOINT_SEND_BULK)
        return fi_tsend(self.ep, request->data, request->bytes, NULL, peer, request->tag, send);
    struct iovec data = {request->data, request->bytes};
    struct fi_msg message = {.msg_iov = &data, .iov_count = 1, .addr = peer, .context = send};
    uint64_t flags = FI_COMPLETION;
    if (request->bytes <= ENDPOINT_COPIED_MAX && request->bytes <= self.inject_bytes)
        flags |= FI_INJECT;
    else if (request->bytes <= ENDPOINT_COPIED_MAX)
        data.iov_base = memcpy(send->copy, request->data, request->bytes);
    return fi_sendmsg(self.ep, &message, flags);
}

static ssize_t post_receive(const endpoint_request *request, operation *receive)
{
    if (request->operation == ENDPOINT_RECEIVE_BULK)
        return fi_trecv(self.ep, request->data, request->bytes, NULL, FI_ADDR_UNSPEC, request->tag, 0, receive);
    return fi_recv(self.ep, request->data, request->bytes, NULL, FI_ADDR_UNSPEC, receive);
}

static cairn_status post(endpoint_request *request, bool is_send, cairn_error *error)
{
    if (is_send && (request->rank >= self.ranks || self.peers[request->rank] == FI_ADDR_NOTAVAIL))
        return cairn_fail(error, CAIRN_E_INVALID, "the address of rank %u is unknown", request->rank);
    operation *posted = is_send && self.open_sends == SENDS_MAX ? NULL : take_operation();
    ssize_t result = -FI_EAGAIN;
    if (posted) {
        posted->id = request->id;
        posted->is_send = is_send;
        result = is_send ? post_send(request, posted) : post_receive(request, posted);
    }
    if (result == 0) {
        self.open_sends += is_send;
        return CAIRN_OK;
    }
    if (posted)
        release_operation(posted);
    if (result != -FI_EAGAIN && provider_failed(result, is_send ? "a send" : "a receive", error))
        return CAIRN_E_IO;
    request->outcome = ENDPOINT_BUSY;
    return CAIRN_OK;
}

static void complete(endpoint_request *request, operation *done, size_t bytes)
{
    endpoint_event *events = request->data;
    if (done->is_send)
        self.open_sends--;
    else
        events[request->count++] = (endpoint_event){.id = done->id, .bytes = bytes};
    release_operation(done);
}

static cairn_status read_error(endpoint_request *request, cairn_error *error)
{
    struct fi_cq_err_entry entry = {0};
    if (provider_failed(fi_cq_readerr(self.queue, &entry, 0), "fi_cq_readerr", error))
        return CAIRN_E_IO;
    int code = abs(entry.err);
    if (code == FI_ETRUNC && entry.op_context) {
        complete(request, entry.op_context, 0);
        return CAIRN_OK;
    }
    (void)provider_failed(code ? -code : -FI_EOTHER,
                          code == FI_ECANCELED ? "a connection was lost" : "a message failed", error);
    return CAIRN_E_IO;
}

/* Reads the queue once unless it is full, since each read may cost a system call. */
static cairn_status poll_queue(endpoint_request *request, cairn_error *error)
{
    size_t capacity = request->bytes / sizeof(endpoint_event);
    request->count = 0;
    while (request->count < capacity) {
        struct fi_cq_msg_entry entries[BATCH];
        size_t wanted = capacity - request->count < BATCH ? capacity - request->count : BATCH;
        ssize_t count = fi_cq_read(self.queue, entries, wanted);
        if (count == -FI_EAGAIN)
            break;
        if (count == -FI_EAVAIL)
            return read_error(request, error);
        if (provider_failed(count, "fi_cq_read", error))
            return CAIRN_E_IO;
        for (ssize_t i = 0; i < count; i++)
            complete(request, entries[i].op_context, entries[i].len);
        if ((size_t)count < wanted)
            break;
    }
    return CAIRN_OK;
}

static cairn_status carry_out(endpoint_request *request, cairn_error *error)
{
    if (request->version != ENDPOINT_VERSION)
        return cairn_fail(error, CAIRN_E_INVALID, "the program began with another release of Cairn");
    if (request->operation == ENDPOINT_OPEN)
        return open_endpoint(request, error);
    if (request->operation == ENDPOINT_CLOSE) {
        close_endpoint();
        return CAIRN_OK;
    }
    if (!self.ep)
        return cairn_fail(error, CAIRN_E_INVALID, "the endpoint is closed");
    switch (request->operation) {
    case ENDPOINT_ADD:
        return add_peer(request, error);
    case ENDPOINT_SEND:
    case ENDPOINT_SEND_BULK:
        return post(request, true, error);
    case ENDPOINT_RECEIVE:
    case ENDPOINT_RECEIVE_BULK:
        return post(request, false, error);
    case ENDPOINT_POLL:
        return poll_queue(request, error);
    default:
        return cairn_fail(error, CAIRN_E_INVALID, "an endpoint has no operation %u", request->operation);
    }
}

void endpoint_serve(void *argument)
{
    endpoint_request *request = argument;
    cairn_error error;
    request->outcome = ENDPOINT_DONE;
    if (carry_out(request, &error) != CAIRN_OK) {
        request->outcome = ENDPOINT_FAILED;
        (void)snprintf(request->text, ENDPOINT_TEXT_BYTES, "%.*s", (int)ENDPOINT_TEXT_BYTES - 1, error.text);
    }
    request->open_sends = self.open_sends;
}
