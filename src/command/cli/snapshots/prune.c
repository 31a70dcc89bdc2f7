/* cairn prune: remove snapshots that no restart needs. */
#include "command/cli/snapshots/prune.h"
#include "command/cli/cli.h"
#include "command/cli/common.h"
#include "command/cli/options.h"
#include "command/cli/snapshots/steps.h"
#include "foundation/rundir/paths.h"

#include "foundation/base/text.h"
#include "foundation/rundir/claim/owner.h"
#include "foundation/rundir/config.h"
#include "protocols/snapshot/store/aside.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

typedef struct prune_options {
    uint32_t keep; /* 0: not given */
    uint32_t job;  /* the same */
    const char *local;
    bool aside, quick, json;
} prune_options;

static const cairn_usage_row option_rows[] = {
    USAGE_UNSIGNED("keep", 'k', prune_options, keep, "K", 1, UINT32_MAX,
                   "number of usable snapshots to keep (default " USAGE_NUMBER(CAIRN_KEEP_DEFAULT) ")"),
    USAGE_BOOL("aside", 'a', prune_options, aside,
               "remove the snapshots that are set aside, and no others. The job may be running"),
    USAGE_STRING("local", 'l', prune_options, local, "DIRECTORY", USAGE_DIRECTORY,
                 "clean up a directory of this host, such as /dev/shm, after your jobs that have no process here: "
                 "remove their local snapshots, and the shared memory of killed ranks. An unfinished run "
                 "then resumes from its newest snapshot in DIR. See slurm/epilog.sh"),
    USAGE_UNSIGNED("job", 'J', prune_options, job, "ID", 1, UINT32_MAX,
                   "with --local: only this Slurm job has ended. The local snapshots of other Slurm jobs stay, "
                   "even if they have no process here at the moment"),
    USAGE_BOOL("quick", 'q', prune_options, quick,
               "check only commit records and checksum headers of the snapshots that are kept"),
    USAGE_BOOL("json", 'j', prune_options, json,
               "print a JSON object: {\"removed\": [NUMBER, ...], \"local\": {\"files\": N, \"bytes\": N}}"),
    USAGE_HELP('h'),
    USAGE_END,
};

static const cairn_usage_entry examples[] = {
    {"cairn prune --keep 1 cairn-heat", "Keep only the newest snapshot of a stopped run:"},
    {NULL, NULL},
};

static const cairn_usage_status statuses[] = {
    {CAIRN_EXIT_OK, "done, even if there was nothing to remove"},
    {CAIRN_EXIT_FAILURE, "the directory does not exist"},
    {CAIRN_EXIT_USAGE, "usage error"},
    {CAIRN_EXIT_NO_SNAPSHOT, "DIR/run.json is damaged or has a newer format, and nothing was removed"},
    {CAIRN_EXIT_CANNOT_WRITE, "permission denied"},
    {CAIRN_EXIT_IO, "I/O error"},
    {0, NULL},
};

const cairn_usage cairn_prune_usage = {
    .name = "prune",
    .summary = "remove old snapshots",
    .synopsis = "cairn prune [OPTIONS] [DIR]\ncairn prune --local DIRECTORY [--job ID]",
    .about = "Keep the newest usable snapshots of the run in DIR, and remove the older ones. Damaged and uncommitted "
             "snapshots are removed if a newer one is usable; if none is usable, nothing is removed. Local snapshots "
             "on this host are removed if they are older than those in DIR, or if the run has finished. Only files "
             "that Cairn wrote are removed, and never a kept snapshot. " CLI_DEFAULT_DIR_HELP "\n"
             "A running job prunes its own snapshots; do not use this command on its DIR.",
    .examples = examples,
    .rows = option_rows,
    .statuses = statuses,
    .operands = USAGE_DIRECTORY,
    .see = "cairn-list cairn-run",
};

