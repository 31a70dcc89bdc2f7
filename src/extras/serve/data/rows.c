/* A query by GET. scan runs it in a child process, with limits. The ETag of the result is known in
 * advance, because the same data and options give the same bytes. */
#include "extras/serve/data/handlers.h"
#include "extras/serve/data/scan.h"
#include "extras/serve/http/workers.h"
#include "extras/serve/jobs/launch.h"
#include "foundation/os/file.h"

#include <cairn/version.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/stat.h>

#define RESULT_MIB_MAX  64
#define WRITE_BYTES     65536
#define SHELL_ARGUMENTS 9

/* $1 is the time limit and $2 the size limit in MiB; the rest is the command. The limits hold, and
 * the spill directory is removed, even if the server is killed meanwhile. `ulimit -f` counts 512
 * bytes. */
static const char limit_script[] =
    "seconds=$1; ulimit -c 0; ulimit -f $(($2 * 2048)); shift 2\n"
    "spill=$(mktemp -d) || exit 74\n"
    "TMPDIR=$spill OMPI_MCA_ess_singleton_isolated=1 timeout --kill-after=2 \"$seconds\" \"$@\"\n"
    "status=$?; rm -rf \"$spill\"; exit $status";

enum { TIMED_OUT = 124, KILLED = 128 + SIGKILL, TOO_LARGE = 128 + SIGXFSZ };
enum { CSV, JSON, TSV };

static const char *const types[] = {SERVE_CSV, SERVE_JSON, "text/tab-separated-values; charset=utf-8", NULL};

typedef struct rows_query {
    serve_scan scan;
    int type;
    const char *format; /* of scan */
    char tag[SERVE_DATA_TAG_BYTES];
} rows_query;

static void make_tag(rows_query *q)
{
    const char *const parts[] = {q->scan.dataset.tag, types[q->type], q->format, cairn_version()};
    cairn_pack identity = {0};

    for (size_t i = 0; i < 4 + q->scan.option_count; i++) {
        const char *part = i < 4 ? parts[i] : q->scan.options[i - 4];

        cairn_pack_bytes(&identity, part, strlen(part) + 1);
    }
    identity.failed = identity.failed || q->scan.dataset.tag[0] == '\0';
    serve_data_tag(q->tag, &identity);
}

/* Puts tabs between the fields of CSV, and quotes around those that contain a tab. */
static bool write_tsv(const char *csv, size_t size, int fd)
{
    cairn_pack out = {0};
    bool ok = true;

    for (size_t start = 0, end = 0; start < size && ok; start = end + 1) {
        const bool quoted = csv[start] == '"';
        bool inside = false;

        for (end = start; end < size && (inside || (csv[end] != ',' && csv[end] != '\n')); end++) {
            inside = inside != (quoted && csv[end] == '"');
        }
        const size_t quotes = !quoted && memchr(csv + start, '\t', end - start) != NULL;

        cairn_pack_bytes(&out, "\"", quotes);
        cairn_pack_bytes(&out, csv + start, end - start);
        cairn_pack_bytes(&out, "\"", quotes);
        if (end < size) {
            cairn_pack_u8(&out, csv[end] == ',' ? '\t' : '\n');
        }
        if (out.bytes >= WRITE_BYTES || end + 1 >= size) {
            ok = !out.failed && cairn_write_all(fd, out.data, out.bytes);
            out.bytes = 0;
        }
    }
    free(out.data);
    return ok;
}

/* Returns a file that the request owns, or -1. */
static int convert_to_tsv(serve_request *r, int csv)
{
    struct stat file;

    if (fstat(csv, &file) != 0 || file.st_size == 0) {
        return csv;
    }
    const size_t size = (size_t)file.st_size;
    const int tsv = serve_memory_file(r);
    char *text = mmap(NULL, size, PROT_READ, MAP_PRIVATE, csv, 0);
    const bool ok = tsv >= 0 && ((text != MAP_FAILED && write_tsv(text, size, tsv)) ||
                                 serve_fail(r, SERVE_INTERNAL, "cannot convert the result: %s", strerror(errno)));

    if (text != MAP_FAILED) {
        (void)munmap(text, size);
    }
    return ok ? tsv : -1;
}

