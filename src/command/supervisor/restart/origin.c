#include "command/supervisor/restart/origin.h"

#include "command/supervisor/restart/files.h"
#include "foundation/base/parse.h"
#include "foundation/os/shell.h"
#include "foundation/rundir/originals.h"
#include "foundation/rundir/paths.h"
#include "protocols/snapshot/part/file_state.h"
#include "protocols/snapshot/store/aside.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Cuts off the last component if it is this entry. */
static bool leave(char *path, cairn_rundir_entry entry)
{
    const bool is_entry =
        cairn_rundir_match(cairn_path_base(path), entry, NULL) && !cairn_rundir_has(path, RUNDIR_RECORD);

    if (is_entry) {
        (void)cairn_path_parent(path, path);
    }
    return is_entry;
}

/* By the text, so that the number needs no leading zeros, and the snapshot may be set aside. */
static cairn_source parse_source(const char *text)
{
    cairn_source found = {0};
    char parent[CAIRN_PATH_BYTES];
    uint64_t number = 0;

    (void)cairn_path_absolute(found.dir, text, NULL);
    for (size_t length = strlen(found.dir); length > 1 && found.dir[length - 1] == '/';) {
        found.dir[--length] = '\0';
    }
    (void)cairn_path_parent(parent, found.dir);
    if (cairn_parse_u64(cairn_path_base(found.dir), 1, UINT64_MAX, &number) &&
        !cairn_rundir_has(found.dir, RUNDIR_RECORD) && leave(parent, RUNDIR_SNAPSHOTS)) {
        memcpy(found.dir, parent, sizeof parent);
        found.snapshot = number;
        (void)leave(found.dir, RUNDIR_ASIDE);
    } else {
        (void)leave(found.dir, RUNDIR_SNAPSHOTS);
    }
    return found;
}

cairn_source cairn_source_of(const char *text)
{
    const cairn_source given = parse_source(text);
    char *const real = given.snapshot == 0 ? realpath(given.dir, NULL) : NULL;
    const cairn_source linked = real != NULL ? parse_source(real) : given;

    free(real);
    return linked.snapshot != 0 ? linked : given;
}

bool cairn_is_same_directory(const char *a, const char *b)
{
    struct stat first;
    struct stat second;

    return strcmp(a, b) == 0 || (stat(a, &first) == 0 && stat(b, &second) == 0 && first.st_dev == second.st_dev &&
                                 first.st_ino == second.st_ino);
}

/* ---------------------------------------------------------------- the snapshot */

typedef struct found_snapshot {
    cairn_source source;
    char run[CAIRN_RUN_BYTES]; /* that took it */
    cairn_origin origin;
} found_snapshot;

static uint64_t newest_in(const char *dir)
{
    cairn_run_record *record = NULL;
    cairn_entry *entries = NULL;
    size_t count = 0;
    uint64_t newest = 0;

    (void)cairn_run_record_read(dir, &record, NULL);
    if (cairn_store_list_all(dir, record, CAIRN_DEPTH_SEALS, &entries, &count, NULL) == CAIRN_OK) {
        for (size_t i = 0; i < count && newest == 0; i++) {
            newest = entries[i].use == CAIRN_USE_YES ? entries[i].number : 0;
        }
        cairn_store_list_free(entries, count);
    }
    cairn_run_record_free(record);
    return newest;
}

static found_snapshot examine(cairn_source source)
{
    found_snapshot found = {.source = source};
    const uint64_t number = source.snapshot != 0 ? source.snapshot : newest_in(source.dir);
    char home[CAIRN_PATH_BYTES];
    cairn_commit *commit = NULL;
    cairn_part *part = NULL;

    found.source.snapshot = number;
    (void)cairn_store_home(home, source.dir, number);
    if (number != 0 && cairn_store_read(home, number, &commit, NULL) == CAIRN_OK) {
        (void)snprintf(found.run, sizeof found.run, "%s", commit->run);
        found.origin.ranks = commit->count;
        found.origin.was_allocated = cairn_rundir_has(source.dir, RUNDIR_HOSTS);
        for (uint32_t rank = 0; part == NULL && rank < commit->count; rank++) {
            (void)cairn_store_open_part(home, commit, rank, CAIRN_PART_SEAL, &part, NULL);
        }
        found.origin.undo_files = part != NULL && cairn_part_find(part, CAIRN_FILE_STATE_NAME) != NULL;
    }
    cairn_part_close(part);
    cairn_store_free(commit);
    return found;
}

static found_snapshot examine_own(const char *dir, uint64_t snapshot)
{
    cairn_source source = {.snapshot = snapshot};

    (void)cairn_path_format(source.dir, NULL, "%s", dir);
    return examine(source);
}

/* `record` is that of DIR, or NULL. */
static found_snapshot examine_named(const cairn_run_options *options, const cairn_run_record *record)
{
    if (options->from != NULL) {
        return examine(cairn_source_of(options->from));
    }
    const uint64_t number =
        options->from_finished && record != NULL ? cairn_run_record_previous(options->dir, record) : 0;

    return number != 0 ? examine_own(options->dir, number) : (found_snapshot){0};
}

bool cairn_origin_is_repeated(const cairn_run_options *options, const cairn_run_record *record)
{
    return !record->finished && !options->start_over &&
           cairn_identity_same_arguments(&(cairn_identity){.job = options->job}, record) &&
           (options->from == NULL ||
            (record->from != NULL && cairn_is_same_directory(cairn_source_of(options->from).dir, record->from)));
}

