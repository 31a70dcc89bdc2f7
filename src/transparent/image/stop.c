/* Stops a tree. The owner lists its threads through /proc and signals each, until all wait in the
 * agent's handler and the list no longer changes (control.h has the protocol).
 *
 * A thread that cannot be stopped at once may need one that has stopped already, for a lock or as
 * the child of its vfork. So after a while without progress all continue, and the next round has
 * twice the time.
 *
 * The signal kills a process that meets it in an execve without the C library, as in Go. So a
 * process gets it only when its parent has stopped. A child of vfork has then executed its program,
 * and the parent of any other cannot see a death before the owner, which rolls the rank back. */
#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/os/file.h"
#include "foundation/os/host/descendants.h"
#include "foundation/os/proc.h"
#include "foundation/os/time.h"
#include "foundation/rundir/ending.h"
#include "transparent/image/bare/owner.h"
#include "transparent/image/blocked_call.h"
#include "transparent/image/thread_status.h"
#include "transparent/image/time_limit.h"
#include "transparent/image/tree_parts.h"

#include <elf.h>
#include <fcntl.h>
#include <sys/wait.h>

#define FIRST_ROUND_SECONDS 0.05
#define ROUNDS              6
#define SAVE_SECONDS        10.0
#define GUEST_SECONDS       10.0

typedef struct stop_round {
    cairn_tree *tree;
    uint32_t number;
    uint64_t seccomp;    /* seccomp_state of the keeper */
    bool is_complete;    /* in this pass, so far */
    pid_t late;          /* a process that has not stopped in this pass */
    pid_t without_agent; /* one that has had no agent in all passes; -1 before the first ends */
    double guests_until; /* the start of a guest counts as progress until then */
    cairn_status status;
    cairn_error *error;
} stop_round;

static void note_late(stop_round *round, pid_t pid)
{
    round->is_complete = false;
    round->late = pid;
}

static bool is_stopped(const cairn_tree *tree, size_t slot)
{
    const uint64_t value = tree->control->slots[slot];

    return value != 0 && (value & CAIRN_SLOT_WANTED) == 0;
}

/* The sum of the seccomp mode and the number of filters, which Linux shows from 5.9 on. */
static uint64_t seccomp_state(const char *status)
{
    uint64_t sum = 0;

    for (const char *at = status;
         at != NULL && (at = strstr(at, "\nSeccomp")) != NULL && (at = strchr(at, '\t')) != NULL;) {
        sum += cairn_leading_u64(at, 0);
    }
    return sum;
}

/* The signal is sent only to a thread that handles it or gets a tracer, and never piles up in one
 * that blocks it. */
static cairn_status send_signal(const stop_round *round, pid_t pid, size_t slot, const char *status)
{
    const cairn_tree_thread *thread = &round->tree->threads[slot];
    const uint64_t wanted = cairn_slot_wanted(round->number, thread->inner_id);
    _Atomic uint64_t *value = &round->tree->control->slots[slot];
    siginfo_t info = {.si_signo = CAIRN_CUT_SIGNAL, .si_code = SI_QUEUE};

    if (thread->is_bare && strstr(status, "\nState:\tT") != NULL) {
        return CAIRN_OK; /* with a tracer it would no longer show as suspended */
    }
    if (cairn_status_has_signal(status, "\nSigPnd:\t", CAIRN_CUT_SIGNAL) ||
        !(thread->is_bare || cairn_status_has_signal(status, "\nSigCgt:\t", CAIRN_CUT_SIGNAL))) {
        return CAIRN_OK;
    }
    *value = wanted;
    if (thread->is_bare) {
        return cairn_bare_signal(round->tree, slot, cairn_status_tracer(status), round->error);
    }
    info.si_value.sival_int = (int)slot;
    cairn_blocked_call_describe(thread->id, &info);
    if (CAIRN_SYSTEM_CALL(SYS_rt_tgsigqueueinfo, pid, thread->id, CAIRN_CUT_SIGNAL, &info) != 0) {
        (void)atomic_compare_exchange_strong(value, &(uint64_t){wanted}, 0);
    }
    return CAIRN_OK;
}

