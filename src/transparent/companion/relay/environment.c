/* The program's environment is the companion's, without what belongs to the launch. The numbers of
 * ranks that programs and wrapper scripts read are those of the job, which has no spares. */
#include "transparent/companion/relay/environment.h"

#include "foundation/base/array.h"
#include "foundation/base/pack.h"
#include "foundation/base/text.h"
#include "foundation/rundir/config.h"
#include "transparent/image/guards.h"

#include <stdlib.h>
#include <string.h>

#define PRELOAD "LD_PRELOAD="
#define LIBRARY "libcairn-remote.so"

/* Many MPIs are linked with UCX. As soon as that is loaded, a thread waits for its monitoring
 * daemon with a socket and an inotify watch, which no image can hold. */
#define UCX_MONITOR "UCX_VFS_ENABLE="

/* These describe the connection to the companion's launcher. */
static const char *const hidden[] = {
    "PMIX_",
    "PMI_",
    "HYDI_",
    "MPIR_CVAR_CH3_INTERFACE_HOSTNAME=",
    "PRTE_",
    "ORTE_",
    "OMPI_MCA_ess",
    "OMPI_MCA_orte_",
    "OMPI_MCA_pmix",
    "OMPI_MCA_prte",
    "OMPI_MCA_initial_wdir=",
    "OMPI_MCA_num_procs=",
    "OMPI_MCA_shmem_RUNTIME_QUERY_hint=",
    "OMPI_APP_CTX_NUM_PROCS=",
    "OMPI_ARGV=",
    "OMPI_COMMAND=",
    "OMPI_FILE_LOCATION=",
    "OMPI_FIRST_RANKS=",
    "OMPI_NUM_APP_CTX=",
    "OMPI_PARENT_PORT=",
};

/* With the archive's MPI as the carrier these are the carrier's, and the user's own are held. */
static const char *const of_archive[] = {"OMPI_MCA_",        "OMPI_VERSION=",           "OMPI_TOOL_NAME=",
                                         "OMPI_LIBDIR_LOC=", "OPAL_USER_PARAMS_GIVEN=", (CAIRN_HELD_PREFIX "=")};

typedef enum number { RANK, SIZE, LOCAL_RANK, LOCAL_SIZE } number;

/* Those of mpirun and of Hydra are always set, since the program's MPI is not known yet. The others
 * are corrected. A task has only those of the user's own launcher. */
static const struct {
    const char *prefix;
    number value;
    bool is_always_set;
} numbered[] = {
    {"OMPI_COMM_WORLD_RANK=", RANK, true},
    {"OMPI_COMM_WORLD_SIZE=", SIZE, true},
    {"OMPI_COMM_WORLD_LOCAL_RANK=", LOCAL_RANK, true},
    {"OMPI_COMM_WORLD_LOCAL_SIZE=", LOCAL_SIZE, true},
    {"OMPI_COMM_WORLD_NODE_RANK=", LOCAL_RANK, true},
    {"PMI_RANK=", RANK, true},
    {"PMI_SIZE=", SIZE, true},
    {"MPI_LOCALRANKID=", LOCAL_RANK, true},
    {"MPI_LOCALNRANKS=", LOCAL_SIZE, true},
    {"OMPI_UNIVERSE_SIZE=", SIZE, false},
    {"OMPI_WORLD_SIZE=", SIZE, false},
    {"OMPI_WORLD_LOCAL_SIZE=", LOCAL_SIZE, false},
    {"SLURM_PROCID=", RANK, false},
    {"SLURM_LOCALID=", LOCAL_RANK, false},
    {"SLURM_NTASKS=", SIZE, false},
    {"SLURM_NPROCS=", SIZE, false},
    {"SLURM_STEP_NUM_TASKS=", SIZE, false},
};

static const char *find(const char *const *variables, const char *prefix)
{
    for (; *variables != NULL; variables++) {
        if (cairn_starts_with(*variables, prefix)) {
            return *variables + strlen(prefix);
        }
    }
    return NULL;
}

/* `cairn run` finds its ranks by Cairn's variables, and a program with libcairn would join the
 * run. */
static bool is_of_cairn(const char *variable)
{
    for (int i = 0; i < CONFIG_COUNT; i++) {
        const char *name = cairn_config_name((cairn_config)i);

        if (i != CONFIG_TOKEN && i != CONFIG_JOINED_PORT && cairn_starts_with(variable, name) &&
            variable[strlen(name)] == '=') {
            return true;
        }
    }
    return false;
}

