#include "foundation/rundir/run_record.h"

#include "foundation/base/build.h"
#include "foundation/base/checksum.h"
#include "foundation/base/format.h"
#include "foundation/base/json.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/rundir/checked_text.h"
#include "foundation/rundir/paths.h"

#include <cairn/version.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define RECORD_FORMAT      1
#define TRANSPARENT_FORMAT 2
#define RECORD_BYTES_MAX   ((off_t)64 << 20)
#define UNCHECKED_MEMBER   "finished" /* finish_in_place sets it; no flipped bit leaves it valid */

static cairn_lock *dir_lock;

void cairn_run_record_fence(cairn_lock *lock)
{
    dir_lock = lock;
}

/* The member is optional. */
static bool take_digest(const json_t *root, const char *name, char text[CAIRN_DIGEST_TEXT_BYTES])
{
    const json_t *value = json_object_get(root, name);
    cairn_digest digest;

    if (value == NULL) {
        return true;
    }
    if (json_string_length(value) != CAIRN_DIGEST_TEXT_BYTES - 1 ||
        !cairn_digest_parse(json_string_value(value), &digest)) {
        return false;
    }
    cairn_digest_print(digest, text);
    return true;
}

static bool put_digest(json_t *root, const char *name, const char *text)
{
    return text[0] == '\0' || json_object_set_new(root, name, json_string(text)) == 0;
}

static bool take_number(const json_t *object, const char *name, uint64_t *number)
{
    const json_t *value = json_object_get(object, name);

    *number = (uint64_t)json_integer_value(value);
    return json_is_integer(value) && json_integer_value(value) >= 0;
}

static bool take_history(const json_t *root, cairn_run_record *record)
{
    const json_t *from = json_object_get(root, "from");
    const json_t *back = json_object_get(root, "back");
    const json_t *dir = json_object_get(from, "dir");

    record->from = dir == NULL ? NULL : cairn_json_text_of(dir);
    return (from == NULL || (record->from != NULL && take_number(from, "snapshot", &record->from_snapshot))) &&
           (back == NULL ||
            (take_number(back, "to", &record->back.to) && take_number(back, "last", &record->back.last) &&
             take_number(back, "job", &record->back.job) && take_number(back, "asked", &record->back.asked) &&
             record->back.last > 0));
}

static bool put_history(json_t *root, const cairn_run_record *record)
{
    const cairn_run_back *back = &record->back;

    return (record->from == NULL ||
            json_object_set_new(root, "from",
                                json_pack("{s:o, s:I}", "dir", cairn_json_text(record->from), "snapshot",
                                          (json_int_t)record->from_snapshot)) == 0) &&
           (back->last == 0 || json_object_set_new(root, "back",
                                                   json_pack("{s:I, s:I, s:I, s:I}", "to", (json_int_t)back->to, "last",
                                                             (json_int_t)back->last, "job", (json_int_t)back->job,
                                                             "asked", (json_int_t)back->asked)) == 0);
}

static bool take_clock_gaps(const json_t *root, cairn_clock_gaps *gaps)
{
    const json_t *text = json_object_get(root, "clock_gaps");

    return text == NULL || (json_is_string(text) && cairn_clock_gaps_parse(json_string_value(text), gaps));
}

static bool put_clock_gaps(json_t *root, const cairn_clock_gaps *gaps)
{
    char text[CAIRN_CLOCK_GAPS_TEXT_BYTES];

    return gaps->count == 0 ||
           json_object_set_new(root, "clock_gaps", json_string(cairn_clock_gaps_format(text, gaps))) == 0;
}