static void signal_thread(stop_round *round, const cairn_tree_process *process, size_t slot)
{
    char *status = cairn_proc_read(round->tree->threads[slot].id, "status", NULL);

    if (status == NULL) {
        return;
    }
    round->tree->threads[slot].is_bare = process->agent == CAIRN_AGENT_BARE;
    if (seccomp_state(status) > round->seccomp) { /* it might kill the agent's handler */
        round->status = cairn_tree_fail(round->error, CAIRN_E_STATE, process->pid,
                                        "has installed a seccomp filter; turn its sandbox off");
    } else if (cairn_tree_has_member(round->tree, cairn_status_tracer(status))) {
        round->status = cairn_tree_fail(round->error, CAIRN_E_STATE, process->pid,
                                        "is traced by another process of the program; run it without strace or gdb");
    } else {
        round->status = send_signal(round, process->pid, slot, status);
    }
    free(status);
}

/* A bare process that cannot be saved counts as one without an agent, so a short one can end. */
static cairn_agent_kind find_agent(cairn_tree *tree, pid_t thread)
{
    const cairn_agent_kind kind = cairn_agent_kind_of(thread);

    return kind == CAIRN_AGENT_BARE && cairn_bare_check(tree, thread, NULL) != CAIRN_OK ? CAIRN_AGENT_NONE : kind;
}

static void no_memory(stop_round *round)
{
    round->status = cairn_fail(round->error, CAIRN_E_NOMEM, "no memory to list the program's processes");
}

static void add_children(stop_round *round, pid_t pid, pid_t thread, uint32_t parent)
{
    cairn_tree *tree = round->tree;
    cairn_pids children = {0};

    if (!cairn_add_children(&children, pid, thread)) {
        note_late(round, pid);
    }
    for (size_t i = 0; i < children.count; i++) {
        if (tree->process_count > 0 && children.items[i] == tree->processes[0].pid) {
            continue;
        }
        cairn_tree_process *process = CAIRN_APPEND(tree->processes, tree->process_count, tree->process_capacity);
        if (process == NULL) {
            no_memory(round);
            break;
        }
        *process = (cairn_tree_process){.pid = children.items[i], .parent = parent, .memory = -1};
    }
    free(children.items);
}

/* Returns the thread's slot, or CAIRN_TREE_NONE. */
static uint32_t find_slot(stop_round *round, pid_t pid, pid_t id)
{
    cairn_tree *tree = round->tree;

    for (uint32_t slot = 0; slot < tree->thread_count; slot++) {
        if (tree->threads[slot].id == id) {
            return slot;
        }
    }
    if (tree->thread_count + tree->process_count >= CAIRN_CONTROL_THREADS) {
        round->status =
            cairn_tree_fail(round->error, CAIRN_E_STATE, pid,
                            "has more threads than the %d that can be saved; give it fewer", CAIRN_CONTROL_THREADS);
        return CAIRN_TREE_NONE;
    }
    if (!CAIRN_RESERVE(tree->threads, tree->thread_capacity, tree->thread_count + 1)) {
        no_memory(round);
        return CAIRN_TREE_NONE;
    }
    tree->control->slots[tree->thread_count] = 0;
    tree->threads[tree->thread_count] = (cairn_tree_thread){.id = id, .inner_id = cairn_tree_inner(tree, id)};
    return (uint32_t)tree->thread_count++;
}

static bool has_running_parent(const cairn_tree *tree, const cairn_tree_process *process)
{
    return process->parent != CAIRN_TREE_NONE && tree->processes[process->parent].is_running;
}

static void visit_thread(stop_round *round, uint32_t index, pid_t id)
{
    cairn_tree *tree = round->tree;
    cairn_tree_process *process = &tree->processes[index];
    const uint32_t slot = find_slot(round, process->pid, id);

    if (slot == CAIRN_TREE_NONE) {
        return;
    }
    tree->threads[slot].process = index;
    tree->threads[slot].is_listed = true;
    process->live = process->live != 0 ? process->live : id;
    if (!is_stopped(tree, slot)) {
        const uint64_t value = tree->control->slots[slot];
        const bool is_due = !has_running_parent(tree, process);

        process->is_running = true;
        if (is_due) {
            note_late(round, process->pid);
        }
        if (value == 0 || (value & CAIRN_SLOT_DECLINED) != 0) {
            if (process->agent == CAIRN_AGENT_UNKNOWN || process->agent == CAIRN_AGENT_NONE) {
                process->agent = find_agent(tree, id);
            }
            if (process->agent != CAIRN_AGENT_NONE && is_due) {
                signal_thread(round, process, slot);
            }
        }
    }
    add_children(round, process->pid, id, index);
}

