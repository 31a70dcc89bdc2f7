/* A variable is described as "NAME=EEEEEEEEPPPPPPPPo". E is a checksum of its exact value, and P one
 * of the value without the parts that depend on the place of the job. The last letter is 's' if the
 * variable was set in the session, and 'i' if that has inherited it. */
#include "command/cli/runs/variables.h"

#include "command/cli/run/remember.h"
#include "command/cli/runs/session.h"
#include "foundation/base/array.h"
#include "foundation/base/checksum.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/host.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/requests/command_file.h"
#include "foundation/scheduler/scheduler.h"

#include <ctype.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#define NAME_BYTES 128
#define SUM_DIGITS ((size_t)8)
#define NAMED_MAX  3
#define PLACES     4

/* These change within a session without the user's doing, or a resumed run takes them anew. A name
 * here is never seen to differ, so no pattern may cover a likely parameter of a program. */
static const char *const ignored[] = {
    /* Shells and their prompts. */
    "_ __* PWD OLDPWD SHLVL SHELLOPTS BASHOPTS BASH_* ZSH* FPATH PS[0-4] PROMPT_COMMAND TMPDIR MANPATH INFOPATH "
    "ATUIN_* STARSHIP_* DIRENV_* P9K_* _P9K_* FNM_* SUDO_*",
    /* Allocations, besides what the rows of the batch systems have, and tools that start commands. */
    "SBATCH_* SALLOC_* _CONDOR_* ALPS_* PALS_* SLINGSHOT_* XALT_* MASTER_ADDR MASTER_PORT PARALLEL_PID "
    "PARALLEL_JOBSLOT PARALLEL_TMP MAKEFLAGS MFLAGS MAKELEVEL MAKE_TERM* _ModuleTable* _LMFILES_* LMOD_* *_modshare "
    "CONDA_SHLVL CONDA_PREFIX_[0-9]* SYSTEMD_* INVOCATION_ID JOURNAL_STREAM MANAGERPID MEMORY_PRESSURE_*",
    /* The options of slurm/cairn.sh. */
    "CAIRN_HOME CAIRN_LAUNCHER CAIRN_OUTPUT CAIRN_SERVICE",
};

/* The settings of MPI. A launcher gives its ranks new ones each time. */
#define MPI_NAMES "OMPI_* OPAL_* PRTE_* PMIX_* PMI_* HYDRA_* I_MPI_HYDRA_* MPIR_* HWLOC_*"

/* A session sets these by itself, so only a change within one session is the user's. */
static const char session_names[] =
    /* Logins. */
    "SHELL ZDOTDIR HISTSIZE HISTFILE* HISTCONTROL HISTTIMEFORMAT HOME USER USERNAME LOGNAME MAIL HOSTNAME HOSTTYPE "
    "REMOTEHOST MOTD_SHOWN LANG SSH_* MOSH_* KRB5CCNAME GPG_* XDG_* DBUS_* "
    "SELINUX_* EDITOR VISUAL PAGER BROWSER LESS LESSOPEN LESSCLOSE DEBUGINFOD_URLS "
    /* Terminals and desktops. */
    "TERM TERM_PROGRAM* TERM_SESSION_ID TERMCAP TERMINFO* TERMINAL_EMULATOR TERMINATOR_* COLORTERM COLORFGBG "
    "LS_COLORS TTY TMUX TMUX_* STY ZELLIJ* BYOBU_* DISPLAY WAYLAND_DISPLAY XAUTHORITY WINDOWID "
    "WINDOWPATH SESSION_MANAGER DESKTOP_* GDMSESSION GNOME_* GIO_* GTK_* KDE_* KONSOLE_* SHELL_SESSION_ID VTE_* "
    "XTERM_* KITTY_* ALACRITTY_* WEZTERM_* GHOSTTY_* TILIX_* ITERM_* WT_SESSION WT_PROFILE_ID WSL* SWAYSOCK I3SOCK "
    "VSCODE_* GIT_ASKPASS INSIDE_EMACS NVIM JPY_* JUPYTER* LC_TERMINAL* LC_BYOBU "
    /* Containers and clouds. */
    "container container_uuid CONTAINER_ID CONTAINER_NAME KUBERNETES_* POD_NAME POD_IP POD_UID MY_POD_* MY_NODE_NAME "
    "K8S_* *_SERVICE_HOST *_SERVICE_PORT* *_PORT_[0-9]*_TCP* *_PORT_[0-9]*_UDP* *_PORT_[0-9]*_SCTP* ECS_* "
    "AWS_CONTAINER_* AWS_BATCH_JOB_ID AWS_BATCH_JOB_ATTEMPT";

