#include "transparent/companion/native.h"

#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/host.h"
#include "foundation/os/host/descendants.h"
#include "foundation/os/host/space.h"
#include "foundation/os/proc.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/floor.h"
#include "foundation/rundir/steps/home.h"
#include "foundation/rundir/steps/native.h"
#include "protocols/snapshot/store/store.h"
#include "transparent/companion/connections/connections.h"
#include "transparent/companion/task.h"
#include "transparent/journal/unsaved.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#define KEPT_BYTES    ((uint64_t)64 << 20)
#define FILE_BYTES    ((uint64_t)64 << 10) /* each file counts for so many more, which limits their number */
#define FREE_BYTES    ((uint64_t)1 << 30)  /* on a fuller disk, snapshots need the space */
#define KEPT_LAUNCHES 4                    /* a run that has lasted longer is unlikely to fall back */
#define END_SECONDS   5.0
#define LOOK_SECONDS  0.02

/* ---------------------------------------------------------------- falling back */

// NOLINTNEXTLINE(misc-no-recursion): a journal has two levels
static bool is_small(const char *directory, uint64_t *bytes)
{
    char path[CAIRN_PATH_BYTES];
    struct stat file;

    CAIRN_DIR_EACH(entry, directory) {
        if (fstatat(entry.fd, entry.name, &file, AT_SYMLINK_NOFOLLOW) != 0) {
            continue;
        }
        *bytes += FILE_BYTES + ((uint64_t)file.st_blocks * S_BLKSIZE);
        if (*bytes > KEPT_BYTES ||
            (S_ISDIR(file.st_mode) && !is_small(cairn_path_join(path, directory, entry.name), bytes))) {
            return false;
        }
    }
    return true;
}

static bool has_space(const char *journal)
{
    cairn_disk_space disk;

    (void)cairn_space_read(journal, &disk);
    return disk.bytes.free >= FREE_BYTES;
}

bool native_is_for_commands(const companion *c)
{
    char home[CAIRN_PATH_BYTES];
    char reason[CAIRN_NATIVE_REASON_BYTES];

    return c->is_script && cairn_native_read(cairn_call_own_home(home, c->process->dir), reason) && reason[0] == '\0';
}

static bool may_script_fall_back(const companion *c)
{
    return c->is_script && cairn_config_flag(CONFIG_NATIVE) && !native_is_for_commands(c);
}

static bool has_mpi_process(void)
{
    size_t count = 0;
    pid_t *const pids = cairn_descendants(getpid(), &count);
    bool found = false;

    for (size_t i = 0; i < count && !found; i++) {
        found = cairn_proc_has_mapped(pids[i], "/libmpi");
    }
    free(pids);
    return found;
}

static bool is_journal_cheap(const companion *c)
{
    char journal[CAIRN_PATH_BYTES];

    (void)cairn_rundir_of_run(journal, c->process->dir, c->process->run, RUNDIR_JOURNAL, NULL);
    return has_space(journal) && is_small(journal, &(uint64_t){0});
}

/* Whether a command of the script may have to go back to before the first snapshot. */
static bool may_script_need_start(const companion *c)
{
    uint64_t snapshot = 0;

    return c->is_script && cairn_store_before_mpi(c->process->dir, c->process->run, &snapshot) && snapshot == 0;
}

bool native_keeps_start(const companion *c)
{
    static atomic_bool has_given_up;
    const bool may_begin_again = task_field(TASK_KEEPS_START) != NULL;
    const bool is_young = cairn_config_number(CONFIG_LAUNCH, 0) < KEPT_LAUNCHES;

    has_given_up = has_given_up || !may_begin_again || !is_young || !is_journal_cheap(c);
    return !has_given_up || may_script_need_start(c);
}

/* Without the file, the older snapshot and its journal are pruned as usual. */
void native_note_cut(const companion *c, uint64_t attempt)
{
    char path[CAIRN_PATH_BYTES];
    uint64_t first = 0;
    uint64_t floor = 0;

    if (!c->is_script || c->program.tree == NULL) {
        return;
    }
    (void)cairn_rundir_of_run(path, c->process->dir, c->process->run, RUNDIR_FIRST_WITH_MPI, NULL);
    if (cairn_tree_take_lone_front(c->program.tree) && may_script_fall_back(c) && has_mpi_process()) {
        (void)cairn_floor_file_raise(path, attempt, NULL);
    }
    if (cairn_floor_file_read(path, &first, NULL) != CAIRN_OK || first == 0) {
        return;
    }
    (void)cairn_floor_read(c->process->dir, &floor, NULL);
    if (floor >= first || !has_mpi_process() || !is_journal_cheap(c)) {
        (void)unlink(path);
    }
}

static void explain(companion *c, const char *hindrance)
{
    if (c->ending.text[0] != '\0') {
        (void)cairn_text_append(c->ending.text, sizeof c->ending.text,
                                "%s%.200s. " CAIRN_NATIVE_ADVICE ", and give --start-over",
                                hindrance[0] != '\0' ? ". The ranks cannot begin again: " : "", hindrance);
    }
}

