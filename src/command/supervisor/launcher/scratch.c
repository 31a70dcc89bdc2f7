#include "command/supervisor/launcher/scratch.h"

#include "foundation/base/parse.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "foundation/os/path.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define PREFIX    "cairn-mpi-"
#define ID_DIGITS 16
#define ATTEMPTS  10

#define SESSION_BYTES (64 << 20) /* several times what a launch needs */

static void remove_locked(const char *path, int *lock)
{
    if (*lock >= 0) {
        (void)cairn_remove_tree(path, NULL);
        cairn_close(lock);
    }
}

/* Removes the directories of killed supervisors, whichever runs they belonged to. */
static void remove_abandoned(const char *base)
{
    char path[CAIRN_PATH_BYTES];

    CAIRN_DIR_EACH(entry, base) {
        const char *id = entry.name;

        if (cairn_take_text(&id, PREFIX) && strlen(id) == ID_DIGITS && strspn(id, "0123456789abcdef") == ID_DIGITS) {
            int lock = cairn_dir_lock_own(cairn_path_join(path, base, entry.name), LOCK_EX | LOCK_NB);

            remove_locked(path, &lock);
        }
    }
}

static void create(cairn_scratch_directory *directory, const char *base, const char *run_id)
{
    const int length = snprintf(directory->path, sizeof directory->path, "%s/" PREFIX "%s", base, run_id);

    directory->lock = -1;
    remove_abandoned(base);
    /* Until the new directory is locked, another supervisor may remove it as abandoned. */
    for (int i = 0; i < ATTEMPTS && length < (int)sizeof directory->path && directory->lock < 0; i++) {
        if (mkdir(directory->path, 0700) != 0) {
            return;
        }
        directory->lock = cairn_dir_lock_own(directory->path, LOCK_EX);
    }
}

/* A job script may copy, empty or remove its TMPDIR at any time. If that is /tmp itself, or /tmp is
 * of no use, the script's listings still omit the directory (image/agent/listings.c). */
static const char *session_base(bool is_for_script)
{
    const char *const tmpdir = getenv("TMPDIR");
    struct statvfs space;

    if (tmpdir == NULL || tmpdir[0] != '/') {
        return access("/tmp", W_OK) == 0 ? "/tmp" : "/dev/shm"; /* a container's root may be read-only */
    }
    const bool avoids_tmpdir = is_for_script && access("/tmp", W_OK) == 0 && statvfs("/tmp", &space) == 0 &&
                               space.f_bavail * space.f_frsize >= SESSION_BYTES;

    return avoids_tmpdir ? "/tmp" : tmpdir;
}

void cairn_scratch_create(cairn_scratch *scratch, const char *run_id, bool is_for_script)
{
    create(&scratch->session, session_base(is_for_script), run_id);
    create(&scratch->shared_memory, "/dev/shm", run_id);
}

const char *cairn_scratch_of_user(char path[CAIRN_PATH_BYTES])
{
    (void)cairn_path_format(path, NULL, "%s/" PREFIX "user-%u", session_base(true), (unsigned)geteuid());
    return path;
}

bool cairn_scratch_new_name(char path[CAIRN_PATH_BYTES])
{
    uint64_t id = 0;

    return cairn_random(&id, sizeof id, NULL) == CAIRN_OK &&
           cairn_path_format(path, NULL, "%s/" PREFIX "%0*" PRIx64, session_base(true), ID_DIGITS, id) == CAIRN_OK;
}

void cairn_scratch_remove(cairn_scratch *scratch)
{
    remove_locked(scratch->session.path, &scratch->session.lock);
    remove_locked(scratch->shared_memory.path, &scratch->shared_memory.lock);
}
