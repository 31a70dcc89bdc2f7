/* Begin and end of a cairn_process: its peers, what the environment says, its channels. */
#include "process/runtime/runtime_parts.h"

#include "base/plain_number.h"
#include "rundir/environment.h"

#include <float.h>
#include <stdlib.h>
#include <string.h>

cairn_process *cairn_process_new(const cairn_hooks *hooks)
{
    runtime *own = calloc(1, sizeof *own);

    if (own == NULL) {
        return NULL;
    }
    own->wake_fd = -1;
    own->process.hooks = hooks;
    own->process.started = cairn_monotonic();
    own->process.step = CAIRN_NO_STEP;
    own->process.deadline = CAIRN_WAIT_TIMEOUT_DEFAULT;
    /* The driver thread stays out until the end of cairn_init. */
    atomic_store(&own->process.gate.inside, 1);
    return &own->process;
}

cairn_status cairn_process_meet(cairn_process *p, int *argc, char ***argv, const cairn_link_options *options)
{
    cairn_status status = cairn_link_open(&p->link, argc, argv, options, &p->error);

    if (status == CAIRN_OK) {
        p->self = cairn_link_self(p->link);
        p->peers = cairn_link_count(p->link);
        p->count = cairn_link_processes(p->link);
    }
    return status;
}

cairn_status cairn_process_read_environment(cairn_process *p)
{
    const char *dir = getenv(CAIRN_ENV_DIR);
    const char *launch = getenv(CAIRN_ENV_LAUNCH);
    const char *timeout = getenv(CAIRN_ENV_WAIT_TIMEOUT);
    const char *survive = getenv(CAIRN_ENV_SURVIVE);
    const char *copies = getenv(CAIRN_ENV_COPIES);

    if (timeout != NULL && !cairn_plain_number_in(timeout, DBL_MIN, DBL_MAX, &p->deadline)) {
        return cairn_fail(&p->error, CAIRN_E_INVALID, "%s: not a number of seconds > 0: %s", CAIRN_ENV_WAIT_TIMEOUT,
                          timeout);
    }
    if (launch != NULL) {
        p->incarnation = (uint32_t)strtoul(launch, NULL, 10);
    }
    p->recover = getenv(CAIRN_ENV_SPARES) != NULL;
    if (p->recover && (dir == NULL || dir[0] == '\0')) {
        return cairn_fail(&p->error, CAIRN_E_INVALID, "%s: without %s there is nothing to go back to", CAIRN_ENV_SPARES,
                          CAIRN_ENV_DIR);
    }
    if (!p->recover && copies != NULL && strcmp(copies, "none") != 0) {
        return cairn_fail(&p->error, CAIRN_E_INVALID, "%s: without %s nobody is replaced in place", CAIRN_ENV_COPIES,
                          CAIRN_ENV_SPARES);
    }
    if (dir != NULL && dir[0] != '\0') {
        if (strlen(dir) >= sizeof p->dir) {
            return cairn_fail(&p->error, CAIRN_E_INVALID, "%s: longer than %zu bytes", CAIRN_ENV_DIR,
                              sizeof p->dir - 1);
        }
        (void)snprintf(p->dir, sizeof p->dir, "%s", dir);
        p->survive = p->recover || (survive != NULL && survive[0] != '\0' && strcmp(survive, "0") != 0);
    }
    return CAIRN_OK;
}

static cairn_status copy_arguments(cairn_process *p, const int *argc, char ***argv)
{
    const char *name;

    p->argument_count = argc == NULL || *argc < 0 ? 0 : (uint32_t)*argc;
    p->arguments = calloc(p->argument_count + 1, sizeof *p->arguments);
    if (p->arguments == NULL) {
        return CAIRN_E_NOMEM;
    }
    for (uint32_t i = 0; i < p->argument_count; i++) {
        p->arguments[i] = strdup((*argv)[i]);
        if (p->arguments[i] == NULL) {
            return CAIRN_E_NOMEM;
        }
    }
    name = p->argument_count == 0 ? "job" : strrchr(p->arguments[0], '/');
    name = name == NULL ? p->arguments[0] : name;
    (void)snprintf(p->job, sizeof p->job, "%s", name[0] == '/' ? name + 1 : name);
    return CAIRN_OK;
}

cairn_status cairn_process_open(cairn_process *p, bool vectors, const int *argc, char ***argv)
{
    cairn_status status = cairn_channels_open(p, vectors);

    return status == CAIRN_OK ? copy_arguments(p, argc, argv) : status;
}

void cairn_process_free(cairn_process *p)
{
    cairn_channels_free(p);
    for (uint32_t i = 0; i < p->argument_count; i++) {
        free(p->arguments[i]);
    }
    free(p->arguments);
    free(p->ranks);
    free(p->vector);
}
