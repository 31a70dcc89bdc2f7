#include "command/supervisor/restart/risk.h"

#include "command/supervisor/restart/back.h"
#include "command/supervisor/restart/files.h"
#include "foundation/rundir/closed.h"
#include "protocols/snapshot/store/store.h"

#include <inttypes.h>

bool cairn_risk_has_failed(const cairn_run *run)
{
    const char *const dir = run->options->dir;
    const cairn_run_record *const record = run->record;

    /* --from may have gone back to a snapshot at risk. */
    return run->options->kind.saves_processes && cairn_closed_has_failed(dir, record->run) &&
           (record->back.last < cairn_closed_newest(dir, record->run) ||
            cairn_closed_is_marked(dir, record->run, record->back.to));
}

cairn_status cairn_risk_go_back(cairn_run *run, cairn_error *error)
{
    const char *const dir = run->options->dir;
    char where[48] = "begins again";
    cairn_error cause;

    if (!cairn_risk_has_failed(run)) {
        return CAIRN_OK;
    }
    const uint64_t target = cairn_store_before_closed(dir, run->record->run);
    const uint64_t marked = cairn_closed_newest(dir, run->record->run);

    if (cairn_files_check_floor(dir, run->record, target, &cause) != CAIRN_OK) {
        return cairn_fail(error, CAIRN_E_CORRUPT,
                          "the program needs what was released for its snapshot, and cannot go back to before it: "
                          "%.300s. To begin anew: --start-over",
                          cause.text);
    }
    run->newest_snapshot = marked > run->newest_snapshot ? marked : run->newest_snapshot;
    const cairn_status status = cairn_back_move(run, target, error);

    if (status != CAIRN_OK) {
        return status;
    }
    if (target > 0) {
        (void)snprintf(where, sizeof where, "returns to snapshot %" PRIu64, target);
    }
    cairn_console_print(run->console, CAIRN_WARNING,
                        "the program has not regained what was released for its snapshot, so it %s, and will not be "
                        "saved in that way again",
                        where);
    return CAIRN_OK;
}
