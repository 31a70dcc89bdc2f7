#include "mpi/front/coll/schedule.h"

#include "foundation/base/invariant.h"
#include "mpi/front/coll/check.h"
#include "mpi/front/finding.h"
#include "mpi/front/p2p/await.h"
#include "mpi/front/types.h"
#include "mpi/front/waits.h"

#include <stdlib.h>
#include <string.h>

#define SPARE_STEPS 1024 /* a schedule that is used again keeps memory for so many */

typedef enum step_kind {
    STEP_SEND,
    STEP_RECEIVE,
    STEP_COPY,
    STEP_REDUCE,
    STEP_CALL,
    STEP_THEN,
    STEP_THEN_RECEIVED
} step_kind;

typedef struct step {
    step_kind kind;
    int peer; /* or the argument of a function */
    const void *from;
    void *to;
    int64_t count, to_count; /* to_count of a receive: the bytes that it must get at least */
    MPI_Datatype type, to_type;
    union {
        communicator *on; /* whose rank the peer is */
        MPI_Op op;
        schedule_function function;
    };
    request *request; /* of a send or a receive that has begun */
} step;

typedef struct memory_of {
    struct memory_of *next;
    void *data;
    MPI_Datatype type;
} memory_of;

struct schedule {
    schedule *next_free;
    communicator *on;
    communicator *now; /* schedule_on */
    uint32_t tag;
    /* A call begins only after an earlier one with its number has begun all its steps. */
    schedule *earlier, *later;
    schedule *next_starting;
    bool is_starting;
    schedule *next_stalled;
    bool is_stalled;
    schedule *next_paused;
    bool is_paused;    /* until the program's operation has returned */
    bool *has_met_old; /* see schedule_greet */
    step *steps;
    uint32_t count, capacity;
    unsigned at;    /* the next one to begin */
    unsigned first; /* whose request is not freed */
    unsigned look;  /* no receive before this one is open */
    unsigned open;  /* receives, and one more while steps are begun or it is stalled or paused */
    /* Under --watch mpi the first steps compare the call with those of the other ranks. */
    call_check *check;
    uint32_t check_steps;
    memory_of *memory;
    bool holds;             /* types, since the program has got a request */
    uint32_t held_steps;    /* those that it had by then; a function has added the others */
    memory_of *held_memory; /* the same */
    bool kept;              /* it can be started again */
    int error;
};

schedule *schedule_stalled;
unsigned schedule_pauses;

static schedule *paused; /* nonblocking calls that no thread has taken up yet */
static schedule *spare;
/* Nonblocking calls that have steps left to begin, by their number; the newest first. */
static schedule *starting[STAMP_NUMBERS];
static unsigned doing;  /* blocking calls */
static unsigned kept;   /* those that can be started again */
static unsigned begun;  /* nonblocking calls that are not complete */
static MPI_Op *dropped; /* operations that the program has freed meanwhile */
static unsigned dropped_count;

/* ---------------------------------------------------------------- making one */

uint32_t schedule_next_tag(communicator *on)
{
    return MATCH_STAMPED | on->first_tag | on->calls++ % STAMP_PERSISTENT;
}

/* Ranks create persistent calls in one order, but may start them in any. So each keeps a tag of its own. */
static uint32_t next_persistent_tag(communicator *on)
{
    const uint32_t number = on->persistents++;

    return SCHEDULE_TAGS * (number / STAMP_PERSISTENT % STAMP_PERSISTENT) + STAMP_PERSISTENT +
           number % STAMP_PERSISTENT;
}

schedule *schedule_new(communicator *on)
{
    schedule *s = spare;
    step *steps;
    uint32_t capacity;

    if (s != NULL) {
        spare = s->next_free;
    } else {
        s = memory_zeroed(sizeof *s);
    }
    steps = s->steps;
    capacity = s->capacity;
    *s = (schedule){.on = on, .now = on, .steps = steps, .capacity = capacity, .tag = schedule_next_tag(on)};
    on->users++;
    if (finding_checks_mpi()) {
        s->check = check_new(s);
        s->check_steps = s->count;
    }
    return s;
}

call_check *schedule_check(const schedule *s)
{
    return s->check;
}

