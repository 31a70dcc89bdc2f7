#include "command/supervisor/output/notices.h"

#include "command/supervisor/output/neighbours.h"
#include "foundation/os/file.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define TAIL_BYTES 2048

static const char *find_between(const char *begin, const char *end, const char *part)
{
    return memmem(begin, (size_t)(end - begin), part, strlen(part));
}

/* "slurmstepd: error: *** JOB 12 ON moss CANCELLED AT 2024-05-17T09:30:00 DUE TO JOB REQUEUE ***"
 * may follow an incomplete line of the script. Returns NULL if the last line has no notice. */
static const char *find_last(const char *text, const char *end, const char *middle, bool needs_cause)
{
    const char *line = end > text ? end - 1 : text;

    while (line > text && line[-1] != '\n') {
        line--;
    }
    const char *const notice = find_between(line, end, middle);

    if (notice == NULL || find_between(notice, end, " ***\n") == NULL ||
        (needs_cause && find_between(notice, end, " DUE TO ") == NULL)) {
        return NULL;
    }
    const char *const name = find_between(line, notice, "slurmstepd");

    if (name != NULL) {
        return name;
    }
    /* Newer releases begin with the time, in brackets. */
    const char *const bracket = memrchr(line, '[', (size_t)(notice - line));

    return bracket != NULL ? bracket : notice;
}

size_t cairn_notices_find(const char *text, const char *id, bool needs_cause)
{
    const char *end = text + strlen(text);
    char middle[128];

    (void)snprintf(middle, sizeof middle, "error: *** JOB %s ON ", id);
    for (const char *notice; (notice = find_last(text, end, middle, needs_cause)) != NULL;) {
        end = notice;
    }
    return (size_t)(end - text);
}

void cairn_notices_remove(int fd, const char *id, bool needs_cause, uint64_t from)
{
    const uint64_t size = cairn_output_fd_size(fd);

    if (id == NULL || size <= from || !cairn_output_fd_is_file(fd)) {
        return;
    }
    char tail[TAIL_BYTES + 1] = "";
    const size_t bytes = size - from < TAIL_BYTES ? (size_t)(size - from) : TAIL_BYTES;
    int reader = cairn_output_fd_reopen(fd);
    const bool is_read = cairn_pread_all(reader, tail, bytes, size - bytes) == (ssize_t)bytes;
    const char *const nul = memrchr(tail, '\0', bytes);
    const char *const text = nul != NULL ? nul + 1 : tail;
    const size_t removed = is_read ? strlen(text) - cairn_notices_find(text, id, needs_cause) : 0;

    cairn_close(&reader);
    if (removed > 0 && cairn_neighbours_exclude(fd)) {
        (void)(cairn_output_fd_size(fd) != size || ftruncate(fd, (off_t)(size - removed)) == 0);
        cairn_appenders_admit(fd);
    }
}
