/* Gives a restored tree what /proc has shown of it: ids, start times and executables. */
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/file.h"
#include "foundation/os/path.h"
#include "foundation/os/proc.h"
#include "transparent/image/bare/owner.h"
#include "transparent/image/restore/parts.h"
#include "transparent/image/standin.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#define LOWEST_NEW_ID  300 /* the kernel begins here after it has wrapped around */
#define DEFAULT_ID_MAX 32768
#define CAUSE_BYTES    128
#define SEARCHED_BYTES (16 << 20) /* of an executable */
/* With glibc 2.43, the agents of earlier releases have stored a state of the thread in place of the
 * id that glibc knows. */
#define HIGHEST_STATE 3

static bool is_in_image(const cairn_image_restore *restore, int32_t id)
{
    bool is = id == restore->image.tree->keeper;

    for (size_t i = 0; i < restore->image.thread_count; i++) {
        is |= restore->image.threads[i].stable == id;
    }
    for (size_t i = 0; restore->origin.processes != NULL && i < restore->image.process_count; i++) {
        is |= restore->origin.processes[i].group == id || restore->origin.processes[i].session == id;
    }
    return is;
}

int32_t cairn_restore_spare_id(cairn_image_restore *restore)
{
    restore->spare_id = restore->spare_id > 0 ? restore->spare_id : 1;
    while (is_in_image(restore, ++restore->spare_id)) {
    }
    return restore->spare_id;
}

/* Returns 0 if the kernel cannot give out one of the ids, or glibc knows a thread by another. Both
 * happen after restores with translation. */
static int32_t highest_id(const cairn_image_restore *restore)
{
    int32_t highest = restore->image.tree->keeper;
    bool is_possible = highest > 1;

    for (size_t i = 0; i < restore->image.thread_count; i++) {
        const cairn_image_thread *thread = &restore->image.threads[i];

        highest = thread->stable > highest ? thread->stable : highest;
        is_possible &= thread->stable > 1 && (thread->library <= HIGHEST_STATE || thread->library == thread->stable);
    }
    for (size_t i = 0; i < restore->image.process_count; i++) {
        const cairn_origin_process *process = &restore->origin.processes[i];

        highest = process->group > highest ? process->group : highest;
        highest = process->session > highest ? process->session : highest;
    }
    return is_possible && highest < CAIRN_ID_LIMIT ? highest : 0;
}

void cairn_restore_request_namespace(cairn_image_restore *restore)
{
    cairn_tree_control_namespace *request = &restore->tree->control->namespace;
    char text[16] = "";

    /* A process that has joined a container has no right to choose the ids of its threads. */
    if (restore->origin.processes == NULL || restore->options->translates_ids || restore->container_count > 0 ||
        highest_id(restore) == 0) {
        return;
    }
    (void)cairn_file_read_start("/proc/sys/kernel/pid_max", text, sizeof text);
    const double range = (double)cairn_leading_u64(text, DEFAULT_ID_MAX) - LOWEST_NEW_ID;
    request->parent_id = restore->image.tree->keeper;
    request->loader_id = cairn_restore_spare_id(restore);
    request->highest_id = highest_id(restore);
    request->first_new_id = LOWEST_NEW_ID + (int32_t)(restore->options->id_position * range);
    memcpy(request->clocks, restore->origin.tree.clocks, sizeof request->clocks);
}

