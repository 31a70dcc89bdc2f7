/* Creating and freeing windows, and their properties. */
#include "mpi/front/rma/window.h"
#include "mpi/front/large.h"

#include "mpi/front/coll/collective.h"
#include "mpi/front/coll/schedule.h"
#include "mpi/front/comm/attribute.h"
#include "mpi/front/finding.h"
#include "mpi/front/p2p/await.h"

#include <stdlib.h>
#include <string.h>

#define ALIGNMENT 64 /* of MPI_Win_allocate: a cache line, and enough for vector instructions */

static window *windows; /* the newest first */

static window *find(MPI_Win handle)
{
    window *w = windows;

    while (w != NULL && w->handle != handle) {
        w = w->next;
    }
    return w;
}

window *window_if_usable(MPI_Win handle)
{
    window *w = find(handle);

    return w != NULL && !w->all->is_void && !finding_checks_mpi() ? w : NULL;
}

inline window *window_of(MPI_Win handle, const char *call)
{
    window *w = find(handle);

    if (w != NULL) {
        communicator_refuse_void(w->all, call);
        return w;
    }
    (void)fault_because(MPI_ERR_WIN, "the window %s",
                        handle == MPI_WIN_NULL ? "is MPI_WIN_NULL" : "has been freed, or has never existed");
    (void)fault_without_object(MPI_ERR_WIN, call);
    return NULL;
}

window *window_with(uint32_t context)
{
    window *w = windows;

    while (w != NULL && w->all->context != context) {
        w = w->next;
    }
    return w;
}

const window *windows_first(void)
{
    return windows;
}

bool windows_open(void)
{
    return windows != NULL;
}

bool window_checks_epochs(const window *w)
{
    return w->flavor == MPI_WIN_FLAVOR_CREATE || w->flavor == MPI_WIN_FLAVOR_DYNAMIC;
}

static bool has_open_epoch(const window *w)
{
    return w->epochs.locks > 0 || w->epochs.started || w->epochs.posted;
}

static bool has_incomplete_orders(const window *w)
{
    for (int i = 0; i < w->all->size; i++) {
        if (w->peers[i].unconfirmed || w->peers[i].first != NULL) {
            return true;
        }
    }
    return false;
}

bool windows_under_way(void)
{
    for (const window *w = windows; w != NULL; w = w->next) {
        if (w->holders != 0 || w->waiting != NULL || has_open_epoch(w) || has_incomplete_orders(w)) {
            return true;
        }
    }
    return false;
}

/* The snapshot may have been taken after a fence that this launch has not called. */
void windows_restarted(void)
{
    for (window *w = windows; w != NULL; w = w->next) {
        w->epochs.fenced = true;
    }
}

void windows_undone(void)
{
    for (window *w = windows; w != NULL; w = w->next) {
        while (w->waiting != NULL) {
            lock_waiter *first = w->waiting;

            w->waiting = first->next;
            free(first);
        }
        for (window_peer *peer = w->peers; peer < w->peers + w->all->size; peer++) {
            while (peer->first != NULL) {
                pending_reply *first = peer->first; /* its request is void, like all that were open */

                peer->first = first->next;
                free(first);
            }
            *peer = (window_peer){0};
        }
        w->holders = 0;
        w->epochs = (window_epochs){0};
        await_pending++;
    }
    windows_restarted();
}

static void barrier(const window *w, const char *call)
{
    schedule *s = schedule_new(w->all);

    collective_barrier(s);
    (void)schedule_do(s, call);
}

/* Completes this rank's operations, and serves the other ranks until they have completed theirs. */
static void quiesce(window *w, const char *call)
{
    window_check_complete(w, call);
    if (!w->all->is_void) {
        window_flush(w, MPI_ANY_SOURCE);
        barrier(w, call);
    }
}

/* Other ranks may still access a window that the program never frees. */
void windows_finalize(void)
{
    ENTER_AS("MPI_Finalize");

    for (window *w = windows; w != NULL; w = w->next) {
        quiesce(w, "MPI_Finalize");
    }
    progress_end();
}

/* What all flavors have in common. MPI allocates the handle's window, since it cannot create one
 * over given memory for a single rank. NULL: *code is what the program gets. */