static cairn_status take_record(const json_t *root, const char *path, cairn_run_record *record, cairn_error *error)
{
    const json_t *run = json_object_get(root, "run");
    const json_t *finished = json_object_get(root, "finished");
    const json_t *launches = json_object_get(root, "launches");
    const json_t *arguments = json_object_get(root, "arguments");
    const json_t *format = json_object_get(root, "format");
    const json_t *previous = json_object_get(root, "previous");
    const json_t *local = json_object_get(root, "local");
    const json_t *transparent = json_object_get(root, "transparent");

    if (!json_is_integer(format) || json_integer_value(format) < 1) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: format is missing or wrong", path);
    }
    const unsigned known = transparent != NULL ? TRANSPARENT_FORMAT : RECORD_FORMAT;
    if (cairn_format_check(path, (uint64_t)json_integer_value(format), known, error) != CAIRN_OK) {
        return CAIRN_E_VERSION;
    }
    if (!take_digest(root, "input", record->input) || !take_digest(root, "program", record->program) ||
        (previous != NULL && (!json_is_integer(previous) || json_integer_value(previous) < 0))) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: input, program or previous is wrong", path);
    }
    if (!take_history(root, record)) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: from or back is wrong", path);
    }
    if (!take_clock_gaps(root, &record->clock_gaps)) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: clock_gaps is wrong", path);
    }
    record->previous = (uint64_t)json_integer_value(previous);
    if (transparent != NULL && (json_integer_value(transparent) < 1 || json_integer_value(transparent) > UINT32_MAX)) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: transparent is not a number of ranks", path);
    }
    record->transparent = (uint32_t)json_integer_value(transparent);
    record->script = json_is_true(json_object_get(root, "script"));
    if (!json_is_string(run) || !cairn_run_is_id(json_string_value(run))) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: run is not 16 hex digits", path);
    }
    if (!json_is_boolean(finished) || !json_is_integer(launches) || json_integer_value(launches) < 0 ||
        json_integer_value(launches) > UINT32_MAX || !json_is_array(arguments) ||
        json_array_size(arguments) > UINT32_MAX) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: finished, launches or arguments is missing or wrong", path);
    }
    memcpy(record->run, json_string_value(run), CAIRN_RUN_BYTES);
    record->finished = json_is_true(finished);
    record->launches = (uint32_t)json_integer_value(launches);
    record->arguments = calloc(json_array_size(arguments) + 1, sizeof *record->arguments);
    if (record->arguments == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", path);
    }
    record->local = local == NULL ? NULL : cairn_json_text_of(local);
    if (local != NULL && record->local == NULL) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: local is not a string", path);
    }
    for (size_t i = 0; i < json_array_size(arguments); i++) {
        record->arguments[i] = cairn_json_text_of(json_array_get(arguments, i));
        if (record->arguments[i] == NULL) {
            return cairn_fail(error, CAIRN_E_CORRUPT, "%s: argument %zu is not a string", path, i);
        }
        record->argument_count++;
    }
    return CAIRN_OK;
}

/* It does not block on a FIFO of this name. */
static cairn_status load(const char *path, char **text, size_t *bytes, cairn_error *error)
{
    struct stat found;
    const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);

    if (fd < 0) {
        return cairn_fail_errno(error, errno, path, "open");
    }
    const cairn_status status = fstat(fd, &found) == 0 && S_ISREG(found.st_mode) && found.st_size <= RECORD_BYTES_MAX
                                    ? cairn_file_read_fd(fd, path, RECORD_BYTES_MAX, text, bytes, error)
                                    : cairn_fail(error, CAIRN_E_CORRUPT, "%s: not a file that Cairn wrote", path);
    (void)close(fd);
    return status;
}

cairn_status cairn_run_record_read(const char *dir, cairn_run_record **out, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char *text = NULL;
    size_t bytes = 0;
    json_error_t fault;
    json_t *root = NULL;
    cairn_run_record *record = NULL;
    cairn_status status;

    *out = NULL;
    (void)cairn_rundir_path(path, dir, RUNDIR_RECORD, NULL);
    status = load(path, &text, &bytes, error);
    if (status != CAIRN_OK) {
        goto out;
    }
    root = json_loadb(text, bytes, JSON_REJECT_DUPLICATES, &fault);
    record = calloc(1, sizeof *record);
    if (root == NULL) {
        status = cairn_fail(error, CAIRN_E_CORRUPT, "%s: line %d: %s", path, fault.line, fault.text);
    } else if (record == NULL) {
        status = cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", path);
    } else {
        status = take_record(root, path, record, error);
        status = status == CAIRN_OK ? cairn_json_check(root, UNCHECKED_MEMBER, path, error) : status;
    }
    if (status == CAIRN_OK) {
        *out = record;
        record = NULL;
    }
out:
    cairn_run_record_free(record);
    json_decref(root);
    free(text);
    return status;
}

