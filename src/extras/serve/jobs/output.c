/* The output of a job: all of it if a server has started the job, and otherwise the end that
 * `cairn run` keeps. */
#include "command/supervisor/output_copy.h"
#include "extras/serve/jobs/handlers.h"
#include "extras/serve/jobs/job.h"

#include <fcntl.h>
#include <inttypes.h>

/* `?from=` is like an open range, except that there may be nothing left, and that it counts the
 * bytes that a copy has dropped. `?tail=` is the same for a suffix. */
void serve_output_get(serve_request *r)
{
    const char *from = serve_query(r, "from");
    const char *tail = serve_query(r, "tail");
    const bool is_copy = !serve_job_has(r->dir, RUNDIR_JOB_BEGUN);
    serve_response *response = &r->response;
    char path[CAIRN_PATH_BYTES];
    uint64_t count = 0;

    if ((from != NULL) + (tail != NULL) + (serve_header(r, "Range") != NULL) > 1 ||
        ((from != NULL || tail != NULL) && !serve_parse_number(from != NULL ? from : tail, &count))) {
        serve_fail(r, SERVE_BAD_REQUEST, "`from` and `tail` are numbers of bytes, and exclude each other and `Range`");
        return;
    }
    if (is_copy) {
        (void)cairn_rundir_path(path, r->dir, RUNDIR_OUTPUT_COPY, NULL);
    }
    /* A stored file is no symbolic link, which another writer of DIR could aim at the user's files. */
    const int fd = open(is_copy ? path : serve_job_file(path, r->dir, RUNDIR_JOB_OUTPUT),
                        O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    if (fd < 0 && tail != NULL) {
        serve_respond(r, 200, "text/plain; charset=utf-8", "", 0);
    } else if (fd < 0) {
        serve_fail(r, SERVE_NOT_FOUND, "no output of this job has been kept");
    } else if (serve_own_fd(r, fd)) {
        serve_respond_file(r, "text/plain; charset=utf-8", fd, NULL);
    }
    if (response->kind != SERVE_BODY_FILE || (from == NULL && tail == NULL)) {
        return;
    }
    const cairn_output_copy_start start = is_copy ? cairn_output_copy_read_start(fd) : (cairn_output_copy_start){0};
    const uint64_t kept = response->bytes - start.notice_bytes;
    const uint64_t after_from = count < start.dropped          ? kept
                                : count - start.dropped < kept ? kept - (count - start.dropped)
                                                               : 0;
    const uint64_t bytes = from != NULL ? after_from : count < kept ? count : kept;

    response->offset = response->bytes - bytes;
    response->bytes = bytes;
    serve_set_header(r, "Cairn-Offset", "%" PRIu64, start.dropped + kept - bytes);
}
