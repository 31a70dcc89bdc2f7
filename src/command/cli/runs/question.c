/* The answer is read from the controlling terminal, since standard input is the program's. */
#include "command/cli/runs/question.h"

#include "foundation/os/file.h"

#include <ctype.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

/* Returns the first letter of a line in lower case, or 0. What follows the line stays unread. */
static int read_answer(int terminal)
{
    int answer = 0;
    unsigned char typed = 0;

    while (read(terminal, &typed, 1) == 1 && typed != '\n' && typed != '\r') {
        if (answer == 0 && !isspace(typed)) {
            answer = tolower(typed);
        }
    }
    if (typed != '\n') { /* the terminal has echoed none */
        fprintf(stderr, "\n");
    }
    return answer;
}

cairn_likeness runs_ask(const char *dir, const char *difference, bool offers_new)
{
    /* This fails if the messages go elsewhere than to the controlling terminal. */
    const bool is_in_foreground = tcgetpgrp(STDERR_FILENO) == getpgrp();
    int terminal = is_in_foreground ? open("/dev/tty", O_RDONLY | O_CLOEXEC) : -1;

    if (terminal < 0) {
        return RUNS_DOUBTFUL;
    }
    fprintf(stderr, "cairn: the stopped run in %s differs from this command in %s.\ncairn: %s ", dir, difference,
            offers_new ? "Resume it, start a new run beside it, or quit? [r/n/Q]" : "Resume it, or quit? [r/Q]");
    const int answer = read_answer(terminal);

    cairn_close(&terminal);
    if (answer == 'r') {
        return RUNS_ALIKE;
    }
    return answer == 'n' && offers_new ? RUNS_OTHER : RUNS_DOUBTFUL;
}
