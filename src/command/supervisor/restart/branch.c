#include "command/supervisor/restart/branch.h"

#include "command/supervisor/restart/origin.h"
#include "foundation/rundir/claim/owner.h"
#include "foundation/rundir/paths.h"
#include "protocols/snapshot/store/aside.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>

bool cairn_branch_is_origin(const cairn_run *run)
{
    const cairn_source from = cairn_source_of(run->options->from);
    const cairn_run_record *const record = run->record;

    return record->from != NULL && cairn_is_same_directory(from.dir, record->from) &&
           (from.snapshot == 0 || from.snapshot == record->from_snapshot);
}

static cairn_status check_source(const cairn_source *from, cairn_error *error)
{
    cairn_run_record *record = NULL;
    struct stat directory;

    if (stat(from->dir, &directory) != 0) {
        return cairn_fail(error, errno == EACCES ? CAIRN_E_ACCESS : CAIRN_E_INVALID, "%.400s: %s", from->dir,
                          strerror(errno));
    }
    const bool is_transparent = cairn_run_record_read(from->dir, &record, NULL) == CAIRN_OK && record->transparent > 0;
    cairn_run_record_free(record);
    return is_transparent
               ? cairn_fail(error, CAIRN_E_INVALID,
                            "a run with --transparent cannot be branched: its processes would keep their "
                            "arguments, and write to the same files. `cairn resume --from N` goes back in it")
               : CAIRN_OK;
}

static cairn_status fetch(const cairn_run *run, const cairn_source *from, cairn_fetched *fetched, cairn_error *error)
{
    cairn_error cause;
    cairn_status status = check_source(from, &cause);

    if (status == CAIRN_OK) {
        status = cairn_store_fetch(run->options->dir, run->record->run, from->dir, from->snapshot, fetched, &cause);
    }
    if (status == CAIRN_E_ACCESS) {
        (void)cairn_rundir_name_owner(from->dir, &cause);
    }
    return status == CAIRN_OK
               ? CAIRN_OK
               : cairn_fail(error, status == CAIRN_E_NOT_FOUND ? CAIRN_E_CORRUPT : status, "--from: %s", cause.text);
}

cairn_status cairn_branch_begin(cairn_run *run, cairn_error *error)
{
    const char *const dir = run->options->dir;
    const cairn_source from = cairn_source_of(run->options->from);
    cairn_run_record *const record = run->record;
    char home[CAIRN_PATH_BYTES];
    cairn_fetched fetched = {0};
    cairn_status status = fetch(run, &from, &fetched, error);

    if (status != CAIRN_OK) {
        return status;
    }
    record->from = strdup(from.dir);
    record->from_snapshot = fetched.number;
    record->back = (cairn_run_back){.to = fetched.number, .last = fetched.number};
    if (record->from == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "the run's record");
    }
    /* In its own DIR, the new run would prune the newer snapshots of the old one. */
    if (cairn_is_same_directory(from.dir, dir) && from.snapshot != 0) {
        status = cairn_store_latest(dir, &record->back.last, error);
    }
    status = status == CAIRN_OK ? cairn_run_record_write(dir, record, error) : status;
    status = status == CAIRN_OK ? cairn_store_settle(dir, &record->back, error) : status;
    if (status != CAIRN_OK) {
        return status;
    }
    if (fetched.damaged != 0) {
        cairn_console_print(run->console, CAIRN_WARNING, "snapshot %" PRIu64 " of %s is damaged, and was passed over",
                            fetched.damaged, from.dir);
    }
    if (record->previous > fetched.number && cairn_store_home(home, dir, record->previous)) {
        cairn_console_print(run->console, CAIRN_NOTE,
                            "the newer snapshots of the earlier run are set aside; `cairn list` shows them");
    }
    run->newest_snapshot = fetched.number;
    cairn_console_event(run->console,
                        &(cairn_run_event){.kind = RUN_EVENT_BRANCHED, .snapshot = fetched.number, .text = from.dir},
                        "a new run starts in %s, from snapshot %" PRIu64 " of %s", dir, fetched.number, from.dir);
    return CAIRN_OK;
}
