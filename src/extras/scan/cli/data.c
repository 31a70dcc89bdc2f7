/* cairn data: tables in shards, made of text once and scanned many times. */
#include "command/cli/common.h"
#include "command/cli/options.h"
#include "extras/scan/cli/commands.h"
#include "extras/scan/import/import.h"
#include "extras/scan/table/text_rows.h"
#include "foundation/base/array.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

typedef struct data_options {
    bool quiet, forget;
    cairn_plan_options read;
    cairn_import_options how;
} data_options;

static const cairn_usage_row option_rows[] = {
    USAGE_HELP('h'),
    USAGE_PART("import"),
    USAGE_OPTION("delimiter", 'd', 'd', "C", USAGE_TEXT,
                 "field separator: one byte, 'tab' or 'spaces' (default: detected in the first file)"),
    USAGE_STRING("columns", 'c', data_options, read.columns, "A,B", USAGE_TEXT,
                 "column names, for files without a header row"),
    CAIRN_TEXT_ROWS('T'),
    USAGE_UNSIGNED("rows", 'r', data_options, how.rows, "N", 1, 0x1p40,
                   "rows per shard (default 1048576, or as many as fit in 256 MiB)"),
    USAGE_UNSIGNED("jobs", 'j', data_options, how.jobs, "N", 1, 4096,
                   "number of threads (default: one per core); does not affect the result"),
    USAGE_PART("check"),
    USAGE_BOOL("quiet", 'q', data_options, quiet, "list only damaged shards"),
    USAGE_PART("place"),
    USAGE_PARAGRAPH(
        "Register directories that hold copies of the shards. A REPLICA is a directory on HOST, or on every "
        "host if HOST is omitted; scan prefers the copies on its own host. Without REPLICA, list them."),
    USAGE_BOOL("forget", 'f', data_options, forget, "unregister these replicas"),
    USAGE_END,
};

static const cairn_usage_status statuses[] = {
    {CAIRN_EXIT_OK, "done, or intact"},
    {CAIRN_EXIT_DAMAGED, "damage was found"},
    {CAIRN_EXIT_FAILURE, "no such file or data set"},
    {CAIRN_EXIT_JOB_USAGE, "invalid input, or the data set has a newer format"},
    {CAIRN_EXIT_USAGE, "usage error"},
    {CAIRN_EXIT_CANNOT_WRITE, "permission denied, or the disk is full"},
    {CAIRN_EXIT_IO, "I/O error"},
    {CAIRN_EXIT_AGAIN, "another import is writing to DATASET"},
    {0, NULL},
};

static const cairn_usage_entry examples[] = {
    {"cairn data import flights 'csv/*.csv'\ncairn run -n 4 -- scan --group-by origin flights",
     "Import CSV files, and query the data set:"},
    {NULL, NULL},
};

const cairn_usage cairn_data_usage = {
    .name = "data",
    .summary = "import CSV files into a columnar data set, and check it",
    .synopsis = "cairn data import [OPTIONS] DATASET PATH...\n"
                "cairn data check [OPTIONS] DATASET | SHARD...\n"
                "cairn data place [OPTIONS] DATASET [[HOST:]REPLICA...]",
    .about = "import converts CSV or TSV files (also .gz and .zst), directories or patterns into a columnar data set. "
             "DATASET is a directory of HDF5 shards with checksums, listed in " CAIRN_CATALOGUE_NAME
             ". scan gives the same results for it as for the files, but reads only the columns that a query needs, "
             "and parses no text.\ncheck reads every byte of a data set, or of single shards.",
    .rows = option_rows,
    .statuses = statuses,
    .operands = USAGE_FILE,
    .examples = examples,
    .see = "cairn-scan",
};

/* ---------------------------------------------------------------- import */

