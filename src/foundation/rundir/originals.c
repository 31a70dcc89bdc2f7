#include "foundation/rundir/originals.h"

#include "foundation/base/checksum.h"
#include "foundation/base/format.h"
#include "foundation/base/parse.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host/attributes.h"
#include "foundation/os/host/copy.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/host/preallocated.h"
#include "foundation/os/time.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#define ABOUT       "about"
#define PREFIX      "cairn-original "
#define VERSION     1
#define ABOUT_BYTES (CAIRN_PATH_BYTES + 256)
#define IN_PATH     "/" CAIRN_REHEARSAL_NAME "/"

/* Where the original of one path belongs. */
typedef struct place {
    const char *path;
    char host[CAIRN_HOST_NAME_BYTES];
    char rehearsal[CAIRN_PATH_BYTES], all[CAIRN_PATH_BYTES], own[CAIRN_PATH_BYTES];
} place;

/* ---------------------------------------------------------------- reading */

cairn_status cairn_original_look(const char *path, struct stat *found, cairn_error *error)
{
    char parent[CAIRN_PATH_BYTES];
    char real[CAIRN_PATH_BYTES];

    if (lstat(path, found) != 0 || realpath(cairn_path_parent(parent, path), real) == NULL) {
        *found = (struct stat){0};
        return errno == ENOENT || errno == ENOTDIR || errno == ELOOP ? CAIRN_OK
                                                                     : cairn_fail_errno(error, errno, path, "examine");
    }
    if (strcmp(parent, real) != 0) {
        *found = (struct stat){0};
    }
    return CAIRN_OK;
}

/* Sets all but the path, to which *path points in the text. */
static bool parse(const char *at, cairn_original *original, const char **path)
{
    int64_t seconds = 0;
    uint32_t nanoseconds = 0;

    if (!cairn_take_text(&at, PREFIX "1 ") || !cairn_take_u32(&at, &original->mode) || !cairn_take_text(&at, " ") ||
        !cairn_take_u64(&at, &original->inode) || !cairn_take_text(&at, " ") || !cairn_take_u32(&at, &original->user) ||
        !cairn_take_text(&at, " ") || !cairn_take_u32(&at, &original->group) || !cairn_take_text(&at, " ") ||
        !cairn_take_i64(&at, &seconds) || !cairn_take_text(&at, " ") || !cairn_take_u32(&at, &nanoseconds) ||
        !cairn_take_text(&at, " ") || !cairn_take_u64(&at, &original->saved) || !cairn_take_text(&at, " ")) {
        return false;
    }
    const char *const end = strstr(at, "\n/");

    if (end == NULL) {
        return false;
    }
    (void)snprintf(original->host, sizeof original->host, "%.*s", (int)(end - at), at);
    original->modified = (struct timespec){seconds, nanoseconds};
    *path = end + 1;
    return true;
}

static const char *name_of(char name[CAIRN_DIGEST_TEXT_BYTES], const char *host, const char *path)
{
    char key[ABOUT_BYTES];

    (void)snprintf(key, sizeof key, "%s\n%s", host, path);
    cairn_digest_print(cairn_digest_of(key, strlen(key)), name);
    return name;
}

cairn_status cairn_original_read(const char *directory, cairn_original *original, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char text[ABOUT_BYTES];
    char name[CAIRN_DIGEST_TEXT_BYTES];
    const char *of = NULL;
    const bool has_data = access(cairn_path_join(path, directory, CAIRN_ORIGINAL_DATA), F_OK) == 0;

    *original = (cairn_original){0};
    if (cairn_file_read_start(cairn_path_join(path, directory, ABOUT), text, sizeof text) < 0 && errno != ENOENT) {
        return cairn_fail_errno(error, errno, path, "read");
    }
    if (text[0] == '\0' && !has_data) {
        return cairn_fail(error, CAIRN_E_NOT_FOUND, "%s is empty", path);
    }
    if (cairn_format_check(path, cairn_format_after(text, PREFIX), VERSION, error) != CAIRN_OK) {
        return CAIRN_E_VERSION;
    }
    if (parse(text, original, &of) && has_data == (S_ISREG(original->mode) || S_ISLNK(original->mode)) &&
        strcmp(name_of(name, original->host, of), cairn_path_base(directory)) == 0) {
        original->path = strdup(of);
        return original->path != NULL ? CAIRN_OK : cairn_fail_errno(error, ENOMEM, path, "read");
    }
    return cairn_fail(error, CAIRN_E_CORRUPT, "%s is damaged", directory);
}

