/* Which run is in DIR, and what there is of it: DIR/run.json, and the newest committed snapshot. */
#include "supervisor/run.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <time.h>

bool cairn_run_same_arguments(const cairn_run *run, const cairn_run_record *record)
{
    if (record->argument_count != (uint32_t)run->options.job_count) {
        return false;
    }
    for (uint32_t i = 0; i < record->argument_count; i++) {
        if (strcmp(record->arguments[i], run->options.job[i]) != 0) {
            return false;
        }
    }
    return true;
}

uint64_t cairn_run_newest(const cairn_run *run, bool *unsure)
{
    cairn_entry *entries = NULL;
    size_t count = 0;
    uint64_t newest = 0;

    *unsure = false;
    if (cairn_store_list(run->options.dir, run->record->run, CAIRN_DEPTH_SEALS, &entries, &count, NULL) != CAIRN_OK) {
        return 0;
    }
    for (size_t i = 0; i < count && newest == 0; i++) {
        if (entries[i].use == CAIRN_USE_YES) {
            newest = entries[i].number;
        }
        *unsure = *unsure || entries[i].use == CAIRN_USE_DAMAGED || entries[i].use == CAIRN_USE_UNREADABLE ||
                  entries[i].use == CAIRN_USE_NEWER || entries[i].undecided;
    }
    *unsure = *unsure && newest == 0;
    cairn_store_list_free(entries, count);
    return newest;
}

static cairn_status new_record(cairn_run *run, cairn_error *error)
{
    const uint64_t previous = run->record == NULL ? 0 : cairn_run_record_previous(run->options.dir, run->record);
    uint64_t id;

    cairn_run_record_free(run->record);
    run->record = calloc(1, sizeof *run->record);
    if (run->record == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "the run's record");
    }
    run->record->arguments = calloc((size_t)run->options.job_count + 1, sizeof *run->record->arguments);
    if (run->record->arguments == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "the run's record");
    }
    for (int i = 0; i < run->options.job_count; i++) {
        run->record->arguments[i] = strdup(run->options.job[i]);
        if (run->record->arguments[i] == NULL) {
            return cairn_fail(error, CAIRN_E_NOMEM, "the run's record");
        }
        run->record->argument_count++;
    }
    if (getrandom(&id, sizeof id, 0) != (ssize_t)sizeof id) {
        return cairn_fail(error, CAIRN_E_IO, "getrandom: %s", strerror(errno));
    }
    (void)snprintf(run->record->run, sizeof run->record->run, "%016llx", (unsigned long long)id);
    run->record->previous = previous;
    return cairn_run_identity_check(run, false, error);
}

/* With --from-finished it begins with the snapshot that is kept of the last finished run. */
static cairn_status begin_new_run(cairn_run *run, cairn_error *error)
{
    const char *dir = run->options.dir;
    const bool was_finished = run->record != NULL && run->record->finished;
    const cairn_status status = new_record(run, error);

    if (status != CAIRN_OK) {
        return status;
    }
    const unsigned long long kept = run->record->previous;
    run->newest = 0;
    if (run->options.from_finished && kept == 0) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "--from-finished: %s holds no snapshot of a finished run", dir);
    }
    if (run->options.from_finished) {
        cairn_run_say(run, "a new run begins in %s, from snapshot %llu of the finished one", dir, kept);
        run->newest = kept;
        return cairn_store_adopt_here(dir, run->record->run, kept, error);
    }
    if (!was_finished || run->options.start_over) {
        return CAIRN_OK;
    }
    if (kept > 0) {
        cairn_run_say(
            run,
            "the run in %s was finished; a new run starts from the beginning. Snapshot %llu is kept; to start "
            "from it instead, add --start-over --from-finished",
            dir, kept);
    } else if (!run->options.quiet) {
        cairn_run_say(run, "the run in %s was finished; a new run starts from the beginning", dir);
    }
    return CAIRN_OK;
}

/* Besides the snapshots in DIR there may be some on the hosts, or the program's own restart files. */
static bool has_state(const cairn_run *run, bool has_snapshot)
{
    return has_snapshot || run->record->local != NULL || cairn_run_resumes(run);
}

