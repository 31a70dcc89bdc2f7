#include "command/supervisor/terminal/relay.h"

#include "command/supervisor/output/file.h"
#include "command/supervisor/terminal/modes.h"
#include "command/supervisor/terminal/question.h"
#include "command/supervisor/terminal/replay.h"
#include "foundation/base/array.h"
#include "foundation/os/file.h"
#include "foundation/os/time.h"
#include "foundation/rundir/terminal.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#define LINE_BYTES 4096 /* the longest line of a terminal */
#define READS_MAX  32   /* at a time, which is more than a pseudo-terminal holds */
/* A prompt waits for the lines that precede it on standard output, which come through DIR. */
#define PROMPT_SECONDS 0.1
#define RETRY_SECONDS  0.5 /* until keys that nobody has wanted are offered again */

typedef struct program {
    int socket; /* until the masters have arrived */
    int masters[CAIRN_TERMINAL_MASTERS];
    bool has_prompted;
    cairn_replay replay;
    size_t input; /* the master that gets the keys, and whose modes count */
    size_t typed; /* the master of standard input, or 0; of its keys only a password comes this way */
    /* The user's terminal has echoed these keys already, so the second echo is left out. */
    char echo[LINE_BYTES];
    size_t echo_at, echo_end;
} program;

static struct {
    cairn_console *console;
    int keyboard, screen; /* the user's terminal; only the first does not block */
    int listener, events;
    struct winsize size;
    program *programs;
    size_t count, capacity;
    char prompt[LINE_BYTES]; /* an incomplete line that is yet to be shown */
    size_t prompt_bytes;
    double prompt_due, retry_at;
} relay = {.keyboard = -1, .screen = -1, .listener = -1, .events = -1};

static void watch(int fd, uint32_t events)
{
    (void)epoll_ctl(relay.events, EPOLL_CTL_ADD, fd, &(struct epoll_event){.events = events});
}

/* Closing is not enough, since other processes have the same description. */
static void close_watched(int *fd)
{
    if (*fd >= 0) {
        (void)epoll_ctl(relay.events, EPOLL_CTL_DEL, *fd, NULL);
        cairn_close(fd);
    }
}

static bool is_in_foreground(void)
{
    return tcgetpgrp(relay.keyboard) == getpgrp();
}

/* ---------------------------------------------------------------- size and modes */

/* /dev/tty comes last, since its change makes the kernel send SIGWINCH. */
static void resize(const program *p)
{
    for (size_t i = CAIRN_TERMINAL_MASTERS; i-- > 0;) {
        if (p->masters[i] >= 0) {
            (void)ioctl(p->masters[i], TIOCSWINSZ, &relay.size);
        }
    }
}

/* The size is polled, since a job in the background gets no SIGWINCH. */
static void follow_size(void)
{
    struct winsize size;

    if (ioctl(relay.keyboard, TIOCGWINSZ, &size) == 0 && memcmp(&size, &relay.size, sizeof size) != 0) {
        relay.size = size;
        for (size_t i = 0; i < relay.count; i++) {
            resize(&relay.programs[i]);
        }
    }
}

static bool has_own_modes(int master)
{
    cairn_modes_off off = {0};

    cairn_modes_collect(&off, master);
    return off.local != 0;
}

/* less reads its keys from the terminal of standard error, and keeps them until it restores the
 * modes. The modes alone prove nothing, since curses sets them too, but reads standard input. */
static void choose_input(program *p, bool has_keys)
{
    if (p->input > 0 && p->input != p->typed && has_own_modes(p->masters[p->input])) {
        return;
    }
    p->input = 0;
    for (size_t i = 1; i < CAIRN_TERMINAL_MASTERS && p->masters[i] >= 0; i++) {
        if (i == p->typed ? cairn_terminal_wants_secret(p->masters[i])
                          : (has_keys || has_own_modes(p->masters[i])) && cairn_terminal_has_reader(p->masters[i])) {
            p->input = i;
        }
    }
}

static void follow_modes(void)
{
    cairn_modes_off off = {0};

    if (!is_in_foreground()) {
        return;
    }
    for (size_t i = 0; i < relay.count; i++) {
        program *const p = &relay.programs[i];

        choose_input(p, false);
        for (size_t k = 0; k < CAIRN_TERMINAL_MASTERS; k++) {
            if (k == p->input || p->typed > 0) {
                cairn_modes_collect(&off, p->masters[k]);
            }
        }
    }
    cairn_modes_follow(relay.keyboard, off);
}

/* ---------------------------------------------------------------- the screen */

