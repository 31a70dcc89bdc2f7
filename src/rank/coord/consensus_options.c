/* What the environment says of the coordination service, and how its replica is opened. */
#include "rank/coord/consensus_parts.h"

#include "foundation/os/host.h"
#include "foundation/rundir/config.h"
#include "protocols/spanning/spanning.h"
#include "rank/runtime/proxy.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define WINDOW              256
#define LEARNER_WINDOW      32 /* it has no votes, and keeps only what its followers may have missed */
#define PIPELINE            32
#define SEGMENT_BYTES       ((uint64_t)1 << 20)
#define SHORT_SEGMENT_BYTES ((uint64_t)128 << 10)
#define ELECTION_DEFAULT    0.4 /* seconds */
/* The same where who dies is replaced: the leader, too, is to be missed soon. */
#define ELECTION_RECOVER   0.2
#define BEATS_PER_ELECTION 6
/* Where a rank's death ends the launch, only a leader that stalls is replaced, and ranks that are
 * not needed send and answer heartbeats seldom. */
#define ELECTION_QUIET (8 * CAIRN_QUIET_SECONDS)

/* Levels of the tree up to which these timeouts hold as they are. */
#define SMALL_DEPTH 3
/* Doublings of the election timeout in a larger job. A small one prefers a prompt failover. */
#define BACKOFF_MAX 4

/* The more ranks a job has, the longer the longest delay among them is. */
static double size_factor(uint32_t count)
{
    uint32_t depth = 0;

    for (spanning_range subtree = {0, count}; subtree.end - subtree.begin > 1; depth++) {
        subtree = spanning_branch(subtree, SPANNING_FANOUT, 0);
    }
    return depth <= SMALL_DEPTH ? 1.0 : depth / 2.0;
}

static uint64_t election_us(const cairn_process *p)
{
    const double usual = (p->recover ? ELECTION_RECOVER : ELECTION_DEFAULT) * size_factor(p->count);

    return (uint64_t)(cairn_config_number(CONFIG_ELECTION, usual) * 1e6);
}

static bool is_absent(const void *context, uint32_t member)
{
    const cairn_process *p = context;

    return member != p->consensus->self && !cairn_link_takes(p->link, cairn_consensus_speaker(p, member));
}

uint64_t cairn_consensus_heartbeat_us(const cairn_process *p)
{
    return election_us(p) / BEATS_PER_ELECTION;
}

mp_options consensus_paxos_options(const cairn_process *p, const cairn_group *group)
{
    const uint64_t least = p->survive || cairn_config_is_set(CONFIG_ELECTION) ? 0 : (uint64_t)(ELECTION_QUIET * 1e6);
    const uint64_t election = election_us(p) > least ? election_us(p) : least;
    bool leases = cairn_config_number(CONFIG_LEASES, 0.0) > 0.0;
    mp_options o = {.self = p->consensus->self,
                    .count = group->count,
                    .acceptor_count = group->acceptor_count,
                    .window = WINDOW,
                    .value_max = CONSENSUS_VALUE_MAX,
                    .pipeline = PIPELINE,
                    .heartbeat = cairn_consensus_heartbeat_us(p),
                    .election = election,
                    .lease = leases ? election / 2 : 0,
                    .backoff_max = size_factor(p->count) > 1.0 ? BACKOFF_MAX : 0,
                    .drift = 10,
                    .seed = (uint64_t)getpid(),
                    .spares = p->peers - p->count,
                    .is_absent = is_absent,
                    .context = p};

    memcpy(o.acceptors, group->acceptors, sizeof o.acceptors);
    /* Who stands in does so since nobody leads. */
    o.first = o.self == group->acceptors[0] || o.self != p->self;
    return o;
}

/* Longer segments are for logs that are busy. That of an unmodified program has only its snapshots. */
static uint64_t segment_bytes(void)
{
    const uint64_t usual = cairn_proxy.is_on ? SHORT_SEGMENT_BYTES : SEGMENT_BYTES;

    return (uint64_t)cairn_config_number(CONFIG_LOG_SEGMENT, (double)usual) / 512 * 512;
}

/* 0: the replica's default. */
static uint64_t image_after(void)
{
    return (uint64_t)cairn_config_number(CONFIG_IMAGE_AFTER, 0.0);
}

uint32_t consensus_wanted_acceptors(const cairn_process *p)
{
    uint32_t wanted = (uint32_t)cairn_config_number(CONFIG_ACCEPTORS, 0.0);

    if (wanted == 0 && p->survive) {
        return p->count >= 7 ? 7 : p->count >= 5 ? 5 : p->count >= 3 ? 3 : 1;
    }
    return wanted;
}

cairn_status consensus_open_replica(cairn_process *p, cairn_error *error)
{
    consensus *c = p->consensus;
    cairn_replica_options options = {.paxos = consensus_paxos_options(p, &c->group),
                                     .formed = c->group.formed,
                                     .log = {.segment_bytes = segment_bytes()},
                                     .image_after = image_after()};
    cairn_replica_host host = consensus_host(p);
    bool acceptor = false;
    cairn_status status = CAIRN_OK;

    options.lease_reads = options.paxos.lease > 0;
    for (uint32_t i = 0; i < c->group.acceptor_count; i++) {
        acceptor = acceptor || c->group.acceptors[i] == c->self;
    }
    if (cairn_random(&options.new_storage, sizeof options.new_storage, error) != CAIRN_OK ||
        cairn_random(&c->questions_asked, sizeof c->questions_asked, error) != CAIRN_OK) {
        return error->status;
    }
    options.new_storage |= 1;
    c->questions_asked >>= 16;
    if (acceptor && !c->has_disk) {
        cairn_group_folder(c->folder, p->dir, &c->group, c->self);
        status = cairn_disk_open(&c->disk, c->folder, error);
        c->has_disk = status == CAIRN_OK;
    }
    if (c->has_disk) {
        cairn_end_if_superseded(p); /* the log is free also after a later launch has ended */
    }
    options.paxos.window = acceptor ? WINDOW : LEARNER_WINDOW;
    options.disk = acceptor ? &c->disk : NULL;
    if (status == CAIRN_OK) {
        status = cairn_replica_open(&c->replica, &options, &host, cairn_now_us(), error);
    }
    return status;
}
