/* The trace of a job, as a space-time diagram, still or as a page, or in Chrome's format. `cairn trace` makes it, in a
 * process of its own: a trace may be large, and the server is to answer others meanwhile. */
#include "os/durable.h"
#include "serve/jobs/process.h"
#include "serve/parts.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

static const char *const types[] = {"image/svg+xml", "application/json", "text/html; charset=utf-8", NULL};

typedef enum trace_form { PICTURE, CHROME, PAGE } trace_form;

static int run(const char *dir, trace_form form, int out, int err)
{
    char name[] = "cairn";
    char trace[] = "trace";
    char draw[] = "draw";
    char export[] = "export";
    char chrome[] = "--format=chrome";
    char page[] = "--format=html";
    char folder[CAIRN_PATH_BYTES];
    char self[CAIRN_PATH_BYTES] = "";
    char *const arguments[] = {
        name, trace, form == PICTURE ? draw : export, folder, form == CHROME ? chrome : form == PAGE ? page : NULL,
        NULL};

    (void)snprintf(folder, sizeof folder, "%s", dir);
    return serve_command(self) ? serve_process(self, arguments, out, err) : -1;
}

/* What has all events may be too much for the memory. */
static int open_answer(const serve_request *r, trace_form form)
{
    int fd = form != PICTURE ? open(r->folder, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600) : -1;

    return fd >= 0 ? fd : memfd_create("trace", MFD_CLOEXEC);
}

static void answer(serve_request *r, trace_form form)
{
    int out = open_answer(r, form);
    int err = memfd_create("faults", MFD_CLOEXEC);
    char why[400] = "";
    char id[SERVE_ID_BYTES];
    struct stat about;

    if (out >= 0 && err >= 0 && run(r->folder, form, out, err) == 0 && fstat(out, &about) == 0) {
        serve_file(r, types[form], out, (uint64_t)about.st_size, NULL);
        out = -1;
    } else {
        if (err >= 0) {
            (void)!pread(err, why, sizeof why - 1, 0);
        }
        fprintf(stderr, "cairn: serve: %s: %s\n", serve_id(r, id), why);
        serve_refuse(r, "not-found", NULL, "there is no trace: was the job run with --trace?");
    }
    if (out >= 0) {
        (void)close(out);
    }
    if (err >= 0) {
        (void)close(err);
    }
}

static void draw(serve_request *r)
{
    answer(r, PICTURE);
}

static void export(serve_request *r)
{
    answer(r, CHROME);
}

static void make_page(serve_request *r)
{
    answer(r, PAGE);
}

void serve_trace_get(serve_request *r)
{
    int type = serve_accepts(r, types);

    if (type >= 0) {
        r->apart = type == PICTURE ? draw : type == CHROME ? export : make_page;
    }
}
