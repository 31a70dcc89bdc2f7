/* The shell of the failure detector (detector/suspicion/suspicion.h). */
#include "foundation/base/invariant.h"
#include "foundation/os/debug_log.h"
#include "protocols/spanning/spanning.h"
#include "rank/coord/consensus.h"
#include "rank/membership/evidence.h"
#include "rank/membership/membership_parts.h"
#include "rank/runtime/modules.h"

#include <stdlib.h>

#define LOOK_SECONDS 0.01
#define STALLED_US   UINT64_C(100000) /* without a look: this process reports that it is stalled */
/* Of a suspect in a CONTROL_SUSPICION: peer, rank, silence in milliseconds (u32), is_unreachable (u8). */
#define SUSPECT_BYTES 13

typedef struct cairn_detector {
    cairn_process *process;
    _Atomic uint64_t looked_us; /* read by the thread that answers probes */
    cairn_suspicion *core;
    process_directory directory;
    evidence evidence;
    bool has_started;
} cairn_detector;

/* Runs in the thread that answers probes. A process that has failed drives no more, and has no
 * excuse. The load of `fatal` is relaxed, since the next probe corrects an old value. */
static uint8_t own_liveness(void *context)
{
    const cairn_detector *d = context;
    const cairn_status fatal = __atomic_load_n(&d->process->fatal, __ATOMIC_RELAXED);

    if (cairn_now_us() < atomic_load(&d->looked_us) + STALLED_US || (fatal != CAIRN_OK && fatal != CAIRN_E_ROLLBACK)) {
        return LIVENESS_DRIVING;
    }
    return atomic_load(&cairn_link_blocks) ? LIVENESS_IN_MPI : LIVENESS_STALLED;
}

/* ---------------------------------------------------------------- what the core asks for */

static bool is_absent(void *context, uint32_t peer)
{
    const cairn_detector *d = context;
    const cairn_process *p = d->process;

    return peer < p->count ? !cairn_alive(p, peer) : p->ranks[peer] == CAIRN_NO_RANK;
}

static const char *role_of(const cairn_process *p, uint32_t peer)
{
    return peer < p->count ? "rank" : "spare";
}

static uint32_t host_of(void *context, uint32_t peer)
{
    return cairn_host_of(((const cairn_detector *)context)->process, peer);
}

static uint64_t heard(void *context, uint32_t peer)
{
    return cairn_consensus_heard(((const cairn_detector *)context)->process, peer);
}

static void send_message(void *context, uint32_t to, const cairn_suspicion_message *message)
{
    cairn_process *p = ((cairn_detector *)context)->process;
    cairn_pack pack = {0};

    for (uint32_t i = 0; i < message->count; i++) {
        const cairn_suspect *suspect = &message->suspects[i];

        cairn_pack_u32(&pack, suspect->peer);
        cairn_pack_u32(&pack, p->ranks[suspect->peer]);
        cairn_pack_u32(&pack, suspect->silence_ms);
        cairn_pack_u8(&pack, suspect->is_unreachable ? 1 : 0);
    }
    if (cairn_pack_ok(&pack)) {
        cairn_send_control_bytes(p, to, CONTROL_SUSPICION, message->kind, pack.data, pack.bytes);
    }
    free(pack.data);
}

static bool watch(void *context, uint32_t slot, uint32_t peer, bool holds)
{
    cairn_detector *d = context;
    const rank_location location = directory_find(&d->directory, d->process->ranks[peer]);

    return evidence_watch(&d->evidence, slot, &location, holds);
}

static void unwatch(void *context, uint32_t slot)
{
    evidence_unwatch(&((cairn_detector *)context)->evidence, slot);
}

static cairn_liveness probe(void *context, uint32_t slot)
{
    return evidence_probe(&((cairn_detector *)context)->evidence, slot, cairn_now_us());
}

static bool is_busy(void *context, uint32_t slot)
{
    return evidence_is_busy(&((cairn_detector *)context)->evidence, slot);
}

static cairn_accrual_word ask(void *context, uint32_t slot, bool insists)
{
    return evidence_ask(&((cairn_detector *)context)->evidence, slot, insists, cairn_now_us());
}

