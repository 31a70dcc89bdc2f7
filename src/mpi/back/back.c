/* The back of libcairnmpi over Cairn's channels: joining and leaving the job, and its state. */
#include "mpi/back/parts.h"

#include "foundation/base/parse.h"
#include "foundation/os/notify.h"
#include "foundation/os/rank/asleep.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/paths.h"
#include "rank/channel/link.h"
#include "rank/membership/membership.h"
#include "rank/process.h"
#include "rank/runtime/messages/flow.h"
#include "rank/runtime/standstill.h"
#include "rank/runtime/tracing.h"
#include "rank/snapshot/checkpoint.h"

#include <cairn/cairn.h>
#include <cairn/mpi.h>
#include <fcntl.h>
#include <mpi.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

back_state back;

static bool is_finalizing;
static uint64_t epoch;
static cairn_sleepers *sleepers; /* with MPI_THREAD_MULTIPLE; else NULL */

void leave_failed_call(cairn_status status, const char *what)
{
    serve_abandon(status);
    if (back.process->stands_still) {
        back_wait_ends();
    }
    if (status == CAIRN_E_ROLLBACK) {
        return_to_program(back.process, back.front);
        what = "this program cannot roll back in place (it needs cairn_mpi_restore)";
    }
    exit(cairn_leave(back.process, status, what)); /* it returns after a stop on request alone */
}

static void setup_ended(void)
{
    while (back_is_replaying() && back_serve()) { /* what the progress thread has left */
    }
    setup_end();
    back.may_restore = false;
    back.front->setup_ended();
}

static void go_back(void)
{
    return_to_program(back.process, back.front);
}

static void left(void)
{
    setup_state = SETUP_FINALIZED;
}

static cairn_status save(void *context, cairn_sink *sink)
{
    (void)context;
    epoch++;
    return back.front->save((back_sink *)(void *)sink);
}

cairn_status back_write(back_sink *sink, const void *data, size_t bytes)
{
    return cairn_sink_write((cairn_sink *)(void *)sink, data, bytes);
}

static cairn_status load(void *context, const void *data, size_t bytes, uint32_t old_process, uint32_t old_count)
{
    (void)context;
    (void)old_process;
    epoch++;
    if (old_count != back.process->count) {
        return bytes > BACK_STATE_BYTES_MIN ? CAIRN_E_MISMATCH : back.front->load(NULL, 0);
    }
    return back.front->load(data, bytes);
}

/* With MPI_THREAD_MULTIPLE, a thread outside MPI may still make the call that ends a wait. */
static bool describe_waits(cairn_blocked *record, bool waits_in_cairn)
{
    if (!back.front->describe(record, waits_in_cairn)) {
        return false;
    }
    if (sleepers != NULL && record->is_active == 0 && !is_finalizing) {
        for (uint32_t i = 0; i < record->waits.count; i++) {
            cairn_sleepers_except(sleepers, (pid_t)record->waits.items[i].thread);
        }
        record->is_active = !cairn_sleepers_check(sleepers);
    }
    return true;
}

void back_wait_ends(void)
{
    cairn_enter(back.process);
    cairn_standstill_end(back.process);
    cairn_exit_call(back.process);
}

void back_report_missing(const char *name)
{
    const char *dir = cairn_config_text(CONFIG_DIR);
    char path[CAIRN_PATH_BYTES];

    if (dir == NULL || cairn_rundir_path(path, dir, RUNDIR_LACKS, NULL) != CAIRN_OK) {
        return;
    }
    /* A rank that emptied the file might be killed before it has filled it again. */
    const int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, CAIRN_FILE_MODE);

    if (fd >= 0) {
        (void)dprintf(fd, "%s\n", name);
        (void)close(fd);
    }
}

void back_init(int *argc, char ***argv, bool threads, const back_events *events)
{
    static cairn_layer layer = {.started = setup_ended, .left = left, .go_back = go_back, .describe = describe_waits};

    libraries_load();
    cairn_link_threads = threads ? MPI_THREAD_MULTIPLE : MPI_THREAD_SERIALIZED;
    sleepers = threads ? cairn_sleepers_begin() : NULL;
    const cairn_status status = cairn_init(&back.process, argc, argv);

    if (threads && !cairn_sleepers_adopt(sleepers)) {
        back_out_of_memory();
    }
    if (status != CAIRN_OK) {
        exit(cairn_exit_code(status));
    }
    back.front = events;
    back.may_restore = true;
    layer.restarted = events->restarted;
    layer.undone = events->rolled_back;
    layer.alone = events->exclusive;
    layer.describe_queued = events->describe_queued;
    back.deadline = back.process->deadline;
    cairn_flow_begin(back.process);
    setup_begin(back.process);
    require(cairn_protect_callbacks(back.process, CAIRN_LAYER_STATE, save, load, NULL, 0, NULL), "MPI_Init");
    back.process->layer = &layer;
}

