/* What a handle of the store tells the module that writes histories (CAIRN_RECORD). A line that
 * cannot be written is fatal for the rank. The caller holds the gate. */
#ifndef CAIRN_RANK_COORD_RECORDING_H
#define CAIRN_RANK_COORD_RECORDING_H

#include "protocols/coord/command.h"
#include "rank/runtime/runtime.h"

typedef struct recorder recorder;
typedef struct record_note record_note; /* an operation under way; free() it */

typedef struct cairn_recording {
    /* *out is NULL if nothing is to be recorded. */
    cairn_status (*open)(cairn_process *p, recorder **out, cairn_error *error);
    void (*close)(recorder *r);
    /* A time that identifies an operation. */
    uint64_t (*begin)(recorder *r);
    /* Before a change is requested, and when a change or a read (txn NULL) is answered. */
    cairn_status (*begun)(recorder *r, uint64_t begin, const cairn_txn *txn);
    void (*ended)(recorder *r, uint64_t begin, const char *key, const cairn_txn *txn, const cairn_response *response);
    /* The same for a put or get that the program does not wait for. */
    cairn_status (*asked)(recorder *r, const cairn_question *request, record_note **note);
    void (*answered)(recorder *r, const record_note *note, cairn_response response);
    /* A transaction is not recorded as it is. But a key that is gone would look like a lost write,
     * so what it deletes or gives to a lease is noted as a deletion of unknown outcome. */
    cairn_status (*may_delete)(recorder *r, const cairn_do *dos, size_t count, bool leases_only);
} cairn_recording;

#endif
