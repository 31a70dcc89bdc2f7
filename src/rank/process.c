/* Joining and leaving the job. */
#include "foundation/os/notify.h"
#include "rank/hooks.h"
#include "rank/membership/result.h"
#include "rank/recovery/partner/partner.h"
#include "rank/recovery/recover.h"

#include "foundation/base/array.h"
#include "foundation/os/durable.h"
#include "foundation/os/rank/request_signals.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/debug.h"
#include "foundation/rundir/originals.h"
#include "foundation/rundir/paths.h"
#include "rank/process.h"
#include "rank/runtime/allowance.h"
#include "rank/runtime/messages/flow.h"
#include "rank/runtime/modules.h"
#include "rank/runtime/proxy.h"
#include "rank/runtime/standstill.h"
#include "rank/runtime/tracing.h"

#include <dlfcn.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* ---------------------------------------------------------------- joining */

static cairn_status check_clock(cairn_error *error)
{
    const char *clock = cairn_config_text(CONFIG_CLOCK);

    if (clock != NULL && strcmp(clock, "lamport") != 0 && strcmp(clock, "vector") != 0) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s: lamport or vector, not %s", cairn_config_name(CONFIG_CLOCK),
                          clock);
    }
    return CAIRN_OK;
}

/* The directory of a plain mpirun may yet be refused, so cairn_open_run precedes its log. */
static cairn_status start_debug_log(cairn_process *p)
{
    char step[32] = "";

    if (p->dir[0] == '\0') {
        return CAIRN_OK;
    }
    if (cairn_config_is_set(CONFIG_STEP)) {
        (void)snprintf(step, sizeof step, "step%.0f/", cairn_config_number(CONFIG_STEP, 0));
    }
    cairn_debug_set_rank(p->self, p->self >= p->count);
    const cairn_status status = cairn_rundir_debug_start(step, &p->error);

    if (cairn_config_is_set(CONFIG_RUN)) {
        cairn_rundir_debug_open(p->dir, step[0] != '\0');
    }
    return status;
}

/* Gives every rank the error of the rank `failed`, since only rank 0 prints one. */
static cairn_status learn_cause(cairn_process *p, uint32_t failed, cairn_status own)
{
    enum { TEXT_WORDS = 60 };
    uint64_t words[1 + TEXT_WORDS] = {0}; /* the status, and the text */
    cairn_error error;

    if (p->self == failed) {
        words[0] = (uint64_t)own;
        (void)snprintf((char *)(words + 1), TEXT_WORDS * sizeof *words, "%.460s", p->error.text);
    }
    if (cairn_link_max_each(p->link, words, CAIRN_COUNT_OF(words), p->deadline, "cairn_init", &error) != CAIRN_OK) {
        p->error = error;
        return error.status;
    }
    const cairn_status status = (cairn_status)words[0];
    const char *text = (const char *)(words + 1);

    return own != CAIRN_OK ? own
                           : cairn_fail(&p->error, status, "rank %u cannot join: %.460s", failed,
                                        text[0] != '\0' ? text : cairn_status_text(status));
}

/* A rank that has failed omits the agreements that follow. So all must omit them, or its last one
 * would meet another one of the others. */
static cairn_status agree_to_go_on(cairn_process *p, cairn_status own)
{
    uint64_t lowest = own != CAIRN_OK ? UINT32_MAX - p->self : 0; /* inverted, for the maximum */
    const cairn_status status = cairn_link_max(p->link, &lowest, p->deadline, "cairn_init", &p->error);

    return status != CAIRN_OK || lowest == 0 ? status : learn_cause(p, UINT32_MAX - (uint32_t)lowest, own);
}

/* Everything after MPI is up; errors that all processes share end without MPI_Abort. */
static cairn_status join(cairn_process *p, bool vectors, const int *argc, char ***argv)
{
    bool spare = p->self >= p->count;
    uint64_t latest = 0;
    cairn_status status = cairn_process_open(p, vectors, argc, argv);

    if (status == CAIRN_OK) {
        status = cairn_checkpoint_new(p);
    }
    if (status == CAIRN_OK) {
        status = cairn_detector_gather(p);
    }
    if (status == CAIRN_OK) {
        cairn_births_watch(p);
        status = cairn_open_run(p, &latest);
    }
    if (status == CAIRN_OK) {
        cairn_rundir_debug_open(p->dir, cairn_config_is_set(CONFIG_STEP));
        cairn_allowance_start(p);
        status = cairn_standstill_open(p);
    }
    if (status == CAIRN_OK) {
        status = cairn_tracing_start(p);
    }
    if (status == CAIRN_OK && !spare) {
        status = cairn_carry_process(p, latest);
    }
    if (status == CAIRN_OK && !cairn_driver_start(p, &p->error)) {
        status = p->error.status;
    }
    if (status == CAIRN_OK && p->dir[0] != '\0') {
        status = cairn_writer_start(p, &p->writer);
    }
    /* After these two an agreement is open, and there can be no other. */
    if (p->dir[0] != '\0' && status != CAIRN_E_PEER && status != CAIRN_E_TIMEOUT) {
        status = agree_to_go_on(p, status);
    }
    if (status == CAIRN_OK) {
        status = cairn_consensus_start(p, &p->error);
    }
    if (status == CAIRN_OK && p->recover) {
        status = cairn_recovery_start(p, latest);
    }
    return status;
}