/* ---------------------------------------------------------------- saving one path */

static cairn_status write_data(const char *directory, const char *path, mode_t mode, cairn_error *error)
{
    char data[CAIRN_PATH_BYTES];
    char target[CAIRN_PATH_BYTES];

    (void)cairn_path_join(data, directory, CAIRN_ORIGINAL_DATA);
    if (S_ISREG(mode)) {
        return cairn_file_copy(path, data, error);
    }
    if (!S_ISLNK(mode)) {
        return CAIRN_OK;
    }
    const ssize_t bytes = readlink(path, target, sizeof target);

    return bytes < 0 ? cairn_fail_errno(error, errno, path, "read")
                     : cairn_replace_file(data, target, (size_t)bytes, error);
}

/* Frees the pack. An empty one is not written. */
static cairn_status write_part(const char *directory, const char *name, cairn_pack pack, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    cairn_status status = CAIRN_OK;

    (void)cairn_path_join(path, directory, name);
    if (!cairn_pack_ok(&pack)) {
        status = cairn_fail_errno(error, ENOMEM, path, "write");
    } else if (pack.bytes > 0) {
        status = cairn_replace_file(path, pack.data, pack.bytes, error);
    }
    free(pack.data);
    return status;
}

static cairn_status write_attributes(const char *directory, const char *path, mode_t mode, cairn_error *error)
{
    cairn_pack rows = {0};
    cairn_pack reserved = {0};

    if (mode == 0) {
        return CAIRN_OK;
    }
    int fd = open(path, (S_ISREG(mode) ? O_RDONLY : O_PATH) | O_NOFOLLOW | O_CLOEXEC);
    const int failure = fd < 0 ? errno : cairn_attributes_save(fd, NULL, &rows);

    if (failure == 0 && S_ISREG(mode)) {
        cairn_preallocated_save(fd, &reserved);
    }
    cairn_close(&fd);
    if (failure != 0) {
        free(rows.data);
        return cairn_fail_errno(error, failure, path, "save its attributes");
    }
    if (write_part(directory, CAIRN_ORIGINAL_RESERVED, reserved, error) != CAIRN_OK) {
        free(rows.data);
        return error->status;
    }
    return write_part(directory, CAIRN_ORIGINAL_ATTRS, rows, error);
}

/* New names are frequent, and are not synced: to lose their record only leaves a file behind. */
static cairn_status write_about(const char *directory, const place *p, const struct stat *found, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char text[ABOUT_BYTES];

    (void)snprintf(text, sizeof text, PREFIX "%d %u %" PRIu64 " %u %u %" PRId64 " %ld %" PRIu64 " %s\n%s", VERSION,
                   found->st_mode, (uint64_t)found->st_ino, found->st_uid, found->st_gid,
                   (int64_t)found->st_mtim.tv_sec, found->st_mtim.tv_nsec, cairn_wall_ns(), p->host, p->path);
    (void)cairn_path_join(path, directory, ABOUT);
    if (found->st_mode != 0) {
        return cairn_replace_file(path, text, strlen(text), error);
    }
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    const bool is_written = fd >= 0 && cairn_write_all(fd, text, strlen(text));

    cairn_close(&fd);
    return is_written ? CAIRN_OK : cairn_fail_errno(error, errno, path, "write");
}

static cairn_status publish(const place *p, const struct stat *found, cairn_error *error)
{
    char temporary[CAIRN_PATH_BYTES];

    (void)cairn_path_join(temporary, p->all, "new-XXXXXX");
    if (mkdtemp(temporary) == NULL) {
        return cairn_fail_errno(error, errno, p->all, "create a directory in it");
    }
    if (write_data(temporary, p->path, found->st_mode, error) == CAIRN_OK &&
        write_attributes(temporary, p->path, found->st_mode, error) == CAIRN_OK &&
        write_about(temporary, p, found, error) == CAIRN_OK) {
        if (rename(temporary, p->own) == 0) {
            return CAIRN_OK;
        }
        (void)cairn_fail_errno(error, errno, p->own, "create");
    }
    (void)cairn_remove_tree(temporary, NULL);
    cairn_fs_refresh(AT_FDCWD, p->all);
    return access(p->own, F_OK) == 0 ? CAIRN_OK : error->status; /* another rank was faster */
}

