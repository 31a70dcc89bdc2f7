/* The job's standard output and standard error, which the batch system opens for appending. */
#ifndef CAIRN_CLI_SBATCH_JOB_LOG_H
#define CAIRN_CLI_SBATCH_JOB_LOG_H

#include "command/cli/sbatch/fields.h"

/* Call it first. Tells this process and its supervisor whether the logs are this job's alone: their
 * names have its id, or it is no task of an array and has not asked to append. */
void job_log_declare(const batch_submission *submission);
/* At the first start of the job in `dir`: empties them if plain sbatch would have, unless something
 * has written to them since the submission. */
void job_log_truncate(const batch_submission *submission, const char *dir);
/* At a later one: if Slurm has opened other files than the state names, as for a name with %N,
 * puts those of the state in their place. */
void job_log_continue(const batch_submission *submission, const batch_state *state);
/* When the script begins again: empties them if plain sbatch would, unless other jobs share
 * them. */
void job_log_begin_again(const batch_submission *submission);
/* At a later start: removes the lines with which Slurm has announced the end of job `id`
 * (supervisor/output/notices.h). */
void job_log_remove_notice(const char *id);
/* Where the system replaces a log by this job's at its end: puts the present contents before this
 * job's messages. */
void job_log_keep_earlier(void);
/* Notes the paths of the standard streams in the state. */
void job_log_note_paths(batch_state *state);

#endif
