#include "transparent/fabric/provider.h"

#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/rundir/config.h"
#include "transparent/fabric/device.h"
#include "transparent/fabric/serve.h"

#include <dlfcn.h>
#include <rdma/fi_errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#if FI_VERSION(FI_MAJOR_VERSION, FI_MINOR_VERSION) >= FI_VERSION(1, 13)
#include <rdma/fi_ext.h>
#define HAS_MONITORS
#endif

#define LIBRARY "libfabric.so.1"

/* The card's queues are pinned memory. These numbers of entries bound them for ofi_rxm. */
#define COMPLETIONS   8192U   /* many times the operations that an endpoint has open */
#define QUEUED_IN_ALL 131072U /* the send queues of the connections to all ranks */
#define QUEUED_MIN    8U      /* the send queue of one connection */
#define QUEUED_MAX    128U

/* All other functions of libfabric are inline, and call through the objects that these return. */
static struct {
    __typeof__(fi_version) *version;
    __typeof__(fi_getinfo) *getinfo;
    __typeof__(fi_dupinfo) *dupinfo;
    __typeof__(fi_freeinfo) *freeinfo;
    __typeof__(fi_fabric) *fabric;
    __typeof__(fi_strerror) *strerror;
    void *handle;
} library;

/* In the order of preference. Release 1.17 has the faster of its two providers for TCP as `net`. */
static const char *const preferred[] = {"cxi", "efa", "opx", "verbs", "net", "tcp"};

static const struct {
    const char *name, *value;
    bool is_forced; /* the user's value would change the program, or corrupt its messages */
} settings[] = {
    /* A cache of registrations would need to see the program's calls of munmap. */
    {"FI_MR_CACHE_MONITOR", "disabled", true},
    {"FI_MR_CACHE_MAX_COUNT", "0", true},
    {"FI_MR_CUDA_CACHE_MONITOR_ENABLED", "0", true},
    {"FI_MR_ROCR_CACHE_MONITOR_ENABLED", "0", true},
    {"FI_MR_ZE_CACHE_MONITOR_ENABLED", "0", true},
    {"FI_EFA_MR_CACHE_ENABLE", "0", true}, /* or else efa refuses to open without a monitor */
    /* opx caches the registrations of direct receives. The second name is that before libfabric 2.1. */
    {"FI_OPX_TID_DISABLE", "1", true},
    {"FI_OPX_EXPECTED_RECEIVE_ENABLE", "0", true},
    {"FI_OFI_RXM_DATA_AUTO_PROGRESS", "0", true},
    {"FI_NET_DISABLE_AUTO_PROGRESS", "1", true},
    {"FI_TCP_DISABLE_AUTO_PROGRESS", "1", true},
    /* The libraries of PSM, which libfabric may be linked with, set signal handlers when loaded. */
    {"IPATH_NO_BACKTRACE", "1", true},
    {"HFI_NO_BACKTRACE", "1", true},
    /* The buffers are in host memory, so no library of a GPU needs to be loaded. */
    {"FI_HMEM", "system", false},
    /* The ranks of one host have shared memory of their own. */
    {"FI_EFA_ENABLE_SHM_TRANSFER", "0", false},
    /* cxi aborts when the card runs out of entries for matching, unless software may take over. */
    {"FI_CXI_RX_MATCH_MODE", "hybrid", false},
    /* It pins nine such buffers, of 12 MiB each in newer releases, and adds more when they are full. */
    {"FI_CXI_REQ_BUF_SIZE", "2097152", false},
    {"FI_CXI_OFLOW_BUF_SIZE", "2097152", false},
    /* A bulk waits in its socket until its receive is posted, instead of being copied. */
    {"FI_NET_MAX_SAVED", "0", false},
    {"FI_TCP_MAX_SAVED", "0", false},
    {"FI_TCP_MAX_RX_SIZE", "256", false}, /* of each of 1024 buffers for such copies */
    /* All connections share one queue of receive buffers, which are 16 KiB each. */
    {"FI_OFI_RXM_USE_SRX", "1", false},
    {"FI_OFI_RXM_MSG_RX_SIZE", "128", false},
    {"FI_OFI_RXM_TX_SIZE", "256", false},
    {"FI_OFI_RXM_RX_SIZE", "256", false},
    {"FI_OFI_RXM_CM_PROGRESS_INTERVAL", "1000", false},
    /* ofi_rxm crashes or hangs if a connection breaks between the segments of a message. */
    {"FI_OFI_RXM_SAR_LIMIT", "1", false},
};

/* What the user sets for `tcp` also holds for `net`. */
static const char *const synonyms[][2] = {
    {"FI_TCP_IFACE", "FI_NET_IFACE"},
    {"FI_TCP_PORT_LOW_RANGE", "FI_NET_PORT_LOW_RANGE"},
    {"FI_TCP_PORT_HIGH_RANGE", "FI_NET_PORT_HIGH_RANGE"},
};

