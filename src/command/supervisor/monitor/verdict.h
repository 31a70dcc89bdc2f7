/* What a launch has come to, and so what the supervisor does next. */
#ifndef CAIRN_SUPERVISOR_MONITOR_VERDICT_H
#define CAIRN_SUPERVISOR_MONITOR_VERDICT_H

#include <cairn/status.h>
#include <stdbool.h>

typedef enum cairn_outcome {
    CAIRN_OUTCOME_NONE,      /* the launch continues */
    CAIRN_OUTCOME_LINGERING, /* only the launcher is left; the ranks' own reports will decide */
    CAIRN_OUTCOME_DONE,
    CAIRN_OUTCOME_STOPPED, /* on request; the run can be resumed */
    CAIRN_OUTCOME_FAILED,  /* a relaunch would fail in the same way */
    CAIRN_OUTCOME_ENDED,   /* a rank has ended the run with a failure (rundir/ending.h) */
    CAIRN_OUTCOME_RESTART
} cairn_outcome;

typedef struct cairn_verdict {
    cairn_outcome outcome;
    int exit_status;        /* of CAIRN_OUTCOME_FAILED and CAIRN_OUTCOME_ENDED */
    bool is_own;            /* the program has failed, and not Cairn; only where output rolls back */
    bool is_of_output;      /* the supervisor cannot write it, which is no failure of the job */
    bool is_requested;      /* a script has ended its step */
    bool has_crashed_twice; /* CAIRN_OUTCOME_RESTART: from one snapshot, within this launch */
    /* What has happened, such as "rank 2 was killed (signal 9)". Empty after an ordinary end. */
    char text[700];
} cairn_verdict;

#define CAIRN_VERDICT(kind) ((cairn_verdict){.outcome = CAIRN_OUTCOME_##kind})

cairn_verdict cairn_verdict_failed(int exit_status, const char *format, ...) CAIRN_PRINTF(2, 3);
cairn_verdict cairn_verdict_restart(const char *format, ...) CAIRN_PRINTF(1, 2);

#endif