/* A check needs no stamp, and its own messages must match whatever the calls are. The groups of an
 * intercommunicator name the root differently, so its stamp has none. */
void schedule_describe(schedule *s, const collective_call *call)
{
    if (s->check != NULL) {
        check_describe(s->check, s, call);
    } else {
        s->tag |= stamp_of(call->kind, s->on->local == NULL ? call->root : 0, call->op);
    }
}

void schedule_greet(schedule *s, bool *has_met_old)
{
    s->has_met_old = has_met_old;
}

communicator *schedule_on(const schedule *s)
{
    return s->now;
}

bool schedule_is_inter(const schedule *s)
{
    return s->on->local != NULL;
}

void schedule_within(schedule *s)
{
    s->now = s->on->local;
}

void schedule_across(schedule *s)
{
    s->now = s->on;
}

static step *add(schedule *s, step_kind kind)
{
    memory_require(CAIRN_RESERVE(s->steps, s->capacity, s->count + 1));
    s->steps[s->count] = (step){.kind = kind, .type = MPI_BYTE, .to_type = MPI_BYTE, .on = s->now};
    return &s->steps[s->count++];
}

void schedule_send(schedule *s, const void *buffer, int64_t count, MPI_Datatype type, int to)
{
    step *one = add(s, STEP_SEND);

    one->from = buffer;
    one->count = count;
    one->type = type;
    one->peer = to;
}

void schedule_receive(schedule *s, void *buffer, int64_t count, MPI_Datatype type, int from)
{
    step *one = add(s, STEP_RECEIVE);

    one->to = buffer;
    one->count = count;
    one->type = type;
    one->peer = from;
}

void schedule_receive_bytes(schedule *s, void *buffer, size_t bytes, int from)
{
    schedule_receive(s, buffer, (int64_t)bytes, MPI_BYTE, from);
    s->steps[s->count - 1].to_count = (int64_t)bytes;
}

void schedule_copy(schedule *s, const void *from, int64_t from_count, MPI_Datatype from_type, void *to,
                   int64_t to_count, MPI_Datatype to_type)
{
    step *one = add(s, STEP_COPY);

    one->from = from;
    one->count = from_count;
    one->type = from_type;
    one->to = to;
    one->to_count = to_count;
    one->to_type = to_type;
}

void schedule_reduce(schedule *s, const void *in, void *inout, int64_t count, MPI_Datatype type, MPI_Op op)
{
    step *one = add(s, STEP_REDUCE);

    one->from = in;
    one->to = inout;
    one->count = count;
    one->type = type;
    one->op = op;
}

void schedule_call(schedule *s, schedule_function function, void *context, int argument)
{
    step *one = add(s, STEP_CALL);

    one->function = function;
    one->to = context;
    one->peer = argument;
}

void schedule_drop_rest(schedule *s)
{
    s->count = s->at;
}

void schedule_then_received(schedule *s)
{
    (void)add(s, STEP_THEN_RECEIVED);
}

void schedule_then(schedule *s)
{
    (void)add(s, STEP_THEN);
}

void *schedule_room(schedule *s, int64_t count, MPI_Datatype type)
{
    memory_of *m = memory_alloc(sizeof *m);

    *m = (memory_of){.next = s->memory, .data = types_room((size_t)count, type), .type = type};
    s->memory = m;
    return m->data;
}

void schedule_fail(schedule *s, int code)
{
    s->error = code;
}

schedule *schedule_checked(schedule *s, const char *call, int *code)
{
    if (s->error == MPI_SUCCESS) {
        return s;
    }
    s->on->calls--; /* it has sent nothing, so this rank may repeat it with right arguments */
    *code = communicator_error(s->on, s->error, call);
    schedule_free(s);
    return NULL;
}

/* ---------------------------------------------------------------- carrying it out */

