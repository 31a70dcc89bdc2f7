/* One run of a rehearsal: `cairn run` in a directory of its own, and the snapshots that it
 * leaves. */
#include "command/cli/rehearse/rehearse.h"

#include "foundation/base/array.h"
#include "foundation/os/child.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/os/host/descendants.h"
#include "foundation/os/time.h"
#include "foundation/rundir/config.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sys/wait.h>
#include <unistd.h>

#define POLL_SECONDS 0.01
#define PLAN_BYTES   256

static volatile sig_atomic_t running; /* the pid of the current `cairn run`, or 0 */
static volatile sig_atomic_t caught;

static void pass_on(int number)
{
    caught = number;
    if (running > 0) {
        (void)kill((pid_t)running, SIGTERM);
    }
}

void rehearse_catch_signals(void)
{
    static const int numbers[] = {SIGINT, SIGTERM, SIGHUP};
    const struct sigaction passing = {.sa_handler = pass_on};
    struct sigaction before;

    (void)signal(SIGPIPE, SIG_IGN);
    for (size_t i = 0; i < CAIRN_COUNT_OF(numbers); i++) {
        if (sigaction(numbers[i], NULL, &before) == 0 && (numbers[i] != SIGHUP || before.sa_handler != SIG_IGN)) {
            (void)sigaction(numbers[i], &passing, NULL);
        }
    }
}

int rehearse_caught_signal(void)
{
    return caught;
}

int rehearse_await(pid_t child)
{
    running = (sig_atomic_t)child;
    if (caught != 0) {
        pass_on(caught);
    }
    const int status = cairn_child_wait(child);

    running = 0;
    return status;
}

bool rehearse_has_ended(pid_t child)
{
    siginfo_t end = {0};

    return waitid(P_PID, (id_t)child, &end, WEXITED | WNOHANG | WNOWAIT) != 0 || end.si_pid != 0;
}

void rehearse_end_orphans(void)
{
    for (bool has_killed = true; has_killed;) {
        cairn_pids children = {0};

        has_killed = false;
        (void)cairn_add_children(&children, getpid(), getpid());
        for (size_t i = 0; i < children.count; i++) {
            has_killed =
                (kill(children.items[i], SIGKILL) == 0 && cairn_child_wait(children.items[i]) >= 0) || has_killed;
        }
        free(children.items);
    }
}

const char *rehearse_parent(char parent[CAIRN_PATH_BYTES], const rehearse_settings *settings)
{
    const char *const given = settings->run.run.dir != NULL ? settings->run.run.dir : cairn_config_text(CONFIG_DIR);
    char dir[CAIRN_PATH_BYTES] = "";

    if (given != NULL && realpath(given, dir) == NULL) {
        (void)cairn_path_format(dir, NULL, "%s", given);
    }
    for (size_t length = strlen(dir); length > 1 && dir[length - 1] == '/';) {
        dir[--length] = '\0';
    }
    return cairn_path_parent(parent, dir);
}

static void build_command(const rehearsal *r, const trial *t, cairn_strings *words)
{
    const rehearse_settings *const settings = r->settings;

    for (const char *const *word = CAIRN_ARGV("cairn", "run", "--quiet", "--interval=off", "--keep=1000000",
                                              "--restarts=0", "--grace=0", "--no-undo-files");
         *word != NULL; word++) {
        cairn_strings_add(words, "%s", *word);
    }
    cairn_strings_add(words, "--dir=%s", t->dir);
    for (size_t i = 0; i < settings->passed.count; i++) {
        if (t->from == NULL || !cairn_starts_with(settings->passed.items[i], "from=")) {
            cairn_strings_add(words, "--%s", settings->passed.items[i]);
        }
    }
    if (t->from != NULL) {
        cairn_strings_add(words, "--from=%s", t->from);
    }
    if (t->from != NULL && settings->restart_ranks > 0) {
        cairn_strings_add(words, "--processes=%u", settings->restart_ranks);
    }
    if (t->takes_final) {
        cairn_strings_add(words, "--final-snapshot");
        cairn_strings_add(words, "--final-from=0");
    }
    cairn_strings_add(words, "--");
    for (const char *const *word = settings->run.run.job; *word != NULL; word++) {
        cairn_strings_add(words, "%s", *word);
    }
}

void rehearse_read_last_lines(int fd, char *text, size_t capacity)
{
    const off_t end = lseek(fd, 0, SEEK_END);
    const off_t begin = end > (off_t)capacity - 1 ? end - ((off_t)capacity - 1) : 0;
    const ssize_t bytes = cairn_pread_all(fd, text, capacity - 1, (uint64_t)begin);

    text[bytes > 0 ? bytes : 0] = '\0';
    const char *const line = begin > 0 ? strchr(text, '\n') : NULL;

    if (line != NULL) {
        memmove(text, line + 1, strlen(line));
    }
}

static cairn_status create_log(const trial *t, const char *extension, int *fd, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_path_format(path, NULL, "%s.%s", t->dir, extension);
    *fd = open(path, O_RDWR | O_CREAT | O_EXCL | O_APPEND | O_CLOEXEC, CAIRN_FILE_MODE);
    return *fd >= 0 ? CAIRN_OK : cairn_fail_errno(error, errno, path, "create");
}

