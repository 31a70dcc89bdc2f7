/* Processes that the server waits for, in a thread of work.c's. */
#ifndef CAIRN_SERVE_PROCESS_H
#define CAIRN_SERVE_PROCESS_H

#include "os/durable.h"

#include <stdbool.h>

/* Run a program with these files as its output and errors. Its exit status, 128 and the signal that
 * ended it, or -1: it could not be started. */
int serve_process(const char *path, char *const *arguments, int out, int err);

/* The path of the command `cairn`, also after another version has taken its place. false: nobody knows. */
bool serve_command(char path[CAIRN_PATH_BYTES]);

#endif
