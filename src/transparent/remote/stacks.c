/* The program's part in `cairn status --stacks` and in the search for deadlocks. Its companion sets a
 * word of the port, which the program reads only when it has nothing to do but wait. It then sends
 * back what it is waiting for, or its call site if no wait lasts. */
#include "transparent/remote/remote.h"

#include "foundation/os/rank/asleep.h"
#include "foundation/os/thread.h"
#include "foundation/rundir/blocked.h"
#include "transparent/image/agent/agent.h"

#define LOOK_SECONDS    0.1 /* a wait lasts if the front sees it twice */
#define OBSERVE_SECONDS 0.4
#define LOOKS_MIN       3

static struct {
    const back_events *front;
    cairn_sleepers *sleepers; /* with MPI_THREAD_MULTIPLE; otherwise NULL */
    bool is_finalizing;
    uint64_t serial;
    uint32_t request, replied;
    uint32_t looks;
    double requested_at, looked_at;
} state;

/* No image may have a descriptor of a thread's files in /proc, so each look at them defers stops. */
void stacks_open(const back_events *front, bool has_threads)
{
    state.front = front;
    state.serial = 1;
    if (has_threads) {
        cairn_agent_defer();
        state.sleepers = cairn_sleepers_begin();
        cairn_agent_allow();
        memory_require(state.sleepers != NULL);
    }
}

void stacks_adopt_threads(void)
{
    cairn_agent_defer();
    const bool has_memory = state.sleepers == NULL || cairn_sleepers_adopt(state.sleepers);

    cairn_agent_allow();
    memory_require(has_memory);
}

/* Whether a thread outside MPI may still make the call that ends a wait. */
static bool has_active_thread(const cairn_blocked *b)
{
    if (state.sleepers == NULL || state.is_finalizing) {
        return false;
    }
    for (uint32_t i = 0; i < b->waits.count; i++) {
        cairn_sleepers_except(state.sleepers, (pid_t)b->waits.items[i].thread);
    }
    cairn_agent_defer();
    const bool do_all_sleep = cairn_sleepers_check(state.sleepers);

    cairn_agent_allow();
    return !do_all_sleep;
}

void stacks_finalizing(void)
{
    state.serial += !state.is_finalizing;
    state.is_finalizing = true;
}

void back_wait_ends(void)
{
    state.serial++;
}

static void add_queued(const back_message *message, const void *data, void *record)
{
    state.front->describe_queued(record, message->from, message->word, data, (size_t)message->bytes);
}

static void add_channels(cairn_blocked *b)
{
    for (uint32_t peer = 0; peer < back_size(); peer++) {
        const uint64_t consumed = inbox_visit(peer, add_queued, b);

        if (consumed > 0 || pulse_sent_to(peer) > 0) {
            memory_require(CAIRN_RESERVE(b->channels.items, b->channels.capacity, b->channels.count + 1));
            b->channels.items[b->channels.count++] =
                (cairn_blocked_channel){.peer = peer, .sent = {pulse_sent_to(peer)}, .consumed = {consumed}};
        }
    }
}

/* Returns false if no wait has lasted. */
static bool describe(cairn_blocked *b)
{
    if (!state.front->describe(b, state.is_finalizing)) {
        return false;
    }
    if (b->by != BLOCKED_BY_MPI) {
        memory_require(CAIRN_RESERVE(b->waits.items, b->waits.capacity, 1));
        b->waits.items[0] = (cairn_blocked_wait){.call = "MPI_Finalize", .thread = (uint32_t)cairn_thread_id()};
        cairn_site_stack(b->waits.items[0].site, sizeof b->waits.items[0].site);
        b->waits.count = 1;
        b->by = BLOCKED_BY_END;
    }
    b->serial = state.serial;
    b->count = back_size();
    b->incarnation = routes_session();
    /* A message that has only partly left may end the wait. */
    b->is_active = b->is_active != 0 || !outbox_is_empty() || has_active_thread(b);
    add_channels(b);
    return true;
}

static void send_reply(const cairn_blocked *wait)
{
    char site[CAIRN_SITE_BYTES] = "";
    cairn_pack reply = {0};

    cairn_site_stack(site, sizeof site);
    cairn_pack_bytes(&reply, site, sizeof site);
    if (wait != NULL) {
        cairn_blocked_pack(wait, &reply);
    }
    memory_require(cairn_pack_ok(&reply));
    for (size_t at = 0; at < reply.bytes; at += REMOTE_SHORT_BYTES) {
        const size_t bytes = reply.bytes - at < REMOTE_SHORT_BYTES ? reply.bytes - at : REMOTE_SHORT_BYTES;

        outbox_post(back_rank(), PIECE_STACK, state.request, reply.bytes - at - bytes, reply.data + at, bytes);
    }
    free(reply.data);
    routes_settle(false);
    remote_ring_companion();
    state.replied = state.request;
}

bool stacks_answer(double now)
{
    const uint32_t request = atomic_load(&remote_port.header->stack_request);

    pulse_stalled();
    if (request == 0 || request == state.replied) {
        return false;
    }
    if (request != state.request) {
        state.request = request;
        state.requested_at = now;
        state.looks = 0;
    } else if (now - state.looked_at < LOOK_SECONDS) {
        return true;
    }
    if (cairn_site_caller(NULL) == NULL) { /* this is the front's progress thread */
        return false;
    }
    cairn_blocked wait = {0};
    const bool lasts = describe(&wait);

    state.looked_at = now;
    if ((lasts && wait.is_active == 0) || (++state.looks >= LOOKS_MIN && now - state.requested_at > OBSERVE_SECONDS)) {
        send_reply(lasts ? &wait : NULL);
    }
    cairn_blocked_free(&wait);
    return true;
}
