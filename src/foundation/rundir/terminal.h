/* How a companion hands its program's pseudo-terminals to the supervisor that has the user's
 * terminal, and what a snapshot keeps of them (docs/internals/terminal.md). Both processes must be
 * on one host, and each makes sure that the other is the same user's. */
#ifndef CAIRN_RUNDIR_TERMINAL_H
#define CAIRN_RUNDIR_TERMINAL_H

#include "foundation/base/pack.h"

/* The masters of /dev/tty, which comes first, and of the standard streams. That of standard input
 * has the mode EXTPROC. */
#define CAIRN_TERMINAL_MASTERS 4

/* These three return a socket that does not block, or -1. */
int cairn_terminal_listen(const char *dir);
int cairn_terminal_accept(int listener);
int cairn_terminal_connect(const char *dir);

/* Sends the file of the program's answers (answers.h) and the masters. Then gives the supervisor a
 * moment to set their size and close the socket. */
bool cairn_terminal_send(int socket, int answers, const int *masters, size_t count);
/* Returns the number of masters, which is 0 if none has arrived yet, or -1 if none will. */
int cairn_terminal_receive(int socket, int *answers, int masters[static CAIRN_TERMINAL_MASTERS]);

/* Whether a process is blocked in a read of the terminal. */
bool cairn_terminal_has_reader(int master);
/* The number of bytes that a process could read from it now. */
size_t cairn_terminal_unread(int master);
/* Whether it is set to read lines without an echo. */
bool cairn_terminal_wants_secret(int master);

typedef struct cairn_terminal_state {
    uint32_t rows, columns;
    uint32_t input_modes, output_modes, local_modes; /* as in struct termios */
    uint32_t min_bytes, timeout;                     /* VMIN and VTIME */
} cairn_terminal_state;

cairn_terminal_state cairn_terminal_state_of(int terminal);
/* Sets the modes, but not the size. */
void cairn_terminal_state_apply(const cairn_terminal_state *state, int terminal);
void cairn_terminal_state_pack(cairn_pack *pack, cairn_terminal_state state);
cairn_terminal_state cairn_terminal_state_unpack(cairn_unpack *unpack);

#endif
