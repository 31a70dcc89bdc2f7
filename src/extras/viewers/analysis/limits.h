/* Why a traced run is no faster: how long its processes waited, how unequal their work was, and how
 * long only one of them had something to do. A pure core. */
#ifndef CAIRN_TRACE_LIMITS_H
#define CAIRN_TRACE_LIMITS_H

#include "extras/viewers/analysis/past.h"

typedef struct cairn_limits {
    uint32_t processes;
    double seconds; /* from when the first process joined to the last event */
    double busy;    /* in which a process did not wait: the mean of all, */
    double busiest; /* and the most of one                               */
    double alone;   /* in which all but one waited; 0 with one process   */
} cairn_limits;

/* Of the newest incarnation of each process. false: no memory, or no time has passed. */
bool cairn_past_limits(const cairn_past *h, cairn_limits *limits);

#endif
