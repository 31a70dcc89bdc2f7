/* A request for a snapshot from any host, and the reply to it.
 *
 *   requester    creates a RUNDIR_SNAPSHOT_REPLY, and then an empty RUNDIR_SNAPSHOT_REQUEST with the
 *                same random number
 *   supervisor   removes the request, and counts it in RUNDIR_REQUEST (run_request.h)
 *   coordinator  takes a snapshot, and reports the result in RUNDIR_REPLY
 *   supervisor   passes that on, or its own result if the launch cannot give one
 *
 * A reply is one line of fixed size that is overwritten in place, so it fits on a full disk:
 *   CHECKSUM cairn-reply 1 launch L requests N result R snapshot S TEXT
 * These files last only as long as the supervisor. */
#ifndef CAIRN_RUNDIR_REQUESTS_SNAPSHOT_REQUEST_H
#define CAIRN_RUNDIR_REQUESTS_SNAPSHOT_REQUEST_H

#include "foundation/os/path.h"

#include <stdint.h>

typedef enum cairn_reply_result {
    CAIRN_REPLY_PENDING,
    CAIRN_REPLY_COMMITTED, /* in DIR, and it began after the request */
    CAIRN_REPLY_REFUSED,   /* the job cannot take one */
    CAIRN_REPLY_FAILED,    /* it could not be written */
    CAIRN_REPLY_RELAUNCHED,
    CAIRN_REPLY_ENDED
} cairn_reply_result;

typedef struct cairn_snapshot_reply {
    uint32_t launch, requests; /* in RUNDIR_REPLY: it is for this many requests of that launch */
    cairn_reply_result result;
    uint64_t snapshot;
    char text[300]; /* the cause, or what is awaited */
} cairn_snapshot_reply;

/* Makes a request. `reply` gets the path of its reply, which the caller removes; with NULL there is
 * none. CAIRN_E_NOT_FOUND: no supervisor that takes such requests uses DIR. */
cairn_status cairn_snapshot_request_make(const char *dir, char reply[CAIRN_PATH_BYTES], cairn_error *error);

/* Without `creates`, a missing file is CAIRN_E_NOT_FOUND. */
cairn_status cairn_snapshot_reply_write(const char *path, const cairn_snapshot_reply *reply, bool creates,
                                        cairn_error *error);
/* Returns false, and leaves *reply as it is, if the file has no intact line. */
bool cairn_snapshot_reply_read(const char *path, cairn_snapshot_reply *reply);

#endif
