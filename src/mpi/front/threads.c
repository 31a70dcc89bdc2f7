#include "mpi/front/threads.h"

#include "foundation/os/futex.h"
#include "foundation/os/time.h"
#include "mpi/front/finding.h"

#include <dlfcn.h>
#include <sched.h>

#define YIELDS         200
#define YIELD_SECONDS  2e-3 /* after a longer one it is better to sleep: who wakes up goes first */
#define NO_YIELDS      2000 /* so many times */
#define SLEEP_SECONDS  4e-6 /* the first one */
#define SLEEP_DOUBLES  4
#define ROUNDS_A_SLEEP 16
#define GATE_SLEEP_NS  10000000L

bool threads_many;
const char *threads_call;
const void *threads_caller;
struct wait_frame *threads_wait;

/* The gate is a lock that a plain store opens. With a mutex, each call would pay for a second
 * atomic exchange, which takes as long as a short MPI_Get. A thread that begins to sleep at that
 * very moment may be missed, and wakes up at its timeout. */
static atomic_bool is_gate_taken;
static _Atomic uint32_t gate_sleeps;
static int wanted;   /* threads at the gate; it is relaxed, being a hint of when to yield */
static int entering; /* those of them that are not resting; it is relaxed likewise */
static threads_absent *resting;
static _Thread_local unsigned depth; /* the layer's functions call each other */
static _Thread_local unsigned rests; /* in a row */
static _Thread_local unsigned no_yields;
static _Thread_local bool is_counted;
static unsigned callers; /* threads that have called */
static bool needs_gate;  /* calls take the slow way in */
static bool has_ended;
static bool has_background;
/* With --watch mpi, below MPI_THREAD_MULTIPLE. Calls then take the slow way in, but not the
 * lock. */
static bool is_level_watched;
static int thread_level;
static _Thread_local bool is_main;
static int (*in_parallel)(void); /* OpenMP's omp_in_parallel, while a call there would be worth a warning */
static bool is_background;       /* the progress thread has the lock */
static bool is_dozing;           /* it has left the lock for back_doze */
static bool has_called;          /* since it has left */
/* A call that began without the lock has not returned, such as the one that creates the first
 * window. The progress thread stays out until it has. Setting it is relaxed, since that thread is
 * created afterwards. */
static bool in_unlocked_call;

static inline bool try_gate(void)
{
    return !atomic_exchange_explicit(&is_gate_taken, true, memory_order_acquire);
}

static inline void open_gate(void)
{
    atomic_store_explicit(&is_gate_taken, false, memory_order_release);
    cairn_futex_wake(&gate_sleeps);
}

/* A wake-up clears the futex and reaches one thread, which sets it again for the others. The counts
 * are relaxed, as their declarations say. */
static void await_gate(bool enters)
{
    (void)__atomic_add_fetch(&wanted, 1, __ATOMIC_RELAXED);
    (void)__atomic_add_fetch(&entering, enters, __ATOMIC_RELAXED);
    for (atomic_store(&gate_sleeps, CAIRN_FUTEX_WAITS); !try_gate(); atomic_store(&gate_sleeps, CAIRN_FUTEX_WAITS)) {
        cairn_futex_sleep(&gate_sleeps, CAIRN_FUTEX_WAITS, GATE_SLEEP_NS);
    }
    (void)__atomic_sub_fetch(&entering, enters, __ATOMIC_RELAXED);
    (void)__atomic_sub_fetch(&wanted, 1, __ATOMIC_RELAXED);
}

static inline void take_gate(bool enters)
{
    if (!try_gate()) {
        await_gate(enters);
    }
    has_called = true;
    if (is_dozing) {
        is_dozing = false;
        back_rouse();
    }
}

static threads_absent set_aside(unsigned held)
{
    const threads_absent absent = {.call = threads_call, .caller = threads_caller, .wait = threads_wait, .depth = held};

    threads_wait = NULL;
    return absent;
}

