#include "command/supervisor/display/bar.h"

#include "foundation/base/parse.h"
#include "foundation/os/file.h"
#include "foundation/os/time.h"

#include <math.h>
#include <poll.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#define WIDTH_MAX    24
#define WIDTH_MIN    6
#define WIDTH_SHARE  6 /* of the terminal's columns */
#define FRAME_BYTES  3 /* the brackets and a space */
#define LINE_BYTES   256
#define STEP_SECONDS 2.0 /* a step that has not renewed its bar for so long may have been killed */

static bool is_in_background(int terminal)
{
    const pid_t foreground = tcgetpgrp(terminal);

    return foreground > 0 && foreground != getpgrp();
}

/* The bar must fit the terminal: a line that wraps cannot be erased. */
static void draw(cairn_console *console, double fraction, const char *text)
{
    char line[LINE_BYTES];
    char bar[WIDTH_MAX];
    struct winsize size;

    if (text[0] == '\0') {
        cairn_console_erase_bar(console);
        return;
    }
    if (!console->is_terminal || cairn_console_is_mid_line(console) || is_in_background(console->err)) {
        return;
    }
    const int columns = ioctl(console->err, TIOCGWINSZ, &size) == 0 && size.ws_col > 1 ? size.ws_col : 80;
    const int spare = columns - 1 - (int)strlen(text) - FRAME_BYTES;
    const int usual = columns / WIDTH_SHARE < WIDTH_MAX ? columns / WIDTH_SHARE : WIDTH_MAX;
    const int width = spare < usual ? spare : usual;

    if (width < WIDTH_MIN) {
        (void)snprintf(line, sizeof line, "%.*s", columns - 1, text);
    } else {
        memset(bar, '.', sizeof bar);
        memset(bar, '#', (size_t)(fmin(fmax(fraction, 0), 1) * width));
        (void)snprintf(line, sizeof line, "[%.*s] %s", width, bar, text);
    }
    cairn_console_show_bar(console, line);
}

/* The script's supervisor may be suspended, and a bar is not worth waiting for it. */
static void send_to_script(cairn_console *console, double fraction, const char *text)
{
    struct pollfd notices = {.fd = console->diversion.user, .events = POLLOUT};
    char line[LINE_BYTES];

    if ((text[0] != '\0' || console->diversion.has_sent_bar) && poll(&notices, 1, 0) > 0) {
        (void)snprintf(line, sizeof line, "\r%u %u %.200s\n", console->diversion.step,
                       (unsigned)(fmax(fraction, 0) * 100), text);
        (void)cairn_write_all(notices.fd, line, strlen(line));
        console->diversion.has_sent_bar = text[0] != '\0';
    }
}

static bool is_taken_by_step(const cairn_console *console)
{
    return console->bar_step > 0 && cairn_monotonic() - console->bar_step_at < STEP_SECONDS;
}

void cairn_bar_show(cairn_console *console, double fraction, const char *text)
{
    if (console->diversion.step > 0) {
        send_to_script(console, fraction, text);
    } else if (!is_taken_by_step(console)) {
        draw(console, fraction, text);
    }
}

void cairn_bar_note(cairn_console *console, const char *text)
{
    char line[LINE_BYTES];

    if (console->diversion.step > 0) {
        (void)snprintf(line, sizeof line, "\tstep %u: %.200s\n", console->diversion.step, text);
        (void)cairn_write_all(console->diversion.user, line, strlen(line));
    } else if (console->is_terminal) {
        cairn_console_print(console, CAIRN_NOTE, "%s", text);
    }
}

static void take_note(cairn_console *console, const char *data, size_t bytes)
{
    char line[LINE_BYTES];

    (void)snprintf(line, sizeof line, "%.*s", (int)bytes, data);
    line[strcspn(line, "\n")] = '\0';
    cairn_bar_note(console, line + strlen("\t"));
}

/* Of several steps, the first keeps the bar until it is done. */
static void take_bar(cairn_console *console, const char *data, size_t bytes)
{
    char line[LINE_BYTES];
    char text[LINE_BYTES] = "";
    const char *at = line;
    uint32_t step = 0;
    uint32_t percent = 0;

    (void)snprintf(line, sizeof line, "%.*s", (int)bytes, data);
    line[strcspn(line, "\n")] = '\0';
    if (!cairn_take_text(&at, "\r") || !cairn_take_u32(&at, &step) || !cairn_take_text(&at, " ") ||
        !cairn_take_u32(&at, &percent) || !cairn_take_text(&at, " ") ||
        (is_taken_by_step(console) && console->bar_step != step)) {
        return;
    }
    if (at[0] != '\0') {
        (void)snprintf(text, sizeof text, "step %u: %.200s", step, at);
    }
    console->bar_step = at[0] != '\0' ? step : 0;
    console->bar_step_at = cairn_monotonic();
    draw(console, percent / 100.0, text);
}

void cairn_bar_take_notices(cairn_console *console, bool is_quiet, const char *data, size_t bytes)
{
    for (size_t length; bytes > 0; data += length, bytes -= length) {
        const char *const newline = memchr(data, '\n', bytes);

        length = newline != NULL ? (size_t)(newline + 1 - data) : bytes;
        if (data[0] != '\r' && data[0] != '\t') {
            cairn_console_log(console, data, length);
            cairn_console_tell_user(console, data, length);
        } else if (!is_quiet && data[0] == '\t') {
            take_note(console, data, length);
        } else if (!is_quiet) {
            take_bar(console, data, length);
        }
    }
}
