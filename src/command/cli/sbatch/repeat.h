/* The same line continues the run, also if it submits a job. A line is the script's path, its
 * arguments, the batch system's options and the user's variables. It resumes a run of an equal line
 * that has saved work and no job, unless the script has ended by itself. Every other submission is
 * a new job, as it is without Cairn. */
#ifndef CAIRN_CLI_SBATCH_REPEAT_H
#define CAIRN_CLI_SBATCH_REPEAT_H

#include "command/cli/sbatch/request.h"
#include "command/cli/sbatch/submission.h"

/* Sets the fields of `line` that describe this command. `seen` has the options from all sources. */
void repeat_describe(batch_queued *line, const batch_submission *submission, const cairn_strings *seen);

/* Looks in the submission's DIR, or else in those below `parent`. Sets `dir` to that of the run or
 * array that the line resumes, or to "". Returns RUN_CONTINUE, or the exit status of a refusal.
 * With --start-over it finds none, and unless `is_test`, the line never finds those runs again.
 * The submission gets the stopped runs of other lines, whose files its job must not overwrite. */
int repeat_find(const batch_queued *line, batch_submission *submission, const char *parent, bool is_test,
                char dir[CAIRN_PATH_BYTES]);

#endif
