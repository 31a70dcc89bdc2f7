/* Links are opened and closed, and lose peers. */
#include "foundation/os/notify.h"
#include "rank/channel/launched.h"
#include "rank/channel/link_parts.h"
#include "rank/channel/link_shortcuts.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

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
    /* MPI_Comm_split would gather a colour from every rank. */
    int range[1][3] = {{0, (int)link->processes - 1, 1}};
    MPI_Group all = MPI_GROUP_NULL;
    MPI_Group processes = MPI_GROUP_NULL;

    if (MPI_Comm_group(link->comm, &all) != MPI_SUCCESS ||
        MPI_Group_range_incl(all, 1, range, &processes) != MPI_SUCCESS ||
        MPI_Comm_create(link->comm, processes, &link->agreeing) != MPI_SUCCESS) {
        return cairn_fail(error, CAIRN_E_MPI, "MPI_Comm_create failed");
    }
    MPI_Group_free(&processes);
    MPI_Group_free(&all);
    return CAIRN_OK;
}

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
        cairn_launched_calm_mpi();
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
    link->complete = MPI_REQUEST_NULL;
    if (LINK_SHARES_COMPLETE_REQUEST &&
        MPI_Isend(NULL, 0, MPI_BYTE, MPI_PROC_NULL, TAG_FRAME, link->comm, &link->complete) != MPI_SUCCESS) {
        return cairn_fail(error, CAIRN_E_MPI, "MPI_Isend failed");
    }
    return CAIRN_OK;
}

/* After the start, and after each change of who the processes are. */
static void find_far_processes(cairn_link *link)
{
    link->has_only_lanes = link_lane_count(link) + 1 >= link->processes;
    for (uint32_t i = 0; link->has_only_lanes && i < link->processes; i++) {
        const link_peer *peer = link->by_number[i];

        link->has_only_lanes =
            i == link->self || (peer != NULL ? peer->is_open && peer->in.lane != NULL : link_has_lanes(link, i));
    }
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
    link->self = link->own_rank = (uint32_t)rank;
    link->count = (uint32_t)size;
    if (parent == MPI_COMM_NULL) { /* else the job has spawned a job, whose environment is its own */
        status = cairn_launched_check(launched, link->count, error);
    }
    if (status == CAIRN_OK) {
        status = part_spares(link, options->spares, error);
    }
    if (status == CAIRN_OK) {
        status = link_make_room(link, options->vectors, error);
    }
    if (status == CAIRN_OK) {
        link_open_near(link);
        link->probes = link_lane_count(link) + 1 < link->count;
        find_far_processes(link);
    }
    return status;
}

static cairn_status open_alone(cairn_link *link, const cairn_link_options *options, cairn_error *error)
{
    link->count = link->processes = 1;
    link->is_alone = link->one_host = link->has_only_lanes = true;
    return link_make_room(link, options->vectors, error);
}

cairn_status cairn_link_open(cairn_link **out, int *argc, char ***argv, const cairn_link_options *options,
                             cairn_error *error)
{
    cairn_link *link = calloc(1, sizeof *link);
    cairn_launched launched = cairn_launched_read();
    cairn_status status;

    if (link == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "link");
    }
    link->bell = &link->private_bell;
    link->bell_fd = -1;
    if (options->is_alone) {
        *out = link;
        return open_alone(link, options, error);
    }
    status = begin_mpi(link, argc, argv, error);
    if (status == CAIRN_OK) {
        status = open_launch(link, options, &launched, error);
    }
    if (status == CAIRN_OK && !link->owns_mpi && options->spares > 0 && link->self == 0) {
        cairn_notify(CAIRN_WARNING,
                     "this job initialises MPI itself, and MPI_COMM_WORLD includes the spares (%u): a collective "
                     "call on it will hang",
                     options->spares);
    }
    cairn_link_yield(link, false);
    if (status == CAIRN_OK) {
        cairn_link_use_locks(link, false);
        *out = link;
    } else if (status == CAIRN_E_STATE && launched.rank > 0) {
        cairn_sleep(1); /* all have the same to say: the first one does */
    }
    return status;
}

/* A slow rank may still answer a frame when this one is done. MPI_Finalize need not wait for it,
 * and Open MPI warns of a send to a rank that has gone. */
static void await_last_sends(cairn_link *link)
{
    cairn_error ignored;

    link->idle = nullptr;
    link->ended = nullptr;
    (void)cairn_link_max(link, &(uint64_t){0}, HUGE_VAL, "the end", &ignored);
}

void cairn_link_close(cairn_link *link)
{
    if (link == NULL) {
        return;
    }
    if (link->is_alone) {
        link_close_near(link);
        link_free_peers(link);
        free(link);
        return;
    }
    const bool owns_mpi = link->owns_mpi;

    link_close_sends(link);
    if (link->lost == 0) {
        await_last_sends(link);
    }
    link_close_receipts(link);
    (void)MPI_Cancel(&link->pulse);
    (void)MPI_Wait(&link->pulse, MPI_STATUS_IGNORE);
    link_close_near(link);
    cairn_link_yield(link, true);
    cairn_link_use_locks(link, true);
    if (link->lost == 0) {
        MPI_Comm_free(&link->comm);
    }
    link_free_peers(link);
    free(link);
    if (owns_mpi) {
        link_prepare_finalize();
        link_hasten_finalize();
        MPI_Finalize();
    }
}

void cairn_link_lose(cairn_link *link, uint32_t number)
{
    link_peer *peer = link_peer_of(link, number);

    if (!peer->is_open) {
        return;
    }
    link_forget_sends(link, peer);
    link_forget_offers(link, peer);
    link_forget_receipts(link, peer);
    link_stop_polling(link, peer);
    cairn_link_mute(link, number);
    peer->is_open = false;
    link->lost++;
    find_far_processes(link);
}

void cairn_link_carry(cairn_link *link, uint32_t process, uint32_t spare)
{
    link_peer *lost = link_peer_of(link, process);
    link_peer *carrier = link_peer_of(link, spare);

    cairn_link_lose(link, process);
    lost->number = spare;
    carrier->number = process;
    link->by_number[spare] = lost;
    link->by_number[process] = carrier;
    if (link->self == spare) {
        link->self = process;
    }
    find_far_processes(link);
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