static void visit_zombie(stop_round *round, cairn_tree_process *process, int wait_status)
{
    cairn_tree *tree = round->tree;

    process->is_zombie = true;
    process->wait_status = wait_status;
    cairn_note_time_limit(tree->control, process->pid, cairn_tree_inner(tree, process->pid), WTERMSIG(wait_status));
    cairn_tree_judge_tether(tree, process->pid);
    if (process->parent == CAIRN_TREE_NONE) {
        note_late(round, process->pid); /* the keeper is about to reap it */
    } else if (WIFSIGNALED(wait_status) &&
               cairn_tree_control_note_death(tree->control, cairn_tree_inner(tree, process->pid),
                                             cairn_proc_inner_group(process->pid), WTERMSIG(wait_status))) {
        (void)kill(tree->parent, SIGCHLD);
    }
}

static void visit_process(stop_round *round, uint32_t index)
{
    const pid_t pid = round->tree->processes[index].pid;
    cairn_tree_stat stat;

    if (!cairn_tree_read_stat(pid, &stat)) {
        note_late(round, pid);
        return;
    }
    if (stat.state == 'Z' && stat.fields[CAIRN_STAT_THREADS] <= 1) {
        visit_zombie(round, &round->tree->processes[index], (int)stat.fields[CAIRN_STAT_WAIT_STATUS]);
        return;
    }
    cairn_dir threads = cairn_proc_threads(pid);
    uint64_t count = 0;
    for (pid_t id; round->status == CAIRN_OK && (id = cairn_proc_next(&threads)) > 0; count++) {
        if (id != pid || stat.state != 'Z') {
            visit_thread(round, index, id);
        }
    }
    cairn_dir_close(&threads);
    if (count != stat.fields[CAIRN_STAT_THREADS]) {
        note_late(round, pid);
    }
}

/* A process counts as one without an agent only if it has none during a whole round, because every
 * program begins so. */
static void track_agents(stop_round *round)
{
    const cairn_tree *tree = round->tree;
    pid_t found = 0;

    for (size_t i = 0; i < tree->process_count; i++) {
        if (tree->processes[i].agent == CAIRN_AGENT_NONE &&
            (round->without_agent < 0 || round->without_agent == tree->processes[i].pid)) {
            found = tree->processes[i].pid;
        }
    }
    round->without_agent = found;
}

static void make_pass(stop_round *round)
{
    cairn_tree *tree = round->tree;

    round->is_complete = true;
    for (size_t i = 0; i < tree->thread_count; i++) {
        tree->threads[i].is_listed = false;
    }
    if (!CAIRN_RESERVE(tree->processes, tree->process_capacity, 1)) {
        no_memory(round);
        return;
    }
    tree->processes[0] = (cairn_tree_process){.pid = tree->program, .parent = CAIRN_TREE_NONE, .memory = -1};
    tree->process_count = tree->control->is_program_gone ? 0 : 1;
    add_children(round, tree->parent, tree->parent, CAIRN_TREE_NONE);
    if (tree->process_count == 0) {
        note_late(round, tree->parent); /* the keeper is about to report the end */
    }
    for (uint32_t i = 0; i < tree->process_count && round->status == CAIRN_OK; i++) {
        visit_process(round, i);
    }
    track_agents(round);
}

/* Returns when no signalled thread is on its way, or after a short time. */
static void await_threads(cairn_tree *tree)
{
    const double deadline = cairn_attended() + 0.002;
    size_t slot = 0;
    bool has_waited = false;

    while (slot < tree->thread_count && cairn_attended() < deadline) {
        const uint32_t seen = tree->control->to_owner;
        const uint64_t value = tree->control->slots[slot];

        has_waited |= tree->threads[slot].is_listed && value != 0 && !tree->threads[slot].was_stopped;
        if (tree->threads[slot].is_listed && (value & CAIRN_SLOT_FLAGS) == CAIRN_SLOT_WANTED) {
            cairn_tree_await(tree, seen);
        } else {
            tree->threads[slot].was_stopped = is_stopped(tree, slot);
            slot++;
        }
    }
    if (!has_waited) {
        cairn_sleep(0.001);
    }
}

static cairn_status check_alive(cairn_tree *tree, cairn_error *error)
{
    int wait_status = 0;

    if (cairn_tree_has_ended(tree, &wait_status)) {
        return cairn_fail(error, CAIRN_E_PEER, "the program has ended");
    }
    if (tree->deaths_taken != tree->control->deaths.count) {
        return cairn_fail(error, CAIRN_E_AGAIN, "a process of the program has been killed");
    }
    return CAIRN_OK;
}

