/* Saves what an undo is about to take away, although it cannot prove that it is the job's.
 *
 * After a host has crashed, a file may hold bytes that no entry explains. They are probably the
 * job's last writes, but they may be somebody else's. The core calls them *unclaimed*
 * (core/unclaimed.c), which has nothing to do with the claims of a job script. They are kept before
 * any file changes:
 *
 *   DIR/unclaimed/DATE-XXXXXX/data/new.dat        a whole file, under its whole path
 *   DIR/unclaimed/DATE-XXXXXX/data/log/from-4096  the bytes of /data/log from that offset on
 *
 * Each undo makes a new directory for that, which nothing prunes. Only the run's owner can enter
 * it, since a file may have been private through a directory above it. A file that `force` accepts
 * although it was edited is also copied whole, beside the original.
 *
 * A node *survives* if the restored files include it. Of such a file only the ranges in `unclaimed`
 * are saved, and of any other node everything. */
#include "foundation/base/fail.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/path.h"
#include "foundation/os/time.h"
#include "foundation/rundir/paths.h"
#include "transparent/journal/undo/undo.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/xattr.h>
#include <unistd.h>

#define HOLE_BYTES ((uint64_t)64 << 10) /* a shorter gap between two ranges is copied too */

/* The functions that return an int return 0 or an errno. */

/* Copies a range of a file without its holes. Each byte goes to its own offset minus `shift`. *data
 * remembers between calls the last range that was found to be no hole. */
static int copy_range(const jn_plan *plan, const char *from, int fd, jn_range range, uint64_t shift, jn_range *data)
{
    const jn_files *files = plan->files;

    for (size_t got = 1; got > 0 && range.from < range.to; range.from += got) {
        if (range.from >= data->to && files->find_data(files->context, from, range.from, data) != 0) {
            *data = range;
        }
        range.from = jn_max(range.from, data->from);
        const uint64_t end = jn_max(range.from, jn_min(data->to, range.to));
        const int failure =
            files->read(files->context, from, range.from, plan->buffer, jn_min(end - range.from, plan->sample), &got);

        if (failure != 0) {
            return failure;
        }
        if (lseek(fd, (off_t)(range.from - shift), SEEK_SET) < 0) {
            return errno;
        }
        if (!cairn_write_all(fd, plan->buffer, got)) {
            return errno;
        }
    }
    return 0;
}

/* Returns whether the copy has the ACL of the original, or neither has one. */
static bool copy_acl(const jn_plan *plan, int original, int fd, const char *attribute)
{
    const ssize_t bytes = fgetxattr(original, attribute, plan->buffer, plan->sample);

    if (bytes >= 0) {
        return fsetxattr(fd, attribute, plan->buffer, (size_t)bytes, 0) == 0;
    }
    const bool has_none = errno == ENODATA || errno == ENOTSUP;

    (void)fremovexattr(fd, attribute); /* one that it has inherited */
    return has_none;
}

/* Returns whether the copy has got the group, the mode and the ACL of the original. */
static bool copy_access(const jn_plan *plan, int original, int fd, const struct stat *about)
{
    const bool has_owner = fchown(fd, about->st_uid, about->st_gid) == 0;

    if (!has_owner && fchown(fd, (uid_t)-1, about->st_gid) != 0) {
        return false;
    }
    if (!copy_acl(plan, original, fd, "system.posix_acl_access")) {
        return false;
    }
    /* A mode that is set afterwards would change an ACL of NFS 4. */
    if (fchmod(fd, about->st_mode & 0777) != 0) {
        return false;
    }
    return copy_acl(plan, original, fd, "system.nfs4_acl");
}

/* The copy must stay private when it is moved back. So if it cannot have the group and the ACL of
 * the original, only its owner gets permissions. Only root can give it to another owner. */
static int copy_permissions(const jn_plan *plan, const char *from, int fd)
{
    int original = jn_open(from, O_RDONLY | O_NOFOLLOW | O_NONBLOCK);
    struct stat about;

    if (original < 0 || fstat(original, &about) != 0) {
        cairn_close(&original);
        return errno;
    }
    if (!copy_access(plan, original, fd, &about)) {
        (void)fchmod(fd, about.st_mode & 0700); /* after a failure it keeps its 0600 */
    }
    cairn_close(&original);
    return 0;
}

/* Copies the unclaimed ranges of a file that survives the undo, and all of any other. A range that
 * reaches the end takes along what was appended since the check. */
