#include "transparent/companion/script.h"

#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/os/host/descendants.h"
#include "foundation/os/pid_handle.h"
#include "foundation/os/proc.h"
#include "foundation/os/rank/request_signals.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/requests/script_signal.h"
#include "foundation/rundir/steps/ties.h"
#include "foundation/scheduler/scheduler.h"
#include "transparent/image/bare/bare.h"
#include "transparent/image/control.h"
#include "transparent/image/shield.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#define PRELOAD "LD_PRELOAD="
#define LIBRARY "libcairn-remote.so"
/* UCX would open a socket and watch a directory as soon as it is loaded, which no image can
 * hold. */
#define UCX_VFS "UCX_VFS_ENABLE="

#define HELPER_SECONDS   0.5  /* for helpers to follow the script, so that the run ends with its command */
#define LEFTOVER_SECONDS 1.0  /* a filter that has just been forked does not read its pipe yet */
#define FILTER_SECONDS   30.0 /* for the rest of its input */
/* The failure of a tied step may have ended the script, and its supervisor must notice that first. */
#define TIED_SECONDS 20.0

/* ---------------------------------------------------------------- the start */

void script_die_with_supervisor(void)
{
    struct pollfd line = {.fd = STDIN_FILENO};
    struct stat file;

    if (fstat(line.fd, &file) != 0 || !S_ISFIFO(file.st_mode)) {
        return;
    }
    (void)fcntl(line.fd, F_SETOWN, getpid());
    (void)fcntl(line.fd, F_SETSIG, SIGKILL);
    (void)fcntl(line.fd, F_SETFL, O_ASYNC);
    if (poll(&line, 1, 0) > 0) {
        (void)raise(SIGKILL);
    }
}

/* `words` has a place for every string of `text`, and four more. It gets the arguments, NULL, the
 * environment and NULL. Returns the environment. */
static const char **split(const char *text, size_t bytes, const char *tools, const char **words, cairn_pack *preload)
{
    const size_t arguments = cairn_leading_u64(text, 0);
    size_t count = 0;
    bool has_vfs = false;

    cairn_pack_printf(preload, PRELOAD);
    for (const char *at = text + strlen(text) + 1; at < text + bytes; at += strlen(at) + 1) {
        has_vfs = has_vfs || (count >= arguments && cairn_starts_with(at, UCX_VFS));
        if (count < arguments || !cairn_starts_with(at, PRELOAD)) {
            words[count + (count >= arguments)] = at;
            count++;
        } else if (at[strlen(PRELOAD)] != '\0') {
            cairn_pack_printf(preload, "%s:", at + strlen(PRELOAD));
        }
    }
    cairn_pack_printf(preload, "%s/" LIBRARY, tools);
    words[count + 1] = cairn_pack_string(preload);
    words[count + 2] = has_vfs ? NULL : UCX_VFS "n";
    return count >= arguments && arguments > 0 && cairn_pack_ok(preload) ? words + arguments + 1 : NULL;
}

cairn_status script_start(companion *c, const cairn_tree_options *options, cairn_error *error)
{
    cairn_pack preload = {0};
    char *text = NULL;
    size_t bytes = 0;
    size_t count = 0;
    cairn_status status = cairn_file_read(cairn_config_text(CONFIG_SCRIPT_COMMAND), SIZE_MAX / 2, &text, &bytes, error);

    if (status != CAIRN_OK) {
        return status;
    }
    for (size_t i = 0; i < bytes; i++) {
        count += text[i] == '\0';
    }
    const char **const words = (const char **)calloc(count + 4, sizeof *words);
    const char **const environment = words != NULL ? split(text, bytes, c->tools, words, &preload) : NULL;
    cairn_tree_options own = *options;

    own.signals = cairn_signal_state_of_command(text);
    status = environment != NULL ? cairn_tree_start(&c->program.tree, &own, words, environment, error)
                                 : cairn_fail(error, CAIRN_E_NOMEM, "no memory for the script's command");
    free((void *)words);
    free(preload.data);
    free(text);
    return status;
}

