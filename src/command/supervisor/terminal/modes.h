/* The modes of the user's terminal, while a program asks for a password or for single keys. */
#ifndef CAIRN_SUPERVISOR_TERMINAL_MODES_H
#define CAIRN_SUPERVISOR_TERMINAL_MODES_H

#include <termios.h>

/* The modes that programs have switched off. ISIG is never among them, so that Ctrl-C and Ctrl-Z
 * always reach the supervisor. */
typedef struct cairn_modes_off {
    tcflag_t input, local;
} cairn_modes_off;

/* Adds those of a program's pseudo-terminal. */
void cairn_modes_collect(cairn_modes_off *off, int master);
/* Gives the terminal the user's modes without these. Call it only in the terminal's foreground. */
void cairn_modes_follow(int terminal, cairn_modes_off off);
/* Gives it the user's modes again, unless somebody else has set others meanwhile, and discards a
 * password that was typed in part. The same happens if this process is killed. */
void cairn_modes_abandon(int terminal);

#endif