cairn_status cairn_run_record_write(const char *dir, const cairn_run_record *record, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    json_t *arguments = json_array();
    json_t *root = NULL;
    char *text = NULL;
    bool good = arguments != NULL;
    cairn_status status;

    (void)cairn_rundir_path(path, dir, RUNDIR_RECORD, NULL);
    for (uint32_t i = 0; i < record->argument_count && good; i++) {
        good = json_array_append_new(arguments, cairn_json_text(record->arguments[i])) == 0;
    }
    root = json_pack("{s:i, s:s, s:b, s:I, s:s, s:s, s:O}", "format",
                     record->transparent > 0 ? TRANSPARENT_FORMAT : RECORD_FORMAT, "run", record->run, "finished",
                     record->finished ? 1 : 0, "launches", (json_int_t)record->launches, "cairn", cairn_version(),
                     "commit", cairn_source_commit, "arguments", arguments);
    if (root != NULL && record->local != NULL) {
        good = good && json_object_set_new(root, "local", cairn_json_text(record->local)) == 0;
    }
    if (root != NULL && record->previous > 0) {
        good = good && json_object_set_new(root, "previous", json_integer((json_int_t)record->previous)) == 0;
    }
    if (root != NULL && record->transparent > 0) {
        good = good && json_object_set_new(root, "transparent", json_integer(record->transparent)) == 0;
    }
    if (root != NULL && record->script) {
        good = good && json_object_set_new(root, "script", json_true()) == 0;
    }
    good = good && root != NULL && put_history(root, record) && put_digest(root, "input", record->input) &&
           put_digest(root, "program", record->program) && put_clock_gaps(root, &record->clock_gaps);
    text = good ? cairn_json_dump_checked(root, UNCHECKED_MEMBER) : NULL;
    status =
        text != NULL ? cairn_make_directories(dir, error) : cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", path);
    if (text != NULL && status == CAIRN_OK) {
        status = dir_lock != NULL ? cairn_lock_replace_file(dir_lock, path, text, strlen(text), error)
                                  : cairn_replace_file(path, text, strlen(text), error);
    }
    free(text);
    json_decref(root);
    json_decref(arguments);
    return status;
}

/* The two values have the same length, so this needs no new block. */
static bool finish_in_place(const char *dir, const cairn_run_record *record)
{
    char path[CAIRN_PATH_BYTES];
    char start[256];
    char wanted[CAIRN_RUN_BYTES + 64];
    const int length = snprintf(wanted, sizeof wanted, "\"run\": \"%s\",\n  \"finished\": false", record->run);

    (void)cairn_rundir_path(path, dir, RUNDIR_RECORD, NULL);
    const char *const found = cairn_file_read_start(path, start, sizeof start) > 0 ? strstr(start, wanted) : NULL;
    const int fd = found != NULL ? open(path, O_WRONLY | O_CLOEXEC) : -1;
    if (fd < 0) {
        return false;
    }
    const uint64_t offset = (uint64_t)(found + length - start) - strlen("false");
    const bool is_written = (dir_lock == NULL || cairn_lock_verify(dir_lock, NULL) == CAIRN_OK) &&
                            cairn_write_at(fd, "true ", strlen("false"), offset, path, NULL) == CAIRN_OK &&
                            fsync(fd) == 0;
    return close(fd) == 0 && is_written;
}

cairn_status cairn_run_record_finish(const char *dir, cairn_run_record *record, cairn_error *error)
{
    record->finished = true;
    const cairn_status status = cairn_run_record_write(dir, record, error);

    return status == CAIRN_OK || finish_in_place(dir, record) ? CAIRN_OK : status;
}

void cairn_run_record_free(cairn_run_record *record)
{
    if (record == NULL) {
        return;
    }
    for (uint32_t i = 0; record->arguments != NULL && i < record->argument_count; i++) {
        free(record->arguments[i]);
    }
    free(record->arguments);
    free(record->local);
    free(record->from);
    free(record);
}

bool cairn_run_is_id(const char *text)
{
    return strlen(text) == CAIRN_RUN_BYTES - 1 && strspn(text, "0123456789abcdef") == CAIRN_RUN_BYTES - 1;
}
