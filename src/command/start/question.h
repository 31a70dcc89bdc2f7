/* Asks the user what Cairn cannot tell by itself, before a job starts. */
#ifndef CAIRN_START_QUESTION_H
#define CAIRN_START_QUESTION_H

#include <cairn/status.h>

/* Prints the question on the terminal, and returns the first letter of the answer in lower case. It
 * returns 0 if there is no answer, or nobody to ask. */
int cairn_start_ask(const char *format, ...) CAIRN_PRINTF(1, 2);

#endif