/* If this fails, as for a file that has been removed, the agent answers for the link. */
void cairn_restore_executable(cairn_image_restore *restore, size_t index)
{
    const cairn_image_process *process = &restore->image.processes[index];
    cairn_batch *batch = &restore->batch;
    struct prctl_mm_map bounds = {0};

    if (!restore->tree->control->namespace.is_active) {
        return;
    }
    int executable = open(restore->origin.processes[index].executable, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (executable >= 0) {
        memcpy(&bounds, process->bounds, sizeof process->bounds);
        cairn_batch_fill(batch, cairn_restore_scratch(restore), &bounds, sizeof bounds);
        const uint64_t fd = cairn_batch_descriptor(batch, executable);
        cairn_batch_add(batch, "", (cairn_order){CAIRN_ORDER_EXECUTABLE, 0, {cairn_restore_scratch(restore), fd}});
        (void)cairn_batch_execute(batch);
    }
    cairn_close(&executable);
}

/* Searches the first `limit` bytes of an executable. */
static bool has_text(const char *executable, const char *text, uint64_t limit)
{
    const size_t length = strlen(text);
    char piece[1 << 16];
    int fd = open(executable, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    ssize_t bytes = sizeof piece;
    bool is_found = false;

    for (uint64_t at = 0; at < limit && bytes == sizeof piece && !is_found; at += sizeof piece - length) {
        bytes = cairn_pread_all(fd, piece, sizeof piece, at);
        is_found = bytes > 0 && memmem(piece, (size_t)bytes, text, length) != NULL;
    }
    cairn_close(&fd);
    return is_found;
}

/* Programs in Rust, such as Ubuntu's coreutils, make raw system calls through this crate. */
static bool has_rustix(const char *executable)
{
    return has_text(executable, "rustix", SEARCHED_BYTES);
}

/* Whether a process is likely to bypass the shared C library. Go is known by its handler for SIGURG,
 * which Cairn's stand-in has too. */
static bool is_raw_caller(const cairn_image_restore *restore, size_t index)
{
    const char *const executable = restore->origin.processes[index].executable;

    return index == cairn_bare_find(&restore->image) ||
           (strcmp(cairn_path_base(executable), CAIRN_STANDIN_NAME) != 0 &&
            (cairn_proc_catches(restore->processes[index].pid, SIGURG) || has_rustix(executable)));
}

/* The name of the first such program, or NULL. */
static const char *find_raw_caller(const cairn_image_restore *restore)
{
    for (size_t i = 0; i < restore->image.process_count; i++) {
        if (is_raw_caller(restore, i)) {
            return cairn_path_base(restore->origin.processes[i].executable);
        }
    }
    return NULL;
}

static bool has_own_clocks(pid_t pid)
{
    char path[CAIRN_PATH_BYTES];
    struct stat own;
    struct stat other;

    return stat(cairn_proc_path(path, getpid(), "ns/time"), &own) == 0 &&
           (stat(cairn_proc_path(path, pid, "ns/time"), &other) != 0 || own.st_ino != other.st_ino);
}

/* Many systems allow no namespaces, so only a program that may notice is told. */
static void warn_of_clocks(const cairn_image_restore *restore)
{
    const char *const program = find_raw_caller(restore);

    if (program != NULL) {
        cairn_restore_warn(
            restore,
            "no time namespace can be made. %.64s may read clocks without the C library, and then sees them jump",
            program);
    }
}

static const char *explain_translation(const cairn_image_restore *restore, char text[static CAUSE_BYTES])
{
    const cairn_tree_control_namespace *request = &restore->tree->control->namespace;

    if (request->parent_id == 0) {
        return restore->container_count > 0 ? "it has a container" : "an earlier resume has translated them";
    }
    (void)snprintf(text, CAUSE_BYTES, "cannot %.*s: %s", (int)sizeof request->step, request->step,
                   strerror(request->error));
    return text;
}

static cairn_status refuse_bare(const cairn_image_restore *restore, const char *cause, cairn_error *error)
{
    const cairn_origin_process *const all = restore->origin.processes;

    return cairn_fail(error, CAIRN_E_MISMATCH,
                      "%.64s is statically linked, and cannot get its process ids and clocks back (%s); resume it "
                      "on a host that allows PID and time namespaces",
                      all != NULL ? cairn_path_base(all[cairn_bare_find(&restore->image)].executable) : "the program",
                      cause);
}

cairn_status cairn_restore_check_bare(const cairn_image_restore *restore, cairn_error *error)
{
    if (cairn_bare_find(&restore->image) == CAIRN_IMAGE_NONE) {
        return CAIRN_OK;
    }
    const char *const lack = cairn_bare_lacks_namespaces(restore->options->translates_ids);

    return lack != NULL ? refuse_bare(restore, lack, error) : CAIRN_OK;
}

void cairn_restore_confirm_bare(cairn_image_restore *restore)
{
    cairn_batch *const batch = &restore->batch;
    char text[CAUSE_BYTES];

    if (batch->status != CAIRN_OK || cairn_bare_find(&restore->image) == CAIRN_IMAGE_NONE) {
        return;
    }
    if (!restore->tree->control->namespace.is_active) {
        batch->status = refuse_bare(restore, explain_translation(restore, text), batch->error);
    } else if (!has_own_clocks(restore->processes[0].pid)) {
        batch->status = refuse_bare(restore, "cannot create a time namespace", batch->error);
    }
}

static size_t count_children(const cairn_image_restore *restore, size_t index)
{
    size_t count = 0;

    for (size_t i = 0; i < restore->image.process_count; i++) {
        count += restore->image.processes[i].parent == index;
    }
    return count;
}

static size_t count_pidfds(pid_t pid)
{
    char path[CAIRN_PATH_BYTES];
    size_t count = 0;

    CAIRN_DIR_EACH(entry, cairn_proc_path(path, pid, "fd")) {
        char target[32] = "";

        (void)!readlink(cairn_proc_path(path, pid, "fd/%s", entry.name), target, sizeof target - 1);
        count += strcmp(target, "anon_inode:[pidfd]") == 0;
    }
    return count;
}

/* Go waits for a child by a raw system call: with its id, or since Go 1.23 with a pidfd. */
static bool would_lose_child(const cairn_image_restore *restore, size_t index)
{
    const pid_t pid = restore->processes[index].pid;

    return cairn_proc_catches(pid, SIGURG) && count_children(restore, index) > count_pidfds(pid) &&
           has_text(restore->origin.processes[index].executable, "runtime.goexit", UINT64_MAX);
}

cairn_status cairn_restore_check_parents(const cairn_image_restore *restore, cairn_error *error)
{
    char text[CAUSE_BYTES];

    if (restore->origin.processes == NULL || restore->tree->control->namespace.is_active ||
        restore->options->is_forced) {
        return CAIRN_OK;
    }
    for (size_t i = 0; i < restore->image.process_count; i++) {
        if (would_lose_child(restore, i)) {
            return cairn_fail(error, CAIRN_E_MISMATCH,
                              "%.64s is written in Go, and would not find its child without its old process ids (%s). "
                              "Resume it where it gets a PID namespace, or add --force",
                              cairn_path_base(restore->origin.processes[i].executable),
                              restore->options->translates_ids ? "CAIRN_PID_NAMESPACE is 0"
                                                               : explain_translation(restore, text));
        }
    }
    return CAIRN_OK;
}

/* Each is named as ps does, since all of Rust's coreutils may be one executable. */
static void list_raw_callers(const cairn_image_restore *restore, char *names, size_t capacity)
{
    char path[CAIRN_PATH_BYTES];
    char name[32];

    for (size_t i = 0; i < restore->image.process_count; i++) {
        if (cairn_file_read_line(cairn_proc_path(path, restore->processes[i].pid, "comm"), name, sizeof name) &&
            strstr(names, name) == NULL && is_raw_caller(restore, i)) {
            (void)cairn_text_append(names, capacity, "%s%s", names[0] != '\0' ? " and " : "", name);
        }
    }
}

static void warn_of_translation(const cairn_image_restore *restore)
{
    char text[CAUSE_BYTES];
    const char *const cause = explain_translation(restore, text);
    char names[128] = "";

    CAIRN_DEBUG(DEBUG_RESTORE, "process ids are translated: %s", cause);
    list_raw_callers(restore, names, sizeof names);
    if (names[0] != '\0') {
        cairn_restore_warn(restore,
                           "the program's old process ids are emulated (%s). %s may make system calls without the C "
                           "library, which see new ids and this host's clocks",
                           cause, names);
    }
}

static size_t count_living(const cairn_image_restore *restore)
{
    size_t count = 0;

    for (size_t i = 0; i < restore->image.process_count; i++) {
        count += restore->origin.processes[i].executable[0] != '\0';
    }
    return count;
}

/* No namespace shifts the time of day, so only the agent's wrappers can. */
static void warn_of_true_time(const cairn_image_restore *restore)
{
    if (restore->options->clock_gaps.count == 0) {
        return;
    }
    if (restore->origin.processes == NULL || restore->tree->control->clock_followers < count_living(restore)) {
        cairn_restore_warn(restore, "--pause-clock does not reach the processes that an earlier release of Cairn has "
                                    "started, so they see the time of day jump");
        return;
    }
    const char *const program = find_raw_caller(restore);

    if (program != NULL) {
        cairn_restore_warn(restore,
                           "--pause-clock may not reach %.64s: a program that reads the time of day without the "
                           "shared C library sees it jump",
                           program);
    }
}

void cairn_restore_identities(cairn_image_restore *restore)
{
    cairn_tree_control *control = restore->tree->control;
    const int64_t now = cairn_tree_clock(CAIRN_TREE_BOOTTIME) + control->namespace.clock_shifts[CAIRN_TREE_BOOTTIME];

    warn_of_true_time(restore);
    if (restore->origin.processes == NULL) {
        for (size_t i = 0; i < restore->image.process_count; i++) {
            control->sent[restore->processes[i].inner_id] |= CAIRN_SENT_IS_WATCHED; /* old agents do not say */
        }
        return;
    }
    for (size_t i = 0; i < restore->image.process_count; i++) {
        control->births.items[i].stable = restore->image.threads[restore->processes[i].first_thread].stable;
        control->births.items[i].ticks = restore->origin.processes[i].started;
    }
    control->births.count = (uint32_t)restore->image.process_count;
    control->births.restored_at = (uint64_t)now / CAIRN_NS_PER_TICK;
    control->session = restore->origin.tree.session;
    if (control->namespace.is_active) {
        control->id_count = 0;
        if (!has_own_clocks(restore->processes[0].pid)) {
            warn_of_clocks(restore);
        }
    } else if (!restore->options->translates_ids) {
        warn_of_translation(restore);
    }
}
