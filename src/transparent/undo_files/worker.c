/* The journal's filter stops the writes of the job's thread. If that thread used the journal, it
 * would wait for itself. So threads that are older than the filter do that on its behalf, while the
 * caller waits and lends them the gate.
 *
 * The threads that open the program's files have their own descriptors (journal/apart.h). MPI needs
 * the program's, so one more thread talks to the other ranks for them. Between tasks that one
 * announces output, and ends the run if the journal cannot be written. */
#include "transparent/undo_files/parts.h"

#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/os/notify.h"
#include "foundation/os/path.h"
#include "foundation/os/rank/launcher_numbers.h"
#include "foundation/os/thread.h"
#include "foundation/os/time.h"
#include "foundation/rundir/claim/contents.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/paths.h"
#include "rank/snapshot/captured.h"
#include "transparent/journal/apart.h"

#include <fcntl.h>
#include <inttypes.h>
#include <unistd.h>

#define FIRST_NOTE_SECONDS 2.0 /* of a rollback */
#define NOTE_SECONDS       15.0
#define FOREVER_SECONDS    1e9 /* an undo takes as long as its files need */
#define SHARED_MEMORY      "/dev/shm/"

typedef struct task {
    void (*run)(struct task *task);
    cairn_journal_position position;
    uint64_t snapshot;
    int fd;
    char *path;
    const char *source;
    void *data;
    size_t count;
    uint64_t offset;
    bool answer, is_done;
    cairn_error error;
} task;

typedef struct executor {
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    task *task; /* that is not done yet */
} executor;

static struct {
    cairn_process *process;
    cairn_journal *journal;
    _Atomic uint64_t clock;
    char dir[CAIRN_PATH_BYTES], local[CAIRN_PATH_BYTES], history[CAIRN_PATH_BYTES]; /* without links */
    char scratch[CAIRN_RUN_BYTES + 16]; /* the name of Open MPI's directories (launcher/scratch.c) */
    char no_changes[CAIRN_PATH_BYTES];  /* RUNDIR_NO_CHANGES */
    double notice_interval;
    executor linked;  /* has the program's descriptors */
    executor apart;   /* has the journal's */
    executor syncing; /* too, so that a long sync delays no other task */
} worker;

static void look_after_output(void)
{
    cairn_error error;

    if (cairn_journal_check(worker.journal, &error) != CAIRN_OK) {
        files_fail(worker.process, &error);
    }
    output_notify();
}

static void *serve(void *argument)
{
    executor *e = argument;
    double next = 0;

    (void)pthread_mutex_lock(&e->mutex);
    for (;;) {
        const struct timespec until = cairn_timespec(next);

        if (e->task != NULL) {
            e->task->run(e->task);
            e->task->is_done = true;
            e->task = NULL;
            (void)pthread_cond_broadcast(&e->changed);
        } else if (e != &worker.linked) {
            (void)pthread_cond_wait(&e->changed, &e->mutex);
        } else if (cairn_monotonic() < next) {
            (void)pthread_cond_timedwait(&e->changed, &e->mutex, &until);
        } else {
            look_after_output();
            next = cairn_monotonic() + worker.notice_interval;
        }
    }
    return NULL;
}

/* The thread shares the caller's descriptors. */
static void start(executor *e)
{
    cairn_error error;
    pthread_t thread;

    (void)pthread_mutex_init(&e->mutex, NULL);
    cairn_condition_init(&e->changed);
    const int failure = cairn_thread_start(&thread, serve, e);

    if (failure != 0) {
        (void)cairn_fail_errno(&error, failure, "the journal", "start a thread");
        files_fail(worker.process, &error);
    }
}

static void delegate(executor *e, task *t)
{
    (void)pthread_mutex_lock(&e->mutex);
    while (!t->is_done) {
        if (e->task == NULL) {
            e->task = t;
            (void)pthread_cond_broadcast(&e->changed);
        }
        (void)pthread_cond_wait(&e->changed, &e->mutex);
    }
    (void)pthread_mutex_unlock(&e->mutex);
}

/* ---------------------------------------------------------------- what the journal asks */

void worker_agree(uint64_t *values, size_t count)
{
    cairn_error error;

    if (cairn_link_max_each(worker.process->link, values, count, FOREVER_SECONDS, "rolling files back", &error) !=
        CAIRN_OK) {
        files_fail(worker.process, &error);
    }
}

static void agree(task *t)
{
    worker_agree(t->data, t->count);
}

static cairn_status maximum(void *context, uint64_t *values, size_t count, cairn_error *error)
{
    (void)context, (void)error;
    delegate(&worker.linked, &(task){.run = agree, .data = values, .count = count});
    return CAIRN_OK;
}

static bool is_stopping(void *context)
{
    (void)context;
    return cairn_captured_is_last(worker.process);
}

