/* cairn list: the snapshots of DIR, and for each whether a restart would use it; and what this host has of local ones. */
#include "command/cli/cli.h"
#include "command/cli/common.h"
#include "command/cli/options.h"
#include "command/cli/remote.h"
#include "command/cli/sbatch/chain.h"
#include "command/cli/snapshots/steps.h"
#include "foundation/rundir/paths.h"
#include "protocols/snapshot/store/aside.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

typedef struct list_options {
    bool quick, json;
    const char *url;
} list_options;

static const cairn_usage_row option_rows[] = {
    USAGE_BOOL("quick", 'q', list_options, quick,
               "check only commit records and checksum headers; faster, but misses damage inside a file"),
    USAGE_BOOL("json", 'j', list_options, json, "print a JSON array"),
    USAGE_STRING("url", 0, list_options, url, "URL", USAGE_TEXT,
                 "query `cairn serve` at URL instead of reading DIR; implies --quick. CAIRN_TOKEN holds the "
                 "bearer token"),
    USAGE_HELP('h'),
    USAGE_HEADING("Columns"),
    USAGE_TERM("NUMBER", "* marks the snapshot that a restart would use"),
    USAGE_TERM("COMMITTED", "time of the commit, in UTC"),
    USAGE_TERM("STEP", "step of the main loop; - if the program counts none"),
    USAGE_TERM("PROCESSES", "number of ranks"),
    USAGE_TERM("BYTES", "total size of the files, with those that it shares with earlier snapshots (--incremental)"),
    USAGE_TERM("MESSAGES", "messages in flight (- with --quick)"),
    USAGE_TERM("USE", "yes if the snapshot is usable, or no and the reason; (kept): see `cairn keep`"),
    USAGE_END,
};

static const cairn_usage_entry examples[] = {
    {"cairn list cairn-heat", "Find the snapshot from which a stopped run of heat would resume:"},
    {NULL, NULL},
};

static const cairn_usage_status statuses[] = {
    {CAIRN_EXIT_OK, "listed, even if no snapshot is usable"},
    {CAIRN_EXIT_FAILURE, "DIR does not exist"},
    {CAIRN_EXIT_USAGE, "usage error"},
    {CAIRN_EXIT_CANNOT_WRITE, "permission denied"},
    {CAIRN_EXIT_IO, "I/O error"},
    {0, NULL},
};

const cairn_usage cairn_list_usage = {
    .name = "list",
    .summary = "list snapshots, and show which a restart would use",
    .synopsis = "cairn list [OPTIONS] [DIR]",
    .about = "List the snapshots in DIR, newest first, and check whether each is usable. Those that `--from` has set "
             "aside are included. " CLI_DEFAULT_DIR_HELP,
    .rows = option_rows,
    .notes = "Only snapshots of the run in DIR/run.json are usable; without that file, those of any run are. With "
             "node-local snapshots (cairn run --local), the files on this host are listed too. In JSON their \"level\" "
             "is local and \"usable\" is null, because only the job's consensus log knows whether they are committed.",
    .statuses = statuses,
    .operands = USAGE_DIRECTORY,
    .examples = examples,
    .see = "cairn-show cairn-verify cairn-prune cairn-run",
};

static const char local_rule[] = "a restart on the same hosts uses the newest one if it is newer than those in DIR, "
                                 "is committed in the consensus log, and has all its files";

/* Messages in flight in the cut; the parts were checked just before. -1: cannot be told. */
static int64_t count_messages(const char *dir, const cairn_entry *entry)
{
    char home[CAIRN_PATH_BYTES];
    int64_t messages = 0;

    (void)cairn_store_home(home, dir, entry->number);
    if (entry->commit->hosts != NULL) {
        return (int64_t)entry->commit->messages;
    }
    for (uint32_t i = 0; i < entry->commit->count; i++) {
        cairn_part *part = NULL;

        if (cairn_store_open_part(home, entry->commit, i, CAIRN_PART_SEAL, &part, NULL) != CAIRN_OK) {
            return -1;
        }
        messages += (int64_t)cairn_part_message_count(part);
        cairn_part_close(part);
    }
    return messages;
}