/* A session may bring these along, as ssh does with the locale, a pod with renewed credentials, and a
 * site with its settings for MPI. They are the user's if they were set after the session had begun. */
static const char personal_names[] =
    "LC_* *PASSWORD* *PASSWD* *PASSPHRASE* *SECRET* *API_KEY* *ACCESS_KEY* *_SESSION_TOKEN *_ACCESS_TOKEN *_AUTH_TOKEN "
    "FI_* UCX_* APPTAINER_* SINGULARITY_* ENROOT_* CAIRN_* " MPI_NAMES;

/* A new session changes these, but a user may also do so to get another result. */
static const char volatile_names[] =
    "PATH TZ LINES COLUMNS LANGUAGE *_TOKEN *_SESSION *_SESSION_ID *_SOCK *_SOCKET *_PID "
    "*_VISIBLE_DEVICES GPU_DEVICE_ORDINAL ZE_AFFINITY_MASK";

/* These tell which environment is activated. An activation may set any other variable with them. */
static const char activation_names[] =
    "CONDA_PREFIX CONDA_DEFAULT_ENV VIRTUAL_ENV PIXI_ENVIRONMENT_NAME LOADEDMODULES SPACK_ENV SPACK_LOADED_HASHES";

/* What the description of each variable needs of the others. getenv would search them all each time. */
typedef struct surroundings {
    cairn_strings all; /* sorted */
    const char *excluded, *cpus;
    bool is_rank; /* a launcher has started this process */
    const char *places[PLACES];
    char host[CAIRN_HOST_NAME_BYTES];
} surroundings;

static bool matches(const char *name, const char *patterns)
{
    char pattern[NAME_BYTES];

    while (patterns != NULL && *patterns != '\0') {
        const size_t length = strcspn(patterns, " ,");

        if (*patterns == *name || strchr("*?[", *patterns) != NULL) {
            (void)snprintf(pattern, sizeof pattern, "%.*s", (int)length, patterns);
            if (fnmatch(pattern, name, 0) == 0) {
                return true;
            }
        }
        patterns += length + (patterns[length] != '\0');
    }
    return false;
}

static const char *name_of(char name[NAME_BYTES], const char *variable)
{
    (void)snprintf(name, NAME_BYTES, "%.*s", (int)strcspn(variable, "="), variable);
    return name;
}

/* Kubernetes gives a pod NAME_PORT and NAME_SERVICE_HOST for each existing service. */
static bool is_port_of_service(const surroundings *around, const char *name)
{
    char host[NAME_BYTES + sizeof "SERVICE_HOST"];

    if (!matches(name, "*_PORT")) {
        return false;
    }
    (void)snprintf(host, sizeof host, "%.*sSERVICE_HOST", (int)(strlen(name) - strlen("PORT")), name);
    return cairn_strings_search(&around->all, host) != NULL;
}

/* In a job these are the batch system's. Elsewhere a user sets them to try a program that reads them. */
static bool is_of_batch_system(const char *variable)
{
    return cairn_scheduler_is_of_job(variable) ||
           (cairn_scheduler_is_seen_by_mpi(variable) &&
            (!cairn_starts_with(variable, "FLUX_") || getenv("FLUX_URI") != NULL));
}

/* These are options, which apply to the resumed run. */
static bool is_setting_of_cairn(const char *name)
{
    for (cairn_config setting = 0; setting < CONFIG_COUNT; setting++) {
        if (strcmp(name, cairn_config_name(setting)) == 0) {
            return true;
        }
    }
    return false;
}

static bool is_ignored(const surroundings *around, const char *name, const char *variable)
{
    for (size_t i = 0; i < CAIRN_COUNT_OF(ignored); i++) {
        if (matches(name, ignored[i])) {
            return true;
        }
    }
    /* These could be parameters, unless GNU screen or a batch system has set them. */
    if ((matches(name, "WINDOW") && getenv("STY") != NULL) || strcmp(variable, "ENVIRONMENT=BATCH") == 0 ||
        (matches(name, "TMP TEMP") && variable[strlen(name) + 1] == '/')) {
        return true;
    }
    if (is_setting_of_cairn(name) || (around->is_rank && matches(name, MPI_NAMES))) {
        return true;
    }
    return matches(name, around->excluded) || is_port_of_service(around, name) ||
           (is_of_batch_system(variable) && cairn_in_batch_job());
}

