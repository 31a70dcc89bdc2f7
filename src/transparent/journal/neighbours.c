/* Finds out whether another job uses a file or a directory, so that a rollback does not take it
 * away. That is hard while it holds nothing of that job yet. Suppose that two jobs run
 * `mkdir -p results`, and that the first one then rolls back. Its journal says that it has made the
 * directory, which is still empty. Yet the second job is about to write there.
 *
 * There are two sources of evidence:
 *
 *   - On this host, /proc shows what other processes have open or mapped, and where they work. It
 *     is read at the first question, and the answers are kept until jn_neighbours_forget.
 *   - The tasks of a job array may be on any hosts, so they announce the existing paths that they
 *     need. A task leaves a symbolic link in the array's directory, whose name is made of the
 *     path's digest and whose target is the task's number. Only the first two tasks do so for a
 *     path. That is enough, since at least one of the two is not the task that asks. */
#include "foundation/os/file.h"
#include "foundation/os/path.h"
#include "foundation/os/proc.h"
#include "foundation/os/time.h"
#include "foundation/os/uses/uses.h"
#include "foundation/rundir/members.h"
#include "foundation/rundir/paths.h"
#include "transparent/journal/intercept/memory.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#define STATE_BYTES_MAX ((size_t)1 << 20)
#define LINKS_MAX       4096 /* a rank that has left so many announces no more reads */
#define SLACK_SECONDS   60   /* between the clocks of two file servers */
#define FLUX_SECONDS    2    /* after a change of a file, another is expected for so long */
#define POLL_SECONDS    0.01

/* What another job needs of a path. */
typedef enum need {
    NEEDS_NODE,     /* it writes to the file, locks it, or works in the directory */
    NEEDS_CONTENTS, /* it reads the file, or writes all of it again */
    NEEDS_START,    /* it has opened the empty file with O_TRUNC, to lock or write it too */
    NEEDS_INODE     /* it is not known to be a job, and has the file open for reading */
} need;

/* The same path has another key for each need. */
static uint64_t key_of(const cairn_journal *journal, const char *path, need what)
{
    return journal->disk.files.digest(path, strlen(path)) + what;
}

static const char *dir_of_run(const cairn_journal *journal)
{
    return journal->sharing != NULL ? journal->sharing->dir : journal->options.run_dir;
}

/* A task's DIR is named by its number, which the stored state of `cairn sbatch` has too. The
 * environment would not tell, since a script's companion has none of Slurm's variables. */
static bool is_task_of_array(const char *dir)
{
    char path[CAIRN_PATH_BYTES];
    char line[64];
    char *state = NULL;
    size_t bytes = 0;

    (void)snprintf(line, sizeof line, "\ntask=%.40s\n", cairn_path_base(dir));
    const bool is_task = cairn_rundir_path(path, dir, RUNDIR_SBATCH_STATE, NULL) == CAIRN_OK &&
                         cairn_file_read(path, STATE_BYTES_MAX, &state, &bytes, NULL) == CAIRN_OK &&
                         memmem(state, bytes, line, strlen(line)) != NULL;

    free(state);
    return is_task;
}

/* Returns 0 if it is unknown. */
static int64_t time_of_submission(const char *array)
{
    char path[CAIRN_PATH_BYTES];
    struct stat about;

    (void)cairn_rundir_path(path, array, RUNDIR_SBATCH_QUEUED, NULL);
    return stat(path, &about) == 0 ? about.st_mtime : 0;
}

/* Reads /proc anew, since another job may have opened the file after the undo's check. The undo
 * calls this just before it shortens a file (store/shared.c). */
static bool has_other_writer(void *owner, const char *path)
{
    cairn_journal *journal = owner;

    jn_neighbours_forget(&journal->neighbours);
    const bool is_used = jn_is_used_by_others(journal, path);

    jn_neighbours_forget(&journal->neighbours);
    return is_used;
}

