/* The start and the end of a tree. */
#include "foundation/base/fail.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/child.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "foundation/os/host/descendants.h"
#include "foundation/os/host/features.h"
#include "foundation/os/path.h"
#include "foundation/os/pid_handle.h"
#include "foundation/os/proc.h"
#include "transparent/image/container/service.h"
#include "transparent/image/ipc/ipc.h"
#include "transparent/image/raw_kills.h"
#include "transparent/image/terminal.h"
#include "transparent/image/tree_parts.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/futex.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#define PRELOAD "LD_PRELOAD="

bool cairn_tree_is_supported(void)
{
    return cairn_feature_exists(CAIRN_FEATURE_RESTORE);
}

static void publish_journal(cairn_tree_control *control, const cairn_tree_options *options)
{
    const char *const directory = options->journal;
    const char *const of_run = options->run_journal != NULL ? options->run_journal : directory;
    char path[CAIRN_PATH_BYTES];
    struct stat origin;

    /* The links of a job script's journals may be as old as the whole run. */
    if (directory != NULL &&
        (lstat(cairn_path_join(path, of_run, "../../../steps/claims/workdir"), &origin) == 0 ||
         stat(cairn_path_join(path, directory, "origin"), &origin) == 0) &&
        cairn_path_absolute(path, directory, NULL) == CAIRN_OK) {
        (void)snprintf(control->kept_links.directory, sizeof control->kept_links.directory, "%s", path);
        control->kept_links.device = origin.st_dev;
        control->kept_links.since = origin.st_mtim.tv_sec;
    }
}

static void publish_renewals(cairn_tree_control *control, const char *const *pairs)
{
    char *end = control->renewals;

    for (; pairs != NULL && pairs[0] != NULL; pairs += 2) {
        if (strlen(pairs[0]) + strlen(pairs[1]) + 2 < sizeof control->renewals - (size_t)(end - control->renewals)) {
            end = stpcpy(stpcpy(end, pairs[0]) + 1, pairs[1]) + 1;
        }
    }
}

static void publish_gates(cairn_tree_control *control, const cairn_tree_options *options)
{
    for (unsigned i = 0; i < CAIRN_OUTPUT_GATES; i++) {
        cairn_output_gate *const gate = &control->output_gates[i];
        const char *const path = options->output_progress[i];
        struct stat file;

        if (fstat(cairn_tree_find_external(options->externals, STDOUT_FILENO + i), &file) == 0 &&
            S_ISREG(file.st_mode)) {
            gate->device = file.st_dev;
            gate->inode = file.st_ino;
            (void)snprintf(gate->progress_path, sizeof gate->progress_path, "%s", path != NULL ? path : "");
        }
    }
}