/* Cairn's own messages and its progress bar must not overwrite a prompt. */
static void note_last_byte(char last)
{
    cairn_console *const console = relay.console;

    if (console->is_terminal) {
        *(cairn_output_fd_is_file(console->out) ? &console->err_mid_line : &console->out_mid_line) = last != '\n';
    }
}

static void show(const char *text, size_t bytes)
{
    if (bytes > 0) {
        follow_modes();
        cairn_console_erase_bar(relay.console);
        (void)cairn_write_all(relay.screen, text, bytes);
        note_last_byte(text[bytes - 1]);
    }
}

static void show_prompt(void)
{
    show(relay.prompt, relay.prompt_bytes);
    relay.prompt_bytes = 0;
}

/* Returns how many bytes at the start of the text are the second echo. */
static size_t skip_echo(program *p, const char *text, size_t bytes)
{
    size_t skipped = 0;

    while (skipped < bytes && p->echo_at < p->echo_end && text[skipped] == p->echo[p->echo_at]) {
        skipped++;
        p->echo_at++;
    }
    if (skipped < bytes) {
        p->echo_end = 0;
    }
    return skipped;
}

/* A program that reads single keys draws its own screen, which must not lag. */
static void take_output(program *p, const char *text, size_t bytes)
{
    const char *const newline = memrchr(text, '\n', bytes);
    const size_t complete = newline != NULL ? (size_t)(newline + 1 - text) : 0;
    cairn_modes_off off = {0};

    cairn_modes_collect(&off, p->masters[0]);
    p->has_prompted = p->has_prompted || bytes > 1 || newline == NULL; /* getpass ends with a newline */
    show_prompt();
    show(text, complete);
    relay.prompt_bytes = bytes - complete;
    memcpy(relay.prompt, text + complete, relay.prompt_bytes);
    relay.prompt_due = (off.local & ICANON) != 0 ? 0 : cairn_monotonic() + PROMPT_SECONDS;
}

/* Returns false once the program's side is closed. */
static bool pass_output(program *p, int master)
{
    char text[LINE_BYTES];

    for (int i = 0; i < READS_MAX; i++) {
        const ssize_t got = read(master, text, sizeof text);

        if (got <= 0) {
            return got < 0 && errno == EAGAIN;
        }
        const size_t skipped = skip_echo(p, text, (size_t)got);

        if (skipped < (size_t)got) {
            take_output(p, text + skipped, (size_t)got - skipped);
        }
    }
    return true;
}

/* ---------------------------------------------------------------- the keyboard */

static bool asks(program *p)
{
    choose_input(p, true);
    return p->input > 0 || cairn_question_is_open(p->masters[0], p->has_prompted);
}

static program *find_asker(void)
{
    for (size_t i = 0; i < relay.count; i++) {
        if (asks(&relay.programs[i])) {
            return &relay.programs[i];
        }
    }
    return NULL;
}

/* A terminal that has hung up has none. */
static bool has_keys(void)
{
    struct pollfd event = {.fd = relay.keyboard, .events = POLLIN};

    return poll(&event, 1, 0) > 0 && event.revents == POLLIN && is_in_foreground();
}

static void expect_echo(program *p, const char *keys, size_t bytes)
{
    p->echo_at = 0;
    p->echo_end = bytes < sizeof p->echo ? bytes : sizeof p->echo;
    memcpy(p->echo, keys, p->echo_end);
}

/* Returns whether the program is to get no keys from the user now. An old answer is shown only after
 * a prompt on /dev/tty, since one on a standard stream is left out as repeated output. */
static bool repeat_answer(program *p)
{
    cairn_answer given;
    const cairn_replay_step step = cairn_replay_offer(&p->replay, p->masters[p->input], &given);

    if (step == CAIRN_REPLAY_GAVE) {
        show_prompt();
        expect_echo(p, given.keys, p->has_prompted || p->input > 0 ? 0 : given.bytes);
        p->has_prompted = false;
    } else if (step == CAIRN_REPLAY_ASKS) {
        static const char text[] =
            "\r\ncairn: the job has rolled back, and asks again for what you typed without an echo\r\n";

        (void)tcflush(relay.keyboard, TCIFLUSH); /* those keys were meant for a later question */
        show(text, sizeof text - 1);
    }
    return step != CAIRN_REPLAY_HAS_NONE;
}

/* Passes on one line, since the next may be meant for standard input. */
static void answer(program *p)
{
    const int master = p->masters[p->input];
    char keys[LINE_BYTES];
    struct termios modes;
    const ssize_t got = read(relay.keyboard, keys, sizeof keys);

    if (got < 0 || tcgetattr(master, &modes) != 0) {
        return;
    }
    show_prompt();
    p->has_prompted = false;
    cairn_replay_pass(&p->replay, master, keys, (size_t)got);
    if ((modes.c_lflag & ECHO) != 0 && got > 0 && p->input == 0) {
        expect_echo(p, keys, (size_t)got);
        note_last_byte(keys[got - 1]);
    }
}