bool cairn_is_rehearsed_here(const char *dir)
{
    char path[CAIRN_PATH_BYTES];
    char host[CAIRN_HOST_NAME_BYTES];
    char own[CAIRN_HOST_NAME_BYTES];
    const char *const rehearsal = strstr(dir, IN_PATH);

    if (rehearsal == NULL) {
        return false;
    }
    (void)cairn_path_format(path, NULL, "%.*s" IN_PATH CAIRN_REHEARSAL_HOST, (int)(rehearsal - dir), dir);
    return cairn_file_read_line(path, host, sizeof host) && strcmp(host, cairn_host_name(own)) == 0;
}

static bool can_be_restored(const place *p)
{
    return p->host[0] == '\0' || cairn_is_rehearsed_here(p->all);
}

static cairn_status save_first(const place *p, cairn_error *error)
{
    struct stat found;

    if (cairn_original_look(p->path, &found, error) != CAIRN_OK) {
        return error->status;
    }
    if (found.st_mode == 0) {
        return publish(p, &found, error);
    }
    /* The lock only keeps all ranks from copying a large file at once, so it may fail. */
    int lock = cairn_dir_lock_own(p->all, LOCK_EX);
    cairn_status status = CAIRN_OK;

    if (access(p->own, F_OK) != 0) {
        status = can_be_restored(p) ? publish(p, &found, error)
                                    : cairn_fail(error, CAIRN_E_STATE, "it is on a disk that only %s has", p->host);
    }
    if (lock >= 0) { /* a child that is being started has the descriptor too */
        (void)cairn_flock(lock, LOCK_UN);
    }
    cairn_close(&lock);
    return status == CAIRN_OK ? cairn_sync_directory(p->all, error) : status;
}

/* Where no link can be made, the file comes back as a copy. */
static void keep_node(const place *p)
{
    char node[CAIRN_PATH_BYTES];
    cairn_original original;
    struct stat found;

    if (cairn_original_read(p->own, &original, NULL) == CAIRN_OK && original.mode != 0 && lstat(p->path, &found) == 0 &&
        found.st_ino == original.inode) {
        (void)!link(p->path, cairn_path_join(node, p->own, CAIRN_ORIGINAL_NODE));
    }
    free(original.path);
}

static cairn_status mark_appended(const place *p, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    if (access(cairn_path_join(path, p->own, CAIRN_ORIGINAL_APPENDED), F_OK) == 0) {
        return CAIRN_OK;
    }
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

    if (fd < 0) {
        return cairn_fail_errno(error, errno, path, "create");
    }
    cairn_close(&fd);
    return CAIRN_OK;
}

/* All hosts see the file system of DIR, even if it is local to this one. */
static bool is_on_own_disk(const place *p)
{
    char above[CAIRN_PATH_BYTES];
    struct stat found = {0};
    struct stat shared;

    (void)cairn_path_parent(above, p->path);
    while (stat(above, &found) != 0 && strlen(above) > 1) {
        (void)cairn_path_parent(above, above);
    }
    return stat(p->rehearsal, &shared) == 0 && shared.st_dev != found.st_dev &&
           cairn_fs_kind_of(cairn_fs_type_at(above)) == CAIRN_FS_LOCAL;
}

