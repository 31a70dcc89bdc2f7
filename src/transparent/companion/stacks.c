/* The rank's reply to `cairn status --stacks`. A program that waits in MPI describes that itself
 * (transparent/remote/stacks.c). Of any other one the companion knows only what the kernel says. */
#include "transparent/companion/companion.h"

#include "foundation/os/proc.h"
#include "foundation/rundir/blocked.h"
#include "foundation/rundir/paths.h"
#include "rank/membership/stacks.h"

#define REPLY_SECONDS 1.5 /* for the program */

static cairn_activity activity_outside_mpi(const companion *c)
{
    const pid_t pid = c->program.tree == NULL ? 0 : cairn_relay_program(c->relay);
    cairn_proc_stat stat;

    if (pid == 0 || cairn_proc_read_stat(pid, pid, &stat) != CAIRN_OK || stat.ended) {
        return c->program.state == PROGRAM_RUNS ? ACTIVITY_COMPUTES : ACTIVITY_ENDED;
    }
    if (stat.state == 'T' || stat.state == 't') {
        return ACTIVITY_STOPPED;
    }
    return stat.state == 'R' ? ACTIVITY_COMPUTES : ACTIVITY_SLEEPS;
}

/* The record is as of this reply only, which is why the requester asks twice. */
static void write_reply(companion *c, const cairn_pack *described)
{
    cairn_process *const p = c->process;
    const bool has_site = described != NULL && described->bytes >= CAIRN_SITE_BYTES;
    char site[CAIRN_SITE_BYTES] = "";
    char path[CAIRN_PATH_BYTES];
    cairn_blocked wait = {0};

    (void)cairn_rundir_numbered(path, p->dir, RUNDIR_BLOCKED, c->rank, NULL);
    if (has_site) {
        memcpy(site, described->data, sizeof site - 1);
    }
    const bool waits =
        has_site &&
        cairn_blocked_unpack(
            &(cairn_unpack){.data = described->data, .bytes = described->bytes, .at = CAIRN_SITE_BYTES}, &wait);
    wait.launch = p->launch;
    /* The program has put its session there. Ranks in different MPI programs are no deadlock. */
    wait.incarnation += c->incarnation << 16U;
    if (!waits || !cairn_blocked_write(path, &wait)) {
        cairn_blocked_clear(path);
    }
    cairn_blocked_free(&wait);
    const cairn_activity activity = has_site ? ACTIVITY_CALLS : activity_outside_mpi(c);

    cairn_enter(p);
    cairn_stacks_reply(p, c->stacks.request, activity, site);
    cairn_exit_call(p);
}

void stacks_serve(companion *c)
{
    cairn_enter(c->process);
    const uint32_t request = cairn_stacks_pending(c->process);
    cairn_exit_call(c->process);

    if (request == 0) {
        return;
    }
    if (c->stacks.request == 0) {
        c->stacks.request = request;
        c->stacks.deadline = cairn_monotonic() + REPLY_SECONDS;
        cairn_relay_request_stack(c->relay, request);
    }
    const cairn_pack *const described = cairn_relay_stack(c->relay);

    if (c->is_stopped_for_it) { /* it cannot reply during a snapshot */
        c->stacks.deadline = cairn_monotonic() + REPLY_SECONDS;
    }
    if (described != NULL || c->program.tree == NULL || cairn_monotonic() > c->stacks.deadline) {
        write_reply(c, described);
        cairn_relay_request_stack(c->relay, 0);
        c->stacks.request = 0;
    }
}
