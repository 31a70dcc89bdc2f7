/* The companion from its start to its exit. */
#include "transparent/companion/companion.h"

#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/os/given.h"
#include "foundation/os/limits.h"
#include "foundation/os/long_wait.h"
#include "foundation/os/notify.h"
#include "foundation/os/proc.h"
#include "foundation/os/thread.h"
#include "foundation/os/worker.h"
#include "foundation/rundir/claim/owner.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/inexact.h"
#include "foundation/rundir/lost.h"
#include "foundation/rundir/members.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/preloads.h"
#include "foundation/rundir/requests/stop_request.h"
#include "foundation/rundir/steps/renewal.h"
#include "foundation/rundir/steps/step.h"
#include "foundation/rundir/steps/ties.h"
#include "rank/membership/transfer_meter.h"
#include "rank/runtime/proxy.h"
#include "transparent/companion/connections/connections.h"
#include "transparent/companion/cores.h"
#include "transparent/companion/given/given.h"
#include "transparent/companion/native.h"
#include "transparent/companion/part.h"
#include "transparent/companion/script.h"
#include "transparent/companion/task.h"
#include "transparent/image/descriptors/descriptors.h"
#include "transparent/image/descriptors/sharing.h"
#include "transparent/image/host/files.h"
#include "transparent/image/raw_kills.h"
#include "transparent/journal/claims/moves.h"
#include "transparent/journal/lost_names.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/timerfd.h>
#include <unistd.h>

#define TEMPORARY_MIB   64
#define FOREVER_SECONDS 1e9 /* a program may compute, and files may be rolled back, for any time */

/* MPI_Init adds to the environment. The strings stay. Returns NULL without memory. */
static const char *const *copy_environment(void)
{
    size_t count = 0;

    while (environ[count] != NULL) {
        count++;
    }
    const char **copy = calloc(count + 1, sizeof *copy);
    for (size_t i = 0; copy != NULL && i < count; i++) {
        copy[i] = environ[i];
    }
    return copy;
}

static cairn_status find_directories(companion *c, char journal[CAIRN_PATH_BYTES], cairn_error *error)
{
    const cairn_process *const p = c->process;
    char self[CAIRN_PATH_BYTES];

    if (!cairn_proc_program(0, self)) {
        return cairn_fail(error, CAIRN_E_IO, "the path of cairn-companion is unknown: is /proc mounted?");
    }
    (void)cairn_path_parent(c->tools, self);
    if (c->is_script && realpath(p->dir, c->script_dir) == NULL) {
        return cairn_fail_errno(error, errno, p->dir, "find its path");
    }
    const cairn_status status = cairn_rundir_of_run(c->mapped, p->dir, p->run, RUNDIR_MAPPED, error);
    return status == CAIRN_OK ? cairn_rundir_of_run(journal, p->dir, p->run, RUNDIR_JOURNAL, error) : status;
}

static cairn_status maximum(void *context, uint64_t *values, size_t count, cairn_error *error)
{
    companion *const c = context;

    c->collective = cairn_allreduce(c->process, values, values, count, CAIRN_U64, CAIRN_MAX);
    return c->collective == CAIRN_OK ? CAIRN_OK : cairn_fail(error, c->collective, "%s", cairn_error_text(c->process));
}

static void warn(void *context, const char *text)
{
    obstacles_warn(context, CAIRN_WARNING, text);
}

/* A process that has ended meanwhile is no obstacle. */
static bool is_of_job(void *context, pid_t process)
{
    char run[CAIRN_PATH_BYTES] = "";

    (void)context;
    (void)cairn_proc_getenv(getpid(), cairn_config_name(CONFIG_RUN), run, sizeof run);
    return cairn_membership_of(process, (cairn_members){.run = run}) != CAIRN_IN_NO_RUN;
}

static cairn_sharing sharing_of(void *context, const char *path)
{
    const companion *const c = context;
    const cairn_part_change change = cairn_journal_changed_by_part(c->journal, path);

    if (change == CAIRN_PART_CHANGED && cairn_journal_is_copy(c->journal)) {
        cairn_inexact_record(&(cairn_inexact){.dir = c->process->dir, .file = path},
                             "another part of the job has changed %.300s, which this one has open. If it has renamed "
                             "that file, a copy of the run cannot follow it to its new name",
                             path);
    }
    if (change == CAIRN_PART_CHANGED && !c->is_script) { /* it would repeat its work on other input */
        return CAIRN_SHARING_NAME;
    }
    return change != CAIRN_PART_UNCHANGED || cairn_journal_has_scratch_of_part(c->journal, path) ? CAIRN_SHARING_ALL
                                                                                                 : CAIRN_SHARING_NONE;
}