static cairn_status save(const char *dir, const char *path, cairn_path_change change, cairn_error *error)
{
    char name[CAIRN_DIGEST_TEXT_BYTES];
    place p = {.path = path};

    (void)cairn_path_format(p.rehearsal, NULL, "%.*s/%s", (int)(strstr(dir, IN_PATH) - dir), dir, CAIRN_REHEARSAL_NAME);
    (void)cairn_path_join(p.all, p.rehearsal, CAIRN_ORIGINALS);
    if (cairn_path_is_within(path, p.all) || (change == CAIRN_PATH_REMOVE && cairn_path_is_within(p.all, path))) {
        return cairn_fail(error, CAIRN_E_STATE, "it holds the rehearsal's own files; give a --dir elsewhere");
    }
    if (cairn_path_is_within(path, p.rehearsal)) {
        return CAIRN_OK;
    }
    if (is_on_own_disk(&p)) {
        (void)cairn_host_name(p.host);
    }
    (void)cairn_path_join(p.own, p.all, name_of(name, p.host, path));
    if (access(p.own, F_OK) != 0 && save_first(&p, error) != CAIRN_OK) {
        return error->status;
    }
    if (change == CAIRN_PATH_REMOVE) {
        keep_node(&p);
    }
    return change == CAIRN_PATH_APPEND ? mark_appended(&p, error) : CAIRN_OK;
}

/* ---------------------------------------------------------------- what a change needs */

bool cairn_is_rehearsed(const char *dir)
{
    return strstr(dir, IN_PATH) != NULL;
}

cairn_status cairn_originals_save(const char *dir, const char *path, cairn_path_change change, cairn_error *error)
{
    cairn_error cause = {0};

    if (!cairn_is_rehearsed(dir) || save(dir, path, change, &cause) == CAIRN_OK) {
        return CAIRN_OK;
    }
    return cairn_fail(error, CAIRN_E_ACCESS, "the job may not change %s, which the rehearsal could not put back: %s",
                      path, cause.text);
}

cairn_status cairn_originals_save_rename(const char *dir, const char *from, const char *to, cairn_error *error)
{
    cairn_names list = {0};
    struct stat found;

    if (!cairn_is_rehearsed(dir)) {
        return CAIRN_OK;
    }
    if (cairn_originals_save(dir, from, CAIRN_PATH_REMOVE, error) != CAIRN_OK ||
        cairn_originals_save(dir, to, CAIRN_PATH_REMOVE, error) != CAIRN_OK) {
        return error->status;
    }
    if (lstat(from, &found) != 0 || !S_ISDIR(found.st_mode)) {
        return CAIRN_OK;
    }
    char(*const below)[CAIRN_PATH_BYTES] = calloc(2, sizeof *below); /* the journal's stack is small */

    if (below == NULL) {
        return cairn_fail_errno(error, ENOMEM, from, "read");
    }
    cairn_status status = cairn_dir_list(from, NULL, &list, error);

    for (size_t i = 0; status == CAIRN_OK && i < list.count; i++) {
        status = cairn_originals_save_rename(dir, cairn_path_join(below[0], from, list.names[i]),
                                             cairn_path_join(below[1], to, list.names[i]), error);
    }
    cairn_names_free(&list);
    free(below);
    return status;
}

/* Finds the real path that `path` has or will have, and saves what is missing on the way. */
static cairn_status save_missing(const char *dir, const char *path, char real[CAIRN_PATH_BYTES], cairn_error *error)
{
    char other[CAIRN_PATH_BYTES];

    if (realpath(path, real) != NULL) {
        return CAIRN_OK;
    }
    if (errno != ENOENT || strcmp(cairn_path_base(path), "..") == 0 || strcmp(path, ".") == 0 ||
        lstat(path, &(struct stat){0}) == 0) {
        return cairn_fail_errno(error, errno, path, "find its path");
    }
    if (save_missing(dir, cairn_path_parent(other, path), real, error) != CAIRN_OK) {
        return error->status;
    }
    const char *const name = cairn_path_base(path);

    if (name[0] == '\0' || strcmp(name, ".") == 0) {
        return CAIRN_OK;
    }
    return cairn_originals_save(dir, cairn_path_join(real, real[1] != '\0' ? real : "", name), CAIRN_PATH_WRITE, error);
}

cairn_status cairn_originals_save_output(const char *dir, const char *path, cairn_error *error)
{
    char real[CAIRN_PATH_BYTES];
    struct stat found;

    if (!cairn_is_rehearsed(dir) || (stat(path, &found) == 0 && !S_ISREG(found.st_mode))) {
        return CAIRN_OK;
    }
    if (save_missing(dir, path, real, error) != CAIRN_OK) {
        return error->status;
    }
    return cairn_originals_save(dir, real, CAIRN_PATH_APPEND, error);
}
