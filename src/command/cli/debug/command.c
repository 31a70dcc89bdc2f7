/* cairn debug: its command line, and whether the run can be debugged. */
#include "command/cli/debug/debug.h"

#include "command/cli/cli.h"
#include "command/cli/common.h"
#include "command/cli/rehearse/rehearse.h"
#include "command/cli/suggest.h"
#include "command/start/point.h"
#include "command/supervisor/launcher/allocation.h"
#include "command/supervisor/restart/move.h"
#include "command/supervisor/steps/files.h"
#include "foundation/base/fail.h"
#include "foundation/os/lock.h"
#include "foundation/os/time.h"
#include "foundation/rundir/claim/owner.h"
#include "foundation/rundir/ending.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/state.h"
#include "foundation/scheduler/scheduler.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>

#define CONTINUE      (-1)
#define SIGNAL_STATUS 128 /* as in a shell, plus the signal's number */

static const cairn_usage_row rows[] = {
    USAGE_UNSIGNED("rank", 'r', debug_session, rank, "N", 0, 1e6,
                   "the rank that gdb gets (default: the one that has crashed, or 0)"),
    USAGE_UNSIGNED("step", 0, debug_session, step, "N", 0, 1e9,
                   "the step of a job script (default: the newest that has a snapshot); 0 is the script itself"),
    USAGE_UNSIGNED("from", 0, debug_session, from, "N", 1, 1e15, "begin at snapshot N (default: the newest)"),
    USAGE_BOOL("share-temporary", 0, debug_session, shares_temporary, "let the copy change existing temporary files"),
    USAGE_HELP('h'),
    USAGE_END,
};

static const cairn_usage_entry examples[] = {
    {"cairn debug --rank 3", "Debug rank 3 from the newest snapshot:"},
    {"cairn debug --rank 3 -- -batch -ex continue -ex backtrace", "Print where it crashes:"},
    {NULL, NULL},
};

static const cairn_usage_status statuses[] = {
    {CAIRN_EXIT_USAGE, "usage error"},
    {CAIRN_EXIT_NO_SNAPSHOT, "no snapshot can be resumed"},
    {CAIRN_EXIT_IO, "I/O error"},
    {127, "gdb cannot be started"},
    {-1, "that of gdb"},
    {0, NULL},
};

const cairn_usage cairn_debug_usage = {
    .name = "debug",
    .summary = "run gdb on a copy of a snapshot",
    .synopsis = "cairn debug [OPTIONS] [DIR] [-- GDB ARGUMENTS]",
    .about = "Copy a run that has crashed or stopped, with its working directory. Resume the copy with all ranks "
             "stopped, and attach gdb to one of them. The copy takes no snapshots, and is removed when gdb "
             "exits. " CLI_DEFAULT_DIR_HELP,
    .rows = rows,
    .notes = "A run that is running or names its state is refused as a usage error.\n"
             "The copy may change no file outside its working directory, except for new temporary files. After "
             "--share-temporary, the run itself may need --force to resume.",
    .statuses = statuses,
    .operands = USAGE_DIRECTORY,
    .examples = examples,
    .see = "cairn-resume cairn-list gdb",
};

static int read_command_line(debug_session *s, int argc, char **argv)
{
    char dir[CAIRN_PATH_BYTES];
    cairn_getopt arrays;
    cairn_error error;
    int own = 1;

    while (own < argc && strcmp(argv[own], "--") != 0) {
        own++;
    }
    s->gdb_arguments = argv + (own < argc ? own + 1 : argc);
    cairn_usage_getopt(&arrays, &cairn_debug_usage, ":");
    optind = 0;
    for (int got; (got = getopt_long(own, argv, arrays.letters, arrays.options, NULL)) != -1;) {
        if (got == 'h') {
            return cairn_usage_help(&cairn_debug_usage, cairn_usage_form(argv[optind - 1], optarg));
        }
        if (got == '?' || got == ':') {
            return cairn_cli_option_error("debug", arrays.options, got, argv);
        }
        if (cairn_usage_store(cairn_usage_option(&cairn_debug_usage, got), optarg, s, &error) != CAIRN_OK) {
            return cairn_cli_usage_error("debug", "%s", error.text);
        }
    }
    if (own - optind > 1) {
        return cairn_cli_usage_error("debug", "%s: give one DIR, and gdb's arguments after --", argv[optind + 1]);
    }
    const int status = cairn_cli_dir_operand("debug", optind < own ? argv[optind] : NULL, dir);

    if (status == CONTINUE && realpath(dir, s->dir) == NULL) {
        (void)cairn_fail_errno(&error, errno, dir, "find its path");
        return cairn_cli_fail("debug", &error);
    }
    return status;
}