static void format_plan(char text[static PLAN_BYTES], const trial_plan *plan)
{
    (void)snprintf(text, PLAN_BYTES, "%s=%" PRIu64 " %g %" PRIu64, cairn_config_name(CONFIG_PLAN), plan->points,
                   plan->seconds, plan->from);
    for (size_t i = 0; i < plan->step_count; i++) {
        (void)cairn_text_append(text, PLAN_BYTES, " %" PRIu64, plan->steps[i]);
    }
}

/* Runs the child to its end. None of its processes is left. */
static cairn_status run_watched(const rehearsal *r, trial *t, cairn_child *child, cairn_error *error)
{
    file_watch *watch = NULL;
    pid_t pid = 0;

    if (file_watch_begin(r, child, &watch, error) != CAIRN_OK) {
        return error->status;
    }
    cairn_status status = cairn_child_start(child, &pid, error);

    while (status == CAIRN_OK && caught == 0 && !rehearse_has_ended(pid)) {
        cairn_sleep(POLL_SECONDS);
        status = file_watch_check(watch, error);
    }
    if (pid > 0 && status != CAIRN_OK) { /* the supervisor's own writes wait too */
        (void)kill(pid, SIGKILL);
    }
    if (pid > 0) {
        t->exit_status = rehearse_await(pid);
    }
    file_watch_end(watch);
    rehearse_end_orphans();
    return status;
}

static cairn_status execute(const rehearsal *r, trial *t, const cairn_strings *words, cairn_error *error)
{
    char plan[PLAN_BYTES];
    char renumber[64];
    int output = -1;
    int errors = -1;
    cairn_status status = create_log(t, "out", &output, error);

    status = status == CAIRN_OK ? create_log(t, "err", &errors, error) : status;
    format_plan(plan, &t->plan);
    /* A restart that begins at an earlier step gets a verdict of the rehearsal's own. */
    (void)snprintf(renumber, sizeof renumber, "%s=1", cairn_config_name(CONFIG_RENUMBER_STEPS));
    cairn_child child = {.program = "/proc/self/exe",
                         .argv = (const char *const *)words->items,
                         .env = CAIRN_ARGV(plan, renumber, cairn_config_name(CONFIG_FINAL_SNAPSHOT),
                                           cairn_config_name(CONFIG_FINAL_FROM), cairn_config_name(CONFIG_COPIES)),
                         .fds = {{STDOUT_FILENO, output},
                                 {STDERR_FILENO, errors},
                                 /* Nobody would see a prompt. */
                                 {STDIN_FILENO, isatty(STDIN_FILENO) ? CAIRN_CHILD_NULL : STDIN_FILENO}},
                         .death_signal = SIGTERM};

    /* Each run reads a file from the same place. `cairn run` copies a pipe without consuming it. */
    (void)lseek(STDIN_FILENO, r->input_offset, SEEK_SET);
    if (status == CAIRN_OK) {
        status = run_watched(r, t, &child, error);
        rehearse_read_last_lines(errors, t->errors, sizeof t->errors);
    }
    cairn_close(&output);
    cairn_close(&errors);
    return status;
}

/* The snapshot that a run has begun with is in its directory too, but has another run's id. */
static cairn_status list_snapshots(trial *t, cairn_error *error)
{
    cairn_run_record *record = NULL;
    cairn_status status = cairn_cli_run_record(t->dir, &record, error);

    if (status != CAIRN_OK || record == NULL) {
        return status;
    }
    status = cairn_store_list(t->dir, record->run, CAIRN_DEPTH_SEALS, &t->entries, &t->entry_count, error);
    if (status == CAIRN_OK && !CAIRN_RESIZE(t->snapshots, t->entry_count + 1)) {
        status = cairn_fail(error, CAIRN_E_NOMEM, "the list of snapshots");
    }
    for (size_t i = t->entry_count; status == CAIRN_OK && i-- > 0;) {
        if (t->entries[i].use == CAIRN_USE_YES && strcmp(t->entries[i].commit->run, record->run) == 0) {
            t->snapshots[t->count++] = t->entries[i].commit;
        }
    }
    cairn_run_record_free(record);
    return status;
}

cairn_status trial_run(const rehearsal *r, trial *t, cairn_error *error)
{
    cairn_strings words = {0};

    (void)cairn_path_join(t->dir, r->dir, t->name);
    build_command(r, t, &words);
    const cairn_status status =
        words.has_failed ? cairn_fail(error, CAIRN_E_NOMEM, "the command line") : execute(r, t, &words, error);

    cairn_strings_free(&words);
    if (caught != 0) {
        return cairn_fail(error, CAIRN_E_STOPPED, "interrupted");
    }
    return status == CAIRN_OK ? list_snapshots(t, error) : status;
}

void trial_free(const rehearsal *r, trial *t)
{
    cairn_store_list_free(t->entries, t->entry_count);
    free((void *)t->snapshots);
    if (t->dir[0] != '\0' && !r->settings->keep_files) {
        (void)cairn_remove_tree(t->dir, NULL);
    }
    *t = (trial){0};
}
