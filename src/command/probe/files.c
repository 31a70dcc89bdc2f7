/* What the hosts see of each other's files. Each host has a directory that it changes, and watches
 * that of the host before it. */
#include "command/probe/probe.h"

#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/base/text.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/path.h"
#include "foundation/os/time.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define OLD "old"

/* The files of a host, and their contents before and after it changes them. NULL: there is none. */
enum { NEW, CHANGED, GROWN, REPLACED, REMOVED };
static const struct {
    const char *name, *before, *after;
} files[] = {
    [NEW] = {"new", NULL, "new"},          [CHANGED] = {"changed", OLD, "new"}, [GROWN] = {"appended", OLD, OLD "er"},
    [REPLACED] = {"replaced", OLD, "new"}, [REMOVED] = {"removed", OLD, NULL},
};

static const char *directory_of(char path[CAIRN_PATH_BYTES], const probe *p, int host)
{
    (void)cairn_path_format(path, NULL, "%s/host-%d", p->dir, host);
    return path;
}

static const char *file_of(char path[CAIRN_PATH_BYTES], const probe *p, int host, size_t file)
{
    return cairn_path_join(path, directory_of(path, p, host), files[file].name);
}

static int watched_host(const probe *p)
{
    return (p->self + p->count - 1) % p->count;
}

/* Returns false with errno set. */
static bool write_in_place(const char *path, const char *text)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, CAIRN_FILE_MODE);
    const bool is_written = fd >= 0 && cairn_write_all(fd, text, strlen(text)) && fsync(fd) == 0;

    cairn_close(&fd);
    return is_written;
}

/* ---------------------------------------------------------------- the directory */

/* `cairn check` has just created it, perhaps on another host. */
static bool await_directory(const probe *p)
{
    const double deadline = cairn_monotonic() + p->timeout / 2;
    char parent[CAIRN_PATH_BYTES];

    while (access(p->dir, F_OK) != 0 && errno == ENOENT) {
        if (cairn_monotonic() > deadline) {
            return false;
        }
        cairn_sleep(PROBE_RETRY_SECONDS);
        cairn_fs_refresh(AT_FDCWD, cairn_path_parent(parent, p->dir));
    }
    return true;
}

static bool create_files(const probe *p)
{
    char path[CAIRN_PATH_BYTES];
    bool is_created = mkdir(directory_of(path, p, p->self), 0700) == 0;

    for (size_t i = 0; is_created && i < CAIRN_COUNT_OF(files); i++) {
        is_created = files[i].before == NULL || write_in_place(file_of(path, p, p->self, i), files[i].before);
    }
    return is_created;
}

bool probe_directory(probe *p)
{
    char parent[CAIRN_PATH_BYTES];
    bool is_usable = false;

    probe_step(p, "directory");
    json_t *const mount = cairn_probe_describe_mount(cairn_path_parent(parent, p->dir));
    const char *const type = json_is_object(mount) ? cairn_probe_text(mount, "type") : "an unknown file system";

    if (!await_directory(p)) {
        SITE_ADD_IMPOSSIBLE(p->results, "directory", "choose a DIR that all hosts have mounted at the same path",
                            "DIR is not shared: a directory that was created in it is not seen here");
    } else if (!create_files(p)) {
        SITE_ADD_IMPOSSIBLE(p->results, "directory", "choose a DIR in which all hosts can write and sync files",
                            "DIR cannot be written: %s", strerror(errno));
    } else if (cairn_fs_type_at(p->dir) == CAIRN_FS_TMPFS) {
        is_usable = true;
        SITE_ADD_WEAKER(p->results, "directory", "choose a DIR on a disk",
                        "DIR is in memory (%s): snapshots count against the memory limit, and are lost with the host",
                        type);
    } else {
        is_usable = true;
        SITE_ADD_OK(p->results, "directory", "DIR is on %s, and %s", type, p->count > 1 ? "shared" : "can be written");
    }
    (void)json_object_set_new(p->facts, "mount", mount);
    return probe_agree(p, is_usable);
}

/* ---------------------------------------------------------------- visibility */

static bool has_contents(const char *path, const char *expected)
{
    char text[16];
    struct stat about;
    const bool exists = stat(path, &about) == 0;

    if (!exists || expected == NULL) {
        return !exists && expected == NULL && errno == ENOENT;
    }
    return cairn_file_read_start(path, text, sizeof text) >= 0 && strcmp(text, expected) == 0;
}

/* Lists the files of the watched host that are not as they should be. Returns whether there is
 * none. It refreshes the caches as Cairn does after a rollback. */
static bool sees_all(const probe *p, bool after, char *stale, size_t capacity)
{
    char path[CAIRN_PATH_BYTES];

    stale[0] = '\0';
    cairn_fs_refresh(AT_FDCWD, p->dir);
    cairn_fs_revalidate(AT_FDCWD, directory_of(path, p, watched_host(p)));
    for (size_t i = 0; i < CAIRN_COUNT_OF(files); i++) {
        cairn_fs_revalidate(AT_FDCWD, file_of(path, p, watched_host(p), i));
        if (!has_contents(path, after ? files[i].after : files[i].before)) {
            (void)cairn_text_append(stale, capacity, "%s%s", stale[0] != '\0' ? ", " : "", files[i].name);
        }
    }
    return stale[0] == '\0';
}

static bool await_all(const probe *p, bool after)
{
    const double deadline = cairn_monotonic() + p->timeout;
    char stale[100];

    while (!sees_all(p, after, stale, sizeof stale)) {
        if (cairn_monotonic() > deadline) {
            return false;
        }
        cairn_sleep(PROBE_RETRY_SECONDS);
    }
    return true;
}

static cairn_status change_files(const probe *p, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    for (size_t i = NEW; i <= GROWN; i++) {
        if (!write_in_place(file_of(path, p, p->self, i), files[i].after)) {
            return cairn_fail_errno(error, errno, files[i].name, "write");
        }
    }
    if (unlink(file_of(path, p, p->self, REMOVED)) != 0) {
        return cairn_fail_errno(error, errno, files[REMOVED].name, "remove");
    }
    return cairn_replace_file(file_of(path, p, p->self, REPLACED), files[REPLACED].after, strlen(files[REPLACED].after),
                              error);
}

void probe_visibility(probe *p)
{
    static const char cure[] =
        "mount DIR's file system with shorter caches of names and attributes, or choose another DIR";
    char stale[100];
    cairn_error error;

    probe_step(p, "visibility");
    const bool is_cached = await_all(p, false); /* which fills this host's caches */

    (void)probe_agree(p, true);
    const bool has_changed = change_files(p, &error) == CAIRN_OK;

    if (!has_changed) {
        SITE_ADD_IMPOSSIBLE(p->results, "visibility", "choose another DIR", "a file cannot be changed: %s", error.text);
    }
    if (!probe_agree(p, has_changed)) {
        return;
    }
    if (sees_all(p, true, stale, sizeof stale) && is_cached) {
        SITE_ADD_OK(p->results, "visibility", "%s sees new, changed and removed files at once",
                    p->count > 1 ? "another host" : "the only host");
    } else if (await_all(p, true)) {
        SITE_ADD_WEAKER(p->results, "visibility", cure,
                        "another host's changes are seen late, but within %.0f s; a rollback waits for them",
                        p->timeout);
    } else {
        SITE_ADD_WEAKER(p->results, "visibility", cure,
                        "another host's files (%s) are still stale after %.0f s, which may delay or fail a restart",
                        stale, p->timeout);
    }
    (void)probe_agree(p, true);
}
