#include "command/supervisor/output/neighbours.h"

#include "foundation/base/parse.h"
#include "foundation/os/file.h"
#include "foundation/os/line_log.h"
#include "foundation/os/proc.h"
#include "foundation/scheduler/scheduler.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define EXAMINED_BYTES ((size_t)1 << 20) /* on each side of a text in doubt */
#define DIGITS         "0123456789"

static bool has_own_log;

/* ---------------------------------------------------------------- whose file it is */

void cairn_neighbours_declare_own_log(void)
{
    has_own_log = true;
}

/* Counts the numbers in a name that equal `value`, which may be NULL. */
static unsigned count_number(const char *name, const char *value)
{
    unsigned count = 0;

    for (const char *at = name; value != NULL && (at = strpbrk(at, DIGITS)) != NULL; at += strspn(at, DIGITS)) {
        count += cairn_leading_u64(at, 0) == cairn_leading_u64(value, UINT64_MAX);
    }
    return count;
}

/* As by %j, or by %A and %a. One task of an array has the id of the whole array. */
static bool is_named_after_job(int fd)
{
    const char *const job = cairn_scheduler_getenv(SCHEDULER_JOB_ID);
    const char *const array = cairn_scheduler_getenv(SCHEDULER_ARRAY_ID);
    const char *const task = cairn_scheduler_getenv(SCHEDULER_ARRAY_TASK);
    char path[CAIRN_PATH_BYTES];

    if (job == NULL || !cairn_proc_fd_path(fd, path)) {
        return false;
    }
    const char *const name = cairn_path_base(path);

    if (array == NULL || count_number(name, array) == 0) {
        return count_number(name, job) > 0;
    }
    const bool is_twice = task != NULL && strcmp(array, task) == 0;

    return count_number(name, task) > (is_twice ? 1U : 0U);
}

bool cairn_neighbours_may_append(int fd)
{
    const bool is_log = cairn_output_fds_are_one(fd, STDOUT_FILENO) || cairn_output_fds_are_one(fd, STDERR_FILENO);

    return cairn_output_fd_appends(fd) && !(has_own_log && is_log) && !is_named_after_job(fd);
}

bool cairn_neighbours_is_self_or_ancestor(pid_t pid)
{
    pid_t own = getpid();

    while (own > 0 && own != pid) {
        own = cairn_proc_parent(own);
    }
    return own == pid;
}

/* Names are compared, since a look at another process's file may wait for a dead server. */
bool cairn_neighbours_print_to(int fd)
{
    char name[CAIRN_PATH_BYTES] = "";
    char path[CAIRN_PATH_BYTES];
    char found[CAIRN_PATH_BYTES];
    const ssize_t length = readlink(cairn_proc_path(path, getpid(), "fd/%d", fd), name, sizeof name);

    CAIRN_PROC_EACH(pid) {
        for (int stream = STDOUT_FILENO; stream <= STDERR_FILENO && length > 0; stream++) {
            if (readlink(cairn_proc_path(path, pid, "fd/%d", stream), found, sizeof found) == length &&
                memcmp(found, name, (size_t)length) == 0 && !cairn_neighbours_is_self_or_ancestor(pid) &&
                cairn_proc_parent(pid) != getpid()) {
                return true;
            }
        }
    }
    return false;
}

/* ---------------------------------------------------------------- locks */

bool cairn_neighbours_exclude(int fd)
{
    if (!cairn_neighbours_may_append(fd)) {
        return cairn_append_lock(fd, CAIRN_APPEND_LOCK_SECONDS);
    }
    if (fd == STDOUT_FILENO && cairn_output_fds_are_one(fd, STDERR_FILENO) && cairn_output_fd_appends(STDERR_FILENO)) {
        (void)dup2(fd, STDERR_FILENO); /* as after `>>log 2>>log` */
    }
    return cairn_appenders_keep_out(fd, cairn_scheduler_getenv(SCHEDULER_ARRAY_TASK) != NULL);
}

/* ---------------------------------------------------------------- whose lines they are */

