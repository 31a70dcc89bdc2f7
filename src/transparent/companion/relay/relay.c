#include "transparent/companion/relay/parts.h"

#include "foundation/base/fail.h"
#include "foundation/base/parse.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "foundation/rundir/config.h"
#include "rank/channel/bell.h"
#include "rank/runtime/idle.h"
#include "rank/snapshot/checkpoint.h"
#include "transparent/companion/relay/environment.h"

#include <errno.h>
#include <malloc.h>
#include <sched.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#define CHECK_SECONDS  0.1  /* between two looks at the MPI process */
#define RETURN_SECONDS 0.05 /* the longest call of cairn_relay_wait, but for its last sleep */
#define POLL_SECONDS   0.02 /* while the program computes: for markers from other hosts, and postponed pieces */
/* While its program waits, a companion polls without a pause at first. Then it sleeps for a share
 * of the time that has passed, which bounds the delay that it adds. */
#define YIELD_SECONDS       100e-6
#define SPIN_SECONDS        0.01
#define SLOW_SECONDS        0.002 /* a yield that takes longer shows that others want the core */
#define SHY_SECONDS         0.02  /* for this long after it, the companion sleeps instead of yielding */
#define SLEEP_MIN_SECONDS   20e-6
#define SLEEP_MAX_SECONDS   0.005
#define SLEEP_SHARE         (1.0 / 64)
#define SLEEP_SHARE_CROWDED (1.0 / 4) /* the program computes, or other ranks need the core */

/* A buffer for a piece is allocated and freed all the time, and must not cost page faults. */
#define HEAP_KEPT_BYTES (16 << 20)

/* ---------------------------------------------------------------- the port */

/* For port_is_orphaned. A kernel without robust mutexes leaves the port's zeros. */
static void hold_life(port_header *header)
{
    pthread_mutexattr_t kind;

    (void)pthread_mutexattr_init(&kind);
    (void)pthread_mutexattr_setpshared(&kind, PTHREAD_PROCESS_SHARED);
    (void)pthread_mutexattr_setrobust(&kind, PTHREAD_MUTEX_ROBUST);
    if (pthread_mutex_init(&header->life.mutex, &kind) == 0) {
        (void)pthread_mutex_lock(&header->life.mutex);
    }
    (void)pthread_mutexattr_destroy(&kind);
}

/* Before the port is unmapped, since the thread's list of robust mutexes leads through it. */
static void release_life(port_header *header)
{
    if (header != NULL && header->life.futex != 0) {
        (void)pthread_mutex_unlock(&header->life.mutex);
    }
}

/* Each port of a companion is mapped with this length, which suffices for any version. */
static size_t mapped_bytes(const cairn_relay *relay)
{
    return port_layout_for(PORT_VERSION, relay->count).bytes;
}

/* Makes a new port at the address of the old one, which a program of before may still write to. */
static cairn_status make_port(cairn_relay *relay, cairn_error *error)
{
    static const char name[] = "the memory for the program's messages";
    const uint32_t version = relay_port_version(relay);
    const size_t bytes = port_layout_for(version, relay->count).bytes;
    const uint64_t clock = relay->own.header != NULL ? relay->own.header->clock : 0;
    struct rlimit limit;

    if (getrlimit(RLIMIT_FSIZE, &limit) == 0 && limit.rlim_cur < bytes) { /* ftruncate would raise SIGXFSZ */
        return cairn_fail(error, CAIRN_E_INVALID, "%s needs a limit on file sizes (ulimit -f) of at least %zu KiB",
                          name, bytes / 1024);
    }
    release_life(relay->own.header);
    int fd = memfd_create(CAIRN_TREE_DISPOSABLE, MFD_CLOEXEC);
    void *memory =
        fd >= 0 && ftruncate(fd, (off_t)bytes) == 0 ? port_map(relay->own.header, fd, 0, mapped_bytes(relay)) : NULL;

    if (memory == NULL) {
        cairn_close(&fd);
        return cairn_fail_errno(error, errno, name, "create");
    }
    cairn_close(&relay->externals[RELAY_PORT].fd);
    relay->externals[RELAY_PORT].fd = fd;
    relay->own = port_at(memory, version, relay->count);

    port_header *header = memory;
    const char *run = relay->process->run;

    hold_life(header);
    header->magic = PORT_MAGIC;
    header->version = version;
    header->rank = relay->rank;
    header->count = relay->count;
    header->epoch = 1;
    header->companion = getpid();
    header->bell_fd = relay->externals[RELAY_BELL].fd;
    header->offered_fd = -1;
    header->is_traced = relay->process->trace != NULL;
    header->clock = clock;
    (void)cairn_take_hex(&run, &header->run);
    (void)snprintf(header->scratch, sizeof header->scratch, "%s", relay->process->dir);
    return cairn_random(&header->key, sizeof header->key, error);
}

