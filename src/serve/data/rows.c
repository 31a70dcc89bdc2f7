/* A question to a data set by GET. `scan` answers it in a process of its own, with limits. The tag of
 * the answer is known before: equal data and equal words give equal bytes. */
#include "serve/data/data.h"

#include "base/checksum.h"
#include "serve/jobs/process.h"

#include <cairn/status.h>
#include <cairn/version.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define ANSWER_MIB 64

#define TEXT_OF(number)  TEXT_OF_(number)
#define TEXT_OF_(number) #number

/* The limits hold, and the folder for what does not fit into memory goes away, also when the server
 * is killed meanwhile. Blocks of `ulimit -f` have 512 bytes. */
static char script[] = "ulimit -c 0; ulimit -f $((" TEXT_OF(
    ANSWER_MIB) " * 2048)); seconds=$1; shift\n"
                "room=$(mktemp -d) || exit 74\n"
                "TMPDIR=$room OMPI_MCA_ess_singleton_isolated=1 timeout --kill-after=2 \"$seconds\" \"$@\"\n"
                "status=$?; rm -rf \"$room\"; exit $status";

enum { TOO_LATE = 124, TOO_LATE_KILLED = 137, TOO_LARGE = 128 + 25 };

typedef struct question {
    serve_data data;
    serve_words words;
    const char *type, *format;
    char tag[SERVE_TAG_BYTES];
} question;

static void tag_of(const question *q, char tag[SERVE_TAG_BYTES])
{
    cairn_pack pack = {0};

    cairn_pack_bytes(&pack, q->data.tag, strlen(q->data.tag) + 1);
    cairn_pack_bytes(&pack, q->type, strlen(q->type) + 1);
    cairn_pack_bytes(&pack, q->format, strlen(q->format) + 1);
    cairn_pack_bytes(&pack, cairn_version(), strlen(cairn_version()) + 1);
    for (unsigned i = 0; i < q->words.count; i++) {
        cairn_pack_bytes(&pack, q->words.option[i], strlen(q->words.option[i]) + 1);
    }
    cairn_digest digest = cairn_digest_of(pack.data, pack.bytes);
    (void)snprintf(tag, SERVE_TAG_BYTES, "%016" PRIx64 "%016" PRIx64, digest.high, digest.low);
    if (pack.failed || q->data.tag[0] == '\0') {
        tag[0] = '\0';
    }
    free(pack.data);
}

/* Fields are parted by tabs instead of commas; those with a tab in them are put in quotes. */
static int with_tabs(int from, uint64_t bytes)
{
    int to = memfd_create("rows", MFD_CLOEXEC);
    const char *text = bytes == 0 ? "" : mmap(NULL, bytes, PROT_READ, MAP_PRIVATE, from, 0);
    FILE *out = to < 0 || text == MAP_FAILED ? NULL : fdopen(dup(to), "w");

    for (uint64_t at = 0; out != NULL && at < bytes;) {
        bool quoted = text[at] == '"';
        uint64_t end = at;

        for (bool inside = false; end < bytes && (inside || (text[end] != ',' && text[end] != '\n')); end++) {
            inside = inside != (quoted && text[end] == '"');
        }
        bool tab = !quoted && memchr(text + at, '\t', end - at) != NULL;
        (void)fprintf(out, tab ? "\"" : "");
        (void)fwrite(text + at, 1, end - at, out);
        (void)fprintf(out, tab ? "\"" : "");
        if (end < bytes) {
            (void)putc(text[end] == ',' ? '\t' : '\n', out);
        }
        at = end + 1;
    }
    bool good = out != NULL && ferror(out) == 0;
    good = out != NULL && fclose(out) == 0 && good;
    if (bytes > 0 && text != MAP_FAILED) {
        (void)munmap((void *)(uintptr_t)text, bytes);
    }
    if (!good && to >= 0) {
        (void)close(to);
    }
    return good ? to : -1;
}

