#include "foundation/os/rank/request_signals.h"

#include <signal.h>
#include <stdatomic.h>
#include <stddef.h>

static atomic_uint arrived; /* bit N: signal N */
static atomic_uint taken;

static void on_signal(int number)
{
    (void)atomic_fetch_or(&arrived, 1U << (unsigned)number);
}

static bool has_action(int number, void (*action)(int))
{
    struct sigaction now;

    return sigaction(number, NULL, &now) == 0 && now.sa_handler == action;
}

static void claim(int number)
{
    const struct sigaction ours = {.sa_handler = on_signal, .sa_flags = SA_RESTART};

    if (has_action(number, SIG_DFL)) {
        (void)sigaction(number, &ours, NULL);
    }
}

void cairn_signals_claim(bool term)
{
    claim(SIGUSR1);
    claim(SIGUSR2);
    if (term) {
        claim(SIGTERM);
    }
}

bool cairn_signal_is_ours(int number)
{
    return has_action(number, on_signal);
}

/* The relaxed load only spares the two changes, and the next call repeats it. */
bool cairn_signal_take(int number)
{
    const unsigned bit = 1U << (unsigned)number;

    if ((atomic_load_explicit(&arrived, memory_order_relaxed) & bit) == 0) {
        return false;
    }
    (void)atomic_fetch_or(&taken, bit);
    return (atomic_fetch_and(&arrived, ~bit) & bit) != 0;
}

bool cairn_signal_has_arrived(int number)
{
    const unsigned bit = 1U << (unsigned)number;

    return (atomic_load(&arrived) & bit) != 0 || (atomic_load(&taken) & bit) != 0;
}

void cairn_signals_discard(void)
{
    atomic_store(&arrived, 0);
}

bool cairn_program_hears_signals(bool program_thread)
{
    static const int numbers[] = {SIGTERM, SIGINT, SIGUSR1, SIGUSR2};
    sigset_t blocked;
    struct sigaction now;

    (void)sigemptyset(&blocked);
    if (program_thread) {
        (void)pthread_sigmask(SIG_BLOCK, NULL, &blocked);
    }
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) {
        if (sigismember(&blocked, numbers[i]) == 1 ||
            (sigaction(numbers[i], NULL, &now) == 0 && now.sa_handler != SIG_DFL && now.sa_handler != SIG_IGN &&
             now.sa_handler != on_signal)) {
            return true;
        }
    }
    return false;
}
