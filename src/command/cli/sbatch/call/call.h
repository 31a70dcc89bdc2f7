/* One call of `cairn sbatch` or `cairn qsub`, and its steps. Each returns CONTINUE or the command's exit
 * status. */
#ifndef CAIRN_CLI_SBATCH_CALL_H
#define CAIRN_CLI_SBATCH_CALL_H

#include "command/cli/common.h"
#include "command/cli/run/remember.h"
#include "command/cli/sbatch/contents.h"
#include "command/cli/sbatch/request.h"
#include "command/cli/sbatch/submitter.h"

#include <stdio.h>

#define CONTINUE    RUN_CONTINUE
#define REFUSE(...) cairn_cli_usage_error(submitter()->command, __VA_ARGS__)

typedef struct call {
    const cairn_usage *usage;
    const qsub_syntax *syntax;   /* NULL for sbatch */
    const char *const *operands; /* the script and its arguments */
    batch_request line, variables, directives;
    cairn_strings seen; /* of all three, by sbatch's precedence */
    batch_submission submission;
    batch_state state;   /* of the run that is resumed */
    batch_queued queued; /* what DIR is told of this command */
    cairn_strings words; /* for the command, in this job only */
    bool resumes;
    bool stands_in; /* for sbatch itself (stand_in.h) */
} call;

static inline int call_fail(const char *subject, const char *why)
{
    fprintf(stderr, "cairn: %s: %s%s%s\n", submitter()->command, subject, subject[0] != '\0' ? ": " : "", why);
    return CAIRN_EXIT_FAILURE;
}

/* --- script.c --- */
int call_get_script(call *c);

/* --- resume.c --- */
int call_recall_script(call *c);
int call_follow_repeated_line(call *c);

/* --- options.c --- */
int call_merge_requests(call *c);
int call_choose_requeue(call *c);
int call_read_own_options(call *c);
int call_imply_paused_clock(call *c);
int call_check_own_options(call *c);
int call_read_withheld(call *c);
int call_add_first_words(call *c);
int call_complete(call *c);

/* --- send.c --- */
int call_submit(call *c);

#endif