static window *begin(const char *call, MPI_Comm comm, int flavor, MPI_Aint size, MPI_Aint unit, MPI_Info info,
                     bool lacks_pointer, int *code)
{
    communicator *c = communicator_within(comm, call);
    MPI_Comm all;
    window *w;
    void *none;

    *code = MPI_ERR_COMM;
    if (c == NULL) {
        return NULL;
    }
    if (lacks_pointer) {
        *code = fault_null_on(comm, MPI_ERR_WIN);
        return NULL;
    }
    if (size < 0 || unit < 1) {
        *code = fault_because(size < 0 ? MPI_ERR_SIZE : MPI_ERR_DISP,
                              "the size is %td, and the displacement unit is %td", (ptrdiff_t)size, (ptrdiff_t)unit);
        *code = communicator_error(c, *code, call);
        return NULL;
    }
    *code = communicator_create(call, c, c->size, c->members, &all);
    if (*code != MPI_SUCCESS) {
        return NULL;
    }
    w = memory_alloc(sizeof *w);
    *w = (window){.all = communicator_of(all, call), .size = size, .whole_unit = unit, .flavor = flavor};
    large_store(&w->unit, sizeof w->unit, unit);
    w->memories = memory_alloc((size_t)c->size * sizeof *w->memories);
    w->peers = memory_zeroed((size_t)c->size * sizeof *w->peers);
    back_mpi_begin();
    (void)PMPI_Win_allocate(0, 1, info, MPI_COMM_SELF, &none, &w->handle);
    back_mpi_end();
    window_errors_are_fatal(w->handle);
    return w;
}

/* Frees a window that is not in the list. */
static void destroy(window *w)
{
    back_mpi_begin();
    (void)PMPI_Win_free(&w->handle);
    back_mpi_end();
    if (w->shared != NULL) {
        shared_free(w);
    }
    direct_free(w);
    (void)MPI_Comm_free(&(MPI_Comm){w->all->own});
    free(w->allocated);
    free(w->memories);
    free(w->peers);
    free(w);
}

static uint64_t hash_of_host(void)
{
    char name[MPI_MAX_PROCESSOR_NAME];
    int length = 0;
    uint64_t hash = 0;

    (void)PMPI_Get_processor_name(name, &length);
    for (int i = 0; i < length; i++) {
        hash = hash * 131 + (unsigned char)name[i];
    }
    return hash;
}

/* No rank gets past the exchange of sizes before all have listed the window, and can serve it. */
static int hand_out(window *w, MPI_Win *out)
{
    const window_memory own = {.size = w->size, .unit = w->whole_unit, .host = hash_of_host(), .segment = w->segment};

    w->next = windows;
    windows = w;
    await_pending++;
    collective_tell(w->all, (const int *)(const void *)&own, sizeof own / sizeof(int), (int *)(void *)w->memories);
    if (direct_is_possible(w)) { /* back_segment_create requires it */
        barrier(w, threads_call);
    }
    progress_needed(true);
    *out = w->handle;
    return MPI_SUCCESS;
}

static int create(const char *call, void *base, MPI_Aint size, MPI_Aint unit, MPI_Info info, MPI_Comm comm,
                  MPI_Win *out)
{
    int code;
    window *w = begin(call, comm, MPI_WIN_FLAVOR_CREATE, size, unit, info,
                      out == NULL || (finding_refuses_null_buffers() && LACKS_ARRAY(base, size)), &code);

    if (w == NULL) {
        return code;
    }
    w->base = base;
    return hand_out(w, out);
}

static int allocate(const char *call, MPI_Aint size, MPI_Aint unit, MPI_Info info, MPI_Comm comm, void *base,
                    MPI_Win *out)
{
    int code;
    window *w = begin(call, comm, MPI_WIN_FLAVOR_ALLOCATE, size, unit, info, out == NULL || base == NULL, &code);

    if (w == NULL) {
        return code;
    }
    w->base = direct_create(w);
    if (w->base == NULL && posix_memalign(&w->allocated, ALIGNMENT, (size_t)size + 1) != 0) {
        destroy(w);
        return communicator_error(communicator_of(comm, call), MPI_ERR_NO_MEM, call);
    }
    w->base = w->base != NULL ? w->base : w->allocated;
    memcpy(base, &w->base, sizeof w->base);
    return hand_out(w, out);
}