/* `cairn rehearse` may have taken this program's wrapper for an unmodified job script, whose
 * processes have the agent (transparent/image/agent). */
static void tell_rehearsal(void)
{
    const char *(*script_dir)(void) = NULL;
    char path[CAIRN_PATH_BYTES];

    *(void **)&script_dir = dlsym(RTLD_DEFAULT, "cairn_agent_script_dir");
    const char *const dir = script_dir != NULL ? script_dir() : NULL;

    if (dir != NULL && cairn_is_rehearsed(dir) && cairn_rundir_path(path, dir, RUNDIR_NAMES_STATE, NULL) == CAIRN_OK) {
        (void)cairn_replace_file(path, "", 0, NULL);
    }
}

void cairn_refuse_if_saved_whole(void)
{
    const char *const preloaded = getenv("LD_PRELOAD");
    void (*note)(void) = NULL;

    if (preloaded == NULL || strstr(preloaded, "/libcairn-agent.") == NULL) {
        return;
    }
    *(void **)&note = dlsym(RTLD_DEFAULT, "cairn_agent_note_libcairn");
    if (note != NULL) {
        note();
    }
}

cairn_status cairn_init(cairn_process **out, int *argc, char ***argv)
{
    cairn_process *p = cairn_process_new(&cairn_hook_table);
    /* Invalid values are refused below, when there are ranks to agree with. */
    bool vectors = cairn_config_equals(CONFIG_CLOCK, "vector");
    double spares = cairn_config_number(CONFIG_SPARES, 0);
    cairn_link_options options = {.vectors = vectors,
                                  .spares = (uint32_t)spares,
                                  .is_alone = cairn_proxy.is_on && cairn_config_equals(CONFIG_RANKS, "1")};
    uint64_t worst;
    cairn_status status;

    cairn_refuse_if_saved_whole();
    *out = NULL;
    if (p == NULL) {
        cairn_notify(CAIRN_ERROR, "out of memory");
        return CAIRN_E_NOMEM;
    }
    cairn_choose_checks();
    tell_rehearsal();
    if (cairn_config_is_set(CONFIG_RUN)) { /* a request that arrives while MPI starts must not end the rank */
        cairn_signals_claim(false);
    }
    status = cairn_process_meet(p, argc, argv, &options);
    if (status != CAIRN_OK) {
        cairn_notify(CAIRN_ERROR, "%s", p->error.text);
        cairn_link_abort(NULL, cairn_exit_code(status));
    }
    status = cairn_config_read(CONFIG_SPARES, &spares, &p->error);
    status = status == CAIRN_OK ? check_clock(&p->error) : status;
    status = status == CAIRN_OK ? cairn_process_read_environment(p) : status;
    if (status == CAIRN_OK) {
        status = start_debug_log(p);
    }
    /* Also after a failure, or the ranks' agreements would not match. */
    const cairn_status gathered = cairn_hosts_gather(p);

    if (status == CAIRN_OK) {
        status = gathered;
    }
    if (status == CAIRN_OK) {
        status = cairn_membership_start(p);
    }
    if (status == CAIRN_OK) {
        status = join(p, vectors, argc, argv);
    }
    worst = (uint64_t)status;
    if (cairn_link_max(p->link, &worst, p->deadline, "cairn_init", &p->error) != CAIRN_OK) {
        cairn_notify(CAIRN_ERROR, "rank %u: %s", p->self, p->error.text);
        cairn_link_abort(p->link, CAIRN_EXIT_AGAIN);
    }
    if (status != CAIRN_OK && p->error.text[0] == '\0') {
        (void)cairn_fail(&p->error, status, "%s", cairn_status_text(status));
    }
    if (worst != (uint64_t)CAIRN_OK) {
        if (status != CAIRN_OK && (p->self == 0 || status == CAIRN_E_NOMEM || status == CAIRN_E_PEER)) {
            cairn_notify(CAIRN_ERROR, "rank %u: %s", p->self, p->error.text);
        }
        if (worst == (uint64_t)CAIRN_E_PEER) { /* MPI_Finalize would wait for who has ended */
            cairn_link_abort(p->link, CAIRN_EXIT_AGAIN);
        }
        cairn_socket_end(p);
        cairn_driver_end(p);
        cairn_writer_end(&p->writer);
        cairn_link_close(p->link);
        cairn_registers_clean();
        /* The handle is lost on purpose: the exit handlers may still look at it. */
        return (cairn_status)worst;
    }
    cairn_consensus_serve(p);
    cairn_births_done(p);
    cairn_link_part(p->link);
    if (p->self >= p->count && cairn_spare_wait(p) != CAIRN_OK) {
        cairn_notify(CAIRN_ERROR, "rank %u cannot be replaced: %s", p->self, p->error.text);
        cairn_end_all(p, CAIRN_EXIT_AGAIN);
    }
    CAIRN_FOR_MODULES_WITH(joined) {
        module->joined(p);
    }
    cairn_beat_job_begins(p);
    cairn_tracing_joined(p);
    *out = p;
    cairn_exit_call(p);
    return CAIRN_OK;
}