typedef struct row {
    const cairn_entry *entry;
    int64_t messages;
    bool restart; /* this is the one */
} row;

/* Of local snapshots. */
typedef struct hosted {
    char folder[CAIRN_PATH_BYTES];
    cairn_local_entry *entries;
    size_t count;
} hosted;

static void print_table(const row *rows, size_t count)
{
    printf("  %-8s %-21s %12s %9s %11s %9s  %s\n", "NUMBER", "COMMITTED", "STEP", "PROCESSES", "BYTES", "MESSAGES",
           "USE");
    for (size_t i = 0; i < count; i++) {
        const cairn_entry *entry = rows[i].entry;
        char step[24] = "-";
        char processes[16] = "-";
        char bytes[16];
        char messages[24] = "-";

        if (entry->commit != NULL) {
            cairn_cli_step(step, entry->commit->step);
            (void)snprintf(processes, sizeof processes, "%" PRIu32, entry->commit->count);
        }
        if (rows[i].messages >= 0) {
            (void)snprintf(messages, sizeof messages, "%" PRId64, rows[i].messages);
        }
        cairn_format_bytes(bytes, entry->bytes);
        printf("%c %06" PRIu64 "   %-21s %12s %9s %11s %9s  %s%s%s%s\n", rows[i].restart ? '*' : ' ', entry->number,
               entry->commit != NULL ? entry->commit->committed : "-", step, processes, bytes, messages,
               entry->use == CAIRN_USE_YES ? "yes" : "no: ", entry->why,
               entry->is_aside && entry->use != CAIRN_USE_ASIDE ? " (set aside)" : "", entry->is_kept ? " (kept)" : "");
    }
    for (size_t i = 0; i < count; i++) {
        const cairn_entry *entry = rows[i].entry;
        char own[CAIRN_SIZE_TEXT_BYTES];
        char linked[CAIRN_SIZE_TEXT_BYTES];

        if (entry->linked_bytes > 0) {
            printf("snapshot %06" PRIu64 " wrote %s, and links %s that earlier ones wrote\n", entry->number,
                   cairn_format_bytes(own, entry->bytes - entry->linked_bytes),
                   cairn_format_bytes(linked, entry->linked_bytes));
        }
    }
}

static json_t *json_row(const row *one)
{
    const cairn_entry *entry = one->entry;
    const cairn_commit *commit = entry->commit;
    json_t *value = json_pack("{s:I, s:s, s:b, s:s, s:b, s:s, s:I}", "number", (json_int_t)entry->number, "level",
                              "shared", "usable", entry->use == CAIRN_USE_YES, "use", cairn_use_names[entry->use],
                              "restart", one->restart, "why", "", "bytes", (json_int_t)entry->bytes);

    if (value == NULL) {
        return NULL;
    }
    (void)json_object_set_new(value, "why", cairn_json_text(entry->why));
    (void)json_object_set_new(value, "kept", json_boolean(entry->is_kept));
    (void)json_object_set_new(value, "set_aside", json_boolean(entry->is_aside));
    (void)json_object_set_new(value, "linked_bytes", json_integer((json_int_t)entry->linked_bytes));
    (void)json_object_set_new(value, "messages", one->messages >= 0 ? json_integer(one->messages) : json_null());
    (void)json_object_set_new(value, "committed", commit != NULL ? cairn_json_text(commit->committed) : json_null());
    (void)json_object_set_new(value, "step", commit != NULL ? cairn_cli_json_step(commit->step) : json_null());
    (void)json_object_set_new(value, "processes", commit != NULL ? json_integer(commit->count) : json_null());
    (void)json_object_set_new(value, "incarnation", commit != NULL ? json_integer(commit->incarnation) : json_null());
    (void)json_object_set_new(value, "job", commit != NULL ? cairn_json_text(commit->job) : json_null());
    (void)json_object_set_new(value, "run", commit != NULL ? cairn_json_text(commit->run) : json_null());
    return value;
}

