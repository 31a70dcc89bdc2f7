/* Who is suspected: a process of which no messages came for too long (detector/accrual.h, unless
 * CAIRN_LOST_AFTER says how long a silence may be), or whose end the kernel has reported
 * (detector/watch.h and tether.h).
 *
 * Heartbeats are answered by the thread that drives, which may block on a file or wait for a core.
 * So a silent process is probed (tether.h), and its silence counts from its last excuse on. */
#include "base/invariant.h"
#include "detector/accrual.h"
#include "os/time.h"
#include "process/coord/consensus.h"
#include "process/membership/membership_parts.h"
#include "process/membership/process_directory.h"
#include "process/replication/tables.h"

#include <stdlib.h>

#define LOOK_SECONDS 0.01 /* between two looks at who is silent */
#define NOBODY       UINT32_MAX

/* Between knowing that a process has ended and saying so: what it sent last, that it leaves above
 * all, is taken in first; of a neighbour it is in this host's memory already. Who does not lead
 * gives the leader time to say it. */
#define ENDED_SECONDS     0.02
#define NEIGHBOUR_SECONDS 0.003
#define OTHERS_SECONDS    0.05
#define TELL_SECONDS      0.25 /* until it is said again to those who decide */

#define ASK_BEATS 2   /* heartbeats that are missing when a silent one's kernel is asked */
#define TRIES     100 /* looks, until the next one is tried                             */

#define STALLED_US    UINT64_C(100000) /* without a look: this process reports that it is stalled */
#define PROBE_SECONDS 0.2              /* without an answer to a probe: the kernel is asked */
/* How long a silence is excused. A process that drives and is not heard has lost its MPI transport. */
#define STALLED_MAX_US UINT64_C(120000000)
#define IN_MPI_MAX_US  UINT64_C(4000000)
#define DRIVING_MAX_US UINT64_C(2000000) /* since it was last stalled */

/* The answer to a probe. */
enum liveness { LIVENESS_NONE, LIVENESS_DRIVING, LIVENESS_STALLED, LIVENESS_IN_MPI };

struct cairn_detector {
    const cairn_process *process;
    _Atomic uint64_t looked_us; /* read by the thread that answers probes */
    cairn_accrual *accrual;
    process_directory *directory; /* NULL: none */
    bool leads;
    uint32_t followed; /* the last leader but this process; NOBODY */
    uint64_t heartbeat_us;
    double tell_at;
    double due;            /* when what is known of an end is to be said */
    uint32_t tried, tries; /* whose kernel is tried, and how often it was looked at */
    struct {
        uint64_t heard;
        double ended_at;    /* when its end became known; 0: has not ended */
        double grace;       /* seconds from then on                          */
        bool asked;         /* its kernel, in this silence         */
        double answered_at; /* a probe */
        double excused_at;
        uint64_t stalled_us; /* its silence when it was last stalled */
    } peer[];                /* [peers] */
};

/* Runs in the thread that answers probes. A process that has failed drives no more, and has no excuse. */
static uint8_t own_liveness(void *context)
{
    const struct cairn_detector *d = context;
    const cairn_status fatal = __atomic_load_n(&d->process->fatal, __ATOMIC_RELAXED);

    if (cairn_now_us() < atomic_load(&d->looked_us) + STALLED_US || (fatal != CAIRN_OK && fatal != CAIRN_E_ROLLBACK)) {
        return LIVENESS_DRIVING;
    }
    return atomic_load(&cairn_link_blocks) ? LIVENESS_IN_MPI : LIVENESS_STALLED;
}

/* NULL: no memory now; tried again with the next look. */
static struct cairn_detector *make(const cairn_process *p)
{
    uint64_t heartbeat = cairn_consensus_heartbeat_us(p);
    cairn_accrual_options o = cairn_accrual_defaults(heartbeat);
    struct cairn_detector *d = calloc(1, sizeof *d + p->peers * sizeof d->peer[0]);
    void *memory = malloc(cairn_accrual_bytes(p->peers, o.window));
    cairn_tether_options sockets = p->membership->sockets;

    if (d == NULL || memory == NULL) {
        free(d);
        free(memory);
        return NULL;
    }
    d->accrual = cairn_accrual_init(memory, p->peers, &o, cairn_now_us());
    d->process = p;
    sockets.context = d;
    sockets.state = own_liveness;
    d->directory = directory_new(p, &sockets);
    d->followed = NOBODY;
    d->heartbeat_us = heartbeat;
    return d;
}

