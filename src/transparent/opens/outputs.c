/* A program that opens its output with "w" in its setup would lose, in each later launch, what the steps
 * before the snapshot have written. So the ranks mark the files that the steps continue: those that are
 * open for writing at a cut, and those that a step opens without emptying them. A file that a step empties
 * loses its mark, since the program writes that one anew.
 *
 * While the run has a snapshot, a process that would empty a marked file in its setup exits instead, and
 * leaves the file's name for the supervisor. A mark is an empty file, so a spare sees it on any host.
 *
 * The supervisor marks the files of a stopped run of the same program, in a directory of their own. A process
 * exits as well if it would change one of those other than by appending. */
#include "transparent/opens/outputs.h"

#include "foundation/os/path.h"
#include "foundation/os/thread.h"
#include "foundation/rundir/input_files/opens.h"
#include "transparent/opens/record.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define REMEMBERED 1024

static char directory[CAIRN_PATH_BYTES]; /* set before main; empty if no output is guarded */
static char foreign[CAIRN_PATH_BYTES];   /* the same; empty if no stopped run has files here */
static _Atomic bool is_in_setup;
static _Atomic pid_t rank_pid;                  /* of this process, once it has passed a safe point */
static _Atomic uint64_t remembered[REMEMBERED]; /* the keys that it has marked */

/* ---------------------------------------------------------------- the directory */

/* For openat, faccessat and unlinkat. The directory is opened each time, since the program may close
 * descriptors that it does not know. */
static long call_on_entry(long number, const char *name, int flags)
{
    const long fd = syscall(SYS_openat, AT_FDCWD, directory, O_PATH | O_CLOEXEC);

    if (fd < 0) {
        return -1;
    }
    const long result = syscall(number, fd, name, flags, 0600);

    (void)syscall(SYS_close, fd);
    return result;
}

static bool exists(const char *name)
{
    return call_on_entry(SYS_faccessat, name, F_OK) == 0;
}

static bool create(const char *name, const char *text)
{
    const long fd = call_on_entry(SYS_openat, name, O_WRONLY | O_CREAT | O_CLOEXEC);

    if (fd < 0) {
        return false;
    }
    (void)syscall(SYS_write, fd, text, strlen(text));
    (void)syscall(SYS_close, fd);
    return true;
}

static void add_mark(int fd)
{
    const uint64_t key = cairn_opens_key_of(fd);

    if (key != 0 && remembered[key % REMEMBERED] != key && create(cairn_open_mark_of(key).name, "")) {
        remembered[key % REMEMBERED] = key;
    }
}

/* ---------------------------------------------------------------- the program's opens */

/* The journal takes back what the run has appended to such a file. */
static bool is_thread_of_cairn(void)
{
    char name[16] = "";

    return syscall(SYS_prctl, PR_GET_NAME, name) == 0 && strcmp(name, CAIRN_THREAD_NAME) == 0;
}

void cairn_outputs_before_writing(int fd)
{
    const int saved = errno;
    const long marks = foreign[0] != '\0' ? syscall(SYS_openat, AT_FDCWD, foreign, O_PATH | O_CLOEXEC) : -1;

    if (marks >= 0) {
        const cairn_open_mark mark = cairn_open_mark_of(cairn_opens_key_of(fd));

        if (syscall(SYS_faccessat, marks, mark.name, F_OK) == 0 && !is_thread_of_cairn()) {
            (void)syscall(SYS_linkat, marks, mark.name, marks, CAIRN_OUTPUTS_REFUSED, 0);
            _exit(CAIRN_EXIT_CANNOT_WRITE);
        }
        (void)syscall(SYS_close, marks);
    }
    errno = saved;
}

void cairn_outputs_before_overwriting(int base, const char *path, int flags)
{
    const int saved = errno;
    const long fd = foreign[0] != '\0' ? syscall(SYS_openat, base, path, flags | O_PATH | O_CLOEXEC) : -1;

    if (fd >= 0) {
        cairn_outputs_before_writing((int)fd);
        (void)syscall(SYS_close, fd);
    }
    errno = saved;
}

void cairn_outputs_before_emptying(int base, const char *path)
{
    const int saved = errno;
    const long fd = directory[0] != '\0' ? syscall(SYS_openat, base, path, O_PATH | O_CLOEXEC) : -1;
    struct stat about;

    if (fd >= 0) {
        const bool has_bytes = fstat((int)fd, &about) == 0 && about.st_size > 0;
        const uint64_t key = has_bytes ? cairn_opens_key_of((int)fd) : 0;

        (void)syscall(SYS_close, fd);
        if (key != 0 && is_in_setup && exists(cairn_open_mark_of(key).name) && exists(CAIRN_OUTPUTS_SAVED)) {
            (void)create(CAIRN_OUTPUTS_REFUSED, path);
            _exit(CAIRN_EXIT_NO_SNAPSHOT);
        }
        if (key != 0) {
            remembered[key % REMEMBERED] = 0;
            (void)call_on_entry(SYS_unlinkat, cairn_open_mark_of(key).name, 0);
        }
    }
    errno = saved;
}

void cairn_outputs_note_continued(int fd)
{
    const int saved = errno;

    if (directory[0] != '\0' && !is_in_setup) {
        add_mark(fd);
    }
    errno = saved;
}

/* ---------------------------------------------------------------- the process */

static void mark_open_files(void)
{
    DIR *const descriptors = opendir("/proc/self/fd");

    if (descriptors == NULL) {
        return;
    }
    for (const struct dirent *entry = readdir(descriptors); entry != NULL; entry = readdir(descriptors)) {
        const int fd = (int)strtol(entry->d_name, NULL, 10);

        if ((fcntl(fd, F_GETFL) & O_ACCMODE) != O_RDONLY) {
            add_mark(fd);
        }
    }
    (void)closedir(descriptors);
}

__attribute__((visibility("default"))) void cairn_outputs_pass(uint64_t attempt);

/* A wrapper may go on after one of its commands was refused, so the program looks for that refusal. */
void cairn_outputs_pass(uint64_t attempt)
{
    if (directory[0] == '\0') {
        return;
    }
    if (atomic_exchange(&rank_pid, getpid()) == 0 && exists(CAIRN_OUTPUTS_REFUSED)) {
        _exit(CAIRN_EXIT_NO_SNAPSHOT);
    }
    is_in_setup = false;
    if (attempt != 0) {
        mark_open_files();
        (void)create(CAIRN_OUTPUTS_SAVED, "");
    }
}

__attribute__((constructor)) static void begin(void)
{
    const char *const opens = getenv("CAIRN_OPENS");
    const char *const cut = getenv("CAIRN_OPENS_CUT");
    const int saved = errno;

    if (opens != NULL && cut != NULL) {
        is_in_setup = strtoull(cut, NULL, 10) == UINT64_MAX;
        if (access(cairn_path_join(directory, opens, CAIRN_OUTPUTS), F_OK) != 0) {
            directory[0] = '\0';
        }
        if (access(cairn_path_join(foreign, opens, CAIRN_OPENS_FOREIGN), F_OK) != 0) {
            foreign[0] = '\0';
        }
    }
    errno = saved;
}

/* What a wrapper does after the program is no setup. */
__attribute__((destructor)) static void end(void)
{
    if (rank_pid == getpid()) {
        (void)call_on_entry(SYS_unlinkat, CAIRN_OUTPUTS_SAVED, 0);
    }
}