static void print_import(const cairn_import *import, const char *folder)
{
    const cairn_catalogue *c = &import->catalogue;
    uint64_t bytes = 0;
    char text[16];

    for (uint32_t i = 0; i < c->shard_count; i++) {
        bytes += c->shards[i].seal.bytes;
    }
    cairn_format_bytes(text, bytes);
    for (uint32_t i = 0; i < c->column_count; i++) {
        const cairn_import_column *column = &import->columns[i];

        printf("%s: %s", c->columns[i].name, cairn_shard_type_name(column->type));
        if (column->type >= CAIRN_SHARD_TEXT) {
            printf(" of up to %" PRIu32 " bytes", column->width);
        }
        if (column->missing > 0) {
            printf(", %" PRIu64 " missing", column->missing);
        }
        printf("%s%s\n", column->why[0] != '\0' ? ": " : "", column->why);
    }
    if (import->few > 0) {
        printf("%" PRIu64 " row%s had fewer fields than the header: those are missing\n", import->few,
               cairn_plural(import->few));
    }
    if (import->behind > 0) {
        fprintf(stderr,
                "cairn: data import: warning: %" PRIu64
                " %s text after the closing quote; the first: %s; --quotes none takes quotes as text\n",
                import->behind, cairn_plural_of(import->behind, "field has", "fields have"), import->first_behind);
    }
    printf("%s: %" PRIu64 " row%s in %" PRIu32 " shard%s, %s\n", folder, c->rows, cairn_plural(c->rows), c->shard_count,
           cairn_plural(c->shard_count), text);
}

/* Bad input is the user's to fix. */
static int exit_code(const cairn_error *error)
{
    return error->status == CAIRN_E_INVALID || error->status == CAIRN_E_MISMATCH || error->status == CAIRN_E_VERSION
               ? CAIRN_EXIT_JOB_USAGE
               : cairn_exit_code(error->status);
}

static int import(const char *folder, char *const *paths, size_t count, const cairn_plan_options *options,
                  const cairn_import_options *how)
{
    cairn_plan plan = {0};
    cairn_import result = {0};
    cairn_error error = {CAIRN_OK, ""};
    int code = CAIRN_EXIT_OK;
    const char *first = NULL;
    uint32_t empty;
    cairn_status status = cairn_plan_make(&plan, paths, count, options, &error);

    for (int i = 0; i < PLAN_REMARKS; i++) {
        if (plan.remarks[i] != NULL) {
            fprintf(stderr, "cairn: data import: warning: %s\n", plan.remarks[i]);
        }
    }
    for (uint32_t i = 0; i < plan.columns.count && status == CAIRN_OK; i++) {
        if (plan.disorder[i] != NULL) {
            fprintf(stderr, "cairn: data import: warning: %s holds %s\n", plan.columns.name[i], plan.disorder[i]);
        }
        if (plan.doubt[i] != NULL) {
            fprintf(stderr, "cairn: data import: warning: %s holds %s\n", plan.columns.name[i], plan.doubt[i]);
        }
    }
    if (status == CAIRN_OK) {
        status = cairn_import_run(&result, &plan, folder, how, &error);
    }
    if (status == CAIRN_OK) {
        print_import(&result, folder);
        if (result.comments > 0 && result.comments < result.rows - result.rows / 4 && !options->text.comment_said) {
            fprintf(stderr, "cairn: data import: warning: %" PRIu64 " %s read as data: --comment '#' skips such rows\n",
                    result.comments,
                    cairn_plural_of(result.comments, "row begins with # and was", "rows begin with # and were"));
        }
        if (options->columns == NULL && (empty = cairn_plan_empty(&plan, &first)) > 0) {
            printf("%" PRIu32 " %s empty, without a header row; the first: %s\n", empty,
                   cairn_plural_of(empty, "file was", "files were"), first);
        }
    } else {
        error.status = status;
        (void)cairn_cli_fail("data import", &error);
        code = exit_code(&error);
    }
    cairn_import_free(&result);
    cairn_plan_free(&plan);
    return code;
}

/* ---------------------------------------------------------------- check */

typedef struct checked {
    bool quiet, damaged;
    cairn_status unreadable;
    uint64_t rows;
    uint32_t elsewhere; /* shards that no place here has, and other hosts may have */
} checked;

static void check_shard(checked *c, const char *path, const cairn_catalogue_shard *expected)
{
    cairn_error error = {CAIRN_OK, ""};
    uint64_t rows = 0;
    cairn_status status = cairn_shard_check(path, expected == NULL ? NULL : &expected->seal, &rows, &error);

    if (status == CAIRN_OK && expected != NULL && rows != expected->rows) {
        status = cairn_fail(&error, CAIRN_E_CORRUPT, "%s: %" PRIu64 " rows, but the catalogue says %" PRIu64, path,
                            rows, expected->rows);
    }
    if (status == CAIRN_OK) {
        c->rows += rows;
        if (!c->quiet) {
            printf("%s: whole, %" PRIu64 " row%s\n", path, rows, cairn_plural(rows));
        }
    } else if (status == CAIRN_E_CORRUPT || status == CAIRN_E_NOT_FOUND) {
        c->damaged = true;
        printf("%s\n", error.text);
    } else {
        c->unreadable = c->unreadable == CAIRN_OK ? status : c->unreadable;
        printf("%s\n", error.text);
    }
    (void)fflush(stdout);
}