static void take_up(const threads_absent *absent)
{
    threads_call = absent->call;
    threads_caller = absent->caller;
    threads_wait = absent->wait;
}

static void require_main_thread(const char *call)
{
    if (!is_main && thread_level != MPI_THREAD_SERIALIZED) {
        const finding_call own = finding_this_call(call);

        finding_fatal("thread-level", &own, NULL,
                      "a thread other than the main one calls %s, but the program has asked for %s", call,
                      thread_level == MPI_THREAD_FUNNELED ? "MPI_THREAD_FUNNELED" : "MPI_THREAD_SINGLE");
    }
}

/* MPI_THREAD_SINGLE promises that there is no other thread, but few MPI libraries depend on it. */
static void warn_of_openmp(const char *call)
{
    if (in_parallel != NULL && in_parallel()) {
        const finding_call own = finding_this_call(call);

        in_parallel = NULL;
        finding_warn("thread-level", &own, NULL,
                     "%s is called in a parallel region of OpenMP, but the program has asked for MPI_THREAD_SINGLE",
                     call);
    }
}

/* threads_enter without the lock, where it notices a second thread. */
static threads_entry enter_watched(const char *call, const void *caller)
{
    static _Atomic(const bool *) occupant; /* its `is_main`, whose address names a thread */

    if (!__atomic_exchange_n(&in_unlocked_call, true, __ATOMIC_ACQ_REL)) {
        threads_call = call;
        threads_caller = caller;
        occupant = &is_main;
        warn_of_openmp(call);
        return THREADS_UNLOCKED;
    }
    if (occupant != &is_main && caller != NULL) {
        const finding_call own = finding_this_call(call);
        const finding_call other = finding_call_at(threads_call, threads_caller);

        finding_fatal("thread-level", &own, &other,
                      "two threads are in MPI at once, but the program has asked for MPI_THREAD_SERIALIZED");
    }
    return THREADS_NESTED;
}

static __attribute__((noinline)) threads_entry enter_locked(const char *call, const void *caller)
{
    if (__builtin_expect(has_ended | is_level_watched, 0)) {
        if (has_ended) {
            finding_error(CAIRN_EXIT_FAILURE, call, "called after MPI_Finalize", "", NULL);
        }
        if (caller != NULL) { /* or it is a call of Cairn's */
            require_main_thread(call);
        }
        if (!has_background) {
            return enter_watched(call, caller);
        }
    }
    if (depth++ == 0) {
        take_gate(true);
        threads_call = call;
        threads_caller = caller;
        if (threads_many && !is_counted) {
            callers++;
            is_counted = true;
        }
    }
    return THREADS_LOCKED;
}

static __attribute__((noinline)) void leave_locked(void)
{
    if (depth > 0 && --depth == 0) {
        open_gate();
    }
}

inline threads_entry threads_enter(const char *call, const void *caller)
{
    if (__builtin_expect(!needs_gate, 1)) {
        if (__atomic_load_n(&in_unlocked_call, __ATOMIC_RELAXED)) {
            return THREADS_NESTED;
        }
        __atomic_store_n(&in_unlocked_call, true, __ATOMIC_RELAXED);
        threads_call = call;
        threads_caller = caller;
        return THREADS_UNLOCKED;
    }
    return enter_locked(call, caller);
}

inline void threads_leave(const threads_entry *entered)
{
    if (*entered == THREADS_UNLOCKED) {
        __atomic_store_n(&in_unlocked_call, false, __ATOMIC_RELEASE);
    } else if (*entered == THREADS_LOCKED) {
        leave_locked();
    }
}

void threads_alone(bool begins)
{
    static threads_entry entered;

    if (begins) {
        entered = threads_enter("cairn_safepoint", NULL);
    } else {
        const threads_entry own = entered; /* the next thread may overwrite it */

        threads_leave(&own);
    }
}