cairn_status cairn_tree_create(cairn_tree **out, const cairn_tree_options *options, cairn_error *error)
{
    struct rlimit limit;

    /* ftruncate would raise SIGXFSZ. */
    if (getrlimit(RLIMIT_FSIZE, &limit) == 0 && limit.rlim_cur < sizeof(cairn_tree_control)) {
        (void)cairn_fail(error, CAIRN_E_INVALID,
                         "the memory that controls the program needs a limit on file sizes (ulimit -f) of at least "
                         "%zu KiB",
                         (sizeof(cairn_tree_control) + 1023) / 1024);
        return CAIRN_E_INVALID;
    }
    cairn_tree *tree = calloc(1, sizeof *tree);
    void *control = MAP_FAILED;

    if (tree == NULL) {
        (void)cairn_fail(error, CAIRN_E_NOMEM, "no memory for a process tree");
        return CAIRN_E_NOMEM;
    }
    tree->socket = -1;
    tree->translates_ids = options->translates_ids;
    tree->is_held = options->is_held;
    tree->control_fd = memfd_create(CAIRN_CONTROL_NAME, MFD_CLOEXEC);
    if (tree->control_fd >= 0 && ftruncate(tree->control_fd, sizeof(cairn_tree_control)) == 0 &&
        (tree->files_directory = strdup(options->files)) != NULL) {
        control = mmap(NULL, sizeof(cairn_tree_control), PROT_READ | PROT_WRITE, MAP_SHARED, tree->control_fd, 0);
    }
    if (control == MAP_FAILED) {
        (void)cairn_fail_errno(error, errno, CAIRN_CONTROL_NAME, "cannot create shared memory");
        cairn_tree_free(tree);
        return CAIRN_E_NOMEM;
    }
    tree->control = control;
    cairn_raw_kills_record_in(tree->control);
    tree->control->version = CAIRN_CONTROL_VERSION;
    tree->control->owner = getpid();
    tree->control->has_signal_filter = options->has_signal_filter;
    (void)snprintf(tree->control->tools, sizeof tree->control->tools, "%s", options->tools);
    (void)snprintf(tree->control->script.dir, sizeof tree->control->script.dir, "%s",
                   options->script_dir != NULL ? options->script_dir : "");
    (void)snprintf(tree->control->native_gap, sizeof tree->control->native_gap, "%s",
                   options->native_gap != NULL ? options->native_gap : "");
    (void)snprintf(tree->control->detour, sizeof tree->control->detour, "%s",
                   options->detour != NULL ? options->detour : "");
    tree->control->commands_keep_mpi = options->commands_keep_mpi;
    tree->control->clock_gaps = options->clock_gaps;
    tree->control->notes_reads = options->notes_reads;
    tree->control->outlives_program = options->outlives_program;
    tree->control->is_program_gone = options->gone_status != NULL;
    tree->control->wait_status = options->gone_status != NULL ? *options->gone_status : 0;
    tree->control->pauses.offered = options->script_dir != NULL ? CAIRN_PAUSE_BEFORE_OBSTACLE : 0;
    tree->control->script.is_step = options->is_step;
    for (size_t i = 0; i < options->externals.count && tree->control->external_count < CAIRN_CONTROL_EXTERNALS; i++) {
        if (options->externals.items[i].id < CAIRN_FURTHER_EXTERNAL) {
            tree->control->externals[tree->control->external_count].id = options->externals.items[i].id;
            tree->control->externals[tree->control->external_count++].fd = options->externals.items[i].fd;
        }
    }
    publish_journal(tree->control, options);
    publish_gates(tree->control, options);
    publish_renewals(tree->control, options->renewals);
    for (size_t i = 0; i < options->renumbered.count && i < CAIRN_RENUMBERED_MAX; i++) {
        tree->control->renumbered[tree->control->renumbered_count++] = options->renumbered.items[i];
    }
    cairn_ipc_begin(tree->control, options->system_v, cairn_place());
    tree->containers = options->starts_containers ? cairn_container_service_start(tree, options) : NULL;
    *out = tree;
    return CAIRN_OK;
}

/* The keeper gets the command in a file: its own environment would preload the program's libraries,
 * and its arguments can be read by all users. Returns -1 with errno set. */
static int write_command(const char *const *argv, const char *const *environment, cairn_signal_state signals)
{
    cairn_pack pack = {0};
    size_t count = 0;

    while (argv[count] != NULL) {
        count++;
    }
    cairn_pack_command_head(&pack, count, signals);
    for (; *argv != NULL; argv++) {
        cairn_pack_bytes(&pack, *argv, strlen(*argv) + 1);
    }
    for (; *environment != NULL; environment++) {
        cairn_pack_bytes(&pack, *environment, strlen(*environment) + 1);
    }
    int fd = cairn_pack_ok(&pack) ? memfd_create("cairn-command", MFD_CLOEXEC) : -1;
    if (fd >= 0 && (!cairn_write_all(fd, pack.data, pack.bytes) || lseek(fd, 0, SEEK_SET) != 0)) {
        cairn_close(&fd);
    }
    free(pack.data);
    return fd;
}

