/* The next launch reads again what the setup of any launch has read, and what the steps since the newest
 * snapshot have. Files that the job itself changes are left out. To resume a rebuilt program is a purpose
 * of named state, so the executable counts only if Cairn or the batch system repeats the launch. */
#include "command/supervisor/input_files/opened.h"

#include "foundation/base/array.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "foundation/rundir/claim/contents.h"
#include "foundation/rundir/inexact.h"
#include "foundation/rundir/input_files/listings.h"
#include "foundation/rundir/input_files/manifest.h"
#include "foundation/rundir/input_files/opens.h"
#include "foundation/rundir/paths.h"
#include "foundation/scheduler/scheduler.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define CHANGED "has changed"
#define MISSING "cannot be found or read"

typedef struct reading {
    const cairn_run *run;  /* nullptr: no reads are wanted */
    bool is_unasked;       /* nobody has typed a command for this launch */
    bool is_here;          /* the file that is being read is this host's */
    cairn_input_list rows; /* `way` is the record's kind, and `host` is 0 for this one */
} reading;

/* ---------------------------------------------------------------- the records */

static bool is_repeated(const reading *r, const cairn_open_record *record)
{
    if (r->run == nullptr) {
        return false;
    }
    switch (record->kind) {
    case CAIRN_OPEN_STEP:
        return record->number >= r->run->newest_snapshot;
    case CAIRN_OPEN_PROGRAM:
        return r->is_unasked && record->number + 1 == r->run->record->launches;
    default:
        return record->kind == CAIRN_OPEN_SETUP;
    }
}

static bool add_row(reading *r, cairn_input_note row)
{
    if (!CAIRN_RESERVE(r->rows.items, r->rows.capacity, r->rows.count + 1)) {
        return false;
    }
    r->rows.items[r->rows.count++] = row;
    return true;
}

/* Skips a torn record. Returns false without memory. */
static bool add_record(reading *r, const char *begin, const char *end)
{
    cairn_open_record record;

    if (end - begin <= (ptrdiff_t)sizeof record || end[-1] != '\0') {
        return true;
    }
    memcpy(&record, begin, sizeof record);
    const char *const given = begin + sizeof record;
    const char *const real = given + strlen(given) + 1;

    if (real == end) {
        return true;
    }
    if (record.kind == CAIRN_OPEN_CHANGE) {
        return add_row(r, (cairn_input_note){.kind = CAIRN_NOTED_WRITTEN, .name = given}) &&
               add_row(r, (cairn_input_note){.kind = CAIRN_NOTED_WRITTEN, .name = real});
    }
    if (record.kind == CAIRN_OPEN_LISTING) {
        return add_row(r, (cairn_input_note){.kind = CAIRN_NOTED_LISTING,
                                             .name = real[0] != '\0' ? real : CAIRN_LISTING_OF_WORKDIR,
                                             .origin = {.time_ns = record.number}});
    }
    const cairn_file_facts facts = {.size = record.size, .modified_ns = record.modified_ns, .digest = record.digest};
    const cairn_input_note row = {.kind = CAIRN_NOTED_READ,
                                  .facts = facts,
                                  .name = given,
                                  .target = real,
                                  .origin = {.host = !r->is_here, .way = record.kind}};

    return !is_repeated(r, &record) || add_row(r, row);
}

static cairn_status add_file(reading *r, const char *path, cairn_error *error)
{
    char *data = NULL;
    size_t bytes = 0;

    if (cairn_file_read(path, SIZE_MAX, &data, &bytes, error) != CAIRN_OK) {
        return error->status;
    }
    bool has_memory = cairn_input_list_own(&r->rows, data) != NULL;
    const char *at = has_memory ? memmem(data, bytes, CAIRN_OPENS_MARK, sizeof CAIRN_OPENS_MARK) : NULL;

    while (has_memory && at != NULL) {
        const char *const end = data + bytes;
        const char *const next = memmem(at + 1, (size_t)(end - at - 1), CAIRN_OPENS_MARK, sizeof CAIRN_OPENS_MARK);

        has_memory = add_record(r, at, next != NULL ? next : end);
        at = next;
    }
    return has_memory ? CAIRN_OK : cairn_fail(error, CAIRN_E_NOMEM, "no memory for %s", path);
}

static cairn_status read_records(reading *r, const char *directory, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char host[CAIRN_HOST_NAME_BYTES];
    cairn_status status = CAIRN_OK;

    CAIRN_DIR_EACH(entry, directory) {
        r->is_here = strcmp(entry.name, cairn_host_name(host)) == 0;
        if (status == CAIRN_OK && entry.name[0] != '.') {
            status = add_file(r, cairn_path_join(path, directory, entry.name), error);
        }
    }
    if (r->rows.count > 0) {
        qsort(r->rows.items, r->rows.count, sizeof *r->rows.items, cairn_input_note_order);
    }
    return status;
}

