/* The launcher's standard output has the ranks' notices (rundir/output.h), and what a wrapper of a
 * program with named state prints. The program's own output goes through DIR. So that all appears
 * once and in order, a wrapper's text is shown
 *
 *   - at once if it precedes the program, but only in the launch that begins the output;
 *   - after the program's output if it follows the program's start, and only if the run ends there.
 *
 * Any other text goes to standard error. */
#ifndef CAIRN_SUPERVISOR_OUTPUT_WRAPPER_H
#define CAIRN_SUPERVISOR_OUTPUT_WRAPPER_H

#include "command/supervisor/console.h"
#include "foundation/base/pack.h"

typedef struct cairn_wrapper_output {
    cairn_console *console;
    bool shows_beginning; /* this launch begins the output */
    bool has_joined;      /* the program has started in this launch */
    cairn_pack ending;    /* what has come since */
    char line[512];
    size_t line_bytes;
} cairn_wrapper_output;

/* Takes one byte. If that completes a notice, returns the text after CAIRN_OUTPUT_NOTICE, which is
 * valid until the next call. Otherwise returns NULL. */
const char *cairn_wrapper_take(cairn_wrapper_output *w, char byte);
/* Call it when a launch has ended, and the program's output has been shown. */
cairn_status cairn_wrapper_end_launch(cairn_wrapper_output *w, bool has_run_ended, cairn_error *error);

#endif