static void print_local(const hosted *h)
{
    if (h->count > 0) {
        printf("\non this host, in %s; %s:\n", h->folder, local_rule);
    }
    for (size_t i = 0; i < h->count; i++) {
        const cairn_local_entry *entry = &h->entries[i];
        char step[24] = "-";
        char bytes[16];

        if (entry->count != 0) {
            cairn_cli_step(step, entry->step);
        }
        cairn_format_bytes(bytes, entry->bytes);
        printf("  %06" PRIu64 "   step %s, %s: %zu of %" PRIu32 " parts, of processes", entry->number, step, bytes,
               entry->piece_count, entry->count);
        for (size_t k = 0; k < entry->piece_count; k++) {
            printf("%s %" PRIu32, k == 0 ? "" : ",", entry->pieces[k].process);
        }
        printf("\n");
        for (size_t k = 0; k < entry->piece_count; k++) {
            if (entry->pieces[k].why[0] != '\0') {
                printf("           no: %s\n", entry->pieces[k].why);
            }
        }
    }
}

static json_t *json_local(const hosted *h, const cairn_local_entry *entry)
{
    json_t *parts = json_array();
    json_t *value;

    for (size_t i = 0; i < entry->piece_count && parts != NULL; i++) {
        (void)json_array_append_new(parts, json_pack("{s:I, s:b, s:o}", "process", (json_int_t)entry->pieces[i].process,
                                                     "whole", entry->pieces[i].why[0] == '\0', "why",
                                                     cairn_json_text(entry->pieces[i].why)));
    }
    value = json_pack("{s:I, s:s, s:n, s:s, s:b, s:s, s:I, s:n, s:n, s:o?, s:I, s:o, s:o}", "number",
                      (json_int_t)entry->number, "level", "local", "usable", "use", "local", "restart", 0, "why",
                      local_rule, "bytes", (json_int_t)entry->bytes, "messages", "committed", "step",
                      entry->count == 0 ? NULL : cairn_cli_json_step(entry->step), "processes",
                      (json_int_t)entry->count, "folder", cairn_json_text(h->folder), "parts", parts);
    return value;
}

static const char *why_none(bool has_run, bool has_finished)
{
    return has_finished ? "the run has finished, and any snapshots that it took have been removed"
           : has_run    ? "no snapshots yet"
                        : "no snapshots yet, and no run.json: no job has run in this directory";
}

static int print_rows(const row *rows, size_t count, const hosted *h, const char *dir, const char *if_none, bool json)
{
    json_t *array;

    if (!json) {
        if (count == 0) {
            fprintf(stderr, "cairn: list: %s: %s\n", dir, if_none);
        } else {
            print_table(rows, count);
        }
        print_local(h);
        return CAIRN_EXIT_OK;
    }
    array = json_array();
    for (size_t i = 0; i < count + h->count && array != NULL; i++) {
        if (json_array_append_new(array, i < count ? json_row(&rows[i]) : json_local(h, &h->entries[i - count])) != 0) {
            json_decref(array);
            array = NULL;
        }
    }
    return cairn_cli_print_json("list", array);
}

/* What this host has of the run's local snapshots; when that cannot be read it is said. */
static void find_local(const cairn_run_record *record, cairn_depth depth, hosted *h)
{
    cairn_error error;

    if (record == NULL || record->local == NULL || record->finished) {
        return;
    }
    cairn_store_local_root(h->folder, record->local, record->run);
    if (cairn_store_list_local(record->local, record->run, depth, &h->entries, &h->count, &error) != CAIRN_OK) {
        fprintf(stderr, "cairn: list: %s\n", error.text);
    }
}

/* All but their messages. true: a restart would use one of them. */
static bool fill_rows(row *rows, cairn_entry *entries, size_t count, bool finished)
{
    bool found = false;

    for (size_t i = 0; i < count; i++) {
        if (entries[i].use == CAIRN_USE_YES && finished) {
            entries[i].use = CAIRN_USE_OTHER_RUN;
            (void)snprintf(entries[i].why, sizeof entries[i].why, "its run has finished");
        }
        rows[i].entry = &entries[i];
        rows[i].restart = !found && entries[i].use == CAIRN_USE_YES;
        found = found || rows[i].restart;
    }
    return found;
}

