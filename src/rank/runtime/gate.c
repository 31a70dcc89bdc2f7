#include "rank/runtime/gate.h"

#include <linux/membarrier.h>
#include <sched.h>
#include <signal.h>
#include <sys/syscall.h>
#include <unistd.h>

/* The values of cairn_gate.wanted. A borrower's calls write to cairn_gate.inside, and may overwrite
 * what the job's thread has just stored there. So a borrower leaves RETURNED behind, and the job's
 * thread clears that and stores again before it enters. */
enum { FREE, BORROWED, RETURNED };

static _Thread_local bool is_borrower;
static _Atomic(const cairn_gate *) gate_of_handler;

void cairn_gate_open(cairn_process *p)
{
    p->gate.fence = syscall(SYS_membarrier, MEMBARRIER_CMD_REGISTER_PRIVATE_EXPEDITED, 0, 0) != 0;
}

/* A seccomp filter may refuse membarrier in the middle of a run. From then on the job's thread uses
 * a fence. The pause outlasts any store that it has made without one. */
static void order_memory(cairn_gate *gate)
{
    if (!gate->fence && syscall(SYS_membarrier, MEMBARRIER_CMD_PRIVATE_EXPEDITED, 0, 0) != 0) {
        atomic_store(&gate->fence, true);
        cairn_sleep(0.01);
    }
    atomic_thread_fence(memory_order_seq_cst);
}

/* The first load is relaxed, since the compare-and-swap checks its value. */
bool cairn_gate_borrow(cairn_process *p)
{
    int before = atomic_load_explicit(&p->gate.wanted, memory_order_relaxed);

    if (before == BORROWED || !atomic_compare_exchange_strong(&p->gate.wanted, &before, BORROWED)) {
        return false;
    }
    if (before == FREE) { /* after RETURNED the job's thread cannot be inside */
        order_memory(&p->gate);
        if (atomic_load_explicit(&p->gate.inside, memory_order_acquire) != 0) {
            atomic_store_explicit(&p->gate.wanted, FREE, memory_order_release);
            return false;
        }
    }
    is_borrower = true;
    return true;
}

void cairn_gate_return(cairn_process *p)
{
    is_borrower = false;
    atomic_store_explicit(&p->gate.wanted, RETURNED, memory_order_release);
}

/* The gate is borrowed, or has been: let the borrower finish. The fence orders the relaxed
 * store. */
void cairn_enter_slowly(cairn_process *p)
{
    if (is_borrower) {
        return;
    }
    do {
        int seen = RETURNED;

        atomic_store_explicit(&p->gate.inside, 0, memory_order_release);
        while (!atomic_compare_exchange_strong(&p->gate.wanted, &seen, FREE) && seen != FREE) {
            seen = RETURNED;
            (void)sched_yield();
        }
        atomic_store_explicit(&p->gate.inside, 1, memory_order_relaxed);
        atomic_thread_fence(memory_order_seq_cst);
    } while (atomic_load_explicit(&p->gate.wanted, memory_order_acquire) != FREE);
}

/* The kernel sends the signal in the name of the process that has written. */
static void on_sigpipe(int number, siginfo_t *info, void *context)
{
    const cairn_gate *gate = atomic_load(&gate_of_handler);

    (void)context;
    if (info->si_pid != getpid() || atomic_load(&gate->inside) == 0 ||
        !pthread_equal(atomic_load(&gate->holder), pthread_self())) {
        (void)signal(number, SIG_DFL);
        (void)raise(number);
    }
}

void cairn_gate_catch_sigpipe(cairn_process *p)
{
    const struct sigaction ours = {.sa_sigaction = on_sigpipe, .sa_flags = SA_SIGINFO};
    struct sigaction now;

    atomic_store(&gate_of_handler, &p->gate);
    if (sigaction(SIGPIPE, NULL, &now) == 0 && now.sa_handler == SIG_DFL) {
        (void)sigaction(SIGPIPE, &ours, NULL);
    }
}