static void list_moves(void *context, cairn_strings *directories)
{
    cairn_journal_list_moves(((const companion *)context)->journal, directories);
}

static bool find_lost_name(void *context, const char *path, uint64_t inode, char name[static CAIRN_PATH_BYTES])
{
    const companion *const c = context;
    const bool is_found = cairn_journal_find_lost_name(c->journal, path, inode, name);

    if (is_found) { /* it counts as open, so nobody misses it before the restore */
        cairn_outputs_mark(c->outputs, name, CAIRN_CHANGE_WRITES, 0);
    }
    return is_found;
}

static int begin_filling(void *context, const char *path, uint64_t size)
{
    return cairn_journal_begin_filling(((const companion *)context)->journal, path, size);
}

static void end_filling(void *context, int fd)
{
    cairn_journal_end_filling(((const companion *)context)->journal, fd);
}

static bool is_restored(void *context, const char *path)
{
    const companion *const c = context;

    return cairn_journal_restores(c->journal, path) || cairn_inputs_is_intact(c->inputs, path);
}

static bool is_replaced(void *context, const char *path, uint64_t size, uint64_t modified_ns)
{
    return cairn_inputs_is_replaced(((companion *)context)->inputs, path, size, modified_ns);
}

static bool find_version(void *context, const char *path, uint64_t size, uint64_t modified_ns,
                         char copy[static CAIRN_PATH_BYTES])
{
    return cairn_inputs_find_version(((companion *)context)->inputs, path, size, modified_ns, copy);
}

static cairn_read_answer before_read(void *context, const char *path, bool executes)
{
    return cairn_inputs_note_read(((companion *)context)->inputs, path, executes);
}

static cairn_kept_answer find_kept(void *context, const char *path, const char *real, bool opens,
                                   char copy[static CAIRN_PATH_BYTES])
{
    return cairn_inputs_find_kept(((companion *)context)->inputs, path, real, opens, copy);
}

static bool before_listing(void *context, const char *directory, cairn_listing_edit *edit)
{
    return cairn_inputs_note_listing(((companion *)context)->inputs, directory, edit);
}

static void before_watch(void *context, const char *path, uint32_t mask)
{
    cairn_descriptors_note_watch(path, mask);
    cairn_inputs_note_watch(((companion *)context)->inputs, path, mask);
}

static void note_open_input(void *context, const char *path)
{
    cairn_inputs_note_open(((companion *)context)->inputs, path);
}

static bool is_input(void *context, const char *path)
{
    return cairn_inputs_is_deck(((companion *)context)->inputs, path);
}

static bool is_untouched(void *context, const char *link)
{
    return given_is_untouched(cairn_streams_given(((companion *)context)->streams), link);
}

static bool will_refill(void *context, const char *path)
{
    return given_will_refill(cairn_streams_given(((companion *)context)->streams), path);
}

static void before_rename(void *context, const char *from, const char *to)
{
    cairn_streams_before_move(((companion *)context)->streams, from, to);
}

static bool recall_input(void *context, const char *path)
{
    return cairn_inputs_recall_deck(((companion *)context)->inputs, path);
}

static cairn_status check_change(void *context, const char *path, cairn_error *error)
{
    return cairn_inputs_check_write(((companion *)context)->inputs, path, error);
}

static void before_change(void *context, const char *path, cairn_change_kind kind, uint64_t end)
{
    const companion *const c = context;

    if (kind == CAIRN_CHANGE_SETS_MODE) {
        cairn_inputs_note_mode(c->inputs, path);
        return;
    }
    if (kind == CAIRN_CHANGE_ALIASES) {
        cairn_inputs_note_inode(c->inputs, end);
        return;
    }
    if (kind == CAIRN_CHANGE_RENAMES) {
        cairn_inputs_note_rename(c->inputs, path);
        return;
    }
    if (kind == CAIRN_CHANGE_LINKS) {
        cairn_inputs_note_link(c->inputs, path);
    } else if (kind != CAIRN_CHANGE_PRUNES) {
        cairn_inputs_note_write(c->inputs, path, kind);
    }
    if (kind == CAIRN_CHANGE_WRITES || kind == CAIRN_CHANGE_APPENDS) {
        given_note_write(cairn_streams_given(c->streams), path);
    }
    if (kind == CAIRN_CHANGE_APPENDS) {
        cairn_inputs_note_append(c->inputs, path);
    }
    cairn_outputs_mark(c->outputs, path, kind, end);
}

