/* Connects the user's terminal with the pseudo-terminals of the programs on this host: its size,
 * and the output, the modes and the input of /dev/tty (docs/internals/terminal.md). Only the answers
 * are kept in DIR. A process has one terminal and so one relay, which lasts as long as the
 * process. Without a terminal these functions do nothing. */
#ifndef CAIRN_SUPERVISOR_TERMINAL_RELAY_H
#define CAIRN_SUPERVISOR_TERMINAL_RELAY_H

#include "command/supervisor/console.h"

/* Call these before and after each launch. */
void cairn_terminal_begin(const char *dir, cairn_console *console);
void cairn_terminal_end(void);

/* A descriptor that is readable when there is work, or -1. */
int cairn_terminal_descriptor(void);
/* Call it after each wait and at least every tick. It must precede the job's output, so that the
 * echo is off before a prompt for a password appears. */
void cairn_terminal_serve(void);
/* Whether what is typed now is meant for a program's /dev/tty, and so is no standard input. */
bool cairn_terminal_claims_keys(void);
/* Restores the user's modes until the next cairn_terminal_serve. */
void cairn_terminal_release(void);

#endif
