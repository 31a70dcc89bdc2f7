/* Some things that a resume cannot put right do harm only under a condition. They are kept in the
 * directory `doubts` of the run's journal, and become findings (rundir/inexact.h) when it holds.
 *
 *   paths-1-HASH       Temporary files that some ranks lack, or of which they have only a copy. The
 *                      finding comes when one of these ranks looks for such a file. The contents are
 *                      a count and so many *viewers*, all of 64 bits, and then paths with their NULs.
 *   log-1-PART-RANK    The job has written to its own log by name, which no undo takes back. The
 *                      finding comes when that work is repeated.
 *   image-1-PART-RANK  It has changed a container's image in a way that no restore repeats. The
 *                      finding comes when a new container has the image's node again.
 *
 * The last two are *marks*, with the text "ATTEMPT PATH": the change followed that cut. A viewer is
 * a logical host in a job script, and otherwise a rank. */
#include "transparent/journal/doubts.h"

#include "foundation/base/array.h"
#include "foundation/base/checksum.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/path.h"
#include "transparent/journal/finding.h"
#include "transparent/journal/intercept/memory.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#define PATHS "paths-1-"
#define LOG   "log-1-"
#define IMAGE "image-1-"

/* The second half of a key in `doubts`. The first is the digest of a path. */
enum { IS_DOUBTED, HOLDS_DOUBTED, IS_REPORTED };

static const char *directory_of(char path[static CAIRN_PATH_BYTES], const cairn_journal *journal)
{
    return cairn_path_join(path, journal->disk.run_journal, "doubts");
}

/* A doubt that cannot be kept counts at once. */
static void store(const cairn_journal *journal, const char *path, const cairn_pack *contents)
{
    char directory[CAIRN_PATH_BYTES];
    const cairn_inexact finding = jn_finding_of(&journal->options, NULL);
    cairn_error error = {.text = "there is no memory"};

    if (!cairn_pack_ok(contents) || cairn_make_directories(directory_of(directory, journal), &error) != CAIRN_OK ||
        cairn_replace_file(path, contents->data, contents->bytes, &error) != CAIRN_OK) {
        cairn_inexact_record(&finding, "Cairn cannot keep track of files that it does not roll back: %s", error.text);
    }
}

/* ---------------------------------------------------------------- paths */

