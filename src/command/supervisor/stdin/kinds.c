#include "command/supervisor/stdin/kinds.h"

#include "foundation/base/parse.h"
#include "foundation/os/given.h"

#include <fcntl.h>
#include <linux/kcmp.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#define MEMORY_DEVICES 1 /* the major number of /dev/null and its kin */

static int access_of(int fd)
{
    return fcntl(fd, F_GETFL) & O_ACCMODE;
}

static bool is_same_file(int fd, const struct stat *file)
{
    struct stat other;

    return fstat(fd, &other) == 0 && other.st_dev == file->st_dev && other.st_ino == file->st_ino;
}

bool cairn_kinds_is_stateless(int fd)
{
    struct stat file;

    return fstat(fd, &file) == 0 &&
           (S_ISDIR(file.st_mode) || (S_ISCHR(file.st_mode) && major(file.st_rdev) == MEMORY_DEVICES) ||
            (fcntl(fd, F_GETFL) & O_PATH) != 0);
}

/* Two descriptions of a pipe or a terminal are as good as one. Where kcmp is forbidden, a flag that
 * means nothing for a regular file shows whether two descriptors are one description. */
static bool is_alias(int fd, const struct stat *file, int original)
{
    const int flags = fcntl(fd, F_GETFL);

    if (!is_same_file(original, file)) {
        return false;
    }
    if (isatty(fd)) { /* the terminal of the program's output can be read too */
        return (original == STDIN_FILENO) == (access_of(fd) == O_RDONLY);
    }
    if (!S_ISREG(file->st_mode)) {
        return (S_ISFIFO(file->st_mode) || S_ISSOCK(file->st_mode)) && access_of(fd) == access_of(original);
    }
    const long order = syscall(SYS_kcmp, getpid(), getpid(), KCMP_FILE, fd, original);

    if (order >= 0 || fcntl(original, F_GETFL) != flags) {
        return order == 0;
    }
    (void)fcntl(fd, F_SETFL, flags ^ O_NONBLOCK);
    const bool has_followed = fcntl(original, F_GETFL) != flags;

    (void)fcntl(fd, F_SETFL, flags);
    return has_followed;
}

/* The option is --jobserver-auth=R,W, or --jobserver-fds=R,W before make 4.2. */
static bool is_jobserver(int fd)
{
    for (const char *at = getenv("MAKEFLAGS"); at != NULL && (at = strstr(at, "--jobserver-")) != NULL;) {
        int64_t ends[2];

        at += strcspn(at, "=");
        if (cairn_take_text(&at, "=") && cairn_take_i64(&at, &ends[0]) && cairn_take_text(&at, ",") &&
            cairn_take_i64(&at, &ends[1]) && (ends[0] == fd || ends[1] == fd)) {
            return true;
        }
    }
    return false;
}

/* A pipe of which the command has both ends is a queue or a semaphore that others use too. */
static cairn_given_kind kind_of_pipe(int fd, const struct stat *pipe)
{
    const cairn_given_list *const list = cairn_given_all();
    bool has_both_ends = access_of(fd) == O_RDWR;

    for (const cairn_given *other = list->items; other < list->items + list->count; other++) {
        has_both_ends = has_both_ends || (is_same_file(other->fd, pipe) && access_of(other->fd) != access_of(fd));
    }
    if (has_both_ends) {
        return is_jobserver(fd) ? CAIRN_GIVEN_JOBSERVER : CAIRN_GIVEN_OTHER;
    }
    return access_of(fd) == O_RDONLY ? CAIRN_GIVEN_SOURCE : CAIRN_GIVEN_SINK;
}

static cairn_given_kind kind_of_further(cairn_given *given)
{
    struct stat file;

    if (fstat(given->fd, &file) != 0) {
        given->fd = CAIRN_CHILD_CLOSED;
        return CAIRN_GIVEN_CLOSED;
    }
    if (cairn_kinds_is_stateless(given->fd)) {
        return CAIRN_GIVEN_STATELESS;
    }
    for (const cairn_given *earlier = cairn_given_all()->items; earlier < given; earlier++) {
        if (earlier->kind != CAIRN_GIVEN_ALIAS && is_alias(given->fd, &file, earlier->fd)) {
            given->original = earlier->number;
            return CAIRN_GIVEN_ALIAS;
        }
    }
    if (S_ISFIFO(file.st_mode)) {
        return kind_of_pipe(given->fd, &file);
    }
    /* The journal cannot roll back a file without a name. */
    if (S_ISREG(file.st_mode) && (file.st_nlink > 0 || access_of(given->fd) == O_RDONLY)) {
        return CAIRN_GIVEN_FILE;
    }
    return isatty(given->fd) ? CAIRN_GIVEN_TERMINAL : CAIRN_GIVEN_OTHER;
}

static cairn_given_kind kind_of_input(const cairn_job_input *input, cairn_given *given)
{
    if (input->stream != NULL) {
        return input->stream->copy.is_typed ? CAIRN_GIVEN_TERMINAL : CAIRN_GIVEN_SOURCE;
    }
    if (input->file == STDIN_FILENO) {
        given->fd = STDIN_FILENO; /* `cairn resume` may have opened it */
        return CAIRN_GIVEN_FILE;
    }
    if (given->fd < 0) {
        return CAIRN_GIVEN_CLOSED;
    }
    return cairn_kinds_is_stateless(given->fd) ? CAIRN_GIVEN_STATELESS : CAIRN_GIVEN_SOURCE;
}

static bool is_named(int number, const char *const *words)
{
    for (; *words != NULL; words++) {
        for (const char *at = *words; (at = strstr(at, "/fd/")) != NULL; at++) {
            if (cairn_leading_i64(at + strlen("/fd/"), -1) == number) {
                return true;
            }
        }
    }
    return false;
}

void cairn_kinds_decide(const cairn_job_input *input, const cairn_run_options *options)
{
    cairn_given_list *const list = cairn_given_all();

    list->is_resume = options->is_resume;
    for (cairn_given *given = list->items; given < list->items + list->count; given++) {
        if (given->number == STDIN_FILENO) {
            given->kind = kind_of_input(input, given);
        } else if (given->number > STDERR_FILENO) {
            given->kind = kind_of_further(given);
            given->is_named = is_named(given->number, options->job);
        }
    }
}
