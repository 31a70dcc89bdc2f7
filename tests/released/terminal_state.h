/* What version 2 of a companion's state "streams" adds to version 1 (rundir/terminal.h). This is a
 * terminal of 30 rows and 100 columns, at a prompt for a password. */
#ifndef CAIRN_TESTS_RELEASED_TERMINAL_STATE_H
#define CAIRN_TESTS_RELEASED_TERMINAL_STATE_H

#define RELEASED_TERMINAL_STATE "\x1e\0\0\0\x64\0\0\0\0\x05\0\0\x04\0\0\0\x33\x8a\0\0\x01\0\0\0\0\0\0\0"

#endif
