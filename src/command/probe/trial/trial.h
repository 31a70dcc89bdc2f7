/* What the two files of the trial share. findings.c is only in the plain MPI program. */
#ifndef CAIRN_PROBE_TRIAL_H
#define CAIRN_PROBE_TRIAL_H

#include <cairn/status.h>
#include <stdio.h>
#include <stdlib.h>

static inline _Noreturn void trial_fail(const char *what, const char *why)
{
    (void)fprintf(stderr, "cairn-trial: %s: %s\n", what, why);
    exit(CAIRN_EXIT_JOB_USAGE); /* which is never restarted */
}

/* --- findings.c --- */
/* Starts a thread that must outlast the restore. */
void trial_start_thread(void);
/* Prints TRIAL_FOUND (site/protocol.h). Collective, after the restore. */
void trial_report(double seconds);

#endif
