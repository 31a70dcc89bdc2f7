/* `--url`: what list and stop do, asked of a `cairn serve` elsewhere. */
#ifndef CAIRN_CLI_REMOTE_H
#define CAIRN_CLI_REMOTE_H

#include "protocols/snapshot/store/store.h"

#include <stdbool.h>

typedef struct cli_remote_snapshots {
    cairn_entry *entries;
    cairn_commit *commits; /* of the entries, without what they say of parts */
    size_t count;
    bool finished; /* the run is */
} cli_remote_snapshots;

/* Both return the exit status. The caller frees both arrays, also after a failure. */
int cairn_cli_snapshots_remote(const char *url, cli_remote_snapshots *out);
/* timeout <= 0: do not wait for the end. */
int cairn_cli_stop_remote(const char *url, double timeout);

#endif
