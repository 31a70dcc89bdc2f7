/* A stand-in for the providers opx and cxi, which no libfabric of Debian or conda-forge has. The
 * real libfabric loads it as libopx-fi.so or libcxi-fi.so. It refuses to open where the source of
 * libfabric 2.6 shows that the real one would refuse, abort or corrupt messages. Otherwise it is the
 * provider for TCP, on the loopback. Its cards are those in $SYSFS_PATH (cards.bash). */
#include <dlfcn.h>
#include <rdma/fi_domain.h>
#include <rdma/fi_errno.h>
#include <rdma/fi_ext.h>
#include <rdma/providers/fi_prov.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#define CARDS_MAX    4
#define PINNED_BYTES (1U << 20)

static bool is_opx;
static struct fi_info *tcp;
static struct fi_ops_fabric *tcp_fabric;
static struct fi_ops_domain *tcp_domain;

static bool is_set(const char *name, const char *value)
{
    const char *const text = getenv(name);

    return text != NULL && strcmp(text, value) == 0;
}

/* A second monitor is refused. */
static bool has_imported_monitor(void)
{
    static struct fi_ops_mem_monitor too_small;
    struct fid_mem_monitor second = {.fid.fclass = FI_CLASS_MEM_MONITOR, .export_ops = &too_small};

    return fi_import(FI_VERSION(1, 13), "mr_cache", NULL, 0, 0, &second.fid, NULL) == -FI_EBUSY;
}

/* opx_tid_cache_setup needs a monitor, and a monitor that is not libfabric's own may be blind. */
static int check_opx(void)
{
    if (is_set("FI_MR_CACHE_MONITOR", "disabled") && !has_imported_monitor()) {
        return -FI_ENOMEM;
    }
    return is_set("FI_OPX_TID_DISABLE", "1") && is_set("FI_OPX_EXPECTED_RECEIVE_ENABLE", "0") ? 0 : -FI_EFAULT;
}

/* cxip_gen_auth_key fails without a service, and cxip_recv_pending_ptlte_disable aborts. */
static int check_cxi(void)
{
    if (getenv("SLINGSHOT_VNIS") == NULL) {
        return -FI_ENOSYS;
    }
    return is_set("FI_CXI_RX_MATCH_MODE", "hybrid") || is_set("FI_CXI_RX_MATCH_MODE", "software") ? 0 : -FI_EOVERFLOW;
}

static int open_endpoint(struct fid_domain *domain, struct fi_info *info, struct fid_ep **endpoint, void *context)
{
    static _Alignas(4096) char pinned[PINNED_BYTES];
    struct rlimit limit;

    if (info->ep_attr->type != FI_EP_RDM) { /* a connection of the provider for TCP */
        return tcp_domain->endpoint(domain, info, endpoint, context);
    }
    if (getrlimit(RLIMIT_MEMLOCK, &limit) != 0 || limit.rlim_cur < sizeof pinned || mlock(pinned, sizeof pinned) != 0) {
        return -FI_ENOMEM;
    }
    return tcp_domain->endpoint(domain, tcp, endpoint, context);
}

static int open_domain(struct fid_fabric *fabric, struct fi_info *info, struct fid_domain **domain, void *context)
{
    static struct fi_ops_domain operations;
    int result = is_opx ? check_opx() : check_cxi();

    (void)info;
    result = result == 0 ? tcp_fabric->domain(fabric, tcp, domain, context) : result;
    if (result == 0) {
        tcp_domain = (*domain)->ops;
        memcpy(&operations, tcp_domain, sizeof operations);
        operations.endpoint = open_endpoint;
        (*domain)->ops = &operations;
    }
    return result;
}

static int open_fabric(struct fi_fabric_attr *attributes, struct fid_fabric **fabric, void *context)
{
    static struct fi_ops_fabric operations;
    const int result = fi_fabric(tcp->fabric_attr, fabric, context);

    (void)attributes;
    if (result == 0) {
        tcp_fabric = (*fabric)->ops;
        operations = *tcp_fabric;
        operations.domain = open_domain;
        (*fabric)->ops = &operations;
    }
    return result;
}

static bool find_tcp(uint32_t version, const struct fi_info *hints, const char *name)
{
    struct fi_info *const own = fi_dupinfo(hints);

    free(own->fabric_attr->prov_name);
    own->fabric_attr->prov_name = strdup(name);
    const bool is_found = fi_getinfo(version, "127.0.0.1", NULL, FI_SOURCE, own, &tcp) == 0;

    fi_freeinfo(own);
    while (is_found && tcp != NULL && strchr(tcp->fabric_attr->prov_name, ';') != NULL) {
        tcp = tcp->next;
    }
    return is_found && tcp != NULL;
}

static int list_cards(uint32_t version, const char *node, const char *service, uint64_t flags,
                      const struct fi_info *hints, struct fi_info **list)
{
    (void)node, (void)service, (void)flags;
    *list = NULL;
    if (hints == NULL || hints->ep_attr->type != FI_EP_RDM ||
        (!find_tcp(version, hints, "net") && !find_tcp(version, hints, "tcp"))) {
        return -FI_ENODATA;
    }
    for (int unit = CARDS_MAX - 1; unit >= 0; unit--) {
        char name[16];
        char path[512];

        (void)snprintf(name, sizeof name, is_opx ? "hfi1_%d" : "cxi%d", unit);
        (void)snprintf(path, sizeof path, "%s/class/%s/%s", getenv("SYSFS_PATH"), is_opx ? "infiniband" : "cxi", name);
        if (access(path, F_OK) == 0) {
            struct fi_info *const card = fi_dupinfo(tcp);

            free(card->domain_attr->name);
            free(card->fabric_attr->prov_name);
            card->domain_attr->name = strdup(name);
            card->fabric_attr->prov_name = NULL;
            card->next = *list;
            *list = card;
        }
    }
    return *list != NULL ? 0 : -FI_ENODATA;
}

__attribute__((visibility("default"))) struct fi_provider *fi_prov_ini(void);

struct fi_provider *fi_prov_ini(void)
{
    static struct fi_provider provider = {.version = FI_VERSION(1, 0),
                                          .fi_version = FI_VERSION(FI_MAJOR_VERSION, FI_MINOR_VERSION),
                                          .getinfo = list_cards,
                                          .fabric = open_fabric};
    Dl_info self;

    is_opx = dladdr(&provider, &self) != 0 && strstr(self.dli_fname, "libopx-fi") != NULL;
    provider.name = is_opx ? "opx" : "cxi";
    return &provider;
}