static void warn(void *context, const char *text)
{
    (void)context;
    cairn_notify(CAIRN_WARNING, "rank %u: %s", worker.process->self, text);
}

/* The rank sends no heartbeat while it waits for a rollback, so there is no bar. */
static void progress(uint64_t attempt, uint64_t done, uint64_t total)
{
    static double due; /* 0 between rollbacks */

    (void)attempt;
    if (total == 0 || worker.process->self != 0) {
        due = 0;
    } else if (due <= 0) {
        due = cairn_monotonic() + FIRST_NOTE_SECONDS;
    } else if (cairn_monotonic() >= due) {
        due = cairn_monotonic() + NOTE_SECONDS;
        cairn_notify(CAIRN_NOTE, "rolling back files: %" PRIu64 "%%", 100 * done / total);
    }
}

/* The job's thread runs Cairn and MPI too. DIR may also hold files of the program. */
static bool is_exempt(void *context, const char *path)
{
    (void)context;
    return cairn_rundir_owns(worker.dir, path) ||
           (worker.local[0] != '\0' && cairn_path_is_within(path, worker.local)) || strcmp(path, worker.history) == 0 ||
           (cairn_starts_with(path, SHARED_MEMORY) && strchr(path + strlen(SHARED_MEMORY), '/') == NULL) ||
           strstr(path, worker.scratch) != NULL;
}

/* From here on, a branch in this working directory could spoil a file of the run. */
static void note_change(void *context, const char *path, cairn_change_kind kind, uint64_t end)
{
    static atomic_bool is_noted;

    (void)context, (void)path, (void)kind, (void)end;
    if (!atomic_exchange(&is_noted, true)) {
        (void)unlink(worker.no_changes);
    }
}

bool worker_has_changed_files(void)
{
    return access(worker.no_changes, F_OK) != 0;
}

/* ---------------------------------------------------------------- the start */

/* The last component need not exist yet. An empty path stays empty. */
static void resolve(char resolved[static CAIRN_PATH_BYTES], const char *path)
{
    char parent[CAIRN_PATH_BYTES];
    char real[CAIRN_PATH_BYTES];

    if (path != NULL && path[0] != '\0' && realpath(path, resolved) == NULL) {
        (void)cairn_path_join(resolved, realpath(cairn_path_parent(parent, path), real) != NULL ? real : parent,
                              cairn_path_base(path));
    }
}

/* Hosts may differ in their time of day, so messages must carry the journal's clock. */
static _Atomic uint64_t *choose_clock(cairn_process *p)
{
    for (uint32_t peer = 1; peer < p->count; peer++) {
        if (cairn_host_of(p, peer) != cairn_host_of(p, 0)) {
            return (_Atomic uint64_t *)(uintptr_t)&p->lamport;
        }
    }
    return &worker.clock;
}

static void set_apart(task *t)
{
    char text[sizeof t->error + 100];
    const cairn_status status = cairn_journal_set_apart(worker.journal, &t->error);

    if (status == CAIRN_E_STATE) {
        (void)snprintf(text, sizeof text, "%s, so the journal releases the program's fcntl locks: use flock",
                       t->error.text);
        if (cairn_launcher_numbers_read().local_rank == 0) {
            warn(NULL, text);
        }
    } else if (status != CAIRN_OK) {
        files_fail(worker.process, &t->error);
    }
    start(&worker.syncing);
}

cairn_journal *worker_start(cairn_process *p)
{
    char directory[CAIRN_PATH_BYTES];
    char local[CAIRN_PATH_BYTES];
    char unclaimed[CAIRN_PATH_BYTES];
    const cairn_journal_options options = {.directory = directory,
                                           .unclaimed = unclaimed,
                                           .run_dir = p->dir,
                                           .tools = cairn_config_text(CONFIG_UNDO_FILES),
                                           .rank = p->self,
                                           .ranks = p->count,
                                           .clock = choose_clock(p),
                                           .maximum = maximum,
                                           .warn = warn,
                                           .progress = progress,
                                           .is_exempt = is_exempt,
                                           .before_change = note_change,
                                           .is_stopping = is_stopping,
                                           .watches_itself = true};
    cairn_error error;

    worker.process = p;
    worker.notice_interval = cairn_output_notice_interval(p->count);
    (void)snprintf(worker.scratch, sizeof worker.scratch, "/cairn-mpi-%s/", p->run);
    resolve(worker.dir, p->dir);
    resolve(worker.history, cairn_config_text(CONFIG_RECORD));
    if (p->checkpoint->local[0] != '\0') {
        resolve(worker.local, cairn_store_local_root(local, p->checkpoint->local, p->run));
    }
    if (cairn_rundir_of_run(directory, p->dir, p->run, RUNDIR_JOURNAL, &error) != CAIRN_OK ||
        cairn_rundir_of_run(worker.no_changes, p->dir, p->run, RUNDIR_NO_CHANGES, &error) != CAIRN_OK ||
        cairn_rundir_path(unclaimed, p->dir, RUNDIR_UNCLAIMED, &error) != CAIRN_OK ||
        cairn_journal_open(&worker.journal, &options, &error) != CAIRN_OK) {
        files_fail(p, &error);
    }
    char *const paths[] = {worker.dir, worker.history, worker.local};

    for (size_t i = 0; i < CAIRN_COUNT_OF(paths); i++) { /* as the journal passes them to is_exempt */
        (void)cairn_path_format(paths[i], NULL, "%s", cairn_journal_present_path(worker.journal, paths[i], local));
    }
    start(&worker.linked);
    start(&worker.apart);
    delegate(&worker.apart, &(task){.run = set_apart});
    return worker.journal;
}