/* Local snapshots that are here and no restart would use: it takes the newest there is, and DIR has a newer one. */
static cairn_status prune_local(const char *dir, const cairn_run_record *record, cairn_local_freed *freed,
                                cairn_error *error)
{
    cairn_entry *entries = NULL;
    size_t count = 0;
    uint64_t newest = 0;
    cairn_status status = CAIRN_OK;

    if (record == NULL || record->local == NULL) {
        return CAIRN_OK;
    }
    if (!record->finished) {
        status = cairn_store_list(dir, record->run, CAIRN_DEPTH_SEALS, &entries, &count, error);
    }
    for (size_t i = 0; i < count && newest == 0; i++) {
        newest = entries[i].use == CAIRN_USE_YES ? entries[i].number : 0;
    }
    cairn_store_list_free(entries, count);
    return status != CAIRN_OK ? status
                              : cairn_store_prune_local(record->local, record->run,
                                                        record->finished ? UINT64_MAX : newest, freed, error);
}

static void name_spared(const char *dir)
{
    cairn_entry *entries = NULL;
    size_t count = 0;

    (void)cairn_store_list_all(dir, NULL, CAIRN_DEPTH_SEALS, &entries, &count, NULL);
    for (size_t i = 0; i < count; i++) {
        const cairn_entry *const entry = &entries[i];
        const char *const why = entry->use == CAIRN_USE_NEWER ? entry->why
                                : entry->is_kept              ? "it is kept"
                                : entry->is_aside             ? "it is set aside; --aside removes it"
                                                              : NULL;

        if (why != NULL) {
            fprintf(stderr, "cairn: prune: snapshot %06" PRIu64 " stays: %s\n", entry->number, why);
        }
    }
    cairn_store_list_free(entries, count);
}

static int print_freed(const uint64_t *removed, size_t count, const cairn_local_freed *freed, bool json)
{
    char size[16];

    if (json) {
        json_t *numbers = json_array();

        for (size_t i = 0; i < count && numbers != NULL; i++) {
            (void)json_array_append_new(numbers, json_integer((json_int_t)removed[i]));
        }
        return cairn_cli_print_json("prune", numbers == NULL ? NULL
                                                             : json_pack("{s:o, s:{s:I, s:I}}", "removed", numbers,
                                                                         "local", "files", (json_int_t)freed->files,
                                                                         "bytes", (json_int_t)freed->bytes));
    }
    for (size_t i = 0; i < count; i++) {
        printf("removed %06" PRIu64 "\n", removed[i]);
    }
    if (freed->files > 0) {
        cairn_format_bytes(size, freed->bytes);
        printf("removed %" PRIu64 " file%s of this host (%s)\n", freed->files, cairn_plural(freed->files), size);
    }
    return CAIRN_EXIT_OK;
}

/* Returns how many snapshots it has removed. */
static size_t prune_steps(const char *dir, uint32_t keep, cairn_depth depth, bool json, cairn_status *status,
                          cairn_error *error)
{
    char step[CAIRN_PATH_BYTES];
    size_t total = 0;
    size_t step_count = 0;
    uint64_t *const steps = cairn_cli_unfinished_steps(dir, &step_count);

    for (size_t i = 0; *status == CAIRN_OK && i < step_count; i++) {
        cairn_run_record *record = NULL;
        uint64_t *removed = NULL;
        size_t count = 0;

        (void)cairn_rundir_numbered(step, dir, RUNDIR_STEP, steps[i], NULL);
        *status = cairn_run_record_read(step, &record, error);
        if (*status == CAIRN_OK) {
            *status = cairn_store_prune(step, record->run, keep, depth, &removed, &count, error);
        }
        for (size_t k = 0; k < count && !json; k++) {
            printf("removed %06" PRIu64 " of step %" PRIu64 "\n", removed[k], steps[i]);
        }
        total += count;
        free(removed);
        cairn_run_record_free(record);
    }
    free(steps);
    return total;
}

