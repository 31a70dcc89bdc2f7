/* Finds the location to which a path of another process leads, as the kernel will when it makes
 * that process's call (caller.h).
 *
 * The journal cannot simply open the path. The caller has its own working directory and may have
 * its own root, and /proc/self, and so /dev/stdout and /dev/fd, would lead to the journal's
 * process. So a *walk* begins at /proc/PID/cwd or /proc/PID/root, and opens one component at a
 * time. It follows symbolic links itself, and replaces "self" by the caller's id. /proc then tells
 * the absolute path of the directory that it has reached, and the last component is added to that.
 *
 * A walk takes several system calls for each component, and programs use few directories. So after
 * "out/a" the journal remembers where "out/" has led. For "out/b" it only checks that this still
 * holds (resolve_again). */
#include "foundation/base/parse.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"
#include "transparent/journal/core/sets.h"
#include "transparent/journal/intercept/caller.h"
#include "transparent/journal/intercept/mounts.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define LINKS_MAX 40 /* as in the kernel */

static const char *own_link(char link[static JN_LINK_BYTES], int fd)
{
    (void)snprintf(link, JN_LINK_BYTES, JN_PROC "/thread-self/fd/%d", fd);
    return link;
}

/* ---------------------------------------------------------------- the path of a descriptor */

/* Puts a component, or a path, before *rest. */
static int prepend(const char *text, char **rest)
{
    char *longer = *rest == NULL ? jn_copy(text) : jn_join(text, *rest);

    free(*rest);
    *rest = longer;
    return longer == NULL ? ENOMEM : 0;
}

/* Moves *fd to the parent of its directory, and prepends the directory's name to *path. */
static int climb(int *fd, char **path)
{
    char link[JN_LINK_BYTES];
    struct stat own;
    struct stat found;
    const int parent = fstat(*fd, &own) == 0 ? openat(*fd, "..", O_PATH | O_DIRECTORY | O_CLOEXEC) : -1;

    cairn_close(fd);
    *fd = parent;
    CAIRN_DIR_EACH(entry, own_link(link, parent)) {
        if (fstatat(entry.fd, entry.name, &found, AT_SYMLINK_NOFOLLOW) == 0 && found.st_ino == own.st_ino &&
            found.st_dev == own.st_dev) {
            return prepend(entry.name, path);
        }
    }
    return EXDEV;
}

/* Reads the path of a link in /proc. The kernel tells none that is longer than a page. For a
 * directory this function then climbs towards the root, until the kernel can tell the rest. */
static int read_path(const char *link, bool is_directory, char **path)
{
    char text[CAIRN_PATH_BYTES + 1];
    char above[JN_LINK_BYTES];
    int fd = -1;
    int failure = 0;
    ssize_t length;

    while (failure == 0 && (length = readlink(link, text, sizeof text - 1)) < 0) {
        failure = errno;
        if (failure == ENAMETOOLONG && is_directory) {
            fd = fd >= 0 ? fd : open(link, O_PATH | O_CLOEXEC);
            failure = climb(&fd, path);
            link = own_link(above, fd);
        }
    }
    cairn_close(&fd);
    if (failure == 0) {
        text[length] = '\0';
        failure = prepend(text, path);
    }
    return failure;
}

/* The working directory of a run that was moved has several paths. Entries always use the same
 * one. */
static int use_present_name(const jn_disk *disk, char **path)
{
    char buffer[CAIRN_PATH_BYTES];

    if (disk == NULL || disk->workdir == NULL || cairn_workdir_inside(disk->workdir, *path, buffer) == *path) {
        return 0;
    }
    free(*path);
    *path = jn_copy(buffer);
    return *path == NULL ? ENOMEM : 0;
}

/* Whether the location's path leads to its node for this process. */
static bool is_path_valid(const jn_files *files, const jn_location *location)
{
    jn_state named = {0};

    if (location->path[0] != '/' || files->look(files->context, location->path, false, &named) != 0) {
        return false;
    }
    return jn_is_at_location(&named, location);
}