/* ---------------------------------------------------------------- values */

static bool begins_with_word(const char *text, const char *word)
{
    return word != NULL && word[0] != '\0' && cairn_starts_with(text, word) &&
           !isalnum((unsigned char)text[strlen(word)]);
}

/* Writes a path or a list of paths with a mark for each part that depends on the job's place. */
static void mask_places(cairn_pack *text, const char *value, const char *const places[static PLACES])
{
    for (const char *at = value; *at != '\0';) {
        size_t i = at == value || !isalnum((unsigned char)at[-1]) ? 0 : PLACES;

        while (i < PLACES && !begins_with_word(at, places[i])) {
            i++;
        }
        if (i < PLACES) {
            cairn_pack_printf(text, "\1%zu", i);
            at += strlen(places[i]);
        } else {
            cairn_pack_u8(text, (uint8_t)*at++);
        }
    }
}

/* A nested shell reads the profile again, and so repeats the entries of search paths. */
static void drop_repeated_entries(cairn_pack *text, const char *list)
{
    for (const char *entry = list; *entry != '\0'; entry += strcspn(entry, ":"), entry += *entry == ':') {
        const size_t length = strcspn(entry, ":");
        const char *first = list;

        while (strcspn(first, ":") != length || strncmp(first, entry, length) != 0) {
            first += strcspn(first, ":") + 1;
        }
        if (first == entry) {
            cairn_pack_printf(text, "%.*s:", (int)length, entry);
        }
    }
}

static uint32_t sum_of(const char *text)
{
    return (uint32_t)cairn_digest_of(text, strlen(text)).low;
}

static uint32_t portable_sum_of(const char *name, const char *value, const surroundings *around)
{
    const char *const cpus = around->cpus;
    cairn_pack text = {0};

    if (strcmp(value, around->host) == 0 ||
        (matches(name, "*_NUM_THREADS") && cpus != NULL && strcmp(value, cpus) == 0)) {
        return 0;
    }
    if (value[0] != '/') {
        return sum_of(value);
    }
    mask_places(&text, value, around->places);
    const uint32_t sum = sum_of(cairn_pack_string(&text) != NULL ? (const char *)text.data : value);

    free(text.data);
    return sum;
}

runs_variables runs_variables_describe(void)
{
    const char *const job = cairn_scheduler_getenv(SCHEDULER_JOB_ID);
    runs_session session = runs_session_find();
    runs_variables variables = {.session = session.id,
                                .job = job != NULL ? sum_of(job) + UINT64_C(1) : 0,
                                .has_script = session.has_script,
                                .has_all = 1};
    surroundings around = {.excluded = cairn_config_text(CONFIG_IGNORE_VARIABLES),
                           .cpus = cairn_scheduler_getenv(SCHEDULER_CPUS_PER_TASK),
                           .is_rank = getenv("PMIX_RANK") != nullptr || getenv("PMI_RANK") != nullptr,
                           .places = {getenv("PWD"), getenv("TMPDIR"), job, around.host}};
    char name[NAME_BYTES];

    (void)cairn_host_name(around.host);
    for (char **variable = environ; variable != NULL && *variable != NULL; variable++) {
        cairn_strings_add(&around.all, "%s", *variable);
    }
    cairn_strings_sort(&around.all);
    variables.list.has_failed = around.all.has_failed;
    for (char **variable = around.all.items; variable != NULL && *variable != NULL; variable++) {
        const char *value = strchr(*variable, '=');
        cairn_pack entries = {0};

        if (value == NULL || is_ignored(&around, name_of(name, *variable), *variable)) {
            continue;
        }
        value++;
        if (matches(name, "*PATH")) {
            drop_repeated_entries(&entries, value);
            value = cairn_pack_string(&entries) != NULL ? (const char *)entries.data : value;
        }
        cairn_strings_add(&variables.list, "%s=%08" PRIx32 "%08" PRIx32 "%c", name, sum_of(value),
                          portable_sum_of(name, value, &around),
                          runs_session_has_inherited(&session, *variable) ? 'i' : 's');
        free(entries.data);
    }
    cairn_strings_free(&around.all);
    cairn_strings_free(&session.environment);
    return variables;
}

