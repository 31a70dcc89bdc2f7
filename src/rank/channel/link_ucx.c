/* UCX's transports over verbs (InfiniBand, RoCE) abort a process whose connection breaks, unless
 * the endpoint has an error handler. Open MPI installs none. So each rank that had sent to a dead
 * one would die when the retries end, seconds after a recovery in place.
 *
 * These transports are modules that pass every such error to one function of libuct, and abort if
 * it returns "unsupported". By then UCX has closed the endpoint and failed its requests, as it does
 * for a handler. Their references to that function are redirected here. Unlike a handler for new
 * endpoints, this also covers those that MPI_Init has made. UCX before 1.10 lacks the function. */
#include "foundation/os/rank/relocations.h"
#include "rank/channel/link_parts.h"

#include <dlfcn.h>
#include <string.h>

#define HANDLER_NAME "uct_iface_handle_ep_err"

/* ucs_status_t is a packed enumeration. */
typedef int8_t ucx_status;
enum { UCX_OK = 0, UCX_UNSUPPORTED = -22 };

static ucx_status (*ucx_handler)(void *interface, void *endpoint, ucx_status status);
/* Any thread in MPI may write these. UCX reports an endpoint once. */
static atomic_uint breaks;
static _Atomic double last_break_at;

static ucx_status handle_error(void *interface, void *endpoint, ucx_status status)
{
    const ucx_status handled = ucx_handler(interface, endpoint, status);

    if (handled != UCX_UNSUPPORTED) {
        return handled;
    }
    last_break_at = cairn_monotonic();
    breaks++;
    return UCX_OK;
}

static void *choose_handler(const char *name, const ElfW(Sym) * symbol, const uintptr_t *entry, void *context)
{
    (void)symbol;
    (void)entry;
    (void)context;
    return strcmp(name, HANDLER_NAME) == 0 ? (void *)(uintptr_t)handle_error : NULL;
}

static int redirect_module(struct dl_phdr_info *library, size_t size, void *context)
{
    (void)size;
    if (strstr(library->dlpi_name, "/libuct_ib") != NULL) {
        cairn_relocations_rebind(library, choose_handler, context);
    }
    return 0;
}

void cairn_link_tolerate_breaks(void)
{
    link_guard_tcp();
    *(void **)&ucx_handler = dlsym(RTLD_DEFAULT, HANDLER_NAME);
    if (ucx_handler != NULL) {
        (void)dl_iterate_phdr(redirect_module, NULL);
    }
}

bool cairn_link_is_broken(const cairn_link *link, double seconds)
{
    static uint32_t explained; /* a peer's end is final, so the peers are seldom counted */
    const uint32_t count = breaks;

    if (count <= explained || cairn_monotonic() - last_break_at < seconds) {
        return false;
    }
    explained = 0;
    for (const link_peer *peer = link->peers; peer < link->peers + link->peer_count; peer++) {
        explained += !peer->takes && peer->failed_at <= 0.0 && peer->rank != MPI_PROC_NULL;
    }
    return count > explained;
}