static void refuse(serve_request *r, int status, int err)
{
    char said[600];
    char id[SERVE_ID_BYTES];

    serve_words_said(r->server, err, said, sizeof said);
    if (status == CAIRN_EXIT_JOB_USAGE && said[0] != '\0') {
        serve_refuse(r, "bad-request", NULL, "%s", said);
    } else if (status == TOO_LATE || status == TOO_LATE_KILLED) {
        serve_refuse(r, "takes-long", NULL, "there is no answer within %g s; POST queries has the time that it needs",
                     r->server->options->timeout);
    } else if (status == TOO_LARGE) {
        serve_refuse(r, "bad-request", NULL, "the answer has more than %d MiB: `limit` it, or POST it to queries",
                     ANSWER_MIB);
    } else {
        fprintf(stderr, "cairn: serve: %s: scan ended with %d: %s\n", serve_id(r, id), status, said);
        serve_refuse(r, "internal", NULL, "scan ended with status %d: %s", status, said);
    }
}

/* In a thread of its own. */
static void ask_scan(serve_request *r)
{
    question *q = r->own;
    char *arguments[SERVE_WORDS_MAX + 20];
    char shell[] = "sh";
    char flag[] = "-c";
    char memory[] = "--memory=256M";
    char end[] = "--";
    char format[32];
    char seconds[32];
    char program[CAIRN_PATH_BYTES];
    size_t used = 0;
    struct stat about;
    int out = memfd_create("answer", MFD_CLOEXEC);
    int err = memfd_create("said", MFD_CLOEXEC);
    char now[SERVE_TAG_BYTES];

    (void)snprintf(program, sizeof program, "%s", r->server->options->scan);
    (void)snprintf(format, sizeof format, "--format=%s", q->format);
    (void)snprintf(seconds, sizeof seconds, "%g", r->server->options->timeout);
    char *const begin[] = {shell, flag, script, shell, seconds, program, memory, format};
    for (; used < sizeof begin / sizeof begin[0]; used++) {
        arguments[used] = begin[used];
    }
    for (unsigned i = 0; i < q->words.count; i++) {
        arguments[used++] = q->words.option[i];
    }
    arguments[used++] = end;
    arguments[used++] = q->data.path;
    arguments[used] = NULL;
    int status = out < 0 || err < 0 ? -1 : serve_process("/bin/sh", arguments, out, err);
    if (status != 0) {
        refuse(r, status, err);
    } else {
        (void)snprintf(now, sizeof now, "%s", q->data.tag);
        bool same = now[0] != '\0' && serve_data_look(&q->data) && strcmp(now, q->data.tag) == 0;

        if (strcmp(q->type, SERVE_TSV) == 0 && fstat(out, &about) == 0) {
            int tabs = with_tabs(out, (uint64_t)about.st_size);

            (void)close(out);
            out = tabs;
        }
        if (out < 0 || fstat(out, &about) != 0) {
            serve_refuse(r, "internal", NULL, "no memory");
        } else { /* data that changed meanwhile are in no tag */
            serve_file(r, q->type, out, (uint64_t)about.st_size, same ? q->tag : NULL);
            out = -1;
        }
    }
    if (out >= 0) {
        (void)close(out);
    }
    if (err >= 0) {
        (void)close(err);
    }
}

void serve_rows_get(serve_request *r)
{
    static const char *const types[] = {SERVE_CSV, "application/json", SERVE_TSV, NULL};
    static const char *const formats[] = {"csv", "json", "csv"};
    question *q = serve_room(r, sizeof *q);
    int type = serve_accepts(r, types);

    if (q == NULL || type < 0 || !serve_data_find(r, r->name[0].text, &q->data) ||
        !serve_words_of_query(r, &q->words)) {
        return;
    }
    if (r->server->options->scan == NULL) {
        serve_refuse(r, "conflict", NULL, "this server has no program `scan`, which comes with Cairn");
        return;
    }
    q->type = types[type];
    q->format = formats[type];
    const serve_text *format = serve_query(r, "format");
    if (format != NULL && strcmp(format->text, "spreadsheet") != 0) {
        serve_refuse(r, "bad-request", NULL, "`format` can only be spreadsheet; `Accept` chooses CSV, TSV or JSON");
        return;
    }
    if (format != NULL && strcmp(q->format, "csv") == 0) {
        q->format = "spreadsheet";
    }
    tag_of(q, q->tag);
    if (q->tag[0] == '\0' || !serve_unchanged(r, q->tag)) {
        r->reply.header_count = 0;
        r->own = q;
        r->apart = ask_scan;
    }
}
