#include "command/supervisor/substitute.h"

#include "command/supervisor/launcher/scratch.h"
#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host/descendants.h"
#include "foundation/os/links.h"
#include "foundation/os/proc.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/lost.h"
#include "foundation/rundir/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define DELETED " (deleted)" /* follows the path of a removed file in /proc */

static struct {
    char order[CAIRN_RUN_BYTES + CAIRN_PATH_BYTES];
    /* The rest is for the supervisor of the whole run. */
    const char *dir;
    cairn_lock *lease;
    int held;                         /* DIR, wherever it is; or -1 */
    char held_path[CAIRN_PATH_BYTES]; /* leads there, also for other processes */
    char held_sign[CAIRN_PATH_BYTES];
    char base[CAIRN_PATH_BYTES];
    int base_lock; /* keeps other runs from taking the base for abandoned */
    bool has_warned;
} own = {.held = -1, .base_lock = -1};

/* ---------------------------------------------------------------- building */

static const char *path_of_descriptor(char path[static CAIRN_PATH_BYTES], int fd)
{
    return cairn_proc_path(path, getpid(), "fd/%d", fd);
}

/* Writes the path that a descriptor's file has, or has had. */
static void read_link(const char *link, char path[static CAIRN_PATH_BYTES])
{
    const ssize_t length = readlink(link, path, CAIRN_PATH_BYTES - 1);

    path[length > 0 ? length : 0] = '\0';
    if (cairn_link_is_removed(path)) {
        path[strlen(path) - strlen(DELETED)] = '\0';
    }
}

/* The user may have removed DIR for the space that these take. */
static bool is_of_no_use(const char *name)
{
    static const char *const parts[] = {"/snapshots/", "/consensus/", "/journal", "/mapped/", "/lock"};

    for (size_t i = 0; i < CAIRN_COUNT_OF(parts); i++) {
        if (strstr(name, parts[i]) != NULL) {
            return true;
        }
    }
    return false;
}

/* Returns false if the file would be missed. The descriptor stays open until the exit. */
static bool adopt_file(const char *link, const char *name, const char *substitute)
{
    char path[CAIRN_PATH_BYTES];
    char other[CAIRN_PATH_BYTES];
    struct stat about;

    (void)cairn_path_format(path, NULL, "%s%s", substitute, name);
    if (is_of_no_use(name) || stat(link, &about) != 0 || !S_ISREG(about.st_mode) || lstat(path, &about) == 0) {
        return true;
    }
    const int fd = open(link, O_PATH | O_CLOEXEC);

    if (fd < 0) {
        return errno == ENOENT; /* it has just been closed */
    }
    return !cairn_link_is_nfs_remnant(name) &&
           cairn_make_directories_unsynced(cairn_path_parent(other, path), &(unsigned){0}, NULL) == CAIRN_OK &&
           symlink(path_of_descriptor(other, fd), path) == 0;
}

static bool adopt_files_of(pid_t process, const char *place, const char *substitute)
{
    char descriptors[CAIRN_PATH_BYTES];
    char link[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];

    CAIRN_DIR_EACH(entry, cairn_proc_path(descriptors, process, "fd")) {
        read_link(cairn_path_join(link, descriptors, entry.name), path);
        if (cairn_path_is_within(path, place) && !adopt_file(link, path + strlen(place), substitute)) {
            return false;
        }
    }
    return true;
}

static bool adopt_files(const char *place, const char *substitute)
{
    size_t count = 0;
    pid_t *const pids = cairn_descendants(getpid(), &count);
    bool is_complete = adopt_files_of(getpid(), place, substitute);

    for (size_t i = 0; i < count && is_complete; i++) {
        is_complete = adopt_files_of(pids[i], place, substitute);
    }
    free(pids);
    return is_complete;
}

/* A file system that is unmounted or covered for a while still has DIR, but no path leads there. */
static bool is_unreachable(const char *place)
{
    struct stat held;
    struct stat named;

    return access(own.held_sign, F_OK) == 0 && (fstat(own.held, &held) != 0 || stat(place, &named) != 0 ||
                                                held.st_dev != named.st_dev || held.st_ino != named.st_ino);
}

/* This needs neither a block of the disk, nor a new name that would make the user's `rm -r` fail. */
static bool mark_unrecorded(void)
{
    int fd = open(own.held_sign, O_WRONLY | O_CLOEXEC);
    const bool is_safe = fd >= 0 ? ftruncate(fd, 1) == 0 && cairn_sync_descriptor(fd) == 0 : errno == ENOENT;

    cairn_close(&fd);
    return is_safe;
}

