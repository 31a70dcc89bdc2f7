/* The leader of the coordination service proposes that a process is lost when it suspects the
 * process (detect.c). When the kernel says that it has ended, anybody may propose it. It is lost
 * when the key "cairn/lost/RUN/LAUNCH/PROCESS" is in the replicated state, and every process sees
 * it there. The state outlives the run: another run in the same DIR counts its launches from 0
 * again.
 *
 * A process that was only slow is lost all the same, and ends when it reads its own name: what
 * matters is that all agree. */
#include "base/parse.h"
#include "os/time.h"
#include "process/coord/keys.h"
#include "process/membership/membership_parts.h"
#include "process/runtime/tracing.h"

#include <stdlib.h>
#include <string.h>

#define PREFIX_BYTES 64

static void prefix_of(const cairn_process *p, char prefix[PREFIX_BYTES])
{
    (void)snprintf(prefix, PREFIX_BYTES, "cairn/lost/%s/%u/", p->run, p->launch);
}

void cairn_lost_key(const cairn_process *p, uint32_t id, char key[CAIRN_LOST_KEY_BYTES])
{
    char prefix[PREFIX_BYTES];

    prefix_of(p, prefix);
    (void)snprintf(key, CAIRN_LOST_KEY_BYTES, "%s%u", prefix, id);
}

static void read_lost(cairn_process *p)
{
    char prefix[PREFIX_BYTES];
    const cairn_kv *kvs;

    prefix_of(p, prefix);
    const size_t count = cairn_peek_prefix(p, prefix, &kvs);
    for (size_t i = 0; i < count; i++) {
        cairn_lose(p, (uint32_t)cairn_leading_u64(kvs[i].key + strlen(prefix), 0));
    }
}

static void on_answer(void *context, const cairn_response *response)
{
    (void)response; /* if it was refused, the process is still silent, and it is asked again */
    ((cairn_process *)context)->membership->asking = false;
}

static void propose(cairn_process *p, uint32_t who)
{
    char key[CAIRN_LOST_KEY_BYTES];
    cairn_compare missing = {.kind = CAIRN_COMPARE_MODIFIED, .key = key};
    cairn_do put = {.kind = CAIRN_DO_PUT, .key = key, .value = ""};
    const cairn_txn txn = {.compares = &missing, .compare_count = 1, .then = &put, .then_count = 1};

    cairn_note(p, TRACE_SUSPICION, who, 0, 0);
    cairn_lost_key(p, who, key);
    p->membership->asking = cairn_submit_txn(p, &txn, on_answer, p) == CAIRN_OK;
}

void cairn_agree_on_lost(cairn_process *p)
{
    membership *own = p->membership;
    uint64_t revision;
    double now;

    if (p->consensus == NULL || p->recover) {
        return;
    }
    revision = cairn_consensus_revision(p);
    if (revision != own->revision) {
        own->revision = revision;
        read_lost(p);
    }
    if (own->tick == cairn_consensus_tick(p)) {
        return; /* within the same millisecond: without asking the clock */
    }
    own->tick = cairn_consensus_tick(p);
    now = cairn_monotonic();
    if (!cairn_detector_is_due(p, now)) {
        return;
    }
    (void)cairn_detector_look(p, now);
    cairn_detector_rest(p, now);
    for (uint32_t i = 0; i < p->count && !own->asking; i++) {
        if (i != p->self && cairn_may_lose(p, i) && cairn_detector_suspects(p, i, now, p->hooks->patience(p))) {
            propose(p, i);
        }
    }
}
