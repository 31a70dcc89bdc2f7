/* Listings of directories. The default DIR lies in the working directory, where the program would
 * not have found it without Cairn: a loop over all subdirectories would enter it, and `cp -a` would
 * put an old copy back. So listings omit that entry. Those of a script and its steps also omit the
 * directories of Cairn's launchers (command/supervisor/launcher/scratch.h). */
#include "transparent/image/agent/ids/confined.h"
#include "transparent/image/agent/parts.h"
#include "transparent/image/agent/run_dir.h"
#include "transparent/image/agent/writes/writes.h"

#include <dirent.h>
#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define MPI_PREFIX "cairn-mpi-"

/* A run's id follows the prefix, or "user-" and a number. */
static bool is_of_launcher(const char *name)
{
    if (strncmp(name, MPI_PREFIX, strlen(MPI_PREFIX)) != 0) {
        return false;
    }
    const char *const rest = name + strlen(MPI_PREFIX);

    if (strncmp(rest, "user-", strlen("user-")) == 0) {
        return strlen(rest) == strlen("user-") + strspn(rest + strlen("user-"), "0123456789");
    }
    return strlen(rest) == 16 && strspn(rest, "0123456789abcdef") == 16;
}

static bool is_of_cairn(int base, const char *path, const char *name)
{
    const cairn_tree_control *const control = cairn_self.control;

    return control != NULL && ((is_of_launcher(name) && (control->script.dir[0] != '\0' || control->script.is_step)) ||
                               cairn_run_dir_is_hidden_as(base, path, name));
}

static bool is_omitted(DIR *directory, const struct dirent64 *entry)
{
    return cairn_self.control != NULL &&
           (cairn_confined_hides(dirfd(directory), entry->d_name) || is_of_cairn(dirfd(directory), ".", entry->d_name));
}

/* The C library may have read the entry before a restore, so its number cannot be translated. */
static void correct_inode(DIR *directory, struct dirent64 *entry)
{
    const int error_number = errno;
    struct stat about;

    if (fstatat(dirfd(directory), entry->d_name, &about, AT_SYMLINK_NOFOLLOW) == 0) { /* the agent's own */
        entry->d_ino = about.st_ino;
    }
    errno = error_number;
}

/* How a DIR of the C library begins. */
typedef struct stream_head {
    int fd, lock;
    size_t capacity; /* of its buffer, in whole pages */
} stream_head;

/* The journal notes only so many listings, and the others must pass the filter. That sees nothing but
 * the arguments of the call, which the C library makes. So the mark is a buffer that seems a little
 * smaller. A DIR that does not look as expected is left alone, and its calls are only slower. */
static struct dirent64 *read_marked(DIR *directory)
{
    stream_head *const head = (stream_head *)(void *)directory;
    const size_t capacity = head->capacity;
    const bool is_marked = cairn_grants_admit_listings() && head->fd == dirfd(directory) && capacity >= BUFSIZ &&
                           (capacity & CAIRN_MARK_LISTING_BITS) == 0;

    if (is_marked) {
        head->capacity = (capacity - 1) & ~(size_t)(CAIRN_MARK_LISTING_BITS ^ CAIRN_MARK_LISTING);
    }
    struct dirent64 *const entry = CAIRN_NEXT(readdir64)(directory);
    const int error_number = errno;

    if (is_marked) {
        head->capacity = capacity;
    } else if (entry == NULL && cairn_self.control != NULL) {
        cairn_grants_want_table();
    }
    errno = error_number;
    return entry;
}

static struct dirent64 *read_entry(DIR *directory)
{
    struct dirent64 *entry = read_marked(directory);

    while (entry != NULL && is_omitted(directory, entry)) {
        entry = read_marked(directory);
    }
    if (entry != NULL && !cairn_inodes_pass(entry->d_ino)) {
        correct_inode(directory, entry);
    }
    return cairn_proc_correct_entry(directory, entry);
}

static struct dirent64 *next_entry(DIR *directory)
{
    struct dirent64 *entry = read_entry(directory);

    while (cairn_confined_rewind(directory)) {
        entry = read_entry(directory);
    }
    return entry;
}

CAIRN_WRAPPER struct dirent64 *readdir64(DIR *directory)
{
    return next_entry(directory);
}

/* The two types are the same on 64-bit processors. */
CAIRN_WRAPPER struct dirent *readdir(DIR *directory)
{
    return (struct dirent *)next_entry(directory);
}

/* ---------------------------------------------------------------- functions that bypass readdir */

/* Returns the new count. */
static int omit_from_list(int base, const char *path, struct dirent ***list, int count)
{
    int kept = 0;

    for (int i = 0; i < count; i++) {
        if (is_of_cairn(base, path, (*list)[i]->d_name)) {
            free((*list)[i]);
        } else {
            (*list)[kept++] = (*list)[i];
        }
    }
    return count < 0 ? count : kept;
}

#define WRAP_SCANDIR(name, name_at, entry)                                                                             \
    CAIRN_WRAPPER int name(const char *path, struct entry ***list, int (*filter)(const struct entry *),                \
                           int (*compare)(const struct entry **, const struct entry **))                               \
    {                                                                                                                  \
        char buffer[CAIRN_PROC_PATH_BYTES];                                                                            \
                                                                                                                       \
        path = cairn_paths_translate(path, buffer);                                                                    \
        return omit_from_list(AT_FDCWD, path, (struct dirent ***)list, CAIRN_NEXT(name)(path, list, filter, compare)); \
    }                                                                                                                  \
    CAIRN_WRAPPER int name_at(int base, const char *path, struct entry ***list, int (*filter)(const struct entry *),   \
                              int (*compare)(const struct entry **, const struct entry **))                            \
    {                                                                                                                  \
        return omit_from_list(base, path, (struct dirent ***)list,                                                     \
                              CAIRN_NEXT(name_at)(base, path, list, filter, compare));                                 \
    }
WRAP_SCANDIR(scandir, scandirat, dirent)
WRAP_SCANDIR(scandir64, scandirat64, dirent64)

static void *open_for_glob(const char *path)
{
    return opendir(path);
}

static struct dirent *read_for_glob(void *directory)
{
    return (struct dirent *)next_entry(directory);
}

static void close_for_glob(void *directory)
{
    (void)closedir(directory);
}

/* The version of glob before glibc 2.27 treats symbolic links differently, so it is not wrapped. */
CAIRN_WRAPPER int cairn_glob(const char *pattern, int flags, int (*on_error)(const char *, int), glob_t *found);
CAIRN_WRAPPER __typeof__(cairn_glob) cairn_glob64 __attribute__((alias("cairn_glob")));
CAIRN_ARCH_VERSIONED(cairn_glob, "glob@@GLIBC_2.27");
CAIRN_ARCH_VERSIONED(cairn_glob64, "glob64@@GLIBC_2.27");

int cairn_glob(const char *pattern, int flags, int (*on_error)(const char *, int), glob_t *found)
{
    if (found == NULL || (flags & GLOB_ALTDIRFUNC) != 0) {
        return CAIRN_NEXT(glob)(pattern, flags, on_error, found);
    }
    found->gl_opendir = open_for_glob;
    found->gl_readdir = read_for_glob;
    found->gl_closedir = close_for_glob;
    found->gl_stat = stat;
    found->gl_lstat = lstat;
    const int result = CAIRN_NEXT(glob)(pattern, flags | GLOB_ALTDIRFUNC, on_error, found);

    found->gl_flags &= ~GLOB_ALTDIRFUNC;
    return result;
}