/* ---------------------------------------------------------------- leaving */

static cairn_status await_snapshots(cairn_process *p)
{
    waiting w = {0};
    cairn_status status = CAIRN_OK;

    while (status == CAIRN_OK && cairn_checkpoint_is_busy(p)) {
        status = cairn_pause(p, &w);
        status = status == CAIRN_E_STOPPED ? CAIRN_OK : status;
    }
    return status;
}

/* Wait until no attempt is under way and all processes are here. */
static cairn_status quiesce(cairn_process *p)
{
    cairn_last_is_sent(p);
    cairn_checkpoint_finish_files(p);
    cairn_set_finishing(p);
    cairn_tracing_leaves(p);
    /* "Finishing" tells `cairn run` that this process's part of the answer is out: once all say so,
     * a kill needs no restart, which would print the answer twice. After a stop there is no
     * answer. */
    (void)fflush(stdout);
    cairn_beat_now(p, p->stopped ? CAIRN_PHASE_RUNNING : CAIRN_PHASE_FINISHING, -1);
    cairn_checkpoint_finish(p);
    cairn_status status = await_snapshots(p);

    status = status == CAIRN_OK ? cairn_final_snapshot(p) : status;
    status = status == CAIRN_OK ? await_snapshots(p) : status; /* the pruning after it */
    CAIRN_FOR_MODULES_WITH(leave) {
        status = status == CAIRN_OK ? module->leave(p) : status;
    }
    return status == CAIRN_OK ? cairn_await_all_leaving(p) : status;
}

cairn_status cairn_finalize(cairn_process *p)
{
    cairn_status status;

    if (p == NULL) {
        return CAIRN_OK;
    }
    cairn_enter(p);
    status = p->fatal != CAIRN_OK ? p->fatal : quiesce(p);
    if (status != CAIRN_OK) {
        cairn_exit_call(p);
        return status;
    }
    cairn_miss_restore(p);
    cairn_checkpoint_say_stats(p);
    cairn_socket_end(p);
    cairn_exit_call(p);
    cairn_driver_end(p);
    cairn_flush_end(p);
    cairn_writer_end(&p->writer);
    cairn_writer_drive(&p->writer); /* what it had done last */
    CAIRN_FOR_MODULES_WITH(end) {
        module->end(p);
    }
    cairn_consensus_end(p);
    cairn_driver_close(p);
    if (!p->stopped) {
        cairn_close_run(p);
    }
    cairn_beat_now(p, CAIRN_PHASE_FINISHED, -1);
    cairn_beat_at_exit();
    cairn_standstill_close(p);
    cairn_tracing_end(p);
    cairn_checkpoint_free(p);
    cairn_copies_free(p);
    cairn_recovery_free(p);
    cairn_membership_free(p);
    if (p->layer != NULL) {
        p->layer->left();
    }
    /* MPI_Finalize may wait for ever for one that dies now, or that others know to be lost. */
    if (!p->survive) {
        cairn_enter(p); /* its last frames may go to a dead rank (gate.h) */
        cairn_link_close(p->link);
        cairn_exit_call(p);
    }
    /* The handle itself stays: the exit handler writes the last sign of life through it. */
    cairn_process_free(p);
    cairn_registers_clean();
    return CAIRN_OK;
}

int cairn_leave(cairn_process *p, cairn_status status, const char *what)
{
    cairn_status end;

    if (p == NULL) {
        return cairn_exit_code(status);
    }
    cairn_say_result(p, cairn_exit_code(status));
    if (status == CAIRN_OK || status == CAIRN_E_STOPPED) {
        end = cairn_finalize(p);
        if (end == CAIRN_OK) {
            return cairn_exit_code(status);
        }
        status = end;
        what = "leaving the job";
    }
    cairn_notify(CAIRN_ERROR, "rank %u: %s%s%s", p->self, what == NULL ? "" : what, what == NULL ? "" : ": ",
                 p->error.status == status && p->error.text[0] != '\0' ? p->error.text : cairn_status_text(status));
    fflush(NULL);
    cairn_enter(p);
    cairn_end_all(p, cairn_exit_code(status));
}

/* ---------------------------------------------------------------- MPI by the job */

void cairn_mpi_begin(cairn_process *p)
{
    cairn_enter(p);
    cairn_job_calls_mpi(p, true);
}

void cairn_mpi_end(cairn_process *p)
{
    cairn_job_calls_mpi(p, false);
    cairn_exit_call(p);
}
