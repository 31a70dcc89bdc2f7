#include "command/supervisor/restart/force.h"

#include "command/supervisor/steps/end.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/run_record.h"

#include <stdlib.h>
#include <unistd.h>

/* A journal that is missing is one of the things to resume in spite of. */
static cairn_status mark(const char *directory, bool is_forced, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_path_join(path, directory, "force");
    if (!is_forced) {
        (void)unlink(path);
        return CAIRN_OK;
    }
    const cairn_status status = cairn_make_directories(directory, error);

    return status == CAIRN_OK ? cairn_replace_file(path, "", 0, error) : status;
}

/* A run with --undo-files may have its journal under the id of the run that it extends. */
static cairn_status mark_journals(const char *dir, bool is_forced, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    cairn_status status = cairn_rundir_path(path, dir, RUNDIR_TRANSPARENT, error);

    CAIRN_DIR_EACH(entry, path) {
        char journal[CAIRN_PATH_BYTES];

        if (status == CAIRN_OK && cairn_run_is_id(entry.name)) {
            (void)cairn_rundir_of_run(journal, dir, entry.name, RUNDIR_JOURNAL, NULL);
            status = mark(journal, is_forced, error);
        }
    }
    return status;
}

static cairn_status mark_parts(const char *dir, bool is_forced, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    uint64_t *steps = NULL;
    size_t count = 0;
    cairn_status status = mark_journals(dir, is_forced, error);

    (void)cairn_rundir_path(path, dir, RUNDIR_STEPS, NULL);
    status = status == CAIRN_OK ? cairn_rundir_list(path, RUNDIR_STEP, &steps, &count, error) : status;
    for (size_t i = 0; status == CAIRN_OK && i < count; i++) {
        (void)cairn_rundir_numbered(path, dir, RUNDIR_STEP, steps[i], NULL);
        if (!is_forced || !cairn_step_has_ended(path)) {
            status = mark(path, is_forced, error);
            status = status == CAIRN_OK ? mark_journals(path, is_forced, error) : status;
        }
    }
    free(steps);
    return status;
}

cairn_status cairn_force_begin(const char *dir, cairn_error *error)
{
    return mark_parts(dir, true, error);
}

void cairn_force_end(const char *dir)
{
    (void)mark_parts(dir, false, NULL);
}