/* Who follows has heard the leader alone: as a leader it begins to hear the others now. The leader
 * before this one has been silent for long; but it may have been the network between others, and is
 * asked once more. */
static void begin_to_lead(const cairn_process *p, struct cairn_detector *d, uint64_t now)
{
    for (uint32_t i = 0; i < p->peers; i++) {
        if (i == d->followed) {
            uint64_t silence = cairn_accrual_silence(d->accrual, i, now) + 3 * d->heartbeat_us / 2;
            uint64_t allowed = cairn_accrual_allowed(d->accrual, i);

            cairn_accrual_forgive(d->accrual, i, silence > allowed ? silence - allowed : 0);
        } else if (d->peer[i].ended_at <= 0.0) {
            cairn_accrual_forget(d->accrual, i, now);
            cairn_accrual_heard(d->accrual, i, now);
            cairn_accrual_known(d->accrual, i,
                                directory_has(d->directory, i) ? CAIRN_ACCRUAL_EXISTS : CAIRN_ACCRUAL_UNKNOWN);
        }
    }
}

static void hear(const cairn_process *p, struct cairn_detector *d, uint64_t now)
{
    const mp *core = cairn_consensus_core(p);
    const uint32_t *speaker = cairn_consensus_speakers(p);
    uint32_t leader = mp_leader(core) < p->peers ? speaker[mp_leader(core)] : NOBODY;
    bool leads = cairn_consensus_leads(p);

    for (uint32_t i = 0; i < p->peers; i++) {
        uint64_t heard = mp_heard(core, i);

        if (heard != d->peer[i].heard) {
            d->peer[i].heard = heard;
            if (speaker[i] != p->self) {
                cairn_accrual_heard(d->accrual, speaker[i], heard);
            }
        }
    }
    cairn_accrual_look(d->accrual, now);
    CAIRN_CHECK_CORE(cairn_accrual_check, d->accrual);
    if (leads && !d->leads) {
        begin_to_lead(p, d, now);
    }
    d->leads = leads;
    if (!leads && leader < p->peers && leader != p->self) {
        d->followed = leader;
    }
}

bool cairn_detector_is_due(cairn_process *p, double now)
{
    return now >= p->membership->look_at || cairn_has_seen_end(p);
}

void cairn_detector_rest(cairn_process *p, double now)
{
    membership *own = p->membership;
    const struct cairn_detector *d = own->detector;
    double next = now + LOOK_SECONDS;

    own->look_at = d != NULL && d->due > now && d->due < next ? d->due : next;
}

static void end(cairn_process *p, struct cairn_detector *d, uint32_t who, double now)
{
    if (d->peer[who].ended_at <= 0.0) {
        cairn_accrual_dead(d->accrual, who);
        cairn_link_mute(p->link, who);
        d->peer[who].ended_at = now;
        d->peer[who].grace = directory_neighbour(d->directory, who) ? NEIGHBOUR_SECONDS : ENDED_SECONDS;
        d->due = now + d->peer[who].grace;
        cairn_detector_rest(p, now);
        cairn_consensus_ended(p, who);
        cairn_tables_ended(p, who);
    }
}

/* Those who vote: the leader is among them, and who is to follow it when it was the leader that
 * ended. */
static void tell(cairn_process *p, uint32_t who)
{
    const cairn_group *group = cairn_consensus_group(p);
    uint64_t number = (uint64_t)who << 32 | p->ranks[who];

    for (uint32_t i = 0; i < group->acceptor_count; i++) {
        if (group->acceptors[i] != p->self && group->acceptors[i] != who) {
            cairn_send_control(p, group->acceptors[i], CONTROL_ENDED, number);
        }
    }
}

/* As long as nothing has come of it: who was told may not have heard yet which rank carries that
 * process now. */
static void tell_again(cairn_process *p, struct cairn_detector *d, double now)
{
    if (now < d->tell_at) {
        return;
    }
    d->tell_at = now + TELL_SECONDS;
    for (uint32_t i = 0; i < p->peers; i++) {
        if (d->peer[i].ended_at > 0.0 && now > d->peer[i].ended_at + TELL_SECONDS && cairn_may_lose(p, i)) {
            tell(p, i);
        }
    }
}

