#include "command/start/facts.h"

#include "command/start/point.h"
#include "foundation/rundir/ending.h"
#include "foundation/rundir/events.h"
#include "foundation/rundir/invocation.h"
#include "foundation/rundir/paths.h"
#include "protocols/snapshot/store/store.h"

#include <string.h>
#include <unistd.h>

static bool has_journal(const char *dir, const cairn_run_record *record)
{
    char path[CAIRN_PATH_BYTES];

    return cairn_rundir_of_run(path, dir, record->run, RUNDIR_JOURNAL, NULL) == CAIRN_OK && access(path, F_OK) == 0;
}

static bool continues_by_itself(const char *dir)
{
    cairn_invocation last = {0};
    const bool does = cairn_invocation_read(dir, &last, NULL) == CAIRN_OK &&
                      (cairn_strings_find(&last.options, "resume-with") != NULL ||
                       cairn_strings_find(&last.options, "own-restart") != NULL);

    cairn_invocation_free(&last);
    return does;
}

/* Nobody here can look at the hosts' disks. Only a supervisor that has seen its job fail knows that
 * there has been no snapshot. */
static void gather_events(cairn_run_facts *run, const char *dir, const cairn_run_record *record)
{
    cairn_run_events events = {0};

    (void)cairn_run_events_read(dir, record->run, &events, NULL);
    const cairn_run_event *const end = cairn_run_events_last(&events, RUN_EVENT_END);

    if (end != NULL && end->state == RUN_FAILED && end > cairn_run_events_last(&events, RUN_EVENT_START)) {
        const bool has_saved = end->snapshot > 0 || cairn_run_events_last(&events, RUN_EVENT_SNAPSHOT) != NULL;

        run->has_failed = true;
        run->may_have_local = run->may_have_local && has_saved;
    }
    cairn_run_events_free(&events);
}

static bool is_overdue(const char *dir, const cairn_run_record *record)
{
    cairn_ending ending;

    return record->launches > 0 && cairn_ending_read(dir, record->launches - 1, &ending) &&
           strstr(ending.text, CAIRN_ENDING_OVERDUE) != NULL;
}

static void gather_leftovers(cairn_run_facts *run, const char *dir)
{
    const cairn_leftovers left = cairn_leftovers_read(dir);
    cairn_ending ending;

    run->has_returned = left.exist && !left.can_retry;
    run->is_over = run->has_returned && cairn_ending_read(dir, left.launch, &ending) && ending.is_own;
}

cairn_run_facts cairn_run_facts_of(const char *dir, const cairn_run_record *record)
{
    const cairn_restart_point point = cairn_restart_point_of(dir, record->run);
    cairn_run_facts run = {
        .record = CAIRN_RECORD_READ,
        .is_finished = record->finished,
        .has_launched = record->launches > 0,
        .is_branch = record->from != NULL,
        .may_have_snapshot = point.may_exist,
        .has_only_origin = record->from != NULL && point.snapshot == record->from_snapshot,
        .may_have_local = record->local != NULL,
        .has_journal = record->launches > 0 && has_journal(dir, record),
    };

    run.has_kept = run.has_journal && cairn_store_has_kept(dir, record->run);
    gather_leftovers(&run, dir);
    if (!run.is_finished) {
        run.has_restart_files = run.has_launched && continues_by_itself(dir);
        run.is_overdue = is_overdue(dir, record);
        gather_events(&run, dir, record);
    }
    return run;
}
