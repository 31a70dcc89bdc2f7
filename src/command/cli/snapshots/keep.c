/* cairn keep: protects a snapshot from pruning, or releases it. */
#include "command/cli/cli.h"
#include "command/cli/common.h"
#include "command/supervisor/restart/files.h"
#include "foundation/rundir/claim/owner.h"
#include "foundation/rundir/steps/step.h"
#include "protocols/snapshot/store/aside.h"

#include <inttypes.h>
#include <stdio.h>

#define TRIES 5 /* a running job may prune its newest snapshot before it is marked */

static const cairn_usage_row option_rows[] = {
    USAGE_BOOL("release", 'r', cli_snapshot, release, "let the snapshot be pruned again"),
    USAGE_HELP('h'),
    USAGE_END,
};

static const cairn_usage_entry examples[] = {
    {"cairn keep cairn-heat 7", "Keep snapshot 7, to go back to it or to branch from it later:"},
    {NULL, NULL},
};

static const cairn_usage_status statuses[] = {
    {CAIRN_EXIT_OK, "the snapshot is kept, or released"},
    {CAIRN_EXIT_FAILURE, "there is no such snapshot"},
    {CAIRN_EXIT_USAGE, "usage error"},
    {CAIRN_EXIT_NO_SNAPSHOT, "the snapshot is damaged, or has a newer format"},
    {CAIRN_EXIT_CANNOT_WRITE, "permission denied, or the disk is full"},
    {CAIRN_EXIT_IO, "I/O error"},
    {0, NULL},
};

const cairn_usage cairn_keep_usage = {
    .name = "keep",
    .summary = "protect a snapshot from pruning",
    .synopsis = "cairn keep [OPTIONS] [DIR] [NUMBER] | DIR/snapshots/NUMBER",
    .about = "Keep a snapshot, by default the newest, until it is released. Nothing removes it meanwhile: not the "
             "job, a full disk, `cairn prune` or a new run in DIR. It does not count towards the snapshots that a "
             "job keeps anyway. Every byte of it is verified. The job may be running. " CLI_DEFAULT_DIR_HELP,
    .rows = option_rows,
    .statuses = statuses,
    .operands = USAGE_DIRECTORY,
    .examples = examples,
    .see = "cairn-list cairn-prune cairn-run",
};

static cairn_status find_newest(const char *dir, const cairn_run_record *record, uint64_t *number, cairn_error *error)
{
    cairn_entry *entries = NULL;
    size_t count = 0;
    const cairn_status status = cairn_store_list_all(dir, record, CAIRN_DEPTH_SEALS, &entries, &count, error);

    *number = 0;
    for (size_t i = 0; i < count && *number == 0; i++) {
        *number = entries[i].use == CAIRN_USE_YES ? entries[i].number : 0;
    }
    cairn_store_list_free(entries, count);
    return status == CAIRN_OK && *number == 0 ? cairn_fail(error, CAIRN_E_NOT_FOUND, "%s has no usable snapshot", dir)
                                              : status;
}

/* The mark comes first, since the check takes time. */
static cairn_status keep(const char *dir, uint64_t number, cairn_error *error)
{
    char home[CAIRN_PATH_BYTES];

    (void)cairn_store_home(home, dir, number);
    const bool was_kept = cairn_store_is_kept(home, number);
    const cairn_status marked = cairn_store_keep(home, number, error);
    if (marked != CAIRN_OK && marked != CAIRN_E_NOT_FOUND) {
        return marked;
    }
    const cairn_status status = cairn_store_check(home, number, NULL, CAIRN_DEPTH_FULL, error);
    if (status != CAIRN_OK && marked == CAIRN_OK && !was_kept) {
        (void)cairn_store_release(home, number, NULL);
    }
    return status != CAIRN_OK ? status : marked;
}

static void warn_of_files(const char *dir, const cairn_run_record *record, uint64_t number)
{
    char home[CAIRN_PATH_BYTES];
    cairn_error cause;

    (void)cairn_store_home(home, dir, number);
    if (record == NULL || !cairn_files_have_journal(dir, record)) {
        return;
    }
    if (!cairn_store_step(home, number, record->run, NULL)) {
        fprintf(stderr, "cairn: keep: warning: it is of an earlier run, so the program's files cannot go back to it\n");
    } else if (cairn_files_reach(dir, record, number, &cause) != CAIRN_OK) {
        fprintf(stderr, "cairn: keep: warning: the run cannot go back to it: %s\n", cause.text);
    } else if (record->script && cairn_step_count(dir) > 0) {
        fprintf(stderr, "cairn: keep: warning: a job script can go back to it only until it starts another step, and "
                        "its steps do not go back\n");
    } else {
        printf("the journal of the program's files is kept back to it, until a new run starts in %s\n", dir);
    }
}

static int release(const char *dir, uint64_t number)
{
    char home[CAIRN_PATH_BYTES];
    cairn_error error;

    if (number == 0) {
        return cairn_cli_usage_error("keep", "--release needs the number of a snapshot");
    }
    (void)cairn_store_home(home, dir, number);
    const cairn_status status = cairn_store_release(home, number, &error);
    if (status == CAIRN_E_NOT_FOUND) {
        (void)cairn_fail(&error, status, "%s has no kept snapshot %" PRIu64, dir, number);
    }
    if (status != CAIRN_OK) {
        return cairn_cli_fail("keep", &error);
    }
    printf("released %06" PRIu64 "\n", number);
    return CAIRN_EXIT_OK;
}

int cairn_cli_keep(int argc, char **argv)
{
    cli_snapshot which;
    cairn_run_record *record = NULL;
    cairn_error error;
    const int code = cairn_cli_which(&cairn_keep_usage, argc, argv, &which);

    if (code < 0 && cairn_rundir_check_owner(which.dir, &error) != CAIRN_OK) {
        return cairn_cli_fail("keep", &error);
    }
    if (code >= 0 || which.release) {
        return code >= 0 ? code : release(which.dir, which.number);
    }
    (void)cairn_run_record_read(which.dir, &record, NULL);

    uint64_t number = which.number;
    cairn_status status = number != 0 ? keep(which.dir, number, &error) : CAIRN_E_NOT_FOUND;
    for (unsigned i = 0; i < TRIES && which.number == 0 && status == CAIRN_E_NOT_FOUND; i++) {
        status = find_newest(which.dir, record, &number, &error);
        status = status == CAIRN_OK ? keep(which.dir, number, &error) : status;
    }
    if (status == CAIRN_OK) {
        printf("kept %06" PRIu64 "\n", number);
        warn_of_files(which.dir, record, number);
    }
    cairn_run_record_free(record);
    return status == CAIRN_OK ? CAIRN_EXIT_OK : cairn_cli_fail("keep", &error);
}