/* Where this shard is to be looked for: in the table's folder, or else in the first place of this host that has it. false: it may be
 * on another one. */
static bool find_shard(const cairn_catalogue *table, const char *folder, const char *file, char path[CAIRN_PATH_BYTES])
{
    bool here = true;

    if (access(cairn_path_join(path, folder, file), F_OK) == 0) {
        return true;
    }
    for (uint32_t i = 0; i < table->place_count; i++) {
        char other[CAIRN_PATH_BYTES];
        const char *place;

        if (cairn_place_parse(table->places[i], &place) == CAIRN_PLACE_FAR) {
            here = false;
        } else if (access(cairn_path_join(other, place, file), F_OK) == 0) {
            (void)memcpy(path, other, sizeof other);
            return true;
        }
    }
    return here;
}

static cairn_status check_table(checked *c, const char *folder, cairn_error *error)
{
    cairn_catalogue catalogue;
    char path[CAIRN_PATH_BYTES];
    cairn_status status = cairn_catalogue_read(&catalogue, cairn_path_join(path, folder, CAIRN_CATALOGUE_NAME), error);

    for (uint32_t i = 0; status == CAIRN_OK && i < catalogue.shard_count; i++) {
        if (find_shard(&catalogue, folder, catalogue.shards[i].file, path)) {
            check_shard(c, path, &catalogue.shards[i]);
        } else {
            c->elsewhere++;
        }
    }
    cairn_catalogue_free(&catalogue);
    return status;
}

static int check(char *const *paths, size_t count, bool quiet)
{
    checked c = {.quiet = quiet, .unreadable = CAIRN_OK};
    cairn_error error = {CAIRN_OK, ""};
    cairn_status status = CAIRN_OK;
    struct stat about;

    for (size_t i = 0; i < count && status == CAIRN_OK; i++) {
        if (stat(paths[i], &about) == 0 && S_ISDIR(about.st_mode)) {
            status = check_table(&c, paths[i], &error);
        } else {
            check_shard(&c, paths[i], NULL);
        }
    }
    if (status != CAIRN_OK) {
        (void)cairn_cli_fail("data check", &error);
        return exit_code(&error);
    }
    if (!c.damaged && c.unreadable == CAIRN_OK) {
        printf("whole: %" PRIu64 " row%s\n", c.rows, cairn_plural(c.rows));
    }
    if (c.elsewhere > 0) {
        printf("not checked: %" PRIu32 " shard%s on other hosts\n", c.elsewhere, cairn_plural(c.elsewhere));
    }
    return c.damaged                  ? CAIRN_EXIT_DAMAGED
           : c.unreadable == CAIRN_OK ? CAIRN_EXIT_OK
                                      : exit_code(&(cairn_error){.status = c.unreadable});
}

/* ---------------------------------------------------------------- place */

/* Shards that are there, of the size that the catalogue says. */
static uint32_t count_shards(const cairn_catalogue *c, const char *folder)
{
    char path[CAIRN_PATH_BYTES];
    uint32_t count = 0;
    struct stat about;

    for (uint32_t i = 0; i < c->shard_count; i++) {
        (void)cairn_path_join(path, folder, c->shards[i].file);
        count +=
            stat(path, &about) == 0 && S_ISREG(about.st_mode) && (uint64_t)about.st_size == c->shards[i].seal.bytes;
    }
    return count;
}

static void print_place(const cairn_catalogue *c, const char *replica)
{
    const char *folder;

    if (cairn_place_parse(replica, &folder) == CAIRN_PLACE_FAR) {
        printf("%s\n", replica);
    } else {
        printf("%s: %" PRIu32 " of %" PRIu32 " shard%s\n", replica, count_shards(c, folder), c->shard_count,
               cairn_plural(c->shard_count));
    }
}

static uint32_t find_place(const cairn_catalogue *c, const char *replica)
{
    uint32_t i = 0;

    while (i < c->place_count && strcmp(c->places[i], replica) != 0) {
        i++;
    }
    return i;
}

