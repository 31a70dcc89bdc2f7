/* The life of a request: made, begun, complete, used again or freed. */
#include "mpi/front/claims.h"
#include "mpi/front/comm/communicator.h"
#include "mpi/front/finding.h"
#include "mpi/front/p2p/audit.h"
#include "mpi/front/p2p/await.h"
#include "mpi/front/p2p/message_parts.h"
#include "mpi/front/types.h"
#include "mpi/front/waits.h"

#include <stdlib.h>

#define AWAY_BYTES 65536 /* longer ones are waited for, */
#define AWAY_MOST  64    /* and one of so many others */

unsigned request_round;
bool request_leaving;

/* Requests that nobody will wait for. */
typedef struct orphans {
    request *first;
    size_t looks_to_skip;
} orphans;

static orphans freed;  /* the program has let them go before they were complete */
static orphans away;   /* request_send_away */
static request *spare; /* to be used again */
static request **all;  /* that were ever allocated */
static size_t all_count, all_capacity;

static __attribute__((noinline)) request *allocate(void)
{
    request *r = memory_zeroed(sizeof *r);

    memory_require(CAIRN_RESERVE(all, all_capacity, all_count + 1));
    all[all_count++] = r;
    return r;
}

/* Of one memset the compiler would make a string instruction, which is slow to start. */
static inline void clear(request *r)
{
    enum { STEP = 64, STEPS = sizeof *r / STEP };

#pragma GCC unroll 8
    for (size_t i = 0; i < STEPS; i++) {
        memset((char *)r + (i * STEP), 0, STEP);
    }
    memset((char *)r + ((size_t)STEPS * STEP), 0, sizeof *r % STEP);
}

inline request *request_new(request_kind kind, communicator *on, const void *buffer, int64_t count, MPI_Datatype type,
                            int peer, int tag)
{
    request *r = spare != NULL ? spare : allocate();
    const int number = r->number;

    spare = r->next_free;
    clear(r);
    r->number = number;
    r->kind = kind;
    r->round = request_round;
    r->on = on;
    on->users++;
    r->context = on->context;
    r->buffer = (void *)(uintptr_t)buffer;
    r->count = (size_t)count;
    r->flat = types_flat(type);
    r->type = type;
    r->peer = peer;
    r->tag = tag;
    r->nonblocking = threads_many; /* another thread may be at a safe point before its call returns */
    return r;
}

inline __attribute__((always_inline)) void request_hand_out(request *r, MPI_Request *handle)
{
    if (r->flat == 0 && (r->kind == REQUEST_RECEIVE || r->persistent)) { /* a send needs it only to start */
        r->type = types_hold(r->type);
        r->holds = true;
    }
    r->nonblocking = true;
    if (finding_checks_mpi()) {
        audit_made(r);
        r->is_handed_out = true;
    }
    *handle = request_handle(r);
}

void request_visit_all(void (*visit)(request *r))
{
    for (size_t i = 0; i < all_count; i++) {
        visit(all[i]);
    }
}

inline void request_end(MPI_Request *handle)
{
    request *r = request_of(*handle);

    if (request_is_void(r) && !r->persistent) {
        *handle = MPI_REQUEST_NULL; /* parts of it may be in use by MPI, or be gone */
        return;
    }
    message_known(r);
    if (r->active && r->persistent) {
        if (r->kind == REQUEST_SCHEDULE) {
            schedule_rest();
        } else if (r->made_by != NULL) {
            claims_end(r, CLAIMS_ALL, true);
        }
    }
    r->active = false;
    if (!r->persistent) {
        request_free(r);
        *handle = MPI_REQUEST_NULL;
    }
}

bool request_is_void(const request *r)
{
    return r->active && r->round != request_round;
}

void request_refuse(const char *call)
{
    if (!request_leaving) {
        back_abort(CAIRN_EXIT_JOB_USAGE,
                   "%s: the request is invalid, because it was started before a recovery in place: start it again",
                   call);
    }
}

static __attribute__((noinline)) void free_parts(request *r)
{
    claims_end(r, CLAIMS_ALL, true);
    if (r->holds) {
        types_drop(r->type);
    }
    if (r->kind == REQUEST_SCHEDULE) {
        schedule_free(r->of);
    } else if (r->kind == REQUEST_GENERAL) {
        (void)general_release(r->general);
        free(r->general);
    }
    free(r->label);
}

inline void request_free(request *r)
{
    message_known(r);
    if (r->holds || r->kind > REQUEST_SEND || r->made_by != NULL) {
        free_parts(r);
    }
    communicator_leave(r->on);
    r->next_free = spare;
    spare = r;
}

inline void request_start(request *r)
{
    if (r->round != request_round) {
        r->round = request_round;
        r->sending = NULL;
        r->packed = NULL;
    }
    r->active = true;
    r->cancelled = false;
    r->is_unwanted = false;
    r->open = 0;
    r->error = MPI_SUCCESS;
    r->source = r->kind == REQUEST_RECEIVE ? MPI_PROC_NULL : MPI_ANY_SOURCE;
    r->got_tag = MPI_ANY_TAG;
    r->bytes = 0;
    if (r->kind == REQUEST_SCHEDULE) {
        schedule_start(r->of);
        return;
    }
    if (r->peer == MPI_PROC_NULL) {
        return;
    }
    if (r->kind == REQUEST_RECEIVE) {
        message_start_receive(r);
    } else {
        message_start_send(r);
    }
}

/* All that is left of a standard send is to get its bytes back, which a wait does for any
 * request. */
