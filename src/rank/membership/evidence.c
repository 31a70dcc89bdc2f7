#include "rank/membership/evidence.h"

#include "foundation/os/notify.h"
#include "foundation/rundir/config.h"

#include <errno.h>
#include <string.h>
#include <sys/epoll.h>

static void warn_no_sockets(const cairn_process *p, int error)
{
    char why[200] = "";

    if (error == ENODEV) {
        (void)snprintf(why, sizeof why, "the interface has no IPv4 address (%s)",
                       cairn_config_name(CONFIG_LIVENESS_INTERFACE));
    } else if (error == EADDRINUSE) {
        (void)snprintf(why, sizeof why, "no port is free (%s)", cairn_config_name(CONFIG_LIVENESS_PORTS));
    }
    cairn_notify(CAIRN_NOTE, "rank %u has no liveness sockets, and may be declared lost when it is only slow: %s",
                 p->self, why[0] != '\0' ? why : strerror(error));
}

/* If that fails, the next look finds the event. */
static void wake_on(int epoll, int fd)
{
    struct epoll_event event = {.events = EPOLLIN | EPOLLET};

    (void)epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &event);
}

void evidence_open(cairn_process *p, evidence *e, const cairn_tether_options *sockets)
{
    const int epoll = epoll_create1(EPOLL_CLOEXEC);

    if (cairn_pidwatch_open(&e->watch, p->peers) == CAIRN_OK) {
        wake_on(epoll, cairn_pidwatch_fd(e->watch));
    }
    if (cairn_tether_open(&e->tether, p->peers, sockets) == CAIRN_OK) {
        wake_on(epoll, cairn_tether_fd(e->tether));
    } else {
        warn_no_sockets(p, errno);
    }
    cairn_watch_ends(p, epoll);
    e->own = directory_own_location(e->tether);
}

static bool has_pid(const evidence *e, uint32_t slot)
{
    return e->watch != NULL && cairn_pidwatch_has(e->watch, slot);
}

bool evidence_watch(evidence *e, uint32_t slot, const rank_location *location, bool holds)
{
    if (e->watch != NULL && location->place == e->own.place &&
        cairn_pidwatch_add(e->watch, slot, location->pid, location->begun) == CAIRN_E_NOT_FOUND) {
        return false;
    }
    if (e->tether != NULL && cairn_tether_meet(e->tether, slot, &location->address) == CAIRN_OK && holds &&
        !has_pid(e, slot)) {
        cairn_tether_hold(e->tether, slot);
    }
    return true;
}

void evidence_unwatch(evidence *e, uint32_t slot)
{
    if (e->watch != NULL) {
        cairn_pidwatch_drop(e->watch, slot);
    }
    if (e->tether != NULL) {
        cairn_tether_forget(e->tether, slot);
    }
}

cairn_liveness evidence_probe(evidence *e, uint32_t slot, uint64_t now_us)
{
    return e->tether != NULL ? (cairn_liveness)cairn_tether_probe(e->tether, slot, now_us) : LIVENESS_NONE;
}

bool evidence_is_busy(const evidence *e, uint32_t slot)
{
    return e->watch != NULL && cairn_pidwatch_is_busy(e->watch, slot);
}

cairn_accrual_word evidence_ask(evidence *e, uint32_t slot, bool insists, uint64_t now_us)
{
    static const cairn_accrual_word words[] = {[CAIRN_TETHER_UNKNOWN] = CAIRN_ACCRUAL_UNKNOWN,
                                               [CAIRN_TETHER_EXISTS] = CAIRN_ACCRUAL_EXISTS,
                                               [CAIRN_TETHER_UNREACHABLE] = CAIRN_ACCRUAL_UNREACHABLE};

    if (has_pid(e, slot)) {
        return CAIRN_ACCRUAL_EXISTS;
    }
    if (e->tether != NULL && insists) {
        return words[cairn_tether_ask(e->tether, slot, now_us)];
    }
    if (e->tether != NULL) {
        cairn_tether_relent(e->tether, slot);
    }
    return CAIRN_ACCRUAL_UNKNOWN;
}

uint32_t evidence_poll(evidence *e, uint64_t now_us)
{
    const uint32_t near = e->watch != NULL ? cairn_pidwatch_poll(e->watch) : CAIRN_PIDWATCH_NONE;

    if (near != CAIRN_PIDWATCH_NONE) {
        return near;
    }
    const uint32_t far = e->tether != NULL ? cairn_tether_poll(e->tether, now_us) : CAIRN_TETHER_NONE;

    return far != CAIRN_TETHER_NONE ? far : SUSPICION_NONE;
}
