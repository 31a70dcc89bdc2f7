#include "command/supervisor/restart/move.h"

#include "command/start/facts.h"
#include "command/supervisor/companion.h"
#include "command/supervisor/restart/origin.h"
#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/os/child.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "foundation/os/time.h"
#include "foundation/rundir/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

/* ---------------------------------------------------------------- where the run is */

void cairn_move_recall(cairn_workdir *last, const cairn_invocation *invocation)
{
    (void)cairn_path_format(last->place, NULL, "%s", invocation->workdir);
    (void)cairn_path_format(last->dir, NULL, "%s", invocation->dir);
    cairn_strings_add(&last->names, "%s", last->place);
}

/* Whether the path leads to the very directory, under whatever name. */
static bool is_original(const cairn_workdir *last, const char *path)
{
    return last->id.inode != 0 && cairn_directory_id_equal(last->id, cairn_directory_id_of(path));
}

static void find_beside(const cairn_workdir *last, const char *dir, char beside[CAIRN_PATH_BYTES])
{
    const char *const inner = cairn_path_is_within(last->dir, last->place) ? last->dir + strlen(last->place) : NULL;
    const size_t length = inner != NULL && strlen(dir) > strlen(inner) ? strlen(dir) - strlen(inner) : 0;

    (void)cairn_path_format(beside, NULL, "%.*s", length > 0 && strcmp(dir + length, inner) == 0 ? (int)length : 0,
                            dir);
}

/* For a DIR that has stayed while the working directory was renamed. */
static bool find_renamed(const cairn_workdir *last, char place[CAIRN_PATH_BYTES])
{
    char parent[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];

    if (is_original(last, ".")) {
        return realpath(".", place) != NULL;
    }
    CAIRN_DIR_EACH(entry, cairn_path_parent(parent, last->place)) {
        if (is_original(last, cairn_path_join(path, parent, entry.name))) {
            return realpath(path, place) != NULL;
        }
    }
    return false;
}

bool cairn_move_follow(const cairn_workdir *last, const char *dir, char place[CAIRN_PATH_BYTES],
                       char beside[CAIRN_PATH_BYTES])
{
    find_beside(last, dir, beside);
    (void)cairn_workdir_resolve(place, last->place);
    if (beside[0] != '\0' && (strcmp(beside, place) == 0 || is_original(last, beside) ||
                              cairn_is_same_directory(beside, ".") || access(place, F_OK) != 0)) {
        (void)cairn_path_format(place, NULL, "%s", beside);
        return true;
    }
    if (last->id.inode != 0 && !is_original(last, place) && find_renamed(last, place)) {
        return true;
    }
    return !cairn_path_is_within(last->dir, last->place) || cairn_is_same_directory(dir, last->dir) ||
           cairn_is_same_directory(".", place) || (beside[0] == '\0' && cairn_path_is_within(dir, place));
}

/* ---------------------------------------------------------------- the record */

/* Makes a name the last one. */
static void add_name(cairn_strings *names, const char *name)
{
    cairn_strings kept = {.has_failed = names->has_failed};

    for (size_t i = 0; i < names->count; i++) {
        if (strcmp(names->items[i], name) != 0) {
            cairn_strings_add(&kept, "%s", names->items[i]);
        }
    }
    cairn_strings_add(&kept, "%s", name);
    cairn_strings_free(names);
    *names = kept;
}

/* Nothing can be mounted on a link, so the path to which it leads becomes a name too. */
static void follow_links(cairn_workdir *workdir)
{
    char resolved[CAIRN_PATH_BYTES];
    cairn_strings names = {0};

    for (size_t i = 0; i < workdir->names.count; i++) {
        add_name(&names, workdir->names.items[i]);
        add_name(&names, cairn_workdir_resolve(resolved, workdir->names.items[i]));
    }
    cairn_strings_free(&workdir->names);
    workdir->names = names;
}

/* Whether `other` is a second DIR of the run in `dir`. */
static bool holds_other_copy(const char *other, const char *dir)
{
    cairn_run_record *records[2] = {NULL, NULL};
    const bool holds = other[0] != '\0' && !cairn_is_same_directory(other, dir) &&
                       cairn_run_record_read(other, &records[0], NULL) == CAIRN_OK &&
                       cairn_run_record_read(dir, &records[1], NULL) == CAIRN_OK &&
                       strcmp(records[0]->run, records[1]->run) == 0;

    cairn_run_record_free(records[0]);
    cairn_run_record_free(records[1]);
    return holds;
}