void request_join(request *receive, request *send)
{
    receive->sending = send->sending;
    receive->packed = send->packed;
    receive->open += send->open;
    send->open = 0;
    request_free(send);
}

inline bool request_is_idle(MPI_Request handle)
{
    if (handle == MPI_REQUEST_NULL) {
        return true;
    }
    const request *r = request_of(handle);

    if (r == NULL) { /* such as a variable that was never set */
        fault_end(MPI_ERR_REQUEST, threads_call);
    }
    return !r->active || (r->persistent && request_is_void(r));
}

static __attribute__((noinline)) bool examine(request *r)
{
    if (r->round != request_round) {
        request_refuse("MPI_Wait or a similar call");
        return true;
    }
    if (r->kind == REQUEST_GENERAL) {
        return general_is_complete(r->general);
    }
    if (r->kind == REQUEST_SCHEDULE) {
        if (!schedule_is_complete(r->of)) {
            return false;
        }
        r->error = schedule_error(r->of);
        return true;
    }
    if (back_send_is_complete(r->sending)) {
        free(r->packed);
        r->packed = NULL;
        r->sending = NULL;
        r->open--;
    }
    return r->open == 0;
}

inline bool request_is_complete(request *r)
{
    if (r->kind <= REQUEST_SEND && r->sending == NULL && r->round == request_round) {
        return r->open == 0;
    }
    return examine(r);
}

bool request_test(request *r)
{
    while (!request_is_complete(r)) {
        if (!await_poll_for(r)) {
            return false;
        }
    }
    return true;
}

static void await_completion(request *r)
{
    WAIT_FOR(.kind = WAIT_REQUEST, .request = r);

    do {
        await_request(r);
    } while (!request_is_complete(r));
}

inline void request_wait(request *r)
{
    if (!request_is_complete(r)) {
        await_completion(r);
    }
}

void request_do_send(request *r)
{
    back_attend(!threads_many);
    request_start(r);
    request_wait(r);
    back_attend(false);
    request_free(r);
}

/* ---------------------------------------------------------------- requests that nobody waits for */

/* Frees those that are complete. A long list is gone through less often, or a flood of sends would take
 * quadratic time. */
static __attribute__((noinline)) void free_complete(orphans *list)
{
    request **at = &list->first;
    size_t open = 0;

    if (list->looks_to_skip > 0) {
        list->looks_to_skip--;
        return;
    }
    while (*at != NULL) {
        request *r = *at;

        if (request_is_void(r)) { /* as in request_end */
            *at = r->next_free;
        } else if (!request_is_complete(r)) {
            at = &r->next_free;
            open++;
        } else {
            *at = r->next_free;
            request_free(r);
        }
    }
    list->looks_to_skip = open / 16;
}

static void add_orphan(orphans *list, request *r)
{
    r->next_free = list->first;
    list->first = r;
    free_complete(list);
}

void request_let_go(MPI_Request *handle)
{
    request *r = request_of(*handle);

    message_known(r);
    r->nonblocking = false; /* a message for it is known when it comes */
    r->is_handed_out = false;
    r->is_freed = true;
    if (r->made_by != NULL) { /* the program learns of its completion in some other way */
        claims_end(r, CLAIMS_ALL, false);
    }
    *handle = MPI_REQUEST_NULL;
    add_orphan(&freed, r);
}

/* Who waited for each would wait as often for its receiver to get a core. */
void request_send_away(communicator *on, int to, int tag, void *data, size_t bytes)
{
    static unsigned in_a_row;
    request *r = request_new(REQUEST_SEND, on, data, (int64_t)bytes, MPI_BYTE, to, tag);

    r->packed = data;
    r->buffered = true;
    request_start(r);
    if (r->open > 0 && waits_handlers == 0 && (bytes > AWAY_BYTES || ++in_a_row % AWAY_MOST == 0)) {
        request_wait(r);
    }
    if (r->open == 0) {
        request_free(r);
    } else {
        add_orphan(&away, r);
    }
}

inline void request_free_sent(void)
{
    if (away.first != NULL) {
        free_complete(&away);
    }
}

/* A send is never cancelled, but no receive need come for one that the program has tried to cancel. */
static bool holds_up_end(request *r)
{
    if (request_is_void(r) || request_is_complete(r)) {
        return false;
    }
    return r->sending != NULL || (r->kind == REQUEST_SEND && !r->is_unwanted);
}

/* Each leaves the list first, since a wait may change that. */
static void finish_sends(orphans *list)
{
    while (list->first != NULL) {
        request *r = list->first;
        WAIT_FOR(.kind = WAIT_REQUEST, .request = r);

        list->first = r->next_free;
        while (holds_up_end(r)) {
            await_request(r);
        }
    }
}

void request_finish_freed_sends(void)
{
    finish_sends(&freed);
    finish_sends(&away);
}

/* ---------------------------------------------------------------- outcomes */

void request_status(const request *r, MPI_Status *status)
{
    if (status != MPI_STATUS_IGNORE) {
        status->MPI_SOURCE = r->source;
        status->MPI_TAG = r->got_tag;
        status_set(status, r->bytes, r->cancelled);
    }
}

int request_cancel(request *r)
{
    if (request_is_void(r)) {
        return MPI_SUCCESS;
    }
    if (r->kind == REQUEST_GENERAL) {
        return general_cancel(r->general);
    }
    if (r->kind == REQUEST_RECEIVE && r->open > 0 && message_cancel_receive(r)) {
        r->cancelled = true;
    }
    r->is_unwanted = true;
    message_release(r); /* a wait for a cancelled request must not block */
    return MPI_SUCCESS;
}