uint64_t runs_variables_hash(const runs_variables *variables)
{
    uint64_t hash = 0;

    for (size_t i = 0; i < variables->list.count; i++) {
        const char *const item = variables->list.items[i];

        hash += cairn_digest_of(item, strcspn(item, "=") + 1 + SUM_DIGITS).low;
    }
    return hash;
}

/* ---------------------------------------------------------------- comparing */

static const char *sums_of(const char *item)
{
    return item + strcspn(item, "=") + 1;
}

static bool is_equal(const char *a, const char *b)
{
    return a != NULL && b != NULL &&
           (memcmp(sums_of(a), sums_of(b), SUM_DIGITS) == 0 ||
            memcmp(sums_of(a) + SUM_DIGITS, sums_of(b) + SUM_DIGITS, SUM_DIGITS) == 0);
}

static bool was_set(const char *item)
{
    return item != NULL && sums_of(item)[2 * SUM_DIGITS] == 's';
}

typedef struct comparison {
    const runs_variables *stored, *present;
    const char *excluded;
    runs_difference difference;
    size_t count;                /* of the variables that have its likeness */
    char activation[NAME_BYTES]; /* one of activation_names that differs, or "" */
} comparison;

/* What it means that a variable differs. One of `before` and `now` may be NULL. */
static cairn_likeness judge(const comparison *c, const char *name, const char *before, const char *now)
{
    const bool is_same_session = c->stored->session == c->present->session;
    const bool is_same_job = c->present->job != 0 && c->stored->job == c->present->job;

    if (is_of_batch_system(before != NULL ? before : now)) {
        const bool is_in_job = c->stored->job != 0 || c->present->job != 0;

        return is_same_session && !is_in_job && c->stored->has_all != 0 ? RUNS_DOUBTFUL : RUNS_SAME;
    }
    if (matches(name, session_names)) {
        return is_same_session && c->stored->has_all != 0 ? RUNS_DOUBTFUL : RUNS_SAME;
    }
    if (matches(name, personal_names)) {
        /* A requeued script fetches its credentials again. */
        const bool is_by_user = is_same_session || (!is_same_job && (was_set(before) || was_set(now)));

        if (c->stored->has_all == 0) {
            return RUNS_SAME;
        }
        return is_by_user ? RUNS_DOUBTFUL : RUNS_ALIKE;
    }
    if (matches(name, volatile_names)) {
        return is_same_session ? RUNS_DOUBTFUL : RUNS_ALIKE;
    }
    if (is_same_session || was_set(now)) {
        return RUNS_OTHER;
    }
    /* The user may have forgotten to load a module after a new login, but a script forgets nothing. */
    if (c->stored->job == 0 || c->present->job == 0) {
        return RUNS_DOUBTFUL;
    }
    if (was_set(before)) {
        return RUNS_OTHER;
    }
    /* All starts of a job inherit the same from the user, so the rest is the allocation's. */
    if (is_same_job && c->stored->has_script != 0 && c->present->has_script != 0) {
        return RUNS_ALIKE;
    }
    /* That is how a sweep is submitted: SEED=2 sbatch job.sh. */
    return !is_same_job && before != NULL && now != NULL ? RUNS_OTHER : RUNS_DOUBTFUL;
}

static void compare_one(comparison *c, const char *before, const char *now)
{
    runs_difference *const difference = &c->difference;
    char name[NAME_BYTES];

    if (is_equal(before, now) || matches(name_of(name, now != NULL ? now : before), c->excluded)) {
        return;
    }
    const cairn_likeness likeness = judge(c, name, before, now);

    if (likeness == RUNS_SAME) {
        return;
    }
    if (c->activation[0] == '\0' && matches(name, activation_names)) {
        memcpy(c->activation, name, sizeof name);
    }
    if (likeness > difference->likeness) {
        *difference = (runs_difference){.likeness = likeness};
        c->count = 0;
    }
    const bool is_only_inherited = (before == nullptr || now == nullptr) && !was_set(before) && !was_set(now);

    if (likeness > RUNS_ALIKE && !is_only_inherited && !matches(name, volatile_names)) {
        difference->is_by_user = true;
    }
    if (likeness == difference->likeness && ++c->count <= NAMED_MAX) {
        (void)cairn_text_append(difference->text, sizeof difference->text, "%s$%.50s", c->count > 1 ? ", " : "", name);
    }
}