static void communicate(schedule *s, step *one, request_kind kind, const void *buffer)
{
    const uint32_t context = one->on->context + 1; /* apart from the program's messages */
    const int tag = (int)(kind == REQUEST_SEND && s->has_met_old != NULL ? s->tag & ~MATCH_STAMP : s->tag);
    const bool needs_answer =
        kind == REQUEST_SEND && s->has_met_old != NULL && *s->has_met_old && one->peer > one->on->rank;
    request *r;

    if (kind == REQUEST_SEND && !needs_answer &&
        message_try_send(one->on, context, buffer, one->count, one->type, one->peer, tag)) {
        return;
    }
    r = request_new(kind, one->on, buffer, one->count, one->type, one->peer, tag);
    r->context = context;
    r->of = s;
    r->synchronous = needs_answer;
    /* A strict send would need its receiver in finish_begun. */
    r->strict = kind == REQUEST_RECEIVE && s->at <= s->check_steps && check_is_only_wait(s->check);
    one->request = r;
    s->open += kind == REQUEST_RECEIVE;
    request_start(r);
}

static void carry_out(schedule *s, step *one)
{
    int error = MPI_SUCCESS;

    switch (one->kind) {
    case STEP_SEND:
        communicate(s, one, REQUEST_SEND, one->from);
        break;
    case STEP_RECEIVE:
        communicate(s, one, REQUEST_RECEIVE, one->to);
        break;
    case STEP_COPY:
        error = types_copy(one->from, (size_t)one->count, one->type, one->to, (size_t)one->to_count, one->to_type);
        break;
    case STEP_REDUCE:
        error = types_reduce(one->from, one->to, (size_t)one->count, one->type, one->op);
        break;
    case STEP_CALL:
        one->function(s, one->to, one->peer);
        break;
    case STEP_THEN:
    case STEP_THEN_RECEIVED:
        break;
    }
    s->error = error != MPI_SUCCESS ? error : s->error;
}

/* Frees the requests of the steps so far. All receives are complete; false: a send is not. */
static bool finish_begun(schedule *s)
{
    for (; s->first < s->at; s->first++) {
        request *r = s->steps[s->first].request;

        if (r != NULL) {
            if (!request_is_complete(r)) {
                return false;
            }
            if (r->error != MPI_SUCCESS) {
                s->error = r->error;
            } else if (r->kind == REQUEST_RECEIVE && (int64_t)r->bytes < s->steps[s->first].to_count) {
                s->error = MPI_ERR_COUNT;
            }
            request_free(r);
        }
    }
    return true;
}

/* Returns the call that has waited for this one, or NULL. */
static schedule *end_starting(schedule *s)
{
    schedule **at = &starting[s->tag % STAMP_NUMBERS];

    while (*at != s) {
        at = &(*at)->next_starting;
    }
    *at = s->next_starting;
    s->is_starting = false;
    if (s->later != NULL) {
        s->later->earlier = NULL;
        s->later->open--;
    }
    return s->later;
}

/* Operations of the program run only in its own threads, and not in the progress thread. */
static bool can_continue(schedule *s)
{
    if (threads_is_background() && types_have_program_ops()) {
        return false;
    }
    const bool needs_sends = s->at > 0 && s->steps[s->at - 1].kind != STEP_THEN_RECEIVED;

    return finish_begun(s) || !needs_sends;
}

static void pause_call(schedule *s)
{
    s->is_paused = true;
    schedule_pauses++;
    if (s->holds) {
        s->next_paused = paused;
        paused = s;
    }
}

/* Begins the steps up to the next schedule_then. */
static void begin_round(schedule *s)
{
    while (s->at < s->count && s->steps[s->at].kind < STEP_THEN) {
        if (s->steps[s->at].kind == STEP_REDUCE && types_reduce_steps_out(s->steps[s->at].op)) {
            pause_call(s);
            return;
        }
        carry_out(s, &s->steps[s->at++]);
    }
    s->at += s->at < s->count;
    s->open--;
}

static void begin_steps(schedule *s)
{
    while (s->open == 0 && s->at < s->count) {
        if (!can_continue(s)) {
            s->is_stalled = true;
            s->open = 1;
            s->next_stalled = schedule_stalled;
            schedule_stalled = s;
            await_pending++;
            return;
        }
        s->open = 1;
        begin_round(s);
    }
}

static void advance(schedule *s)
{
    while (s != NULL) {
        begin_steps(s);
        s = s->is_starting && s->earlier == NULL && s->at == s->count ? end_starting(s) : NULL;
    }
}

