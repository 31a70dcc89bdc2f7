/* The leader of the coordination service proposes that processes are lost when it suspects them
 * (detect.c). A process is lost when the key "cairn/lost/RUN/LAUNCH/PROCESS" is in the replicated
 * state, where every process sees it. Its value is the proposer's id. The state outlives the run:
 * another run in the same DIR counts its launches from 0 again.
 *
 * A process that was only slow is lost all the same, and ends when it reads its own name: what
 * matters is that all agree. */
#include "foundation/base/parse.h"
#include "foundation/os/time.h"
#include "rank/coord/keys.h"
#include "rank/membership/membership_parts.h"
#include "rank/runtime/tracing.h"

#include <stdlib.h>
#include <string.h>

#define PREFIX_BYTES 64
#define ID_BYTES     16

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

static size_t own_id(const cairn_process *p, char id[ID_BYTES])
{
    return (size_t)snprintf(id, ID_BYTES, "%u", p->self);
}

static void read_lost(cairn_process *p)
{
    char prefix[PREFIX_BYTES];
    char id[ID_BYTES];
    const size_t id_bytes = own_id(p, id);
    const cairn_kv *kvs;

    prefix_of(p, prefix);
    const size_t count = cairn_peek_prefix(p, prefix, &kvs);
    for (size_t i = 0; i < count; i++) {
        cairn_lose(p, (uint32_t)cairn_leading_u64(kvs[i].key + strlen(prefix), 0),
                   kvs[i].bytes == id_bytes && memcmp(kvs[i].value, id, id_bytes) == 0);
    }
}

static void on_answer(void *context, const cairn_response *response)
{
    (void)response; /* if it was refused, the process is still silent, and it is asked again */
    ((cairn_process *)context)->membership->asking = false;
}

/* One transaction, so that the processes of a failed host cost one write of the log. */
typedef struct proposal {
    char keys[CAIRN_TXN_MAX][CAIRN_LOST_KEY_BYTES];
    cairn_compare missing[CAIRN_TXN_MAX];
    cairn_do puts[CAIRN_TXN_MAX];
} proposal;

static uint32_t next_to_lose(const cairn_process *p, uint32_t first)
{
    uint32_t peer = cairn_detector_next_suspect(p, first);

    while (peer < p->count && (peer == p->self || !cairn_may_lose(p, peer))) {
        peer = cairn_detector_next_suspect(p, peer + 1);
    }
    return peer < p->count ? peer : CAIRN_NO_RANK;
}

static void propose(cairn_process *p)
{
    uint32_t process = next_to_lose(p, 0);
    proposal *all = process == CAIRN_NO_RANK ? NULL : malloc(sizeof *all);
    uint32_t count = 0;
    char id[ID_BYTES];

    if (all == NULL) {
        return;
    }
    for (; process != CAIRN_NO_RANK && count < CAIRN_TXN_MAX; process = next_to_lose(p, process + 1), count++) {
        cairn_note(p, TRACE_SUSPICION, process, 0, 0);
        cairn_detector_log_suspect(p, process, "is proposed as lost");
        cairn_lost_key(p, process, all->keys[count]);
        all->missing[count] = (cairn_compare){.kind = CAIRN_COMPARE_MODIFIED, .key = all->keys[count]};
        all->puts[count] =
            (cairn_do){.kind = CAIRN_DO_PUT, .key = all->keys[count], .value = id, .bytes = own_id(p, id)};
    }
    const cairn_txn txn = {.compares = all->missing, .compare_count = count, .then = all->puts, .then_count = count};

    p->membership->asking = cairn_submit_txn(p, &txn, on_answer, p) == CAIRN_OK;
    free(all);
}

void cairn_bypass_suspects(cairn_process *p)
{
    for (uint32_t peer = cairn_detector_next_suspect(p, 0); peer < p->count;
         peer = cairn_detector_next_suspect(p, peer + 1)) {
        cairn_attendance_bypass(p, peer);
    }
    cairn_attendance_drive(p);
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
    (void)cairn_detector_look(p, now, p->hooks->patience(p));
    cairn_detector_rest(p, now);
    cairn_bypass_suspects(p);
    if (!own->asking && cairn_consensus_leads(p)) {
        propose(p);
    }
}
