#include "command/supervisor/undo_files.h"

#include "command/start/facts.h"
#include "command/supervisor/companion.h"
#include "command/supervisor/launcher/launcher.h"
#include "command/supervisor/restart/origin.h"
#include "foundation/os/dir.h"
#include "foundation/os/host/features.h"
#include "foundation/rundir/paths.h"

#include <unistd.h>

/* What the stored run that a start continues has decided. */
typedef enum precedent { PRECEDENT_NONE, PRECEDENT_WITH_JOURNAL, PRECEDENT_WITHOUT } precedent;

static bool has_exact_output(const char *dir, const char *run, char path[static CAIRN_PATH_BYTES])
{
    return cairn_rundir_of_run(path, dir, run, RUNDIR_OUTPUT, NULL) == CAIRN_OK && access(path, F_OK) == 0;
}

/* It resumes the run in DIR, goes back in it, or extends it. */
static bool continues(const cairn_run_options *options, const cairn_run_record *record)
{
    if (options->from_finished || options->back_to > 0) {
        return true;
    }
    if (options->from != NULL && cairn_is_same_directory(cairn_source_of(options->from).dir, options->dir)) {
        return true;
    }
    return cairn_origin_is_repeated(options, record) &&
           cairn_run_has_snapshots(cairn_run_facts_of(options->dir, record));
}

static precedent find_precedent(const cairn_run_options *options)
{
    char path[CAIRN_PATH_BYTES];
    cairn_run_record *record = NULL;
    precedent found = PRECEDENT_NONE;

    if (cairn_run_record_read(options->dir, &record, NULL) == CAIRN_OK && record->transparent == 0 &&
        continues(options, record)) {
        found = has_exact_output(options->dir, record->run, path) ? PRECEDENT_WITH_JOURNAL : PRECEDENT_WITHOUT;
    }
    cairn_run_record_free(record);
    return found;
}

const char *cairn_undo_files_find_lack(void)
{
    if (!CAIRN_HAVE_TRANSPARENT) {
        return "this Cairn has no file journal, which needs Linux on x86-64 or aarch64, and CAIRN_TRANSPARENT=ON";
    }
    if (!cairn_feature_exists(CAIRN_FEATURE_LISTENER) && !cairn_feature_exists(CAIRN_FEATURE_PTRACE)) {
        return "this host allows neither a seccomp listener nor ptrace";
    }
    return NULL;
}

/* For a new run, if no option says so. A script or an interpreter has files, pipes and buffers that the
 * journal in a rank cannot see, and Cairn's own jobs keep no files from one step to the next. */
static bool is_default(const cairn_run_options *options, const cairn_program *program)
{
    if (program->kind != CAIRN_PROGRAM_LINKED && program->kind != CAIRN_PROGRAM_NATIVE &&
        !options->is_linked_behind_prefix) {
        return false;
    }
    if (options->in_place || options->survive || options->output_option[0] != '\0') {
        return false;
    }
    return options->resume_arguments == NULL && !cairn_program_is_own_job(program) &&
           cairn_undo_files_find_lack() == NULL;
}

static cairn_status check(const cairn_run_options *options, const cairn_program *program, cairn_error *error)
{
    const char *const what =
        options->undo_files == CAIRN_UNDO_YES ? "--undo-files" : "a run that has begun with a rollback of its files";

    if (options->survive) {
        return cairn_fail(error, CAIRN_E_INVALID,
                          "--survive does not work with %s: nothing rolls back when a rank is lost", what);
    }
    if (options->in_place) {
        return cairn_fail(error, CAIRN_E_INVALID,
                          "--spares does not work with %s: the surviving ranks cannot take back the files that they "
                          "have opened and closed since the snapshot. Without --spares the job is relaunched",
                          what);
    }
    if (options->output_option[0] != '\0') {
        return cairn_fail(error, CAIRN_E_INVALID,
                          "%s's %s does not work with the rollback of files: standard output goes through DIR, which "
                          "has a file for each rank. Leave it out, or give --no-undo-files",
                          options->launcher->name, options->output_option);
    }
    if (!CAIRN_HAVE_TRANSPARENT) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s: %s", what, cairn_undo_files_find_lack());
    }
    if (program->kind == CAIRN_PROGRAM_UNMODIFIED) {
        return cairn_fail(error, CAIRN_E_INVALID,
                          "--undo-files: %s names no state, so it has no snapshots. Without the option, it is saved "
                          "whole, and its files roll back too",
                          program->name);
    }
    return CAIRN_OK;
}

/* Without an option, a run keeps its choice, and a branch of a run with a journal has one too. */
static bool is_wanted(const cairn_run_options *options, const cairn_program *program)
{
    if (options->undo_files != CAIRN_UNDO_BY_DEFAULT) {
        return options->undo_files == CAIRN_UNDO_YES;
    }
    const precedent earlier = find_precedent(options);

    if (earlier != PRECEDENT_NONE) {
        return earlier == PRECEDENT_WITH_JOURNAL;
    }
    if (program->kind != CAIRN_PROGRAM_UNMODIFIED && cairn_origin_of(options).undo_files) {
        return true;
    }
    return is_default(options, program);
}

cairn_status cairn_undo_files_choose(cairn_run_options *options, cairn_program *program, cairn_error *error)
{
    (void)cairn_companion_find(program->companion, NULL); /* only a host without a seccomp listener needs a tool */
    if (!is_wanted(options, program)) {
        return CAIRN_OK;
    }
    options->kind = cairn_undo_files_run;
    return check(options, program, error);
}

cairn_status cairn_undo_files_check_absent(const cairn_run *run, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char parent[CAIRN_PATH_BYTES];

    if (!has_exact_output(run->options->dir, run->record->run, path)) {
        return CAIRN_OK;
    }
    if (cairn_run_has_snapshots(cairn_run_facts_of(run->options->dir, run->record))) {
        return cairn_fail(error, CAIRN_E_STATE,
                          "%s holds a run whose files roll back: resume it without --no-undo-files and --own-restart, "
                          "use another --dir, or discard it with --start-over",
                          run->options->dir);
    }
    return cairn_remove_tree(cairn_path_parent(parent, path), error);
}

bool cairn_undo_files_has_joined(const cairn_run *run)
{
    char output[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];

    return has_exact_output(run->options->dir, run->record->run, output) &&
           cairn_rundir_child(path, output, RUNDIR_RANK_OUTPUT, 0, NULL) == CAIRN_OK && access(path, F_OK) == 0;
}
