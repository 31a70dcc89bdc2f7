/* Finds out from /proc how a program waits for a terminal or a pipe. If that is hidden, it counts as
 * polling, since the program must not wait in vain. */
#include "transparent/companion/streams/parts.h"

#include "foundation/arch/arch.h"
#include "foundation/base/parse.h"
#include "foundation/os/host/descendants.h"
#include "foundation/os/host/peek.h"
#include "foundation/os/proc.h"

#include <poll.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <unistd.h>

#define ARGUMENTS 6

static bool is_in_poll(pid_t thread, uint64_t address, uint64_t count, int fd)
{
    for (uint64_t i = 0; i < count; i++) {
        struct pollfd entry;

        if (cairn_peek(thread, address + (i * sizeof entry), &entry, sizeof entry) != 0) {
            return false;
        }
        if (entry.fd == fd && (entry.events & (POLLIN | POLLRDNORM)) != 0) {
            return true;
        }
    }
    return false;
}

static stream_wait polls_if(bool polls)
{
    return polls ? STREAM_IS_POLLED : STREAM_IS_IGNORED;
}

static stream_wait stronger(stream_wait one, stream_wait other)
{
    return one > other ? one : other;
}

static stream_wait wait_in_select(pid_t thread, const long arguments[static ARGUMENTS], int fd)
{
    const int count = (int)arguments[0];
    const uint64_t bit = UINT64_C(1) << (fd % 64);
    uint64_t word = 0;

    if (fd >= count ||
        cairn_peek(thread, (uint64_t)arguments[1] + ((uint64_t)fd / 64 * sizeof word), &word, sizeof word) != 0) {
        return STREAM_IS_IGNORED;
    }
    return word == bit && count <= 64 && arguments[2] == 0 ? STREAM_IS_READ : polls_if((word & bit) != 0);
}

/* A poll that was paused continues as restart_syscall, with its arguments. */
static stream_wait wait_of_thread(pid_t thread, int fd)
{
    char *const text = cairn_proc_read(thread, "syscall", NULL);
    const char *at = text;
    long arguments[ARGUMENTS] = {0};
    uint32_t number = 0;

    if (text == NULL) {
        return polls_if(!cairn_proc_has_ended(thread));
    }
    bool is_in_call = cairn_take_u32(&at, &number);

    for (size_t i = 0; is_in_call && i < ARGUMENTS; i++) {
        uint64_t word = 0;

        is_in_call = cairn_take_text(&at, " 0x") && cairn_take_hex(&at, &word);
        arguments[i] = (long)word;
    }
    free(text);
    if (!is_in_call) {
        return STREAM_IS_IGNORED;
    }
    if (number == SYS_read || number == SYS_readv || number == SYS_splice || number == SYS_tee) {
        return (int)arguments[0] == fd ? STREAM_IS_READ : STREAM_IS_IGNORED;
    }
    if (number == SYS_ppoll || number == CAIRN_ARCH_SYS_POLL || number == SYS_restart_syscall) {
        const bool polls = is_in_poll(thread, (uint64_t)arguments[0], (uint16_t)arguments[1], fd);

        return polls && arguments[1] == 1 ? STREAM_IS_READ : polls_if(polls);
    }
    return cairn_arch_common_call(number, arguments).number == SYS_pselect6 ? wait_in_select(thread, arguments, fd)
                                                                            : STREAM_IS_IGNORED;
}

static bool is_in_epoll(pid_t pid, int fd)
{
    char path[CAIRN_PATH_BYTES];
    char line[32];
    bool is_found = false;

    (void)snprintf(line, sizeof line, "\ntfd: %8d ", fd);
    CAIRN_DIR_EACH(entry, cairn_proc_path(path, pid, "fdinfo")) {
        char *const information = cairn_proc_read(pid, cairn_path_join(path, "fdinfo", entry.name), NULL);

        is_found = is_found || (information != NULL && strstr(information, line) != NULL);
        free(information);
    }
    return is_found;
}

static stream_wait wait_of_process(pid_t pid, int fd)
{
    cairn_dir threads = cairn_proc_threads(pid);
    stream_wait found = polls_if(is_in_epoll(pid, fd));

    for (pid_t thread = 0; (thread = cairn_proc_next(&threads)) > 0;) {
        found = stronger(found, wait_of_thread(thread, fd));
    }
    cairn_dir_close(&threads);
    return found;
}

static bool leads_to(pid_t pid, int fd, const char *name)
{
    char path[CAIRN_PATH_BYTES];
    char target[32] = "";

    (void)!readlink(cairn_proc_path(path, pid, "fd/%d", fd), target, sizeof target - 1);
    return strcmp(target, name) == 0;
}

/* A process that begins to exit hides its calls too, so the descriptor is examined again. */
static stream_wait wait_for_name(pid_t pid, const char *name)
{
    char path[CAIRN_PATH_BYTES];
    stream_wait found = STREAM_IS_IGNORED;

    CAIRN_DIR_EACH(entry, cairn_proc_path(path, pid, "fd")) {
        const int fd = (int)cairn_leading_u64(entry.name, 0);
        const stream_wait wait = leads_to(pid, fd, name) ? wait_of_process(pid, fd) : STREAM_IS_IGNORED;

        if (wait > found && leads_to(pid, fd, name)) {
            found = wait;
        }
    }
    return found;
}

static bool can_list_children(void)
{
    cairn_pids own = {0};
    const bool can = cairn_add_children(&own, getpid(), getpid());

    free(own.items);
    return can;
}

stream_wait stream_find_wait(const cairn_tree *tree, int theirs)
{
    char name[CAIRN_PATH_BYTES];
    size_t count = 0;

    if (!cairn_proc_fd_path(theirs, name)) {
        return STREAM_IS_POLLED;
    }
    pid_t *const pids = cairn_descendants(cairn_tree_keeper(tree), &count);
    stream_wait found = polls_if(count == 0 && !can_list_children());

    for (size_t i = 0; i < count && found != STREAM_IS_READ; i++) {
        found = stronger(found, wait_for_name(pids[i], name));
    }
    free(pids);
    return found;
}