/* The supervisor and the batch system append to a script's log, so it cannot roll back. */
/* What `cairn stop` and `cairn snapshot` write within the job is no file of the program. */
static bool is_request(const companion *c, const char *path)
{
    char dir[CAIRN_PATH_BYTES];
    char script[CAIRN_PATH_BYTES];

    if (!cairn_request_dir_of(path, dir)) {
        return false;
    }
    return cairn_rundir_is_same(dir,
                                cairn_step_locate(c->process->dir, script, &(uint64_t){0}) ? script : c->process->dir);
}

/* Nor is its report of a fatal error of MPI (transparent/remote/findings.c). */
static bool is_findings(const companion *c, const char *path)
{
    char status[CAIRN_PATH_BYTES];
    char dir[CAIRN_PATH_BYTES];
    char findings[CAIRN_PATH_BYTES];
    char script[CAIRN_PATH_BYTES];

    (void)cairn_path_parent(dir, cairn_path_parent(status, path));
    return cairn_rundir_path(findings, dir, RUNDIR_FINDINGS, NULL) == CAIRN_OK && strcmp(findings, path) == 0 &&
           (cairn_rundir_is_same(dir, c->process->dir) ||
            (cairn_step_locate(c->process->dir, script, &(uint64_t){0}) && cairn_rundir_is_same(dir, script)));
}

static bool is_exempt(void *context, const char *path)
{
    const companion *const c = context;

    return (c->is_script && cairn_streams_is_log(c->streams, path)) || is_request(c, path) || is_findings(c, path);
}

static bool is_stream(void *context, uint64_t device, uint64_t inode)
{
    return cairn_streams_has_file(((companion *)context)->streams, device, inode);
}

static void before_stream_change(void *context, const cairn_stream_change *change)
{
    cairn_streams_before_change(((companion *)context)->streams, change);
}

static void before_open(void *context, const char *path)
{
    if (!cairn_streams_before_open(((companion *)context)->streams, path)) {
        warn(context, "the job has opened its own log, which may still lack the last lines");
    }
}

/* Steps write their rows into the DIR of their script, where they outlast the step. Ranks load the
 * same packages, except that the first may be a master. */
static cairn_status open_manifest(companion *c, cairn_error *error)
{
    char of_script[CAIRN_PATH_BYTES];
    uint64_t step = 0;
    const bool is_step = cairn_config_is_set(CONFIG_STEP) && cairn_step_locate(c->process->dir, of_script, &step);
    const char *const dir = is_step ? of_script : c->process->dir;
    const cairn_inputs_options options = {.dir = dir,
                                          .tools = c->tools,
                                          .step = step,
                                          .rank = c->rank,
                                          .notes_packages = c->rank == 0 || c->rank == c->count - 1};
    const cairn_status status = cairn_inputs_open(&c->inputs, &options, error);

    return status == CAIRN_OK ? cairn_outputs_open(&c->outputs, dir, (uint32_t)step, error) : status;
}

static void before_step_undo(void *context, uint32_t step, uint64_t attempt)
{
    cairn_outputs_inherit_step(((const companion *)context)->process->dir, step, attempt);
}

static bool is_stopping(void *context)
{
    return cairn_captured_is_last(((const companion *)context)->process);
}

