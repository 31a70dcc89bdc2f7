/* What a run has done to the user's files, and the way back (foundation/rundir/originals.h). No
 * path without an original is touched, and no directory is searched. */
#include "command/cli/rehearse/files.h"

#include "foundation/base/array.h"
#include "foundation/os/file.h"
#include "foundation/os/host/attributes.h"
#include "foundation/os/host/copy.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/host/preallocated.h"
#include "foundation/rundir/originals.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

typedef struct original {
    cairn_original was;
    const char *all, *name; /* its directory */
    bool is_elsewhere;
} original;

typedef struct originals {
    char all[CAIRN_PATH_BYTES];
    cairn_names names;
    original *items;
    size_t count;
} originals;

/* ---------------------------------------------------------------- the originals */

static const char *part_of(char path[CAIRN_PATH_BYTES], const original *o, const char *part)
{
    (void)cairn_path_format(path, NULL, "%s/%s/%s", o->all, o->name, part);
    return path;
}

static bool is_complete(const char *name)
{
    return strlen(name) == CAIRN_DIGEST_TEXT_BYTES - 1;
}

static int parents_first(const void *a, const void *b)
{
    return strcmp(((const original *)a)->was.path, ((const original *)b)->was.path);
}

static int children_first(const void *a, const void *b)
{
    return parents_first(b, a);
}

static int newest_first(const void *a, const void *b)
{
    return cairn_descending_u64(&((const original *)a)->was.saved, &((const original *)b)->was.saved);
}

/* Free the list after a failure too. */
static cairn_status read_originals(const char *dir, originals *list, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char host[CAIRN_HOST_NAME_BYTES];

    *list = (originals){0};
    cairn_fs_refresh(AT_FDCWD, cairn_path_join(list->all, dir, CAIRN_ORIGINALS));
    if (cairn_dir_list(list->all, is_complete, &list->names, error) != CAIRN_OK) {
        return error->status;
    }
    if (!CAIRN_RESIZE(list->items, list->names.count)) {
        return cairn_fail_errno(error, ENOMEM, list->all, "read");
    }
    for (size_t i = 0; i < list->names.count; i++) {
        original o = {.all = list->all, .name = list->names.names[i]};
        const cairn_status status = cairn_original_read(cairn_path_join(path, o.all, o.name), &o.was, error);

        if (status == CAIRN_OK) {
            o.is_elsewhere = o.was.host[0] != '\0' && strcmp(o.was.host, cairn_host_name(host)) != 0;
            list->items[list->count++] = o;
        } else if (status != CAIRN_E_NOT_FOUND) {
            return status;
        }
    }
    qsort(list->items, list->count, sizeof *list->items, parents_first);
    for (size_t i = 0; i < list->count; i++) { /* other hosts may have written them */
        cairn_fs_revalidate(AT_FDCWD, cairn_path_parent(path, list->items[i].was.path));
        cairn_fs_revalidate(AT_FDCWD, list->items[i].was.path);
    }
    return CAIRN_OK;
}

static void free_originals(originals *list)
{
    for (size_t i = 0; i < list->count; i++) {
        free(list->items[i].was.path);
    }
    free(list->items);
    cairn_names_free(&list->names);
}

bool job_files_have_originals(const char *dir)
{
    char all[CAIRN_PATH_BYTES];
    cairn_names names;
    const cairn_status status = cairn_dir_list(cairn_path_join(all, dir, CAIRN_ORIGINALS), is_complete, &names, NULL);
    const bool has_any = status == CAIRN_OK ? names.count > 0 : status != CAIRN_E_NOT_FOUND;

    cairn_names_free(&names);
    return has_any;
}