bool cairn_terminal_claims_keys(void)
{
    program *const asker = find_asker();

    if (asker != NULL && !repeat_answer(asker) && has_keys()) {
        answer(asker);
    }
    return asker != NULL;
}

/* ---------------------------------------------------------------- the programs */

static void accept_program(void)
{
    int socket = cairn_terminal_accept(relay.listener);
    program *const p = socket >= 0 ? CAIRN_APPEND(relay.programs, relay.count, relay.capacity) : NULL;

    if (p == NULL) {
        cairn_close(&socket);
        return;
    }
    *p = (program){.socket = socket, .masters = {-1, -1, -1, -1}, .replay.answers.fd = -1};
    watch(socket, EPOLLIN);
}

/* Returns false if the companion has gone without sending them. */
static bool receive_masters(program *p)
{
    int answers = -1;
    const int count = cairn_terminal_receive(p->socket, &answers, p->masters);

    if (count > 0) {
        cairn_answers_load(&p->replay.answers, answers);
        if ((cairn_terminal_state_of(p->masters[count - 1]).local_modes & EXTPROC) != 0) {
            p->typed = (size_t)count - 1;
            watch(p->masters[p->typed], EPOLLIN);
        }
        resize(p);
        watch(p->masters[0], EPOLLIN);
        (void)shutdown(p->socket, SHUT_RDWR);
        close_watched(&p->socket);
    }
    return count >= 0;
}

static void remove_program(program *p)
{
    if (has_own_modes(p->masters[p->input])) {
        cairn_terminal_release();
    }
    close_watched(&p->socket);
    cairn_answers_close(&p->replay.answers);
    for (size_t i = 0; i < CAIRN_TERMINAL_MASTERS; i++) {
        close_watched(&p->masters[i]);
    }
    *p = relay.programs[--relay.count];
}

static void serve_programs(void)
{
    for (size_t i = relay.count; i-- > 0;) {
        program *const p = &relay.programs[i];
        const bool is_alive = p->socket >= 0 ? receive_masters(p) : pass_output(p, p->masters[0]);

        if (p->typed > 0) {
            (void)pass_output(p, p->masters[p->typed]);
        }
        if (!is_alive) {
            remove_program(p);
        }
    }
}

/* ---------------------------------------------------------------- the interface */

/* With SIGTTIN blocked, a read that the shell has overtaken fails, and suspends nothing. */
static void open_terminal(void)
{
    sigset_t blocked;

    relay.keyboard = open("/dev/tty", O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (relay.keyboard < 0) {
        return;
    }
    relay.screen = open("/dev/tty", O_WRONLY | O_CLOEXEC);
    relay.events = epoll_create1(EPOLL_CLOEXEC);
    watch(relay.keyboard, EPOLLIN | EPOLLET);
    (void)sigemptyset(&blocked);
    (void)sigaddset(&blocked, SIGTTIN);
    (void)sigprocmask(SIG_BLOCK, &blocked, NULL);
}

void cairn_terminal_begin(const char *dir, cairn_console *console)
{
    relay.console = console;
    if (relay.keyboard < 0) {
        open_terminal();
    }
    /* This fails if the listener of an earlier launch has the same DIR, which then stays. */
    const int listener = relay.events >= 0 ? cairn_terminal_listen(dir) : -1;

    if (listener >= 0) {
        close_watched(&relay.listener);
        relay.listener = listener;
        watch(listener, EPOLLIN);
    }
}

void cairn_terminal_end(void)
{
    serve_programs();
    show_prompt();
    cairn_terminal_release();
}

int cairn_terminal_descriptor(void)
{
    return relay.events;
}

void cairn_terminal_serve(void)
{
    if (relay.events < 0) {
        return;
    }
    const bool has_event = epoll_wait(relay.events, &(struct epoll_event){0}, 1, 0) > 0;
    const double now = cairn_monotonic();

    follow_size();
    if (has_event) {
        accept_program();
        serve_programs();
    }
    follow_modes();
    for (size_t i = 0; i < relay.count; i++) {
        if (cairn_replay_is_pending(&relay.programs[i].replay) && asks(&relay.programs[i])) {
            (void)repeat_answer(&relay.programs[i]);
        }
    }
    if (now >= relay.prompt_due) {
        show_prompt();
    }
    if ((has_event || now >= relay.retry_at) && has_keys()) {
        relay.retry_at = cairn_terminal_claims_keys() ? now : now + RETRY_SECONDS;
    }
}

void cairn_terminal_release(void)
{
    cairn_modes_abandon(relay.keyboard);
}
