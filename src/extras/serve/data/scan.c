#include "extras/serve/data/scan.h"

#include "extras/serve/data/handlers.h"
#include "extras/serve/jobs/job.h"
#include "foundation/base/array.h"
#include "foundation/base/parse.h"

#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define TAIL_BYTES 8192

/* Only options that describe the query and the input. The others are the server's to choose. */
const serve_parameter serve_rows_parameters[] = {
    {"format", "spreadsheet: in CSV and TSV, put an apostrophe before strings that look like formulas"},
    {"select", "return rows with these comma-separated columns, or *"},
    {"where", "only rows that match, such as delay > 60 and origin = 'ATL'"},
    {"group-by", "comma-separated columns; default: one group of all rows"},
    {"agg", "comma-separated aggregates, such as count,mean(delay); default: count"},
    {"order-by", "columns of the result, each optionally followed by desc"},
    {"limit", "the maximum number of groups or rows"},
    {"strict", "true: a string where a number is needed is an error"},
    {"delimiter", "one character, or tab; default: detected in the first file"},
    {"quotes", "rfc4180, none, backslash or spaced"},
    {"encoding", "of input that is not UTF-8"},
    {"decimal", "the decimal separator: point or comma"},
    {"thousands", "the thousands separator: comma, point, space or apostrophe"},
    {"comment", "skip lines that start with this character"},
    {"missing", "comma-separated values that mean \"missing\" in every column"},
    {"spaces", "around values: trim or keep"},
    {"dates", "day-first or month-first"},
    {"skip", "the number of lines to skip in each file"},
    {"columns", "the names of the columns, for files without a header row"},
    {"hdf5", "the group or dataset to read in HDF5 files"},
    {NULL, NULL},
};
_Static_assert(CAIRN_COUNT_OF(serve_rows_parameters) + 1 <= SERVE_SCAN_ARGUMENTS_MAX, "see serve_scan_arguments");

static bool add_option(serve_request *r, serve_scan *scan, const char *name, const char *value)
{
    const bool flag = strcmp(name, "strict") == 0;

    if (value == NULL || (flag && strcmp(value, "false") == 0)) {
        return true;
    }
    if (flag && strcmp(value, "true") != 0) {
        return serve_fail(r, SERVE_BAD_REQUEST, "`%s` must be true or false", name);
    }
    const char *option = flag ? serve_printf(r, "--%s", name) : serve_printf(r, "--%s=%s", name, value);
    scan->options[scan->option_count++] = option;
    return option != NULL;
}

static bool add_member(serve_request *r, serve_scan *scan, const char *name, const json_t *value)
{
    char number[24];

    if (json_is_integer(value)) {
        (void)snprintf(number, sizeof number, "%" JSON_INTEGER_FORMAT, json_integer_value(value));
        return add_option(r, scan, name, number);
    }
    if (json_is_boolean(value)) {
        return add_option(r, scan, name, json_is_true(value) ? "true" : "false");
    }
    return value == NULL || json_is_string(value) ? add_option(r, scan, name, json_string_value(value))
                                                  : serve_fail(r, SERVE_BAD_REQUEST, "`%s` must be a string", name);
}

bool serve_scan_prepare(serve_request *r, const char *dataset, const json_t *body, serve_scan *scan)
{
    bool ok = serve_dataset_find(r, dataset, &scan->dataset);

    scan->option_count = 0;
    for (const serve_parameter *p = SERVE_SCAN_PARAMETERS; p->name != NULL && ok; p++) {
        ok = body == NULL ? add_option(r, scan, p->name, serve_query(r, p->name))
                          : add_member(r, scan, p->name, json_object_get(body, p->name));
    }
    return ok && (r->server->options->scan != NULL ||
                  serve_fail(r, SERVE_CONFLICT, "Cairn's program `scan` is not installed on the server"));
}

void serve_scan_arguments(const serve_scan *scan, const char **argv)
{
    const char *const end[] = {"--", scan->dataset.path, NULL};

    memcpy(argv, scan->options, scan->option_count * sizeof *argv);
    memcpy(argv + scan->option_count, end, sizeof end);
}

const char *serve_scan_error(const serve_server *server, int fd, char text[SERVE_SCAN_ERROR_BYTES])
{
    char tail[TAIL_BYTES + 1] = "";
    struct stat file;

    text[0] = '\0';
    if (fd >= 0 && fstat(fd, &file) == 0) {
        (void)!pread(fd, tail, TAIL_BYTES, file.st_size > TAIL_BYTES ? file.st_size - TAIL_BYTES : 0);
    }
    for (char *rest = serve_hide_paths(server, tail); rest != NULL;) {
        const char *line = strsep(&rest, "\n");

        if (cairn_take_text(&line, "scan: ")) {
            (void)snprintf(text, SERVE_SCAN_ERROR_BYTES, "%s", line);
        }
    }
    return text;
}
