/* Copies into memory what only the kernel knows of a process and its threads, and gives it back to
 * the kernel after a restore. All signals are blocked. */
#include "transparent/image/agent/clocks.h"
#include "transparent/image/agent/parts.h"
#include "transparent/image/agent/reads/reads.h"
#include "transparent/image/agent/system_v.h"

#include <stddef.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/time.h>

#define SIGNALS 64

#define RSEQ_BYTES 32

typedef struct pending_signal {
    int32_t thread; /* 0: it is for the process */
    siginfo_t info;
} pending_signal;

cairn_stopped_process cairn_shown_process;

static cairn_kernel_action actions[SIGNALS + 1];
static struct itimerval interval_timers[3];
static long creation_mask;
static int is_subreaper;
static cairn_agent_buffer pending;
static size_t pending_count;

static uint32_t earlier_resumes;

static void refuse(const char *what)
{
    if (what != NULL) {
        (void)strncpy(cairn_shown_process.refusal, what, sizeof cairn_shown_process.refusal - 1);
    }
}

/* ---------------------------------------------------------------- pending signals */

/* Those of this thread and of the process. */
static uint64_t pending_set(void)
{
    uint64_t set = 0;

    (void)CAIRN_SYSTEM_CALL(SYS_rt_sigpending, &set, 8);
    return set & ~(CAIRN_SIGNAL_BIT(CAIRN_CUT_SIGNAL) | CAIRN_SIGNAL_BIT(SIGKILL) | CAIRN_SIGNAL_BIT(SIGSTOP));
}

/* A thread may queue any siginfo if it names itself, also for its whole process. */
static long queue(const siginfo_t *info, bool for_thread)
{
    const long id = CAIRN_SYSTEM_CALL(SYS_gettid);

    return for_thread ? CAIRN_SYSTEM_CALL(SYS_rt_tgsigqueueinfo, cairn_self.pid, id, info->si_signo, info)
                      : CAIRN_SYSTEM_CALL(SYS_rt_sigqueueinfo, id, info->si_signo, info);
}

/* Moves the next signal of this number from the kernel to the list, which has capacity for it. */
static const siginfo_t *dequeue(int signal, int32_t thread)
{
    const uint64_t set = CAIRN_SIGNAL_BIT(signal);
    pending_signal *next = (pending_signal *)pending.data + pending_count;

    if (CAIRN_SYSTEM_CALL(SYS_rt_sigtimedwait, &set, &next->info, &(struct timespec){0}, 8) != signal) {
        return NULL;
    }
    next->thread = thread;
    pending_count++;
    return &next->info;
}

static bool has_capacity(void)
{
    const bool has = cairn_agent_reserve(&pending, (pending_count + 1) * sizeof(pending_signal));

    refuse(has ? NULL : "has no memory left for its pending signals; raise ulimit -v");
    return has;
}

/* The kernel shows a pending signal only by delivering it, so each is taken and queued again. The
 * thread's own come first. A marker queued behind them shows where they end; a standard signal that
 * is pending already absorbs the marker. */
static void save_pending(int signal, int32_t thread, bool with_process)
{
    siginfo_t marker = {.si_signo = signal, .si_code = SI_QUEUE};
    const size_t first = pending_count;

    marker.si_value.sival_ptr = &pending;
    if (!has_capacity() || queue(&marker, true) != 0) {
        refuse("has too many pending signals; raise ulimit -i");
        return;
    }
    for (const siginfo_t *info; has_capacity() && (info = dequeue(signal, thread)) != NULL;) {
        const bool is_marker = info->si_code == SI_QUEUE && info->si_value.sival_ptr == &pending;

        pending_count -= is_marker;
        if (is_marker || signal < __SIGRTMIN) {
            break;
        }
    }
    for (bool more = with_process; more;) {
        more = has_capacity() && dequeue(signal, 0) != NULL && signal >= __SIGRTMIN;
    }
    pending_signal *list = pending.data;
    const size_t end = pending_count;
    pending_count = first;
    for (size_t i = first; i < end; i++) {
        if ((CAIRN_IS_BARE || !cairn_signal_filter_drops(&list[i].info)) && !cairn_timers_take(&list[i].info)) {
            (void)queue(&list[i].info, list[i].thread != 0);
            list[pending_count++] = list[i];
        }
    }
}

