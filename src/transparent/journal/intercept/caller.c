/* A stopped call shows only its number and its arguments, and the journal never sees its result.
 * This file reads the rest from /proc (caller.h):
 *
 *   fdinfo/FD   the position and the flags of a descriptor, which say where a write will go
 *   io          how many writes the thread has completed, and with how many bytes
 *   syscall     whether the thread is still in its call
 *
 * For example, a write of 100 bytes has succeeded if the counters have since grown by one call and
 * 100 bytes. The first two files are read for nearly every write, so they stay open. */
#include "transparent/journal/intercept/caller.h"

#include "foundation/arch/core.h"
#include "foundation/base/parse.h"
#include "foundation/os/file.h"
#include "foundation/os/host/peek.h"
#include "foundation/os/proc.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

void jn_caller_forget(jn_caller_cache *cache)
{
    cairn_close(&cache->counters);
    cairn_close(&cache->position);
    *cache = JN_CALLER_CACHE;
}

/* Reads a file of /proc from its start. It is opened if `is_open` is false, or if it is stale. */
static bool read_again(int *fd, bool is_open, const char *path, char *text, size_t capacity)
{
    ssize_t got = is_open ? pread(*fd, text, capacity - 1, 0) : -1;

    if (got <= 0) {
        cairn_close(fd);
        *fd = open(path, O_RDONLY | O_CLOEXEC);
        got = *fd < 0 ? -1 : pread(*fd, text, capacity - 1, 0);
    }
    text[got > 0 ? got : 0] = '\0';
    return got > 0;
}

/* Returns the text after a label and its spaces, or NULL. */
static const char *field(const char *text, const char *name)
{
    const char *at = text == NULL ? NULL : strstr(text, name);

    return cairn_take_text(&at, name) && cairn_take_spaces(&at) ? at : NULL;
}

bool jn_read_counters(jn_caller_cache *cache, pid_t thread, jn_counters *counters)
{
    char path[JN_LINK_BYTES];
    char text[256];

    (void)snprintf(path, sizeof path, JN_PROC "/%d/task/%d/io", thread, thread);
    const bool is_read = read_again(&cache->counters, cache->counted == thread, path, text, sizeof text);
    const char *bytes = field(text, "wchar:");
    const char *calls = field(text, "syscw:");

    cache->counted = thread;
    return is_read && cairn_take_u64(&bytes, &counters->bytes) && cairn_take_u64(&calls, &counters->calls);
}

int jn_read_position(jn_caller_cache *cache, pid_t thread, int fd, uint64_t *position, uint64_t *flags)
{
    char path[JN_LINK_BYTES];
    char text[128];
    const bool is_open = cache->positioned == thread && cache->fd == fd;

    (void)snprintf(path, sizeof path, JN_PROC "/%d/fdinfo/%d", thread, fd);
    cache->positioned = thread;
    cache->fd = fd;
    if (!read_again(&cache->position, is_open, path, text, sizeof text)) {
        return errno;
    }
    const char *offset = field(text, "pos:");
    const char *octal = field(text, "flags:");

    *flags = 0;
    if (octal == NULL) {
        return EIO;
    }
    for (; *octal >= '0' && *octal <= '7'; octal++) {
        *flags = (*flags * 8) + (uint64_t)(*octal - '0');
    }
    return cairn_take_u64(&offset, position) ? 0 : EIO;
}

/* Compares the call in which a thread waits by its number and its first `count` arguments. */
static jn_whereabouts compare_call(pid_t thread, int number, const uint64_t *arguments, size_t count)
{
    char path[JN_LINK_BYTES];
    char text[192];
    const char *at = text;
    int64_t present;

    (void)snprintf(path, sizeof path, JN_PROC "/%d/syscall", thread);
    if (cairn_file_read_start(path, text, sizeof text) < 0) {
        return cairn_proc_has_ended(thread) ? JN_HAS_LEFT_CALL : JN_SLEEPS_UNSEEN;
    }
    if (!cairn_take_i64(&at, &present)) { /* it says "running" */
        return JN_MAY_BE_IN_CALL;
    }
    for (size_t i = 0; i < count && cairn_take_text(&at, " 0x"); i++) {
        uint64_t argument = 0;

        if (cairn_take_hex(&at, &argument) && argument != arguments[i]) {
            return JN_HAS_LEFT_CALL;
        }
    }
    return present == number ? JN_MAY_BE_IN_CALL : JN_HAS_LEFT_CALL;
}

bool jn_has_left(pid_t thread, int number)
{
    return compare_call(thread, number, NULL, 0) == JN_HAS_LEFT_CALL;
}

pid_t jn_process_of(pid_t thread)
{
    if (syscall(SYS_tgkill, thread, thread, 0) == 0) { /* it is the first thread of its process */
        return thread;
    }
    char *status = cairn_proc_read(thread, "status", NULL);
    const pid_t process = (pid_t)cairn_leading_u64(field(status, "\nTgid:"), (uint64_t)thread);

    free(status);
    return process;
}

/* The states are those of ps: R runs, S sleeps, T is stopped, and Z has ended. */
jn_whereabouts jn_find_thread(pid_t thread, int number, const uint64_t arguments[static 6], uint64_t *user_ticks)
{
    enum { STATE = 3, USER_TICKS = 14 }; /* fields of proc_pid_stat(5) */
    const jn_whereabouts found = compare_call(thread, number, arguments, 6);
    char path[JN_LINK_BYTES];
    char text[512];
    char state = 'R';

    if (found == JN_HAS_LEFT_CALL) {
        return found;
    }
    (void)snprintf(path, sizeof path, JN_PROC "/%d/task/%d/stat", thread, thread);
    /* The fields follow the command's name, which may itself contain spaces and parentheses. */
    const char *at = cairn_file_read_start(path, text, sizeof text) > 0 ? strrchr(text, ')') : NULL;

    for (int i = STATE; at != NULL && i <= USER_TICKS; i++) {
        at = strchr(at + 1, ' ');
        if (at != NULL && i == STATE) {
            state = at[1];
        }
    }
    if (at != NULL) {
        *user_ticks = cairn_leading_u64(at + 1, 0);
    }
    if (state == 'T' || state == 'Z') { /* a signal acts only on the way out of a call */
        return JN_HAS_LEFT_CALL;
    }
    return state == 'S' ? found : JN_MAY_BE_IN_CALL;
}

int jn_read_string(pid_t thread, uint64_t address, char text[static CAIRN_PATH_BYTES])
{
    for (size_t done = 0; done < CAIRN_PATH_BYTES;) {
        const size_t bytes = jn_min(CAIRN_PAGE_BYTES - ((address + done) % CAIRN_PAGE_BYTES), CAIRN_PATH_BYTES - done);
        const int failure = cairn_peek(thread, address + done, text + done, bytes);

        if (failure != 0 || memchr(text + done, '\0', bytes) != NULL) {
            return failure;
        }
        done += bytes;
    }
    return EFAULT; /* too long, for the kernel too */
}

const char *jn_link_of(char link[static JN_LINK_BYTES], pid_t thread, int fd)
{
    (void)snprintf(link, JN_LINK_BYTES, fd == AT_FDCWD ? JN_PROC "/%d/cwd" : JN_PROC "/%d/fd/%d", thread, fd);
    return link;
}