/* NULL: the choice is automatic. */
static const char *named_provider(void)
{
    const char *name = cairn_config_text(CONFIG_FABRIC);

    return name == NULL || name[0] == '\0' || strcmp(name, "auto") == 0 ? NULL : name;
}

static void set_variables(void)
{
    for (size_t i = 0; i < CAIRN_COUNT_OF(settings); i++)
        (void)setenv(settings[i].name, settings[i].value, settings[i].is_forced);
    for (size_t i = 0; i < CAIRN_COUNT_OF(synonyms); i++) {
        const char *value = getenv(synonyms[i][0]);
        if (value)
            (void)setenv(synonyms[i][1], value, false);
    }
    (void)unsetenv("FI_PROVIDER"); /* the companions have considered it */
}

static void set_number(const char *name, uint32_t value)
{
    char text[16];

    (void)snprintf(text, sizeof text, "%u", value);
    (void)setenv(name, text, false);
}

/* ofi_rxm multiplies the length of a send queue by FI_UNIVERSE_SIZE to get that of its completion
 * queue. Without a shared receive queue, all peers could fill that at once. */
static void size_queues(uint32_t ranks)
{
    const char *const shares = getenv("FI_OFI_RXM_USE_SRX");
    uint32_t queued = QUEUED_MAX;

    while (queued > QUEUED_MIN && (uint64_t)queued * ranks > QUEUED_IN_ALL) {
        queued /= 2;
    }
    const bool is_bounded = shares != NULL && strcmp(shares, "1") == 0 && ranks > COMPLETIONS / queued;

    set_number("FI_OFI_RXM_MSG_TX_SIZE", queued);
    set_number("FI_UNIVERSE_SIZE", is_bounded ? COMPLETIONS / queued : ranks);
}

static bool find(void *handle, const char *name, void *function)
{
    void *symbol = dlsym(handle, name);
    memcpy(function, (const void *)&symbol, sizeof symbol);
    return symbol != NULL;
}

static cairn_status load(const char *name, cairn_error *error)
{
    void *handle = dlopen(name, RTLD_NOW);
#define FIND(name) find(handle, "fi_" #name, (void *)&library.name)
    if (!handle || !FIND(version) || !FIND(getinfo) || !FIND(dupinfo) || !FIND(freeinfo) || !FIND(fabric) ||
        !FIND(strerror))
        return cairn_fail(error, CAIRN_E_IO, "%s", dlerror());
    uint32_t version = library.version();
    if (version < FI_VERSION(1, 11)) {
        (void)dlclose(handle);
        return cairn_fail(error, CAIRN_E_IO, "libfabric %u.%u is older than 1.11", FI_MAJOR(version),
                          FI_MINOR(version));
    }
    library.handle = handle;
    return CAIRN_OK;
}

const char *endpoint_library(void)
{
    static char text[32];

    (void)snprintf(text, sizeof text, "libfabric %u.%u", FI_MAJOR(library.version()), FI_MINOR(library.version()));
    return text;
}

cairn_status endpoint_load(cairn_error *error)
{
    set_variables();
    const cairn_status status = load(LIBRARY, error);

#ifdef CAIRN_BUILT_LIBRARIES /* of the archive. The site's libfabric comes first, since it knows the network. */
    if (status != CAIRN_OK)
        return load(CAIRN_BUILT_LIBRARIES "/" LIBRARY, error);
#endif
    return status;
}

bool provider_failed(long result, const char *call, cairn_error *error)
{
    if (result < 0)
        (void)cairn_fail(error, CAIRN_E_IO, "%s: %s", call, library.strerror((int)-result));
    return result < 0;
}

/* Those with this IP address, unless it is NULL. Returns NULL if the provider has none. */
static struct fi_info *list_devices(const char *name, const char *address)
{
    struct fi_info *hints = library.dupinfo(NULL), *list = NULL;
    if (!hints)
        return NULL;
    hints->caps = FI_MSG | FI_TAGGED;
    hints->mode = FI_CONTEXT | FI_CONTEXT2;
    hints->ep_attr->type = FI_EP_RDM;
    hints->tx_attr->msg_order = hints->rx_attr->msg_order = FI_ORDER_SAS;
    hints->domain_attr->threading = FI_THREAD_DOMAIN;
    hints->domain_attr->control_progress = hints->domain_attr->data_progress = FI_PROGRESS_MANUAL;
    hints->domain_attr->resource_mgmt = FI_RM_ENABLED;
    /* A provider that keeps FI_MR_LOCAL gets the buffers of pool.h. */
    hints->domain_attr->mr_mode = FI_MR_LOCAL | FI_MR_ALLOCATED | FI_MR_PROV_KEY | FI_MR_VIRT_ADDR | FI_MR_ENDPOINT;
    hints->fabric_attr->prov_name = strdup(name);
    uint32_t built = FI_VERSION(FI_MAJOR_VERSION, FI_MINOR_VERSION), loaded = library.version();
    if (library.getinfo(built < loaded ? built : loaded, address, NULL, address != NULL ? FI_SOURCE : 0, hints,
                        &list) != 0)
        list = NULL;
    library.freeinfo(hints);
    return list;
}