static void restore_pending(int32_t thread)
{
    const pending_signal *list = pending.data;

    for (size_t i = 0; i < pending_count; i++) {
        if (list[i].thread == thread) {
            if (list[i].info.si_code == SI_USER) {
                cairn_ring_add(&cairn_self.control->senders, list[i].info.si_pid, list[i].info.si_signo);
            }
            cairn_agent_require(queue(&list[i].info, thread != 0), "cannot queue a pending signal");
        }
    }
}

/* ---------------------------------------------------------------- the process */

/* The agent does not wrap a handler that was set by a raw system call. */
static bool has_raw_handler(void)
{
    for (int signal = 1; signal <= SIGNALS; signal++) {
        const uint64_t handler = actions[signal].handler;

        if (handler > (uint64_t)SIG_IGN && handler != (uint64_t)cairn_arch_handler_entry &&
            signal != CAIRN_CUT_SIGNAL && signal != CAIRN_CANCEL_SIGNAL) {
            return true;
        }
    }
    return false;
}

/* Returns the signals that were pending when the timers were read. A timer that expires later is
 * saved as running, so its signal must not be saved too. */
static uint64_t save_process(void)
{
    uint64_t set;

    cairn_shown_process.refusal[0] = '\0';
    refuse(cairn_self.refusal);
    if (cairn_is_under_valgrind()) { /* what follows would save its emulation of the kernel */
        refuse("runs under Valgrind; start it directly");
    }
    earlier_resumes = cairn_self.control->resumes;
    cairn_shown_process.brk = (uint64_t)CAIRN_SYSTEM_CALL(SYS_brk, 0);
    for (int signal = 1; signal <= SIGNALS; signal++) {
        (void)CAIRN_SYSTEM_CALL(SYS_rt_sigaction, signal, NULL, &actions[signal], 8);
    }
    creation_mask = CAIRN_SYSTEM_CALL(SYS_umask, 0);
    (void)CAIRN_SYSTEM_CALL(SYS_umask, creation_mask);
    (void)CAIRN_SYSTEM_CALL(SYS_prctl, PR_GET_CHILD_SUBREAPER, &is_subreaper);
    refuse(cairn_settings_save(NULL));
    cairn_arch_save_frames();
    if (!CAIRN_IS_BARE && cairn_shown_process.frames != CAIRN_FRAMES_FIXED) {
        cairn_shown_process.frames = has_raw_handler() ? CAIRN_FRAMES_OF_THIS_HOST : CAIRN_FRAMES_CONVERTED;
    }
    cairn_shown_process.has_keys = !cairn_arch_keys_are_off();
    cairn_paths_save();
    cairn_clocks_save();
    if (!CAIRN_IS_BARE) {
        cairn_reads_forget();
        cairn_grants_drop();
        refuse(cairn_system_v_save());
    }
    pending_count = 0;
    do {
        set = pending_set();
        for (int which = ITIMER_REAL; which <= ITIMER_PROF; which++) {
            (void)CAIRN_SYSTEM_CALL(SYS_getitimer, which, &interval_timers[which]);
        }
        refuse(cairn_timers_save());
    } while (pending_set() != set);
    return set;
}

void cairn_state_restore_process(void)
{
    cairn_self.control->resumes = earlier_resumes + 1;
    /* This discards the SIGCHLD of children that the loader has made and that have ended. */
    (void)CAIRN_SYSTEM_CALL(SYS_rt_sigaction, SIGCHLD, &(cairn_kernel_action){0}, NULL, 8);
    for (int signal = 1; signal <= SIGNALS; signal++) {
        if (signal != SIGKILL && signal != SIGSTOP) {
            cairn_agent_require(CAIRN_SYSTEM_CALL(SYS_rt_sigaction, signal, &actions[signal], NULL, 8),
                                "cannot set the action of a signal");
        }
    }
    if (!CAIRN_IS_BARE) {
        cairn_handlers_restore();
    }
    restore_pending(0);
    (void)CAIRN_SYSTEM_CALL(SYS_umask, creation_mask);
    (void)CAIRN_SYSTEM_CALL(SYS_prctl, PR_SET_CHILD_SUBREAPER, is_subreaper);
    cairn_settings_restore(NULL);
    cairn_arch_restore_frames(cairn_agent_require);
    /* A periodic timer shows 0 while its SIGALRM is pending, and that value would turn it off. */
    if (!timerisset(&interval_timers[ITIMER_REAL].it_value)) {
        interval_timers[ITIMER_REAL].it_value = interval_timers[ITIMER_REAL].it_interval;
    }
    for (int which = ITIMER_REAL; which <= ITIMER_PROF; which++) {
        cairn_agent_require(CAIRN_SYSTEM_CALL(SYS_setitimer, which, &interval_timers[which]),
                            "cannot set an interval timer");
    }
    cairn_clocks_restore();
    if (!CAIRN_IS_BARE) {
        cairn_system_v_restore();
        cairn_inodes_restore();
        cairn_ctimes_restore();
    }
}

