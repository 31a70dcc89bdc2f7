/* Beginning and ending, and the rest of back.h. An image has all of the front's state, and no
 * program rolls back by itself, so the front's callbacks for snapshots are not used. */
#include "foundation/rundir/config.h"
#include "rank/channel/bell.h"
#include "transparent/image/agent/agent.h"
#include "transparent/remote/direct.h"
#include "transparent/remote/remote.h"

#include <dlfcn.h>
#include <errno.h>

#pragma weak cairn_agent_belongs_to_script /* the agents of older images lack it */

#define SERVE_MAX 256 /* messages at once: the program may be waiting to make a call */
#define DOZE_NS   999000000L

static const back_events *front;
static uint64_t run;

void back_init(int *argc, char ***argv, bool threads, const back_events *events)
{
    front = events;
    remote_attach();
    run = remote_port.header->run;
    routes_open();
    outbox_open();
    greetings_open();
    flow_open();
    inbox_open();
    direct_open(&(direct_user){.taken = inbox_taken, .relay = routes_relay}, routes_session());
    pulse_open();
    events_open();
    messages_open(events);
    stacks_open(events, threads);
    lone_begin(argc, argv, threads);
    stacks_adopt_threads();
}

/* Only a step of a script joins the library. Elsewhere, the library refuses to be saved whole. */
back_library_join *back_find_library(void)
{
    back_library_join *join = nullptr;

    if (cairn_agent_belongs_to_script != nullptr && cairn_agent_belongs_to_script()) {
        *(void **)&join = dlsym(RTLD_DEFAULT, "cairn_mpi_join_whole");
        (void)dlerror(); /* a failed search is not the program's error */
    }
    /* Snapshots of the library's own would lack the program's messages, which it does not see here.
     * The launcher's line shows the variable earlier, unless a wrapper sets it. */
    if (join != nullptr && cairn_config_is_set(CONFIG_DIR)) {
        cairn_agent_need_own_mpi();
        back_refuse("%s takes its own snapshots, since %s is set", program_invocation_short_name,
                    cairn_config_name(CONFIG_DIR));
    }
    return join;
}

/* A rank closes its endpoint after the barrier, so before that nothing may depend on the fabric. */
static void await_acknowledgements(void)
{
    waiter w = {.awaited = BACK_ANY};

    direct_finish();
    while (direct_keeps_pieces()) {
        wait_step(&w);
    }
    wait_end(&w);
}

/* A dissemination barrier. A rank serves the others until all have entered it, and by then they
 * have received all that they wanted. Its own pieces have to be out, since others wait for them. */
static void await_all(void)
{
    uint32_t round = 0;

    for (uint64_t distance = 1; distance < back_size(); distance *= 2, round++) {
        back_sending final = {
            .kind = PIECE_FINAL, .to = (uint32_t)((back_rank() + distance) % back_size()), .word = round};
        waiter w = {.awaited = (uint32_t)((back_rank() + back_size() - distance) % back_size())};

        if (!outbox_try(&final)) {
            outbox_queue(&final);
        }
        while (final.state != SENDING_DONE || !inbox_has_final(round)) {
            wait_step(&w);
        }
        wait_end(&w);
    }
}

void back_finalize(void)
{
    if (remote_port.header == NULL) {
        return; /* a forked child runs its parent's exit handlers */
    }
    background_end();
    findings_close();
    pulse_flush();
    stacks_finalizing();
    greetings_end();
    await_acknowledgements();
    await_all();
    pulse_moved();
    direct_close();
    routes_close();
    remote_detach();
    lone_end();
}

uint64_t back_run_id(void)
{
    return run;
}

const char *back_scratch_directory(void)
{
    return remote_port.header != NULL && remote_port.header->scratch[0] != '\0' ? remote_port.header->scratch : NULL;
}

uint64_t back_epoch(void)
{
    const uint64_t stamp = remote_port.header != NULL ? atomic_load(&remote_port.header->stamp) : 0;

    return ((uint64_t)cairn_agent_restores() << 40) + stamp;
}

bool back_is_elsewhere(uint32_t rank)
{
    return remote_port.header != NULL && rank != back_rank() && remote_port.addresses[rank].pid == 0;
}

bool back_serve(void)
{
    int served = 0;

    while (served < SERVE_MAX && front->poll(BACK_ANY)) {
        served++;
    }
    return served > 0;
}

/* The doze is announced before the last poll, so a writer that this poll misses will end it. */
bool back_serve_in_background(bool will_doze)
{
    if (will_doze) {
        remote_enter();
        wait_before_doze();
        atomic_store(&remote_port.header->sleeps, CAIRN_FUTEX_DOZES);
        remote_leave();
    }
    const bool has_served = back_serve();

    if (will_doze && has_served) {
        atomic_store(&remote_port.header->sleeps, 0);
    }
    return has_served;
}

/* A restore ends the sleep too, since the new port has 0 in the futex. */
void back_doze(double seconds)
{
    port_header *const header = remote_port.header;

    cairn_futex_sleep(&header->sleeps, CAIRN_FUTEX_DOZES, header->needs_polling ? (long)(seconds * 1e9) : DOZE_NS);
}

void back_rouse(void)
{
    if (remote_port.header != NULL) { /* or this is a forked child */
        cairn_futex_wake(&remote_port.header->sleeps);
    }
}

/* back_refuse follows, and names the function. */
void back_report_missing(const char *function)
{
    (void)function;
    cairn_agent_need_own_mpi();
}

bool back_is_replaying(void)
{
    return false;
}

bool back_is_recorded(void)
{
    return false;
}

bool back_may_defer(void)
{
    return true;
}

bool back_needs_buffering(void)
{
    return false;
}

/* The lone Open MPI has no other user. */
void back_mpi_begin(void)
{
}

/* The program's Open MPI always has its locks. */
void back_thread_begins(void)
{
}

void back_mpi_end(void)
{
}

/* The front calls these three only from the callbacks for snapshots. */

cairn_status back_write(back_sink *sink, const void *data, size_t bytes)
{
    (void)sink;
    (void)data;
    (void)bytes;
    return CAIRN_E_BUG;
}

const void *back_deferred_bytes(const back_deferred *deferred)
{
    (void)deferred;
    return NULL;
}

void back_discard(back_deferred *deferred)
{
    (void)deferred;
}

cairn_route cairn_front_route(uint32_t rank, const char **device)
{
    remote_enter();
    const cairn_route route = remote_port.addresses[rank].pid != 0 ? CAIRN_ROUTE_HOST : direct_route(rank);

    *device = fabric_device();
    remote_leave();
    return route;
}
