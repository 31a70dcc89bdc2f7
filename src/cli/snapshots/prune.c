/* cairn prune: remove snapshots that no restart needs. */
#include "cli/snapshots/prune.h"
#include "cli/cli.h"
#include "cli/common.h"
#include "cli/options.h"

#include "rundir/environment.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

static const cairn_usage_row option_rows[] = {
    USAGE_OPTION("keep", 'k', 'k', "K", USAGE_TEXT,
                 "how many usable ones to keep (default " USAGE_NUMBER(CAIRN_KEEP_DEFAULT) ", at least 1)"),
    USAGE_OPTION("local", 'l', 'l', "FOLDER", USAGE_FOLDER,
                 "remove from this folder of this host, such as /dev/shm, what jobs of yours have left there that have "
                 "no process on this host: local snapshots of any run (one that is not done goes on from its newest "
                 "snapshot in DIR), and the shared memory of Open MPI's processes that were killed. For the end of a "
                 "batch job, see slurm/epilog.sh"),
    USAGE_FLAG("quick", 'q', 'q', "check only commit records and seals, not every byte of those that are kept"),
    USAGE_FLAG("json", 'j', 'j',
               "print a JSON object: {\"removed\": [NUMBER, ...], \"local\": {\"files\": N, \"bytes\": N}}"),
    USAGE_HELP('h'),
    USAGE_END,
};

static const cairn_usage_status statuses[] = {
    {CAIRN_EXIT_OK, "pruned, also when there was nothing to remove"},
    {CAIRN_EXIT_FAILURE, "DIR or FOLDER is not there"},
    {CAIRN_EXIT_USAGE, "wrong usage"},
    {CAIRN_EXIT_NO_SNAPSHOT, "DIR/run.json is damaged or of a newer Cairn (nothing is removed then)"},
    {CAIRN_EXIT_CANNOT_WRITE, "no permission"},
    {CAIRN_EXIT_IO, "cannot read or remove"},
    {0, NULL},
};

const cairn_usage cairn_prune_takes = {
    .name = "prune",
    .summary = "remove old snapshots",
    .synopsis = "cairn prune [OPTIONS] DIR\ncairn prune --local FOLDER",
    .about = "Keep the newest usable snapshots of DIR's run and remove what is older, and with it damaged and "
             "uncommitted ones older than the newest usable one. While none is whole, nothing is removed: the only "
             "good one always stays. A run that has finished is pruned in the same way. Local snapshots of the run on "
             "this host go as well, if they are older, or the run is done. Only files that Cairn wrote are removed. "
             "Not for the DIR of a job that is running: it prunes by itself.",
    .rows = option_rows,
    .statuses = statuses,
    .operands = USAGE_FOLDER,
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

static void name_newer(const char *dir)
{
    cairn_entry *entries = NULL;
    size_t count = 0;

    (void)cairn_store_list(dir, NULL, CAIRN_DEPTH_SEALS, &entries, &count, NULL);
    for (size_t i = 0; i < count; i++) {
        if (entries[i].use == CAIRN_USE_NEWER) {
            fprintf(stderr, "cairn: prune: snapshot %06" PRIu64 " stays: %s\n", entries[i].number, entries[i].why);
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
        cairn_cli_human(size, freed->bytes);
        printf("removed %" PRIu64 " file%s of this host (%s)\n", freed->files, freed->files == 1 ? "" : "s", size);
    }
    return CAIRN_EXIT_OK;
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
        name_newer(dir);
        status = prune_local(dir, record, &freed, &error);
    }
    int code = status == CAIRN_OK || !json ? print_freed(removed, count, &freed, json) : CAIRN_EXIT_OK;
    if (status != CAIRN_OK) {
        code = cairn_cli_fail("prune", &error);
    } else if (count == 0 && freed.files == 0 && !json) {
        fprintf(stderr, "cairn: prune: %s: nothing to remove\n", dir);
    }
    free(removed);
    cairn_run_record_free(record);
    return code;
}

static int prune_host(const char *local, bool json)
{
    cairn_local_freed freed = {0, 0};
    cairn_error error;
    cairn_status status = cairn_prune_host(local, &freed, &error);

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
    cli_options o = cairn_cli_options(&cairn_prune_takes, argc, argv);
    cairn_depth depth = CAIRN_DEPTH_FULL;
    char dir[CAIRN_PATH_BYTES];
    uint64_t keep = CAIRN_KEEP_DEFAULT;
    uint64_t number = 0;
    const char *local = NULL, *of_dir = NULL; /* an option that only DIR has */
    bool json = false;

    while (cairn_cli_next(&o)) {
        switch (o.id) {
        case 'k':
            of_dir = "--keep";
            if (!cairn_cli_number(o.value, UINT32_MAX, &keep)) {
                return cairn_cli_usage_error("prune", "--keep %s: a number from 1 up is needed", o.value);
            }
            break;
        case 'l':
            local = o.value;
            break;
        case 'q':
            of_dir = "--quick";
            depth = CAIRN_DEPTH_SEALS;
            break;
        case 'j':
            json = true;
            break;
        }
    }
    if (o.code >= 0) {
        return o.code;
    }
    if (local != NULL && of_dir != NULL) {
        return cairn_cli_usage_error("prune", "%s is for a DIR, not for --local", of_dir);
    }
    if (local != NULL && argc == optind) {
        return prune_host(local, json);
    }
    if (argc - optind != 1 || local != NULL) {
        return cairn_cli_usage_error("prune", "one DIR is needed, or --local FOLDER");
    }
    if (!cairn_cli_locate(argv[optind], dir, &number) || number != 0) {
        fprintf(stderr, "cairn: prune: %s: not a folder with snapshots of a run\n", argv[optind]);
        return CAIRN_EXIT_FAILURE;
    }
    return prune(dir, (uint32_t)keep, depth, json);
}
