#include "command/cli/inside.h"

#include "command/cli/common.h"
#include "foundation/os/time.h"
#include "foundation/rundir/claim/owner.h"
#include "foundation/rundir/config.h"

#include <dlfcn.h>

static struct {
    bool (*run_dir)(char *path);
    uint32_t (*resumes)(void);
    int (*hold)(cairn_hold_turn turn, int64_t *wait_ms);
    bool (*is_held)(void);
    void (*defer)(void);
    void (*allow)(void);
} agent;

static char own_dir[CAIRN_PATH_BYTES];
static bool has_begun;
static uint32_t resumes_at_begin;

#define FIND(name) ((*(void **)&agent.name = dlsym(RTLD_DEFAULT, "cairn_agent_" #name)) != NULL)

bool cairn_is_inside(void)
{
    return FIND(run_dir) && FIND(resumes) && FIND(hold) && FIND(is_held) && FIND(defer) && FIND(allow) &&
           agent.run_dir(own_dir);
}

unsigned cairn_inside_resumes(void)
{
    return cairn_is_inside() ? agent.resumes() : 0;
}

int cairn_inside_hold(cairn_hold_turn turn, int64_t *wait_ms)
{
    return cairn_is_inside() ? agent.hold(turn, wait_ms) : 0;
}

char *cairn_inside_begin(const char *operand)
{
    const char *const named = operand != NULL ? operand : cairn_config_text(CONFIG_DIR);

    if (!cairn_is_inside()) {
        return NULL;
    }
    agent.defer();
    has_begun = agent.run_dir(own_dir) &&
                (named == NULL || named[0] == '\0' || cairn_rundir_is_same(cairn_cli_job_dir(named), own_dir));
    if (!has_begun) {
        agent.allow();
        return NULL;
    }
    resumes_at_begin = agent.resumes();
    return own_dir;
}

void cairn_inside_end(void)
{
    if (has_begun) {
        has_begun = false;
        agent.allow();
    }
}

const char *cairn_inside_dir(void)
{
    return has_begun ? own_dir : NULL;
}

const char *cairn_inside_choose(const char *command, const char *operand,
                                bool (*find)(const char *command, char dir[CAIRN_PATH_BYTES]),
                                char dir[CAIRN_PATH_BYTES])
{
    if (cairn_inside_begin(operand) != NULL) {
        return own_dir;
    }
    if (operand != NULL) {
        return cairn_cli_job_dir(operand);
    }
    return find(command, dir) ? dir : NULL;
}

bool cairn_inside_sleep(double seconds)
{
    if (!has_begun) {
        cairn_sleep(seconds);
        return true;
    }
    agent.allow();
    cairn_sleep(seconds);
    agent.defer();
    (void)agent.run_dir(own_dir);
    return agent.resumes() == resumes_at_begin;
}

bool cairn_inside_refuse_wait(const char *command)
{
    if (!has_begun || !agent.is_held()) {
        return false;
    }
    (void)cairn_cli_usage_error(command, "this would wait for the `cairn hold` that has started it; give --timeout 0");
    return true;
}