/* In the background of the owner's terminal, a program that reads it would be suspended for good. */
static bool owner_has_terminal(void)
{
    int fd = open("/dev/tty", O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    const bool has_one = fd >= 0;

    cairn_close(&fd);
    return has_one;
}

/* Fills `fds` with the keeper's further descriptors, and returns their count. The keeper's argument,
 * `places`, has a pair "NUMBER=FD," for each of them, and for each closed standard stream. */
static size_t place_further(cairn_tree_externals externals, cairn_child_fd *fds, cairn_pack *places)
{
    size_t count = 0;

    for (size_t i = 0; i < externals.count; i++) {
        const cairn_tree_external *const external = &externals.items[i];

        if (external->fd == CAIRN_CHILD_CLOSED) {
            cairn_pack_printf(places, "%u=%d,", (uint32_t)external->id, CAIRN_CHILD_CLOSED);
        } else if (external->id >= CAIRN_FURTHER_EXTERNAL) {
            fds[count] = (cairn_child_fd){CAIRN_KEEPER_FURTHER + (int)count, external->fd};
            cairn_pack_printf(places, "%u=%d,", (uint32_t)external->id, fds[count++].child);
        }
    }
    return count;
}

cairn_status cairn_tree_launch(cairn_tree *tree, const cairn_tree_options *options, const char *const *argv,
                               const char *const *environment, const int streams[3], cairn_error *error)
{
    char keeper[CAIRN_PATH_BYTES];
    const int terminal = cairn_tree_find_external(options->externals, CAIRN_TERMINAL_EXTERNAL);
    const bool is_restore = tree->control->program != 0;
    cairn_child_fd *const further = calloc(options->externals.count + 1, sizeof *further);
    cairn_pack places = {.failed = further == NULL};
    const size_t further_count =
        further == NULL || is_restore ? 0 : place_further(options->externals, further, &places);
    int command = cairn_pack_string(&places) != NULL ? write_command(argv, environment, options->signals) : -1;
    int ends[2] = {-1, -1};
    cairn_status status = CAIRN_OK;
    char byte = 0;
    sigset_t all;

    (void)sigfillset(&all); /* a batch system may signal the keeper before its first instruction */
    if (command < 0 || socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0) {
        status = cairn_fail_errno(error, errno, argv[0], "cannot be started");
    } else {
        /* In a group of its own the keeper outlives a signal to the owner's group, or to the
         * program's. Until it runs, the child dies with the owner: before_exec may wait for the
         * owner, and would keep all its descriptors and locks. */
        const cairn_child child = {.argv = CAIRN_ARGV(cairn_path_join(keeper, options->tools, CAIRN_KEEPER_NAME),
                                                      places.bytes > 0 ? (const char *)places.data : NULL),
                                   .env = CAIRN_ARGV("*"),
                                   .fds = {{STDIN_FILENO, streams[0]},
                                           {STDOUT_FILENO, streams[1]},
                                           {STDERR_FILENO, streams[2]},
                                           {CAIRN_KEEPER_SOCKET, ends[1]},
                                           {CAIRN_KEEPER_CONTROL, tree->control_fd},
                                           {CAIRN_KEEPER_COMMAND, command},
                                           {CAIRN_KEEPER_TERMINAL, terminal}},
                                   .more_fds = further,
                                   .more_count = further_count,
                                   .close_others = true,
                                   .new_group = true,
                                   .new_session = terminal >= 0 || owner_has_terminal(),
                                   .blocked = &all,
                                   .death_signal = SIGKILL,
                                   .before_exec = options->before_exec,
                                   .context = options->context};
        status = cairn_child_start(&child, &tree->keeper, error);
    }
    tree->socket = ends[0];
    cairn_close(&ends[1]);
    cairn_close(&command);
    free(further);
    free(places.data);
    if (status == CAIRN_OK && cairn_read_all(tree->socket, &byte, 1) != 1) {
        return cairn_fail(error, CAIRN_E_PEER, "%s: ended before it started %s", keeper, argv[0]);
    }
    if (status == CAIRN_OK && tree->control->start_error != 0) {
        return cairn_fail_errno(error, tree->control->start_error, argv[0], "cannot be started");
    }
    return status;
}

int cairn_tree_find_external(cairn_tree_externals externals, uint64_t id)
{
    for (size_t i = 0; i < externals.count; i++) {
        if (externals.items[i].id == id) {
            return externals.items[i].fd;
        }
    }
    return -1;
}

/* Returns an array to free, whose first string is in `preload`, or NULL. */
static const char **add_agent(const char *const *environment, const char *agent, cairn_pack *preload)
{
    size_t count = 0;

    while (environment[count] != NULL) {
        count++;
    }
    const char **result = (const char **)calloc(count + 2, sizeof *result);
    cairn_pack_printf(preload, PRELOAD);
    for (size_t i = 0, kept = 1; result != NULL && i < count; i++) {
        if (!cairn_starts_with(environment[i], PRELOAD)) {
            result[kept++] = environment[i];
        } else if (environment[i][strlen(PRELOAD)] != '\0') {
            cairn_pack_printf(preload, "%s:", environment[i] + strlen(PRELOAD));
        }
    }
    cairn_pack_printf(preload, "%s", agent); /* last, because a sanitizer's library must be first */
    if (result != NULL && (result[0] = cairn_pack_string(preload)) == NULL) {
        free((void *)result);
        return NULL;
    }
    return result;
}

cairn_status cairn_tree_start(cairn_tree **out, const cairn_tree_options *options, const char *const *argv,
                              const char *const *environment, cairn_error *error)
{
    char agent[CAIRN_PATH_BYTES];
    cairn_pack preload = {0};
    cairn_tree *tree = NULL;
    int streams[3];

    if (cairn_path_absolute(agent, cairn_path_join(agent, options->tools, CAIRN_AGENT_NAME), NULL) != CAIRN_OK ||
        access(agent, R_OK) != 0) {
        return cairn_fail_errno(error, errno, agent, "cannot be preloaded");
    }
    if (strpbrk(agent, ": ") != NULL) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s: cannot be preloaded: its path has a space or a colon", agent);
    }
    for (unsigned i = 0; i < 3; i++) {
        const int fd = cairn_tree_find_external(options->externals, i);

        streams[i] = fd >= 0 ? fd : CAIRN_CHILD_NULL;
    }
    const char **with_agent = add_agent(environment, agent, &preload);
    cairn_status status = CAIRN_E_NOMEM;
    if (with_agent == NULL) {
        (void)cairn_fail(error, status, "no memory for the environment of %s", argv[0]);
    } else if ((status = cairn_tree_create(&tree, options, error)) == CAIRN_OK) {
        tree->control->can_accept_deaths = true;
        status = cairn_tree_launch(tree, options, argv, with_agent, streams, error);
    }
    free((void *)with_agent);
    free(preload.data);
    if (status != CAIRN_OK) {
        cairn_tree_free(tree);
        return status;
    }
    tree->program = tree->control->program;
    tree->parent = tree->keeper;
    tree->control->session = tree->control->real_session;
    *out = tree;
    return CAIRN_OK;
}