void jn_doubt_paths(const cairn_journal *journal, const uint64_t *viewers, size_t count, const cairn_pack *paths)
{
    char directory[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    cairn_pack contents = {.failed = paths->failed};

    if (paths->bytes == 0 && !paths->failed) {
        return;
    }
    cairn_pack_u64(&contents, count);
    for (size_t i = 0; i < count; i++) {
        cairn_pack_u64(&contents, viewers[i]);
    }
    cairn_pack_bytes(&contents, paths->data, paths->bytes);
    (void)cairn_path_format(path, NULL, "%s/" PATHS "%016" PRIx64, directory_of(directory, journal),
                            cairn_digest_of(contents.data, contents.bytes).low);
    store(journal, path, &contents);
    free(contents.data);
}

static bool load_paths(cairn_journal *journal, const char *file)
{
    const jn_scratch *scratch = &journal->temporary.scratch;
    const uint64_t own = scratch->is_on ? scratch->logical_host : journal->options.rank;
    const jn_files *files = &journal->disk.files;
    char parent[CAIRN_PATH_BYTES];
    char *data = NULL;
    size_t bytes = 0;
    bool is_viewer = false;
    bool ok = cairn_file_read(file, SIZE_MAX, &data, &bytes, NULL) == CAIRN_OK;
    cairn_unpack in = {.data = (const uint8_t *)data, .bytes = bytes};

    for (uint64_t count = cairn_unpack_u64(&in); count > 0 && !in.bad; count--) {
        is_viewer |= cairn_unpack_u64(&in) == own;
    }
    ok = ok && !in.bad;
    for (size_t at = bytes - cairn_unpack_left(&in); ok && is_viewer && at < bytes; at += strlen(data + at) + 1) {
        (void)cairn_path_parent(parent, data + at);
        ok = jn_table_set(&journal->doubts, files->digest(data + at, strlen(data + at)), IS_DOUBTED, 1) &&
             jn_table_set(&journal->doubts, files->digest(parent, strlen(parent)), HOLDS_DOUBTED, 1);
    }
    free(data);
    return ok;
}

void jn_load_doubts(cairn_journal *journal)
{
    const cairn_inexact finding = jn_finding_of(&journal->options, NULL);
    char directory[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];

    /* Only a resume records such paths, which a new step may follow. */
    if (!journal->temporary.scratch.is_on && journal->temporary.position.attempt == 0) {
        return;
    }
    cairn_fs_refresh(AT_FDCWD, journal->disk.run_journal);
    cairn_fs_refresh(AT_FDCWD, directory_of(directory, journal));
    CAIRN_DIR_EACH(entry, directory) {
        const char *rest = entry.name;
        const bool is_list = cairn_take_text(&rest, PATHS) && cairn_take_hex(&rest, &(uint64_t){0}) && *rest == '\0';

        if (is_list && !load_paths(journal, cairn_path_join(path, directory, entry.name))) {
            cairn_inexact_record(&finding, "the job may lack temporary files, and their list %s cannot be read", path);
        }
    }
}

/* A call that replaces or removes a file does not depend on what that held. */
static bool depends_on_file(const jn_operation *operation)
{
    const jn_operation_kind kind = operation->kind;

    return kind == JN_OP_LOOK_UP || kind == JN_OP_LIST || kind == JN_OP_READ || kind == JN_OP_EXECUTE ||
           kind == JN_OP_RENAME || kind == JN_OP_LINK || (kind == JN_OP_OPEN && (operation->flags & O_TRUNC) == 0);
}

/* Writes the real path that the call is about, or else that of its first missing directory. */
static bool find_path(const jn_request *request, const jn_operation *operation, char path[static CAIRN_PATH_BYTES])
{
    cairn_journal *journal = request->journal;
    const pid_t thread = request->call->thread;
    const bool lists = operation->kind == JN_OP_LIST;
    char text[CAIRN_PATH_BYTES] = "";

    if (!lists && (jn_peek_string(&journal->channel, thread, operation->path.address, text) != 0 || text[0] == '\0')) {
        return false;
    }
    for (char *end = text + strlen(text); end != NULL; end = strrchr(text, '/')) {
        JN_SCOPED_LOCATION(location);

        *end = '\0';
        if (jn_resolve(&journal->disk, thread, lists ? operation->fd : operation->path.directory, text, true,
                       &location) == 0) {
            return location.path != NULL && cairn_path_format(path, NULL, "%s", location.path) == CAIRN_OK;
        }
    }
    return false;
}

void jn_check_doubts(const jn_request *request, const jn_operation *operation)
{
    cairn_journal *journal = request->journal;
    const bool lists = operation->kind == JN_OP_LIST;
    char path[CAIRN_PATH_BYTES];

    if (journal->doubts.count == 0 || !depends_on_file(operation) || !find_path(request, operation, path)) {
        return;
    }
    const uint64_t key = journal->disk.files.digest(path, strlen(path));
    const bool holds = jn_table_get(&journal->doubts, key, HOLDS_DOUBTED) != 0 && (lists || access(path, F_OK) != 0);
    const cairn_inexact finding = jn_finding_of(&journal->options, path);

    /* One finding for each rank is enough, and each costs a sync. */
    if ((holds || jn_table_get(&journal->doubts, key, IS_DOUBTED) != 0) &&
        jn_table_get(&journal->doubts, 0, IS_REPORTED) == 0) {
        (void)jn_table_set(&journal->doubts, 0, IS_REPORTED, 1);
        cairn_inexact_record(&finding,
                             "the job has used %s, which %s a temporary file that a resume could not give it: its "
                             "writer is on another host now, or is no part of this run, as with scp",
                             path, holds ? "should have" : "is");
    }
}

/* ---------------------------------------------------------------- marks */

static const char *path_of_mark(char path[static CAIRN_PATH_BYTES], const cairn_journal *journal, const char *kind)
{
    char directory[CAIRN_PATH_BYTES];

    (void)cairn_path_format(path, NULL, "%s/%s%" PRIu64 "-%u", directory_of(directory, journal), kind,
                            journal->temporary.scratch.part, journal->options.rank);
    return path;
}

static void write_mark(const cairn_journal *journal, const char *kind, const char *changed)
{
    char path[CAIRN_PATH_BYTES];
    cairn_pack contents = {0};

    cairn_pack_printf(&contents, "%" PRIu64 " %s", journal->writer->name.attempt, changed);
    store(journal, path_of_mark(path, journal, kind), &contents);
    free(contents.data);
}

static bool read_mark(const char *path, uint64_t *attempt, char changed[static CAIRN_PATH_BYTES])
{
    char text[CAIRN_PATH_BYTES + 30];
    const char *at = text;

    return cairn_file_read_start(path, text, sizeof text) > 0 && cairn_take_u64(&at, attempt) &&
           cairn_take_text(&at, " ") && cairn_path_format(changed, NULL, "%s", at) == CAIRN_OK;
}

void jn_mark_if_log(cairn_journal *journal, const char *path)
{
    const uint64_t attempt = journal->writer->name.attempt;

    for (size_t i = 0; path != NULL && i < CAIRN_COUNT_OF(journal->options.watched); i++) {
        const char *log = journal->options.watched[i];

        if (log != NULL && strcmp(log, path) == 0 && journal->marked_log != attempt + 1) {
            journal->marked_log = attempt + 1;
            write_mark(journal, LOG, path);
        }
    }
}

/* The first change decides, since it is the last to be rolled back. */
void jn_mark_image(const cairn_journal *journal, const char *path)
{
    char mark[CAIRN_PATH_BYTES];

    if (access(path_of_mark(mark, journal, IMAGE), F_OK) != 0) {
        write_mark(journal, IMAGE, path);
    }
}

/* `cut` is the attempt to which the mark's writer goes back, as far as that is known. */
static void review_image(const cairn_journal *journal, const char *mark, uint64_t cut, bool force)
{
    char changed[CAIRN_PATH_BYTES] = "";
    const cairn_inexact finding = jn_finding_of(&journal->options, changed);
    uint64_t attempt = 0;

    if (!read_mark(mark, &attempt, changed) || !jn_is_from_image(journal, changed)) {
        return;
    }
    if (attempt < cut && !force) {
        cairn_inexact_record(&finding, "the job had removed or changed %s, but a new container has the image's again",
                             changed);
    }
    (void)unlink(mark);
}

void jn_review_marks(cairn_journal *journal, uint64_t cut, bool force)
{
    const jn_scratch *scratch = &journal->temporary.scratch;
    char path[CAIRN_PATH_BYTES];
    char mark[CAIRN_PATH_BYTES];
    uint64_t attempt = 0;

    if (scratch->is_on && scratch->part == 0 && read_mark(path_of_mark(mark, journal, LOG), &attempt, path)) {
        const cairn_inexact finding = jn_finding_of(&journal->options, path);

        if (attempt >= cut && !force) {
            cairn_inexact_record(&finding,
                                 "%s, the job's own log, keeps lines that the job wrote there by that name "
                                 "before a rollback, and so has them twice",
                                 path);
        }
        (void)unlink(mark);
    }
    journal->marked_log = 0;
    if (journal->temporary.layer.device == 0) {
        return;
    }
    review_image(journal, path_of_mark(mark, journal, IMAGE), cut, force);
    /* A step that has ended reviews nothing any more. */
    if (scratch->is_on && scratch->part == 0) {
        CAIRN_DIR_EACH(entry, directory_of(path, journal)) {
            if (cairn_starts_with(entry.name, IMAGE)) {
                review_image(journal, cairn_path_join(mark, path, entry.name), UINT64_MAX, force);
            }
        }
    }
}
