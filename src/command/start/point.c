#include "command/start/point.h"

#include "foundation/os/time.h"
#include "protocols/snapshot/store/store.h"

cairn_restart_point cairn_restart_point_of(const char *dir, const char *run_id)
{
    cairn_restart_point point = {0};
    cairn_entry *entries = NULL;
    size_t count = 0;

    if (cairn_store_list(dir, run_id, CAIRN_DEPTH_SEALS, &entries, &count, NULL) != CAIRN_OK) {
        return point;
    }
    for (size_t i = 0; i < count && point.snapshot == 0; i++) {
        const cairn_entry *const entry = &entries[i];

        point.snapshot = entry->use == CAIRN_USE_YES ? entry->number : 0;
        point.committed = point.snapshot > 0 ? cairn_timestamp_parse(entry->commit->committed) : 0;
        point.has_undecided = point.has_undecided || entry->undecided;
        point.may_exist = point.may_exist || entry->use == CAIRN_USE_YES || entry->use == CAIRN_USE_DAMAGED ||
                          entry->use == CAIRN_USE_UNREADABLE || entry->use == CAIRN_USE_NEWER || entry->undecided;
    }
    cairn_store_list_free(entries, count);
    return point;
}