static void continue_paused(schedule *s)
{
    CAIRN_ASSERT(waits_handlers == 0);
    carry_out(s, &s->steps[s->at]);
    s->at++;
    s->is_paused = false;
    schedule_pauses--;
    begin_round(s);
    advance(s);
}

bool schedule_continue_paused(void)
{
    schedule *s = paused;

    if (s == NULL) {
        return false;
    }
    paused = s->next_paused;
    continue_paused(s);
    return true;
}

bool schedule_has_stalled_besides(const schedule *s)
{
    return schedule_stalled != NULL && (schedule_stalled != s || s->next_stalled != NULL);
}

__attribute__((noinline)) bool schedule_resume(void)
{
    schedule *next = schedule_stalled;
    bool has_advanced = false;

    waits_handlers++;
    for (schedule_stalled = NULL; next != NULL;) {
        schedule *s = next;
        const unsigned at = s->at;

        next = s->next_stalled;
        s->is_stalled = false;
        s->open = 0;
        await_pending--;
        advance(s);
        has_advanced = has_advanced || s->at != at;
    }
    waits_handlers--;
    return has_advanced;
}

/* Numbers wrap around. Two calls with one number match in the right order if each rank posts all
 * messages of the earlier one first. */
static void follow_earlier(schedule *s)
{
    for (schedule *other = starting[s->tag % STAMP_NUMBERS]; other != NULL; other = other->next_starting) {
        if (other->on == s->on && ((other->tag ^ s->tag) & ~MATCH_STAMP) == 0) {
            other->later = s;
            s->earlier = other;
            s->open++;
            return;
        }
    }
}

static void start_nonblocking(schedule *s)
{
    schedule **list = &starting[s->tag % STAMP_NUMBERS];

    s->earlier = s->later = NULL;
    follow_earlier(s);
    s->next_starting = *list;
    s->is_starting = true;
    *list = s;
    begun++;
    advance(s);
}

void schedule_arrived(const request *r)
{
    schedule *s = r->of;

    if (stamp_differs(s->tag, (uint32_t)r->got_tag)) {
        stamp_refuse(s->on, s->tag, (uint32_t)r->got_tag, r->receive.envelope.from, !s->holds && !threads_many);
    }
    if (s->has_met_old != NULL && ((uint32_t)r->got_tag & MATCH_STAMPED) != 0) {
        *s->has_met_old = true;
    }
    if (--s->open == 0) {
        advance(s);
    }
}

const request *schedule_next_receive(const schedule *s, uint32_t *at)
{
    while (s->earlier != NULL) {
        s = s->earlier;
    }
    *at = *at > s->first ? *at : s->first;
    for (; *at < s->at; ++*at) {
        const step *one = &s->steps[*at];

        if (one->kind == STEP_RECEIVE && one->request != NULL && one->request->receive.posted) {
            ++*at;
            return one->request;
        }
    }
    return NULL;
}

bool schedule_follows_another(const schedule *s)
{
    return s->earlier != NULL;
}

const request *schedule_awaits(schedule *s)
{
    if (s->earlier != NULL || s->is_paused) {
        return NULL;
    }
    if (s->is_stalled || s->open == 0) { /* finish_begun has stopped at a send, unless it was not called */
        const request *r = s->first < s->at ? s->steps[s->first].request : NULL;

        return r != NULL && r->open > 0 ? r : NULL;
    }
    s->look = s->look > s->first ? s->look : s->first;
    while (s->steps[s->look].kind != STEP_RECEIVE || s->steps[s->look].request->open == 0) {
        s->look++;
    }
    return s->steps[s->look].request;
}

/* Frees the memory that is newer than `last`. */
static void free_memory(schedule *s, const memory_of *last, bool drops_types)
{
    while (s->memory != last) {
        memory_of *m = s->memory;

        s->memory = m->next;
        types_free(m->data, m->type);
        if (drops_types) {
            types_drop(m->type);
        }
        free(m);
    }
}

bool schedule_is_complete(schedule *s)
{
    if (s->open > 0 || !finish_begun(s)) {
        return false;
    }
    if (s->holds) {
        free_memory(s, s->held_memory, false);
    }
    return true;
}

bool schedule_under_way(void)
{
    return begun > 0 || doing > 0;
}