int MPI_Win_create_dynamic(MPI_Info info, MPI_Comm comm, MPI_Win *out)
{
    ENTER;
    int code;
    window *w = begin("MPI_Win_create_dynamic", comm, MPI_WIN_FLAVOR_DYNAMIC, 0, 1, info, out == NULL, &code);

    return w == NULL ? code : hand_out(w, out);
}

static int allocate_shared(const char *call, MPI_Aint size, MPI_Aint unit, MPI_Info info, MPI_Comm comm, void *base,
                           MPI_Win *out)
{
    char apart[8] = "false";
    int has = 0;
    int code;
    window *w = begin(call, comm, MPI_WIN_FLAVOR_SHARED, size, unit, info, out == NULL || base == NULL, &code);

    if (w == NULL) {
        return code;
    }
    if (info != MPI_INFO_NULL) {
        (void)PMPI_Info_get(info, "alloc_shared_noncontig", sizeof apart - 1, apart, &has);
    }
    w->shared = shared_make(w, has && strcmp(apart, "true") == 0, &w->base);
    if (w->shared == NULL) {
        destroy(w);
        return communicator_error(communicator_of(comm, call), MPI_ERR_RMA_SHARED, call);
    }
    (void)direct_create(w);
    memcpy(base, &w->base, sizeof w->base);
    return hand_out(w, out);
}

#define CREATE(COUNT, PLACE)   void *base, MPI_Aint size, PLACE unit, MPI_Info info, MPI_Comm comm, MPI_Win *out
#define ALLOCATE(COUNT, PLACE) MPI_Aint size, PLACE unit, MPI_Info info, MPI_Comm comm, void *base, MPI_Win *out
BOTH_COUNTS(MPI_Win_create, CREATE, create(__func__, base, size, unit, info, comm, out))
BOTH_COUNTS(MPI_Win_allocate, ALLOCATE, allocate(__func__, size, unit, info, comm, base, out))
BOTH_COUNTS(MPI_Win_allocate_shared, ALLOCATE, allocate_shared(__func__, size, unit, info, comm, base, out))

int MPI_Win_free(MPI_Win *handle)
{
    ENTER;

    if (handle == NULL) {
        return fault_null(MPI_ERR_WIN);
    }
    window *w = find(*handle); /* a void one may be freed */
    window **at = &windows;
    int code;

    if (w == NULL) {
        (void)window_of(*handle, __func__);
        return MPI_ERR_WIN;
    }
    if (has_open_epoch(w) && window_checks_epochs(w)) {
        return window_error(w, fault_because(MPI_ERR_RMA_SYNC, "an epoch is still open"), __func__);
    }
    code = attribute_delete_all((attribute_owner){w->all, w->handle}, false);
    if (code != MPI_SUCCESS) {
        return window_error(w, code, __func__);
    }
    quiesce(w, __func__);
    while (*at != w) {
        at = &(*at)->next;
    }
    *at = w->next;
    await_pending--;
    progress_needed(windows != NULL);
    destroy(w);
    *handle = MPI_WIN_NULL;
    return MPI_SUCCESS;
}

/* The displacements of a dynamic window are addresses, so attached memory needs no record. */
static int check_dynamic(MPI_Win handle, const char *call)
{
    const window *w = window_of(handle, call);

    if (w == NULL) {
        return MPI_ERR_WIN;
    }
    return w->flavor == MPI_WIN_FLAVOR_DYNAMIC ? MPI_SUCCESS : window_error(w, MPI_ERR_RMA_FLAVOR, call);
}

int MPI_Win_attach(MPI_Win handle, void *base, MPI_Aint size)
{
    ENTER;

    (void)base;
    (void)size;
    return check_dynamic(handle, __func__);
}

int MPI_Win_detach(MPI_Win handle, const void *base)
{
    ENTER;

    (void)base;
    return check_dynamic(handle, __func__);
}

int MPI_Win_get_group(MPI_Win handle, MPI_Group *out)
{
    ENTER;

    if (out == NULL) {
        return window_null(handle);
    }
    const window *w = window_of(handle, __func__);

    return w == NULL ? MPI_ERR_WIN : MPI_Comm_group(w->all->own, out);
}
