#include "command/supervisor/restart/files.h"

#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/floor.h"
#include "protocols/snapshot/part/file_state.h"
#include "protocols/snapshot/store/aside.h"
#include "transparent/journal/journal.h"

#include <unistd.h>

static bool find_journal(char path[CAIRN_PATH_BYTES], const char *dir, const cairn_run_record *record)
{
    return cairn_rundir_of_run(path, dir, record->run, RUNDIR_JOURNAL, NULL) == CAIRN_OK && access(path, F_OK) == 0;
}

bool cairn_files_have_journal(const char *dir, const cairn_run_record *record)
{
    char path[CAIRN_PATH_BYTES];

    return record->transparent > 0 || find_journal(path, dir, record);
}

bool cairn_files_are_forced(const char *dir, const char *owner)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_of_run(path, dir, owner, RUNDIR_JOURNAL, NULL);
    return access(cairn_path_join(path, path, "force"), F_OK) == 0;
}

cairn_status cairn_files_check_floor(const char *dir, const cairn_run_record *record, uint64_t snapshot,
                                     cairn_error *error)
{
    uint64_t floor = 0;
    const cairn_status status = record->transparent > 0 ? cairn_floor_read(dir, &floor, error) : CAIRN_OK;

    return status != CAIRN_OK || snapshot >= floor
               ? status
               : cairn_fail(error, CAIRN_E_MISMATCH,
                            "a job script and its steps do not go back together, and the others rely on snapshot %llu",
                            (unsigned long long)floor);
}

bool cairn_files_find_owner(const char *dir, const char *run, cairn_files_owner *owner)
{
    char all[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    bool is_found = false;

    (void)cairn_rundir_path(all, dir, RUNDIR_TRANSPARENT, NULL);
    CAIRN_DIR_EACH(entry, all) {
        if (!is_found && strlen(entry.name) == sizeof owner->run - 1 &&
            cairn_file_read_start(cairn_output_served_path(path, dir, entry.name, run), owner->workdir,
                                  sizeof owner->workdir) > 0) {
            memcpy(owner->run, entry.name, sizeof owner->run);
            is_found = true;
        }
    }
    return is_found;
}

static cairn_status open_first_part(const char *dir, uint64_t snapshot, cairn_part **part, cairn_error *error)
{
    char home[CAIRN_PATH_BYTES];
    cairn_commit *commit = NULL;

    (void)cairn_store_home(home, dir, snapshot);
    cairn_status status = cairn_store_read(home, snapshot, &commit, error);
    if (status == CAIRN_OK) {
        status = cairn_store_open_part(home, commit, 0, CAIRN_PART_FILE, part, error);
    }
    cairn_store_free(commit);
    return status;
}

bool cairn_files_are_recorded(const char *dir, uint64_t snapshot)
{
    cairn_part *part = NULL;
    const bool has_none =
        open_first_part(dir, snapshot, &part, NULL) == CAIRN_OK && cairn_part_find(part, CAIRN_FILE_STATE_NAME) == NULL;

    cairn_part_close(part);
    return !has_none;
}

#if CAIRN_HAVE_TRANSPARENT
cairn_status cairn_files_position(cairn_part *part, cairn_journal_position *position, cairn_error *error)
{
    const cairn_state *const state = cairn_part_find(part, "journal");
    cairn_file_state files = {0};

    if (cairn_part_captured(part, NULL) != NULL && state != NULL && state->bytes == sizeof *position) {
        return cairn_part_read(part, state, position, error);
    }
    const cairn_status status = cairn_file_state_read(&files, part, error);
    *position = (cairn_journal_position){files.attempt, files.generation};
    cairn_file_state_free(&files);
    return status;
}

static cairn_status check_part(const char *dir, const cairn_run_record *record, cairn_part *part, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    cairn_journal_position position;
    const cairn_status status = cairn_files_position(part, &position, error);

    if (status != CAIRN_OK || strcmp(cairn_part_get_head(part)->run, record->run) != 0) {
        return status == CAIRN_E_NOT_FOUND ? CAIRN_OK : status;
    }
    if (!find_journal(path, dir, record)) {
        return cairn_fail(error, CAIRN_E_MISMATCH, "the journal of the program's files %s",
                          record->finished ? "was removed when the run finished, since no snapshot was kept"
                                           : "is missing");
    }
    return cairn_journal_verify(path, position, error);
}

cairn_status cairn_files_reach(const char *dir, const cairn_run_record *record, uint64_t snapshot, cairn_error *error)
{
    cairn_part *part = NULL;
    cairn_status status = cairn_files_check_floor(dir, record, snapshot, error);

    status = status == CAIRN_OK ? open_first_part(dir, snapshot, &part, error) : status;
    status = status == CAIRN_OK ? check_part(dir, record, part, error) : status;
    cairn_part_close(part);
    return status;
}

cairn_status cairn_files_reach_as(const char *dir, const char *owner, uint64_t snapshot, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    cairn_part *part = NULL;
    cairn_journal_position position = {0};
    cairn_status status = snapshot > 0 ? open_first_part(dir, snapshot, &part, error) : CAIRN_OK;

    status = status == CAIRN_OK && snapshot > 0 ? cairn_files_position(part, &position, error) : status;
    cairn_part_close(part);
    status = status == CAIRN_OK ? cairn_rundir_of_run(path, dir, owner, RUNDIR_JOURNAL, error) : status;
    return status == CAIRN_OK ? cairn_journal_verify(path, position, error) : status;
}
#else
cairn_status cairn_files_reach_as(const char *dir, const char *owner, uint64_t snapshot, cairn_error *error)
{
    (void)dir, (void)owner, (void)snapshot;
    return cairn_fail(error, CAIRN_E_MISMATCH, "this build of Cairn cannot read a journal of files");
}

cairn_status cairn_files_reach(const char *dir, const cairn_run_record *record, uint64_t snapshot, cairn_error *error)
{
    (void)snapshot;
    return cairn_files_have_journal(dir, record)
               ? cairn_fail(error, CAIRN_E_MISMATCH, "this build of Cairn cannot read a journal of files")
               : CAIRN_OK;
}
#endif
