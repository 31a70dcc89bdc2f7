/* Each finding is a file of its own, named by a hash of its contents. So writers on several hosts
 * need no lock, and a repeated rollback adds nothing. The file has five fields, each ended by a NUL:
 *
 *   the format, the condition, the affected file, its exact copy, the text
 *
 * The condition is empty unless the finding is pending. It is then "STEP BYTES DIGEST": who has
 * recorded the finding, and how the file must begin for it to be dropped. */
#include "foundation/rundir/inexact.h"

#include "foundation/base/checksum.h"
#include "foundation/base/pack.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/notify.h"
#include "foundation/rundir/claim/contents.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/step.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define FORMAT          "1"
#define TEXT_BYTES      (CAIRN_PATH_BYTES + 1000)
#define CONDITION_BYTES 100
#define FILE_BYTES_MAX  ((size_t)1 << 20)

enum { FIELD_FORMAT, FIELD_CONDITION, FIELD_FILE, FIELD_EXACT, FIELD_TEXT, FIELDS };

/* Writes the directory of the findings, and returns the number of the step that `dir` is, or 0. */
static uint64_t locate(char path[static CAIRN_PATH_BYTES], const char *dir)
{
    char outermost[CAIRN_PATH_BYTES];
    uint64_t step = 0;
    const bool is_step = cairn_step_locate(dir, outermost, &step) && cairn_rundir_has(outermost, RUNDIR_RECORD);

    (void)cairn_rundir_path(path, is_step ? outermost : dir, RUNDIR_INEXACT, NULL);
    return is_step ? step : 0;
}

/* ---------------------------------------------------------------- pending findings */

/* Returns -1 for anything but a regular file. */
static int open_regular(const char *path, uint64_t *size)
{
    struct stat about;
    int fd = open(path, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);

    if (fd < 0 || fstat(fd, &about) != 0 || !S_ISREG(about.st_mode)) {
        cairn_close(&fd);
        return -1;
    }
    *size = (uint64_t)about.st_size;
    return fd;
}

/* Leaves the condition empty if the file cannot be read, so that nothing cures the finding. */
static void describe_contents(char condition[static CONDITION_BYTES], const char *file, uint64_t step)
{
    char text[CAIRN_DIGEST_TEXT_BYTES];
    cairn_digest digest;
    uint64_t bytes = 0;
    int fd = open_regular(file, &bytes);

    if (fd >= 0 && cairn_digest_start(fd, bytes, &digest, file, NULL) == CAIRN_OK) {
        cairn_digest_print(digest, text);
        (void)snprintf(condition, CONDITION_BYTES, "%" PRIu64 " %" PRIu64 " %s", step, bytes, text);
    }
    cairn_close(&fd);
}

/* A step must not judge the file of another, whose rollback may not have reached it yet. */
static bool is_cured(const char *condition, const char *file, uint64_t reviewer)
{
    uint64_t step = 0;
    uint64_t bytes = 0;
    cairn_digest expected;
    cairn_digest found;

    if (!cairn_take_u64(&condition, &step) || !cairn_take_text(&condition, " ") ||
        !cairn_take_u64(&condition, &bytes) || !cairn_take_text(&condition, " ") ||
        !cairn_digest_parse(condition, &expected)) {
        return false;
    }
    if (reviewer != 0 && reviewer != step) {
        return false;
    }
    int fd = open_regular(file, &(uint64_t){0});
    const bool is_read = fd >= 0 && cairn_digest_start(fd, bytes, &found, file, NULL) == CAIRN_OK;

    cairn_close(&fd);
    return is_read && cairn_digest_equal(expected, found);
}

/* ---------------------------------------------------------------- recording */

static bool store(const cairn_inexact *finding, const char *exact, const char *text)
{
    char path[CAIRN_PATH_BYTES];
    char condition[CONDITION_BYTES] = "";
    const uint64_t step = locate(path, finding->dir);
    const char *const fields[FIELDS] = {FORMAT, condition, finding->file != NULL ? finding->file : "", exact, text};
    cairn_pack contents = {0};

    if (finding->is_cured_by_repeat) {
        describe_contents(condition, fields[FIELD_FILE], step);
    }
    for (size_t i = 0; i < FIELDS; i++) {
        cairn_pack_bytes(&contents, fields[i], strlen(fields[i]) + 1);
    }
    /* A DIR that was removed must not come back. */
    bool is_stored =
        cairn_pack_ok(&contents) && access(finding->dir, F_OK) == 0 && cairn_make_directories(path, NULL) == CAIRN_OK;

    if (is_stored) {
        (void)cairn_rundir_child(path, path, RUNDIR_INEXACT_FINDING, cairn_digest_of(contents.data, contents.bytes).low,
                                 NULL);
        /* Another rank may store the same finding at this moment. */
        is_stored =
            cairn_replace_file(path, contents.data, contents.bytes, NULL) == CAIRN_OK || access(path, F_OK) == 0;
    }
    free(contents.data);
    return is_stored;
}

