/* cairn data: tables in shards, made of text once and scanned many times. */
#include "cli/cli.h"
#include "cli/common.h"
#include "cli/options.h"
#include "dataset/import/import.h"
#include "dataset/table/text_rows.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define JOBS_MAX 4096

static const cairn_usage_row option_rows[] = {
    USAGE_HELP('h'),
    USAGE_PART("import"),
    USAGE_OPTION("delimiter", 'd', 'd', "C", USAGE_TEXT,
                 "the byte between fields, 'tab', or 'spaces'; found in the first file if not given"),
    USAGE_OPTION("columns", 'c', 'c', "A,B", USAGE_TEXT,
                 "the files have no header row, and these are the names of their columns"),
    CAIRN_TEXT_ROWS('T'),
    USAGE_OPTION("rows", 'r', 'r', "N", USAGE_TEXT,
                 "rows of a shard; 1048576 if not given, fewer when they need more than 256 MiB"),
    USAGE_OPTION("jobs", 'j', 'j', "N", USAGE_TEXT,
                 "threads; as many as there are cores for it if not given. The table is the same"),
    USAGE_PART("check"),
    USAGE_FLAG("quiet", 'q', 'q', "name only what is not as it was written"),
    USAGE_PART("place"),
    USAGE_PARAGRAPH("Write down where shards of the table lie as well, each REPLICA a folder on one host, or without "
                    "HOST on all; a scan reads on its own host what is there. Without replicas: list them."),
    USAGE_FLAG("forget", 'f', 'f', "these replicas are none any more"),
    USAGE_END,
};

static const cairn_usage_status statuses[] = {
    {CAIRN_EXIT_OK, "done, or whole"},
    {CAIRN_EXIT_DAMAGED, "damage was found"},
    {CAIRN_EXIT_FAILURE, "there is no such file or table"},
    {CAIRN_EXIT_JOB_USAGE, "the input cannot become a table, or a newer Cairn wrote the table"},
    {CAIRN_EXIT_USAGE, "wrong usage"},
    {CAIRN_EXIT_CANNOT_WRITE, "no permission, or a full disk"},
    {CAIRN_EXIT_IO, "cannot read or write"},
    {CAIRN_EXIT_AGAIN, "another import is at work in FOLDER"},
    {0, NULL},
};

static const cairn_usage_entry examples[] = {
    {"cairn data import table 'flights/*.csv'\ncairn run -n 4 -- scan --group-by origin table",
     "Make a table of files, and ask it a question:"},
    {NULL, NULL},
};

const cairn_usage cairn_data_takes = {
    .name = "data",
    .summary = "turn CSV files into tables of columns, and check these",
    .synopsis = "cairn data import [OPTIONS] FOLDER PATH...\n"
                "cairn data check [OPTIONS] FOLDER | SHARD...\n"
                "cairn data place [OPTIONS] FOLDER [[HOST:]REPLICA...]",
    .about = "Turn CSV or TSV files (also .gz and .zst), folders and patterns of them into a table of columns in "
             "FOLDER: shards in HDF5, with checksums, and " CAIRN_CATALOGUE_NAME
             ", which names them. The scan job answers from FOLDER as from the files it was made of, but reads only "
             "the columns that it is asked for, numbers as they lie. check reads every byte of a table, or of single "
             "shards.",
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
    cairn_cli_human(text, bytes);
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
        printf("%" PRIu64 " rows had fewer fields than the header: those are missing\n", import->few);
    }
    if (import->behind > 0) {
        fprintf(stderr,
                "cairn: data import: warning: %" PRIu64
                " fields have text behind their closing quote; the first: %s; --quotes none takes quotes as text\n",
                import->behind, import->first_behind);
    }
    printf("%s: %" PRIu64 " rows in %" PRIu32 " shards, %s\n", folder, c->rows, c->shard_count, text);
}

