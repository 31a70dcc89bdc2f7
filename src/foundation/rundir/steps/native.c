#include "foundation/rundir/steps/native.h"

#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/rundir/paths.h"

#include <fcntl.h>
#include <string.h>

/* The reason is the first sentence of a refusal. The others tell how to avoid that. */
cairn_status cairn_native_mark(const char *home, const char *reason, cairn_error *error)
{
    const char *const end = strstr(reason, ". ");
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(path, home, RUNDIR_TASKS, NULL);
    if (cairn_make_directories(path, error) != CAIRN_OK) {
        return error->status;
    }
    (void)cairn_rundir_path(path, home, RUNDIR_TASK_NATIVE, NULL);
    return cairn_replace_file(path, reason, end != NULL ? (size_t)(end - reason) : strlen(reason), error);
}

bool cairn_native_read(const char *home, char reason[static CAIRN_NATIVE_REASON_BYTES])
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(path, home, RUNDIR_TASKS, NULL);
    cairn_fs_refresh(AT_FDCWD, path); /* a rank on another host may have written it */
    (void)cairn_rundir_path(path, home, RUNDIR_TASK_NATIVE, NULL);
    return cairn_file_read_start(path, reason, CAIRN_NATIVE_REASON_BYTES) >= 0;
}