cairn_status native_fall_back(companion *c, uint32_t asking_rank)
{
    char home[CAIRN_PATH_BYTES];
    uint64_t floor = 0;
    cairn_error error = {0};

    if (task_field(TASK_MAY_BE_NATIVE) == NULL) {
        explain(c, "");
        return CAIRN_OK;
    }
    if (c->rank == 0 && (cairn_floor_read(c->process->dir, &floor, NULL) != CAIRN_OK ||
                         cairn_store_has_kept(c->process->dir, c->process->run))) {
        floor = UINT64_MAX;
    }
    uint64_t found[] = {floor, c->rank == 0 && connections_check_rollback(c, 0, NULL) != CAIRN_OK};
    const cairn_status status = cairn_broadcast(c->process, 0, found, sizeof found);

    if (status != CAIRN_OK || found[0] > 0) {
        explain(c, "the script or another step has used their files, or a snapshot is kept");
        return status;
    }
    if (found[1] != 0) {
        explain(c,
                "they have talked to a server or a client outside the job, and only --close-connections repeats that");
        return CAIRN_OK;
    }
    cairn_outputs_begin(c->outputs, 0);
    if (c->rank == 0) {
        cairn_outputs_inherit(c->outputs);
        cairn_journal_unmark_unsaved(c->journal); /* nothing has failed, and the ranks could not go on */
    }
    if (cairn_journal_undo(c->journal, (cairn_journal_position){0}, &error) != CAIRN_OK ||
        (c->rank == asking_rank &&
         cairn_native_mark(cairn_call_own_home(home, c->process->dir), c->program.failure.text, &error) != CAIRN_OK)) {
        explain(c, error.text[0] != '\0' ? error.text : "their files cannot be rolled back to the start");
    }
    return cairn_barrier(c->process);
}

void native_ask_for_commands(companion *c)
{
    const cairn_process *const p = c->process;
    char path[CAIRN_PATH_BYTES];
    uint64_t latest = 0;

    explain(c, ""); /* the supervisor shows that if it cannot go back */
    if (!may_script_fall_back(c) || c->program.leftovers.exist) {
        return;
    }
    if (c->program.is_in_no_snapshot) {
        (void)cairn_store_latest(p->dir, &latest, NULL);
        (void)cairn_rundir_of_run(path, p->dir, p->run, RUNDIR_FIRST_WITH_MPI, NULL);
        (void)cairn_floor_file_raise(path, latest + 1, NULL);
    }
    (void)cairn_native_mark(cairn_call_own_home(path, p->dir), c->program.failure.text, NULL);
}

/* ---------------------------------------------------------------- the launcher as a program */

bool native_is_on(void)
{
    return task_field(TASK_NATIVE) != NULL;
}

/* The environment stays the user's. So the tree has the agent, but neither a front nor its guards. */
cairn_status native_start(companion *c, const cairn_tree_options *options, cairn_error *error)
{
    static const char reason[] = "the launcher may have started processes on the job's other hosts";
    cairn_tree_options own = *options;
    char gap[CAIRN_PATH_BYTES];

    own.native_gap = cairn_journal_gap_path(c->journal, gap);
    if (task_field(TASK_LEAVES_HOST) != NULL && cairn_replace_file(gap, reason, strlen(reason), error) != CAIRN_OK) {
        return error->status;
    }
    return cairn_tree_start(&c->program.tree, &own, c->argv, c->environment, error);
}

/* There is no need if the tree has all ranks, and an undo will remove what their MPI has left. */
void native_end(const companion *c)
{
    const double deadline = cairn_monotonic() + END_SECONDS;
    char gap[CAIRN_PATH_BYTES];

    if (!native_is_on() || cairn_tree_has_ended(c->program.tree, &(int){0}) ||
        (!c->is_ending && access(cairn_journal_gap_path(c->journal, gap), F_OK) != 0)) {
        return;
    }
    if (!cairn_tree_has_sent(c->program.tree, SIGTERM)) {
        cairn_tree_signal(c->program.tree, SIGTERM);
    }
    while (!cairn_tree_has_ended(c->program.tree, &(int){0}) && cairn_monotonic() < deadline) {
        cairn_sleep(LOOK_SECONDS);
    }
}

/* All of a user's jobs on a host share Open MPI's session directory. */
bool native_is_session(void *context, const char *path)
{
    const char *at = strstr(path, "/ompi.");
    char host[CAIRN_HOST_NAME_BYTES];
    char name[2 * CAIRN_HOST_NAME_BYTES];

    (void)context;
    if (at == NULL) {
        return false;
    }
    (void)cairn_host_name(host);
    (void)snprintf(name, sizeof name, "/ompi.%.*s.%u", (int)strcspn(host, "."), host, geteuid());
    return cairn_take_text(&at, name) && (*at == '/' || *at == '\0');
}
