/* Stops threads, and brings them back. A stopped thread waits in the handler of the signal, so its
 * registers, with those of the floating-point unit, its signal mask and its alternate stack are on
 * the agent's stack (stacks.c). After a restore a new thread takes over that stack and returns from
 * the handler. */
#include "transparent/image/agent/clocks.h"
#include "transparent/image/agent/continue.h"
#include "transparent/image/agent/parts.h"
#include "transparent/image/agent/pause.h"
#include "transparent/image/agent/system_v.h"
#include "transparent/image/introduce.h"
#include "transparent/image/sent.h"
#include "transparent/image/vdso.h"

#include <linux/futex.h>
#include <pthread.h>
#include <sched.h>
#include <sys/auxv.h>
#include <sys/prctl.h>

static cairn_kernel_action library_action;
static uint64_t vdso_start, vdso_bytes;

static _Atomic uint32_t save_lock;
static uint32_t saved_round;
static cairn_thread_state *saved_threads;
static bool has_main;

static void wait_while(_Atomic uint32_t *word, uint32_t value)
{
    (void)CAIRN_SYSTEM_CALL(SYS_futex, word, FUTEX_WAIT, value);
}

static void wake_one(_Atomic uint32_t *word)
{
    (void)CAIRN_SYSTEM_CALL(SYS_futex, word, FUTEX_WAKE, 1);
}

static void notify_owner(void)
{
    cairn_self.control->to_owner++;
    wake_one(&cairn_self.control->to_owner);
}

/* ---------------------------------------------------------------- the stop */

static void save(cairn_thread_state *thread)
{
    while (atomic_exchange(&save_lock, 1) != 0) {
        wait_while(&save_lock, 1);
    }
    const bool is_first = saved_round != thread->round;
    saved_round = thread->round;
    thread->next = is_first ? NULL : saved_threads;
    saved_threads = thread;
    has_main = thread->is_main || (has_main && !is_first);
    if (is_first) {
        cairn_guest_verify();
    }
    cairn_state_save(thread, is_first);
    save_lock = 0;
    wake_one(&save_lock);
}

static void wait_stopped(void *state)
{
    cairn_thread_state *thread = state;
    cairn_tree_control *control = cairn_self.control;
    _Atomic uint64_t *slot = &control->slots[thread->slot];
    uint64_t expected = cairn_slot_wanted(thread->round, thread->shown.id);
    bool is_saved = false;

    if (!atomic_compare_exchange_strong(slot, &expected, (uint64_t)thread)) {
        return;
    }
    notify_owner();
    for (uint32_t seen = control->to_threads; control->round == thread->round; seen = control->to_threads) {
        if (!is_saved && control->saving == thread->round) {
            save(thread);
            is_saved = true;
            expected = (uint64_t)thread;
            if (control->round == thread->round) {
                (void)atomic_compare_exchange_strong(slot, &expected, expected | CAIRN_SLOT_SAVED);
            }
            notify_owner();
        }
        if (control->lender == thread->shown.id) {
            cairn_lend(control);
            control->lender = 0;
            notify_owner();
        }
        wait_while(&control->to_threads, seen);
    }
}

static int *closed_at_stops;

void cairn_agent_close_at_stops(int *fd)
{
    closed_at_stops = fd;
}

/* Returns whether the thread has been restored. */
static bool stop(uint32_t slot, const ucontext_t *context)
{
    cairn_tree_control *control = cairn_self.control;
    cairn_thread_state thread = {
        .shown.id = (int32_t)CAIRN_SYSTEM_CALL(SYS_gettid), .round = control->round, .slot = slot};
    uint64_t wanted = cairn_slot_wanted(thread.round, thread.shown.id);

    if (slot >= CAIRN_CONTROL_THREADS || control->slots[slot] != wanted ||
        CAIRN_SYSTEM_CALL(SYS_getpid) != cairn_self.pid) {
        return false;
    }
    if (cairn_this_thread.deferrals > 0) {
        cairn_this_thread.deferred_slot = slot + 1;
        return false;
    }
    /* The vDSO's code and data belong to this kernel, and what the linker saves to this processor. */
    if (CAIRN_ARCH_INSTRUCTION(context) - vdso_start < vdso_bytes ||
        (!CAIRN_IS_BARE && cairn_arch_is_binding(context, cairn_is_readable))) {
        (void)atomic_compare_exchange_strong(&control->slots[slot], &wanted, wanted | CAIRN_SLOT_DECLINED);
        notify_owner();
        return false;
    }
    if (closed_at_stops != NULL && *closed_at_stops >= 0) {
        (void)CAIRN_SYSTEM_CALL(SYS_close, *closed_at_stops);
        *closed_at_stops = -1;
    }
    thread.context = context;
    thread.is_main = thread.shown.id == cairn_self.pid;
    if (!CAIRN_IS_BARE) {
        cairn_children_settle();
    }
    cairn_clocks_enter();
    return cairn_arch_suspend(&thread, wait_stopped, &thread.stack);
}

