/* One keyboard serves a program's standard input and its /dev/tty. This tells which is meant. */
#ifndef CAIRN_SUPERVISOR_TERMINAL_QUESTION_H
#define CAIRN_SUPERVISOR_TERMINAL_QUESTION_H

#include <stdbool.h>

/* Whether a process expects input on this pseudo-terminal. `has_prompted`: something has been
 * written to it since the last answer. */
bool cairn_question_is_open(int master, bool has_prompted);

#endif
