/* The text of `cairn status`. */
#ifndef CAIRN_CLI_STATUS_H
#define CAIRN_CLI_STATUS_H

#include "command/client/run_status.h"
#include "foundation/base/pack.h"

typedef struct cli_run {
    const char *dir;
    cairn_error error;
    cairn_run_status status; /* unless there is an error */
} cli_run;

/* Describes one run. Without `is_full`, only its last failures are listed. */
void cairn_cli_status_report(const cairn_run_status *status, bool is_full, cairn_pack *out);
/* A line for each run. */
void cairn_cli_status_table(const cli_run *runs, size_t count, cairn_pack *out);
/* Prints the ranks' stacks, and returns the exit status. Without `is_full`, they fit a screen. */
int cairn_cli_status_stacks(const char *dir, double timeout, bool is_json, bool is_full);

#endif