void threads_begin(int level)
{
    thread_level = level;
    is_main = true;
    threads_many = level == MPI_THREAD_MULTIPLE;
    is_level_watched = finding_checks_mpi() && !threads_many;
    needs_gate = threads_many || is_level_watched;
    if (is_level_watched && level == MPI_THREAD_SINGLE) {
        in_parallel = (int (*)(void))(uintptr_t)dlsym(RTLD_DEFAULT, "omp_in_parallel");
    }
}

void threads_check_last(void)
{
    ENTER_AS("MPI_Finalize");
    const finding_call own = finding_this_call("MPI_Finalize");

    if (threads_many && resting != NULL) {
        const finding_call other = finding_call_at(resting->call, resting->caller);

        finding_fatal("thread-finalize", &own, &other, "MPI_Finalize is called while another thread waits in %s",
                      other.function);
    }
    if (!is_main) {
        finding_fatal("thread-finalize", &own, NULL, "MPI_Finalize is called by a thread that has not initialised MPI");
    }
}

void threads_end(void)
{
    needs_gate = has_ended = true;
}

void threads_background_begins(void)
{
    needs_gate = has_background = true;
}

bool threads_background_enter(void)
{
    if (__atomic_load_n(&in_unlocked_call, __ATOMIC_ACQUIRE) || !try_gate()) {
        return false;
    }
    depth = 1;
    is_background = true;
    return true;
}

bool threads_have_called(void)
{
    return has_called;
}

void threads_background_leave(bool dozes)
{
    is_dozing = dozes;
    has_called = false;
    is_background = false;
    depth = 0;
    open_gate();
}

bool threads_is_background(void)
{
    return is_background;
}

threads_absent threads_step_out(void)
{
    const threads_absent absent = set_aside(is_background ? 0 : depth); /* as in threads_rest */

    if (absent.depth > 0) {
        depth = 0;
        open_gate();
    }
    return absent;
}

void threads_step_in(const threads_absent *absent)
{
    if (absent->depth > 0) {
        take_gate(true);
        depth = absent->depth;
    }
    take_up(absent);
}

const threads_absent *threads_resting(void)
{
    return resting;
}

bool threads_are_entering(void)
{
    return __atomic_load_n(&entering, __ATOMIC_RELAXED) > 0;
}

bool threads_are_one(void)
{
    return callers <= 1;
}

void threads_undone(void)
{
    threads_wait = NULL;
    __atomic_store_n(&in_unlocked_call, false, __ATOMIC_RELEASE);
    if (depth > 0) {
        depth = 0;
        open_gate();
    }
}

void threads_found(void)
{
    rests = 0;
}

/* On a busy machine that may take long. */
static void yield(void)
{
    const double begin = cairn_monotonic();

    (void)sched_yield();
    if (cairn_monotonic() - begin > YIELD_SECONDS) {
        no_yields = NO_YIELDS;
    }
}

/* Yield, then sleep in longer and longer steps. Who stands at the gate needs a moment to wake up. */
void threads_rest(void)
{
    const unsigned held = depth;
    const unsigned doubles = rests < YIELDS ? 0 : (rests - YIELDS) / ROUNDS_A_SLEEP;

    if (held == 0 || is_background) { /* the progress thread holds the runtime, too */
        return;
    }
    threads_absent absent = set_aside(held);
    threads_absent **link = &resting;

    absent.next = resting;
    resting = &absent;
    depth = 0;
    open_gate();
    if (rests++ < YIELDS && no_yields == 0 && __atomic_load_n(&wanted, __ATOMIC_RELAXED) == 0) {
        yield();
    } else {
        no_yields -= no_yields > 0;
        cairn_sleep(SLEEP_SECONDS * (1U << (doubles < SLEEP_DOUBLES ? doubles : SLEEP_DOUBLES)));
    }
    take_gate(false);
    depth = held;
    while (*link != &absent) {
        link = &(*link)->next;
    }
    *link = absent.next;
    take_up(&absent);
    back_yielded(); /* a yield with the lock held would stop all threads for a time slice */
}
