/* When so many acceptors have died at once that the rest is no majority, no view can be chosen, and
 * nobody takes a place. But the dead ones' logs are on disk, and that is all that an acceptor is:
 * "Paxos Made Simple" (section 2.5) lets it fail and come back from its stable storage. So a spare
 * of the same host (or a process that does not vote, if there is no spare) locks the log of one,
 * and speaks for it until a view says who carries its process, and that rank knows so. Then it
 * lets go, and that rank goes on from the log.
 *
 * Nothing is decided here, and nothing needs to be: the lock says that only one speaks, what the
 * one before had promised is in the log, and a message of it that comes late is as good as it ever
 * was. That it has ended is the kernel's word (detector/watch.h), never a suspicion. */
#include "rank/recovery/recover_parts.h"

#include "foundation/os/notify.h"
#include "foundation/os/time.h"

#include <unistd.h>

#define TURN_SECONDS 0.05 /* spares try one after the other */
/* Without a leader, where the ends of the others' processes are not seen. */
#define SILENT_SECONDS 1.0
#define RELIEF_SECONDS 5.0 /* for the new carrier to say that it knows the view */

/* RC_NONE: none is known to have ended. */
static uint32_t find_dead(const cairn_process *p, uint32_t *living)
{
    const cairn_group *group = cairn_consensus_group(p);
    uint32_t dead = RC_NONE;

    *living = 0;
    for (uint32_t i = 0; i < group->acceptor_count; i++) {
        if (!cairn_detector_ended(p, cairn_consensus_speaker(p, group->acceptors[i]))) {
            ++*living;
        } else if (dead == RC_NONE) {
            dead = group->acceptors[i];
        }
    }
    return dead;
}

static bool is_leaderless(cairn_process *p, double now)
{
    const double heard = cairn_consensus_led_at(p);

    p->recovery->led_at = heard > p->recovery->led_at ? heard : p->recovery->led_at;
    return now > p->recovery->led_at + SILENT_SECONDS;
}

static bool votes(const cairn_process *p, uint32_t process)
{
    const cairn_group *group = cairn_consensus_group(p);

    for (uint32_t i = 0; i < group->acceptor_count; i++) {
        if (group->acceptors[i] == process) {
            return true;
        }
    }
    return false;
}

/* The higher the sooner: spares go before processes, and each from the last rank down. */
static uint64_t order_of(const cairn_process *p, uint32_t peer)
{
    return ((uint64_t)(peer >= p->count) << 32) + p->ranks[peer];
}

static bool is_candidate(const cairn_process *p, uint32_t peer)
{
    return p->ranks[peer] != CAIRN_NO_RANK && !cairn_detector_ended(p, peer) && (peer >= p->count || !votes(p, peer));
}

/* Every candidate that goes before this rank has had its time. */
static bool is_own_turn(const cairn_process *p, double waited)
{
    double needed = TURN_SECONDS;

    for (uint32_t peer = p->peers; peer-- > 0 && needed <= waited;) {
        if (peer != p->self && is_candidate(p, peer) && order_of(p, peer) > order_of(p, p->self)) {
            needed += TURN_SECONDS;
        }
    }
    return needed <= waited;
}

/* A process that asks the service itself would see its questions refused. */
static bool can(const cairn_process *p)
{
    return p->self >= p->count ||
           (!votes(p, p->self) && p->coords == NULL && cairn_is_ready(p, p->self) && !p->finishing);
}

static void leave(const cairn_error *error)
{
    cairn_notify(CAIRN_NOTE, "a spare cannot vote: %s", error->text);
    _exit(CAIRN_EXIT_AGAIN); /* the others hear nothing of it any more, and find another one */
}

static void step_back(cairn_process *p)
{
    cairn_error error = {CAIRN_OK, ""};

    p->recovery->stands_in = false;
    if (cairn_consensus_step_back(p, &error) != CAIRN_OK) {
        leave(&error);
    }
}

static bool stands_in_for(cairn_process *p, uint32_t process)
{
    return p->recovery != NULL && p->recovery->stands_in && cairn_consensus_member(p) == process;
}

/* The new carrier may have no other rank to learn this view from, so it is asked when it has. */
void stand_in_moved(cairn_process *p, uint32_t process)
{
    recovery *r = p->recovery;

    if (stands_in_for(p, process)) {
        r->steps_back = r->steps_back > 0.0 ? r->steps_back : cairn_monotonic() + RELIEF_SECONDS;
        cairn_send_control(p, process, CONTROL_STANDS_IN, process);
    }
}

void stand_in_relieve(cairn_process *p)
{
    const uint32_t peer = recovery_peer_of(p, p->recovery->substitute);

    if (peer != RC_NONE) {
        cairn_send_control(p, peer, CONTROL_TAKEN, p->self);
    }
}

void cairn_stand_in_told(cairn_process *p, const cairn_frame *frame)
{
    const uint32_t process = (uint32_t)frame->envelope->sequence;
    recovery *r = p->recovery;

    if (r != NULL && frame->envelope->tag == CONTROL_STANDS_IN) {
        r->substitute = p->ranks[frame->from];
        if (p->self == process && !r->taking) {
            stand_in_relieve(p);
        }
    } else if (stands_in_for(p, process)) {
        r->steps_back = cairn_monotonic();
    }
}

void stand_in_drive(cairn_process *p, double now)
{
    recovery *r = p->recovery;
    uint32_t living;
    uint32_t dead;
    bool leaderless;
    cairn_error error = {CAIRN_OK, ""};
    cairn_status status;

    if (r->taking || cairn_consensus_core(p) == NULL || cairn_consensus_failed(p)) {
        return;
    }
    if (r->stands_in) {
        if (r->steps_back > 0.0 && now >= r->steps_back) {
            step_back(p);
        }
        return;
    }
    r->steps_back = 0.0;
    if (!can(p)) {
        return;
    }
    leaderless = is_leaderless(p, now);
    dead = find_dead(p, &living);
    if (dead == RC_NONE || (living >= px_majority(cairn_consensus_group(p)->acceptor_count) && !leaderless)) {
        r->needed_since = 0.0;
        return;
    }
    r->needed_since = r->needed_since > 0.0 ? r->needed_since : now;
    if (!is_own_turn(p, now - r->needed_since)) {
        return;
    }
    r->needed_since = 0.0;
    status = cairn_consensus_stand_in(p, dead, &error);
    if (status == CAIRN_OK) {
        r->stands_in = true;
    } else if (status != CAIRN_E_BUSY) {
        leave(&error);
    }
}