/* Leaves the path NULL if the node has no name, or none that this process can find. */
static int resolve_link(const jn_files *files, pid_t thread, const char *link, jn_location *location)
{
    int failure = jn_look_through(link, false, &location->state);

    /* Another call may rename the node between the two looks. */
    for (int tries = 0; failure == 0 && location->state.links > 0 && tries < 3; tries++) {
        failure = read_path(link, S_ISDIR(location->state.mode), &location->path);
        if (failure == 0) {
            failure = use_present_name(files->context, &location->path);
        }
        if (failure == 0 && is_path_valid(files, location)) {
            return 0;
        }
        free(location->path);
        location->path = NULL;
        /* The /proc of a PID namespace has other files under the same names, and none rolls
         * back. */
        if (cairn_fs_type_at(link) == CAIRN_FS_PROC) {
            location->state.links = 0;
        } else if (failure == 0) { /* it may just have been removed */
            failure = jn_look_through(link, false, &location->state);
        }
    }
    if (failure == 0 && location->state.links > 0) {
        jn_find_across_mounts(files, thread, link, location);
    }
    return failure;
}

int jn_resolve_link(const jn_files *files, const char *link, jn_location *location)
{
    return resolve_link(files, (pid_t)cairn_leading_u64(link + strlen(JN_PROC "/"), 0), link, location);
}

/* ---------------------------------------------------------------- the walk */

typedef struct walk {
    pid_t thread;
    int fd;             /* what the components so far lead to */
    char *text;         /* holds `rest` */
    char *rest;         /* the components that are still to come */
    int links;          /* how many texts it has followed, with the path itself */
    bool has_left_text; /* it has followed a link of any kind */
} walk;

static int begin_at(walk *w, const char *link)
{
    cairn_close(&w->fd);
    w->fd = open(link, O_PATH | O_CLOEXEC);
    if (w->fd >= 0) {
        return 0;
    }
    /* EACCES means that /proc hides the caller, whose call may well succeed. */
    return errno == EACCES ? EPERM : errno;
}

/* Continues with `text`, and then with what was left. */
static int redirect(walk *w, const char *text)
{
    char *joined = w->rest != NULL && *w->rest != '\0' ? jn_join(text, w->rest) : jn_copy(text);
    char link[JN_LINK_BYTES];

    free(w->text);
    w->text = w->rest = joined;
    (void)snprintf(link, sizeof link, JN_PROC "/%d/root", w->thread);
    if (joined == NULL) {
        return ENOMEM;
    }
    if (++w->links > LINKS_MAX + 1) {
        return ELOOP;
    }
    return text[0] == '/' ? begin_at(w, link) : 0;
}

static int enter(walk *w, const char *name)
{
    const int next = openat(w->fd, name, O_PATH | O_CLOEXEC);

    if (next < 0) {
        return errno;
    }
    cairn_close(&w->fd);
    w->fd = next;
    return 0;
}

/* Whether the component is /proc/self or /proc/thread-self. They are known by their names, since in
 * the /proc of the caller's PID namespace this process cannot read them. */
static bool names_caller(const walk *w, const char *component)
{
    char link[JN_LINK_BYTES];

    return (strcmp(component, "self") == 0 || strcmp(component, "thread-self") == 0) &&
           cairn_fs_type_at(own_link(link, w->fd)) == CAIRN_FS_PROC;
}

