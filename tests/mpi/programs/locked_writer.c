/* For --undo-files: holds a lock on the file that it writes, and handles signals without
 * SA_RESTART. Its setup makes the file anew, so that a rollback puts another one under the
 * descriptor. */
#include "support/signalled.h"

#include <cairn/cairn.h>

#define STEPS 40

/* The lock of an open file conflicts with those of its own process. */
static bool is_locked(int fd)
{
    struct flock lock = {.l_type = F_WRLCK};

    MUST(fcntl(fd, F_OFD_GETLK, &lock) == 0);
    return lock.l_type == F_WRLCK && lock.l_start == 2 && lock.l_len == 5;
}

static void check_signals(void)
{
    const struct sigaction action = {.sa_handler = count_signal};
    struct sigaction old;

    write_under_signal(SIGINT);
    MUST(sigaction(SIGHUP, &action, NULL) == 0 && sigaction(SIGHUP, NULL, &old) == 0);
    MUST(old.sa_handler == count_signal && (old.sa_flags & SA_RESTART) == 0);
    write_under_signal(SIGHUP);
    MUST(!is_traced());
}

int main(int argc, char **argv)
{
    static uint64_t step;
    cairn_process *process = NULL;
    char name[32];

    MUST(sigaction(SIGINT, &(struct sigaction){.sa_handler = count_signal}, NULL) == 0);
    MUST(cairn_init(&process, &argc, &argv) == CAIRN_OK);
    (void)snprintf(name, sizeof name, "locked.%u", (unsigned)cairn_id(process));
    (void)unlink(name);
    const int fd = open(name, O_RDWR | O_CREAT, 0644);

    MUST(fcntl(fd, F_SETLK, &(struct flock){.l_type = F_WRLCK, .l_start = 2, .l_len = 5}) == 0);
    MUST(cairn_protect_replicated(process, "step", CAIRN_U64, 0, NULL, &step, NULL) == CAIRN_OK);
    MUST(cairn_restore(process, NULL) == CAIRN_OK);
    for (; step < STEPS; step++) {
        cairn_progress(process, step, STEPS);
        MUST(cairn_safepoint(process, step) == CAIRN_OK);
        MUST(pwrite(fd, &step, sizeof step, 0) == sizeof step && is_locked(fd));
    }
    check_signals();
    return cairn_leave(process, CAIRN_OK, "writing");
}
