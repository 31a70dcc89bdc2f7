/* Links are opened and closed, and lose peers. */
#include "channel/launched.h"
#include "channel/link_parts.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* An eager message of Open MPI's shared memory and TCP transports, less their own headers. */
#define SLOT_BYTES 4000

static uint32_t ring_depth(uint32_t count)
{
    if (count <= 32) {
        return 32;
    }
    return count <= 256 ? 8 : 2;
}

/* The first processes of the launch by themselves; the spares get MPI_COMM_NULL. */
static cairn_status part_spares(cairn_link *link, uint32_t spares, cairn_error *error)
{
    link->agreeing = link->comm;
    link->processes = link->count;
    if (spares == 0) {
        return CAIRN_OK;
    }
    if (spares >= link->count) {
        return cairn_fail(error, CAIRN_E_INVALID, "%u spares, but only %u ranks in all", spares, link->count);
    }
    link->processes -= spares;
    if (MPI_Comm_split(link->comm, link->self < link->processes ? 0 : MPI_UNDEFINED, (int)link->self,
                       &link->agreeing) != MPI_SUCCESS) {
        return cairn_fail(error, CAIRN_E_MPI, "MPI_Comm_split failed");
    }
    return CAIRN_OK;
}

int cairn_link_threads = MPI_THREAD_SERIALIZED;

static cairn_status begin_mpi(cairn_link *link, int *argc, char ***argv, cairn_error *error)
{
    int initialized = 0;
    int provided = MPI_THREAD_SINGLE;
    int self = 0;

    if (MPI_Initialized(&initialized) != MPI_SUCCESS) {
        return cairn_fail(error, CAIRN_E_MPI, "MPI_Initialized failed");
    }
    if (!initialized) {
        /* With more processes than cores Open MPI gives the core away in every test that finds nothing: also in one
         * in passing, such as a safe point's, and then a writer thread has it for milliseconds. Cairn's own waits
         * yield and sleep. */
        (void)setenv("OMPI_MCA_mpi_yield_when_idle", "0", 0);
        if (MPI_Init_thread(argc, argv, cairn_link_threads, &provided) != MPI_SUCCESS) {
            return cairn_fail(error, CAIRN_E_MPI, "MPI_Init_thread failed");
        }
        link->owns_mpi = true;
        cairn_link_yield(link, true); /* while the links are opened */
    } else if (MPI_Query_thread(&provided) != MPI_SUCCESS) {
        return cairn_fail(error, CAIRN_E_MPI, "MPI_Query_thread failed");
    }
    if (provided < (initialized ? MPI_THREAD_MULTIPLE : MPI_THREAD_SERIALIZED)) {
        return cairn_fail(error, CAIRN_E_STATE,
                          initialized ? "a job that initialises MPI itself must ask for MPI_THREAD_MULTIPLE "
                                        "(MPI_Init_thread); otherwise let cairn_init initialise it"
                                      : "this MPI does not provide MPI_THREAD_SERIALIZED");
    }
    if (MPI_Comm_dup(MPI_COMM_WORLD, &link->comm) != MPI_SUCCESS) {
        return cairn_fail(error, CAIRN_E_MPI, "MPI_Comm_dup failed");
    }
    MPI_Comm_set_errhandler(link->comm, MPI_ERRORS_RETURN);
    MPI_Comm_rank(link->comm, &self);
    if (MPI_Irecv(NULL, 0, MPI_BYTE, self, TAG_NEVER, link->comm, &link->pulse) != MPI_SUCCESS) {
        return cairn_fail(error, CAIRN_E_MPI, "MPI_Irecv failed");
    }
    /* A send to nobody is done at once, and tells what a request looks like that needs no test. */
    if (MPI_Isend(NULL, 0, MPI_BYTE, MPI_PROC_NULL, TAG_FRAME, link->comm, &link->complete) != MPI_SUCCESS) {
        return cairn_fail(error, CAIRN_E_MPI, "MPI_Isend failed");
    }
    return CAIRN_OK;
}

/* Receives from the peer that outlets[peer] names. */
static cairn_status open_ring(cairn_link *link, uint32_t peer)
{
    ring *r = &link->rings[peer];

    r->requests = calloc(link->depth, sizeof *r->requests);
    r->slots = aligned_alloc(64, (size_t)link->depth * link->slot_bytes);
    if (r->requests == NULL || r->slots == NULL) {
        return CAIRN_E_NOMEM;
    }
    for (uint32_t i = 0; i < link->depth; i++) {
        if (MPI_Recv_init(link_slot(link, r, i), (int)link->slot_bytes, MPI_BYTE, link->outlets[peer].rank, TAG_FRAME,
                          link->outlets[peer].comm, &r->requests[i]) != MPI_SUCCESS ||
            MPI_Start(&r->requests[i]) != MPI_SUCCESS) {
            return CAIRN_E_MPI;
        }
    }
    link->heads[peer] = r->requests[0];
    link->top = peer >= link->top ? peer + 1 : link->top;
    link->outlets[peer].open = true;
    return CAIRN_OK;
}