static int prune(const char *dir, uint32_t keep, cairn_depth depth, bool json)
{
    cairn_run_record *record = NULL;
    uint64_t *removed = NULL;
    size_t count = 0;
    cairn_local_freed freed = {0, 0};
    cairn_error error;
    cairn_status status = cairn_cli_run_record(dir, &record, &error);

    if (status == CAIRN_OK) {
        status = cairn_store_prune(dir, record != NULL ? record->run : NULL, keep, depth, &removed, &count, &error);
    }
    if (status == CAIRN_OK) {
        name_spared(dir);
        status = prune_local(dir, record, &freed, &error);
    }
    const size_t of_steps = prune_steps(dir, keep, depth, json, &status, &error);
    int code = status == CAIRN_OK || !json ? print_freed(removed, count, &freed, json) : CAIRN_EXIT_OK;
    if (status != CAIRN_OK) {
        code = cairn_cli_fail("prune", &error);
    } else if (count + of_steps == 0 && freed.files == 0 && !json) {
        fprintf(stderr, "cairn: prune: %s: nothing to remove\n", dir);
    }
    free(removed);
    cairn_run_record_free(record);
    return code;
}

static int prune_aside(const char *dir, bool json)
{
    cairn_run_record *record = NULL;
    uint64_t *removed = NULL;
    size_t count = 0;
    cairn_error error;
    cairn_status status = cairn_cli_run_record(dir, &record, &error);

    if (status == CAIRN_OK) {
        status = cairn_store_prune_aside(dir, record != NULL ? record->back.to : 0, &removed, &count, &error);
        name_spared(dir);
    }
    int code = status == CAIRN_OK || !json ? print_freed(removed, count, &(cairn_local_freed){0}, json) : CAIRN_EXIT_OK;
    if (status != CAIRN_OK) {
        code = cairn_cli_fail("prune", &error);
    } else if (count == 0 && !json) {
        fprintf(stderr, "cairn: prune: %s: nothing to remove\n", dir);
    }
    free(removed);
    cairn_run_record_free(record);
    return code;
}

static int prune_host(const char *local, uint32_t job, bool json)
{
    cairn_local_freed freed = {0, 0};
    cairn_error error;
    cairn_status status = cairn_prune_host(local, job, &freed, &error);

    if (status != CAIRN_OK) {
        return cairn_cli_fail("prune", &error);
    }
    if (freed.files == 0 && !json) {
        fprintf(stderr, "cairn: prune: %s: nothing to remove\n", local);
    }
    return print_freed(NULL, 0, &freed, json);
}

int cairn_cli_prune(int argc, char **argv)
{
    prune_options options = {0};
    char dir[CAIRN_PATH_BYTES];
    int code = cairn_cli_parse(&cairn_prune_usage, argc, argv, &options);

    if (code >= 0) {
        return code;
    }
    if (options.aside && (options.local != NULL || options.keep > 0 || options.quick)) {
        return cairn_cli_usage_error("prune", "--aside does not work with --keep, --local or --quick");
    }
    if (options.local != NULL && (options.keep > 0 || options.quick)) {
        return cairn_cli_usage_error("prune", "%s is for a DIR, not for --local", options.quick ? "--quick" : "--keep");
    }
    if (options.job != 0 && options.local == NULL) {
        return cairn_cli_usage_error("prune", "--job is for --local, not for a DIR");
    }
    if (argc - optind > (options.local == NULL ? 1 : 0)) {
        return cairn_cli_usage_error("prune", "expected one DIR, or --local DIRECTORY");
    }
    if (options.local != NULL) {
        return prune_host(options.local, options.job, options.json);
    }
    code = cairn_cli_dir_operand("prune", argv[optind], dir);
    if (code >= 0) {
        return code;
    }
    cairn_error error;

    if (cairn_rundir_check_owner(dir, &error) != CAIRN_OK) {
        return cairn_cli_fail("prune", &error);
    }
    if (options.aside) {
        return prune_aside(dir, options.json);
    }
    return prune(dir, options.keep > 0 ? options.keep : CAIRN_KEEP_DEFAULT,
                 options.quick ? CAIRN_DEPTH_SEALS : CAIRN_DEPTH_FULL, options.json);
}