static size_t count_stopped(const cairn_tree *tree)
{
    size_t count = 0;

    for (size_t slot = 0; slot < tree->thread_count; slot++) {
        count += is_stopped(tree, slot);
    }
    return count;
}

/* CAIRN_E_TIMEOUT: the round is over. Only the second complete pass in a row is sure to have seen
 * every thread, because one may have been created behind the first. */
static cairn_status gather(stop_round *round, double seconds)
{
    double deadline = 0;
    size_t most_stopped = 0;

    for (int complete = 0; complete < 2;) {
        make_pass(round);
        const bool awaits_guest = round->tree->control->starting_guests > 0 && cairn_attended() < round->guests_until;
        if (deadline <= 0 || count_stopped(round->tree) > most_stopped || awaits_guest) {
            most_stopped = count_stopped(round->tree);
            deadline = cairn_attended() + seconds;
        }
        complete = round->is_complete ? complete + 1 : 0;
        const cairn_status status = round->status != CAIRN_OK ? round->status : check_alive(round->tree, round->error);
        if (status != CAIRN_OK) {
            return status;
        }
        if (complete == 0 && cairn_attended() > deadline) {
            return CAIRN_E_TIMEOUT;
        }
        if (complete == 0) {
            await_threads(round->tree);
        }
    }
    return CAIRN_OK;
}

static cairn_status save(cairn_tree *tree, cairn_error *error)
{
    const double deadline = cairn_attended() + SAVE_SECONDS;

    tree->control->saving = tree->control->round;
    cairn_tree_wake(tree);
    for (size_t slot = 0; slot < tree->thread_count;) {
        const uint32_t seen = tree->control->to_owner;
        const cairn_tree_thread *thread = &tree->threads[slot];

        if (!thread->is_listed || (tree->control->slots[slot] & CAIRN_SLOT_SAVED) != 0) {
            slot++;
            continue;
        }
        cairn_tree_await(tree, seen);
        const pid_t pid = tree->processes[thread->process].pid;
        if (seen == tree->control->to_owner && (cairn_proc_has_ended(pid) || cairn_attended() > deadline)) {
            return cairn_tree_fail(error, CAIRN_E_AGAIN, pid, "has not finished saving its state");
        }
    }
    return cairn_bare_check_stopped(tree, error);
}

static bool is_32_bit(pid_t pid)
{
    char path[CAIRN_PATH_BYTES];
    char header[EI_NIDENT] = "";

    (void)cairn_file_read_start(cairn_proc_path(path, pid, "exe"), header, sizeof header);
    return header[EI_CLASS] == ELFCLASS32;
}

/* CAIRN_E_TIMEOUT: the agent may still come. */
static cairn_status explain_no_agent(cairn_tree *tree, pid_t pid, cairn_error *error)
{
    if (cairn_agent_kind_of(pid) == CAIRN_AGENT_BARE) {
        return cairn_bare_check(tree, pid, error) != CAIRN_OK ? CAIRN_E_STATE : CAIRN_E_TIMEOUT;
    }
    size_t bytes = 0;
    uint64_t entry = 0;
    const bool is_readable = cairn_read_auxiliary(pid, AT_ENTRY, &entry);
    char *environment = cairn_proc_read(pid, "environ", &bytes);
    const bool preloads =
        environment != NULL && memmem(environment, bytes, CAIRN_AGENT_NAME, strlen(CAIRN_AGENT_NAME)) != NULL;
    const char *reason = NULL;

    free(environment);
    if (!is_readable) {
        reason = "cannot be inspected: it is set-user-ID, or has made itself undumpable; run a plain, readable copy";
    } else if (is_32_bit(pid)) {
        reason = "is a 32-bit program; use a 64-bit build if it runs for long";
    } else if (entry != 0 && !preloads) {
        reason = "was started without " CAIRN_AGENT_NAME " in LD_PRELOAD; let its parent pass that variable on";
    }
    if (reason == NULL || cairn_proc_has_mapped(pid, CAIRN_AGENT_NAME) || cairn_is_exiting(pid)) {
        return CAIRN_E_TIMEOUT;
    }
    return cairn_tree_fail(error, CAIRN_E_STATE, pid, "%s", reason);
}

