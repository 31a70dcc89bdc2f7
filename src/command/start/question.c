/* The answer is read from the controlling terminal, since standard input is the program's. */
#include "command/start/question.h"

#include "foundation/base/array.h"
#include "foundation/os/file.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/signalfd.h>
#include <unistd.h>

/* A supervisor blocks the signals that end it. They end the wait, and stay pending. */
static bool await_line(int terminal)
{
    sigset_t ending;

    (void)sigemptyset(&ending);
    (void)sigaddset(&ending, SIGINT);
    (void)sigaddset(&ending, SIGTERM);
    struct pollfd events[] = {{.fd = terminal, .events = POLLIN},
                              {.fd = signalfd(-1, &ending, SFD_CLOEXEC), .events = POLLIN}};

    (void)TEMP_FAILURE_RETRY(poll(events, CAIRN_COUNT_OF(events), -1));
    cairn_close(&events[1].fd);
    return events[0].revents != 0;
}

/* What follows the line stays unread. */
static int read_answer(int terminal)
{
    int answer = 0;
    unsigned char typed = 0;

    while (await_line(terminal) && read(terminal, &typed, 1) == 1 && typed != '\n' && typed != '\r') {
        if (answer == 0 && !isspace(typed)) {
            answer = tolower(typed);
        }
    }
    if (typed != '\n') { /* the terminal has echoed none */
        fprintf(stderr, "\n");
    }
    return answer;
}

int cairn_start_ask(const char *format, ...)
{
    /* This fails if the messages go elsewhere than to the controlling terminal. */
    const bool is_in_foreground = tcgetpgrp(STDERR_FILENO) == getpgrp();
    int terminal = is_in_foreground ? open("/dev/tty", O_RDONLY | O_CLOEXEC) : -1;
    va_list arguments;

    if (terminal < 0) {
        return 0;
    }
    va_start(arguments, format);
    (void)vfprintf(stderr, format, arguments);
    va_end(arguments);
    const int answer = read_answer(terminal);

    cairn_close(&terminal);
    return answer;
}