static int copy_contents(const jn_plan *plan, const jn_node *node, const char *from, int fd)
{
    const jn_range hull = jn_survives(node) ? jn_ranges_hull(&node->unclaimed) : (jn_range){0, node->state.size};
    jn_range data = {0};
    jn_range range = {0};
    int failure = 0;

    if (ftruncate(fd, (off_t)(hull.to - hull.from)) != 0) {
        return errno;
    }
    if (!jn_survives(node)) {
        return copy_range(plan, from, fd, (jn_range){0, JN_END}, 0, &data);
    }
    for (uint64_t end = hull.from; failure == 0 && jn_ranges_next(&node->unclaimed, end, &range); end = range.to) {
        range.from = range.from - end < HOLE_BYTES ? end : range.from;
        range.to = range.to == node->state.size ? JN_END : range.to;
        failure = copy_range(plan, from, fd, range, hull.from, &data);
    }
    return failure;
}

static int copy_file(const jn_plan *plan, const jn_node *node, const char *from, const char *to)
{
    int fd = jn_open(to, O_WRONLY | O_CREAT | O_EXCL);
    int failure = fd < 0 ? errno : copy_contents(plan, node, from, fd);

    if (failure == 0) {
        failure = copy_permissions(plan, from, fd);
    }
    if (failure == 0) {
        failure = cairn_sync_descriptor(fd);
    }
    cairn_close(&fd);
    return failure != 0 ? failure : plan->files->set_time(plan->files->context, to, node->state.mtime);
}

static int copy_link(const jn_files *files, const char *from, const char *to)
{
    char target[CAIRN_PATH_BYTES] = "";
    size_t got;
    const int failure = files->read(files->context, from, 0, target, sizeof target - 1, &got);

    return failure != 0 ? failure : files->make(files->context, to, S_IFLNK, target);
}

/* A file that the undo removes is kept by a hard link if possible. That needs no space, and also
 * keeps what a process that has the file open writes later. A file system whose inode numbers
 * cannot be trusted (jn_is_by_path) always gets a copy. */
static int keep_node(const jn_plan *plan, const jn_node *node, const char *from, const char *to)
{
    const jn_files *files = plan->files;

    if (S_ISLNK(node->state.mode)) {
        return copy_link(files, from, to);
    }
    if (!jn_survives(node) && !jn_is_by_path(plan, node) && files->link(files->context, from, to) == 0) {
        return 0;
    }
    return copy_file(plan, node, from, to);
}

/* Makes the directories for a node that is kept at `to`, and completes that path. Fails if it is
 * taken. */
static cairn_status prepare_path(const jn_node *node, char to[static CAIRN_PATH_BYTES], cairn_error *error)
{
    jn_range first = {0};
    char parent[CAIRN_PATH_BYTES];
    struct stat about;

    if (jn_survives(node) && jn_ranges_next(&node->unclaimed, 0, &first) && first.to - first.from < node->state.size) {
        (void)cairn_path_format(to, NULL, "%s/from-%" PRIu64, to, first.from);
    }
    const int failure = lstat(to, &about) == 0 ? EEXIST : errno;

    return failure == ENOENT ? cairn_make_directories(cairn_path_parent(parent, to), error)
                             : cairn_fail_errno(error, failure, to, "create");
}

/* Keeps the node that is now at `from` below the directory `top`, under the path `name` by which
 * the user knows it. */
static cairn_status keep_as(jn_undo *u, uint32_t index, const char *from, const char *top, const char *name)
{
    const jn_node *node = &u->plan.nodes[index];
    char to[CAIRN_PATH_BYTES];
    cairn_error ignored;
    const bool fits = cairn_path_format(to, NULL, "%s%s", top, name) == CAIRN_OK;

    /* That path may be too long, or two files may have had it. The node's index is unique. */
    if (!fits || prepare_path(node, to, &ignored) != CAIRN_OK) {
        (void)cairn_path_format(to, NULL, "%s/%" PRIu32 "/%s", top, index, jn_base(name));
        const cairn_status status = prepare_path(node, to, u->error);

        if (status != CAIRN_OK) {
            return status;
        }
    }
    const int failure = keep_node(&u->plan, node, from, to);

    return failure == 0 ? cairn_sync_above(to, 1, u->error) : cairn_fail_errno(u->error, failure, name, "copy");
}

static cairn_status keep(jn_undo *u, uint32_t index, const char *top)
{
    char *from = jn_node_path(&u->plan, index);
    char *name = jn_known_path(&u->plan, index);
    const cairn_status status =
        from == NULL || name == NULL ? jn_log_failure(u, ENOMEM) : keep_as(u, index, from, top, name);

    free(from);
    free(name);
    return status;
}

/* Creates the directory `top` for this undo, in `parent`. A step uses the DIR of its script, since
 * its own is removed when it has ended. */
