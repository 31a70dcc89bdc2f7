/* A run that make, ninja or Snakemake has started. These tools delete the outputs of a command that
 * is interrupted, and make takes an output that remains for complete. The ranks' side is in
 * transparent/companion/build_tool.h. */
#ifndef CAIRN_SUPERVISOR_BUILD_TOOL_H
#define CAIRN_SUPERVISOR_BUILD_TOOL_H

#include "command/supervisor/console.h"

/* Looks at the ancestors of the process that the user has started, so it precedes any fork. Without
 * this call, the others do nothing. */
void cairn_build_tool_find(void);

/* Tells the ranks of the tool, before they are asked for the last snapshot. The mark is empty unless
 * make may have got the signal too, and may thus be deleting its target. `signal` may be 0. */
void cairn_build_tool_note_stop(const char *dir, int signal);

/* The supervisor ends. `is_own`: its exit status is the job's. Options cannot be typed into a build
 * file, so this also tells how to follow an error that has advised --start-over. */
void cairn_build_tool_note_end(cairn_console *console, const char *dir, int status, bool is_own);

/* make deletes the target of a command that has died of a signal, and keeps that of one that exits.
 * So if make is the parent, this returns only if the status is 0, or the job has exited with it.
 * A shell between the two gets the signal instead, if it would only pass the failure on. */
void cairn_build_tool_exit(int status);

#endif
