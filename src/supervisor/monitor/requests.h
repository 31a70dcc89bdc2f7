/* The supervisor's requests to the ranks of a launch. They go through a file
 * (rundir/run_request.h), which works on every host and under every launcher. A signal would not:
 * the program may have its own handler, and a shell script around it would be killed. */
#ifndef CAIRN_SUPERVISOR_MONITOR_REQUESTS_H
#define CAIRN_SUPERVISOR_MONITOR_REQUESTS_H

#include "rundir/run_request.h"
#include "supervisor/console.h"

typedef enum cairn_request_kind {
    CAIRN_REQUEST_NOTHING, /* creates the file, before the ranks start */
    CAIRN_REQUEST_SNAPSHOT,
    CAIRN_REQUEST_STOP,  /* after a last snapshot */
    CAIRN_REQUEST_STATES /* of the ranks that are in a deadlock */
} cairn_request_kind;

typedef struct cairn_requests {
    const char *dir;
    cairn_console *console;
    cairn_run_request sent; /* so far; set its launch, and leave the rest zero */
} cairn_requests;

/* After a failure prints a warning and returns false. */
bool cairn_requests_send(cairn_requests *requests, cairn_request_kind kind);

#endif