static cairn_status make_top(const jn_undo *u, char parent[static CAIRN_PATH_BYTES], char top[static CAIRN_PATH_BYTES])
{
    const cairn_journal *journal = u->journal;
    char now[CAIRN_TIMESTAMP_BYTES];

    (void)cairn_path_format(parent, NULL, "%s", journal->unclaimed);
    if (journal->sharing != NULL) {
        (void)cairn_rundir_path(parent, journal->sharing->dir, RUNDIR_UNCLAIMED, NULL);
        jn_use_present_path(journal, parent);
    }
    (void)cairn_path_format(top, NULL, "%s/%.10s-XXXXXX", parent,
                            cairn_timestamp(now, (time_t)(cairn_wall_ns() / 1000000000)));
    const cairn_status status = cairn_make_directories(parent, u->error);

    if (status != CAIRN_OK) {
        return status;
    }
    return mkdtemp(top) != NULL ? CAIRN_OK : cairn_fail_errno(u->error, errno, top, "create");
}

/* Keeps all unclaimed nodes. If one cannot be kept, the undo fails before it has changed a file. */
static cairn_status save_in_dir(jn_undo *u)
{
    char parent[CAIRN_PATH_BYTES];
    char top[CAIRN_PATH_BYTES];

    /* These two count the nodes with `is_unclaimed`. */
    if (u->plan.assumed.count + u->plan.forced.count == 0) {
        return CAIRN_OK;
    }
    cairn_status status = make_top(u, parent, top);
    const bool has_top = status == CAIRN_OK;

    if (has_top) {
        status = cairn_sync_directory(parent, u->error);
    }
    for (uint32_t i = 1; status == CAIRN_OK && i <= u->plan.node_count; i++) {
        if (u->plan.nodes[i].is_unclaimed) {
            status = keep(u, i, top);
        }
    }
    jn_disk_forget(&u->journal->disk);
    if (status == CAIRN_OK) {
        jn_warn_of_unclaimed(u, top);
        return CAIRN_OK;
    }
    const cairn_error cause = *u->error;

    if (has_top) { /* no original has been touched */
        (void)cairn_remove_tree(top, NULL);
    }
    return cairn_fail(u->error, status,
                      "%.250s. What may not be the job's cannot be kept in %.150s, so nothing was taken away",
                      cause.text, parent);
}

/* Copies a whole file to NAME.cairn-aside-GENERATION-INDEX. */
static int copy_beside(const jn_undo *u, uint32_t index, const char *from)
{
    jn_node whole = u->plan.nodes[index];
    char to[CAIRN_PATH_BYTES];
    char parent[CAIRN_PATH_BYTES];

    if (cairn_path_format(to, NULL, "%s.cairn-aside-%" PRIu64 "-%" PRIu32, from, u->plan.generation, index) !=
        CAIRN_OK) {
        return ENAMETOOLONG;
    }
    if (lstat(to, &(struct stat){0}) == 0) {
        return EEXIST;
    }
    whole.fate = JN_FATE_GOES; /* so that all of it is copied */
    const int failure = copy_file(&u->plan, &whole, from, to);

    if (failure != 0) {
        (void)unlink(to);
        return failure;
    }
    return jn_sync_path(cairn_path_parent(parent, to));
}

/* With `force`, the undo or the program is about to change files that somebody has edited. If one
 * cannot be copied, the undo goes on with a warning, since a large file would otherwise prevent
 * every resume. */
static void copy_edited_files(jn_undo *u)
{
    char text[sizeof u->error->text];

    for (uint32_t i = 1; i <= u->plan.node_count; i++) {
        const jn_node *node = &u->plan.nodes[i];
        const bool stays_in_place = jn_survives(node) && node->slot != 0 && !u->plan.slots[node->slot].is_changed;
        const bool is_edited = jn_is_foreign(node) && S_ISREG(node->state.mode) && node->state.size > 0;
        char *from = is_edited && stays_in_place ? jn_node_path(&u->plan, i) : NULL;
        const int failure = from != NULL ? copy_beside(u, i, from) : 0;

        if (failure != 0) {
            (void)snprintf(text, sizeof text, "the edited version of %.300s cannot be kept beside it", from);
            jn_warn(u, text, strerror(failure));
        }
        free(from);
    }
    jn_disk_forget(&u->journal->disk);
}

cairn_status jn_save_unclaimed(jn_undo *u)
{
    const cairn_status status = save_in_dir(u);

    if (status == CAIRN_OK && u->force) {
        copy_edited_files(u);
    }
    return status;
}