static cairn_status open_parts(companion *c, cairn_error *error)
{
    char journal[CAIRN_PATH_BYTES];
    char unclaimed[CAIRN_PATH_BYTES];
    cairn_status status = find_directories(c, journal, error);

    if (status == CAIRN_OK) {
        status = cairn_rundir_path(unclaimed, c->process->dir, RUNDIR_UNCLAIMED, error);
    }
    if (status == CAIRN_OK && c->is_script) {
        status = cairn_renewal_read(c->process->dir, &c->renewals, error);
    }
    if (status == CAIRN_OK && (status = capture_protect(c)) != CAIRN_OK) {
        (void)cairn_fail(error, status, "%s", cairn_error_text(c->process));
    }
    if (status == CAIRN_OK) {
        status = fence_await(c, error);
    }
    if (status == CAIRN_OK) {
        status = cairn_relay_open(&c->relay, c->process, task_of_rank(), error);
    }
    if (status == CAIRN_OK) {
        status = cairn_streams_open(&c->streams, c->process, error);
    }
    if (status == CAIRN_OK) {
        status = open_manifest(c, error);
    }
    if (status == CAIRN_OK) {
        status = cairn_windows_open(&c->windows, c->process, error);
    }
    if (status == CAIRN_OK && (c->hold.timer = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC)) < 0) {
        status = cairn_fail(error, CAIRN_E_IO, "timerfd: %s", strerror(errno));
    }
    if (status != CAIRN_OK) {
        return status;
    }
    const uint32_t step = (uint32_t)cairn_config_number(CONFIG_STEP, 0);
    cairn_journal_options options = {
        .directory = journal,
        .unclaimed = unclaimed,
        .run_dir = c->process->dir,
        .tools = c->tools,
        .rank = c->rank,
        .ranks = c->count,
        .clock = cairn_relay_clock(c->relay),
        .maximum = maximum,
        .warn = warn,
        .progress = cairn_transfer_rolls_back,
        .is_exempt = is_exempt,
        .before_open = c->is_script ? before_open : NULL,
        .watched = {cairn_streams_log(c->streams, 0), cairn_streams_log(c->streams, 1)},
        .is_stream = is_stream,
        .before_stream_change = before_stream_change,
        .before_read = before_read,
        .find_kept = find_kept,
        .before_listing = before_listing,
        .check_change = check_change,
        .before_change = before_change,
        .before_rename = before_rename,
        .before_step_undo = c->is_script ? before_step_undo : NULL,
        .before_watch = before_watch,
        .before_kill = cairn_raw_kills_note,
        .before_exec = c->is_script ? script_before_exec : NULL,
        .before_connect = c->has_own_restart || c->debugging.is_on ? NULL : connections_before_connect,
        .before_accept = c->has_own_restart || c->debugging.is_on ? NULL : connections_before_accept,
        .is_input = is_input,
        .is_untouched = is_untouched,
        .will_refill = will_refill,
        .part_dir = c->is_script || step != 0 ? c->process->dir : NULL,
        .step = step,
        .is_of_job = is_of_job,
        .lets_files_linger = cairn_journal_can_hide(),
        .saves_temporary = true,
        .is_stopping = is_stopping,
        .temporary_bytes = (uint64_t)(cairn_config_number(CONFIG_TEMPORARY_SIZE, TEMPORARY_MIB) * (1 << 20)),
        .context = c};
    if (native_is_on()) {
        options.is_exempt = native_is_session;
    }
    cairn_mapped_files_trust(is_restored, c);
    cairn_mapped_files_doubt(is_replaced);
    cairn_mapped_files_use_kept(find_version);
    cairn_descriptors_follow_inputs(&(cairn_input_hooks){is_input, recall_input, note_open_input, c});
    cairn_descriptors_follow_names(&(cairn_lost_names){find_lost_name, begin_filling, end_filling, c});
    if (cairn_config_flag(CONFIG_SCRIPT) || cairn_config_flag(CONFIG_STEP)) {
        cairn_sharing_begin(&(cairn_other_parts){sharing_of, list_moves, c}, c->is_script);
    }
    return cairn_journal_open(&c->journal, &options, error);
}

/* Something has failed on this rank, and the others may not know. After a rollback in place, a
 * relaunch may still help. */
__attribute__((noreturn)) static void fail(companion *c, const cairn_error *cause)
{
    cairn_ending ending = {.status = cairn_exit_code(cause->status)};

    (void)snprintf(ending.text, sizeof ending.text, "rank %u: %s", c->rank, cause->text);
    if (ending.status == CAIRN_EXIT_AGAIN || c->is_replacement || (c->has_run && c->process->recover)) {
        cairn_notify(CAIRN_ERROR, "%s", ending.text);
    } else {
        ending_declare(c, &ending);
        ending_write(c);
    }
    ending_abort(c);
}

