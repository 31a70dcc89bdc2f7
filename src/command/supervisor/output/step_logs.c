/* The stand-in of a step keeps what it has passed on as RUNDIR_STEP_LOGGED_OUTPUT, if that has gone
 * straight to the script's own stream. This file looks for that text in the script's copy. It must
 * be there in one piece and only once, or it could be another command's.
 *
 * The steps' files stay as they are. So a script that is resumed after a crash in the middle of this
 * has its log corrected again, or else reported. */
#include "command/supervisor/output/step_logs.h"

#include "foundation/base/array.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/provisional.h"
#include "foundation/rundir/steps/step.h"

#include <fcntl.h>
#include <inttypes.h>
#include <sys/mman.h>
#include <unistd.h>

#define NOWHERE SIZE_MAX

static const char *step_file(char path[static CAIRN_PATH_BYTES], const cairn_step_logs *logs, uint64_t step,
                             cairn_rundir_entry entry)
{
    (void)cairn_rundir_numbered(path, logs->dir, entry, step, NULL);
    return path;
}

static const char *exact_file(char path[static CAIRN_PATH_BYTES], const cairn_step_logs *logs, uint64_t step,
                              bool is_errors)
{
    return step_file(path, logs, step, is_errors ? RUNDIR_STEP_EXACT_ERRORS : RUNDIR_STEP_EXACT_OUTPUT);
}

/* The script has gone back to before a revoked step, and its log with it. */
static bool has_differed(const cairn_step_logs *logs, uint64_t step, bool is_errors)
{
    char path[CAIRN_PATH_BYTES];

    return access(exact_file(path, logs, step, is_errors), F_OK) == 0 &&
           !cairn_provisional_is_revoked(step_file(path, logs, step, RUNDIR_STEP));
}

/* ---------------------------------------------------------------- replacing */

typedef struct text {
    const char *data; /* NULL: the file cannot be read */
    size_t bytes;
} text;

static text map_file(const char *path)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    text mapped = {.data = fd >= 0 ? "" : NULL, .bytes = (size_t)cairn_output_fd_size(fd)};

    if (fd >= 0 && mapped.bytes > 0) {
        const void *const data = mmap(NULL, mapped.bytes, PROT_READ, MAP_PRIVATE, fd, 0);

        mapped.data = data != MAP_FAILED ? data : NULL;
    }
    cairn_close(&fd);
    return mapped;
}

static void unmap(text mapped)
{
    if (mapped.data != NULL && mapped.bytes > 0) {
        (void)munmap((void *)mapped.data, mapped.bytes);
    }
}

static size_t find_only(text whole, text part)
{
    if (whole.data == NULL || part.data == NULL || part.bytes == 0) {
        return NOWHERE;
    }
    const char *const found = memmem(whole.data, whole.bytes, part.data, part.bytes);

    if (found == NULL) {
        return NOWHERE;
    }
    const size_t at = (size_t)(found - whole.data);

    return memmem(found + 1, whole.bytes - at - 1, part.data, part.bytes) == NULL ? at : NOWHERE;
}

static bool write_copy(const char *path, const text parts[static 3])
{
    char temporary[CAIRN_PATH_BYTES];
    cairn_status status = cairn_path_format(temporary, NULL, "%s.tmp", path);
    const int fd = open(temporary, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);

    for (size_t i = 0; fd >= 0 && i < 3; i++) {
        if (!cairn_write_all(fd, parts[i].data, parts[i].bytes)) {
            status = CAIRN_E_IO;
        }
    }
    return fd >= 0 && cairn_publish_file(fd, temporary, path, status, NULL) == CAIRN_OK;
}