cairn_status link_open_alone(cairn_link *link, uint32_t peer, MPI_Comm comm, cairn_error *error)
{
    cairn_status status;

    MPI_Comm_set_errhandler(comm, MPI_ERRORS_RETURN);
    link->outlets[peer] = (outlet){.comm = comm, .rank = 0};
    status = open_ring(link, peer);
    return status == CAIRN_OK ? status : cairn_fail(error, status, "link to rank %u", peer);
}

cairn_status link_make_room(cairn_link *link, bool vectors, cairn_error *error)
{
    link->vector_bytes = vectors ? link->processes * sizeof(uint64_t) : 0;
    link->slot_bytes = SLOT_BYTES;
    if (link->vector_bytes > SLOT_BYTES / 2) {
        link->slot_bytes += link->vector_bytes;
    }
    link->slot_bytes = (link->slot_bytes + 63) / 64 * 64;
    link->depth = ring_depth(link->processes);
    link->rings = calloc(link->count, sizeof *link->rings);
    link->heads = calloc(link->count, sizeof(MPI_Request));
    link->outlets = calloc(link->count, sizeof *link->outlets);
    if (link->rings == NULL || link->heads == NULL || link->outlets == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "links to %u processes", link->count);
    }
    for (uint32_t i = 0; i < link->count; i++) {
        link->heads[i] = MPI_REQUEST_NULL;
        link->outlets[i] = (outlet){.comm = MPI_COMM_NULL, .rank = MPI_PROC_NULL};
    }
    return CAIRN_OK;
}

static cairn_status open_launch(cairn_link *link, const cairn_link_options *options, const cairn_launched *launched,
                                cairn_error *error)
{
    int rank = 0;
    int size = 0;
    MPI_Comm parent = MPI_COMM_NULL;
    cairn_status status = CAIRN_OK;

    MPI_Comm_get_parent(&parent);
    MPI_Comm_rank(link->comm, &rank);
    MPI_Comm_size(link->comm, &size);
    link->self = (uint32_t)rank;
    link->count = (uint32_t)size;
    if (parent == MPI_COMM_NULL) { /* else the job has spawned a job, whose environment is its own */
        status = cairn_launched_check(launched, link->count, error);
    }
    if (status == CAIRN_OK) {
        status = part_spares(link, options->spares, error);
    }
    link->count += status == CAIRN_OK ? options->later : 0;
    if (status == CAIRN_OK) {
        status = link_make_room(link, options->vectors, error);
    }
    if (status == CAIRN_OK) {
        link_open_near(link);
    }
    for (uint32_t i = 0; status == CAIRN_OK && i < (uint32_t)size; i++) {
        link->outlets[i].comm = link->comm;
        link->outlets[i].rank = (int)i;
        if (link->rings[i].lane.lane != NULL) {
            link->outlets[i].open = true;
            link->near_top = i + 1;
        } else if (i != link->self) {
            status = open_ring(link, i);
            if (status != CAIRN_OK) {
                return cairn_fail(error, status, "link to process %u", i);
            }
        }
    }
    return status;
}

cairn_status cairn_link_open(cairn_link **out, int *argc, char ***argv, const cairn_link_options *options,
                             cairn_error *error)
{
    cairn_link *link = calloc(1, sizeof *link);
    MPI_Comm parent = MPI_COMM_NULL;
    cairn_launched launched = cairn_launched_read();
    cairn_status status;

    if (link == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "link");
    }
    link->bell = &link->private_bell;
    link->bell_fd = -1;
    status = begin_mpi(link, argc, argv, error);
    if (status == CAIRN_OK && options->in_place) {
        MPI_Comm_get_parent(&parent);
        MPI_Comm_set_errhandler(MPI_COMM_SELF, MPI_ERRORS_RETURN);
    }
    if (status == CAIRN_OK) {
        status = parent == MPI_COMM_NULL ? open_launch(link, options, &launched, error)
                                         : link_open_later(link, parent, error);
    }
    if (status == CAIRN_OK && !link->owns_mpi && options->spares > 0 && link->self == 0 && parent == MPI_COMM_NULL) {
        fprintf(stderr,
                "cairn: this job initialises MPI itself, and MPI_COMM_WORLD includes the spares (%u): a collective "
                "call on it will hang\n",
                options->spares);
    }
    cairn_link_yield(link, false);
    if (status == CAIRN_OK) {
        *out = link;
    } else if (status == CAIRN_E_STATE && launched.rank > 0) {
        cairn_sleep(1); /* all have the same to say: the first one does */
    }
    return status;
}

