#include "foundation/rundir/invocation.h"

#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/requests/command_file.h"

#define MEMBER(type, field) CAIRN_MEMBER(cairn_invocation, type, field)

static const cairn_member members[] = {
    MEMBER(LIST, job),         MEMBER(LIST, options),       MEMBER(LIST, environment),
    MEMBER(TEXT, workdir),     MEMBER(TEXT, dir),           MEMBER(TEXT, program),
    MEMBER(TEXT, input),       MEMBER(TEXT, carrier),       MEMBER(NUMBER, input_offset),
    MEMBER(NUMBER, ranks),     MEMBER(NUMBER, in_front),    MEMBER(TEXT, slurm_job),
    MEMBER(TEXT, slurm_nodes), MEMBER(NUMBER, slurm_tasks), MEMBER(NUMBER, slurm_cpus_per_task),
};
static const cairn_command_layout layout = {.format = 1, .members = members, .count = CAIRN_COUNT_OF(members)};

cairn_status cairn_invocation_read(const char *dir, cairn_invocation *invocation, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    *invocation = (cairn_invocation){0};
    (void)cairn_rundir_path(path, dir, RUNDIR_INVOCATION, NULL);
    const cairn_status status = cairn_command_file_read(path, &layout, invocation, error);
    if (status != CAIRN_OK) {
        return status;
    }
    if (invocation->job.count == 0 || invocation->workdir == NULL || invocation->workdir[0] != '/' ||
        invocation->dir == NULL || invocation->ranks == 0 || invocation->ranks > UINT32_MAX) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: job, workdir, dir or ranks is missing or wrong", path);
    }
    return CAIRN_OK;
}

cairn_status cairn_invocation_write(const char *dir, const cairn_invocation *invocation, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(path, dir, RUNDIR_INVOCATION, NULL);
    return cairn_command_file_write(path, &layout, invocation, error);
}

void cairn_invocation_free(cairn_invocation *invocation)
{
    cairn_command_file_free(&layout, invocation);
    *invocation = (cairn_invocation){0};
}