/* Returns the offset from which the copy has changed, or NOWHERE. */
static size_t replace_step(const cairn_step_logs *logs, const char *copy_path, uint64_t step, bool is_errors)
{
    char path[CAIRN_PATH_BYTES];
    const text copy = map_file(copy_path);
    const text exact = map_file(exact_file(path, logs, step, is_errors));
    const text logged =
        map_file(step_file(path, logs, step, is_errors ? RUNDIR_STEP_LOGGED_ERRORS : RUNDIR_STEP_LOGGED_OUTPUT));
    size_t at = exact.data != NULL ? find_only(copy, logged) : NOWHERE;

    if (at != NOWHERE) {
        const size_t end = at + logged.bytes;

        if (!write_copy(copy_path, (text[]){{copy.data, at}, exact, {copy.data + end, copy.bytes - end}})) {
            at = NOWHERE;
        }
    }
    unmap(copy);
    unmap(exact);
    unmap(logged);
    return at;
}

/* Tells the stream that the copy is new from this offset on. */
static bool record_rollback(const cairn_destination *d, const char *copy_path, size_t offset)
{
    cairn_output_file file = {.fd = open(copy_path, O_RDONLY | O_CLOEXEC)};
    const uint64_t size = cairn_output_fd_size(file.fd);
    cairn_output_position position = {0};

    cairn_close(&file.fd);
    if (!cairn_output_measure(d->directory, 0, offset, &position) ||
        cairn_output_write_rollback(d->directory, 0, position, &file.epoch, NULL) != CAIRN_OK) {
        return false;
    }
    if (cairn_output_measure(d->directory, 0, size, &position)) {
        (void)cairn_path_format(file.directory, NULL, "%s", d->directory);
        cairn_output_note_synced(&file, position);
    }
    return true;
}

void cairn_step_logs_replace(cairn_step_logs *logs, cairn_destination *d, bool is_errors)
{
    char copy_path[CAIRN_PATH_BYTES];
    const size_t count_before = logs->count;
    size_t first_change = NOWHERE;

    if (logs->dir == NULL || !d->is_file || d->has_damaged_source) {
        return;
    }
    (void)cairn_rundir_child(copy_path, d->directory, RUNDIR_RANK_OUTPUT, 0, NULL);
    for (uint64_t step = cairn_step_count(logs->dir); step > 0; step--) {
        if (!has_differed(logs, step, is_errors) || cairn_destination_lacks_copy(d) ||
            !CAIRN_RESERVE(logs->replaced, logs->capacity, logs->count + 1)) {
            continue;
        }
        const size_t at = replace_step(logs, copy_path, step, is_errors);

        if (at != NOWHERE) {
            logs->replaced[logs->count++] = (2 * step) + is_errors;
            first_change = at < first_change ? at : first_change;
        }
    }
    if (first_change != NOWHERE && !record_rollback(d, copy_path, first_change)) {
        logs->count = count_before;
    }
}

/* ---------------------------------------------------------------- reporting */

static bool is_replaced(const cairn_step_logs *logs, uint64_t step, bool is_errors)
{
    for (size_t i = 0; i < logs->count; i++) {
        if (logs->replaced[i] == (2 * step) + is_errors) {
            return true;
        }
    }
    return false;
}

static void report(const cairn_step_logs *logs, cairn_console *console, uint64_t step, bool is_errors, bool has_failed)
{
    char exact[CAIRN_PATH_BYTES];
    char clause[200];

    if (!has_differed(logs, step, is_errors) || is_replaced(logs, step, is_errors)) {
        return;
    }
    const cairn_inexact finding = cairn_console_finding(console, NULL, exact_file(exact, logs, step, is_errors));

    (void)snprintf(clause, sizeof clause,
                   "standard %s of step %" PRIu64 " has lines that came out differently after a rollback",
                   is_errors ? "error" : "output", step);
    if (has_failed) {
        cairn_console_print(console, CAIRN_WARNING, "%s; the exact output is in %s", clause, exact);
    } else {
        cairn_inexact_record(&finding, "%s", clause);
    }
}

void cairn_step_logs_report(const cairn_step_logs *logs, cairn_console *console, bool has_failed)
{
    const uint64_t count = logs->dir != NULL ? cairn_step_count(logs->dir) : 0;

    for (uint64_t step = 1; step <= count; step++) {
        report(logs, console, step, false, has_failed);
        report(logs, console, step, true, has_failed);
    }
}