/* ---------------------------------------------------------------- threads */

/* The kernel looks at an impossible address only if the thread has no area. */
static void save_rseq(cairn_thread_state *thread)
{
    thread->rseq = cairn_this_thread.rseq;
    if (!CAIRN_IS_BARE && thread->rseq.area == 0) {
        thread->rseq = cairn_library_rseq();
    }
    if (thread->rseq.area == 0 && CAIRN_SYSTEM_CALL(CAIRN_SYS_RSEQ, UINT64_MAX << 55, RSEQ_BYTES) == -EINVAL) {
        refuse("has registered restartable sequences (rseq) without the C library; use another allocator than "
               "tcmalloc, which does that");
    }
}

static void restore_rseq(const cairn_rseq *rseq)
{
    const long result =
        rseq->area != 0 ? CAIRN_SYSTEM_CALL(CAIRN_SYS_RSEQ, rseq->area, rseq->bytes, 0, rseq->signature) : 0;

    if (result != 0) {
        cairn_agent_require(cairn_this_thread.rseq.area != 0 ? result : 0, "cannot register restartable sequences");
        ((int32_t *)rseq->area)[1] = -2; /* this makes glibc ask the kernel */
    }
}

/* In a child of clone, glibc still has the id of the parent. */
static int32_t find_library_id(const cairn_thread_state *thread)
{
    const int32_t id = thread->exit_word != NULL ? cairn_library_thread_id(pthread_self()) : 0;

    refuse(thread->exit_word == NULL && !thread->is_main
               ? "has a thread that the C library has not created; let it use pthread_create instead of clone"
               : NULL);
    return id > 0 ? id : thread->shown.id;
}

void cairn_state_save(cairn_thread_state *thread, bool is_first)
{
    const uint64_t set = is_first ? save_process() : pending_set();

    for (int signal = 1; signal <= SIGNALS; signal++) {
        if ((set & CAIRN_SIGNAL_BIT(signal)) != 0) {
            save_pending(signal, thread->shown.id, is_first);
        }
    }
    thread->shown.process = (uint64_t)&cairn_shown_process;
    thread->shown.thread_pointer = cairn_arch_save_thread(&thread->registers);
    (void)CAIRN_SYSTEM_CALL(SYS_prctl, PR_GET_NAME, thread->name);
    (void)CAIRN_SYSTEM_CALL(SYS_prctl, PR_GET_PDEATHSIG, &thread->death_signal);
    (void)CAIRN_SYSTEM_CALL(SYS_get_robust_list, 0, &thread->robust_list, &thread->robust_list_bytes);
    (void)CAIRN_SYSTEM_CALL(SYS_prctl, PR_GET_TID_ADDRESS, &thread->exit_word);
    thread->shown.library_id = CAIRN_IS_BARE ? thread->shown.id : find_library_id(thread);
    refuse(cairn_settings_save(&thread->settings));
    refuse(cairn_arch_check_frame(thread->context));
    save_rseq(thread);
}

/* glibc keeps the thread's old id, because the locks that it holds name their owner by it. */
void cairn_state_restore_thread(const cairn_thread_state *thread)
{
    cairn_arch_restore_thread(&thread->registers);
    cairn_this_thread.real_id = (int32_t)CAIRN_SYSTEM_CALL(SYS_set_tid_address, thread->exit_word);
    cairn_this_thread.library_id = thread->shown.library_id;
    cairn_this_thread.exit_word = thread->exit_word;
    if (thread->robust_list != 0) {
        cairn_agent_require(CAIRN_SYSTEM_CALL(SYS_set_robust_list, thread->robust_list, thread->robust_list_bytes),
                            "cannot register robust mutexes");
        if (!CAIRN_IS_BARE) {
            cairn_robust_restore();
        }
    }
    restore_rseq(&thread->rseq);
    cairn_arch_restore_frame(thread->context, cairn_agent_require);
    cairn_settings_restore(&thread->settings);
    (void)CAIRN_SYSTEM_CALL(SYS_prctl, PR_SET_NAME, thread->name);
    restore_pending(thread->shown.id);
    cairn_clocks_restore_thread();
    if (!CAIRN_IS_BARE) {
        cairn_addresses_restore_thread();
    }
}
