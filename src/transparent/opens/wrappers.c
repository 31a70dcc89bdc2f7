/* libcairn-opens.so is preloaded into the ranks of a program with named state. These wrappers tell
 * record.c and outputs.c which files the program reads and which it changes, and pass each call on.
 *
 * A change is noted before its call, since the rank may be killed right after it. A new file has no real
 * name until then, so that is noted afterwards too.
 *
 * Fortran opens its inputs for writing as well. So an open with O_RDWR is a read unless the file is empty,
 * and the descriptor is *undecided* until the program first writes to it. A mark that outlasts its file
 * does no harm, since it only has another write noted. */
#include "transparent/opens/outputs.h"
#include "transparent/opens/record.h"

#include <aio.h>
#include <dirent.h>
#include <dlfcn.h>
#include <fcntl.h>
#include <glob.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/uio.h>
#include <unistd.h>

#define DESCRIPTORS 1024

static _Atomic bool is_undecided[DESCRIPTORS];

/* Another library's constructor may call a wrapper first, so each finds its function when it is called. */
#define NEXT(name)                                                                                                     \
    __extension__({                                                                                                    \
        static _Atomic(typeof(&(name))) next;                                                                          \
        if (next == NULL) {                                                                                            \
            next = (typeof(&(name)))dlsym(RTLD_NEXT, #name);                                                           \
        }                                                                                                              \
        next;                                                                                                          \
    })
#define WRAPPER __attribute__((visibility("default")))

/* ---------------------------------------------------------------- opens */

static bool changes(int flags)
{
    return (flags & O_ACCMODE) == O_WRONLY || (flags & (O_TRUNC | O_APPEND | O_EXCL)) != 0;
}

static void before_open(int base, const char *path, int flags)
{
    if ((flags & O_TRUNC) != 0 || (flags & (O_ACCMODE | O_APPEND | O_EXCL)) == O_WRONLY) {
        cairn_outputs_before_overwriting(base, path, 0);
    }
    if ((flags & O_TRUNC) != 0) {
        cairn_outputs_before_emptying(base, path);
    }
    if (changes(flags)) {
        cairn_opens_note_change(base, path, CAIRN_OPENS_CONTENTS);
    }
}

static int after_open(int base, const char *path, int flags, int fd)
{
    if (fd < 0 || (flags & (O_PATH | O_DIRECTORY)) != 0) {
        return fd;
    }
    if ((flags & O_ACCMODE) != O_RDONLY && (flags & (O_TRUNC | O_EXCL)) == 0) {
        cairn_outputs_note_continued(fd);
    }
    if (changes(flags)) {
        cairn_opens_note_change(base, path, CAIRN_OPENS_CONTENTS);
        return fd;
    }
    const bool has_bytes = cairn_opens_note_read(base, path, fd);

    if ((flags & O_ACCMODE) == O_RDWR && has_bytes && fd < DESCRIPTORS) {
        is_undecided[fd] = true;
    } else if ((flags & O_ACCMODE) == O_RDWR) {
        cairn_opens_note_change(base, path, CAIRN_OPENS_CONTENTS);
    }
    return fd;
}

#define OPEN(name, base, ...)                                                                                          \
    before_open(base, path, flags);                                                                                    \
    return after_open(base, path, flags, NEXT(name)(__VA_ARGS__));

#define TAKE_MODE()                                                                                                    \
    va_list rest;                                                                                                      \
    va_start(rest, flags);                                                                                             \
    const mode_t mode = (flags & O_CREAT) != 0 || (flags & O_TMPFILE) == O_TMPFILE ? va_arg(rest, mode_t) : 0;         \
    va_end(rest);

/* The names that end with _2 are called by programs that were built with _FORTIFY_SOURCE. */
#define WRAP_OPENS(open, openat, open_2, openat_2)                                                                     \
    WRAPPER int open(const char *path, int flags,                                                                      \
                     ...){TAKE_MODE() OPEN(open, AT_FDCWD, path, flags, mode)} WRAPPER int                             \
    openat(int base, const char *path, int flags,                                                                      \
           ...){TAKE_MODE() OPEN(openat, base, base, path, flags, mode)} WRAPPER int                                   \
    open_2(const char *path, int flags);                                                                               \
    WRAPPER int open_2(const char *path, int flags){OPEN(open_2, AT_FDCWD, path, flags)} WRAPPER int openat_2(         \
        int base, const char *path, int flags);                                                                        \
    WRAPPER int openat_2(int base, const char *path, int flags)                                                        \
    {                                                                                                                  \
        OPEN(openat_2, base, base, path, flags)                                                                        \
    }

#define WRAP_CREAT(name)                                                                                               \
    WRAPPER int name(const char *path, mode_t mode)                                                                    \
    {                                                                                                                  \
        const int flags = O_WRONLY | O_CREAT | O_TRUNC;                                                                \
        OPEN(name, AT_FDCWD, path, mode)                                                                               \
    }

/* The C library writes a stream without calling a wrapper, so none is undecided. */
static int flags_of(const char *mode)
{
    if (mode[0] == 'w') {
        return O_WRONLY | (strchr(mode, 'x') != NULL ? O_EXCL : O_TRUNC);
    }
    if (mode[0] == 'a') {
        return O_WRONLY | O_APPEND;
    }
    return strchr(mode, '+') == NULL ? O_RDONLY : O_WRONLY;
}

#define WRAP_STREAM(name, parameters, ...)                                                                             \
    WRAPPER FILE *name parameters                                                                                      \
    {                                                                                                                  \
        before_open(AT_FDCWD, path, flags_of(mode));                                                                   \
        FILE *const opened = NEXT(name)(__VA_ARGS__);                                                                  \
                                                                                                                       \
        if (opened != NULL && path != NULL) {                                                                          \
            (void)after_open(AT_FDCWD, path, flags_of(mode), fileno(opened));                                          \
        }                                                                                                              \
        return opened;                                                                                                 \
    }

/* ---------------------------------------------------------------- listings */

#define WRAP_LISTING(type, name, base, path, parameters, ...)                                                          \
    WRAPPER type name parameters                                                                                       \
    {                                                                                                                  \
        cairn_opens_note_listing(base, path);                                                                          \
        return NEXT(name)(__VA_ARGS__);                                                                                \
    }

#define WRAP_SCAN(name, entry)                                                                                         \
    WRAP_LISTING(int, name, AT_FDCWD, path,                                                                            \
                 (const char *path, struct entry ***list, int (*select)(const struct entry *),                         \
                  int (*compare)(const struct entry **, const struct entry **)),                                       \
                 path, list, select, compare)

/* glob calls no wrapper. It lists the directory that precedes the first wildcard. */
static void before_glob(const char *pattern)
{
    const size_t plain = strcspn(pattern, "*?[");
    const char *const slash = memrchr(pattern, '/', plain);

    if (pattern[plain] != '\0') {
        char *const directory = slash != nullptr ? strndup(pattern, (size_t)(slash - pattern) + 1) : nullptr;

        cairn_opens_note_listing(AT_FDCWD, slash != nullptr ? directory : ".");
        free(directory);
    }
}

#define WRAP_GLOB(name)                                                                                                \
    WRAPPER int name(const char *pattern, int flags, int (*on_error)(const char *, int), name##_t *found)              \
    {                                                                                                                  \
        before_glob(pattern);                                                                                          \
        return NEXT(name)(pattern, flags, on_error, found);                                                            \
    }

/* ---------------------------------------------------------------- changes */

static void before_write(int fd)
{
    if (fd >= 0 && fd < DESCRIPTORS && is_undecided[fd]) {
        is_undecided[fd] = false;
        cairn_outputs_before_writing(fd);
        cairn_opens_note_write(fd);
    }
}

#define WRAP_WRITE(type, name, fd, parameters, ...)                                                                    \
    WRAPPER type name parameters                                                                                       \
    {                                                                                                                  \
        before_write(fd);                                                                                              \
        return NEXT(name)(__VA_ARGS__);                                                                                \
    }

/* It also destroys what a file has that was opened for appending. */
#define WRAP_CUT(name, type)                                                                                           \
    WRAPPER int name(int fd, type size)                                                                                \
    {                                                                                                                  \
        cairn_outputs_before_writing(fd);                                                                              \
        before_write(fd);                                                                                              \
        return NEXT(name)(fd, size);                                                                                   \
    }

#define WRAP_NAME(name, base, reach, parameters, ...)                                                                  \
    WRAPPER int name parameters                                                                                        \
    {                                                                                                                  \
        cairn_outputs_before_overwriting(base, path, (reach) == CAIRN_OPENS_NAME ? O_NOFOLLOW : 0);                    \
        cairn_opens_note_change(base, path, reach);                                                                    \
        const int result = NEXT(name)(__VA_ARGS__);                                                                    \
                                                                                                                       \
        if (result >= 0) {                                                                                             \
            cairn_opens_note_change(base, path, reach);                                                                \
        }                                                                                                              \
        return result;                                                                                                 \
    }

/* `mv FILE DIRECTORY` first tries to replace that directory, so one counts only after the call. */
#define WRAP_RENAME(name, base_of_from, base_of_to, parameters, ...)                                                   \
    WRAPPER int name parameters                                                                                        \
    {                                                                                                                  \
        cairn_outputs_before_overwriting(base_of_from, from, O_NOFOLLOW);                                              \
        cairn_outputs_before_overwriting(base_of_to, to, O_NOFOLLOW);                                                  \
        cairn_opens_note_change(base_of_from, from, CAIRN_OPENS_TREE);                                                 \
        cairn_opens_note_change(base_of_to, to, CAIRN_OPENS_NAME);                                                     \
        const int result = NEXT(name)(__VA_ARGS__);                                                                    \
                                                                                                                       \
        if (result == 0) {                                                                                             \
            cairn_opens_note_change(base_of_to, to, CAIRN_OPENS_TREE);                                                 \
        }                                                                                                              \
        return result;                                                                                                 \
    }

#define SHARED(fd) ((protection & PROT_WRITE) != 0 && (flags & MAP_SHARED) != 0 ? (fd) : -1)

/* NOLINTBEGIN(readability-inconsistent-declaration-parameter-name, readability-identifier-naming) */
WRAP_OPENS(open, openat, __open_2, __openat_2)
WRAP_OPENS(open64, openat64, __open64_2, __openat64_2)
WRAP_CREAT(creat)
WRAP_CREAT(creat64)
WRAP_STREAM(fopen, (const char *path, const char *mode), path, mode)
WRAP_STREAM(fopen64, (const char *path, const char *mode), path, mode)
WRAP_STREAM(freopen, (const char *path, const char *mode, FILE *stream), path, mode, stream)
WRAP_STREAM(freopen64, (const char *path, const char *mode, FILE *stream), path, mode, stream)

WRAP_LISTING(DIR *, opendir, AT_FDCWD, path, (const char *path), path)
WRAP_LISTING(DIR *, fdopendir, fd, ".", (int fd), fd)
WRAP_SCAN(scandir, dirent)
WRAP_SCAN(scandir64, dirent64)
WRAP_GLOB(glob)
WRAP_GLOB(glob64)

WRAP_WRITE(ssize_t, write, fd, (int fd, const void *data, size_t bytes), fd, data, bytes)
WRAP_WRITE(ssize_t, pwrite, fd, (int fd, const void *data, size_t bytes, off_t at), fd, data, bytes, at)
WRAP_WRITE(ssize_t, pwrite64, fd, (int fd, const void *data, size_t bytes, off64_t at), fd, data, bytes, at)
WRAP_WRITE(ssize_t, writev, fd, (int fd, const struct iovec *parts, int count), fd, parts, count)
WRAP_WRITE(ssize_t, pwritev, fd, (int fd, const struct iovec *parts, int count, off_t at), fd, parts, count, at)
WRAP_WRITE(ssize_t, pwritev64, fd, (int fd, const struct iovec *parts, int count, off64_t at), fd, parts, count, at)
WRAP_CUT(ftruncate, off_t)
WRAP_CUT(ftruncate64, off64_t)
WRAP_WRITE(int, aio_write, request->aio_fildes, (struct aiocb * request), request)
WRAP_WRITE(FILE *, fdopen, changes(flags_of(mode)) ? fd : -1, (int fd, const char *mode), fd, mode)
WRAP_WRITE(void *, mmap, SHARED(fd), (void *start, size_t bytes, int protection, int flags, int fd, off_t at), start,
           bytes, protection, flags, fd, at)
WRAP_WRITE(void *, mmap64, SHARED(fd), (void *start, size_t bytes, int protection, int flags, int fd, off64_t at),
           start, bytes, protection, flags, fd, at)

WRAP_NAME(truncate, AT_FDCWD, CAIRN_OPENS_CONTENTS, (const char *path, off_t size), path, size)
WRAP_NAME(truncate64, AT_FDCWD, CAIRN_OPENS_CONTENTS, (const char *path, off64_t size), path, size)
WRAP_NAME(mkstemp, AT_FDCWD, CAIRN_OPENS_NAME, (char *path), path)
WRAP_NAME(mkostemp, AT_FDCWD, CAIRN_OPENS_NAME, (char *path, int flags), path, flags)
WRAP_NAME(mkstemps, AT_FDCWD, CAIRN_OPENS_NAME, (char *path, int suffix), path, suffix)
WRAP_NAME(mkstemp64, AT_FDCWD, CAIRN_OPENS_NAME, (char *path), path)
WRAP_NAME(mkostemp64, AT_FDCWD, CAIRN_OPENS_NAME, (char *path, int flags), path, flags)
WRAP_NAME(mkstemps64, AT_FDCWD, CAIRN_OPENS_NAME, (char *path, int suffix), path, suffix)
WRAP_NAME(remove, AT_FDCWD, CAIRN_OPENS_NAME, (const char *path), path)
WRAP_NAME(unlink, AT_FDCWD, CAIRN_OPENS_NAME, (const char *path), path)
WRAP_NAME(unlinkat, base, CAIRN_OPENS_NAME, (int base, const char *path, int flags), base, path, flags)
WRAP_RENAME(rename, AT_FDCWD, AT_FDCWD, (const char *from, const char *to), from, to)
WRAP_RENAME(renameat, a, b, (int a, const char *from, int b, const char *to), a, from, b, to)
WRAP_RENAME(renameat2, a, b, (int a, const char *from, int b, const char *to, unsigned flags), a, from, b, to, flags)
/* NOLINTEND(readability-inconsistent-declaration-parameter-name, readability-identifier-naming) */