static void name_the_rest(comparison *c)
{
    if (c->count > NAMED_MAX) {
        (void)cairn_text_append(c->difference.text, sizeof c->difference.text, " and %zu more", c->count - NAMED_MAX);
    }
}

runs_difference runs_variables_compare(const runs_variables *stored, const runs_variables *present)
{
    comparison c = {.stored = stored, .present = present, .excluded = cairn_config_text(CONFIG_IGNORE_VARIABLES)};

    for (size_t i = 0; i < present->list.count; i++) {
        compare_one(&c, cairn_strings_search(&stored->list, present->list.items[i]), present->list.items[i]);
    }
    for (size_t i = 0; i < stored->list.count; i++) {
        if (cairn_strings_search(&present->list, stored->list.items[i]) == NULL) {
            compare_one(&c, stored->list.items[i], NULL);
        }
    }
    name_the_rest(&c);
    if (c.activation[0] != '\0' && c.difference.likeness == RUNS_OTHER) {
        c.difference.likeness = RUNS_DOUBTFUL;
        (void)snprintf(c.difference.text, sizeof c.difference.text, "its activated environment ($%s)", c.activation);
    }
    return c.difference;
}

runs_difference runs_variables_find_lost(const runs_variables *stored, const runs_variables *present)
{
    comparison c = {.stored = stored, .present = present, .excluded = cairn_config_text(CONFIG_IGNORE_VARIABLES)};
    char name[NAME_BYTES];

    for (size_t i = 0; i < stored->list.count; i++) {
        const char *const before = stored->list.items[i];

        if (was_set(before) && !run_is_remembered_variable(before) && !matches(name_of(name, before), session_names) &&
            !matches(name, personal_names) && !matches(name, volatile_names) && !is_of_batch_system(before)) {
            compare_one(&c, before, cairn_strings_search(&present->list, before));
        }
    }
    name_the_rest(&c);
    return c.difference;
}

/* ---------------------------------------------------------------- the file */

typedef struct stored_variables {
    char *run;
    cairn_strings variables;
    uint64_t session, job, has_script, has_all;
} stored_variables;

#define MEMBER(type, field) CAIRN_MEMBER(stored_variables, type, field)

static const cairn_member members[] = {MEMBER(TEXT, run),          MEMBER(NUMBER, session), MEMBER(NUMBER, job),
                                       MEMBER(NUMBER, has_script), MEMBER(NUMBER, has_all), MEMBER(LIST, variables)};
static const cairn_command_layout layout = {.format = 1, .members = members, .count = CAIRN_COUNT_OF(members)};

cairn_status runs_variables_read(const char *dir, const char *run, runs_variables *variables, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    stored_variables stored = {0};

    (void)cairn_rundir_path(path, dir, RUNDIR_VARIABLES, NULL);
    const cairn_status status = cairn_command_file_read(path, &layout, &stored, error);
    const bool is_of_run = stored.run != NULL && strcmp(stored.run, run) == 0;

    free(stored.run);
    cairn_strings_sort(&stored.variables);
    *variables = (runs_variables){stored.variables, stored.session, stored.job, stored.has_script, stored.has_all};
    if (status != CAIRN_OK) {
        return status;
    }
    for (size_t i = 0; i < variables->list.count; i++) {
        const char *const item = variables->list.items[i];

        if (strchr(item, '=') == NULL || strlen(sums_of(item)) != (2 * SUM_DIGITS) + 1) {
            return cairn_fail(error, CAIRN_E_CORRUPT, "%s: a variable is malformed", path);
        }
    }
    return is_of_run ? CAIRN_OK : cairn_fail(error, CAIRN_E_NOT_FOUND, "%s belongs to an earlier run", path);
}

cairn_status runs_variables_write(const char *dir, const char *run, const runs_variables *variables, cairn_error *error)
{
    const stored_variables stored = {(char *)run,    variables->list,       variables->session,
                                     variables->job, variables->has_script, variables->has_all};
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(path, dir, RUNDIR_VARIABLES, NULL);
    return cairn_command_file_write(path, &layout, &stored, error);
}