cairn_status cairn_relay_open(cairn_relay **out, cairn_process *process, const cairn_step_task *task,
                              cairn_error *error)
{
    cairn_relay *relay = calloc(1, sizeof *relay);
    relay_account *accounts = calloc(cairn_count(process), sizeof *accounts);

    if (relay == NULL || accounts == NULL) {
        free(relay);
        free(accounts);
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory for the program's messages");
    }
    *relay = (cairn_relay){.process = process,
                           .task = task,
                           .rank = cairn_id(process),
                           .count = cairn_count(process),
                           .accounts = accounts,
                           .fabric_fd = -1,
                           .program = {.fd = -1},
                           .externals = {{PORT_EXTERNAL, -1}, {PORT_EXTERNAL + RELAY_BELL, cairn_idle_bell(process)}}};
    cairn_status status = relay->externals[RELAY_BELL].fd < 0
                              ? cairn_fail_errno(error, errno, "the companion's doorbell", "create")
                              : make_port(relay, error);

    if (status == CAIRN_OK) {
        status = cairn_protect_callbacks(process, "messages", relay_save, relay_load, relay, 0, NULL);
        if (status != CAIRN_OK) {
            (void)cairn_fail(error, status, "%s", cairn_error_text(process));
        }
    }
    if (status != CAIRN_OK) {
        cairn_relay_close(relay);
        return status;
    }
    (void)mallopt(M_MMAP_THRESHOLD, 2 * PORT_PIECE_MAX);
    (void)mallopt(M_TRIM_THRESHOLD, HEAP_KEPT_BYTES);
    *out = relay;
    return CAIRN_OK;
}

void cairn_relay_close(cairn_relay *relay)
{
    if (relay == NULL) {
        return;
    }
    release_life(relay->own.header);
    if (relay->own.header != NULL && relay->send_count == 0) { /* or else MPI may still read it */
        (void)munmap(relay->own.header, mapped_bytes(relay));
    }
    relay_reset(relay);
    relay_forget_neighbours(relay);
    cairn_pid_close(&relay->program);
    cairn_close(&relay->fabric_fd);
    cairn_close(&relay->externals[RELAY_PORT].fd);
    free(relay->neighbours);
    free(relay->sends);
    free(relay->accounts);
    free(relay->loaded);
    free(relay->stack.data);
    free(relay);
}

cairn_tree_externals cairn_relay_externals(const cairn_relay *relay)
{
    return (cairn_tree_externals){.items = relay->externals, .count = RELAY_EXTERNALS};
}

char **cairn_relay_environment(const cairn_relay *relay, const char *const *original, const char *tools)
{
    const cairn_rank_numbers numbers = {relay->rank, relay->count, relay->local_rank, relay->local_count};

    return cairn_rank_environment(numbers, cairn_config_flag(CONFIG_TASKS), original, tools);
}

_Atomic uint64_t *cairn_relay_clock(cairn_relay *relay)
{
    return &relay->own.header->clock;
}

void cairn_relay_offer(cairn_relay *relay, int fd)
{
    relay->own.header->offered_fd = fd;
}

/* The newest attempt that this rank can no longer record. One that was abandoned before this rank
 * had recorded it needs a stamp too: the lanes to those that have would stay shut. */
static uint64_t passed_attempt(cairn_process *process)
{
    cairn_enter(process);
    const uint64_t latest = cairn_checkpoint_latest(process);
    const uint64_t passed = process->is_active && latest > 0 ? latest - 1 : latest;

    cairn_exit_call(process);
    return passed;
}

cairn_status cairn_relay_begin(cairn_relay *relay)
{
    cairn_error error;

    cairn_relay_watch(relay, NULL);
    relay->is_gone = false;
    relay_forget_neighbours(relay);
    if (make_port(relay, &error) != CAIRN_OK) {
        return RELAY_FAIL(relay, error.status, "%s", error.text);
    }
    relay_reset(relay);
    cairn_status status = relay_apply_loaded(relay);

    if (status == CAIRN_OK) {
        status = relay_meet(relay, passed_attempt(relay->process));
    }
    if (status != CAIRN_OK) {
        return status;
    }
    port_header *header = relay->own.header;

    /* A put into `up` that the cut has interrupted fails at these new stamps, and starts again. */
    for (stamped_side side = STAMPED_WRITER; side <= STAMPED_READER; side++) {
        (void)stamped_stamp(&header->up, side, header->epoch);
        (void)stamped_stamp(&header->down, side, header->epoch);
    }
    relay_stamp(relay, passed_attempt(relay->process));
    relay_observe_begin(relay);
    return CAIRN_OK;
}

/* ---------------------------------------------------------------- the MPI process */

void cairn_relay_watch(cairn_relay *relay, cairn_tree *tree)
{
    relay->tree = tree;
    cairn_pid_close(&relay->program);
    relay->program.pid = 0;
}

