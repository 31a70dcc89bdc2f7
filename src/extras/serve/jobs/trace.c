/* The trace of a job: a space-time diagram as SVG or as a page, or Chrome's trace format. A trace
 * may be large, so `cairn trace` converts it in a process of its own. */
#include "extras/serve/http/workers.h"
#include "extras/serve/jobs/handlers.h"
#include "extras/serve/jobs/launch.h"
#include "foundation/os/child.h"

#include <fcntl.h>
#include <unistd.h>

enum { SVG, CHROME, HTML };

static const char *const types[] = {"image/svg+xml", SERVE_JSON, "text/html; charset=utf-8", NULL};

/* An export has all events, which may not fit in memory. */
static int open_output(serve_request *r, int format)
{
    const int fd = format == SVG ? -1 : open(r->dir, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);

    if (fd < 0) {
        return serve_memory_file(r);
    }
    return serve_own_fd(r, fd) ? fd : -1;
}

static void convert(serve_request *r, void *state)
{
    static const char *const options[] = {[SVG] = NULL, [CHROME] = "--format=chrome", [HTML] = "--format=html"};
    const int format = (int)(intptr_t)state;
    const char *const *argv = CAIRN_ARGV("cairn", "trace", format == SVG ? "draw" : "export", r->dir, options[format]);
    const int output = open_output(r, format);
    const int errors = output < 0 ? -1 : serve_memory_file(r);
    char message[400] = "";

    if (errors < 0) {
        return;
    }
    if (serve_run_program(NULL, argv, output, errors) == 0) {
        serve_respond_file(r, types[format], output, NULL);
    } else {
        (void)!pread(errors, message, sizeof message - 1, 0);
        message[strcspn(message, "\n")] = '\0';
        serve_log(r, message);
        serve_fail(r, SERVE_NOT_FOUND, "the job has no readable trace; run it with --trace");
    }
}

void serve_trace_get(serve_request *r)
{
    const int format = serve_negotiate(r, types);

    if (format >= 0) {
        serve_defer(r, SERVE_CHILD_POOL, convert, NULL, (void *)(intptr_t)format);
    }
}