/* `cairn status` may run in another working directory. */
static void make_absolute(char path[static CAIRN_PATH_BYTES], const char *given)
{
    char working[CAIRN_PATH_BYTES];

    if (given[0] != '/' && getcwd(working, sizeof working) != NULL) {
        (void)cairn_path_join(path, working, given);
    } else {
        (void)cairn_path_format(path, NULL, "%s", given);
    }
}

void cairn_inexact_record(const cairn_inexact *finding, const char *format, ...)
{
    char line[TEXT_BYTES] = CAIRN_INEXACT_LABEL;
    char *const text = line + strlen(line);
    char exact[CAIRN_PATH_BYTES] = "";
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(text, sizeof line - strlen(line), format, arguments);
    va_end(arguments);
    if (finding->exact != NULL) {
        make_absolute(exact, finding->exact);
        (void)cairn_text_append(line, sizeof line, "; the exact output is in %s", exact);
    }
    if (finding->dir != NULL && store(finding, exact, text)) {
        return;
    }
    if (finding->warn != NULL) {
        finding->warn(finding->context, line);
    } else {
        cairn_notify(CAIRN_WARNING, "%s", line);
    }
}

/* ---------------------------------------------------------------- reading */

typedef struct stored_finding {
    char path[CAIRN_PATH_BYTES];
    char *contents;
    const char *fields[FIELDS];
} stored_finding;

static bool split(stored_finding *f, size_t bytes)
{
    size_t at = 0;

    for (size_t i = 0; i < FIELDS; i++) {
        if (at >= bytes) {
            return false;
        }
        f->fields[i] = f->contents + at;
        at += strlen(f->fields[i]) + 1;
    }
    return strcmp(f->fields[FIELD_FORMAT], FORMAT) == 0;
}

/* The caller frees the contents. */
static void load(stored_finding *f, const char *directory, uint64_t number)
{
    size_t bytes = 0;

    (void)cairn_rundir_child(f->path, directory, RUNDIR_INEXACT_FINDING, number, NULL);
    if (cairn_file_read(f->path, FILE_BYTES_MAX, &f->contents, &bytes, NULL) == CAIRN_OK && split(f, bytes)) {
        return;
    }
    f->fields[FIELD_CONDITION] = f->fields[FIELD_FILE] = f->fields[FIELD_EXACT] = "";
    f->fields[FIELD_TEXT] = "a file may differ from that of an undisturbed run, but the record of that cannot be read";
}

/* A rank on another host may just have made the directory. The caller frees the numbers. */
static uint64_t *list_numbers(const char *directory, size_t *count)
{
    char parent[CAIRN_PATH_BYTES];
    uint64_t *numbers = NULL;

    cairn_fs_refresh(AT_FDCWD, cairn_path_parent(parent, directory));
    *count = 0;
    (void)cairn_rundir_list(directory, RUNDIR_INEXACT_FINDING, &numbers, count, NULL);
    return numbers;
}

size_t cairn_inexact_list(const char *dir, bool is_done, void (*visit)(void *context, const cairn_inexact_entry *entry),
                          void *context)
{
    char directory[CAIRN_PATH_BYTES];
    size_t count = 0;
    size_t listed = 0;

    (void)locate(directory, dir);
    uint64_t *const numbers = list_numbers(directory, &count);

    for (size_t i = 0; i < count; i++) {
        stored_finding f;

        load(&f, directory, numbers[i]);
        if (is_done || f.fields[FIELD_CONDITION][0] == '\0') {
            listed++;
            if (visit != NULL) {
                visit(context,
                      &(cairn_inexact_entry){f.fields[FIELD_FILE], f.fields[FIELD_EXACT], f.fields[FIELD_TEXT]});
            }
        }
        free(f.contents);
    }
    free(numbers);
    return listed;
}

bool cairn_inexact_exists(const char *dir)
{
    return cairn_inexact_list(dir, true, NULL, NULL) > 0;
}

/* ---------------------------------------------------------------- dropping */

void cairn_inexact_review(const char *dir)
{
    char directory[CAIRN_PATH_BYTES];
    size_t count = 0;
    const uint64_t step = locate(directory, dir);
    uint64_t *const numbers = list_numbers(directory, &count);

    for (size_t i = 0; i < count; i++) {
        stored_finding f;

        load(&f, directory, numbers[i]);
        if (is_cured(f.fields[FIELD_CONDITION], f.fields[FIELD_FILE], step) && unlink(f.path) == 0) {
            (void)cairn_sync_directory(directory, NULL);
        }
        free(f.contents);
    }
    free(numbers);
}

void cairn_inexact_clear(const char *dir)
{
    char directory[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(directory, dir, RUNDIR_INEXACT, NULL);
    (void)cairn_rundir_remove(directory, RUNDIR_INEXACT, NULL);
}