static void fail_scan(serve_request *r, int status, int errors)
{
    char text[SERVE_SCAN_ERROR_BYTES];
    char line[SERVE_SCAN_ERROR_BYTES + 40];
    const char *message = serve_scan_error(r->server, errors, text);

    if (status == CAIRN_EXIT_JOB_USAGE && message[0] != '\0') {
        serve_fail(r, SERVE_BAD_REQUEST, "%s", message);
    } else if (status == TIMED_OUT || status == KILLED) {
        serve_fail(r, SERVE_QUERY_TIMEOUT,
                   "the query took more than %g s; POST " SERVE_API "/queries has no time limit",
                   r->server->options->timeout);
    } else if (status == TOO_LARGE) {
        serve_fail(r, SERVE_BAD_REQUEST, "the result exceeds %d MiB; set `limit`, or use POST " SERVE_API "/queries",
                   RESULT_MIB_MAX);
    } else {
        (void)snprintf(line, sizeof line, "scan exited with status %d: %s", status, message);
        serve_log(r, line);
        serve_fail(r, SERVE_INTERNAL, "%s", line);
    }
}

static void run_scan(serve_request *r, void *state)
{
    const rows_query *q = state;
    const char *argv[SHELL_ARGUMENTS + SERVE_SCAN_ARGUMENTS_MAX] = {"sh",
                                                                    "-c",
                                                                    limit_script,
                                                                    "sh",
                                                                    serve_printf(r, "%g", r->server->options->timeout),
                                                                    serve_printf(r, "%d", RESULT_MIB_MAX),
                                                                    r->server->options->scan,
                                                                    "--memory=256M",
                                                                    serve_printf(r, "--format=%s", q->format)};
    int output = serve_memory_file(r);
    const int errors = serve_memory_file(r);

    if (r->response.status != 0) {
        return;
    }
    serve_scan_arguments(&q->scan, argv + SHELL_ARGUMENTS);
    const int status = serve_run_program("/bin/sh", argv, output, errors);
    if (status != 0) {
        fail_scan(r, status, errors);
    } else if (q->type != TSV || (output = convert_to_tsv(r, output)) >= 0) {
        const bool tagged = q->tag[0] != '\0' && serve_dataset_is_unchanged(&q->scan.dataset);

        serve_respond_file(r, types[q->type], output, tagged ? q->tag : NULL);
    }
}

static void start_scan(serve_request *r, void *state)
{
    serve_defer(r, SERVE_CHILD_POOL, run_scan, NULL, state);
}

static void prepare(serve_request *r, void *state)
{
    const char *format = serve_query(r, "format");
    rows_query *q = state;

    if (!serve_scan_prepare(r, serve_path_parameter(r, "data"), NULL, &q->scan)) {
        return;
    }
    if (format != NULL && strcmp(format, "spreadsheet") != 0) {
        serve_fail(r, SERVE_BAD_REQUEST, "`format` can only be spreadsheet; choose CSV, TSV or JSON with `Accept`");
        return;
    }
    q->format = q->type == JSON ? "json" : format != NULL ? format : "csv";
    make_tag(q);
    if (q->tag[0] != '\0') {
        serve_set_etag(r, q->tag);
        (void)serve_preconditions_hold(r);
    }
}

void serve_rows_get(serve_request *r)
{
    rows_query *q = serve_alloc(r, sizeof *q);

    if (q != NULL && (q->type = serve_negotiate(r, types)) >= 0) {
        serve_defer(r, SERVE_FILE_POOL, prepare, start_scan, q);
    }
}
