/* The *caller* is a thread of the program whose system call waits for the journal. Its arguments
 * are only numbers, so the journal asks /proc what they stand for: caller.c for the state of
 * descriptors and threads, and resolve.c for the location to which a path leads.
 *
 * Functions that return an int return 0 or an errno. */
#ifndef CAIRN_JOURNAL_INTERCEPT_CALLER_H
#define CAIRN_JOURNAL_INTERCEPT_CALLER_H

#include "foundation/base/limits.h"
#include "transparent/journal/store/disk.h"

#include <sys/types.h>

#define JN_LINK_BYTES 64

/* Files of /proc that stay open, as a program mostly writes to one descriptor from one thread. */
typedef struct jn_caller_cache {
    pid_t counted, positioned; /* the threads of the two files */
    int fd;                    /* whose position is read */
    int counters, position;
} jn_caller_cache;

#define JN_CALLER_CACHE ((jn_caller_cache){.counters = -1, .position = -1})
void jn_caller_forget(jn_caller_cache *cache);

/* The writes that a thread has completed, and the bytes that they have written. */
typedef struct jn_counters {
    uint64_t calls, bytes;
} jn_counters;

/* False if the kernel does not count, or the thread is gone. */
bool jn_read_counters(jn_caller_cache *cache, pid_t thread, jn_counters *counters);
/* Reads the position of a descriptor, and the O_* flags with which it is open. */
int jn_read_position(jn_caller_cache *cache, pid_t thread, int fd, uint64_t *position, uint64_t *flags);
/* Whether the thread is known to have left the call with this number. */
bool jn_has_left(pid_t thread, int number);
pid_t jn_process_of(pid_t thread);

typedef enum jn_whereabouts {
    JN_MAY_BE_IN_CALL, /* it is, or it is running */
    JN_HAS_LEFT_CALL,
    JN_SLEEPS_UNSEEN /* the host hides in which call */
} jn_whereabouts;

/* Finds out whether a thread has left the call in which it was resumed. Unless that is evident, it
 * also sets *user_ticks to the thread's processor time in user mode. */
jn_whereabouts jn_find_thread(pid_t thread, int number, const uint64_t arguments[static 6], uint64_t *user_ticks);

/* Reads a path from the memory of a thread that this process may trace. */
int jn_read_string(pid_t thread, uint64_t address, char text[static CAIRN_PATH_BYTES]);

/* Writes the link in /proc of a descriptor, or of the working directory for AT_FDCWD. Returns
 * it. */
const char *jn_link_of(char link[static JN_LINK_BYTES], pid_t thread, int fd);

/* A *location* is where a path of the caller leads. */
typedef struct jn_location {
    char *path;               /* absolute, with no link before its end; NULL without a name */
    jn_state state;           /* of what is there; its mode is 0 if the name is free */
    jn_state directory;       /* of the directory that has the name, if `link` is empty */
    int fd;                   /* keeps the node open, if `link` is not empty */
    char link[JN_LINK_BYTES]; /* to the node, if the path has led through a descriptor */
} jn_location;

/* Resolves a path as the kernel will for the caller. `follows` is about a symbolic link at its end.
 * Most errors will fail the call too, but these do not:
 *
 *   EPERM    The caller cannot be examined.
 *   EXDEV    The path leads into a lasting file system that this process has not mounted.
 *   ENOLINK  It begins below a directory that may not be searched. */
int jn_resolve(jn_disk *disk, pid_t thread, int directory, const char *text, bool follows, jn_location *location);
/* Finds the location of a descriptor by its link in /proc. ENAMETOOLONG leaves its state valid. */
int jn_resolve_link(const jn_files *files, const char *link, jn_location *location);
void jn_location_free(jn_location *location);

/* Whether `state` describes the node of the location. */
static inline bool jn_is_at_location(const jn_state *state, const jn_location *location)
{
    return state->mode != 0 && state->device == location->state.device && state->inode == location->state.inode;
}

/* Declares an empty location that is freed at the end of its scope. */
#define JN_SCOPED_LOCATION(name) __attribute__((cleanup(jn_location_free))) jn_location name = {0}

#endif