/* ---------------------------------------------------------------- the tasks */

/* Only some ranks know the cause, and the others must not end the launch before it is recorded. */
_Noreturn static void refuse(uint64_t snapshot, const cairn_error *cause)
{
    const int exit_status = cause->status == CAIRN_E_MISMATCH ? CAIRN_EXIT_NO_SNAPSHOT : cairn_exit_code(cause->status);
    char text[sizeof *cause + 100];
    char target[40] = "the start of the run";
    uint64_t unused = 0;

    if (snapshot != 0) {
        (void)snprintf(target, sizeof target, "snapshot %" PRIu64, snapshot);
    }
    if (cause->text[0] != '\0') {
        (void)snprintf(text, sizeof text, "the program's files cannot be rolled back to %s: %s", target, cause->text);
        files_declare_end(worker.process, exit_status, text);
    }
    (void)maximum(NULL, &unused, 1, NULL);
    _exit(exit_status);
}

static void undo(task *t)
{
    t->error.status = cairn_journal_undo(worker.journal, t->position, &t->error);
    if (t->error.status != CAIRN_OK) {
        refuse(t->position.attempt != 0 ? t->snapshot : 0, &t->error);
    }
    if (cairn_journal_watch(worker.journal, &t->error) != CAIRN_OK) {
        files_fail(worker.process, &t->error);
    }
}

void worker_undo(cairn_journal_position position, uint64_t snapshot)
{
    delegate(&worker.apart, &(task){.run = undo, .position = position, .snapshot = snapshot});
}

static void cut_journal(task *t)
{
    t->error.status = cairn_journal_cut(worker.journal, t->position.attempt, &t->position, &t->error);
}

cairn_status worker_cut(uint64_t attempt, cairn_journal_position *position, cairn_error *error)
{
    task t = {.run = cut_journal, .position.attempt = attempt};

    delegate(&worker.apart, &t);
    *position = t.position;
    *error = t.error;
    return t.error.status;
}

static void release(task *t)
{
    (void)t;
    cairn_journal_release(worker.journal);
}

void worker_release(void)
{
    delegate(&worker.apart, &(task){.run = release});
}

static void find_changes(task *t)
{
    t->answer = cairn_journal_has_changes(worker.journal);
}

bool worker_has_changes(void)
{
    task t = {.run = find_changes};

    delegate(&worker.apart, &t);
    return t.answer;
}

static void examine(task *t)
{
    t->answer = cairn_journal_rolls_back(worker.journal, t->fd, t->path);
}

bool worker_rolls_back(int fd, char path[static CAIRN_PATH_BYTES])
{
    task t = {.run = examine, .fd = fd};

    t.path = path;
    delegate(&worker.apart, &t);
    return t.answer;
}

static void sync_journal(task *t)
{
    t->error.status = cairn_journal_sync(worker.journal, &t->error);
}

static void sync_all(task *t)
{
    cairn_journal_end_leftovers(worker.journal, true);
    t->error.status = cairn_journal_sync_all(worker.journal, &t->error);
}

static cairn_status delegate_sync(void (*run)(task *), cairn_error *error)
{
    task t = {.run = run};

    delegate(&worker.syncing, &t);
    return t.error.status == CAIRN_OK ? CAIRN_OK : cairn_fail(error, t.error.status, "%s", t.error.text);
}

cairn_status worker_sync(cairn_error *error)
{
    return delegate_sync(sync_journal, error);
}

cairn_status worker_sync_all(cairn_error *error)
{
    return delegate_sync(sync_all, error);
}

static void read_file(task *t)
{
    int fd = open(t->source, O_RDONLY | O_CLOEXEC);
    const ssize_t got = fd < 0 ? 0 : cairn_pread_all(fd, t->data, t->count, t->offset);

    t->count = got > 0 ? (size_t)got : 0;
    cairn_close(&fd);
}

size_t worker_read(const char *path, void *data, size_t bytes, uint64_t offset)
{
    task t = {.run = read_file, .source = path, .data = data, .count = bytes, .offset = offset};

    delegate(&worker.apart, &t);
    return t.count;
}