static void drop_operations(void)
{
    for (unsigned i = 0; i < dropped_count; i++) {
        (void)PMPI_Op_free(&dropped[i]);
    }
    dropped_count = 0;
}

void schedule_undone(void)
{
    begun = doing = 0;
    schedule_stalled = NULL;
    paused = NULL;
    schedule_pauses = 0;
    memset((void *)starting, 0, sizeof starting);
    if (kept == 0) {
        drop_operations();
    }
}

void schedule_free(schedule *s)
{
    free_memory(s, s->held_memory, false);
    free_memory(s, NULL, true);
    if (s->holds) {
        for (unsigned i = 0; i < s->held_steps; i++) {
            types_drop(s->steps[i].type);
            types_drop(s->steps[i].to_type);
        }
        *(s->kept ? &kept : &begun) -= 1;
        if (begun + kept == 0) {
            drop_operations();
        }
    }
    if (s->capacity > SPARE_STEPS) {
        free(s->steps);
        s->steps = NULL;
        s->capacity = 0;
    }
    communicator_leave(s->on);
    s->next_free = spare;
    spare = s;
}

void schedule_run(schedule *s)
{
    doing++;
    back_attend(!threads_many);
    if (begun > 0) {
        follow_earlier(s);
    }
    advance(s);
    WAIT_FOR(.kind = WAIT_SCHEDULE, .schedule = s);

    while (!schedule_is_complete(s)) {
        if (s->is_paused) {
            continue_paused(s);
        } else {
            await_schedule(s);
        }
    }
    back_attend(false);
    doing--;
}

int schedule_do(schedule *s, const char *call)
{
    int error;

    schedule_run(s);
    error = s->error == MPI_SUCCESS ? MPI_SUCCESS : communicator_error(s->on, s->error, call);
    schedule_free(s);
    return error;
}

/* The program may free its types before the call is complete. */
static void hold(schedule *s)
{
    for (unsigned i = 0; i < s->count; i++) {
        s->steps[i].type = types_hold(s->steps[i].type);
        s->steps[i].to_type = types_hold(s->steps[i].to_type);
    }
    for (memory_of *m = s->memory; m != NULL; m = m->next) {
        m->type = types_hold(m->type);
    }
    s->holds = true;
    s->held_steps = s->count;
    s->held_memory = s->memory;
}

static request *hand_out(schedule *s, bool is_persistent, MPI_Request *out)
{
    request *r = request_new(REQUEST_SCHEDULE, s->on, NULL, 0, MPI_BYTE, 0, 0);

    hold(s);
    r->of = s;
    r->source = MPI_ANY_SOURCE;
    r->got_tag = MPI_ANY_TAG;
    r->persistent = s->kept = is_persistent;
    request_hand_out(r, out);
    return r;
}

int schedule_begin(schedule *s, MPI_Request *out)
{
    hand_out(s, false, out)->active = true;
    start_nonblocking(s);
    return MPI_SUCCESS;
}

int schedule_keep(schedule *s, MPI_Request *out)
{
    s->tag = next_persistent_tag(s->on) | (s->tag & MATCH_STAMP);
    (void)hand_out(s, true, out);
    kept++;
    return MPI_SUCCESS;
}

void schedule_start(schedule *s)
{
    s->count = s->held_steps;
    s->memory = s->held_memory; /* after a rollback, MPI may still use what is newer */
    for (unsigned i = 0; i < s->count; i++) {
        s->steps[i].request = NULL;
    }
    s->at = s->first = s->look = s->open = 0;
    s->is_stalled = false;
    s->is_paused = false;
    s->error = MPI_SUCCESS;
    start_nonblocking(s);
}

void schedule_rest(void)
{
    begun--;
}

int schedule_error(const schedule *s)
{
    return s->error;
}

/* A reduction that is under way still needs it. */
int MPI_Op_free(MPI_Op *op)
{
    ENTER;

    if (op == NULL) {
        return fault_null(MPI_ERR_OP);
    }
    if (begun + kept == 0) {
        return PMPI_Op_free(op);
    }
    memory_require(CAIRN_RESIZE(dropped, dropped_count + 1));
    dropped[dropped_count++] = *op;
    *op = MPI_OP_NULL;
    return MPI_SUCCESS;
}
