/* What /proc shows of the processes of this host. A process may end at any time, and those of other
 * users hide most files: the predicates are then false. os/pid_handle.h sends signals safely. */
#ifndef CAIRN_OS_PROC_H
#define CAIRN_OS_PROC_H

#include "foundation/os/dir.h"
#include "foundation/os/path.h"

#include <sys/types.h>

/* Returns the next id in a directory of processes or threads, or 0 at its end. */
pid_t cairn_proc_next(cairn_dir *dir);
cairn_dir cairn_proc_all(void);
cairn_dir cairn_proc_threads(int64_t pid);

/* A loop over all processes, this one included. `break` and `return` are allowed.
 *     CAIRN_PROC_EACH(pid) { ... } */
#define CAIRN_PROC_EACH(pid)                                                                                           \
    for (__attribute__((cleanup(cairn_dir_close))) cairn_dir all_ = cairn_proc_all(); all_.fd >= 0;                    \
         cairn_dir_close(&all_))                                                                                       \
        for (pid_t pid; ((pid) = cairn_proc_next(&all_)) > 0;)

typedef struct cairn_proc_stat {
    char state; /* as in proc(5): R, S, D, T, Z, ... */
    bool ended; /* a zombie whose threads have all ended */
    uint64_t threads;
    uint64_t started; /* clock ticks since boot; tells a process from a later one with its pid */
} cairn_proc_stat;

/* Reads the state of one thread; `thread` is `pid` for the process. CAIRN_E_NOT_FOUND: there is none.
 * CAIRN_E_IO: unknown. */
cairn_status cairn_proc_read_stat(int64_t pid, int64_t thread, cairn_proc_stat *stat);
/* Whether the process is gone, or is a zombie whose threads have all ended. False if that is unknown. */
bool cairn_proc_has_ended(int64_t pid);
/* Writes "/proc/PID/" and the formatted rest, and returns `path`. */
const char *cairn_proc_path(char path[static CAIRN_PATH_BYTES], int64_t pid, const char *format, ...)
    CAIRN_PRINTF(3, 4);
/* Returns /proc/PID/FILE with a NUL appended, to be freed, or NULL. `bytes` may be NULL. */
char *cairn_proc_read(int64_t pid, const char *file, size_t *bytes);
/* 0: the process has no parent in this PID namespace. -1: it has ended, or is hidden. */
pid_t cairn_proc_parent(int64_t pid);
/* The id by which a process or a thread knows itself, which differs in a PID namespace below this
 * process's. 0: it has ended. */
pid_t cairn_proc_inner_id(int64_t id);
/* The same for the ids of its process group and its session. 0: that lies outside its namespace. */
pid_t cairn_proc_inner_group(int64_t pid);
pid_t cairn_proc_inner_session(int64_t pid);
/* Copies a variable of the environment with which the process began. False: absent, or too long. */
bool cairn_proc_getenv(int64_t pid, const char *name, char *value, size_t capacity);
/* Whether that environment has the variable with this value; NULL: with any. */
bool cairn_proc_has_env(int64_t pid, const char *name, const char *value);
/* Whether the process has a handler for the signal, and whether it ignores it. */
bool cairn_proc_catches(int64_t pid, int signal);
bool cairn_proc_ignores(int64_t pid, int signal);
/* Whether the name of one of its memory mappings contains `text`. */
bool cairn_proc_has_mapped(int64_t pid, const char *text);
/* The path of the program that the process runs, even if that file has been replaced. 0: this process. */
bool cairn_proc_program(int64_t pid, char path[static CAIRN_PATH_BYTES]);
/* The path of the file that this process has open as `fd`, as the kernel names it. */
bool cairn_proc_fd_path(int fd, char path[static CAIRN_PATH_BYTES]);

#endif