static bool has_program_ended(cairn_relay *relay, pid_t known)
{
    if (relay->program.pid == 0 || relay->known != known) {
        cairn_pid_close(&relay->program);
        relay->known = known;
        if (!cairn_pid_open(&relay->program, cairn_tree_find(relay->tree, known))) {
            relay->program.pid = 0;
            return true;
        }
    }
    return relay->program.fd >= 0 ? poll(&(struct pollfd){.fd = relay->program.fd, .events = POLLIN}, 1, 0) > 0
                                  : cairn_pid_has_ended(&relay->program);
}

/* The process may call MPI_Finalize and exit at any moment, so the port is read again
 * afterwards. */
static void check_program(cairn_relay *relay)
{
    const port_header *header = relay->own.header;
    const pid_t known = header->pid;

    if (relay->tree != NULL && !relay->is_gone && known != 0) {
        relay->is_gone = has_program_ended(relay, known) && header->pid == known;
    }
}

pid_t cairn_relay_program(const cairn_relay *relay)
{
    return relay->program.pid != 0 && !relay->is_gone ? (pid_t)relay->program.pid : cairn_tree_pid(relay->tree);
}

cairn_relay_report cairn_relay_get_report(const cairn_relay *relay)
{
    const port_header *header = relay->own.header;
    const uint32_t phase = header->phase;
    cairn_relay_report report = {
        .phase = CAIRN_RELAY_INITIALIZED, .abort_status = header->status, .has_erred = header->has_erred};

    if (phase == PORT_NO_MPI || phase == PORT_FINALIZED) {
        report.phase = phase == PORT_NO_MPI ? CAIRN_RELAY_NO_MPI : CAIRN_RELAY_FINALIZED;
    } else if (phase == PORT_ABORTED) {
        report.phase = CAIRN_RELAY_ABORTED;
    } else if (relay->is_gone) {
        report.phase = phase == PORT_EXITED ? CAIRN_RELAY_EXITED : CAIRN_RELAY_DIED;
    }
    return report;
}

void cairn_relay_cut(cairn_relay *relay, uint64_t attempt)
{
    relay_stamp(relay, attempt);
    check_program(relay);
}

/* ---------------------------------------------------------------- waiting */

static cairn_idling plan_idling(cairn_relay *relay, double now)
{
    const port_header *header = relay->own.header;
    const uint32_t waits = header->waits;
    const bool program_waits = header->sleeps == CAIRN_FUTEX_WAITS;

    if (relay->has_moved) {
        cairn_note_need(relay->process);
    }
    cairn_idling idling = {.seconds =
                               cairn_next_pause(relay->process, header->needs_polling ? POLL_SECONDS : RETURN_SECONDS),
                           .has_core = program_waits && !header->is_oversubscribed};

    if (relay->has_moved || waits != relay->waits) {
        relay->has_moved = false;
        relay->waits = waits;
        relay->quiet_since = now;
    }
    const double quiet = now - relay->quiet_since;

    if (cairn_relay_is_drained(relay) && !(program_waits && relay->polls_link)) {
        return idling;
    }
    if (idling.has_core && quiet < (now > relay->shy_until ? SPIN_SECONDS : YIELD_SECONDS)) {
        if (quiet > YIELD_SECONDS) {
            (void)sched_yield();
            relay->shy_until = cairn_monotonic() - now > SLOW_SECONDS ? now + SHY_SECONDS : 0;
        }
        idling.seconds = 0;
        return idling;
    }
    const double seconds = SLEEP_MIN_SECONDS + (quiet * (idling.has_core ? SLEEP_SHARE : SLEEP_SHARE_CROWDED));

    idling.seconds = seconds < SLEEP_MAX_SECONDS ? seconds : SLEEP_MAX_SECONDS;
    return idling;
}

static bool has_event(const struct pollfd *fds, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (fds[i].revents != 0) {
            return true;
        }
    }
    return false;
}

cairn_status cairn_relay_wait(cairn_relay *relay, struct pollfd *others, size_t count)
{
    const double start = cairn_monotonic();
    const uint64_t passed = passed_attempt(relay->process);
    bool returns = false;

    if (passed > relay->stamp) {
        relay_stamp(relay, passed);
    }
    for (size_t i = 0; i < count; i++) {
        others[i].revents = 0;
    }
    while (!returns) {
        const cairn_status status = relay_carry(relay);
        const double now = cairn_monotonic();

        if (status != CAIRN_OK) {
            return status;
        }
        cairn_idling idling = plan_idling(relay, now);

        idling.fds = others;
        idling.count = count;
        returns = now - start >= RETURN_SECONDS || cairn_relay_get_report(relay).phase != relay->told ||
                  cairn_idle(relay->process, &idling);
    }
    if (has_event(others, count) || start - relay->checked_at > CHECK_SECONDS) {
        relay->checked_at = start;
        check_program(relay);
    }
    relay->told = cairn_relay_get_report(relay).phase;
    return CAIRN_OK;
}
