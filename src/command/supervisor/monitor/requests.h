/* The supervisor's requests to the ranks of a launch. They go through a file
 * (rundir/requests/run_request.h), which works on every host and under every launcher. A signal
 * would not: the program may have its own handler, and a shell script around it would be killed.
 *
 * The requests of `cairn snapshot` are passed on likewise (rundir/requests/snapshot_request.h). */
#ifndef CAIRN_SUPERVISOR_MONITOR_REQUESTS_H
#define CAIRN_SUPERVISOR_MONITOR_REQUESTS_H

#include "command/supervisor/console.h"
#include "command/supervisor/monitor/evidence.h"
#include "command/supervisor/monitor/verdict.h"
#include "foundation/rundir/requests/run_request.h"

typedef enum cairn_request_kind {
    CAIRN_REQUEST_NOTHING, /* creates the files, before the ranks start */
    CAIRN_REQUEST_SNAPSHOT,
    CAIRN_REQUEST_STACKS,
    CAIRN_REQUEST_STOP,       /* after a last snapshot */
    CAIRN_REQUEST_SAVED_STOP, /* the same, but never without it; only for companions */
    CAIRN_REQUEST_GO_ON,      /* withdraws either */
    CAIRN_REQUEST_STATES      /* of the ranks that are in a deadlock */
} cairn_request_kind;

/* Set `dir`, `console` and the launch of `sent`, and leave the rest zero. */
typedef struct cairn_requests {
    const char *dir;
    cairn_console *console;
    cairn_run_request sent; /* so far */

    /* The requests of `cairn snapshot` that are being served. Later ones wait in DIR. */
    uint64_t *waiting;
    size_t waiting_count;
    uint32_t awaited; /* sent.snapshots after they were passed on; 0: they have not been */
} cairn_requests;

/* After a failure prints a warning and returns false. */
bool cairn_requests_send(cairn_requests *requests, cairn_request_kind kind);

/* Serves `cairn snapshot` and `cairn status --stacks`. Call it on every tick, with `is_prompted` if
 * a request may have come. `recorded` is the newest snapshot among the run's events. */
void cairn_requests_serve(cairn_requests *requests, const cairn_evidence *evidence, uint64_t recorded,
                          bool is_prompted);
/* Replies to those that still wait when the launch has ended. */
void cairn_requests_close(cairn_requests *requests, const cairn_evidence *evidence, const cairn_verdict *verdict);

#endif