/* After a round has ended. CAIRN_E_TIMEOUT: another one may succeed. */
static cairn_status find_obstacle(const stop_round *round)
{
    const cairn_status status = cairn_tree_check_namespaces(round->tree, round->late, round->late, round->error);
    cairn_tree_stat stat;

    if (status != CAIRN_OK) {
        return status;
    }
    if (cairn_tree_read_stat(round->late, &stat) && stat.state == 'T') {
        return cairn_tree_fail(round->error, CAIRN_E_AGAIN, round->late, "is suspended; continue it with kill -CONT");
    }
    return round->without_agent > 0 ? explain_no_agent(round->tree, round->without_agent, round->error)
                                    : CAIRN_E_TIMEOUT;
}

static cairn_status explain_late(const stop_round *round)
{
    cairn_tree_stat stat;

    if (round->without_agent > 0) {
        return cairn_tree_fail(round->error, CAIRN_E_AGAIN, round->without_agent, "has not loaded " CAIRN_AGENT_NAME);
    }
    const bool is_traced = cairn_tree_read_stat(round->late, &stat) && stat.state == 't';
    return cairn_tree_fail(round->error, CAIRN_E_AGAIN, round->late, "%s",
                           is_traced ? "is suspended"
                                     : "has a thread that does not stop: it blocks signal 33, waits in the kernel, or "
                                       "was not made by fork or pthread_create");
}

/* `cairn hold` has a lock on the control block (agent/inside.c), which ends with its process. */
static cairn_status check_hold(const cairn_tree *tree, cairn_error *error)
{
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};

    if (tree->is_held) {
        return cairn_fail(error, CAIRN_E_BUSY, "`cairn hold` " CAIRN_OBSTACLE_HELD " until the step ends");
    }
    if (fcntl(tree->control_fd, F_GETLK, &lock) != 0 || lock.l_type == F_UNLCK) {
        return CAIRN_OK;
    }
    return cairn_tree_fail(error, CAIRN_E_BUSY, lock.l_pid, CAIRN_OBSTACLE_HELD " until its command ends");
}

cairn_status cairn_tree_note_attempt(cairn_tree *tree, cairn_tree_attempt attempt, cairn_status status,
                                     cairn_error *error)
{
    if (attempt.newest != tree->newest_snapshot) {
        tree->newest_snapshot = attempt.newest;
        cairn_hold_gate_reset(&tree->control->hold_gate);
    }
    /* A hold in a held step is nested. A stop may have met the hold of another rank. */
    tree->control->owes_snapshot = !tree->is_held && (status == CAIRN_E_BUSY || attempt.is_last);
    if (atomic_exchange(&tree->control->awaits_refusal, 0) != 0 && status == CAIRN_E_BUSY) {
        error->status = CAIRN_E_STATE;
        return CAIRN_E_STATE;
    }
    return status;
}

cairn_status cairn_tree_stop(cairn_tree *tree, cairn_error *error)
{
    stop_round round = {0};
    cairn_status status = CAIRN_E_TIMEOUT;

    if (tree->state == CAIRN_TREE_STOPPED) {
        return CAIRN_OK;
    }
    if (!cairn_tree_is_supported()) {
        return cairn_fail(error, CAIRN_E_STATE, CAIRN_TREE_UNSUPPORTED);
    }
    if (check_hold(tree, error) != CAIRN_OK) { /* the command is not even paused */
        return CAIRN_E_BUSY;
    }
    char *given = cairn_proc_read(tree->parent, "status", NULL);
    const uint64_t seccomp = given != NULL ? seccomp_state(given) : UINT64_MAX;
    free(given);
    const double guests_until = cairn_attended() + GUEST_SECONDS;
    for (int i = 0; i < ROUNDS && status == CAIRN_E_TIMEOUT; i++) {
        const double seconds = FIRST_ROUND_SECONDS * (1 << i);

        cairn_tree_resume(tree);
        if (i > 0) {
            cairn_sleep(seconds / 4); /* or the threads would stop again before they have released anything */
        }
        round = (stop_round){.tree = tree,
                             .number = tree->control->round,
                             .seccomp = seccomp,
                             .without_agent = -1,
                             .guests_until = guests_until,
                             .error = error};
        status = gather(&round, seconds);
        status = status == CAIRN_E_TIMEOUT ? find_obstacle(&round) : status;
    }
    if (check_hold(tree, error) != CAIRN_OK) { /* it has begun meanwhile */
        status = CAIRN_E_BUSY;
    }
    status = status == CAIRN_OK ? save(tree, error) : status == CAIRN_E_TIMEOUT ? explain_late(&round) : status;
    if (status != CAIRN_OK) {
        cairn_tree_resume(tree);
        return status;
    }
    tree->state = CAIRN_TREE_STOPPED;
    return CAIRN_OK;
}
