/* The file of a history: whole lines, appended under a lock. */
#include "extras/tables/history/record/record.h"

#include "extras/tables/history/record/cut.h"
#include "foundation/base/format.h"
#include "foundation/os/file.h"
#include "foundation/os/line_log.h"

#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>

cairn_status record_check_format(const char *path, cairn_error *error)
{
    static const char member[] = "\"format\":";
    char head[4096] = "";
    struct stat there;

    if (stat(path, &there) == 0 && S_ISREG(there.st_mode)) {
        (void)cairn_file_read_line(path, head, sizeof head);
    }
    const char *found = strstr(head, member); /* within a string the quotes would be escaped */
    return cairn_format_check(path, found == NULL ? 1 : cairn_format_after(found, member), HISTORY_FORMAT, error);
}

int record_open(const char *path, int *file)
{
    const int flags = O_APPEND | O_CREAT | O_CLOEXEC;
    struct stat there;
    bool special = stat(path, &there) == 0 && !S_ISREG(there.st_mode);
    int opened = special ? -1 : open(path, O_RDWR | flags, 0666); /* its last byte is looked at */

    opened = opened < 0 ? open(path, O_WRONLY | flags, 0666) : opened;
    if (opened < 0) {
        return errno;
    }
    *file = opened;
    return 0;
}

int record_append(int file, json_t *line)
{
    char *text = line == NULL ? NULL : json_dumps(line, JSON_COMPACT);
    size_t bytes = text == NULL ? 0 : strlen(text);
    int fault;

    json_decref(line);
    if (text == NULL) {
        return ENOMEM;
    }
    text[bytes] = '\n'; /* in place of the end */
    fault = cairn_flock(file, LOCK_EX) && cairn_line_log_append(file, HISTORY_CUT, text, bytes + 1) ? 0 : errno;
    (void)cairn_flock(file, LOCK_UN);
    free(text);
    return fault;
}