static const char *removal_link(char link[static CAIRN_PATH_BYTES], const char *dir, uint64_t key)
{
    char removed[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(removed, dir, RUNDIR_REMOVED, NULL);
    (void)cairn_path_format(link, NULL, "%s/%016" PRIx64, removed, key);
    return link;
}

/* The link's time says when the directory was last removed. */
static void note_removed_directory(void *owner, const char *path)
{
    cairn_journal *journal = owner;
    jn_neighbours *neighbours = &journal->neighbours;
    char link[CAIRN_PATH_BYTES];
    char parent[CAIRN_PATH_BYTES];

    if (neighbours->dir[0] == '\0' || neighbours->removals >= LINKS_MAX || jn_is_cache(path)) {
        return;
    }
    (void)removal_link(link, neighbours->dir, key_of(journal, path, NEEDS_NODE));
    if (neighbours->removals++ == 0) {
        (void)mkdir(cairn_path_parent(parent, link), 0700);
    }
    (void)unlink(link);
    (void)!symlink("removed", link);
}

void jn_neighbours_open(cairn_journal *journal)
{
    jn_neighbours *neighbours = &journal->neighbours;
    char parent[CAIRN_PATH_BYTES];

    journal->disk.has_other_writer = has_other_writer;
    journal->disk.note_removed_directory = note_removed_directory;
    journal->disk.owner = journal;
    if (dir_of_run(journal) == NULL || realpath(dir_of_run(journal), neighbours->dir) == NULL) {
        neighbours->dir[0] = '\0';
    } else if (is_task_of_array(neighbours->dir)) {
        (void)cairn_rundir_path(neighbours->links, cairn_path_parent(parent, neighbours->dir), RUNDIR_ARRAY_SHARED,
                                NULL);
        neighbours->submitted = time_of_submission(parent);
        journal->recorder.has_siblings = true;
    }
}

void jn_neighbours_close(jn_neighbours *neighbours)
{
    free(neighbours->announced.cells);
    free(neighbours->found.cells);
    neighbours->announced = neighbours->found = (jn_table){0};
    jn_neighbours_forget(neighbours);
}

/* ---------------------------------------------------------------- the tasks of an array */

static const char *link_of(char link[static CAIRN_PATH_BYTES], const jn_neighbours *neighbours, uint64_t key,
                           int number)
{
    (void)cairn_path_format(link, NULL, "%s/%016" PRIx64 "-%d", neighbours->links, key, number);
    return link;
}

static bool names_another_task(const jn_neighbours *neighbours, const char *link)
{
    char task[64] = "";

    return readlink(link, task, sizeof task - 1) > 0 && strcmp(task, cairn_path_base(neighbours->dir)) != 0;
}

/* Tells the array's other tasks that this one needs the path. A failure is ignored: without the
 * link, the file or directory is still protected once it holds something of this task. */
static void announce(cairn_journal *journal, const char *path, need what)
{
    jn_neighbours *neighbours = &journal->neighbours;
    const uint64_t key = neighbours->links[0] != '\0' ? key_of(journal, path, what) : 0;
    const char *const task = cairn_path_base(neighbours->dir);
    char link[CAIRN_PATH_BYTES];

    if (key == 0 || jn_table_get(&neighbours->announced, key, 0) != 0) {
        return;
    }
    if (neighbours->announced.count == 0) {
        (void)mkdir(neighbours->links, 0700);
    }
    if (symlink(task, link_of(link, neighbours, key, 1)) != 0 && errno == EEXIST &&
        names_another_task(neighbours, link)) {
        (void)!symlink(task, link_of(link, neighbours, key, 2));
    }
    (void)jn_table_set(&neighbours->announced, key, 0, 1);
}

/* Only a file that a task may have made needs a link, so a set of input files gets none. */
static bool is_newer_than_array(const jn_neighbours *neighbours, const char *path)
{
    struct stat about;

    if (neighbours->links[0] == '\0' || stat(path, &about) != 0) {
        return false;
    }
    return S_ISREG(about.st_mode) && about.st_ctime >= neighbours->submitted - SLACK_SECONDS;
}

/* Announces that this task needs the contents of a file, unless the file is its own: one in its
 * DIR, a temporary one, or one that it has created since the last snapshot. */
static void announce_interest(cairn_journal *journal, const char *path)
{
    const jn_neighbours *neighbours = &journal->neighbours;
    jn_state state = {0};

    if (neighbours->announced.count >= LINKS_MAX || !is_newer_than_array(neighbours, path)) {
        return;
    }
    if (cairn_path_is_within(path, neighbours->dir) || jn_is_temporary(journal, path)) {
        return;
    }
    if (jn_kind_above(&journal->disk, path, &(uint64_t){0}) == CAIRN_FS_VIRTUAL) {
        return;
    }
    (void)jn_look(path, &state);
    const jn_known *known = jn_know(&journal->recorder, NULL, &state, (jn_id){0}, 0);

    if (known == NULL || !known->is_born) {
        announce(journal, path, NEEDS_CONTENTS);
    }
}

/* A file that has contents, and is not opened for appending, is needed with them. Of any other only
 * the node is needed, or its empty start. */
void jn_announce_open(cairn_journal *journal, const jn_location *location, uint64_t flags)
{
    const bool is_exclusive = (flags & (O_CREAT | O_EXCL)) == (O_CREAT | O_EXCL);
    const bool appends = (flags & O_APPEND) != 0;
    const bool truncates = (flags & O_TRUNC) != 0;

    /* The file exists, so an exclusive open fails, and the program relies on what it has found. */
    if (is_exclusive || (!appends && location->state.size > 0)) {
        announce_interest(journal, location->path);
    } else {
        announce(journal, location->path, truncates && !appends ? NEEDS_START : NEEDS_NODE);
    }
}

void cairn_journal_announce_read(cairn_journal *journal, const char *path)
{
    char real[CAIRN_PATH_BYTES];

    if (!is_newer_than_array(&journal->neighbours, path) || realpath(path, real) == NULL) {
        return;
    }
    (void)pthread_mutex_lock(&journal->lock);
    announce_interest(journal, real);
    (void)pthread_mutex_unlock(&journal->lock);
}

/* Whether a task other than this one has announced the key. */
static bool is_announced(cairn_journal *journal, uint64_t key)
{
    const jn_neighbours *neighbours = &journal->neighbours;
    const jn_files *files = &journal->disk.files;
    char link[CAIRN_PATH_BYTES];
    jn_state state = {0};

    for (int number = 1; neighbours->links[0] != '\0' && number <= 2; number++) {
        (void)link_of(link, neighbours, key, number);
        if (files->look(files->context, link, true, &state) != 0 || state.mode == 0) {
            return false;
        }
        if (names_another_task(neighbours, link)) {
            return true;
        }
    }
    return false;
}

/* ---------------------------------------------------------------- directories of other jobs
 *
 * Outside an array a `mkdir -p` leaves no trace, so the rollback of the job that has made the
 * directory removes it while it is empty. That job leaves a link in its RUNDIR_REMOVED. The job that
 * then misses the directory looks for the link in the DIRs beside its own, and makes the directory
 * again. Without a link, the removal may be one that an undisturbed run would see too. */

/* The second half of a key in `found`. */
enum { FOUND_TIME, FOUND_MODE };

void jn_announce_use(cairn_journal *journal, const jn_location *location)
{
    jn_table *found = &journal->neighbours.found;
    const uint64_t key = key_of(journal, location->path, NEEDS_NODE);

    announce(journal, location->path, NEEDS_NODE);
    if (jn_table_set(found, key, FOUND_MODE, location->state.mode)) {
        (void)jn_table_set(found, key, FOUND_TIME, (uint32_t)(cairn_wall_ms() / 1000));
    }
}

/* Returns whether the program has relied on the directory so far. */
static bool forget_directory(cairn_journal *journal, const char *path)
{
    const uint64_t key = key_of(journal, path, NEEDS_NODE);

    return jn_table_get(&journal->neighbours.found, key, FOUND_TIME) != 0 &&
           jn_table_set(&journal->neighbours.found, key, FOUND_TIME, 0);
}

void jn_end_use(cairn_journal *journal, const jn_location *location)
{
    if (S_ISDIR(location->state.mode) && location->path != NULL) {
        (void)forget_directory(journal, location->path);
    }
}

static bool was_removed_by_other_run(const jn_neighbours *neighbours, uint64_t key, int64_t since)
{
    char runs[CAIRN_PATH_BYTES];
    char dir[CAIRN_PATH_BYTES];
    char link[CAIRN_PATH_BYTES];
    struct stat about;

    (void)cairn_path_parent(runs, neighbours->dir);
    if (neighbours->links[0] != '\0') { /* the tasks of its own array remove nothing that it needs */
        (void)cairn_path_parent(runs, runs);
    }
    CAIRN_DIR_EACH(entry, runs) {
        if (strcmp(cairn_path_join(dir, runs, entry.name), neighbours->dir) != 0 &&
            lstat(removal_link(link, dir, key), &about) == 0 && about.st_uid == geteuid() &&
            about.st_mtime >= since - SLACK_SECONDS) {
            return true;
        }
    }
    return false;
}

/* The directory is no more this job's than it was before, so it gets no entry. */
static bool make_again(cairn_journal *journal, const char *path)
{
    const jn_neighbours *neighbours = &journal->neighbours;
    const uint64_t key = key_of(journal, path, NEEDS_NODE);
    const uint32_t since = jn_table_get(&neighbours->found, key, FOUND_TIME);
    const mode_t mode = jn_table_get(&neighbours->found, key, FOUND_MODE) & ALLPERMS;

    if (since == 0 || neighbours->dir[0] == '\0' || !was_removed_by_other_run(neighbours, key, since)) {
        return false;
    }
    if (mkdir(path, mode) != 0) {
        return errno == EEXIST;
    }
    (void)chmod(path, mode);
    return true;
}

static void warn_if_relied_on(cairn_journal *journal, const char *path)
{
    const char *dir = journal->neighbours.dir;
    char text[600];

    if (!forget_directory(journal, path)) {
        return;
    }
    const bool is_in_dir = dir[0] != '\0' && cairn_path_is_within(path, dir);

    /* No result depends on a cache of Python. */
    if (jn_is_cache(path) || is_in_dir) {
        return;
    }
    (void)snprintf(text, sizeof text,
                   "the job cannot create a file in %.300s, which has been removed since the job's `mkdir` found it; "
                   "the rollback of another job may have done that, and this job's results may be incomplete. Create "
                   "shared directories before you start the jobs",
                   path);
    journal->options.warn(journal->options.context, text);
}

/* `address` is that of the path in the program's memory. The path is shortened name by name, until
 * the first missing directory is its last name. */
void jn_review_lost_directory(jn_request *request, int directory, uint64_t address)
{
    cairn_journal *journal = request->journal;
    const pid_t thread = request->call->thread;
    char text[CAIRN_PATH_BYTES];
    int failure = ENOENT;

    if (journal->neighbours.found.count == 0 || jn_peek_string(&journal->channel, thread, address, text) != 0) {
        return;
    }
    for (char *slash = strrchr(text, '/'); failure == ENOENT && slash != NULL; slash = strrchr(text, '/')) {
        jn_location location;

        *slash = '\0';
        failure = jn_resolve(&journal->disk, thread, directory, text, true, &location);
        const bool is_missing = failure == 0 && location.state.mode == 0 && location.path != NULL;

        if (is_missing && make_again(journal, location.path)) {
            request->failure = ESTALE;
        } else if (is_missing) {
            warn_if_relied_on(journal, location.path);
        }
        jn_location_free(&location);
    }
}

/* ---------------------------------------------------------------- the processes of this host */

/* The processes that have started this one count as the run's, although they may lack its
 * variables. The ranks of a plain mpirun have only CAIRN_DIR, so the run's id is not asked for. */
static cairn_membership membership_of(const jn_neighbours *neighbours, pid_t process)
{
    for (pid_t above = getpid(); above > 0; above = cairn_proc_parent(above)) {
        if (above == process) {
            return CAIRN_IN_THIS_RUN;
        }
    }
    if (neighbours->dir[0] == '\0') {
        return CAIRN_IN_NO_RUN;
    }
    return cairn_membership_of(process, (cairn_members){.dir = neighbours->dir});
}

/* Pipes, sockets and anonymous memory have no path. */
static void add_use(cairn_journal *journal, const char *path, need what)
{
    if (path[0] == '/') {
        (void)jn_table_set(&journal->neighbours.used, key_of(journal, path, what), 0, 1);
    }
}

static void add_working_directory(cairn_journal *journal, pid_t process)
{
    char link[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    const ssize_t length = readlink(cairn_proc_path(link, process, "cwd"), path, sizeof path - 1);

    path[length > 0 ? length : 0] = '\0';
    add_use(journal, path, NEEDS_NODE);
}

/* A user who only looks at the results is no job. Such a shell leads a session on a terminal. */
static bool is_interactive_shell(pid_t process)
{
    char path[CAIRN_PATH_BYTES];
    char input[sizeof "/dev/pts/"] = "";

    return getsid(process) == process &&
           readlink(cairn_proc_path(path, process, "fd/0"), input, sizeof input - 1) > 0 &&
           strcmp(input, "/dev/pts/") == 0;
}

static void add_uses_of(cairn_journal *journal, pid_t process, cairn_membership membership)
{
    const bool is_job = membership == CAIRN_IN_OTHER_RUN || membership == CAIRN_IN_UNKNOWN_RUN;
    const need of_reader = is_job ? NEEDS_CONTENTS : NEEDS_INODE;

    if (!is_interactive_shell(process)) {
        add_working_directory(journal, process);
    }
    CAIRN_USES_EACH(use, process, CAIRN_USES_ALL) {
        if (use.is_mapping) {
            add_use(journal, use.path, NEEDS_CONTENTS);
        } else {
            add_use(journal, use.path, cairn_use_is_open_for(&use, S_IWUSR) ? NEEDS_NODE : of_reader);
        }
    }
}

/* The kernel's threads, zombies and the processes of other users show no program, and no files. */
static bool can_be_examined(pid_t process)
{
    char path[CAIRN_PATH_BYTES];

    return readlink(cairn_proc_path(path, process, "exe"), &(char){0}, 1) > 0;
}

/* Notes what all processes outside this run use. */
static void list_used(cairn_journal *journal)
{
    CAIRN_PROC_EACH(process) {
        if (!can_be_examined(process)) {
            continue;
        }
        const cairn_membership membership = membership_of(&journal->neighbours, process);

        if (membership != CAIRN_IN_THIS_RUN) {
            add_uses_of(journal, process, membership);
        }
    }
}

/* ---------------------------------------------------------------- the questions of an undo */

static bool is_needed_on_host(cairn_journal *journal, const char *path, need what)
{
    jn_neighbours *neighbours = &journal->neighbours;

    if (!neighbours->has_listed) {
        neighbours->has_listed = true;
        list_used(journal);
    }
    return jn_table_get(&neighbours->used, key_of(journal, path, what), 0) != 0;
}

static bool is_needed(cairn_journal *journal, const char *path, need what)
{
    return is_needed_on_host(journal, path, what) || is_announced(journal, key_of(journal, path, what));
}

/* Whether the file or directory itself must stay, whatever it holds. */
bool jn_is_used_by_others(cairn_journal *journal, const char *path)
{
    jn_state state = {0};

    if (is_needed(journal, path, NEEDS_NODE)) {
        return true;
    }
    if (!is_announced(journal, key_of(journal, path, NEEDS_START))) {
        return false;
    }
    /* A file that has remained empty is there for its lock. */
    return journal->disk.files.look(&journal->disk, path, true, &state) != 0 || state.size == 0;
}

/* Returns the strongest evidence that another job relies on the file's contents. It may write the
 * whole file too (WRITES), have read or mapped it (SHOWN), or be a mere viewer (OPEN). */
jn_interest jn_interest_of_others(cairn_journal *journal, const char *path)
{
    if (strlen(path) >= CAIRN_PATH_BYTES || jn_is_temporary(journal, path)) {
        return JN_INTEREST_IGNORED;
    }
    if (is_announced(journal, key_of(journal, path, NEEDS_START))) {
        return JN_INTEREST_WRITES;
    }
    if (is_needed(journal, path, NEEDS_CONTENTS)) {
        return JN_INTEREST_SHOWN;
    }
    return is_needed_on_host(journal, path, NEEDS_INODE) ? JN_INTEREST_OPEN : JN_INTEREST_UNKNOWN;
}

/* /proc shows neither a writer on another host, nor one whose `open` is still emptying the file. So
 * a file that had just changed when it was `seen` is watched until that change is FLUX_SECONDS
 * old. */
bool jn_is_being_written(cairn_journal *journal, const char *path, const jn_state *seen)
{
    jn_state now = {0};

    if (is_needed_on_host(journal, path, NEEDS_NODE)) {
        return true;
    }
    while (journal->disk.files.look(&journal->disk, path, true, &now) == 0) {
        const double age = ((double)cairn_wall_ns() - (double)seen->mtime) / 1e9;

        if (now.size != seen->size || now.mtime != seen->mtime) {
            return true;
        }
        if (age > FLUX_SECONDS || age < -FLUX_SECONDS) {
            break;
        }
        cairn_sleep(POLL_SECONDS);
    }
    return false;
}

void jn_neighbours_forget(jn_neighbours *neighbours)
{
    free(neighbours->used.cells);
    neighbours->used = (jn_table){0};
    neighbours->has_listed = false;
}
