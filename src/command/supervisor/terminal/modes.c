#include "command/supervisor/terminal/modes.h"

#include "foundation/os/child.h"
#include "foundation/os/file.h"

#include <signal.h>
#include <sys/socket.h>
#include <unistd.h>

#define INPUT_MODES (ICRNL | IXON)
#define LOCAL_MODES (ECHO | ICANON | IEXTEN)

static bool is_changed;
static struct termios original, applied;
static int guard = -1; /* a socket to the process that outlives this one */

static bool are_same(const struct termios *modes, const struct termios *other)
{
    return modes->c_iflag == other->c_iflag && modes->c_lflag == other->c_lflag;
}

/* The shell may have taken the foreground already. */
static void put_back(int terminal, bool discards_input)
{
    struct termios present;
    sigset_t stop;
    sigset_t before;

    if (tcgetattr(terminal, &present) != 0 || !are_same(&present, &applied)) {
        return;
    }
    (void)sigemptyset(&stop);
    (void)sigaddset(&stop, SIGTTOU);
    (void)sigprocmask(SIG_BLOCK, &stop, &before);
    if (discards_input) {
        (void)tcflush(terminal, TCIFLUSH);
    }
    (void)tcsetattr(terminal, TCSANOW, &original);
    (void)sigprocmask(SIG_SETMASK, &before, NULL);
}

/* The guard has a process group of its own, since `kill -9 %1` kills all of the job's. A byte
 * dismisses it, and the monitor reaps it. */
static void start_guard(int terminal)
{
    int ends[2];

    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0) {
        return;
    }
    const pid_t pid = cairn_fork(0);

    if (pid == 0) {
        cairn_close(&ends[0]);
        if (cairn_read_all(ends[1], &(char){0}, 1) != 1) {
            put_back(terminal, true);
        }
        _exit(0);
    }
    if (pid > 0) {
        (void)setpgid(pid, pid);
    }
    cairn_close(&ends[1]);
    guard = ends[0];
}

static void dismiss_guard(void)
{
    if (guard >= 0) {
        (void)send(guard, "", 1, MSG_NOSIGNAL);
        cairn_close(&guard);
    }
}

static void restore(int terminal, bool discards_input)
{
    if (is_changed) {
        is_changed = false;
        put_back(terminal, discards_input);
        dismiss_guard();
    }
}

void cairn_modes_collect(cairn_modes_off *off, int master)
{
    struct termios modes;

    if (tcgetattr(master, &modes) == 0) {
        off->input |= ~modes.c_iflag & INPUT_MODES;
        off->local |= ~modes.c_lflag & LOCAL_MODES;
    }
}

void cairn_modes_follow(int terminal, cairn_modes_off off)
{
    struct termios present;

    if (off.input == 0 && off.local == 0) {
        restore(terminal, false);
        return;
    }
    if (tcgetattr(terminal, &present) != 0) {
        return;
    }
    if (!is_changed) {
        original = present;
    }
    struct termios wanted = original;

    wanted.c_iflag &= ~off.input;
    wanted.c_lflag &= ~off.local;
    wanted.c_cc[VMIN] = 1;
    wanted.c_cc[VTIME] = 0;
    if (!are_same(&present, &wanted)) {
        is_changed = true;
        applied = wanted;
        dismiss_guard();
        start_guard(terminal);
        (void)tcsetattr(terminal, TCSANOW, &applied);
    }
}

void cairn_modes_abandon(int terminal)
{
    restore(terminal, true);
}