static cairn_error error_of(const companion *c, cairn_status status)
{
    const cairn_error *const last = &c->process->error;
    cairn_error error;

    (void)cairn_fail(&error, status, "%s",
                     last->status == status && last->text[0] != '\0' ? last->text : cairn_status_text(status));
    return error;
}

/* Takes the result of cairn_restore or cairn_recover. */
static cairn_status take_snapshot(companion *c, cairn_status status, const cairn_restored *restored)
{
    cairn_error error;

    c->snapshot = status == CAIRN_OK && restored->restored ? restored->number : 0;
    if (c->refusal.status != CAIRN_OK) {
        (void)cairn_fail(&error, c->refusal.status == CAIRN_E_MISMATCH ? CAIRN_E_CORRUPT : c->refusal.status,
                         "the snapshot cannot be resumed: %.400s. It is kept; to discard it: --start-over",
                         c->refusal.text);
        fail(c, &error);
    }
    if (status == CAIRN_E_MISMATCH) {
        error = error_of(c, status);
        error.status = CAIRN_E_CORRUPT; /* for its exit status */
        fail(c, &error);
    }
    if (status == CAIRN_OK && part_check_floor(c, &error) != CAIRN_OK) {
        fail(c, &error);
    }
    c->signals_delivered = c->snapshot > 0 ? c->signals_delivered : 0;
    return status;
}

static cairn_status sync_last(companion *c, cairn_error *error)
{
    if (!c->is_ending && cairn_inputs_review_pending(c->inputs, true, error) != CAIRN_OK) {
        return error->status;
    }
    if (!c->is_step) {
        return cairn_journal_sync(c->journal, error);
    }
    cairn_outputs_end(c->outputs);
    const cairn_status status = cairn_outputs_sync(c->outputs, c->journal, error);

    return status == CAIRN_OK ? cairn_inputs_sync(c->inputs, error) : status;
}

/* A finished run loses its journal, so the program's files must be durable by then. MPI_Abort with
 * status 0 finishes a run too, and any failure of the program's own finishes a step. A script may
 * use a step's temporary files whatever its status is. */
static void sync_if_finished(companion *c)
{
    const bool may_be_own = c->has_run && (c->ending.is_own || c->ending.text[0] == '\0');
    const bool is_final = !c->is_ending || c->exit_status == 0 || (c->is_step && may_be_own);
    cairn_error error;

    if (cairn_detour_check(NULL)) { /* the supervisor now has the output that only this process had open */
        return;
    }
    if (is_final || c->ending.is_own) {
        cairn_journal_end_leftovers(c->journal, is_final);
    }
    const bool has_failed =
        (is_final && sync_last(c, &error) != CAIRN_OK) || cairn_journal_save_last(c->journal, &error) != CAIRN_OK;

    if (has_failed && !cairn_detour_check(cairn_journal_of_run(c->journal))) {
        c->is_ending = false;
        fail(c, &error);
    }
}

/* Returns when the program is gone, and is not to be restored in this launch. */
static cairn_status run(companion *c)
{
    cairn_restored restored = {0};
    cairn_status status = take_snapshot(c, cairn_restore(c->process, &restored), &restored);

    while (status == CAIRN_OK) {
        status = begin_program(c);
        if (status == CAIRN_OK && !c->is_ending) {
            status = serve_program(c);
        }
        (void)program_end(c, NULL); /* output that is lost here is printed again after a rollback */
        cairn_relay_end(c->relay);
        cairn_journal_unwatch(c->journal);
        if (status == CAIRN_OK) {
            sync_if_finished(c);
        }
        obstacles_flush_warning(c);
        if (status == CAIRN_OK && c->is_ending) {
            status = ending_confirm(c);
        }
        if (status != CAIRN_OK) { /* what has ended the run will happen again after the rollback */
            c->is_ending = false;
            c->ending = (cairn_ending){0};
        }
        if (status != CAIRN_E_ROLLBACK) {
            break;
        }
        /* A tied step goes back only with its script, and a run that has lost DIR not at all. */
        if ((c->is_step && cairn_tie_read(c->process->dir) != 0) || cairn_detour_check(NULL)) {
            ending_abort(c);
        }
        status = take_snapshot(c, cairn_recover(c->process, &restored), &restored);
    }
    return status;
}