static bool is_notice(const char *line, size_t bytes)
{
    for (const char *const *sign = cairn_scheduler_current()->notices; *sign != NULL; sign++) {
        if (memmem(line, bytes, *sign, strlen(*sign)) != NULL) {
            return true;
        }
    }
    return memmem(line, bytes, "cairn: ", strlen("cairn: ")) != NULL;
}

bool cairn_neighbours_are_notices(const char *text, size_t bytes)
{
    for (size_t length = 0; bytes > 0; text += length, bytes -= length) {
        const char *const newline = memchr(text, '\n', bytes);

        length = newline != NULL ? (size_t)(newline + 1 - text) : bytes;
        if (length > 1 && !is_notice(text, length)) { /* a message may have ended a line first */
            return false;
        }
    }
    return true;
}

typedef struct span {
    size_t begin, end;
} span;

static bool is_line(const cairn_lines *lines, span line)
{
    return lines->end - lines->begin == line.end - line.begin &&
           memcmp(lines->data + lines->begin, lines->data + line.begin, line.end - line.begin) == 0;
}

/* Marks the bytes of the earlier pieces in `is_own`, and returns the last line of the last one. The
 * text has the file from `start` on. */
static span mark_pieces(cairn_piece_list *pieces, const cairn_lines *text, uint64_t start, uint64_t recorded,
                        bool *is_own)
{
    cairn_output_piece piece;
    span last = {0};

    for (uint64_t i = pieces->count; i-- > 0;) {
        if (!cairn_piece_list_get(pieces, i, &piece) || piece.text.offset >= recorded) {
            continue;
        }
        const uint64_t piece_end = piece.text.offset + piece.text.bytes;
        const uint64_t end = piece_end < recorded ? piece_end : recorded;

        if (end <= start) {
            break;
        }
        const span own = {piece.text.offset > start ? (size_t)(piece.text.offset - start) : 0, (size_t)(end - start)};

        memset(is_own + own.begin, true, own.end - own.begin);
        if (last.end == 0) {
            const char *const newline = memrchr(text->data, '\n', own.end - 1);

            last = (span){newline != NULL ? (size_t)(newline + 1 - text->data) : 0, own.end};
        }
    }
    return last;
}

/* Another job that prints as this one does has also printed the line before the text, or the text's
 * first line a second time. Without an earlier line that cannot be told. Nor is it enough if the
 * write may never have begun, and any other job prints here. */
static bool is_unique(cairn_lines *text, const bool *is_own, span before, span first, const cairn_found_text *found)
{
    bool has_others = false;

    while (cairn_lines_next(text)) {
        if (is_own[text->begin]) {
            continue;
        }
        if (is_line(text, before) || is_line(text, first)) {
            return false;
        }
        has_others = has_others || !is_notice(text->data + text->begin, text->end - text->begin);
    }
    return !found->is_shared || (before.end > 0 && (found->was_written || !has_others));
}

bool cairn_neighbours_rule_out(int fd, cairn_piece_list *pieces, const cairn_found_text *found)
{
    const uint64_t start = found->recorded > EXAMINED_BYTES ? found->recorded - EXAMINED_BYTES : 0;
    const size_t at = (size_t)(found->offset - start);
    const size_t capacity = at + (size_t)found->bytes + EXAMINED_BYTES;
    bool *const is_own = calloc(capacity, sizeof *is_own);
    cairn_lines text = {.data = malloc(capacity)};
    const ssize_t got = is_own != NULL && text.data != NULL ? cairn_pread_all(fd, text.data, capacity, start) : 0;
    bool is_ruled_out = false;

    if (got > 0 && (size_t)got >= at + found->bytes) {
        const char *const newline = memchr(text.data + at, '\n', (size_t)found->bytes);
        const span first = {at, newline != NULL ? (size_t)(newline + 1 - text.data) : at + (size_t)found->bytes};
        const span before = mark_pieces(pieces, &text, start, found->recorded, is_own);

        text.bytes = (size_t)got;
        memset(is_own + at, true, (size_t)found->bytes);
        /* Others append whole lines. */
        is_ruled_out = text.data[at + found->bytes - 1] != '\n' || is_unique(&text, is_own, before, first, found);
    }
    free(is_own);
    free(text.data);
    return is_ruled_out;
}
