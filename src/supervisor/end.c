/* The last lines of `cairn run`, and its exit status. */
#include "os/paste.h"
#include "rundir/stop_request.h"
#include "supervisor/run.h"

static void command_again(const cairn_run *run, char *text, size_t bytes)
{
    size_t used = (size_t)snprintf(text, bytes, "%s run", cairn_cli_self());

    for (size_t i = 0; run->options.again[i] != NULL && used + 16 < bytes; i++) {
        text[used++] = ' ';
        used += cairn_cli_quote(text + used, bytes - used, run->options.again[i]);
        used = used < bytes ? used : bytes - 1;
    }
}

int cairn_run_stopped(cairn_run *run, const char *text)
{
    char command[3000];
    bool unsure;
    uint64_t newest = cairn_run_newest(run, &unsure);

    command_again(run, command, sizeof command);
    if (run->stop.nobody_joined) {
        cairn_run_say(run, "%s, so there was no snapshot to take",
                      run->kind == CAIRN_RUN_UNMODIFIED ? "the program names no state"
                                                        : "no process had called cairn_init");
    } else if (run->stop.is == CAIRN_RUN_STOP_NOW) {
        cairn_run_say(run, "killed before a last snapshot was committed");
    } else if (text != NULL) {
        cairn_run_say(run, "%s while it was to stop", text);
    }
    const char *how = run->stop.for_good ? "stopped for good" : "stopped";
    if (newest > 0) {
        cairn_run_say(run, "%s; the newest committed snapshot is %llu; to go on from it: %s", how,
                      (unsigned long long)newest, command);
    } else {
        cairn_run_say(run, "%s; no snapshot was committed; to %s: %s", how,
                      cairn_run_resumes(run) ? "go on with the arguments of --resume-with" : "start from the beginning",
                      command);
    }
    return CAIRN_EXIT_STOPPED;
}

int cairn_run_gave_up(cairn_run *run)
{
    char command[3000];

    command_again(run, command, sizeof command);
    cairn_run_say(run, "still failing after %u restart%s; giving up:", run->failure_count - 1,
                  run->failure_count == 2 ? "" : "s");
    for (uint32_t i = 0; i < run->failure_count; i++) {
        const cairn_run_failure *failure = &run->failures[i];
        if (i >= 10 && i + 10 < run->failure_count) {
            continue;
        }
        if (failure->snapshot > 0) {
            cairn_run_say(run, "  launch %u: %s; newest snapshot: %llu", failure->launch, failure->text,
                          (unsigned long long)failure->snapshot);
        } else {
            cairn_run_say(run, "  launch %u: %s; no snapshot yet", failure->launch, failure->text);
        }
    }
    cairn_run_say(run, "mpirun's messages are in %s/log/mpirun.log; to go on: %s", run->options.dir, command);
    return CAIRN_EXIT_GAVE_UP;
}

int cairn_run_own_failure(cairn_run *run, int code, const char *text)
{
    const char *block = run->launch.filter.last_block;

    fputs(run->launch.filter.mpi_error, stderr);
    if (run->launch.seen_count == 0) {
        if (*block != '\0' && run->launch.filter.exit < 0) {
            fputs(block, stderr);
        }
        cairn_run_say(run, "%s; not restarted (all of mpirun's output: %s/log/mpirun.log)", text, run->options.dir);
    } else {
        if (run->launch.filter.unfinalized >= 0 && run->kind != CAIRN_RUN_NATIVE) {
            fputs(block, stderr);
        }
        cairn_run_say(run, "%s: the job's own failure, not restarted", text);
    }
    return code;
}

int cairn_run_done(cairn_run *run, bool joined)
{
    cairn_error error = {0};
    char snapshot[64] = "";

    run->record->finished = true;
    if (cairn_run_record_write(run->options.dir, run->record, &error) != CAIRN_OK) {
        cairn_run_say(run, "the job is done, but this could not be noted: %s", error.text);
    }
    cairn_run_clear_status(run, true);
    (void)cairn_stop_clear(run->options.dir);
    if (run->options.kill_count > 0 && !joined) {
        cairn_run_say(run, "--kill did nothing: %s does not use Cairn, and only its processes kill themselves",
                      run->options.job[0]);
    }
    if (!run->options.quiet) {
        if (run->newest > 0) {
            (void)snprintf(snapshot, sizeof snapshot, ", last committed snapshot %llu",
                           (unsigned long long)run->newest);
        }
        cairn_run_say(run, "done in %.1f s, %u restart%s%s", cairn_run_now() - run->started, run->failure_count,
                      run->failure_count == 1 ? "" : "s", snapshot);
    }
    cairn_run_costs_say(run);
    return CAIRN_EXIT_OK;
}