cairn_status cairn_run_settle_again(cairn_run *run, cairn_error *error)
{
    bool unsure = false;

    cairn_run_identity_take(run);
    /* Listing the snapshots would delay every restart. */
    const bool has_snapshot =
        run->newest > 0 || (!cairn_run_same_input(run, run->record) && cairn_run_newest(run, &unsure) > 0) || unsure;
    return cairn_run_identity_check(run, has_state(run, has_snapshot), error);
}

/* Somebody else has finished this very run since --unless-done. It is said. */
static bool is_done_already(cairn_run *run)
{
    char path[PATH_MAX], when[32] = "";
    struct stat file;
    struct tm utc;

    if (!run->record->finished || run->options.start_over || run->options.unless_done < 0 ||
        !cairn_run_same_arguments(run, run->record) || !cairn_run_same_input(run, run->record) ||
        !cairn_run_path(run, path, sizeof path, "run.json") || stat(path, &file) != 0 ||
        (double)file.st_mtime < run->options.unless_done) {
        return false;
    }
    if (gmtime_r(&file.st_mtime, &utc) != NULL) {
        (void)strftime(when, sizeof when, "%Y-%m-%dT%H:%M:%SZ", &utc);
    }
    cairn_run_say(run, "the run in %s was finished at %s by %s, which has printed its answer: not begun again",
                  run->options.dir, when, run->lock.last_holder[0] != '\0' ? run->lock.last_holder : "somebody");
    return true;
}

const char *cairn_run_begins_with(const cairn_run *run)
{
    return cairn_run_resumes(run) ? "; with the arguments of --resume-with"
                                  : "; no snapshot was committed yet: starting from the beginning";
}

cairn_status cairn_run_settle(cairn_run *run, bool *done_already, cairn_error *error)
{
    cairn_status status = cairn_run_record_read(run->options.dir, &run->record, error);
    bool unsure;

    *done_already = false;
    if (status == CAIRN_E_NOT_FOUND && !run->options.start_over && cairn_store_has_committed(run->options.dir)) {
        return cairn_fail(error, CAIRN_E_CORRUPT,
                          "%s/run.json is missing, but there are committed snapshots: put it back, or --start-over "
                          "to begin a new run",
                          run->options.dir);
    }
    if (status == CAIRN_E_NOT_FOUND || (status == CAIRN_E_CORRUPT && run->options.start_over)) {
        return begin_new_run(run, error);
    }
    if (status == CAIRN_E_CORRUPT) {
        char why[sizeof error->text];

        (void)snprintf(why, sizeof why, "%s", error->text);
        return cairn_fail(error, status, "%.400s: put a good one back, or --start-over to begin a new run", why);
    }
    if (status != CAIRN_OK) {
        return status;
    }
    (void)cairn_run_sweep(run->record->run);
    *done_already = is_done_already(run);
    if (*done_already) {
        return CAIRN_OK;
    }
    if (run->record->finished || run->options.start_over) {
        return begin_new_run(run, error);
    }
    run->newest = cairn_run_newest(run, &unsure);
    if (cairn_run_same_arguments(run, run->record)) {
        run->has_run = run->record->launches > 0;
        status = cairn_run_identity_check(run, has_state(run, run->newest > 0 || unsure), error);
        if (status != CAIRN_OK) {
            return status;
        }
        (void)snprintf(run->reason, sizeof run->reason, "the run was not finished");
        cairn_run_say(run, "going on with the unfinished run in %s%s", run->options.dir,
                      run->newest > 0 || unsure ? "" : cairn_run_begins_with(run));
        return CAIRN_OK;
    }
    if (run->newest > 0 || unsure) {
        return cairn_fail(error, CAIRN_E_STATE,
                          "%s holds an unfinished run of other arguments (%s ...): use another --dir, or "
                          "--start-over to give it up",
                          run->options.dir, run->record->argument_count > 0 ? run->record->arguments[0] : "?");
    }
    cairn_run_say(run, "%s holds an unfinished run of other arguments without a snapshot: a new run begins",
                  run->options.dir);
    return begin_new_run(run, error);
}