void cairn_tree_wake(cairn_tree *tree)
{
    tree->control->to_threads++;
    (void)syscall(SYS_futex, &tree->control->to_threads, FUTEX_WAKE, INT32_MAX, NULL, NULL, 0);
}

void cairn_tree_await(cairn_tree *tree, uint32_t seen)
{
    (void)syscall(SYS_futex, &tree->control->to_owner, FUTEX_WAIT, seen, &(struct timespec){.tv_nsec = 2000000}, NULL,
                  0);
}

void cairn_tree_forget(cairn_tree *tree)
{
    cairn_tree_revoke_image(tree);
    for (size_t i = 0; i < tree->process_count; i++) {
        cairn_close(&tree->processes[i].memory);
        free(tree->processes[i].executable);
    }
    tree->process_count = 0;
    tree->thread_count = 0;
}

void cairn_tree_resume(cairn_tree *tree)
{
    cairn_tree_forget(tree);
    tree->control->round++;
    cairn_tree_wake(tree);
    tree->state = CAIRN_TREE_RUNNING;
}

cairn_status cairn_tree_fail(cairn_error *error, cairn_status status, pid_t pid, const char *format, ...)
{
    char *name = cairn_proc_read(pid, "comm", NULL);
    cairn_pack text = {0};
    va_list arguments;

    va_start(arguments, format);
    cairn_pack_vprintf(&text, format, arguments);
    va_end(arguments);
    const char *rest = cairn_pack_string(&text);
    (void)cairn_fail(error, status, "%.*s (process %d) %s", name != NULL ? (int)strcspn(name, "\n") : 1,
                     name != NULL ? name : "?", (int)pid, rest != NULL ? rest : cairn_status_text(status));
    free(text.data);
    free(name);
    return status;
}

cairn_reads *cairn_tree_reads(cairn_tree *tree)
{
    return &tree->control->reads;
}

const cairn_connects *cairn_tree_connects(const cairn_tree *tree)
{
    return &tree->control->connects;
}

cairn_pauses *cairn_tree_pauses(cairn_tree *tree)
{
    return &tree->control->pauses;
}

int cairn_tree_descriptor(const cairn_tree *tree)
{
    return tree->socket;
}