static int list_remote(const char *url, bool json)
{
    cli_remote_snapshots all;
    int code = cairn_cli_snapshots_remote(url, &all);
    row *rows = calloc(all.count + 1, sizeof *rows);

    if (rows == NULL) {
        fprintf(stderr, "cairn: list: out of memory\n");
        code = CAIRN_EXIT_FAILURE;
    } else if (code == CAIRN_EXIT_OK) {
        for (size_t i = 0; i < all.count; i++) {
            rows[i].messages = -1;
        }
        (void)fill_rows(rows, all.entries, all.count, all.finished);
        code = print_rows(rows, all.count, &(hosted){.count = 0}, url, why_none(true, all.finished), json);
    }
    free(rows);
    free(all.entries);
    free(all.commits);
    return code;
}

static int list(const char *dir, cairn_depth depth, bool json)
{
    cairn_run_record *record = NULL;
    cairn_entry *entries = NULL;
    size_t count = 0;
    row *rows = NULL;
    hosted here = {.count = 0};
    bool found = false;
    cairn_error error;
    int code = CAIRN_EXIT_FAILURE;
    cairn_status status = cairn_cli_run_record(dir, &record, &error);

    if (status == CAIRN_E_CORRUPT || status == CAIRN_E_VERSION) {
        fprintf(stderr, "cairn: list: %s; snapshots of any run are shown as usable\n", error.text);
    } else if (status != CAIRN_OK) {
        return cairn_cli_fail("list", &error);
    }
    if (cairn_store_list_all(dir, record, depth, &entries, &count, &error) != CAIRN_OK) {
        code = cairn_cli_fail("list", &error);
        goto out;
    }
    rows = calloc(count + 1, sizeof *rows);
    if (rows == NULL) {
        (void)cairn_fail(&error, CAIRN_E_NOMEM, "out of memory");
        code = cairn_cli_fail("list", &error);
        goto out;
    }
    for (size_t i = 0; i < count; i++) {
        const bool is_intact = entries[i].use == CAIRN_USE_YES || entries[i].use == CAIRN_USE_ASIDE;

        rows[i].messages = is_intact && depth == CAIRN_DEPTH_FULL ? count_messages(dir, &entries[i]) : -1;
    }
    found = fill_rows(rows, entries, count, record != NULL && record->finished);
    if (status == CAIRN_OK && record == NULL && found) {
        fprintf(
            stderr,
            "cairn: list: %s/run.json is missing: snapshots of any run are shown as usable, and `cairn run` refuses "
            "to resume from them until the file is restored\n",
            dir);
    }
    find_local(record, depth, &here);
    code = print_rows(rows, count, &here, dir, why_none(record != NULL, record != NULL && record->finished), json);
out:
    cairn_store_list_local_free(here.entries, here.count);
    free(rows);
    cairn_store_list_free(entries, count);
    cairn_run_record_free(record);
    return code;
}

int cairn_cli_list(int argc, char **argv)
{
    list_options options = {0};
    char dir[CAIRN_PATH_BYTES];
    int code = cairn_cli_parse(&cairn_list_usage, argc, argv, &options);

    if (code >= 0) {
        return code;
    }
    if (argc - optind > (options.url == NULL ? 1 : 0)) {
        return cairn_cli_usage_error("list", "expected one DIR, or --url URL");
    }
    if (options.url != NULL) {
        return list_remote(options.url, options.json);
    }
    code = cairn_cli_dir_operand("list", argv[optind], dir);
    if (code < 0 && chain_is_array(dir)) {
        fprintf(stderr, "cairn: list: %s: this is an array: name one task, as in 123_4. `cairn status` lists them\n",
                dir);
        return CAIRN_EXIT_FAILURE;
    }
    if (code < 0) {
        cairn_cli_explain_private("list", dir);
    }
    return code >= 0 ? code : list(dir, options.quick ? CAIRN_DEPTH_SEALS : CAIRN_DEPTH_FULL, options.json);
}
