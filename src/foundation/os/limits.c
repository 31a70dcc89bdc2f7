#include "foundation/os/limits.h"

#include "foundation/base/array.h"

#include <signal.h>
#include <stdbool.h>
#include <sys/resource.h>

static const unsigned resources[] = {RLIMIT_FSIZE, RLIMIT_CPU};
static struct rlimit given[CAIRN_COUNT_OF(resources)];
static bool is_lifted;

/* Unlike SIG_IGN, a handler is not inherited by the program. */
static void do_nothing(int signal)
{
    (void)signal;
}

void cairn_limits_lift(void)
{
    struct sigaction action;

    if (sigaction(SIGXFSZ, NULL, &action) == 0 && action.sa_handler == SIG_DFL) {
        (void)sigaction(SIGXFSZ, &(struct sigaction){.sa_handler = do_nothing, .sa_flags = SA_RESTART}, NULL);
    }
    for (size_t i = 0; i < CAIRN_COUNT_OF(resources) && !is_lifted; i++) {
        (void)getrlimit(resources[i], &given[i]);
        (void)setrlimit(resources[i], &(struct rlimit){given[i].rlim_max, given[i].rlim_max});
    }
    is_lifted = true;
}

void cairn_limits_lower_in_child(void)
{
    for (size_t i = 0; i < CAIRN_COUNT_OF(resources) && is_lifted; i++) {
        (void)setrlimit(resources[i], &given[i]);
    }
}

void cairn_limits_lower(void)
{
    cairn_limits_lower_in_child();
    is_lifted = false;
}