/* Empties the socket, but leaves it readable for good once the program has ended. */
static void read_notices(cairn_tree *tree)
{
    char bytes[64];
    ssize_t got = 1;

    while (!tree->control->has_ended && !tree->is_keeper_lost && got > 0) {
        got = recv(tree->socket, bytes, sizeof bytes, MSG_DONTWAIT);
        tree->is_keeper_lost = got == 0 || (got < 0 && errno != EAGAIN && errno != EINTR);
        if (tree->is_keeper_lost && cairn_tree_pid(tree) > 0 && !tree->control->namespace.is_active) {
            (void)kill(-tree->program, SIGKILL);
        }
    }
    if (tree->control->has_ended) {
        (void)shutdown(tree->socket, SHUT_RD);
    }
}

bool cairn_tree_has_ended(cairn_tree *tree, int *wait_status)
{
    read_notices(tree);
    if (!tree->control->has_ended && !tree->is_keeper_lost) {
        return false;
    }
    *wait_status = tree->control->has_ended ? tree->control->wait_status : SIGKILL;
    return true;
}

bool cairn_tree_is_program_gone(const cairn_tree *tree, int *wait_status)
{
    if (!tree->control->is_program_gone || tree->is_keeper_lost) {
        return false;
    }
    *wait_status = tree->control->wait_status;
    return true;
}

bool cairn_tree_take_death(cairn_tree *tree, cairn_tree_death *death)
{
    const cairn_tree_control_ring *deaths = &tree->control->deaths;

    read_notices(tree);
    const uint32_t count = deaths->count;
    if (count - tree->deaths_taken > CAIRN_CONTROL_RING) {
        tree->deaths_taken = count - CAIRN_CONTROL_RING;
    }
    const uint32_t event = deaths->events[tree->deaths_taken % CAIRN_CONTROL_RING];
    if (tree->deaths_taken == count || event == 0) { /* 0: it is being written, and a notice follows */
        return false;
    }
    tree->deaths_taken++;
    *death = (cairn_tree_death){.pid = cairn_id_stable(tree->control, (pid_t)(event % CAIRN_ID_LIMIT)),
                                .signal = (int)(event / CAIRN_ID_LIMIT),
                                .is_by_cut = event / CAIRN_ID_LIMIT == CAIRN_CUT_SIGNAL};
    return true;
}

bool cairn_tree_accept_death(cairn_tree *tree)
{
    cairn_tree_control *const control = tree->control;
    const uint32_t index = (tree->deaths_taken - 1) % CAIRN_CONTROL_RING;
    const uint32_t event = control->deaths.events[index];

    if (!control->can_accept_deaths) {
        return false;
    }
    control->sent[event % CAIRN_ID_LIMIT] |= cairn_sent_bit((int)(event / CAIRN_ID_LIMIT));
    control->deaths.events[index] = 0;
    return true;
}

static void signal_others(const cairn_tree *tree, int signal, union sigval value)
{
    size_t count = 0;

    cairn_ring_add(&tree->control->sent_to_groups, tree->control->program, signal);
    pid_t *const pids = cairn_descendants(tree->keeper, &count);

    for (size_t i = 0; i < count; i++) {
        if (pids[i] != tree->program && getpgid(pids[i]) == tree->program) {
            (void)sigqueue(pids[i], signal, value);
        }
    }
    free(pids);
}

/* The signal filter lets a queued signal pass. */
void cairn_tree_pass_signal(const cairn_tree *tree, int signal, int value, bool to_others)
{
    const union sigval queued = {.sival_int = value};

    if (to_others) {
        signal_others(tree, signal, queued);
    } else if (!tree->control->is_program_gone) {
        tree->control->sent[tree->control->program] |= cairn_sent_bit(signal);
        (void)sigqueue(tree->program, signal, queued);
    }
}

void cairn_tree_signal(cairn_tree *tree, int signal)
{
    cairn_tree_pass_signal(tree, signal, 0, false);
}

bool cairn_tree_has_sent(const cairn_tree *tree, int signal)
{
    return (tree->control->sent[tree->control->program] & cairn_sent_bit(signal)) != 0;
}

cairn_output_gate *cairn_tree_output_gate(const cairn_tree *tree, unsigned index)
{
    return &tree->control->output_gates[index];
}

bool cairn_tree_has_met_time_limit(const cairn_tree *tree)
{
    return tree->control->has_met_time_limit;
}

bool cairn_tree_has_library_failed(const cairn_tree *tree)
{
    return tree->control->has_library_failed;
}

const char *cairn_tree_refusal(const cairn_tree *tree)
{
    return tree->control->refusal.is_complete ? tree->control->refusal.text : NULL;
}