/* ---------------------------------------------------------------- the comparison */

static bool is_log(const char *path)
{
    struct stat file;
    struct stat stream;

    for (int fd = STDOUT_FILENO; fd <= STDERR_FILENO; fd++) {
        if (fstat(fd, &stream) == 0 && stat(path, &file) == 0 && file.st_dev == stream.st_dev &&
            file.st_ino == stream.st_ino) {
            return true;
        }
    }
    return false;
}

/* With `--dir .` the ranks note Cairn's files too. */
static bool is_own(const reading *r, const char *real)
{
    char dir[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];

    if (cairn_manifest_is_written(&r->rows, real) || is_log(real)) {
        return true;
    }
    return realpath(r->run->options->dir, dir) != NULL && cairn_path_absolute(path, real, NULL) == CAIRN_OK &&
           cairn_rundir_owns(dir, path);
}

/* Returns what has happened to the file of a row, or NULL. The job may make the given name anew, as a link.
 * An absolute name may have moved with the working directory. And a file outside that may be on a disk that
 * only another host has. So both names are compared, and one of them may be missing. */
static const char *find_change(const reading *r, const cairn_input_note *row, cairn_present_file *given)
{
    const bool is_given_kept = !cairn_manifest_is_written(&r->rows, row->name);
    const bool has_given = is_given_kept && given->failure == 0;

    if (has_given && cairn_file_compare(&row->facts, given) != CAIRN_FILE_SAME) {
        return CHANGED;
    }
    if (is_given_kept && !has_given && row->name[0] != '/') {
        return MISSING;
    }
    if (has_given && strcmp(row->name, row->target) == 0) {
        return NULL;
    }
    cairn_present_file real = cairn_file_look_at(row->target);

    if (real.failure == 0) {
        return cairn_file_compare(&row->facts, &real) != CAIRN_FILE_SAME ? CHANGED : NULL;
    }
    return has_given || (row->target[0] == '/' && row->origin.host != 0) ? NULL : MISSING;
}

static cairn_status compare(const reading *r, cairn_error *error)
{
    for (cairn_manifest_rows rows = {0}; cairn_manifest_next(&r->rows, &rows);) {
        cairn_present_file file = cairn_file_look_at(rows.begin->name);

        for (const cairn_input_note *row = rows.begin; row != rows.end; row++) {
            const bool is_input = row->kind == CAIRN_NOTED_READ && !cairn_manifest_is_written(&r->rows, row->target);
            const char *const change = is_input ? find_change(r, row, &file) : NULL;

            if (change != NULL && !is_own(r, row->target)) {
                return cairn_fail(error, CAIRN_E_MISMATCH,
                                  "the input file %.200s %s, and the program may read it again. Put the old file "
                                  "back and resume, or add --force to go on with this one; to begin anew: --start-over",
                                  cairn_manifest_is_written(&r->rows, row->name) ? row->target : row->name, change);
            }
        }
    }
    return CAIRN_OK;
}

/* The rule is that of other runs (listings.h), for which each read needs its real name and a later time. */
static cairn_status find_new_input(reading *r, cairn_error *error)
{
    char name[CAIRN_PATH_BYTES];
    cairn_status status = CAIRN_OK;

    for (cairn_input_note *row = r->rows.items; row < r->rows.items + r->rows.count; row++) {
        if (row->kind == CAIRN_NOTED_READ) {
            row->name = row->target;
            row->origin = (cairn_note_origin){.writer = 1, .time_ns = UINT64_MAX};
        }
    }
    qsort(r->rows.items, r->rows.count, sizeof *r->rows.items, cairn_input_note_order);
    for (cairn_manifest_rows rows = {}; status == CAIRN_OK && cairn_manifest_next(&r->rows, &rows);) {
        const cairn_input_note *const first = rows.begin;
        char *const entry = first->kind == CAIRN_NOTED_LISTING
                                ? cairn_listing_find_new_input(nullptr, &r->rows, first, first->name)
                                : nullptr;

        if (entry != nullptr && !is_own(r, cairn_listing_name_in(first->name, entry, name))) {
            status = cairn_fail(error, CAIRN_E_MISMATCH,
                                "the input file %.200s is new, and the program lists its directory again. Move it "
                                "away and resume, or add --force to go on with it; to begin anew: --start-over",
                                name);
        }
        free(entry);
    }
    return status;
}