bool cairn_cut_serve(const siginfo_t *info, ucontext_t *context)
{
    const int error_number = errno;

    cairn_gate_interrupt(context);
    const bool is_restored = stop((uint32_t)info->si_value.sival_int, context);

    if (is_restored) {
        cairn_arch_abort_call_if(context);
    }
    cairn_continue_learn(info);
    cairn_clocks_leave(context, is_restored);
    errno = error_number;
    return is_restored;
}

static void on_signal(int signal, siginfo_t *info, void *context)
{
    cairn_arch_clean_frame(context);
    if (cairn_arch_thread_pointer() == cairn_guest.thread_pointer) {
        cairn_guest_on_signal(signal, info, context);
    } else if (info->si_code == SI_QUEUE) {
        if (cairn_cut_serve(info, context)) {
            cairn_arch_fit_frame(context);
        }
    } else if (info->si_code == CAIRN_CODE_CREDENTIALS) {
        cairn_threads_follow(info->si_value.sival_ptr);
    } else if (library_action.handler > (uint64_t)SIG_IGN) {
        ((void (*)(int, siginfo_t *, void *))library_action.handler)(signal, info, context);
    }
}

void cairn_cut_install(void (*handler)(int, siginfo_t *, void *), cairn_kernel_action *replaced)
{
    const cairn_kernel_action action = {.handler = (uint64_t)handler,
                                        .flags = SA_SIGINFO | SA_ONSTACK | SA_RESTART | CAIRN_SA_RESTORER,
                                        .restorer = (uint64_t)cairn_arch_sigreturn,
                                        .mask = UINT64_MAX};
    cairn_kernel_action old = {0};

    if (cairn_agent_set_action(CAIRN_CUT_SIGNAL, NULL, &old) == 0 && old.handler != action.handler) {
        *replaced = old;
        (void)cairn_agent_set_action(CAIRN_CUT_SIGNAL, &action, NULL);
    }
}

/* Before the constructor has run, the agent is not ready for the signal. */
void cairn_cut_claim(void)
{
    if (cairn_shown_process.entry != 0) {
        cairn_cut_install(on_signal, &library_action);
    }
}

/* ---------------------------------------------------------------- the restore */

/* The parent has been continued too, and may have ended already. */
static void restore_death_signal(int signal, long parent)
{
    cairn_tether_note(signal);
    if (CAIRN_SYSTEM_CALL(SYS_prctl, PR_SET_PDEATHSIG, signal) == 0 && CAIRN_SYSTEM_CALL(SYS_getppid) != parent) {
        cairn_ids_note_own_signal(signal);
        (void)cairn_kill_directly(cairn_self.pid, signal);
    }
}

/* The kernel sends a parent-death signal when the parent's thread exits, as a restore makes a main
 * thread do that had exited before. So the signal is asked for only when all that is over, unless
 * the parent is the keeper. */
static _Noreturn void continue_thread(const cairn_thread_state *thread)
{
    cairn_tree_control *control = cairn_self.control;
    const uint32_t round = control->round;

    cairn_paths_restore();
    cairn_agent_require(cairn_arch_set_thread_pointer(thread->shown.thread_pointer), "cannot set a thread pointer");
    cairn_state_restore_thread(thread);
    const long parent = CAIRN_SYSTEM_CALL(SYS_getppid);
    (void)CAIRN_SYSTEM_CALL(SYS_prctl, PR_SET_PDEATHSIG, parent == control->keeper ? thread->death_signal : 0);
    if (parent == control->keeper) {
        control->can_accept_deaths = true;
    }
    while (!has_main && thread == saved_threads && !cairn_agent_has_main_exited()) {
        cairn_system_nap();
    }
    control->restored++;
    notify_owner();
    for (uint32_t seen = control->to_threads; control->round == round; seen = control->to_threads) {
        wait_while(&control->to_threads, seen);
    }
    if (thread->death_signal != 0) {
        restore_death_signal(thread->death_signal, parent);
    }
    cairn_arch_resume(thread->stack);
}