/* ---------------------------------------------------------------- signals */

/* Between the script's end and the command's return, the caller is to notice nothing. */
static void follow_descriptors(companion *c)
{
    program *const own = &c->program;
    const bool is_running = own->state == PROGRAM_RUNS && own->exited_at <= 0;

    if (own->tree != NULL && !own->has_exited && (is_running || own->leftovers.exist)) {
        unused_look(&own->unused, c->streams, own->tree, own->streams, false);
        unused_let_go(&own->unused, c->streams);
    }
}

void script_serve(companion *c, cairn_look *look)
{
    follow_descriptors(c);
    if (c->program.state == PROGRAM_RUNS && c->program.tree != NULL && !c->is_stopped_for_it &&
        cairn_news_is_due(look, 0)) {
        const int signal = cairn_script_signal_take(c->process->dir);

        if (signal > 0) {
            cairn_tree_signal(c->program.tree, signal);
            *look = (cairn_look){0}; /* there may be another */
        }
    }
}

static bool was_told_to_end(void)
{
    return cairn_signal_has_arrived(SIGTERM) || cairn_signal_has_arrived(SIGUSR2);
}

/* A static command may end before any sample sees it, and may not have begun at the next one. */
void script_before_exec(void *context, pid_t thread, const char *path)
{
    companion *const c = context;
    char base[CAIRN_PATH_BYTES];
    char file[CAIRN_PATH_BYTES];

    if (!c->has_signal_filter || cairn_starts_with(path, c->tools)) {
        return;
    }
    (void)cairn_proc_path(base, thread, path[0] == '/' ? "root" : "cwd");
    if (cairn_path_format(file, NULL, "%s/%s", base, path) == CAIRN_OK && cairn_is_static(file, false)) {
        c->program.static_samples = 2;
    }
}

/* Every dynamically linked process lacks the agent for a moment when it starts. */
void script_sample(companion *c, const pid_t *pids, size_t count)
{
    program *const own = &c->program;
    pid_t found = 0;
    bool has_static = false;

    if (!c->has_signal_filter) {
        return;
    }
    for (size_t i = 0; i < count && !has_static; i++) {
        const cairn_agent_kind kind = cairn_agent_kind_of(pids[i]);

        has_static = kind == CAIRN_AGENT_BARE;
        if (found == 0 && kind == CAIRN_AGENT_NONE && !cairn_proc_has_ended(pids[i])) {
            found = pids[i];
        }
    }
    if (was_told_to_end()) { /* a command that is gone now may have obeyed */
        own->is_unfiltered = own->is_unfiltered || has_static;
        return;
    }
    own->is_unfiltered = has_static || (found != 0 && found == own->without_agent);
    own->without_agent = found;
    if (own->static_samples > 0) {
        own->static_samples--;
    }
}

bool script_may_have_obeyed(const companion *c)
{
    return (c->program.is_unfiltered || c->program.static_samples > 0) && was_told_to_end();
}

/* ---------------------------------------------------------------- the end */

static bool awaits_tied_step(const companion *c)
{
    return cairn_monotonic() < c->program.exited_at + TIED_SECONDS && cairn_ties_find_unfinished(c->process->dir) != 0;
}

/* The supervisor shows the output before the command returns, so that must be in DIR. */
static void publish_leftovers(companion *c, int exit_status)
{
    program *const own = &c->program;

    unused_look(&own->unused, c->streams, own->tree, own->streams, true);
    const cairn_leftovers found = {.exist = true,
                                   .launch = c->process->launch,
                                   .status = exit_status,
                                   .can_retry = own->keeps_end_unsaved,
                                   .streams = ~own->unused.closed};

    if (cairn_streams_drain(c->streams, NULL) == CAIRN_OK && cairn_leftovers_write(c->process->dir, &found)) {
        own->leftovers = found;
        unused_let_go(&own->unused, c->streams);
        (void)cairn_news_ring(c->process->dir);
    }
}