/* Sets *name to the last component, unless the path ends in "." or in the link of a descriptor. */
static int walk_path(walk *w, bool follows, const char **name)
{
    int failure = 0;

    while (failure == 0 && *(w->rest += strspn(w->rest, "/")) != '\0') {
        char target[CAIRN_PATH_BYTES + 1];
        char *component = w->rest;
        const size_t length = strcspn(component, "/");

        w->rest += length + strspn(component + length, "/");
        component[length] = '\0';
        const bool is_last = *w->rest == '\0';
        const bool is_dots = strcmp(component, ".") == 0 || strcmp(component, "..") == 0;
        const bool may_follow = follows || !is_last;
        const ssize_t bytes = may_follow ? readlinkat(w->fd, component, target, sizeof target - 1) : -1;
        const bool is_link = bytes >= 0 || (may_follow && errno == ENAMETOOLONG);
        const uint32_t link_type = is_link ? cairn_fs_type(w->fd) : 0;

        target[bytes > 0 ? bytes : 0] = '\0';
        w->has_left_text |= is_link;
        if (may_follow && names_caller(w, component)) {
            w->has_left_text = true;
            (void)snprintf(target, sizeof target, JN_PROC "/%d", w->thread);
            failure = begin_at(w, target);
        } else if (!is_link && is_last && !is_dots) {
            *name = component;
        } else if (link_type != 0 && link_type != CAIRN_FS_PROC) {
            failure = bytes < 0 ? ENOENT : redirect(w, target);
        } else { /* a directory, or a link in /proc, which only the kernel can follow */
            failure = enter(w, component);
        }
    }
    return failure;
}

/* ---------------------------------------------------------------- remembered directories */

static bool is_same_node(const jn_state *a, const jn_state *b)
{
    if (a->mode == 0 || b->mode == 0) {
        return false;
    }
    return a->device == b->device && a->inode == b->inode;
}

/* The bytes before the last component. */
static size_t directory_length(const char *text)
{
    const char *slash = strrchr(text, '/');

    return slash == NULL ? 0 : (size_t)(slash - text) + 1;
}

/* Examines what the first `length` bytes of a path lead to for the caller. */
static bool look_as_caller(pid_t thread, int directory, const char *text, size_t length, jn_state *state)
{
    char start[JN_LINK_BYTES];
    char link[CAIRN_PATH_BYTES];

    if (text[0] == '/') {
        (void)snprintf(start, sizeof start, JN_PROC "/%d/root", thread);
    } else {
        (void)jn_link_of(start, thread, directory);
    }
    return (size_t)snprintf(link, sizeof link, "%s/%.*s", start, (int)length, text) < sizeof link &&
           jn_look_through(link, false, state) == 0;
}

/* Finds the directory of `text` without a walk: if that has led to it before and still does, and if
 * it is still at its path. disk->reached is the one that was checked for the present call
 * already. */
static const jn_directory *reach_again(jn_disk *disk, pid_t thread, int directory, const char *text)
{
    const size_t length = directory_length(text);
    const jn_directory *known = jn_directory_called(disk, text, length, NULL);
    jn_state reached;
    jn_state named;

    if (known == NULL || (known == disk->reached && directory == disk->reached_from)) {
        return known;
    }
    if (!look_as_caller(thread, directory, text, length, &reached)) {
        return NULL;
    }
    known = jn_directory_called(disk, text, length, &reached);
    disk->reached = known != NULL && jn_look(known->path, &named) == 0 && is_same_node(&named, &reached) ? known : NULL;
    disk->reached_from = directory;
    return disk->reached;
}

/* A container may have mounted another file on the name of this one. */
static bool is_same_for_caller(pid_t thread, int directory, const char *text, const jn_state *state)
{
    jn_state reached;

    return !S_ISREG(state->mode) ||
           (look_as_caller(thread, directory, text, strlen(text), &reached) && is_same_node(&reached, state));
}

static bool look_in_directory(jn_disk *disk, const jn_directory *known, const char *name, jn_location *location)
{
    location->path = jn_join(known->path, name);
    location->directory = known->state;
    return location->path != NULL && disk->files.look(disk, location->path, true, &location->state) == 0;
}

/* Resolves a path without a walk, or returns false. */
static bool resolve_again(jn_disk *disk, pid_t thread, int directory, const char *text, bool follows,
                          jn_location *location)
{
    const char *name = text + directory_length(text);
    const bool is_name = name[0] != '\0' && strcmp(name, ".") != 0 && strcmp(name, "..") != 0;
    const jn_directory *known = is_name ? reach_again(disk, thread, directory, text) : NULL;
    bool is_found = known != NULL && look_in_directory(disk, known, name, location);

    if (is_found && follows) {
        is_found = !S_ISLNK(location->state.mode) && is_same_for_caller(thread, directory, text, &location->state);
    }
    if (!is_found) {
        jn_location_free(location);
    }
    return is_found;
}

