#include "foundation/rundir/ending.h"

#include "foundation/base/parse.h"
#include "foundation/os/detour.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/rundir/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define LINE_BYTES       768
#define STATUS_MAX       255
#define PREFIX           "cairn-ending 1 launch "
#define LEFTOVERS_PREFIX "cairn-leftovers 1 launch "
#define OBSTACLE_PREFIX  "cairn-obstacle 1 launch "

static cairn_status write_line(const char *dir, cairn_rundir_entry entry, const char *text, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char line[LINE_BYTES + 1];

    (void)cairn_rundir_path(path, dir, RUNDIR_STATUS, NULL);
    (void)cairn_detour_check(path);
    (void)cairn_rundir_path(path, dir, entry, NULL);
    (void)snprintf(line, sizeof line, "%-*.*s\n", LINE_BYTES - 1, LINE_BYTES - 1, text);
    const int fd = cairn_fs_create(path, O_WRONLY, CAIRN_FILE_MODE);
    if (fd < 0) {
        return cairn_fail_errno(error, errno, path, "open");
    }
    const cairn_status status = cairn_write_at(fd, line, LINE_BYTES, 0, path, error);
    return close(fd) != 0 && status == CAIRN_OK ? cairn_fail_errno(error, errno, path, "close") : status;
}

/* Removes the padding. */
static bool read_line(const char *dir, cairn_rundir_entry entry, char line[LINE_BYTES + 2])
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(path, dir, entry, NULL);
    if (cairn_file_read_start(path, line, LINE_BYTES + 2) != LINE_BYTES || line[LINE_BYTES - 1] != '\n') {
        return false;
    }
    for (size_t length = LINE_BYTES; length > 0 && (line[length - 1] == ' ' || line[length - 1] == '\n');) {
        line[--length] = '\0';
    }
    return true;
}

cairn_status cairn_ending_clear(const char *dir, cairn_error *error)
{
    return write_line(dir, RUNDIR_ENDING, "", error);
}

cairn_status cairn_ending_write(const char *dir, uint32_t launch, const cairn_ending *ending, cairn_error *error)
{
    char text[LINE_BYTES];
    cairn_ending earlier;

    if (cairn_ending_read(dir, launch, &earlier)) {
        return CAIRN_OK;
    }
    (void)snprintf(text, sizeof text, PREFIX "%" PRIu32 " status %d %s %s", launch, ending->status,
                   ending->is_own ? "own" : "cairn", ending->text);
    return write_line(dir, RUNDIR_ENDING, text, error);
}

bool cairn_ending_read(const char *dir, uint32_t launch, cairn_ending *ending)
{
    char line[LINE_BYTES + 2];
    const char *at = line;
    uint32_t found = 0;
    uint32_t status = 0;

    if (!read_line(dir, RUNDIR_ENDING, line) || !cairn_take_text(&at, PREFIX) || !cairn_take_u32(&at, &found) ||
        !cairn_take_text(&at, " status ") || !cairn_take_u32(&at, &status) || !cairn_take_text(&at, " ") ||
        found != launch || status > STATUS_MAX) {
        return false;
    }
    const bool is_own = cairn_take_text(&at, "own");
    if ((!is_own && !cairn_take_text(&at, "cairn")) || (*at != '\0' && !cairn_take_text(&at, " "))) {
        return false;
    }
    ending->status = (int)status;
    ending->is_own = is_own;
    (void)snprintf(ending->text, sizeof ending->text, "%.*s", (int)sizeof ending->text - 1, at);
    return true;
}

bool cairn_ending_is_crash(const char *dir, uint32_t launches, uint32_t *rank)
{
    cairn_ending ending;
    const char *at = ending.text;

    if (launches == 0 || !cairn_ending_read(dir, launches - 1, &ending)) {
        return false;
    }
    const bool is_crash = strstr(at, CAIRN_ENDING_CRASHED) != NULL || strstr(at, CAIRN_ENDING_CRASHED_ONCE) != NULL;

    return is_crash && cairn_take_text(&at, "rank ") && cairn_take_u32(&at, rank);
}

bool cairn_leftovers_write(const char *dir, const cairn_leftovers *leftovers)
{
    char line[LINE_BYTES];

    (void)snprintf(line, sizeof line, LEFTOVERS_PREFIX "%" PRIu32 " status %d streams %" PRIu32 "%s", leftovers->launch,
                   leftovers->status, leftovers->streams, leftovers->can_retry ? " retry" : "");
    return write_line(dir, RUNDIR_LEFTOVERS, line, NULL) == CAIRN_OK;
}

cairn_leftovers cairn_leftovers_read(const char *dir)
{
    char line[LINE_BYTES + 2];
    const char *at = line;
    cairn_leftovers found = {0};
    uint32_t status = 0;

    found.exist = read_line(dir, RUNDIR_LEFTOVERS, line) && cairn_take_text(&at, LEFTOVERS_PREFIX) &&
                  cairn_take_u32(&at, &found.launch) && cairn_take_text(&at, " status ") &&
                  cairn_take_u32(&at, &status) && status <= STATUS_MAX && cairn_take_text(&at, " streams ") &&
                  cairn_take_u32(&at, &found.streams);
    found.status = (int)status;
    found.can_retry = found.exist && cairn_take_text(&at, " retry");
    return found;
}

void cairn_obstacle_write(const char *dir, uint32_t launch, const char *text)
{
    char line[LINE_BYTES];

    (void)snprintf(line, sizeof line, OBSTACLE_PREFIX "%" PRIu32 " %s", launch, text);
    (void)write_line(dir, RUNDIR_OBSTACLE, line, NULL);
}

void cairn_obstacle_read(const char *dir, uint32_t launch, char *text, size_t capacity)
{
    char line[LINE_BYTES + 2];
    const char *at = line;
    uint32_t found = 0;
    const bool exists = read_line(dir, RUNDIR_OBSTACLE, line) && cairn_take_text(&at, OBSTACLE_PREFIX) &&
                        cairn_take_u32(&at, &found) && found == launch && cairn_take_text(&at, " ");

    (void)snprintf(text, capacity, "%s", exists ? at : "");
}

bool cairn_obstacle_prevents_stop(const char *text)
{
    return text[0] != '\0' && strstr(text, CAIRN_OBSTACLE_CONNECTION) == NULL &&
           strstr(text, CAIRN_OBSTACLE_HOOK) == NULL;
}