static int leave(companion *c, cairn_status status)
{
    cairn_error error = error_of(c, status);

    if (status != CAIRN_OK && status != CAIRN_E_STOPPED) {
        fail(c, &error);
    }
    if (!c->is_ending) {
        return cairn_leave(c->process, status, NULL);
    }
    cairn_enter(c->process);
    cairn_set_stopped(c->process); /* the run is unfinished, so snapshots on the hosts stay too */
    cairn_exit_call(c->process);
    if (cairn_finalize(c->process) != CAIRN_OK) {
        ending_abort(c);
    }
    return c->exit_status;
}

/* It is never freed, since Cairn's threads may use it until the exit. Returns NULL without
 * memory. */
static companion *new_companion(char **command)
{
    companion *c = calloc(1, sizeof *c);

    if (c == NULL || (c->environment = copy_environment()) == NULL) {
        free(c);
        return NULL;
    }
    (void)pthread_mutex_init(&c->warning_mutex, NULL);
    (void)pthread_mutex_init(&c->files_mutex, NULL);
    c->argv = (const char *const *)command;
    c->timer_slack = (unsigned long)prctl(PR_GET_TIMERSLACK);
    c->has_signal_filter = cairn_config_is_set(CONFIG_TERM);
    c->is_step = cairn_config_is_set(CONFIG_STEP);
    c->has_own_restart = cairn_config_flag(CONFIG_OWN_RESTART);
    c->has_task = cairn_config_flag(CONFIG_TASKS);
    c->is_script = cairn_config_is_set(CONFIG_SCRIPT_COMMAND);
    return c;
}

static void report_long_waits(const companion *c)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(path, c->process->dir, RUNDIR_WAITING, NULL);
    cairn_long_wait_report_to(STDERR_FILENO, path);
}

CAIRN_SHEDS_PRELOADS;

int main(int argc, char **argv)
{
    static companion *c;
    cairn_error error;

    if (argc < 2 || !cairn_config_is_set(CONFIG_RUN) || !cairn_config_is_set(CONFIG_DIR)) {
        cairn_notify(CAIRN_ERROR, "cairn-companion is started by `cairn run --transparent -- PROGRAM ARGS...`");
        return CAIRN_EXIT_JOB_USAGE;
    }
    if (cairn_config_is_set(CONFIG_GIVEN) && !cairn_given_adopt(cairn_config_text(CONFIG_GIVEN))) {
        cairn_notify(CAIRN_ERROR, "the command's descriptors were closed on their way to cairn-companion");
        return CAIRN_EXIT_JOB_USAGE;
    }
    argc--; /* snapshots and traces name the program */
    argv++;
    if ((c = new_companion(argv)) == NULL) {
        cairn_notify(CAIRN_ERROR, "out of memory");
        return CAIRN_EXIT_FAILURE;
    }
    if (c->is_script) {
        script_die_with_supervisor();
    }
    cairn_thread_limit_memory(); /* the user's limit is meant for the program */
    cairn_limits_lift();
    cairn_workers_allow_dormancy();
    cairn_preloads_withhold();
    cairn_proxy.is_on = true;
    cairn_lost_prepare(cairn_config_text(CONFIG_DETOUR), cairn_config_text(CONFIG_DIR),
                       c->is_step ? CAIRN_LOST_IN_STEP : CAIRN_LOST_IN_RUN);
    const cairn_status status = cairn_init(&c->process, &argc, &argv);
    if (status != CAIRN_OK) {
        return cairn_exit_code(status);
    }
    cairn_enter(c->process);
    c->rank = cairn_id(c->process);
    c->count = cairn_count(c->process);
    c->is_replacement = c->process->fatal == CAIRN_E_ROLLBACK;
    cairn_exit_call(c->process);
    if (!cairn_config_is_set(CONFIG_WAIT_TIMEOUT)) {
        (void)cairn_set_deadline(c->process, FOREVER_SECONDS);
    }
    if (cairn_detour_check(NULL)) { /* a spare would repeat the program over files that have no record */
        ending_abort(c);
    }
    c->debugging = cairn_debugging_read(c->process->dir);
    report_long_waits(c);
    cores_take_over(c);
    cairn_limits_lower(); /* a task may have limits of its own */
    const cairn_status adopted = task_adopt(c, &error);

    cairn_limits_lift();
    if (adopted != CAIRN_OK || open_parts(c, &error) != CAIRN_OK) {
        fail(c, &error);
    }
    return leave(c, run(c));
}