/* ---------------------------------------------------------------- the end of a walk */

/* Describes the end of a walk: `name` in the directory w->fd, or with NULL w->fd itself. */
static int arrive(jn_disk *disk, walk *w, const char *text, const char *name, jn_location *location)
{
    const jn_files *files = &disk->files;
    char link[JN_LINK_BYTES];
    int failure = resolve_link(files, w->thread, own_link(link, w->fd), location);

    if (failure != 0) {
        return failure;
    }
    if (name == NULL) {
        location->fd = w->fd;
        w->fd = -1;
        (void)own_link(location->link, location->fd);
        return 0;
    }
    if (location->path == NULL || !S_ISDIR(location->state.mode)) {
        return S_ISDIR(location->state.mode) && location->state.links > 0 ? jn_why_unreachable(link, location) : ENOENT;
    }
    char *path = jn_join(location->path, name);

    if (!w->has_left_text && strcmp(text + directory_length(text), name) == 0) {
        jn_remember_directory(disk, text, directory_length(text), location->path, &location->state, w->fd);
    }
    free(location->path);
    location->path = path;
    location->directory = location->state;
    failure = path == NULL ? ENOMEM : files->look(files->context, path, true, &location->state);
    return failure == ENAMETOOLONG ? ENOENT : failure;
}

/* Whether the caller finds a file under `name` that is mounted there from elsewhere. */
static bool has_mounted_file(const walk *w, const char *name, const jn_location *location)
{
    char link[JN_LINK_BYTES];
    char path[CAIRN_PATH_BYTES];
    jn_state found;

    (void)snprintf(path, sizeof path, "%s/%s", own_link(link, w->fd), name);
    if (location->state.mode == 0 || jn_look_through(path, false, &found) != 0) {
        return false;
    }
    return S_ISREG(found.mode) && !is_same_node(&found, &location->state);
}

/* Describes the mounted file, and not the one that it covers. */
static int arrive_at_mounted_file(jn_disk *disk, walk *w, const char *text, const char *name, jn_location *location)
{
    jn_location_free(location);
    int failure = enter(w, name);

    if (failure == 0) {
        failure = arrive(disk, w, text, NULL, location);
    }
    if (failure != 0) {
        return failure;
    }
    return location->path == NULL && location->state.links > 0 ? EXDEV : 0;
}

/* FUSE lets no process in from outside the user namespace that has mounted it. */
static bool is_shut_out(const walk *w)
{
    struct stat about;

    return cairn_fs_type(w->fd) == CAIRN_FS_FUSE && fstat(w->fd, &about) != 0 && errno == EACCES;
}

static int resolve_anew(jn_disk *disk, pid_t thread, int directory, const char *text, bool follows,
                        jn_location *location)
{
    char link[JN_LINK_BYTES];
    walk w = {.thread = thread, .fd = -1};
    const char *name = NULL;
    int failure = text[0] == '/' ? 0 : begin_at(&w, jn_link_of(link, thread, directory));

    if (failure == 0) {
        failure = redirect(&w, text);
    }
    if (failure == 0) {
        failure = walk_path(&w, follows, &name);
    }
    if (failure == 0) {
        failure = arrive(disk, &w, text, name, location);
    }
    if (follows && name != NULL && has_mounted_file(&w, name, location)) {
        failure = arrive_at_mounted_file(disk, &w, text, name, location);
    }
    if (failure == EACCES && is_shut_out(&w)) {
        failure = EXDEV;
    }
    cairn_close(&w.fd);
    free(w.text);
    return failure;
}

int jn_resolve(jn_disk *disk, pid_t thread, int directory, const char *text, bool follows, jn_location *location)
{
    *location = (jn_location){0};
    if (resolve_again(disk, thread, directory, text, follows, location)) {
        return 0;
    }
    return resolve_anew(disk, thread, directory, text, follows, location);
}

void jn_location_free(jn_location *location)
{
    if (location->link[0] != '\0') {
        cairn_close(&location->fd);
    }
    free(location->path);
    *location = (jn_location){0};
}