/* Takes the real paths of the working directory and DIR. */
static cairn_status relocate(cairn_workdir *workdir, const char *place, const char *dir, cairn_error *error)
{
    const bool has_moved = strcmp(place, workdir->place) != 0;
    const bool is_copy = has_moved && !is_original(workdir, place);

    if (has_moved && holds_other_copy(workdir->dir, dir)) {
        memcpy(workdir->original, workdir->dir, sizeof workdir->dir);
    } else if ((!has_moved && strcmp(dir, workdir->dir) != 0) || !holds_other_copy(workdir->original, dir)) {
        workdir->original[0] = '\0';
    }
    workdir->moves += has_moved;
    workdir->id = cairn_directory_id_of(place);
    workdir->twin_launch = 0;
    (void)cairn_path_format(workdir->place, NULL, "%s", place);
    (void)cairn_path_format(workdir->dir, NULL, "%s", dir);
    return is_copy ? cairn_random(&workdir->copy, sizeof workdir->copy, error) : CAIRN_OK;
}

static void note_move(cairn_workdir *workdir, const cairn_run *run, const char *place)
{
    cairn_console_print(run->console, CAIRN_NOTE,
                        "the run has come from %s to %s. Its programs keep the old path for this directory, and files "
                        "outside of it stay where they were",
                        workdir->place, place);
    /* A program that starts from the beginning learns the new path. */
    if (run->options->kind.saves_processes && run->newest_snapshot == 0 &&
        !cairn_run_facts_of(run->options->dir, run->record).may_have_snapshot) {
        add_name(&workdir->names, place);
    }
}

/* Leaves `last` without names if nothing is known. */
static cairn_status read_last(cairn_workdir *last, const char *dir, cairn_error *error)
{
    cairn_invocation invocation = {0};
    const cairn_status status = cairn_workdir_read(dir, last, error);

    if (status == CAIRN_E_NOT_FOUND && cairn_invocation_read(dir, &invocation, NULL) == CAIRN_OK &&
        invocation.workdir != NULL && invocation.dir != NULL) {
        cairn_move_recall(last, &invocation);
    }
    cairn_invocation_free(&invocation);
    return status == CAIRN_E_NOT_FOUND ? CAIRN_OK : status;
}

static cairn_status locate(cairn_workdir *workdir, const cairn_run *run, cairn_error *error)
{
    char dir[CAIRN_PATH_BYTES];
    char place[CAIRN_PATH_BYTES];
    char beside[CAIRN_PATH_BYTES];
    cairn_status status = run->record->launches > 0 ? read_last(workdir, run->options->dir, error) : CAIRN_OK;

    if (status != CAIRN_OK) {
        return status;
    }
    if (realpath(run->options->dir, dir) == NULL || getcwd(place, sizeof place) == NULL) {
        return cairn_fail_errno(error, errno, run->options->dir, "find its path, and the working directory");
    }
    if (workdir->names.count == 0) {
        memcpy(workdir->place, place, sizeof place);
        add_name(&workdir->names, place);
    } else if (run->options->workdir == NULL) {
        (void)cairn_move_follow(workdir, dir, place, beside);
    }
    /* A job that starts from the beginning runs here, and its inputs are the files here. */
    if (!run->has_state && workdir->moves == 0 && strcmp(place, workdir->place) == 0 &&
        !cairn_is_same_directory(place, ".") && getcwd(place, sizeof place) != NULL) {
        memcpy(workdir->place, place, sizeof place);
        cairn_strings_free(&workdir->names);
        add_name(&workdir->names, place);
    }
    if (strcmp(place, workdir->place) != 0) {
        note_move(workdir, run, place);
    }
    status = relocate(workdir, place, dir, error);
    if (status != CAIRN_OK || workdir->moves == 0) {
        return status;
    }
    follow_links(workdir);
    return chdir(place) == 0 ? CAIRN_OK : cairn_fail_errno(error, errno, place, "enter the run's working directory");
}

cairn_status cairn_move_assume(cairn_workdir *workdir, const char *place, const char *dir, cairn_error *error)
{
    add_name(&workdir->names, place);
    return relocate(workdir, place, dir, error);
}

cairn_status cairn_move_foresee(const char *dir, cairn_workdir *workdir, cairn_error *error)
{
    char real[CAIRN_PATH_BYTES];
    char found[CAIRN_PATH_BYTES];
    char beside[CAIRN_PATH_BYTES];
    const cairn_status status = read_last(workdir, dir, error);

    if (status != CAIRN_OK || workdir->names.count == 0 || realpath(dir, real) == NULL) {
        return status;
    }
    /* Where `cairn resume` would ask, DIR has gone alone only if it has left the original. */
    const bool is_found = cairn_move_follow(workdir, real, found, beside) || beside[0] == '\0' ||
                          (is_original(workdir, found) && !holds_other_copy(workdir->dir, real));

    return cairn_move_assume(workdir, is_found ? found : beside, real, error);
}

/* ---------------------------------------------------------------- other copies */

static void hold(cairn_move *move, int fd)
{
    if (fd >= 0 && CAIRN_RESERVE(move->held, move->held_capacity, move->held_count + 1)) {
        move->held[move->held_count++] = fd;
    } else {
        cairn_close(&fd);
    }
}

