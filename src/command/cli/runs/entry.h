/* What `cairn ls`, `rm` and `tail` know of a run, or of a batch job that has not begun one. */
#ifndef CAIRN_CLI_RUNS_ENTRY_H
#define CAIRN_CLI_RUNS_ENTRY_H

#include "command/scheduler/job.h"
#include "foundation/base/string_list.h"

typedef struct runs_entry {
    const char *dir;   /* borrowed */
    const char *state; /* one of cairn_run_state_names, "queued", "unstarted" or "unknown" */
    bool is_active;    /* it is running or queued */
    bool is_finished;
    bool is_job_unknown; /* it may be queued, but the batch system does not respond */
    cairn_strings command;
    char job[CAIRN_JOB_ID_BYTES]; /* "": none */
    uint64_t snapshot;            /* the newest; 0: none */
    double started;               /* or submitted, in seconds since 1970 */
    cairn_error error;            /* why the state is unknown */
} runs_entry;

/* Whether Cairn has made this the directory of a run, of a batch job or of an array. */
bool runs_is_dir(const char *dir);
/* The caller frees the command. */
runs_entry runs_entry_read(const char *dir);
/* The space that Cairn's files in DIR take. A file with several links counts by its share. */
uint64_t runs_disk_bytes(const char *dir);

/* Adds the DIRs here: those in the working directory and in its .cairn, and CAIRN_DIR. With
 * `is_all` it adds those of the index too. Each comes once, and an array's before those of its tasks. */
void runs_find(cairn_strings *dirs, bool is_all);
/* Adds the DIRs of an array's tasks. */
void runs_find_tasks(cairn_strings *dirs, const char *array);

#endif
