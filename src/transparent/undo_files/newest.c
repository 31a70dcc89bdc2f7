/* The setup of a relaunched program must not run on files that are ahead of every snapshot, or half
 * undone. But cairn_restore chooses the snapshot only later. It may choose an older one than this
 * file finds, and never a newer one, since no undo goes forward. */
#include "transparent/undo_files/parts.h"

#include "rank/snapshot/storage/storage.h"

#include <inttypes.h>
#include <unistd.h>

bool files_are_ours(const cairn_process *p, const cairn_part *part)
{
    const char *run = cairn_part_get_head(part)->run;
    char path[CAIRN_PATH_BYTES];

    return cairn_part_find(part, CAIRN_FILE_STATE_NAME) != NULL &&
           (strcmp(run, p->run) == 0 || access(cairn_output_served_path(path, p->dir, p->run, run), F_OK) == 0);
}

static cairn_status read_position(const cairn_process *p, cairn_part *part, cairn_journal_position *position,
                                  cairn_error *error)
{
    cairn_file_state state = {0};
    const cairn_status status = files_are_ours(p, part) ? cairn_file_state_read(&state, part, error) : CAIRN_OK;

    *position = (cairn_journal_position){state.attempt, state.generation};
    cairn_file_state_free(&state);
    return status;
}

cairn_status files_read_position(const cairn_process *p, uint64_t snapshot, cairn_journal_position *position,
                                 cairn_error *error)
{
    cairn_commit *commit = NULL;
    cairn_part *part = NULL;
    cairn_status status = cairn_store_read(p->dir, snapshot, &commit, error);

    if (status == CAIRN_OK) {
        status = cairn_store_open_part(p->dir, commit, COORDINATOR, CAIRN_PART_SEAL, &part, error);
    }
    status = status == CAIRN_OK ? read_position(p, part, position, error) : status;
    cairn_part_close(part);
    cairn_store_free(commit);
    return status;
}

static cairn_status read_shared(cairn_process *p, const cairn_entry *entry, cairn_journal_position *position)
{
    if (entry->use == CAIRN_USE_YES) {
        return files_read_position(p, entry->number, position, &p->error);
    }
    const chosen_snapshot *const chosen = cairn_commit_chosen(p, entry->number);

    if (entry->use == CAIRN_USE_UNCOMMITTED && chosen != NULL && chosen->lost != NULL) {
        return cairn_fail(&p->error, CAIRN_E_CORRUPT, "%s", chosen->lost);
    }
    return cairn_fail(&p->error, entry->use == CAIRN_USE_NEWER ? CAIRN_E_VERSION : CAIRN_E_CORRUPT, "%s", entry->why);
}

/* Returns its number, or 0. */
static uint64_t read_local(cairn_process *p, cairn_journal_position *position)
{
    char *value = cairn_local_value(p);
    opened o = {0};
    const bool is_read = value != NULL && cairn_snapshot_open_local(p, value, &o) == CAIRN_OK &&
                         read_position(p, o.parts[0].part, position, &p->error) == CAIRN_OK;
    const uint64_t number = is_read ? o.summary.number : 0;

    cairn_snapshot_close(&o);
    free(value);
    return number;
}

static bool counts(const cairn_process *p, const cairn_entry *entry)
{
    const chosen_snapshot *chosen = cairn_commit_chosen(p, entry->number);

    if (entry->use == CAIRN_USE_OTHER_RUN || (entry->commit == NULL && chosen != NULL && chosen->foreign)) {
        return false;
    }
    return entry->use != CAIRN_USE_UNCOMMITTED ? entry->commit != NULL || p->launch > 0
                                               : chosen != NULL && chosen->lost != NULL;
}

cairn_journal_position files_find_newest(cairn_process *p, const cairn_journal *journal, uint64_t *number)
{
    cairn_journal_position shared = {0};
    cairn_journal_position local = {0};
    cairn_run_back back = {0};
    cairn_entry *entries = NULL;
    size_t count = 0;
    cairn_status status = CAIRN_OK;

    if (cairn_storage_settle(p, &back) != CAIRN_OK ||
        cairn_store_list(p->dir, p->run, CAIRN_DEPTH_SEALS, &entries, &count, &p->error) != CAIRN_OK) {
        files_fail(p, &p->error);
    }
    *number = 0;
    for (size_t i = 0; i < count && (*number == 0 || status == CAIRN_E_CORRUPT || status == CAIRN_E_NOT_FOUND); i++) {
        if (counts(p, &entries[i])) {
            *number = entries[i].number;
            status = read_shared(p, &entries[i], &shared);
        }
    }
    cairn_store_list_free(entries, count);
    const cairn_error cause = p->error;
    const uint64_t local_number = read_local(p, &local);

    if (local_number > *number && !cairn_run_has_left(&back, local_number)) {
        *number = local_number;
        return cairn_journal_reachable(journal, local);
    }
    if (status != CAIRN_OK) {
        files_end(p, CAIRN_EXIT_NO_SNAPSHOT,
                  "snapshot %" PRIu64 " cannot be used, so no file was touched: %s. To begin a new run: --start-over",
                  *number, cause.text);
    }
    return cairn_journal_reachable(journal, shared);
}