static int begin_thread(void *thread)
{
    if (cairn_ids_is_usable((int32_t)CAIRN_SYSTEM_CALL(SYS_gettid))) {
        continue_thread(thread);
    }
    return 0;
}

static void create_thread(cairn_thread_state *thread)
{
    const int flags = CLONE_VM | CLONE_FS | CLONE_FILES | CLONE_SIGHAND | CLONE_THREAD | CLONE_SYSVSEM | CLONE_SETTLS |
                      CLONE_CHILD_CLEARTID;
    static _Atomic uint32_t is_alive;

    for (;;) {
        is_alive = 1;
        cairn_ids_before_clone(thread->shown.id);
        const int id = clone(begin_thread, thread->stack, flags, thread, NULL, thread->shown.thread_pointer, &is_alive);
        cairn_agent_require(id < 0 ? -errno : 0, "cannot create a thread");
        if (cairn_ids_is_usable(id)) {
            cairn_agent_entry(thread->shown.id)->real = id;
            return;
        }
        while (is_alive) {
            wait_while(&is_alive, 1);
        }
    }
}

/* The loader calls this on its own stack, with all signals blocked and one thread's thread
 * pointer. */
static _Noreturn void enter(uint64_t vdso, uint64_t bytes)
{
    const cairn_thread_state *main_thread = NULL;

    vdso_start = vdso;
    vdso_bytes = bytes;
    saved_round = 0;
    cairn_self.pid = (pid_t)CAIRN_SYSTEM_CALL(SYS_getpid);
    cairn_self.restores++;
    cairn_guest_forget();
    if (!CAIRN_IS_BARE) {
        (void)cairn_linker_correct(saved_threads);
    }
    cairn_state_restore_process();
    const bool has_others = saved_threads->next != NULL || !saved_threads->is_main;

    cairn_ids_begin_clones(has_others);
    for (cairn_thread_state *thread = saved_threads; thread != NULL; thread = thread->next) {
        if (thread->is_main) {
            main_thread = thread;
        } else {
            create_thread(thread);
        }
    }
    cairn_ids_end_clones(has_others);
    cairn_timers_restore();
    cairn_self.control->restored++;
    if (main_thread != NULL) {
        continue_thread(main_thread);
    }
    notify_owner();
    for (;;) {
        (void)CAIRN_SYSTEM_CALL(SYS_exit, 0);
    }
}

/* ---------------------------------------------------------------- the start of a process */

void cairn_cut_after_fork(void)
{
    cairn_self.pid = (pid_t)CAIRN_SYSTEM_CALL(SYS_getpid);
    save_lock = 0;
    if (CAIRN_IS_BARE) {
        return;
    }
    cairn_this_thread.real_id = 0;
    cairn_introduce(true);
    cairn_handlers_after_fork();
    cairn_notify_after_fork();
    cairn_agent_drop_guest();
}

uint64_t cairn_cut_vdso(void)
{
    return vdso_start;
}

void cairn_cut_start(uint64_t vdso)
{
    cairn_settings_start();
    cairn_arch_start_frames();
    vdso_start = vdso;
    if (vdso != 0) {
        vdso_bytes = cairn_vdso_find((const char *)vdso, cairn_shown_process.vdso_functions);
    }
    cairn_shown_process.first_vdso = vdso;
    cairn_shown_process.entry = (uint64_t)enter;
}

__attribute__((constructor)) static void start(void)
{
    const uint64_t signal = CAIRN_SIGNAL_BIT(CAIRN_CUT_SIGNAL);
    const int error_number = errno;
    void *stack = cairn_agent_attach() != NULL ? cairn_stack_new() : NULL;

    if (stack != NULL && pthread_atfork(NULL, NULL, cairn_cut_after_fork) == 0) {
        cairn_library_verify();
        cairn_shown_process.frames = cairn_arch_widen_binding() ? CAIRN_FRAMES_CONVERTED : CAIRN_FRAMES_FIXED;
        cairn_stack_use(stack);
        cairn_cut_start(getauxval(AT_SYSINFO_EHDR));
        cairn_handlers_start();
        cairn_cut_claim();
        (void)CAIRN_SYSTEM_CALL(SYS_rt_sigprocmask, SIG_UNBLOCK, &signal, NULL, 8);
    }
    cairn_shield_lower();
    cairn_pause_at_start();
    errno = error_number;
}
