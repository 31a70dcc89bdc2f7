/* The life of a request: made, begun, complete, used again or freed. */
#include "mpi/front/claims.h"
#include "mpi/front/p2p/audit.h"
#include "mpi/front/p2p/message_parts.h"
#include "mpi/front/types.h"
#include "mpi/front/waits.h"

#include <stdlib.h>

#define AWAY_BYTES 65536 /* longer ones are waited for, */
#define AWAY_MOST  64    /* and one of so many others */

unsigned request_round;
bool request_leaving;

static request *spare; /* to be used again */
static request *left;  /* the program has let them go before they were complete */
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

/* All that is left of a standard send is to get its bytes back, which `complete` awaits for any
 * request. */
void request_join(request *receive, request *send)
{
    receive->sending = send->sending;
    receive->packed = send->packed;
    receive->deferred = send->deferred;
    receive->open += send->open;
    send->open = 0;
    request_free(send);
}

bool request_borrows(const request *r)
{
    return r->kind == REQUEST_GENERAL || (r->kind == REQUEST_SCHEDULE ? schedule_borrows(r->of) : r->sending != NULL);
}

void request_poll(uint32_t from)
{
    if (!message_look(from)) {
        if (!threads_many) {
            back_idle();
        }
        waits_rest();
    }
}

void request_idle(void)
{
    request_poll(back_rank()); /* no snapshot holds back what a process sends to itself */
}

uint32_t request_awaits(const request *r)
{
    if (r->kind == REQUEST_SCHEDULE) {
        return schedule_awaits(r->of);
    }
    return r->kind == REQUEST_RECEIVE ? r->receive.envelope.from : r->answered.to;
}

static bool was_given_back(request *r)
{
    r->open--;
    free(r->packed);
    r->packed = NULL;
    return true;
}

/* A send that borrows its bytes. */
static bool give_back(request *r, bool wait)
{
    return back_send_complete(&r->sending, wait) && was_given_back(r);
}

/* The receiver of a deferred send may itself be waiting for a receive, a window, a collective call or
 * another thread of this process, so these are served meanwhile. */
static __attribute__((noinline)) bool complete_send(request *r, bool wait)
{
    while (r->deferred &&
           (match_posted(message_core) > 0 || threads_many || windows_open() || schedule_stalled != NULL)) {
        if (give_back(r, false)) {
            return true;
        }
        if (!wait) {
            (void)message_look(back_rank());
            return false;
        }
        request_idle();
    }
    /* A long message for a posted receive would be buffered while this waits for the send alone. */
    while (wait && r->of == NULL && !r->buffered && match_posted(message_core) > 0) {
        if (back_send_await(&r->sending)) {
            return was_given_back(r);
        }
        (void)message_look(back_rank());
    }
    return give_back(r, wait);
}

static inline bool complete(request *r, bool wait)
{
    if (r->kind == REQUEST_SCHEDULE) {
        if (!schedule_complete(r->of, wait)) {
            return false;
        }
        r->error = schedule_error(r->of);
        return true;
    }
    if (r->kind == REQUEST_GENERAL) {
        return general_complete(r->general, wait);
    }
    while (r->open > 0) {
        if (r->sending != NULL) {
            if (!complete_send(r, wait) && !(r->kind == REQUEST_RECEIVE && message_look(request_awaits(r)))) {
                return false;
            }
            continue;
        }
        if (wait) {
            message_wait(request_awaits(r), r->kind == REQUEST_RECEIVE);
        } else if (!message_look(request_awaits(r))) {
            return false;
        }
    }
    return true;
}

static bool complete_open(request *r, bool wait)
{
    if (__builtin_expect(r->round != request_round, 0)) {
        request_refuse("MPI_Wait or a similar call");
        return true;
    }
    if (!wait) {
        return complete(r, false);
    }
    WAIT_FOR(.kind = WAIT_REQUEST, .request = r);

    return complete(r, true);
}

inline bool request_complete(request *r, bool wait)
{
    return (r->open == 0 && r->kind <= REQUEST_SEND && r->round == request_round) || complete_open(r, wait);
}

/* Those that are complete by now are freed. A long list is gone through only when it has grown by a
 * sixteenth, or a flood of sends would take quadratic time. */
static void look_at_left(void)
{
    static size_t calls_to_skip;
    request **at = &left;
    size_t open = 0;

    if (calls_to_skip > 0) {
        calls_to_skip--;
        return;
    }
    while (*at != NULL) {
        request *r = *at;

        if (request_is_void(r)) { /* as in request_end */
            *at = r->next_free;
        } else if ((r->sending != NULL && !give_back(r, false)) || r->open > 0) {
            at = &r->next_free;
            open++;
        } else {
            *at = r->next_free;
            request_free(r);
        }
    }
    calls_to_skip = open / 16;
}

void request_let_go(MPI_Request *handle)
{
    request *r = request_of(*handle);

    message_known(r);
    r->nonblocking = false; /* a message for it is known when it comes */
    r->is_handed_out = false;
    if (r->made_by != NULL) { /* the program learns of its completion in some other way */
        claims_end(r, CLAIMS_ALL, false);
    }
    r->next_free = left;
    left = r;
    *handle = MPI_REQUEST_NULL;
    look_at_left();
}

/* Who waited for each would wait as often for its receiver to get a core. */
void request_send_away(communicator *on, int to, int tag, void *data, size_t bytes)
{
    static unsigned in_a_row;
    request *r = request_new(REQUEST_SEND, on, data, (int64_t)bytes, MPI_BYTE, to, tag);
    MPI_Request handle = request_handle(r);

    r->packed = data;
    r->buffered = true;
    request_start(r);
    if (r->open > 0 && (bytes > AWAY_BYTES || ++in_a_row % AWAY_MOST == 0)) {
        (void)request_complete(r, true);
    }
    if (r->open == 0) {
        request_free(r);
    } else {
        request_let_go(&handle);
    }
}

void request_finish_left(void)
{
    ENTER_AS("MPI_Finalize");

    for (request *r = left; r != NULL; r = r->next_free) {
        if (r->kind == REQUEST_SEND && !request_is_void(r)) {
            (void)request_complete(r, true);
        } else if (r->sending != NULL && !request_is_void(r)) { /* request_join */
            (void)complete_send(r, true);
        }
    }
}

int request_do(request *r, MPI_Status *status)
{
    int error;

    request_start(r);
    (void)request_complete(r, true);
    request_status(r, status);
    error = r->error;
    request_free(r);
    return error;
}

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
    if (r->kind == REQUEST_RECEIVE && r->open > 0 && match_cancel(message_core, &r->receive)) {
        r->cancelled = true;
        r->open--;
    }
    message_release(r); /* a wait for a cancelled request must not block */
    return MPI_SUCCESS;
}
