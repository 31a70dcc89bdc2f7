/* What the job and the clients of the socket do with keys, locks, semaphores and barriers, for the
 * trace. extras/viewers/analysis/races.h finds out who did not know of whom. */
#include "rank/coord/coord_handle.h"

#include "foundation/base/checksum.h"
#include "rank/runtime/tracing.h"

#include <inttypes.h>
#include <string.h>

#define HEAD_BYTES 28 /* of a name that is too long */

typedef struct place {
    cairn_process *process;
    uint32_t stream; /* TRACE_OUTSIDE, or 0 */
} place;

/* Labels are short: a longer name ends with its checksum, so that it is told from others. 0: there
 * are too many. */
static uint32_t label_of(cairn_process *p, const char *room, const char *name)
{
    char text[CAIRN_KEY_MAX + 32];
    int length = snprintf(text, sizeof text, "%s%s", room, name);

    if (length >= TRACE_NAME_MAX) {
        cairn_digest digest = cairn_digest_of(text, strlen(text));

        (void)snprintf(text + HEAD_BYTES, sizeof text - HEAD_BYTES, "~%016" PRIx64, digest.low);
    }
    return cairn_trace_label(p->trace, text);
}

static void note_in(place at, cairn_trace_kind kind, const char *room, const char *name, bool second, uint64_t revision)
{
    uint32_t label = label_of(at.process, room, name);

    if (label != 0) {
        cairn_note(at.process, kind, label, at.stream | (second ? TRACE_SECOND : 0), revision);
    }
}

static void note(place at, cairn_trace_kind kind, const char *name, bool second, uint64_t revision)
{
    /* Cairn's own keys are no business of who looks for races. */
    if (at.stream == 0 || (kind != TRACE_READ && kind != TRACE_WRITE) || strncmp(name, "cairn/", 6) != 0) {
        note_in(at, kind, "", name, second, revision);
    }
}

static const char *without_room(const char *key)
{
    return strncmp(key, "cairn/", 6) == 0 ? key + 6 : key;
}

void coord_note_asked(cairn_process *p, bool outside, const cairn_question *request)
{
    const place at = {p, outside ? TRACE_OUTSIDE : 0};

    if (p->trace == NULL) {
        return;
    }
    if (request->op == CAIRN_OP_AWAIT) {
        /* Its revision is not known yet. It lies behind that of the token, at which this process
         * got the lock from another one. */
        note(at, TRACE_RELEASE, without_room(request->key), false, request->number + 1);
    } else if (request->op == CAIRN_OP_BARRIER && request->number > 0) {
        note_in(at, TRACE_RELEASE, "barrier/", request->key, true, 0);
    }
}

static bool is_read(const cairn_txn *txn, const cairn_do *branch, size_t count, const char *key)
{
    bool read = false;

    for (size_t i = 0; i < txn->compare_count && !read; i++) {
        read = strcmp(txn->compares[i].key, key) == 0;
    }
    for (size_t i = 0; i < count && !read; i++) {
        read = branch[i].kind == CAIRN_DO_GET && strcmp(branch[i].key, key) == 0;
    }
    return read;
}

static void note_transaction(place at, const cairn_txn *txn, const cairn_response *q)
{
    const cairn_do *branch = q->held ? txn->then : txn->otherwise;
    size_t count = q->held ? txn->then_count : txn->otherwise_count;
    uint64_t before = q->revision; /* that its reads are of */

    for (size_t i = 0; i < count; i++) {
        before = branch[i].kind == CAIRN_DO_PUT || branch[i].kind == CAIRN_DO_DELETE ? q->revision - 1 : before;
    }
    for (size_t i = 0; i < txn->compare_count; i++) {
        note(at, TRACE_READ, txn->compares[i].key, true, before);
    }
    for (size_t i = 0; i < count; i++) {
        const cairn_do *one = &branch[i];

        if (one->kind == CAIRN_DO_GET) {
            note(at, TRACE_READ, one->key, false, before);
        } else if (one->kind != CAIRN_DO_DELETE_PREFIX) {
            note(at, TRACE_WRITE, one->key, is_read(txn, branch, count, one->key), q->revision);
        }
    }
}

void coord_note_answered(cairn_process *p, bool outside, const cairn_question *request, const cairn_response *q)
{
    const place at = {p, outside ? TRACE_OUTSIDE : 0};

    if (p->trace == NULL) {
        return;
    }
    switch (request->op) {
    case CAIRN_OP_READ:
        if ((request->flags & CAIRN_REQUEST_PREFIX) == 0) {
            note(at, TRACE_READ, request->key, false, q->revision);
        }
        for (size_t i = 0; i < q->kv_count && (request->flags & CAIRN_REQUEST_PREFIX) != 0; i++) {
            note(at, TRACE_READ, q->kvs[i].key, false, q->revision);
        }
        break;
    case CAIRN_OP_TXN:
        note_transaction(at, &request->txn, q);
        break;
    case CAIRN_OP_LOCK:
    case CAIRN_OP_SEMAPHORE:
    case CAIRN_OP_AWAIT:
        note(at, TRACE_ACQUIRE, without_room(request->key), false, q->number);
        break;
    case CAIRN_OP_UNLOCK:
        note(at, TRACE_RELEASE, without_room(request->key), false, q->revision);
        break;
    case CAIRN_OP_BARRIER:
        if (request->number > 0) {
            note_in(at, TRACE_ACQUIRE, "barrier/", request->key, true, 0);
        }
        break;
    default:
        break;
    }
}

uint32_t coord_label(cairn_process *p, const char *key)
{
    return p->trace == NULL ? 0 : label_of(p, "", key);
}

void coord_note_one(cairn_process *p, const coord_question *q)
{
    if (q->label != 0 && (q->status == CAIRN_OK || (q->sequence == 0 && q->status == CAIRN_E_NOT_FOUND))) {
        cairn_note(p, q->sequence == 0 ? TRACE_READ : TRACE_WRITE, q->label, 0, q->revision);
    }
}