static void ended(void *context, uint32_t peer)
{
    cairn_process *p = ((cairn_detector *)context)->process;

    if (cairn_consensus_leads(p)) {
        CAIRN_DEBUG(DEBUG_FAILURE, "%s %u has ended, as a watcher of its process has seen", role_of(p, peer), peer);
    }
    cairn_link_mute(p->link, peer);
    cairn_report_memory_kill(p);
    cairn_consensus_ended(p, peer);
    CAIRN_FOR_MODULES_WITH(rank_ended) {
        module->rank_ended(p, peer);
    }
}

/* ---------------------------------------------------------------- begin */

static cairn_status open_detector(cairn_process *p, cairn_detector *d, uint64_t token)
{
    const cairn_suspicion_options options = {.self = p->self,
                                             .processes = p->count,
                                             .count = p->peers,
                                             .fanout = SPANNING_FANOUT,
                                             .lost_after_us = (uint64_t)(p->membership->lost_after * 1e6),
                                             .accrual = cairn_accrual_defaults(cairn_consensus_heartbeat_us(p))};
    const cairn_suspicion_shell shell = {.context = d,
                                         .is_absent = is_absent,
                                         .host_of = host_of,
                                         .heard = heard,
                                         .send = send_message,
                                         .watch = watch,
                                         .unwatch = unwatch,
                                         .probe = probe,
                                         .is_busy = is_busy,
                                         .ask = ask,
                                         .ended = ended};
    cairn_tether_options sockets = p->membership->sockets;

    sockets.token = token;
    sockets.context = d;
    sockets.state = own_liveness;
    evidence_open(p, &d->evidence, &sockets);
    d->core = cairn_suspicion_new(&options, &shell, cairn_now_us());
    return d->core != NULL ? CAIRN_OK : cairn_fail(&p->error, CAIRN_E_NOMEM, "the failure detector");
}

cairn_status cairn_detector_gather(cairn_process *p)
{
    uint64_t token = 0;

    if (!p->survive || p->dir[0] == '\0') {
        return CAIRN_OK;
    }
    /* The detector lives as long as the process, since its sockets must. */
    cairn_detector *d = calloc(1, sizeof *d);

    if (d == NULL) {
        return cairn_fail(&p->error, CAIRN_E_NOMEM, "the failure detector");
    }
    d->process = p;
    p->membership->detector = d;
    cairn_status status = directory_share_secret(p, &d->directory, &token);

    status = status == CAIRN_OK ? open_detector(p, d, token) : status;
    return status == CAIRN_OK ? directory_gather(p, &d->directory, &d->evidence.own) : status;
}

const process_directory *cairn_detector_directory(const cairn_process *p)
{
    return p->membership->detector != NULL ? &p->membership->detector->directory : NULL;
}

void cairn_detector_start(cairn_process *p)
{
    cairn_detector *d = p->membership->detector;

    if (d != NULL) {
        d->has_started = true;
        cairn_link_tolerate_breaks();
    }
}

/* ---------------------------------------------------------------- looks */

static cairn_suspicion *core_of(const cairn_process *p)
{
    return p->membership->detector != NULL ? p->membership->detector->core : NULL;
}

bool cairn_detector_is_due(cairn_process *p, double now)
{
    return now >= p->membership->look_at || cairn_has_seen_end(p);
}

void cairn_detector_rest(cairn_process *p, double now)
{
    const double due = core_of(p) != NULL ? (double)cairn_suspicion_due(core_of(p)) * 1e-6 : now + LOOK_SECONDS;

    p->membership->look_at = due < now + LOOK_SECONDS ? due : now + LOOK_SECONDS;
}

static cairn_suspicion_group group_of(const cairn_process *p)
{
    const cairn_group *acceptors = cairn_consensus_group(p);
    const uint32_t leader = mp_leader(cairn_consensus_core(p));
    cairn_suspicion_group group = {.leader = SUSPICION_NONE, .voter_count = acceptors->acceptor_count};

    if (cairn_consensus_leads(p)) {
        group.leader = p->self;
    } else if (leader < p->peers && cairn_consensus_speaker(p, leader) != p->self) {
        group.leader = cairn_consensus_speaker(p, leader);
    }
    for (uint32_t i = 0; i < group.voter_count; i++) {
        group.voters[i] = cairn_consensus_speaker(p, acceptors->acceptors[i]);
    }
    return group;
}