#ifdef HAS_MONITORS
static int start_monitor(struct fid_mem_monitor *monitor)
{
    (void)monitor;
    return 0;
}

static void stop_monitor(struct fid_mem_monitor *monitor)
{
    (void)monitor;
}

static int refuse_range(struct fid_mem_monitor *monitor, const void *start, size_t bytes)
{
    (void)monitor, (void)start, (void)bytes;
    return -FI_ENOSYS;
}

static void forget_range(struct fid_mem_monitor *monitor, const void *start, size_t bytes)
{
    (void)monitor, (void)start, (void)bytes;
}

static bool is_range_valid(struct fid_mem_monitor *monitor, const void *start, size_t bytes)
{
    (void)monitor, (void)start, (void)bytes;
    return false;
}
#endif

/* From release 1.18 on, opx opens only with a monitor of memory, even if its cache is not used. So
 * it gets one that lets nothing be cached. The library must have started, which resets its monitor.
 * After a failure here, opx reports its own. */
static void import_monitor(void)
{
#ifdef HAS_MONITORS
    static struct fi_ops_mem_monitor operations = {sizeof operations, start_monitor, stop_monitor,
                                                   refuse_range,      forget_range,  is_range_valid};
    static struct fid_mem_monitor monitor = {.fid.fclass = FI_CLASS_MEM_MONITOR, .export_ops = &operations};
    __typeof__(fi_open) *open_object = NULL;
    struct fid *cache = NULL;

    if (monitor.import_ops == NULL && find(library.handle, "fi_open", (void *)&open_object) &&
        open_object(FI_VERSION(1, 13), "mr_cache", NULL, 0, 0, &cache, NULL) == 0) {
        (void)fi_import_fid(cache, &monitor.fid, 0);
        (void)fi_close(cache);
    }
#endif
}

static bool is_tcp(const char *name)
{
    return cairn_starts_with(name, "tcp") || cairn_starts_with(name, "net");
}

/* TCP must use the network that the companions have chosen, unless the user names an interface.
 * Other providers only prefer it. Leaves `error` as it is if the provider has no device. */
static bool try_provider(const char *name, provider_attempt *attempt, cairn_error *error)
{
    const char *address = cairn_config_text(CONFIG_FABRIC_ADDRESS);
    const char *interface = is_tcp(name) ? getenv("FI_NET_IFACE") : NULL;
    const bool is_bound = address != NULL && is_tcp(name) && interface == NULL;
    struct fi_info *list = is_bound && address[0] == '\0' ? NULL : list_devices(name, is_bound ? address : NULL);
    struct fi_info *order[DEVICES_MAX];
    const size_t count = device_order(list, interface, order);
    bool is_open = false;

    if (list != NULL && count == 0 && interface != NULL) {
        (void)cairn_fail(error, CAIRN_E_IO, "%s=%s: this host has no such interface with an address",
                         getenv("FI_TCP_IFACE") != NULL ? "FI_TCP_IFACE" : "FI_NET_IFACE", interface);
    }
    if (count > 0 && strcmp(name, "opx") == 0) {
        import_monitor();
    }
    for (size_t i = 0; i < count && !is_open; i++) {
        struct fid_fabric *fabric = NULL;

        is_open = !provider_failed(library.fabric(order[i]->fabric_attr, &fabric, NULL), "fi_fabric", error) &&
                  attempt(fabric, order[i], error) == CAIRN_OK;
    }
    library.freeinfo(list);
    return is_open;
}

cairn_status provider_choose(uint32_t ranks, provider_attempt *attempt, cairn_error *error)
{
    const char *named = named_provider();

    size_queues(ranks);
    if (cairn_config_equals(CONFIG_FABRIC_ADDRESS, "") && (named == NULL || is_tcp(named))) {
        (void)cairn_fail(error, CAIRN_E_IO, "the hosts have no network in common");
    } else {
        (void)cairn_fail(error, CAIRN_E_IO, "%s" ENDPOINT_NO_PROVIDER "%s%s", endpoint_library(),
                         named != NULL ? " named " : "", named != NULL ? named : "");
    }
    if (named != NULL && strcmp(named, "tcp") != 0) {
        return try_provider(named, attempt, error) ? CAIRN_OK : CAIRN_E_IO;
    }
    for (size_t i = 0; i < CAIRN_COUNT_OF(preferred); i++) {
        if ((named == NULL || is_tcp(preferred[i])) && try_provider(preferred[i], attempt, error)) {
            return CAIRN_OK;
        }
    }
    return CAIRN_E_IO;
}
