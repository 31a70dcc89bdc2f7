/* Begin and end of a cairn_process: its peers, what the environment says, its channels. */
#include "rank/runtime/runtime_parts.h"

#include "foundation/os/path.h"
#include "foundation/rundir/config.h"
#include "rank/runtime/gate.h"

#include <stdlib.h>
#include <string.h>

cairn_process *cairn_process_new(const cairn_hooks *hooks)
{
    runtime *own = calloc(1, sizeof *own);

    if (own == NULL) {
        return NULL;
    }
    own->wake_fd = -1;
    own->watched.lock = (pthread_mutex_t)PTHREAD_MUTEX_INITIALIZER;
    own->process.hooks = hooks;
    own->process.started = cairn_monotonic();
    own->process.step = CAIRN_NO_STEP;
    own->process.deadline = CAIRN_WAIT_TIMEOUT_DEFAULT;
    cairn_gate_open(&own->process);
    cairn_enter(&own->process); /* the driver thread stays out until the end of cairn_init */
    cairn_gate_catch_sigpipe(&own->process);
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
    const char *dir = cairn_config_text(CONFIG_DIR);

    if (cairn_config_read(CONFIG_WAIT_TIMEOUT, &p->deadline, &p->error) != CAIRN_OK) {
        return CAIRN_E_INVALID;
    }
    p->incarnation = (uint32_t)cairn_config_number(CONFIG_LAUNCH, p->incarnation);
    p->recover = p->peers > p->count;
    if (p->recover && (dir == NULL || dir[0] == '\0')) {
        return cairn_fail(&p->error, CAIRN_E_INVALID, "%s needs %s, for the snapshots to roll back to",
                          cairn_config_name(CONFIG_SPARES), cairn_config_name(CONFIG_DIR));
    }
    if (!p->recover && cairn_config_is_set(CONFIG_COPIES) && !cairn_config_equals(CONFIG_COPIES, "none")) {
        return cairn_fail(&p->error, CAIRN_E_INVALID, "%s needs %s, because only a recovery in place uses the copies",
                          cairn_config_name(CONFIG_COPIES), cairn_config_name(CONFIG_SPARES));
    }
    if (dir != NULL && dir[0] != '\0') {
        if (strlen(dir) >= sizeof p->dir) {
            return cairn_fail(&p->error, CAIRN_E_INVALID, "%s: longer than %zu bytes", cairn_config_name(CONFIG_DIR),
                              sizeof p->dir - 1);
        }
        (void)snprintf(p->dir, sizeof p->dir, "%s", dir);
        p->survive = p->recover || cairn_config_flag(CONFIG_SURVIVE);
    }
    if (p->survive && !cairn_link_outlives_peers()) {
        return cairn_fail(&p->error, CAIRN_E_INVALID, "%s needs Open MPI: this MPI ends all ranks when one fails",
                          cairn_config_name(p->recover ? CONFIG_SPARES : CONFIG_SURVIVE));
    }
    return CAIRN_OK;
}

static cairn_status copy_arguments(cairn_process *p, const int *argc, char ***argv)
{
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
    (void)snprintf(p->job, sizeof p->job, "%s", p->argument_count == 0 ? "job" : cairn_path_base(p->arguments[0]));
    return CAIRN_OK;
}

cairn_status cairn_process_open(cairn_process *p, bool vectors, const int *argc, char ***argv)
{
    cairn_status status = cairn_channels_open(p, vectors);

    return status == CAIRN_OK ? copy_arguments(p, argc, argv) : status;
}

void cairn_process_free(cairn_process *p)
{
    p->has_left = true;
    cairn_channels_free(p);
    cairn_pieces_free(p);
    for (uint32_t i = 0; i < p->argument_count; i++) {
        free(p->arguments[i]);
    }
    free(p->arguments);
    free(p->ranks);
    free(p->hosts);
    free(p->vector);
    free(runtime_of(p)->watched.fds);
}