bool cairn_detector_look(cairn_process *p, double now, double more)
{
    cairn_detector *d = p->membership->detector;
    const uint64_t now_us = cairn_now_us();

    if (d == NULL || !d->has_started || cairn_consensus_core(p) == NULL || cairn_all_left(p)) {
        p->membership->look_at = now + LOOK_SECONDS;
        return false;
    }
    atomic_store(&d->looked_us, now_us);
    for (uint32_t slot; (slot = evidence_poll(&d->evidence, now_us)) != SUSPICION_NONE;) {
        cairn_suspicion_exited(d->core, slot, now_us);
    }
    const cairn_suspicion_group group = group_of(p);

    cairn_suspicion_look(d->core, &group, now_us, (uint64_t)(more * 1e6));
    CAIRN_CHECK_CORE(cairn_suspicion_check, d->core);
    return true;
}

uint32_t cairn_detector_next_suspect(const cairn_process *p, uint32_t first)
{
    return core_of(p) != NULL ? cairn_suspicion_next_suspect(core_of(p), first) : CAIRN_NO_RANK;
}

uint32_t cairn_detector_next_ended(const cairn_process *p, uint32_t first)
{
    return core_of(p) != NULL ? cairn_suspicion_next_ended(core_of(p), first) : CAIRN_NO_RANK;
}

bool cairn_detector_ended(const cairn_process *p, uint32_t peer)
{
    return cairn_detector_next_ended(p, peer) == peer;
}

double cairn_detector_silence(const cairn_process *p, uint32_t peer)
{
    return core_of(p) != NULL ? (double)cairn_suspicion_silence(core_of(p), peer) * 1e-6 : 0.0;
}

void cairn_detector_log_suspect(const cairn_process *p, uint32_t peer, const char *decision)
{
    if (cairn_detector_ended(p, peer)) {
        CAIRN_DEBUG(DEBUG_FAILURE, "%s %u %s: its process has ended", role_of(p, peer), peer, decision);
    } else {
        CAIRN_DEBUG(DEBUG_FAILURE, "%s %u %s: it has been silent for %.3f s (%s)", role_of(p, peer), peer, decision,
                    cairn_detector_silence(p, peer),
                    p->membership->lost_after > 0.0 ? "the user has set the limit" : "the limit is adaptive");
    }
}

/* ---------------------------------------------------------------- what other ranks send */

void cairn_detector_told(cairn_process *p, const cairn_frame *frame)
{
    cairn_unpack from = {.data = frame->payload, .bytes = (size_t)frame->envelope->bytes};
    cairn_suspect *suspects = core_of(p) != NULL ? calloc((from.bytes / SUSPECT_BYTES) + 1, sizeof *suspects) : NULL;
    cairn_suspicion_message message = {.kind = (cairn_suspicion_kind)frame->envelope->sequence, .suspects = suspects};

    if (suspects == NULL) {
        return;
    }
    while (cairn_unpack_left(&from) >= SUSPECT_BYTES) {
        cairn_suspect *suspect = &suspects[message.count];
        const uint32_t peer = cairn_unpack_u32(&from);

        suspect->peer = cairn_consensus_peer_of(p, peer, cairn_unpack_u32(&from));
        suspect->silence_ms = cairn_unpack_u32(&from);
        suspect->is_unreachable = cairn_unpack_u8(&from) != 0;
        message.count += suspect->peer != CAIRN_NO_RANK ? 1 : 0;
    }
    cairn_suspicion_receive(core_of(p), frame->from, &message, cairn_now_us());
    p->membership->look_at = message.count > 0 ? 0.0 : p->membership->look_at;
    free(suspects);
}

void cairn_detector_moved(cairn_process *p, uint32_t peer, uint32_t from)
{
    if (core_of(p) != NULL) {
        cairn_suspicion_moved(core_of(p), peer, from, cairn_now_us());
    }
}