/* What the kernels say by themselves. */
static void learn(cairn_process *p, struct cairn_detector *d, double now)
{
    uint32_t who;
    directory_event event;

    while ((event = directory_poll(p, d->directory, now, &who)) != DIRECTORY_NOTHING) {
        if (event == DIRECTORY_FOUND) {
            cairn_accrual_known(d->accrual, who, CAIRN_ACCRUAL_EXISTS);
        } else {
            end(p, d, who, now);
            tell(p, who);
        }
    }
    tell_again(p, d, now);
}

/* The kernel of one that is not silent: whoever never answered may have its reasons not to do so
 * later. */
static void try_one(const cairn_process *p, struct cairn_detector *d, double now)
{
    uint32_t i = d->tried;

    if (!d->leads || d->peer[i].asked) {
        return;
    }
    if (i == p->self || d->peer[i].ended_at > 0.0 || directory_has(d->directory, i) ||
        directory_answered(d->directory, i) || ++d->tries > TRIES) {
        directory_relent(d->directory, i);
        d->tried = i + 1 < p->peers ? i + 1 : 0;
        d->tries = 0;
        return;
    }
    (void)directory_ask(d->directory, i, now);
}

/* With CAIRN_LOST_AFTER only a stall is an excuse. */
static bool is_excused(const cairn_process *p, enum liveness state, uint64_t silence, uint64_t stalled)
{
    if (state == LIVENESS_STALLED) {
        return silence < STALLED_MAX_US;
    }
    return p->membership->lost_after <= 0.0 &&
           silence < (state == LIVENESS_IN_MPI ? IN_MPI_MAX_US : stalled + DRIVING_MAX_US);
}

/* A process may be so starved that it does not even answer probes. On this host the kernel tells
 * that from being stopped. */
static void probe(const cairn_process *p, struct cairn_detector *d, uint32_t who, double now)
{
    const uint64_t silence = cairn_accrual_silence(d->accrual, who, cairn_now_us());
    enum liveness state = (enum liveness)directory_probe(d->directory, who, now);

    if (state == LIVENESS_NONE && now > d->peer[who].answered_at + PROBE_SECONDS &&
        directory_is_busy(d->directory, who)) {
        state = LIVENESS_STALLED;
    }
    if (state == LIVENESS_NONE) {
        return;
    }
    d->peer[who].answered_at = now;
    if (state == LIVENESS_STALLED) {
        d->peer[who].stalled_us = silence;
    }
    if (is_excused(p, state, silence, d->peer[who].stalled_us)) {
        d->peer[who].excused_at = now;
        cairn_accrual_forgive(d->accrual, who, silence);
    }
}

/* The leader probes all that are silent. An acceptor probes a silent leader, which it may have to
 * judge as soon as it is elected. */
static void probe_silent(const cairn_process *p, struct cairn_detector *d, double now)
{
    const uint64_t now_us = cairn_now_us();
    const uint32_t followed = cairn_consensus_votes(p, p->self) ? d->followed : NOBODY;

    for (uint32_t i = 0; i < p->peers; i++) {
        if ((d->leads || i == followed) && i != p->self && d->peer[i].ended_at <= 0.0 &&
            cairn_accrual_silence(d->accrual, i, now_us) > ASK_BEATS * d->heartbeat_us) {
            probe(p, d, i, now);
        } else {
            d->peer[i].stalled_us = 0;
        }
    }
}

/* What they say when they are asked: only the leader has to know, of who is silent. */
static void ask(const cairn_process *p, struct cairn_detector *d, double now)
{
    uint64_t now_us = cairn_now_us();
    static const cairn_accrual_word words[] = {[CAIRN_TETHER_UNKNOWN] = CAIRN_ACCRUAL_UNKNOWN,
                                               [CAIRN_TETHER_EXISTS] = CAIRN_ACCRUAL_EXISTS,
                                               [CAIRN_TETHER_UNREACHABLE] = CAIRN_ACCRUAL_UNREACHABLE};

    for (uint32_t i = 0; i < p->peers; i++) {
        bool silent = d->leads && i != p->self && d->peer[i].ended_at <= 0.0 && !directory_has(d->directory, i) &&
                      cairn_accrual_silence(d->accrual, i, now_us) > ASK_BEATS * d->heartbeat_us;

        if (silent && now < d->peer[i].answered_at + PROBE_SECONDS) {
            directory_relent(d->directory, i); /* a stalled process accepts nothing: its backlog would fill up */
            cairn_accrual_known(d->accrual, i, CAIRN_ACCRUAL_EXISTS);
        } else if (silent) {
            cairn_accrual_known(d->accrual, i, words[directory_ask(d->directory, i, now)]);
        } else if (d->peer[i].asked) {
            directory_relent(d->directory, i);
            cairn_accrual_known(d->accrual, i,
                                directory_has(d->directory, i) ? CAIRN_ACCRUAL_EXISTS : CAIRN_ACCRUAL_UNKNOWN);
        }
        d->peer[i].asked = silent;
    }
    try_one(p, d, now);
}

