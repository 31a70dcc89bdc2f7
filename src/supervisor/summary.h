/* The supervisor's last lines, which say how the run has ended and how to resume it. */
#ifndef CAIRN_SUPERVISOR_SUMMARY_H
#define CAIRN_SUPERVISOR_SUMMARY_H

#include "supervisor/monitor/evidence.h"
#include "supervisor/record.h"

/* A launch that ended in a way that called for a restart. */
typedef struct cairn_failed_launch {
    uint32_t number;
    uint64_t snapshot; /* the newest one afterwards; 0: none */
    cairn_verdict verdict;
} cairn_failed_launch;

void cairn_summary_done(const cairn_run *run, const cairn_evidence *evidence, double seconds, uint32_t restarts);
/* `failure` is what has happened instead of a last snapshot, or NULL. */
void cairn_summary_stopped(const cairn_run *run, const cairn_shutdown *shutdown, const char *failure);
void cairn_summary_failed(const cairn_run *run, const cairn_evidence *evidence, const char *failure);
void cairn_summary_gave_up(const cairn_run *run, const cairn_failed_launch *launches, uint32_t count);

#endif
