/* Messages as a part of the state. What has left its channel is not in the channel's part of a
 * snapshot, and must not be lost in a restart:
 *  - a message that came before its receive;
 *  - one that a nonblocking receive has got, while the program has not heard of it from MPI_Wait or
 *    the like. The program makes that receive again when it starts again.
 * Before them stands the number that the next synchronous send gets. A snapshot may contain the
 * acknowledgement of an earlier one, so that number must not be used again. */
#include "foundation/os/notify.h"
#include "mpi/front/p2p/audit.h"
#include "mpi/front/p2p/message_parts.h"
#include "mpi/front/types.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* One in a snapshot: its bytes follow. */
typedef struct kept_head {
    match_head head;
    uint64_t bytes;
} kept_head;

static request *got; /* receives that the program does not know to be complete, the oldest first */
static request *got_last;

void message_got(request *r)
{
    r->next_got = NULL;
    r->before_got = got_last;
    *(got_last != NULL ? &got_last->next_got : &got) = r;
    got_last = r;
    r->got = true;
}

void message_known(request *r)
{
    if (r->got) {
        *(r->before_got != NULL ? &r->before_got->next_got : &got) = r->next_got;
        *(r->next_got != NULL ? &r->next_got->before_got : &got_last) = r->before_got;
        r->got = false;
    }
}

static cairn_status save_one(back_sink *sink, const match_head *head, const void *data, size_t bytes)
{
    const kept_head kept = {.head = *head, .bytes = bytes};
    cairn_status status = back_write(sink, &kept, sizeof kept);

    return status != CAIRN_OK ? status : back_write(sink, data, bytes);
}

/* Its bytes are in the program's buffer, which nobody may change before MPI_Wait. */
static cairn_status save_got(back_sink *sink, const request *r)
{
    const match_head head = {
        .from = r->on->members[r->source], .context = r->context, .tag = (uint32_t)r->got_tag, .answer = 0};
    size_t bytes;
    void *packed;
    cairn_status status;

    if (r->flat != 0) {
        return save_one(sink, &head, r->buffer, r->bytes);
    }
    packed = types_pack(r->buffer, r->count, r->type, &bytes);
    status = save_one(sink, &head, packed, r->bytes);
    free(packed);
    return status;
}

cairn_status message_save(back_sink *sink)
{
    const uint64_t next_answer = match_next_answer(message_core);
    cairn_status status;

    if (schedule_under_way() || message_claims() > 0 || windows_under_way()) {
        cairn_notify(CAIRN_NOTE, "rank %u: no snapshot: %s is open at a safe point", back_rank(),
                     schedule_under_way()   ? "a nonblocking collective call"
                     : message_claims() > 0 ? "a message of MPI_Mprobe"
                                            : "a one-sided call, or a lock for it,");
        return CAIRN_E_STATE;
    }
    status = back_write(sink, &next_answer, sizeof next_answer);
    for (const request *r = got; r != NULL && status == CAIRN_OK; r = r->next_got) {
        status = save_got(sink, r);
    }
    for (const match_message *at = match_first(message_core); at != NULL && status == CAIRN_OK; at = at->next) {
        const message *m = (const message *)(const void *)at;
        const void *data = m->deferred != NULL ? back_deferred_bytes(m->deferred) : m->data;

        status = data != NULL ? save_one(sink, &m->match.head, data, m->bytes) : CAIRN_E_STATE;
    }
    return status;
}

static void forget_kept(void)
{
    match_message *m;

    while ((m = match_first(message_core)) != NULL) {
        back_deferred *deferred = ((message *)(void *)m)->deferred;

        if (deferred != NULL) {
            back_discard(deferred);
        }
        match_take(message_core, m);
        free(((message *)(void *)m)->label);
        free(m);
    }
}

void message_undone(void)
{
    request_round++;
    request_leaving = true;
    while (got != NULL) {
        message_known(got);
    }
    forget_kept();
    match_forget(message_core);
    message_counts_undone();
    schedule_undone();
}

cairn_status message_load(const void *data, size_t bytes)
{
    const char *at = data;
    uint64_t next_answer;
    kept_head kept;

    request_leaving = false;
    audit_forget();
    forget_kept();
    if (data == NULL) {
        return CAIRN_OK;
    }
    const char *end = at + bytes;

    _Static_assert(sizeof next_answer == BACK_STATE_BYTES_MIN, "a back tells by the size that there are messages");
    if (bytes < sizeof next_answer) {
        return CAIRN_E_CORRUPT;
    }
    memcpy(&next_answer, at, sizeof next_answer);
    match_answers_from(message_core, next_answer);
    at += sizeof next_answer;
    while (at < end) {
        if ((size_t)(end - at) < sizeof kept) {
            return CAIRN_E_CORRUPT;
        }
        memcpy(&kept, at, sizeof kept);
        at += sizeof kept;
        if (kept.bytes > (size_t)(end - at) || kept.head.from >= back_size()) {
            return CAIRN_E_CORRUPT;
        }
        if (communicator_with(kept.head.context) == NULL) {
            return CAIRN_E_MISMATCH; /* made after cairn_restore, so that it is not there yet */
        }
        message_keep(&kept.head, NULL, kept.bytes, at, NULL);
        at += kept.bytes;
    }
    return CAIRN_OK;
}

/* ---------------------------------------------------------------- a new launch */

static int by_order(const void *a, const void *b)
{
    const uint64_t x = (*(request *const *)a)->receive.order;
    const uint64_t y = (*(request *const *)b)->receive.order;

    return (x > y) - (x < y);
}

_Noreturn static void refuse_open(const char *what)
{
    back_abort(CAIRN_EXIT_JOB_USAGE, "cairn_restore: %s is open: complete it before the state is restored", what);
}

/* Each gives up what it has got in this launch, and begins again in its turn. */
static void receive_again(void)
{
    size_t count = match_posted(message_core);
    match_receive *posted;
    request **open;

    for (const request *r = got; r != NULL; r = r->next_got) {
        count++;
    }
    open = memory_alloc(count * sizeof(request *));
    for (count = 0; got != NULL; message_known(got)) {
        open[count++] = got;
    }
    while ((posted = match_any_posted(message_core)) != NULL) {
        open[count] = (request *)(void *)posted;
        (void)message_cancel_receive(open[count]);
        if (open[count++]->of != NULL) {
            refuse_open("a nonblocking collective call");
        }
    }
    qsort((void *)open, count, sizeof(request *), by_order);
    for (size_t i = 0; i < count; i++) {
        request_start(open[i]);
        open[i]->open += open[i]->sending != NULL; /* request_join */
    }
    free((void *)open);
}

void message_restarted(void)
{
    const match_send *send;

    if (windows_under_way()) {
        refuse_open("a one-sided call, or a lock for it,");
    }
    while ((send = match_any_send(message_core)) != NULL) { /* its message is dropped */
        message_answered(send->to, send->answer);
    }
    receive_again();
}