static bool is_suspected(const cairn_process *p, struct cairn_detector *d, uint32_t who, double now, double more)
{
    membership *own = p->membership;

    if (d->peer[who].ended_at > 0.0) {
        return now >= d->peer[who].ended_at + d->peer[who].grace + (d->leads ? 0.0 : OTHERS_SECONDS);
    }
    if (!d->leads) {
        return false;
    }
    if (own->lost_after > 0.0) {
        return cairn_consensus_silent(p, who) > own->lost_after + more &&
               now > d->peer[who].excused_at + own->lost_after;
    }
    cairn_accrual_forgive(d->accrual, who, (uint64_t)(more * 1e6));
    return cairn_accrual_suspects(d->accrual, who, cairn_now_us());
}

static struct cairn_detector *detector(cairn_process *p)
{
    membership *own = p->membership;

    if (own->detector == NULL) {
        own->detector = make(p);
        if (own->detector != NULL && own->detector->directory != NULL) {
            cairn_watch_ends(p, directory_fd(own->detector->directory));
        }
    }
    return own->detector;
}

void cairn_detector_start(cairn_process *p)
{
    const struct cairn_detector *d = p->survive && p->consensus != NULL ? detector(p) : NULL;

    if (d != NULL) {
        directory_announce(p, d->directory);
    }
}

bool cairn_detector_look(cairn_process *p, double now)
{
    struct cairn_detector *d = detector(p);

    if (d == NULL || cairn_consensus_core(p) == NULL) {
        return false;
    }
    atomic_store(&d->looked_us, cairn_now_us());
    hear(p, d, cairn_now_us());
    learn(p, d, now);
    probe_silent(p, d, now);
    ask(p, d, now);
    return true;
}

bool cairn_detector_suspects(cairn_process *p, uint32_t peer, double now, double more)
{
    membership *own = p->membership;

    return own->detector != NULL && is_suspected(p, own->detector, peer, now, more);
}

void cairn_detector_told(cairn_process *p, uint64_t number)
{
    uint32_t who = (uint32_t)(number >> 32);
    struct cairn_detector *d;

    if (cairn_consensus_core(p) != NULL && who < p->peers && who != p->self && p->ranks[who] == (uint32_t)number &&
        (d = detector(p)) != NULL) {
        end(p, d, who, cairn_monotonic());
    }
}

double cairn_detector_silence(const cairn_process *p, uint32_t peer)
{
    membership *own = p->membership;

    return own->detector == NULL ? 0.0
                                 : (double)cairn_accrual_silence(own->detector->accrual, peer, cairn_now_us()) * 1e-6;
}

void cairn_detector_here(cairn_process *p, const cairn_frame *frame)
{
    struct cairn_detector *d = p->consensus == NULL ? NULL : detector(p);

    if (d != NULL) {
        directory_told(d->directory, frame);
    }
}

bool cairn_detector_ended(const cairn_process *p, uint32_t peer)
{
    membership *own = p->membership;

    return own->detector != NULL && own->detector->peer[peer].ended_at > 0.0;
}

void cairn_detector_moved(cairn_process *p, uint32_t peer, uint32_t from)
{
    struct cairn_detector *d = p->membership->detector;

    p->membership->left[peer] = false;
    if (d != NULL) {
        uint64_t now = cairn_now_us();

        cairn_accrual_forget(d->accrual, peer, now);
        cairn_accrual_heard(d->accrual, peer, now);
        directory_moved(d->directory, peer, from);
        d->peer[peer].ended_at = d->peer[from].ended_at;
        d->peer[peer].grace = d->peer[from].grace;
        d->peer[from].ended_at = 0.0;
        if (d->peer[peer].ended_at > 0.0) {
            cairn_accrual_dead(d->accrual, peer);
        } else if (directory_has(d->directory, peer)) {
            cairn_accrual_known(d->accrual, peer, CAIRN_ACCRUAL_EXISTS);
        }
    }
}