/* ---------------------------------------------------------------- the run */

static int refuse(const debug_session *s, int status, const char *why)
{
    fprintf(stderr, "cairn: debug: the run in %s %s\n", s->dir, why);
    return status;
}

/* On a login node, `cairn resume` would advise the user to submit the copy. */
static bool lacks_allocation(debug_session *s)
{
    cairn_invocation stored = {0};
    const bool is_in_job = cairn_scheduler_getenv(SCHEDULER_JOB_ID) != NULL;
    const bool lacks =
        !is_in_job && cairn_invocation_read(s->dir, &stored, NULL) == CAIRN_OK && stored.slurm_nodes != NULL;

    s->is_in_slurm = is_in_job && cairn_scheduler_current() == cairn_schedulers[0];
    cairn_invocation_free(&stored);
    return lacks;
}

/* `dir` is that of the run or of the chosen step. */
static int choose_rank(debug_session *s, const char *dir, const cairn_run_record *record)
{
    if (s->rank == DEBUG_NOT_GIVEN && !cairn_ending_is_crash(dir, record->launches, &s->rank)) {
        s->rank = 0;
    }
    if (s->rank >= record->transparent) {
        return cairn_cli_usage_error("debug", "--rank %" PRIu32 ": the ranks are 0 to %" PRIu32, s->rank,
                                     record->transparent - 1);
    }
    return CONTINUE;
}

static int check_step(debug_session *s)
{
    char step[CAIRN_PATH_BYTES];
    cairn_run_record *record = NULL;

    (void)cairn_rundir_numbered(step, s->dir, RUNDIR_STEP, s->step, NULL);
    if (!cairn_step_can_be_debugged(step) || cairn_run_record_read(step, &record, NULL) != CAIRN_OK) {
        return refuse(s, CAIRN_EXIT_NO_SNAPSHOT, "has no snapshot from which that step could continue alone");
    }
    const int status = choose_rank(s, step, record);

    cairn_run_record_free(record);
    return status;
}

static int check_run(debug_session *s, const cairn_run_record *record)
{
    if (record->transparent == 0) {
        return refuse(s, CAIRN_EXIT_USAGE, "has no saved processes: its program names its state, or is not saved");
    }
    if (cairn_rundir_is_held(s->dir, true, NULL)) {
        return refuse(s, CAIRN_EXIT_USAGE, "is running, so its files cannot be copied: stop it first");
    }
    if (s->step == DEBUG_NOT_GIVEN) {
        s->step = (uint32_t)cairn_steps_find_debuggable(s->dir);
    }
    const int status = s->step > 0 ? check_step(s) : choose_rank(s, s->dir, record);

    if (status != CONTINUE) {
        return status;
    }
    const bool resumes_newest = s->from == 0 || s->step > 0;

    if (resumes_newest && record->finished) {
        return refuse(s, CAIRN_EXIT_NO_SNAPSHOT, "is finished: name a snapshot that it has kept with --from");
    }
    if (resumes_newest && !cairn_restart_point_of(s->dir, record->run).may_exist) {
        return refuse(s, CAIRN_EXIT_NO_SNAPSHOT, "has no snapshot");
    }
    return lacks_allocation(s)
               ? refuse(s, CAIRN_EXIT_USAGE, "was in a batch job: debug it in an allocation, as from salloc")
               : CONTINUE;
}

