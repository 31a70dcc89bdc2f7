/* The one place in which a rank waits for another.
 *
 * MPI requires progress: while a rank is in any call, its posted receives get their messages, its
 * windows answer, and its nonblocking collective calls advance. Another rank may need that before it
 * can do what this one waits for. So each round of each wait takes the next message, whichever rank
 * it is from, and handles it completely. What the call waits for is only a hint, by which the back
 * chooses where to look first and whether to sleep.
 *
 * A round blocks in the back if a message or the end of one send is all that can change anything.
 * Otherwise it polls and rests. That is so with several threads, for a generalized request, and
 * while several sends are awaited.
 *
 * There is one shortcut. If nothing else is pending, a message of another rank could only be copied
 * aside, so the back may leave it in its channel. await_is_alone decides that, and nothing else does.
 *
 * The handler of a message never waits here, since the next message would be handled within it. It
 * may only wait for the bytes of its own message, which the sender's back brings whatever its program
 * does. A collective call whose next step needs a send to end is stalled, and resumed from here. */
#include "mpi/front/p2p/await.h"

#include "foundation/base/invariant.h"
#include "mpi/front/p2p/message_parts.h"
#include "mpi/front/waits.h"

#define POLLS_A_RESUME 16 /* that find a message: a stream of messages must not starve a stalled call */

/* What may end a wait. */
typedef struct need {
    back_need event;
    unsigned own;   /* how many of the pending operations wait for nothing but that event */
    bool is_silent; /* something else may end it too, of which the back does not tell */
} need;

unsigned await_pending;

inline bool await_is_alone(unsigned own)
{
    if (await_pending != own || threads_many) {
        return false;
    }
    CAIRN_ASSERT(match_posted(message_core) + match_unanswered(message_core) + (schedule_stalled != NULL) == own);
    CAIRN_ASSERT(!windows_open());
    return true;
}

/* ---------------------------------------------------------------- one round */

bool await_take(uint32_t from)
{
    static unsigned polls;
    const bool has_taken = message_poll(from);

    if (has_taken) {
        threads_found();
    } else {
        request_free_sent();
    }
    if (schedule_stalled != NULL && (!has_taken || ++polls % POLLS_A_RESUME == 0)) {
        return schedule_resume() || has_taken;
    }
    return has_taken;
}

bool await_poll(uint32_t from)
{
    const bool has_taken = await_take(from);

    if (schedule_pauses > 0 && !threads_is_background()) {
        return schedule_continue_paused() || has_taken;
    }
    return has_taken;
}

static __attribute__((noinline)) void poll_or_rest(uint32_t from)
{
    if (await_poll(from)) {
        return;
    }
    if (!threads_many) {
        back_idle();
    }
    waits_rest(); /* which lets other threads in */
}

static inline void block(need *n)
{
    n->event.is_exclusive = await_is_alone(n->own);
    (void)message_await(&n->event);
    if (schedule_stalled != NULL) {
        (void)schedule_resume();
    }
    request_free_sent();
}

static inline void take_round(need *n, const schedule *own)
{
    CAIRN_ASSERT(waits_handlers == 0);
    if (threads_many || n->is_silent || schedule_has_stalled_besides(own)) {
        poll_or_rest(n->event.from);
    } else {
        block(n);
    }
}

/* ---------------------------------------------------------------- what each wait needs */

/* A wait that needs no message names the rank itself, since a snapshot is given up if it holds back
 * a message of the rank that is named. */
static need need_of_no_message(void)
{
    return (need){.event.from = back_rank(), .is_silent = true};
}

/* A send first needs its bytes back, and then the answer. A strict one may also be released, which
 * the back asks for only in a wait that is not exclusive. */
static inline need need_of_transfer(const request *r)
{
    const bool is_receiving = r->kind == REQUEST_RECEIVE && r->receive.posted;

    if (r->sending != NULL) {
        return (need){.event = {.from = is_receiving ? r->receive.envelope.from : back_rank(), .sending = r->sending}};
    }
    if (is_receiving) {
        return (need){.event.from = r->receive.envelope.from, .own = 1};
    }
    return (need){.event.from = r->answered.to, .own = !r->strict};
}

static need need_of_schedule(schedule *s)
{
    const request *r = schedule_awaits(s);

    if (schedule_follows_another(s)) {
        return (need){.event.from = BACK_ANY};
    }
    if (r == NULL) {
        return need_of_no_message();
    }
    need n = need_of_transfer(r);

    n.own += schedule_stalled == s;
    return n;
}

static inline need need_of(const request *r)
{
    if (r->kind == REQUEST_GENERAL) {
        return need_of_no_message();
    }
    return r->kind == REQUEST_SCHEDULE ? need_of_schedule(r->of) : need_of_transfer(r);
}

/* ---------------------------------------------------------------- the waits */

void await_message(uint32_t from)
{
    take_round(&(need){.event.from = from}, NULL);
}

inline void await_request(const request *r)
{
    need n = need_of(r);

    take_round(&n, r->kind == REQUEST_SCHEDULE ? r->of : NULL);
}

void await_schedule(schedule *s)
{
    need n = need_of_schedule(s);

    take_round(&n, s);
}

void await_any_request(int count, const MPI_Request *handles)
{
    static uint32_t *senders; /* kept, since a recovery leaves the wait by longjmp */
    static size_t capacity;
    size_t sender_count = 0;
    bool is_silent = false;

    memory_require(CAIRN_RESERVE(senders, capacity, (size_t)count));
    for (int i = 0; i < count && !is_silent; i++) {
        if (!request_is_idle(handles[i])) {
            const need one = need_of(request_of(handles[i]));

            senders[sender_count++] = one.event.from;
            is_silent = one.is_silent || one.event.sending != NULL;
        }
    }
    need n = need_of_no_message();

    if (!is_silent && sender_count > 0) {
        n = (need){.event = {.from = senders[0], .others = senders + 1, .other_count = sender_count - 1}};
    }
    take_round(&n, NULL);
}

bool await_message_or_end(uint32_t from)
{
    return message_await(&(back_need){.from = from, .until_end = true}) != BACK_ENDED;
}

bool await_poll_for(const request *r)
{
    return await_poll(need_of(r).event.from);
}