/* Without this file a rank could not tell of a lost record, but the run need not stop for that. */
static cairn_status prepare_directory(const char *directory, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    if (access(cairn_path_join(path, directory, CAIRN_OPENS_LOST), F_OK) == 0) {
        return cairn_fail(error, CAIRN_E_MISMATCH,
                          "the list of the program's input files could not be written, as on a full disk, so it is "
                          "unknown whether they have changed. If you have changed none, resume with --force");
    }
    if (cairn_make_directories(directory, error) != CAIRN_OK) {
        return error->status;
    }
    int fd = open(cairn_path_join(path, directory, CAIRN_OPENS_WHOLE), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

    cairn_close(&fd);
    return CAIRN_OK;
}

/* Without a snapshot, a command that is typed again starts on the files as they are now. */
static bool accepts_present_files(const cairn_run *run)
{
    return run->options->force || (!run->has_state && !cairn_identity_means_to_resume(run->options));
}

/* The marks of the run's output stay, since to accept other inputs is not to give that up. */
static cairn_status forget_records(const char *directory, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    CAIRN_DIR_EACH(entry, directory) {
        if (strcmp(entry.name, CAIRN_OUTPUTS) != 0 &&
            cairn_remove_tree(cairn_path_join(path, directory, entry.name), error) != CAIRN_OK) {
            return error->status;
        }
    }
    return CAIRN_OK;
}

cairn_status cairn_opened_check(const cairn_run *run, bool is_relaunch, cairn_error *error)
{
    reading r = {.run = run, .is_unasked = is_relaunch || cairn_scheduler_was_requeued()};
    char directory[CAIRN_PATH_BYTES];

    if (cairn_rundir_of_run(directory, run->options->dir, run->record->run, RUNDIR_OPENS, error) != CAIRN_OK) {
        return error->status;
    }
    if (!is_relaunch && accepts_present_files(run) && forget_records(directory, error) != CAIRN_OK) {
        return error->status;
    }
    cairn_status status = read_records(&r, directory, error);

    if (status == CAIRN_OK) {
        status = compare(&r, error);
    }
    if (status == CAIRN_OK && r.rows.count > 0) {
        status = find_new_input(&r, error);
    }
    cairn_input_list_free(&r.rows);
    return status == CAIRN_OK ? prepare_directory(directory, error) : status;
}

void cairn_opened_list_outputs(const char *dir, const char *run, cairn_input_list *list)
{
    reading r = {};
    char directory[CAIRN_PATH_BYTES];
    struct stat about;

    (void)cairn_rundir_of_run(directory, dir, run, RUNDIR_OPENS, nullptr);
    (void)read_records(&r, directory, &(cairn_error){});
    *list = r.rows;
    list->count = 0;
    for (size_t i = 0; i < r.rows.count; i++) {
        const cairn_input_note row = r.rows.items[i];
        const bool is_further = list->count == 0 || strcmp(row.name, list->items[list->count - 1].name) != 0;

        if (row.kind == CAIRN_NOTED_WRITTEN && is_further && row.name[0] != '/' && lstat(row.name, &about) == 0 &&
            S_ISREG(about.st_mode) && about.st_size > 0) {
            list->items[list->count++] = row;
        }
    }
}

/* ---------------------------------------------------------------- spares */

static bool has_two_versions(cairn_manifest_rows rows)
{
    const cairn_file_facts *first = NULL;

    for (const cairn_input_note *row = rows.begin; row != rows.end; row++) {
        if (row->kind != CAIRN_NOTED_READ || row->origin.way != CAIRN_OPEN_SETUP) {
            continue;
        }
        if (first == NULL) {
            first = &row->facts;
        }
        const bool is_retimed = !cairn_facts_have_digest(first) && first->modified_ns != row->facts.modified_ns;

        if (is_retimed || first->size != row->facts.size || !cairn_digest_equal(first->digest, row->facts.digest)) {
            return true;
        }
    }
    return false;
}

void cairn_opened_review_spares(const cairn_run *run)
{
    reading r = {.run = run};
    char directory[CAIRN_PATH_BYTES];
    cairn_error error;

    (void)cairn_rundir_of_run(directory, run->options->dir, run->record->run, RUNDIR_OPENS, NULL);
    (void)read_records(&r, directory, &error);
    for (cairn_manifest_rows rows = {0}; cairn_manifest_next(&r.rows, &rows);) {
        const cairn_input_note *const read = rows.begin;

        if (has_two_versions(rows) && !is_own(&r, read->target)) {
            cairn_inexact_record(&(cairn_inexact){.dir = run->options->dir, .file = read->name},
                                 "a spare has read the input file %s after it had changed", read->name);
        }
    }
    cairn_input_list_free(&r.rows);
}