static cairn_status forget_place(cairn_catalogue *c, const char *replica, cairn_error *error)
{
    uint32_t at = find_place(c, replica);

    if (at == c->place_count) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s: not a replica of this data set", replica);
    }
    free(c->places[at]);
    c->places[at] = c->places[--c->place_count];
    return CAIRN_OK;
}

static cairn_status add_place(cairn_catalogue *c, const char *replica, cairn_error *error)
{
    const char *folder;
    cairn_place_is is = cairn_place_parse(replica, &folder);

    if (folder[0] != '/') {
        return cairn_fail(error, CAIRN_E_INVALID, "%s: the directory of a replica must be an absolute path", replica);
    }
    if (is != CAIRN_PLACE_FAR && count_shards(c, folder) == 0) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s: holds no shard of this data set", replica);
    }
    if (find_place(c, replica) < c->place_count) {
        return CAIRN_OK;
    }
    if (c->place_count == CAIRN_REPLICAS_MAX) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s: more than %d replicas", replica, CAIRN_REPLICAS_MAX);
    }
    if (!CAIRN_RESIZE(c->places, c->place_count + (size_t)1) || (c->places[c->place_count] = strdup(replica)) == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: out of memory", replica);
    }
    c->place_count++;
    return CAIRN_OK;
}

static int place(const char *folder, char *const *replicas, size_t count, bool forget)
{
    cairn_catalogue catalogue = {0};
    cairn_error error = {CAIRN_OK, ""};
    char path[CAIRN_PATH_BYTES];
    cairn_status status = cairn_catalogue_read(&catalogue, cairn_path_join(path, folder, CAIRN_CATALOGUE_NAME), &error);

    for (size_t i = 0; i < count && status == CAIRN_OK; i++) {
        status = forget ? forget_place(&catalogue, replicas[i], &error) : add_place(&catalogue, replicas[i], &error);
    }
    if (status == CAIRN_OK && count > 0) {
        status = cairn_catalogue_write(&catalogue, path, &error);
    }
    for (uint32_t i = 0; i < catalogue.place_count && status == CAIRN_OK; i++) {
        print_place(&catalogue, catalogue.places[i]);
    }
    cairn_catalogue_free(&catalogue);
    if (status != CAIRN_OK) {
        (void)cairn_cli_fail("data place", &error);
        return exit_code(&error);
    }
    return CAIRN_EXIT_OK;
}

/* Returns NULL, or what is wrong with the value. */
static const char *take_option(data_options *o, const cli_options *given)
{
    if (given->id == 'T') {
        return cairn_text_option(&o->read.text, given->name, given->value);
    }
    o->read.delimiter = cairn_delimiter_option(&o->read.text, given->value);
    return o->read.delimiter != '\0' ? NULL : "must be one byte, tab or spaces";
}

/* Returns -1 to continue, or the exit status. */
static int parse(data_options *o, int argc, char **argv)
{
    cli_options given = cairn_cli_options(&cairn_data_usage, argc, argv);

    given.settings = o;
    given.part = argv[0];
    while (cairn_cli_next(&given)) {
        const char *wrong = take_option(o, &given);

        if (wrong != NULL) {
            return cairn_cli_usage_error("data", "%s: --%s %s: %s", argv[0], given.name, given.value, wrong);
        }
    }
    return given.code;
}

int cairn_cli_data(int argc, char **argv)
{
    const char *what = argc > 1 ? argv[1] : "";
    bool imports = strcmp(what, "import") == 0, checks = strcmp(what, "check") == 0,
         places = strcmp(what, "place") == 0;
    data_options o = {0};
    int code;

    if (!imports && !checks && !places) {
        return cairn_cli_no_subcommand(&cairn_data_usage, what, "import, check or place");
    }
    argc--;
    argv++;
    code = parse(&o, argc, argv);
    if (code >= 0) {
        return code;
    }
    if (argc - optind < (imports ? 2 : 1)) {
        return cairn_cli_usage_error("data", imports  ? "import needs DATASET and the files to convert"
                                             : checks ? "check needs DATASET or shards"
                                                      : "place needs DATASET");
    }
    argv += optind;
    argc -= optind;
    return imports  ? import(argv[0], argv + 1, (size_t)argc - 1, &o.read, &o.how)
           : checks ? check(argv, (size_t)argc, o.quiet)
                    : place(argv[0], argv + 1, (size_t)argc - 1, o.forget);
}
