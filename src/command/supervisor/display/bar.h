/* The progress bar on the last line of a terminal (console.h erases it before all other output).
 *
 * A step has no terminal. It sends its bar through the pipe of its notices, as a line that begins
 * with a carriage return, and the script's supervisor shows that in place of its own. A note
 * that is meant only for a terminal takes the same way, and begins with a tab. */
#ifndef CAIRN_SUPERVISOR_DISPLAY_BAR_H
#define CAIRN_SUPERVISOR_DISPLAY_BAR_H

#include "command/supervisor/console.h"

/* Shows the bar at `fraction` with a text, or with "" removes it. Nothing is drawn unless standard
 * error is a terminal, this process is in its foreground, and the job's last line is complete. */
void cairn_bar_show(cairn_console *console, double fraction, const char *text);
/* Prints a note of at most 200 bytes, but only if the run's standard error is a terminal. */
void cairn_bar_note(cairn_console *console, const char *text);
/* Takes whole lines from the steps. It shows their bars and such notes unless `is_quiet`, and logs and
 * prints the others. */
void cairn_bar_take_notices(cairn_console *console, bool is_quiet, const char *data, size_t bytes);

#endif
