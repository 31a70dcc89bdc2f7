/* The request of `cairn status --stacks`, from any host, and the ranks' replies.
 *
 *   requester    creates the empty file RUNDIR_STACKS_REQUEST
 *   supervisor   removes it, and counts it in RUNDIR_REQUEST (run_request.h)
 *   each rank    records its wait if it has one (blocked.h), and then overwrites its RUNDIR_STACK
 *
 * A reply with a higher count than RUNDIR_REQUEST had before the request was made after it. So any
 * number of requesters can share these files. */
#ifndef CAIRN_RUNDIR_REQUESTS_STACKS_REQUEST_H
#define CAIRN_RUNDIR_REQUESTS_STACKS_REQUEST_H

#include "foundation/os/rank/site.h"

#include <cairn/status.h>
#include <stdbool.h>

/* What the program of a rank is doing. These values are stored in the file. */
typedef enum cairn_activity {
    ACTIVITY_SILENT, /* it has not replied */
    ACTIVITY_CALLS,  /* it is in a call of MPI or Cairn */
    ACTIVITY_COMPUTES,
    ACTIVITY_SLEEPS,  /* in a system call, outside MPI */
    ACTIVITY_STOPPED, /* by a signal or a debugger, under --transparent */
    ACTIVITY_ENDED    /* under --transparent */
} cairn_activity;

typedef struct cairn_stack_reply {
    uint32_t launch, request;
    uint32_t activity; /* cairn_activity */
    char site[CAIRN_SITE_BYTES];
} cairn_stack_reply;

/* CAIRN_E_NOT_FOUND: no supervisor that takes requests uses DIR. */
cairn_status cairn_stacks_request_make(const char *dir, cairn_error *error);
/* Removes the request. Returns whether there was one. */
bool cairn_stacks_request_take(const char *dir);

/* A failure is ignored: the rank then counts as silent. */
void cairn_stack_reply_write(const char *dir, uint32_t rank, const cairn_stack_reply *reply);
/* Returns false, and leaves *reply as it is, unless the file has an intact reply. */
bool cairn_stack_reply_read(const char *dir, uint32_t rank, cairn_stack_reply *reply);

#endif
