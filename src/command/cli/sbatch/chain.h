/* A run whose job cannot be requeued is a chain of jobs. Each link submits its successor when it
 * starts, so that the run continues even if the link's nodes are lost, and the user's dependent
 * jobs wait for that successor. The last link takes them back, and cancels it. */
#ifndef CAIRN_CLI_SBATCH_CHAIN_H
#define CAIRN_CLI_SBATCH_CHAIN_H

#include "command/cli/sbatch/submission.h"

/* Submits the successor, and sets `next` in the state. Its errors go to DIR's log. */
bool chain_extend(const char *dir, const batch_submission *submission, batch_state *state);
/* Whether the run has had this id. */
bool chain_has_link(const batch_state *state, const char *id);
/* Makes the user's jobs that depend on any link wait for `next`. */
void chain_hand_over(const char *dir, const batch_state *state);
/* The exit status of a job that has left the run to another. */
int chain_status_of_link(void);
/* Makes them wait for `job` again, and cancels `next`. */
void chain_end(const char *dir, const batch_state *state);

/* The newest job of the run in DIR, which may not have started. Returns false if there is none. */
bool chain_current_job(const char *dir, char id[CAIRN_JOB_ID_BYTES]);
/* Whether this is the directory of an array. */
bool chain_is_array(const char *dir);
/* If so, adds the DIRs of its tasks that have begun. Returns whether there are any. */
bool chain_list_tasks(const char *dir, cairn_strings *tasks);
/* Writes a value of --dependency with the current job for each earlier one of a run. Returns false
 * if there is nothing to change. */
bool chain_translate(const char *list, cairn_pack *result);

/* Waits for the end of the run in `dir`, or of all those of an array, that job `id` has begun.
 * Returns the highest exit status. With `cancels`, SIGINT and SIGTERM cancel the jobs, as in
 * qsub. */
int chain_wait(const char *dir, const char *id, bool cancels);
/* The body of the job that stands for a whole array, whose tasks are chains, in dependencies. */
int chain_gate(const char *array_dir, const char *array);

#endif