/* Of the contents of a regular file, or of the target of a symbolic link. */
static bool find_digest(const char *path, cairn_digest *digest, uint64_t *bytes)
{
    char target[CAIRN_PATH_BYTES];
    const ssize_t length = readlink(path, target, sizeof target);

    if (length >= 0) {
        *digest = cairn_digest_of(target, (size_t)length);
        return true;
    }
    int fd = open(path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    const bool is_read = fd >= 0 && cairn_digest_fd(fd, 0, digest, bytes, path, NULL) == CAIRN_OK;

    cairn_close(&fd);
    return is_read;
}

/* ---------------------------------------------------------------- the results */

const char *job_file_stored(char stored[CAIRN_PATH_BYTES], const char *results, const char *path)
{
    (void)cairn_path_format(stored, NULL, "%s/files%s", results, path);
    return stored;
}

/* A symbolic link is stored as a file with its target. A file that cannot be an original under
 * another name is going to be removed, and needs no copy. */
static cairn_status store(const original *o, const struct stat *found, const char *results, cairn_error *error)
{
    char stored[CAIRN_PATH_BYTES];
    char other[CAIRN_PATH_BYTES];

    (void)job_file_stored(stored, results, o->was.path);
    if (cairn_make_directories(cairn_path_parent(other, stored), error) != CAIRN_OK) {
        return error->status;
    }
    if (S_ISLNK(found->st_mode)) {
        const ssize_t bytes = readlink(o->was.path, other, sizeof other);

        return bytes < 0 ? cairn_fail_errno(error, errno, o->was.path, "read")
                         : cairn_replace_file(stored, other, (size_t)bytes, error);
    }
    if (o->was.mode == 0 && found->st_nlink == 1 && link(o->was.path, stored) == 0) {
        return CAIRN_OK;
    }
    return cairn_file_copy(o->was.path, stored, error);
}

static cairn_status take_file(const original *o, const char *results, job_files *files, cairn_error *error)
{
    char mark[CAIRN_PATH_BYTES];
    struct stat found = {0};

    if (!o->is_elsewhere && cairn_original_look(o->was.path, &found, error) != CAIRN_OK) {
        return error->status;
    }
    if (!o->is_elsewhere && found.st_mode == 0 && o->was.mode == 0) {
        return CAIRN_OK;
    }
    if (!CAIRN_RESERVE(files->items, files->capacity, files->count + 1)) {
        return cairn_fail_errno(error, ENOMEM, o->was.path, "list");
    }
    job_file *const file = &files->items[files->count];

    *file = (job_file){.path = strdup(o->was.path),
                       .mode = found.st_mode,
                       .existed = o->was.mode != 0,
                       .is_appended = access(part_of(mark, o, CAIRN_ORIGINAL_APPENDED), F_OK) == 0,
                       .is_elsewhere = o->is_elsewhere};
    if (file->path == NULL) {
        return cairn_fail_errno(error, ENOMEM, o->was.path, "list");
    }
    files->count++;
    if (!S_ISREG(found.st_mode) && !S_ISLNK(found.st_mode)) {
        return CAIRN_OK;
    }
    (void)find_digest(file->path, &file->digest, &file->bytes); /* a running job may just have removed it */
    return results != NULL ? store(o, &found, results, error) : CAIRN_OK;
}

cairn_status job_files_take(const char *dir, const char *results, job_files *files, cairn_error *error)
{
    originals list;
    cairn_status status = read_originals(dir, &list, error);

    job_files_free(files);
    for (size_t i = 0; status == CAIRN_OK && i < list.count; i++) {
        status = take_file(&list.items[i], results, files, error);
    }
    free_originals(&list);
    return status;
}

job_file *job_files_find(const job_files *files, const char *path)
{
    size_t low = 0;

    for (size_t high = files->count; low < high;) {
        const size_t middle = low + ((high - low) / 2);

        if (strcmp(files->items[middle].path, path) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    for (; low < files->count && strcmp(files->items[low].path, path) == 0; low++) {
        if (!files->items[low].is_elsewhere) {
            return &files->items[low];
        }
    }
    return NULL;
}

void job_files_free(job_files *files)
{
    for (size_t i = 0; i < files->count; i++) {
        free(files->items[i].path);
    }
    free(files->items);
    *files = (job_files){0};
}

/* ---------------------------------------------------------------- the way back */

static bool has_original_data(const original *o)
{
    char data[CAIRN_PATH_BYTES];
    cairn_digest then;
    cairn_digest now;

    return find_digest(part_of(data, o, CAIRN_ORIGINAL_DATA), &then, NULL) && find_digest(o->was.path, &now, NULL) &&
           cairn_digest_equal(then, now);
}

static bool has_original_type(const original *o, const struct stat *found)
{
    return (found->st_mode & S_IFMT) == (o->was.mode & S_IFMT);
}

static cairn_status open_directory(const original *o, const struct stat *found, cairn_error *error)
{
    (void)error; /* a later phase meets the consequence */
    if (S_ISDIR(found->st_mode) && (found->st_mode & S_IRWXU) != S_IRWXU) {
        (void)chmod(o->was.path, (found->st_mode & ALLPERMS) | S_IRWXU);
    }
    return CAIRN_OK;
}

/* A new directory stays if something else has put files into it. */
static cairn_status remove_new(const original *o, const struct stat *found, cairn_error *error)
{
    const bool is_same_node = found->st_ino == o->was.inode && (!S_ISLNK(found->st_mode) || has_original_data(o));

    if (found->st_mode == 0 || (has_original_type(o, found) && (S_ISDIR(found->st_mode) || is_same_node))) {
        return CAIRN_OK;
    }
    if (remove(o->was.path) == 0 || (o->was.mode == 0 && (errno == ENOTEMPTY || errno == EEXIST))) {
        return CAIRN_OK;
    }
    return cairn_fail_errno(error, errno, o->was.path, "remove");
}

static bool make_node(const original *o)
{
    char data[CAIRN_PATH_BYTES];
    char target[CAIRN_PATH_BYTES];

    if (S_ISDIR(o->was.mode)) {
        return mkdir(o->was.path, S_IRWXU) == 0;
    }
    if (S_ISLNK(o->was.mode)) {
        return cairn_file_read_start(part_of(data, o, CAIRN_ORIGINAL_DATA), target, sizeof target) > 0 &&
               symlink(target, o->was.path) == 0;
    }
    return mknod(o->was.path, (o->was.mode & S_IFMT) | S_IRUSR | S_IWUSR, 0) == 0;
}

static cairn_status bring_back(const original *o, const struct stat *found, cairn_error *error)
{
    char other[CAIRN_PATH_BYTES];
    struct stat parent;

    if (o->was.mode == 0 || found->st_mode != 0) {
        return CAIRN_OK;
    }
    if (cairn_original_look(cairn_path_parent(other, o->was.path), &parent, NULL) != CAIRN_OK ||
        !S_ISDIR(parent.st_mode)) {
        return cairn_fail_errno(error, ENOTDIR, o->was.path, "create");
    }
    if (link(part_of(other, o, CAIRN_ORIGINAL_NODE), o->was.path) != 0 && !make_node(o)) {
        return cairn_fail_errno(error, errno, o->was.path, "create");
    }
    return CAIRN_OK;
}

static int put_reserved(const char *path, const char *saved, size_t bytes)
{
    int fd = open(path, O_WRONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    /* The job could not have written to such a file either. */
    const int failure = fd < 0 ? 0 : cairn_preallocated_restore(fd, saved, bytes, true);

    cairn_close(&fd);
    return failure;
}

static int put_attributes(const char *path, const char *saved, size_t bytes)
{
    int fd = open(path, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    const int failure = fd < 0 ? errno : cairn_attributes_restore(fd, saved, bytes, true);

    cairn_close(&fd);
    return failure;
}

/* Hands a part of the original to `put`, if it has that part. */
static cairn_status restore_part(const original *o, const char *part, int (*put)(const char *, const char *, size_t),
                                 cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char *saved = NULL;
    size_t bytes = 0;

    if (access(part_of(path, o, part), F_OK) != 0 && errno == ENOENT) {
        return CAIRN_OK;
    }
    if (cairn_file_read(path, SIZE_MAX, &saved, &bytes, error) != CAIRN_OK) {
        return error->status;
    }
    const int failure = put(o->was.path, saved, bytes);

    free(saved);
    return failure == 0 ? CAIRN_OK : cairn_fail_errno(error, failure, o->was.path, "restore its attributes");
}

/* Only its owner can set the time of a file, which others may write all the same. */
static cairn_status restore_attributes(const original *o, cairn_error *error)
{
    const struct timespec times[] = {{.tv_nsec = UTIME_OMIT}, o->was.modified};
    struct stat found;

    if (restore_part(o, CAIRN_ORIGINAL_RESERVED, put_reserved, error) != CAIRN_OK ||
        restore_part(o, CAIRN_ORIGINAL_ATTRS, put_attributes, error) != CAIRN_OK) {
        return error->status;
    }
    if (lstat(o->was.path, &found) != 0) {
        return cairn_fail_errno(error, errno, o->was.path, "examine");
    }
    if (found.st_uid != o->was.user || found.st_gid != o->was.group) {
        (void)!lchown(o->was.path, geteuid() == 0 ? o->was.user : (uid_t)-1, o->was.group);
    }
    (void)utimensat(AT_FDCWD, o->was.path, times, AT_SYMLINK_NOFOLLOW);
    if (!S_ISLNK(found.st_mode) && found.st_mode != o->was.mode && chmod(o->was.path, o->was.mode & ALLPERMS) != 0) {
        return cairn_fail_errno(error, errno, o->was.path, "set its mode");
    }
    return CAIRN_OK;
}

static cairn_status restore_file(const original *o, const struct stat *found, cairn_error *error)
{
    char data[CAIRN_PATH_BYTES];

    if (o->was.mode == 0 || S_ISDIR(o->was.mode) || !has_original_type(o, found)) {
        return CAIRN_OK;
    }
    if (S_ISREG(o->was.mode) && !has_original_data(o)) {
        if ((found->st_mode & S_IWUSR) == 0) {
            (void)chmod(o->was.path, (found->st_mode & ALLPERMS) | S_IWUSR);
        }
        if (cairn_file_copy(part_of(data, o, CAIRN_ORIGINAL_DATA), o->was.path, error) != CAIRN_OK) {
            return error->status;
        }
    }
    return restore_attributes(o, error);
}

static cairn_status finish_name(const original *o, const struct stat *found, cairn_error *error)
{
    char parent[CAIRN_PATH_BYTES];

    if (S_ISDIR(o->was.mode) && S_ISDIR(found->st_mode) && restore_attributes(o, error) != CAIRN_OK) {
        return error->status;
    }
    return o->was.mode != 0 ? cairn_sync_directory(cairn_path_parent(parent, o->was.path), error) : CAIRN_OK;
}

/* It disappears at once, so that no later attempt meets a part of it. */
static cairn_status forget(const original *o, const struct stat *found, cairn_error *error)
{
    char own[CAIRN_PATH_BYTES];
    char old[CAIRN_PATH_BYTES];

    (void)found;
    (void)cairn_remove_tree(cairn_path_join(old, o->all, "old"), NULL);
    if (rename(cairn_path_join(own, o->all, o->name), old) != 0) {
        return cairn_fail_errno(error, errno, own, "remove");
    }
    return cairn_remove_tree(old, error);
}

typedef struct phase {
    cairn_status (*act)(const original *o, const struct stat *found, cairn_error *error);
    int (*order)(const void *a, const void *b);
} phase;

/* A failure does not keep the other files from coming back. `first` gets the first one. */
static void run_phase(const originals *list, phase p, cairn_error *first)
{
    if (list->count > 0) {
        qsort(list->items, list->count, sizeof *list->items, p.order);
    }
    for (size_t i = 0; i < list->count; i++) {
        const original *const o = &list->items[i];
        cairn_error error = {0};
        struct stat found;

        if (o->is_elsewhere && o->was.mode != 0) {
            (void)cairn_fail(&error, CAIRN_E_STATE, "%s can be put back only on %s", o->was.path, o->was.host);
        } else if (!o->is_elsewhere && cairn_original_look(o->was.path, &found, &error) == CAIRN_OK) {
            (void)p.act(o, &found, &error);
        }
        if (first->status == CAIRN_OK) {
            *first = error;
        }
    }
}

cairn_status job_files_restore(const char *dir, cairn_error *error)
{
    /* Of two hard links to one file, only the one that was saved first has the user's contents. */
    static const phase phases[] = {{open_directory, parents_first},
                                   {remove_new, children_first},
                                   {bring_back, parents_first},
                                   {restore_file, newest_first},
                                   {finish_name, children_first}};
    originals list;

    if (read_originals(dir, &list, error) == CAIRN_OK) {
        error->status = CAIRN_OK;
        for (size_t i = 0; i < CAIRN_COUNT_OF(phases); i++) {
            run_phase(&list, phases[i], error);
        }
    }
    if (error->status == CAIRN_OK) {
        run_phase(&list, (phase){forget, newest_first}, error);
    }
    free_originals(&list);
    return error->status;
}