static cairn_status find_workdir(debug_session *s, cairn_error *error)
{
    cairn_workdir workdir;
    cairn_status status = cairn_move_foresee(s->dir, &workdir, error);

    if (status == CAIRN_OK && realpath(workdir.place, s->workdir) == NULL) {
        status = cairn_fail_errno(error, errno, workdir.place, "find the run's working directory");
    }
    cairn_workdir_free(&workdir);
    return status;
}

/* ---------------------------------------------------------------- the copy's life */

static cairn_status take_home(debug_session *s, cairn_lock **lock, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    cairn_status status;

    (void)cairn_rundir_path(s->home, s->dir, RUNDIR_DEBUGGER_COPY, NULL);
    if (mkdir(s->home, S_IRWXU) != 0 && errno != EEXIST) {
        return cairn_fail_errno(error, errno, s->home, "create");
    }
    (void)cairn_path_join(path, s->home, "holder");
    while ((status = cairn_lock_take(lock, path, CAIRN_LOCK_DIR_TIMEOUT, error)) == CAIRN_E_AGAIN &&
           rehearse_caught_signal() == 0) {
        cairn_sleep(0.2);
    }
    return status == CAIRN_E_BUSY ? cairn_fail(error, status, "another `cairn debug` is using %s", s->dir) : status;
}

static bool has_been_resumed(const debug_session *s, const cairn_run_record *before)
{
    cairn_run_record *now = NULL;
    const bool has = cairn_rundir_is_held(s->dir, true, NULL) ||
                     cairn_run_record_read(s->dir, &now, NULL) != CAIRN_OK || now->launches != before->launches;

    cairn_run_record_free(now);
    return has;
}

static int debug(debug_session *s, const cairn_run_record *record)
{
    cairn_lock *lock = NULL;
    cairn_error error;
    int status = CAIRN_EXIT_FAILURE;

    rehearse_catch_signals();
    if (find_workdir(s, &error) != CAIRN_OK || take_home(s, &lock, &error) != CAIRN_OK) {
        (void)cairn_cli_fail("debug", &error);
        return error.status == CAIRN_E_BUSY ? CAIRN_EXIT_USAGE : CAIRN_EXIT_IO;
    }
    fprintf(stderr, "cairn: debug: copying %s to %s\n", s->workdir, s->home);
    const cairn_status copied = debug_copy_make(s, &error);

    if (copied == CAIRN_E_BUSY) { /* the earlier copy has to stay */
        cairn_lock_release(lock);
        (void)cairn_cli_fail("debug", &error);
        return CAIRN_EXIT_USAGE;
    }
    if (copied == CAIRN_OK && has_been_resumed(s, record)) {
        status = refuse(s, CAIRN_EXIT_USAGE, "was resumed while its files were copied");
    } else if (copied == CAIRN_OK) {
        status = debug_session_run(s);
    } else if (rehearse_caught_signal() == 0) {
        (void)cairn_cli_fail("debug", &error);
        status = CAIRN_EXIT_IO;
    }
    const cairn_status removed = debug_copy_remove(s, &error);

    cairn_lock_release(lock);
    if (removed != CAIRN_OK || cairn_remove_tree(s->home, &error) != CAIRN_OK) {
        (void)cairn_cli_fail("debug", &error);
    }
    return rehearse_caught_signal() != 0 ? SIGNAL_STATUS + rehearse_caught_signal() : status;
}

int cairn_cli_debug(int argc, char **argv)
{
    debug_session s = {.step = DEBUG_NOT_GIVEN, .rank = DEBUG_NOT_GIVEN};
    cairn_run_record *record = NULL;
    cairn_error error;
    int status = read_command_line(&s, argc, argv);

    if (status != CONTINUE) {
        return status;
    }
    if (cairn_rundir_check_owner(s.dir, &error) != CAIRN_OK ||
        cairn_run_record_read(s.dir, &record, &error) != CAIRN_OK) {
        (void)cairn_cli_fail("debug", &error);
        return CAIRN_EXIT_USAGE;
    }
    status = check_run(&s, record);
    status = status == CONTINUE ? debug(&s, record) : status;
    cairn_run_record_free(record);
    return status;
}