static bool is_kept(const char *variable)
{
    for (size_t i = 0; i < CAIRN_COUNT_OF(hidden); i++) {
        if (cairn_starts_with(variable, hidden[i])) {
            return false;
        }
    }
    for (size_t i = 0; i < CAIRN_COUNT_OF(numbered); i++) {
        if (cairn_starts_with(variable, numbered[i].prefix)) {
            return false;
        }
    }
    for (size_t i = 0; i < CAIRN_COUNT_OF(cairn_bypass_guards); i++) {
        if (strncmp(variable, cairn_bypass_guards[i], strcspn(cairn_bypass_guards[i], "=") + 1) == 0) {
            return false;
        }
    }
    return !cairn_starts_with(variable, PRELOAD) && !is_of_cairn(variable);
}

/* A script may give a step with named state a DIR for its own snapshots. */
static bool is_users_dir(const char *variable)
{
    const char *const name = cairn_config_name(CONFIG_DIR);

    return cairn_config_is_set(CONFIG_STEP) && cairn_starts_with(variable, name) && variable[strlen(name)] == '=';
}

/* Returns the variable as the user has set it, or NULL if it is the carrier's. */
static const char *release(const char *variable)
{
    for (size_t i = 0; i < CAIRN_COUNT_OF(of_archive); i++) {
        if (cairn_starts_with(variable, of_archive[i])) {
            return NULL;
        }
    }
    return variable + (cairn_starts_with(variable, CAIRN_HELD_PREFIX) ? strlen(CAIRN_HELD_PREFIX) : 0);
}

/* Returns the list and its strings, each of which ends with a NUL in `text`, as one block. */
static char **to_list(const cairn_pack *text)
{
    size_t count = 0;

    for (size_t i = 0; i < text->bytes; i++) {
        count += text->data[i] == '\0';
    }
    char **list = (char **)malloc(((count + 1) * sizeof *list) + text->bytes);

    if (list == NULL) {
        return NULL;
    }
    char *at = memcpy((void *)(list + count + 1), text->data, text->bytes);

    for (size_t i = 0; i < count; i++) {
        list[i] = at;
        at += strlen(at) + 1;
    }
    list[count] = NULL;
    return list;
}

char **cairn_rank_environment(cairn_rank_numbers numbers, bool has_task, const char *const *original, const char *tools)
{
    const uint32_t values[] = {[RANK] = numbers.rank,
                               [SIZE] = numbers.count,
                               [LOCAL_RANK] = numbers.local_rank,
                               [LOCAL_SIZE] = numbers.local_count};
    const char *preloaded = find(original, PRELOAD);
    const bool has_held = find(original, CAIRN_HELD_PREFIX "=") != NULL;
    cairn_pack text = {0};

    for (const char *const *at = original; *at != NULL; at++) {
        const char *const variable = has_held ? release(*at) : *at;

        if (variable != NULL && (is_kept(variable) || is_users_dir(variable))) {
            cairn_pack_bytes(&text, variable, strlen(variable) + 1);
        }
    }
    for (size_t i = 0; i < CAIRN_COUNT_OF(numbered); i++) {
        if ((numbered[i].is_always_set && !has_task) || find(original, numbered[i].prefix) != NULL) {
            cairn_pack_printf(&text, "%s%u", numbered[i].prefix, values[numbered[i].value]);
            cairn_pack_u8(&text, 0);
        }
    }
    for (size_t i = 0; i < CAIRN_COUNT_OF(cairn_bypass_guards); i++) {
        cairn_pack_bytes(&text, cairn_bypass_guards[i], strlen(cairn_bypass_guards[i]) + 1);
    }
    if (find(original, UCX_MONITOR) == NULL) {
        cairn_pack_bytes(&text, UCX_MONITOR "n", sizeof(UCX_MONITOR "n"));
    }
    /* The user's libraries come first, so that a profiler of MPI calls stays in front. */
    const bool has_own = preloaded != NULL && preloaded[0] != '\0';

    cairn_pack_printf(&text, PRELOAD "%s%s%s/" LIBRARY, has_own ? preloaded : "", has_own ? ":" : "", tools);
    cairn_pack_u8(&text, 0);
    char **list = cairn_pack_ok(&text) ? to_list(&text) : NULL;

    free(text.data);
    return list;
}