bool cairn_link_reaches(const cairn_link *link, uint32_t peer)
{
    return link->outlets[peer].open;
}

static void close_ring(cairn_link *link, ring *r)
{
    if (r->requests == NULL) {
        return;
    }
    for (uint32_t i = 0; i < link->depth; i++) {
        uint32_t behind = (r->head + link->depth - 1 - i) % link->depth;

        /* The `unposted` slots just before head are not active. */
        if (i >= r->unposted) {
            MPI_Cancel(&r->requests[behind]);
            MPI_Wait(&r->requests[behind], MPI_STATUS_IGNORE);
        }
        MPI_Request_free(&r->requests[behind]);
    }
    free(r->requests);
    free(r->slots);
}

void cairn_link_close(cairn_link *link)
{
    bool owns_mpi;

    if (link == NULL) {
        return;
    }
    for (int i = 0; link->crowded && i < CLOSE_ROUNDS; i++) {
        link_fill_lanes(link);
        cairn_sleep(CLOSE_PAUSE_SECONDS);
    }
    for (uint32_t i = 0; i < link->count; i++) {
        link_post_last(link, &link->outlets[i], false);
    }
    link_send_last(link);
    while (link->free_sends != NULL) {
        send_buffer *next = link->free_sends->next;

        free(link->free_sends);
        link->free_sends = next;
    }
    for (uint32_t i = 0; i < link->count; i++) {
        close_ring(link, &link->rings[i]);
    }
    (void)MPI_Cancel(&link->pulse);
    (void)MPI_Wait(&link->pulse, MPI_STATUS_IGNORE);
    link_close_near(link);
    cairn_link_yield(link, true);
    if (link->lost == 0) {
        MPI_Comm_free(&link->comm);
    }
    owns_mpi = link->owns_mpi;
    free(link->rings);
    free(link->heads);
    free(link->outlets);
    free(link);
    if (owns_mpi) {
        MPI_Finalize();
    }
}

void cairn_link_lose(cairn_link *link, uint32_t peer)
{
    ring *r = &link->rings[peer];
    send_buffer **at = &link->busy_sends;

    if (peer == link->self || !link->outlets[peer].open) {
        return;
    }
    link_post_last(link, &link->outlets[peer], true);
    link_forget_offers(link, link->outlets[peer].lane.lane);
    while (*at != NULL) {
        if ((*at)->to == peer) {
            *at = (*at)->next;
        } else {
            at = &(*at)->next;
        }
    }
    memset(r, 0, sizeof *r);
    link->outlets[peer] = (outlet){.comm = MPI_COMM_NULL, .rank = MPI_PROC_NULL};
    link->heads[peer] = MPI_REQUEST_NULL;
    link->lost++;
}

void cairn_link_carry(cairn_link *link, uint32_t process, uint32_t spare)
{
    cairn_link_lose(link, process);
    link->rings[process] = link->rings[spare];
    link->heads[process] = link->heads[spare];
    link->outlets[process] = link->outlets[spare];
    memset(&link->rings[spare], 0, sizeof(ring));
    link->heads[spare] = MPI_REQUEST_NULL;
    link->outlets[spare] = (outlet){.comm = MPI_COMM_NULL, .rank = MPI_PROC_NULL};
    for (send_buffer *b = link->busy_sends; b != NULL; b = b->next) {
        b->to = b->to == spare ? process : b->to;
    }
    for (send_buffer *b = link->outlets[process].first; b != NULL; b = b->next) {
        b->to = process;
    }
    if (link->self == spare) {
        link->self = process;
    }
}

void cairn_link_mute(cairn_link *link, uint32_t peer)
{
    link->outlets[peer].mute = true;
}

bool cairn_link_takes(const cairn_link *link, uint32_t peer)
{
    return link->outlets[peer].open && !link->outlets[peer].mute;
}

void cairn_link_part(cairn_link *link)
{
    link->processes_only = true;
}

uint32_t cairn_link_self(const cairn_link *link)
{
    return link->self;
}

uint32_t cairn_link_count(const cairn_link *link)
{
    return link->count;
}

uint32_t cairn_link_processes(const cairn_link *link)
{
    return link->processes;
}

size_t cairn_link_frame_max(const cairn_link *link)
{
    return link->slot_bytes - sizeof(cairn_envelope) - link->vector_bytes;
}

void cairn_link_abort(cairn_link *link, int code)
{
    /* Other threads still use MPI, so it may crash on its way out. Its own handler would then print the
     * stack, and may wait for ever for a lock of malloc's that the crash has left. */
    (void)signal(SIGSEGV, SIG_DFL);
    (void)signal(SIGBUS, SIG_DFL);
    (void)signal(SIGABRT, SIG_DFL);
    MPI_Abort(link == NULL ? MPI_COMM_WORLD : link->comm, code);
    _Exit(code);
}