int cairn_tree_refusal_status(const cairn_tree *tree)
{
    return tree->control->refusal_status != 0 ? tree->control->refusal_status : CAIRN_EXIT_USAGE;
}

bool cairn_tree_needs_own_mpi(const cairn_tree *tree)
{
    return tree->control->needs_own_mpi;
}

bool cairn_tree_take_lone_front(cairn_tree *tree)
{
    return atomic_exchange(&tree->control->has_lone_front, false) != 0;
}

bool cairn_tree_has_wrong_form(const cairn_tree *tree)
{
    return tree->control->has_wrong_form;
}

pid_t cairn_tree_pid(const cairn_tree *tree)
{
    return tree->control->is_program_gone ? 0 : tree->program;
}

pid_t cairn_tree_keeper(const cairn_tree *tree)
{
    return tree->keeper;
}

bool cairn_tree_read_stat(pid_t id, cairn_tree_stat *stat)
{
    char *text = cairn_proc_read(id, "stat", NULL);
    const char *at = text != NULL ? strrchr(text, ')') : NULL;
    bool ok = at != NULL && cairn_take_text(&at, ") ") && *at != '\0';

    stat->state = ok ? *at++ : '?';
    for (size_t i = CAIRN_STAT_PARENT; ok && i < CAIRN_STAT_FIELDS; i++) {
        at += strspn(at, " -");
        ok = cairn_take_u64(&at, &stat->fields[i]);
    }
    free(text);
    return ok;
}

cairn_tree_files *cairn_tree_take_files(cairn_tree *tree)
{
    cairn_tree_files *files = tree->files;

    tree->files = NULL;
    return files;
}

bool cairn_tree_holds_locks(const cairn_tree *tree)
{
    return tree->holds_locks;
}

/* Without its keeper, the processes of a tree are those that have its control block mapped, and the
 * others of their groups, which may be about to map it or have no agent. */
static void kill_strays(const cairn_tree *tree)
{
    const cairn_inode control = cairn_inode_of(tree->control_fd);

    for (bool has_found = true; has_found;) {
        has_found = false;
        CAIRN_PROC_EACH(pid) {
            cairn_pid_handle handle;

            if (pid != getpid() && cairn_pid_open(&handle, pid)) {
                const pid_t group = cairn_maps_shares(pid, control) ? getpgid(pid) : 0;

                if (group > 1 && group != getpgrp() && !cairn_pid_has_ended(&handle)) {
                    has_found |= kill(-group, SIGKILL) == 0;
                }
                cairn_pid_close(&handle);
            }
        }
    }
}

void cairn_tree_signal_all(cairn_tree *tree, int signal)
{
    size_t count = 0;

    cairn_ring_add(&tree->control->sent_to_groups, 0, signal);
    pid_t *const pids = cairn_descendants(cairn_tree_keeper(tree), &count);
    for (size_t i = 0; i < count; i++) {
        char path[CAIRN_PATH_BYTES];
        char name[32];

        if (cairn_file_read_line(cairn_proc_path(path, pids[i], "comm"), name, sizeof name) &&
            strcmp(name, CAIRN_KEEPER_NAME) != 0) {
            (void)sigqueue(pids[i], signal, (union sigval){0});
        }
    }
    free(pids);
}

void cairn_tree_free(cairn_tree *tree)
{
    if (tree == NULL) {
        return;
    }
    cairn_tree_forget(tree);
    if (tree->keeper > 0) {
        read_notices(tree);
        (void)shutdown(tree->socket, SHUT_WR);
        (void)kill(tree->keeper, SIGCONT);
        if (cairn_child_wait(tree->keeper) > 128) {
            kill_strays(tree);
        }
    }
    cairn_container_service_stop(tree->containers);
    cairn_close(&tree->socket);
    cairn_close(&tree->control_fd);
    if (tree->control != NULL) {
        cairn_ipc_remove(tree->control);
        cairn_raw_kills_record_in(NULL);
        (void)munmap(tree->control, sizeof *tree->control);
    }
    if (tree->files != NULL) {
        cairn_tree_files_free(tree->files);
    }
    free(tree->unnamed);
    free(tree->unshared);
    free(tree->processes);
    free(tree->threads);
    free(tree->files_directory);
    free(tree->first_cpu.data);
    free(tree);
}
