/* Finds out from /proc whether a program waits for a terminal together with other events. If that is
 * hidden, the answer is yes, since the program must not wait in vain. */
#include "transparent/companion/given/parts.h"

#include "foundation/arch/arch.h"
#include "foundation/base/parse.h"
#include "foundation/os/host/descendants.h"
#include "foundation/os/host/peek.h"
#include "foundation/os/proc.h"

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

static bool is_in_select(pid_t thread, uint64_t address, int count, int fd)
{
    uint64_t word = 0;

    return fd < count && cairn_peek(thread, address + ((uint64_t)fd / 64 * sizeof word), &word, sizeof word) == 0 &&
           (word >> fd % 64 & 1) != 0;
}

/* A poll that was paused continues as restart_syscall, with its arguments. */
static bool is_blocked_on(pid_t thread, int fd)
{
    char *const text = cairn_proc_read(thread, "syscall", NULL);
    const char *at = text;
    long arguments[ARGUMENTS] = {0};
    uint32_t number = 0;

    if (text == NULL) {
        return !cairn_proc_has_ended(thread);
    }
    bool is_in_call = cairn_take_u32(&at, &number);

    for (size_t i = 0; is_in_call && i < ARGUMENTS; i++) {
        uint64_t word = 0;

        is_in_call = cairn_take_text(&at, " 0x") && cairn_take_hex(&at, &word);
        arguments[i] = (long)word;
    }
    free(text);
    if (is_in_call && (number == SYS_ppoll || number == CAIRN_ARCH_SYS_POLL || number == SYS_restart_syscall)) {
        return is_in_poll(thread, (uint64_t)arguments[0], (uint16_t)arguments[1], fd);
    }
    return is_in_call && cairn_arch_common_call(number, arguments).number == SYS_pselect6 &&
           is_in_select(thread, (uint64_t)arguments[1], (int)arguments[0], fd);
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

static bool waits_for(pid_t pid, int fd)
{
    cairn_dir threads = cairn_proc_threads(pid);
    bool is_found = is_in_epoll(pid, fd);

    for (pid_t thread = 0; !is_found && (thread = cairn_proc_next(&threads)) > 0;) {
        is_found = is_blocked_on(thread, fd);
    }
    cairn_dir_close(&threads);
    return is_found;
}

static bool leads_to(pid_t pid, int fd, const char *name)
{
    char path[CAIRN_PATH_BYTES];
    char target[32] = "";

    (void)!readlink(cairn_proc_path(path, pid, "fd/%d", fd), target, sizeof target - 1);
    return strcmp(target, name) == 0;
}

/* A process that begins to exit hides its calls too, so the descriptor is examined again. */
static bool waits_for_name(pid_t pid, const char *name)
{
    char path[CAIRN_PATH_BYTES];

    CAIRN_DIR_EACH(entry, cairn_proc_path(path, pid, "fd")) {
        const int fd = (int)cairn_leading_u64(entry.name, 0);

        if (leads_to(pid, fd, name) && waits_for(pid, fd) && leads_to(pid, fd, name)) {
            return true;
        }
    }
    return false;
}

static bool can_list_children(void)
{
    cairn_pids own = {0};
    const bool can = cairn_add_children(&own, getpid(), getpid());

    free(own.items);
    return can;
}

bool given_is_polled(const cairn_tree *tree, int terminal)
{
    char name[CAIRN_PATH_BYTES];
    size_t count = 0;
    pid_t *const pids = cairn_descendants(cairn_tree_keeper(tree), &count);
    bool is_found = (count == 0 && !can_list_children()) || !cairn_proc_fd_path(terminal, name);

    for (size_t i = 0; i < count && !is_found; i++) {
        is_found = waits_for_name(pids[i], name);
    }
    free(pids);
    return is_found;
}