/* `cairn stop` still works on a DIR that was only renamed. */
static void link_stop_request(const char *substitute)
{
    char target[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(target, own.held_path, RUNDIR_STOP, NULL);
    (void)cairn_rundir_path(path, substitute, RUNDIR_STOP, NULL);
    (void)!symlink(target, path);
}

static bool build(void *context, const char *substitute)
{
    char place[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];

    (void)context;
    own.base_lock = cairn_dir_lock_own(own.base, LOCK_SH);
    read_link(own.held_path, place);
    if (is_unreachable(place) || !adopt_files(place, substitute) || !mark_unrecorded()) {
        (void)cairn_remove_tree(own.base, NULL);
        cairn_close(&own.base_lock);
        return false;
    }
    link_stop_request(substitute);
    (void)cairn_rundir_path(path, own.held_path, RUNDIR_LOCK, NULL);
    cairn_lock_follow(own.lease, path);
    cairn_run_record_fence(NULL); /* the record of the substitute is on another file system */
    return true;
}

/* ---------------------------------------------------------------- the interface */

/* A resume that the mark has not prevented was forced, so the mark is void. */
static bool lead(const cairn_run *run, cairn_lock *lease)
{
    const char *const dir = run->options->dir;
    char sign[CAIRN_PATH_BYTES];

    (void)cairn_rundir_of_run(sign, dir, run->record->run, RUNDIR_UNRECORDED, NULL);
    int fd = open(sign, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, CAIRN_FILE_MODE);

    own.held = fd >= 0 && cairn_scratch_new_name(own.base) ? open(dir, O_PATH | O_DIRECTORY | O_CLOEXEC) : -1;
    cairn_close(&fd);
    if (own.held < 0) {
        return false;
    }
    own.dir = dir;
    own.lease = lease;
    (void)cairn_rundir_of_run(own.held_sign, path_of_descriptor(own.held_path, own.held), run->record->run,
                              RUNDIR_UNRECORDED, NULL);
    cairn_detour_prepare(&(cairn_detour_plan){.directory = dir, .sign = sign, .base = own.base, .build = build});
    return true;
}

/* The stand-in opens these files only for a moment, so this process keeps them open for it. */
static void hold_files(const char *step)
{
    static const cairn_rundir_entry entries[] = {RUNDIR_STEP_REQUEST, RUNDIR_STEP_OUTPUT, RUNDIR_STEP_ERRORS,
                                                 RUNDIR_SIGNALS};
    char path[CAIRN_PATH_BYTES];

    for (size_t i = 0; i < CAIRN_COUNT_OF(entries); i++) {
        (void)cairn_rundir_child(path, step, entries[i], 0, NULL);
        cairn_detour_hold(path);
    }
}

void cairn_substitute_prepare(const cairn_run *run, cairn_lock *lease, bool is_local)
{
    const cairn_run_options *const options = run->options;
    const char *const inherited = cairn_config_text(CONFIG_DETOUR);

    if (!is_local || !options->kind.saves_processes || own.order[0] != '\0') {
        return;
    }
    if (options->kind.is_step) {
        (void)snprintf(own.order, sizeof own.order, "%s", inherited != NULL ? inherited : "");
        cairn_lost_prepare(own.order, options->dir, CAIRN_LOST_IN_STEP);
        hold_files(options->dir);
    } else if (lead(run, lease)) {
        (void)snprintf(own.order, sizeof own.order, "%s:%s", run->record->run, own.base);
    }
}

const char *cairn_substitute_order(void)
{
    return own.order;
}

bool cairn_substitute_review(cairn_console *console, bool looks)
{
    const bool is_lost = looks ? cairn_detour_check(NULL) : cairn_detour_poll();

    if (is_lost && own.held >= 0 && !own.has_warned) {
        own.has_warned = true;
        cairn_console_print(console, CAIRN_WARNING,
                            "%s was removed or renamed, so the run goes on unsaved, and cannot be resumed", own.dir);
    }
    return is_lost;
}

void cairn_substitute_end(cairn_run *run)
{
    const bool was_renamed = cairn_detour_is_taken() && own.held >= 0 && access(own.held_sign, F_OK) == 0;

    cairn_detour_prepare(NULL);
    if (was_renamed && run->record->finished && cairn_rundir_has(own.held_path, RUNDIR_RECORD)) {
        cairn_run_record_fence(own.lease);
        (void)cairn_run_record_finish(own.held_path, run->record, NULL);
    }
    if (own.held >= 0) {
        (void)cairn_remove_tree(own.base, NULL);
    }
    own.order[0] = '\0';
    own.has_warned = false;
    cairn_close(&own.base_lock);
}