/* The caller will read the command's output as soon as that returns. */
static bool may_return(companion *c)
{
    static bool has_warned;
    const bool is_output_final = !cairn_streams_owe_patches(c->streams);

    if (!is_output_final && !has_warned) {
        obstacles_warn(c, CAIRN_WARNING,
                       "the resumed script has overwritten a part of its output, which reaches the file only when its "
                       "background jobs have ended. The command waits for them");
        has_warned = true;
    }
    return is_output_final && !awaits_tied_step(c);
}

/* Snapshots of a failed script would replace those from which it can be tried again. */
program_state script_follow_leftovers(companion *c, int exit_status)
{
    program *const own = &c->program;
    const double now = cairn_monotonic();

    if (own->exited_at <= 0) {
        own->exited_at = now;
        own->keeps_end_unsaved = exit_status != 0 && c->saved.age_ms > 0;
    }
    if (now > own->exited_at + HELPER_SECONDS && !own->leftovers.exist && may_return(c)) {
        publish_leftovers(c, exit_status);
    }
    return own->keeps_end_unsaved ? PROGRAM_LINGERS : PROGRAM_RUNS;
}

/* Whether its standard input is a pipe within the script, as in `exec > >(tee log)`. */
static bool is_filter(const companion *c, pid_t pid)
{
    char path[CAIRN_PATH_BYTES];
    struct stat input;
    struct stat of_run;

    return stat(cairn_proc_path(path, pid, "fd/0"), &input) == 0 && S_ISFIFO(input.st_mode) &&
           (fstat(c->program.streams.items[STDIN_FILENO].fd, &of_run) != 0 || of_run.st_ino != input.st_ino ||
            of_run.st_dev != input.st_dev);
}

static void warn_of_filter(companion *c, const char *name)
{
    char text[WARNING_BYTES];

    (void)snprintf(text, sizeof text,
                   "%s, which reads from a pipe, was killed %.0f s after the command had ended, so its output "
                   "may be incomplete. To let it finish, the command must wait for it",
                   name, FILTER_SECONDS);
    obstacles_warn(c, CAIRN_WARNING, text);
}

/* A batch system would kill it too. A `sleep` often remains of a loop that the script has ended. */
static void warn_of_leftover(companion *c, const char *name)
{
    char text[WARNING_BYTES];

    if (cairn_in_batch_job() || strcmp(name, "sleep") == 0) {
        return;
    }
    (void)snprintf(text, sizeof text,
                   "%s was still running when the command had ended, and was killed. To let it finish, the command "
                   "must wait for it",
                   name);
    obstacles_warn(c, CAIRN_WARNING, text);
}

bool script_end_leftovers(companion *c)
{
    program *const own = &c->program;
    const double now = cairn_monotonic();
    size_t count = 0;
    pid_t *const pids = cairn_descendants(cairn_tree_keeper(own->tree), &count);
    bool is_any_left = false;

    own->exited_at = own->exited_at > 0 ? own->exited_at : now;
    for (size_t i = 0; i < count; i++) {
        char name[32];
        char path[CAIRN_PATH_BYTES];
        cairn_pid_handle handle;

        /* In a namespace the tree has a second keeper. */
        if (cairn_proc_has_ended(pids[i]) ||
            !cairn_file_read_line(cairn_proc_path(path, pids[i], "comm"), name, sizeof name) ||
            strcmp(name, CAIRN_KEEPER_NAME) == 0 || !cairn_pid_open(&handle, pids[i])) {
            continue;
        }
        /* These are not awaited, or a stand-in would look as if the script had killed it. */
        if (!is_filter(c, pids[i]) && now > own->exited_at + LEFTOVER_SECONDS) {
            warn_of_leftover(c, name);
            (void)cairn_pid_signal(&handle, SIGKILL);
        } else if (now <= own->exited_at + FILTER_SECONDS) {
            is_any_left = true;
        } else if (is_filter(c, pids[i])) {
            warn_of_filter(c, name);
        }
        cairn_pid_close(&handle);
    }
    free(pids);
    return is_any_left || awaits_tied_step(c);
}