cairn_origin cairn_origin_of(const cairn_run_options *options)
{
    cairn_run_record *record = NULL;
    cairn_origin origin = {0};

    if (options->from == NULL && !options->from_finished && options->back_to == 0) {
        return origin;
    }
    (void)cairn_run_record_read(options->dir, &record, NULL);
    if (record != NULL && (options->back_to != 0 || cairn_origin_is_repeated(options, record))) {
        origin = examine_own(options->dir, options->back_to).origin;
    }
    origin = origin.ranks > 0 ? origin : examine_named(options, record).origin;
    cairn_run_record_free(record);
    return origin;
}

/* ---------------------------------------------------------------- the output of the source */

static bool has_changed_no_file(const char *dir, const char *run)
{
    char path[CAIRN_PATH_BYTES];

    return cairn_rundir_of_run(path, dir, run, RUNDIR_NO_CHANGES, NULL) == CAIRN_OK && access(path, F_OK) == 0;
}

/* Whether the snapshot's run has a journal, and files that another run could spoil. */
static bool has_files(const found_snapshot *found)
{
    cairn_files_owner owner;

    if (!found->origin.undo_files || !cairn_files_find_owner(found->source.dir, found->run, &owner)) {
        return found->origin.undo_files;
    }
    return !has_changed_no_file(found->source.dir, owner.run);
}

/* The new run is to continue the files, so the journal must lead back to the snapshot. */
static cairn_status check_extension(const found_snapshot *found, const cairn_run_record *latest, cairn_error *error)
{
    const cairn_source *const source = &found->source;
    char working[CAIRN_PATH_BYTES];
    cairn_files_owner owner;
    cairn_error cause;

    if (!cairn_files_find_owner(source->dir, found->run, &owner)) { /* a later run has removed the journal */
        if (latest != NULL && has_changed_no_file(source->dir, latest->run)) {
            return CAIRN_OK;
        }
        return cairn_fail(error, CAIRN_E_CORRUPT,
                          "the program's files cannot go back to snapshot %" PRIu64 ": %.300s has no journal of them. "
                          "Nothing was changed. To begin with new files, use another working directory and --dir",
                          source->snapshot, source->dir);
    }
    if (getcwd(working, sizeof working) == NULL || strcmp(owner.workdir, working) != 0) { /* the journal has paths */
        if (!has_files(found)) {
            return CAIRN_OK;
        }
        return cairn_fail(error, CAIRN_E_STATE,
                          "the files of the run in %.200s can continue only in its working directory, %.200s. To begin "
                          "with new files, use another --dir",
                          source->dir, owner.workdir);
    }
    if (!cairn_files_are_forced(source->dir, owner.run) &&
        cairn_files_reach_as(source->dir, owner.run, source->snapshot, &cause) != CAIRN_OK) {
        return cairn_fail(error, CAIRN_E_CORRUPT,
                          "the program's files cannot go back to snapshot %" PRIu64 ": %.300s. Nothing was changed. To "
                          "begin with new files, use another working directory and --dir",
                          source->snapshot, cause.text);
    }
    return CAIRN_OK;
}

/* Returns false if the source's working directory is unknown or gone, as after a move. */
static bool find_workdir(const found_snapshot *found, char workdir[static CAIRN_PATH_BYTES])
{
    cairn_files_owner owner;
    cairn_invocation invocation = {0};

    workdir[0] = '\0';
    if (cairn_files_find_owner(found->source.dir, found->run, &owner)) {
        memcpy(workdir, owner.workdir, sizeof owner.workdir);
    } else if (cairn_invocation_read(found->source.dir, &invocation, NULL) == CAIRN_OK && invocation.workdir != NULL) {
        (void)cairn_path_format(workdir, NULL, "%s", invocation.workdir);
    }
    cairn_invocation_free(&invocation);
    return access(workdir, F_OK) == 0;
}

cairn_status cairn_origin_check(const cairn_run *run, uint64_t *own, cairn_error *error)
{
    const found_snapshot found = examine_named(run->options, run->record);
    const char *const source = found.source.dir;
    char workdir[CAIRN_PATH_BYTES];

    *own = 0;
    if (found.origin.ranks == 0) { /* fetching it names the cause */
        return CAIRN_OK;
    }
    if (cairn_is_same_directory(source, run->options->dir)) {
        *own = found.source.snapshot;
        if (!found.origin.undo_files || !run->options->kind.has_journal) {
            return CAIRN_OK;
        }
        return check_extension(&found, run->record, error);
    }
    if (!find_workdir(&found, workdir)) {
        (void)cairn_path_parent(workdir, source); /* where DIR is by default */
    }
    if (!cairn_is_same_directory(workdir, ".") || cairn_is_rehearsed(run->options->dir)) {
        return CAIRN_OK;
    }
    if (has_files(&found) && run->options->undo_files != CAIRN_UNDO_NO) {
        char command[CAIRN_SHELL_COMMAND_BYTES];

        return cairn_fail(error, CAIRN_E_STATE,
                          "--from: this is the working directory of the run in %.200s, whose output a branch would "
                          "overwrite. Branch in another directory, or extend that run: %.200s "
                          "--from-finished -- PROGRAM ARGS",
                          source, cairn_shell_command(command, "resume", source));
    }
    cairn_console_print(run->console, CAIRN_WARNING,
                        "this is the working directory of the run in %s, so the program may overwrite that "
                        "run's output; a branch is safer in another directory",
                        source);
    return CAIRN_OK;
}