/* Bad input is the user's to mend. */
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
            fprintf(stderr,
                    "cairn: data import: warning: %" PRIu64
                    " rows begin with # and were read as data: --comment '#' leaves them out\n",
                    result.comments);
        }
        if (options->columns == NULL && (empty = cairn_plan_empty(&plan, &first)) > 0) {
            printf("%" PRIu32 " files were empty, without a header row; the first: %s\n", empty, first);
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
            printf("%s: whole, %" PRIu64 " rows\n", path, rows);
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

    (void)snprintf(path, CAIRN_PATH_BYTES, "%s/%s", folder, file);
    if (access(path, F_OK) == 0) {
        return true;
    }
    for (uint32_t i = 0; i < table->place_count; i++) {
        char other[CAIRN_PATH_BYTES];
        const char *place;

        if (cairn_place_parse(table->places[i], &place) == CAIRN_PLACE_FAR) {
            here = false;
        } else if ((size_t)snprintf(other, sizeof other, "%s/%s", place, file) < sizeof other &&
                   access(other, F_OK) == 0) {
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
    cairn_status status;

    if ((size_t)snprintf(path, sizeof path, "%s/" CAIRN_CATALOGUE_NAME, folder) >= sizeof path) {
        return cairn_fail(error, CAIRN_E_INVALID, "%.100s: the path is too long", folder);
    }
    status = cairn_catalogue_read(&catalogue, path, error);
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
        printf("whole: %" PRIu64 " rows\n", c.rows);
    }
    if (c.elsewhere > 0) {
        printf("not looked at: %" PRIu32 " shards, which are not on this host\n", c.elsewhere);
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
        (void)snprintf(path, sizeof path, "%s/%s", folder, c->shards[i].file);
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
        printf("%s: %" PRIu32 " of %" PRIu32 " shards\n", replica, count_shards(c, folder), c->shard_count);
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
        return cairn_fail(error, CAIRN_E_INVALID, "%s: is no replica of this table", replica);
    }
    free(c->places[at]);
    c->places[at] = c->places[--c->place_count];
    return CAIRN_OK;
}

static cairn_status add_place(cairn_catalogue *c, const char *replica, cairn_error *error)
{
    const char *folder;
    cairn_place_is is = cairn_place_parse(replica, &folder);
    char **more;

    if (folder[0] != '/') {
        return cairn_fail(error, CAIRN_E_INVALID, "%s: the folder of a replica begins with a /", replica);
    }
    if (is != CAIRN_PLACE_FAR && count_shards(c, folder) == 0) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s: no shard of this table is there", replica);
    }
    if (find_place(c, replica) < c->place_count) {
        return CAIRN_OK;
    }
    if (c->place_count == CAIRN_REPLICAS_MAX) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s: more than %d replicas", replica, CAIRN_REPLICAS_MAX);
    }
    more = realloc(c->places, (c->place_count + (size_t)1) * sizeof *more);
    if (more == NULL || (c->places = more, more[c->place_count] = strdup(replica)) == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", replica);
    }
    c->place_count++;
    return CAIRN_OK;
}

static int place(const char *folder, char *const *replicas, size_t count, bool forget)
{
    cairn_catalogue catalogue = {0};
    cairn_error error = {CAIRN_OK, ""};
    char path[CAIRN_PATH_BYTES];
    cairn_status status = (size_t)snprintf(path, sizeof path, "%s/" CAIRN_CATALOGUE_NAME, folder) < sizeof path
                              ? cairn_catalogue_read(&catalogue, path, &error)
                              : cairn_fail(&error, CAIRN_E_INVALID, "%.100s: the path is too long", folder);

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

typedef struct data_options {
    bool quiet, forget;
    cairn_plan_options read;
    cairn_import_options how;
} data_options;

/* name: of the long option. NULL: it is taken; else what its value must be. */
static const char *take_option(data_options *o, int option, const char *name, const char *value)
{
    uint64_t jobs = 0;

    switch (option) {
    case 'd':
        o->read.delimiter = cairn_delimiter_option(&o->read.text, value);
        return o->read.delimiter != '\0' ? NULL : "must be one byte, tab or spaces";
    case 'c':
        o->read.columns = value;
        return NULL;
    case 'T':
        return cairn_text_option(&o->read.text, name, value);
    case 'r':
        return cairn_cli_number(value, UINT64_C(1) << 40, &o->how.rows) ? NULL : "must be a number from 1 up";
    case 'j':
        if (!cairn_cli_number(value, JOBS_MAX, &jobs)) {
            return "must be a number from 1 to " USAGE_NUMBER(JOBS_MAX);
        }
        o->how.jobs = (uint32_t)jobs;
        return NULL;
    case 'q':
        o->quiet = true;
        return NULL;
    default:
        o->forget = true;
        return NULL;
    }
}

/* what: the first operand. -1 to go on, else the exit code. */
static int parse(data_options *o, const char *what, int argc, char **argv)
{
    cli_options given = cairn_cli_options(&cairn_data_takes, argc, argv);

    while (cairn_cli_next(&given)) {
        const char *part = cairn_usage_part(&cairn_data_takes, given.name);
        const char *wrong;

        if (part != NULL && strcmp(part, what) != 0) {
            return cairn_cli_usage_error("data", "%s: --%s: an option of %s", what, given.name, part);
        }
        wrong = take_option(o, given.id, given.name, given.value);
        if (wrong != NULL) {
            return cairn_cli_usage_error("data", "%s: --%s %s: %s", what, given.name, given.value, wrong);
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

    if (strcmp(what, "--help") == 0 || strcmp(what, "-h") == 0) {
        return cairn_usage_help(&cairn_data_takes, NULL);
    }
    if (strncmp(what, "--help=", 7) == 0) {
        return cairn_usage_help(&cairn_data_takes, what + 7);
    }
    if (!imports && !checks && !places) {
        return cairn_cli_usage_error("data", "import, check or place is needed first, not '%s'", what);
    }
    argc--;
    argv++;
    code = parse(&o, what, argc, argv);
    if (code >= 0) {
        return code;
    }
    if (argc - optind < (imports ? 2 : 1)) {
        return cairn_cli_usage_error("data", imports  ? "import needs FOLDER and what to convert"
                                             : checks ? "check needs a folder or shards"
                                                      : "place needs the folder of a table");
    }
    argv += optind;
    argc -= optind;
    return imports  ? import(argv[0], argv + 1, (size_t)argc - 1, &o.read, &o.how)
           : checks ? check(argv, (size_t)argc, o.quiet)
                    : place(argv[0], argv + 1, (size_t)argc - 1, o.forget);
}