back_library_join *back_find_library(void)
{
    return nullptr;
}

void back_finalize(void)
{
    is_finalizing = true;
    require(cairn_finalize(back.process), "MPI_Finalize");
    setup_remove_record();
    back.process = NULL;
}

cairn_process *cairn_mpi_process(void)
{
    int begun = 0;

    /* Also by cairn_leave; Open MPI may not be finalized. */
    if (setup_state == SETUP_FINALIZED || (back.process != NULL && back.process->has_left)) {
        return NULL;
    }
    if (back.process == NULL) { /* outside a script, the MPI_Init of a process that is saved whole does not join */
        cairn_refuse_if_saved_whole();
    }
    if (back.process == NULL && PMPI_Initialized(&begun) == MPI_SUCCESS && begun) {
        (void)PMPI_Finalized(&begun);
        if (!begun) {
            back_abort(CAIRN_EXIT_FAILURE,
                       "cairn_mpi_process: this program's MPI_Init is not that of libcairnmpi, which "
                       "must be linked before MPI");
        }
    }
    return back.process;
}

uint32_t back_rank(void)
{
    return cairn_id(back.process);
}

uint32_t back_size(void)
{
    return cairn_count(back.process);
}

bool back_is_replaying(void)
{
    return setup_state == SETUP_REPLAYING;
}

bool back_is_recorded(void)
{
    return setup_state == SETUP_RECORDING || setup_state == SETUP_REPLAYING;
}

uint64_t back_run_id(void)
{
    const char *text = back.process->run;
    uint64_t id = 0;

    (void)cairn_take_hex(&text, &id);
    return id;
}

const char *back_scratch_directory(void)
{
    return back.process->dir[0] != '\0' ? back.process->dir : NULL;
}

uint64_t back_epoch(void)
{
    return epoch;
}

bool back_has_met_oldest(void)
{
    return false;
}

/* A relaunch calls MPI_Init again, and the hosts of spares are not known here. */
bool back_is_elsewhere(uint32_t rank)
{
    (void)rank;
    return false;
}

void back_mpi_begin(void)
{
    cairn_mpi_begin(back.process);
}

void back_mpi_end(void)
{
    cairn_mpi_end(back.process);
}

void back_thread_begins(void)
{
    cairn_enter(back.process);
    cairn_link_use_locks(back.process->link, true);
    cairn_exit_call(back.process);
}

void back_trace_call(const char *call)
{
    if (back.process->trace != NULL) {
        cairn_event_labelled(back.process, call);
    }
}

bool back_trace_match(const back_match *m)
{
    if (back.process->trace == NULL) {
        return false;
    }
    cairn_enter(back.process);
    cairn_note(back.process, TRACE_MATCH, m->from,
               (m->any_source ? TRACE_ANY_SOURCE : 0) | (m->any_tag ? TRACE_ANY_TAG : 0), m->number);
    cairn_note(back.process, TRACE_TAG, m->context, 0, m->tag);
    cairn_exit_call(back.process);
    return true;
}

bool back_trace_unmatched(const back_match *m, bool is_unmatched)
{
    const cairn_trace_unmatched message = {
        .number = m->number, .tag = m->tag, .peer = (uint16_t)m->from, .context = (uint16_t)m->context};

    if (back.process->trace == NULL) {
        return false;
    }
    cairn_enter(back.process);
    cairn_trace_set_unmatched(back.process->trace, &message, is_unmatched);
    cairn_exit_call(back.process);
    return true;
}

void back_abort(int exit_status, const char *format, ...)
{
    if (format != NULL) {
        char why[1000]; /* one write, so that the lines of several ranks do not mix */
        va_list arguments;

        va_start(arguments, format);
        (void)vsnprintf(why, sizeof why, format, arguments);
        va_end(arguments);
        if (back.process != NULL) {
            cairn_notify(CAIRN_ERROR, "rank %u: %s", cairn_id(back.process), why);
        } else {
            cairn_notify(CAIRN_ERROR, "%s", why);
        }
    }
    (void)fflush(NULL);
    if (back.process != NULL) {
        cairn_enter(back.process);
        cairn_end_all(back.process, exit_status);
    }
    exit(exit_status);
}

void back_refuse(const char *format, ...)
{
    char why[1000];
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(why, sizeof why, format, arguments);
    va_end(arguments);
    back_abort(CAIRN_EXIT_JOB_USAGE, "%s", why);
}

void back_out_of_memory(void)
{
    back_abort(CAIRN_EXIT_FAILURE, "out of memory");
}