/* All copies have the run's id. The first one on a host takes a socket's name that is made of it. */
static bool has_twin(cairn_move *move, const cairn_run *run)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    const int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);

    (void)snprintf(address.sun_path + 1, sizeof address.sun_path - 1, "cairn-run-%s-%" PRIx64, run->record->run,
                   cairn_place_host());
    const bool is_taken = fd >= 0 && bind(fd, (struct sockaddr *)&address, sizeof address) != 0 && errno == EADDRINUSE;

    hold(move, fd);
    return is_taken;
}

/* ---------------------------------------------------------------- the view */

cairn_status cairn_move_find_tool(char path[CAIRN_PATH_BYTES], cairn_error *error)
{
    const cairn_status status = cairn_companion_find(path, error);

    (void)cairn_path_join(path, cairn_path_parent(path, path), CAIRN_VIEW_TOOL);
    return status;
}

static int open_mount_point(const char *path, mode_t mode)
{
    struct stat about;
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

    if (fd >= 0 && (fstat(fd, &about) != 0 || (about.st_mode & 07777) != mode || about.st_uid != geteuid())) {
        cairn_close(&fd);
    }
    return fd;
}

/* The trial makes the mount points that are missing. Another copy may use them too, so the last one
 * to unlock them removes them. */
static cairn_status try_view(cairn_move *move, cairn_error *error)
{
    const cairn_child trial = {.argv = CAIRN_ARGV(move->view, move->workdir.dir)};
    char *output = NULL;
    const int exit_status = cairn_child_run(&trial, true, 0, &output, error);

    if (exit_status > 0) {
        (void)cairn_fail(error, CAIRN_E_CORRUPT, "%s", output[0] != '\0' ? output : CAIRN_VIEW_TOOL " has failed");
    }
    free(output);
    for (size_t i = 0; i < move->workdir.names.count; i++) {
        const int fd = open_mount_point(move->workdir.names.items[i], CAIRN_MOUNT_POINT_MODE);

        (void)(fd >= 0 && cairn_flock(fd, LOCK_SH));
        hold(move, fd);
    }
    return exit_status == 0 ? CAIRN_OK : error->status;
}

static void remove_mount_point(const char *name)
{
    char path[CAIRN_PATH_BYTES];
    bool is_removed = true;

    (void)cairn_path_format(path, NULL, "%s", name);
    for (mode_t mode = CAIRN_MOUNT_POINT_MODE; is_removed; mode = CAIRN_MOUNT_PARENT_MODE) {
        int fd = open_mount_point(path, mode);

        is_removed = fd >= 0 && (cairn_flock(fd, LOCK_EX | LOCK_NB) || errno != EWOULDBLOCK) && rmdir(path) == 0;
        cairn_close(&fd);
        (void)cairn_path_parent(path, path);
    }
}

/* ---------------------------------------------------------------- a start */

static cairn_status record(cairn_move *move, const cairn_run *run, cairn_error *error)
{
    cairn_workdir *const workdir = &move->workdir;
    const cairn_status status = locate(workdir, run, error);

    if (status != CAIRN_OK) {
        return status;
    }
    workdir->twin_launch = has_twin(move, run) ? run->record->launches + UINT64_C(1) : 0;
    if (workdir->twin_launch != 0) {
        cairn_console_print(run->console, CAIRN_NOTE,
                            "another copy of this run is running on this host; files outside their working "
                            "directories are common to both");
    }
    return cairn_workdir_write(workdir, error);
}

cairn_status cairn_move_begin(cairn_move *move, const cairn_run *run, cairn_run_options *options, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    if (!options->kind.has_journal) { /* an earlier run in DIR may have left one */
        (void)cairn_rundir_path(path, options->dir, RUNDIR_WORKDIR, NULL);
        return run->record->launches == 0 && cairn_workdir_read(options->dir, &move->workdir, NULL) == CAIRN_OK
                   ? cairn_remove_tree(path, error)
                   : CAIRN_OK;
    }
    move->is_top = !options->kind.is_step;
    cairn_status status =
        move->is_top ? record(move, run, error) : cairn_workdir_read(options->dir, &move->workdir, error);

    if (status == CAIRN_OK && options->local != NULL && move->workdir.copy != 0) {
        status = cairn_path_format(move->local, error, "%s/copy-%016" PRIx64, options->local, move->workdir.copy);
        options->local = move->local;
    }
    if (status != CAIRN_OK || move->workdir.moves == 0 || !cairn_workdir_has_view(&move->workdir)) {
        return status;
    }
    options->view = move->view;
    status = cairn_move_find_tool(move->view, error);
    return status == CAIRN_OK && move->is_top ? try_view(move, error) : status;
}

void cairn_move_end(cairn_move *move)
{
    for (size_t i = 0; i < move->held_count; i++) {
        cairn_close(&move->held[i]);
    }
    for (size_t i = 0; move->is_top && move->workdir.moves > 0 && i < move->workdir.names.count; i++) {
        remove_mount_point(move->workdir.names.items[i]);
    }
    free(move->held);
    cairn_workdir_free(&move->workdir);
}
