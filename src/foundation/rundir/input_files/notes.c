#include "foundation/rundir/input_files/notes.h"

#include "foundation/base/array.h"
#include "foundation/base/format.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "foundation/os/host/digests.h"
#include "foundation/os/line_log.h"
#include "foundation/os/notify.h"
#include "foundation/os/time.h"
#include "foundation/rundir/claim/contents.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/run_record.h"
#include "foundation/rundir/spool.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define FORMAT         3
#define FIRST_KINDS    "roiwplaue" /* of format 1 */
#define THIRD_KINDS    "ERT"
#define KINDS          FIRST_KINDS "tmcdxsnhjkvgyfb" THIRD_KINDS
#define KINDS_OF_READS "rotyvgxfbET" /* all that a rollback needs to compare its inputs */
#define SEAL           " #%08" PRIx32
#define RESCUED_SUFFIX ".reads"
#define SEAL_BYTES     10
#define LEVELS_IN_DIR  4 /* of a host's file */

/* No purge takes a younger file. */
#define PURGE_AGE_NS (UINT64_C(86400) * 1000000000)
#define MIB          (UINT64_C(1) << 20)

/* What stands in the place of a missing digest. */
static const char *const signs[] = {
    [CAIRN_FACTS_FILE] = "-", [CAIRN_FACTS_SYMLINK] = "@", [CAIRN_FACTS_DIRECTORY] = "/"};

/* ---------------------------------------------------------------- files */

/* The largest file that a process digests, after it has read so much. Libraries and data sets
 * elsewhere have an account of their own, so that they take nothing from the files that people edit. */
static uint64_t digest_limit(uint64_t digested, bool is_outside)
{
    if (digested < 1024 * MIB) {
        return is_outside && digested >= 256 * MIB ? MIB : 256 * MIB;
    }
    return is_outside ? 0 : MIB;
}

bool cairn_input_describe(cairn_input_notes *notes, const char *path, cairn_input_note *note)
{
    const bool is_outside = note->name[0] == '/';
    const cairn_measuring how = {.digest_bytes = digest_limit(notes->digested[is_outside], is_outside),
                                 .is_input = true};
    const int failure = cairn_facts_measure(path, how, &note->facts);

    notes->digested[is_outside] += cairn_facts_have_digest(&note->facts) ? note->facts.size : 0;
    if (failure == EAGAIN && note->kind == CAIRN_NOTED_READ) {
        note->kind = CAIRN_NOTED_OVERTAKEN;
    }
    return failure == 0 || failure == EAGAIN;
}

/* ---------------------------------------------------------------- names */

const char *cairn_input_name_of(const cairn_input_notes *notes, const char *path, char buffer[CAIRN_PATH_BYTES])
{
    const char *const present = cairn_workdir_inside(&notes->view, path, buffer);
    const char *name = present;
    const bool is_below =
        cairn_take_text(&name, notes->workdir) && (notes->workdir[1] == '\0' || cairn_take_text(&name, "/"));

    return is_below ? name : present;
}

const char *cairn_input_path_of(const cairn_input_notes *notes, const char *name, char buffer[CAIRN_PATH_BYTES])
{
    if (name[0] == '/') {
        return name;
    }
    return cairn_path_join(buffer, notes->workdir[1] != '\0' ? notes->workdir : "", name);
}

/* Removes "//" and "/./". Where ".." leads depends on links, so the directory is resolved then. */
static bool clean(const char *path, char result[static CAIRN_PATH_BYTES])
{
    char parent[CAIRN_PATH_BYTES];
    size_t length = 0;

    if (strstr(path, "/../") != NULL) {
        return realpath(cairn_path_parent(parent, path), result) != NULL &&
               cairn_path_format(result, NULL, "%s/%s", result[1] != '\0' ? result : "", cairn_path_base(path)) ==
                   CAIRN_OK;
    }
    for (const char *at = path; *at != '\0' && length < CAIRN_PATH_BYTES - 1; at++) {
        if (cairn_starts_with(at, "/./")) {
            at++;
        } else if (!cairn_starts_with(at, "//")) {
            result[length++] = *at;
        }
    }
    result[length] = '\0';
    return true;
}

const char *cairn_input_name_given(const cairn_input_notes *notes, const char *path, char buffer[CAIRN_PATH_BYTES])
{
    return clean(path, buffer) ? cairn_input_name_of(notes, buffer, buffer) : NULL;
}

bool cairn_input_is_of_kernel(const char *path)
{
    return cairn_path_is_within(path, "/proc") || cairn_path_is_within(path, "/sys") ||
           cairn_path_is_within(path, "/dev/fd") || cairn_starts_with(path, "/dev/std");
}

/* A DIR that holds the working directory has the user's files too. */
bool cairn_input_is_in_dir(const cairn_input_notes *notes, const char *path)
{
    char buffer[CAIRN_PATH_BYTES];
    const char *const inside = cairn_workdir_inside(&notes->view, path, buffer); /* a moved DIR has two paths */

    return cairn_path_is_within(notes->workdir, notes->dir) ? cairn_rundir_owns(notes->dir, inside)
                                                            : cairn_path_is_within(inside, notes->dir);
}

bool cairn_input_locate(const cairn_input_notes *notes, const char *path, char buffers[2][CAIRN_PATH_BYTES],
                        cairn_input_note *note)
{
    if (!clean(path, buffers[0]) || cairn_input_is_of_kernel(buffers[0]) || realpath(path, buffers[1]) == NULL ||
        cairn_input_is_of_kernel(buffers[1])) {
        return false;
    }
    note->target = cairn_input_name_of(notes, buffers[1], buffers[1]);
    note->name = cairn_input_name_of(notes, buffers[0], buffers[0]);
    note->name = note->name[0] == '/' && note->target[0] != '/' ? note->target : note->name;
    return !cairn_input_is_in_dir(notes, buffers[1]);
}

/* ---------------------------------------------------------------- writing */

static cairn_status find_run(cairn_input_notes *notes, const char *dir, const char *run_id, cairn_error *error)
{
    cairn_run_record *record = NULL;
    const cairn_status status = run_id != NULL ? CAIRN_OK : cairn_run_record_read(dir, &record, error);

    if (status == CAIRN_OK) {
        (void)snprintf(notes->run, sizeof notes->run, "%s", run_id != NULL ? run_id : record->run);
    }
    cairn_run_record_free(record);
    return status;
}

static cairn_status find_directories(cairn_input_notes *notes, const char *dir, bool is_rank, cairn_error *error)
{
    char real[CAIRN_PATH_BYTES];
    const cairn_status status = cairn_workdir_read(dir, &notes->view, error);

    if (status != CAIRN_OK && status != CAIRN_E_NOT_FOUND) {
        return status;
    }
    if (realpath(dir, real) == NULL || (status != CAIRN_OK && getcwd(notes->workdir, sizeof notes->workdir) == NULL)) {
        return cairn_fail_errno(error, errno, dir, "find its path, and the working directory");
    }
    if (status == CAIRN_OK) {
        (void)cairn_path_format(notes->workdir, NULL, "%s",
                                is_rank ? cairn_workdir_name(&notes->view) : notes->view.place);
    }
    notes->place = cairn_directory_id_of(notes->workdir);
    notes->view.moves = is_rank ? notes->view.moves : 0; /* the supervisors see all as it is */
    return cairn_path_format(notes->dir, error, "%s", cairn_workdir_inside(&notes->view, real, real));
}

cairn_status cairn_input_notes_open(cairn_input_notes *notes, const char *dir, const char *run_id, bool is_rank,
                                    cairn_error *error)
{
    *notes = (cairn_input_notes){.fd = -1};
    cairn_status status = find_run(notes, dir, run_id, error);

    status = status == CAIRN_OK ? find_directories(notes, dir, is_rank, error) : status;
    status =
        status == CAIRN_OK ? cairn_rundir_of_run(notes->directory, dir, notes->run, RUNDIR_INPUT_NOTES, error) : status;
    return status == CAIRN_OK
               ? cairn_rundir_child(notes->path, notes->directory, RUNDIR_HOST_INPUT_NOTES, cairn_place_host(), error)
               : status;
}

void cairn_input_notes_close(cairn_input_notes *notes)
{
    cairn_close(&(int){atomic_exchange(&notes->fd, -1)});
    cairn_workdir_free(&notes->view);
    free(notes->lines.data);
    notes->lines = (cairn_pack){0};
}

static void add_name(cairn_pack *lines, const char *name)
{
    cairn_pack_u8(lines, ' ');
    for (; *name != '\0'; name++) {
        if (strchr(" \n%#", *name) != NULL) {
            cairn_pack_printf(lines, "%%%02x", (unsigned)*name);
        } else {
            cairn_pack_u8(lines, (uint8_t)*name);
        }
    }
}

/* The oldest one that can express the row. */
static int format_of(const cairn_input_note *note)
{
    const cairn_note_origin *const origin = &note->origin;

    if (origin->way != 0 || strchr(THIRD_KINDS, (int)note->kind) != NULL) {
        return FORMAT;
    }
    return origin->host == 0 && origin->writer == 0 && strchr(FIRST_KINDS, (int)note->kind) != NULL ? 1 : 2;
}

/* Each write begins with a newline, which ends a line that another process has left torn. */
void cairn_input_notes_add(cairn_input_notes *notes, const cairn_input_note *note)
{
    cairn_pack *const lines = &notes->lines;
    const cairn_file_facts *const facts = &note->facts;
    const cairn_note_origin *const origin = &note->origin;
    const cairn_directory_id place = origin->place.inode != 0 ? origin->place : notes->place;
    const bool has_identity =
        note->kind == CAIRN_NOTED_READ && facts->identity != 0 && place.inode != 0 && cairn_facts_need_identity(facts);
    const int format = has_identity ? FORMAT : format_of(note);
    char digest[CAIRN_DIGEST_TEXT_BYTES];

    if (lines->bytes == 0) {
        cairn_pack_u8(lines, '\n');
    }
    const size_t begin = lines->bytes;

    cairn_digest_print(facts->digest, digest);
    cairn_pack_printf(lines, "%d %c %" PRIu64 " %" PRIu64 " %" PRIu64 " ", format, (char)note->kind, facts->size,
                      facts->modified_ns, facts->changed_ns);
    if (has_identity) {
        cairn_pack_printf(lines, "= %" PRIx64 " %" PRIx64 " %" PRIx64 " ", facts->identity, place.inode, place.born_ns);
    }
    cairn_pack_printf(lines, "%s%s", facts->is_sampled ? "~" : "",
                      cairn_facts_have_digest(facts) ? digest : signs[facts->type]);
    if (format > 1) {
        cairn_pack_printf(lines, " %" PRIx64 " %" PRIx64 " %" PRIx64 " %" PRIx64 " %" PRIx64, origin->host,
                          origin->writer, origin->step, origin->attempt, origin->time_ns);
    }
    if (format > 2) {
        cairn_pack_printf(lines, " %" PRIx64 " %" PRIx64, origin->way, origin->mode);
    }
    add_name(lines, note->name);
    if (note->target != NULL && strcmp(note->target, note->name) != 0) {
        add_name(lines, note->target);
    }
    if (cairn_pack_ok(lines)) {
        cairn_pack_printf(lines, SEAL "\n", (uint32_t)cairn_digest_of(lines->data + begin, lines->bytes - begin).low);
    }
}

static int open_file(const cairn_input_notes *notes)
{
    if (cairn_rundir_has(notes->dir, RUNDIR_LOG)) { /* a DIR that was removed is not made again */
        (void)cairn_make_directories_unsynced(notes->directory, &(unsigned){0}, NULL);
    }
    return open(notes->path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600);
}

static bool is_about_reads(const cairn_input_note *row)
{
    return strchr(KINDS_OF_READS, (int)row->kind) != NULL;
}

/* The host's file at `path` has its rescued rows there. Returns `rescued`. */
static const char *rescue_path(const char *path, char rescued[static CAIRN_PATH_BYTES])
{
    (void)cairn_path_format(rescued, NULL, "%s" RESCUED_SUFFIX, path);
    return rescued;
}

/* Appends the rows about reads to the file `fd`, unless that would have to give way too. */
static bool copy_reads(const char *from, const char *to, int fd)
{
    cairn_input_notes copy = {.fd = -1};
    cairn_input_list list = {0};
    bool is_copied = cairn_input_list_add_file(&list, from, NULL) == CAIRN_OK;

    for (size_t i = 0; i < list.count; i++) {
        if (is_about_reads(&list.items[i])) {
            cairn_input_notes_add(&copy, &list.items[i]);
        }
    }
    is_copied = is_copied && cairn_pack_ok(&copy.lines) && cairn_write_all(fd, copy.lines.data, copy.lines.bytes) &&
                !cairn_log_must_shrink(to, fd, copy.lines.bytes) && cairn_sync_descriptor(fd) == 0;
    cairn_input_list_free(&list);
    free(copy.lines.data);
    return is_copied;
}

/* A mark without this file means that reads are lost. */
static void make_rescued(const char *path)
{
    char rescued[CAIRN_PATH_BYTES];

    cairn_close(&(int){open(rescue_path(path, rescued), O_WRONLY | O_CREAT | O_CLOEXEC, 0600)});
}

/* The other ranks of the host may append meanwhile, and rows that are copied twice do no harm. */
static void rescue_reads(const cairn_input_notes *notes)
{
    char rescued[CAIRN_PATH_BYTES];
    int fd = open(rescue_path(notes->path, rescued), O_WRONLY | O_APPEND | O_CLOEXEC);
    bool is_rescued = fd >= 0;

    for (uint64_t size = 0; is_rescued && size != cairn_file_look_at(notes->path).now.size;) {
        size = cairn_file_look_at(notes->path).now.size;
        is_rescued = copy_reads(notes->path, rescued, fd);
    }
    if (!is_rescued) {
        (void)unlink(rescued);
    }
    cairn_close(&fd);
}

/* Rows depend on each other, so the mark of one host's file voids those of all hosts, except for the
 * rows about reads. */
static bool give_way(const cairn_input_notes *notes)
{
    if (!cairn_log_must_shrink(notes->path, notes->fd, notes->lines.bytes) ||
        !cairn_rundir_match(cairn_path_base(notes->path), RUNDIR_HOST_INPUT_NOTES, NULL)) {
        return false;
    }
    if (cairn_dropped_get(notes->path) < 0) {
        make_rescued(notes->path);
        if (!cairn_dropped_set(notes->path, 0)) {
            return false;
        }
        cairn_notify(CAIRN_WARNING, "the disk of the snapshots is nearly full, so the list of the program's files was "
                                    "dropped; a resume cannot tell whether they have changed");
    }
    rescue_reads(notes);
    return ftruncate(notes->fd, 0) == 0;
}

cairn_status cairn_input_notes_flush(cairn_input_notes *notes, cairn_error *error)
{
    if (!cairn_pack_ok(&notes->lines)) {
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory for the notes of input files");
    }
    if (notes->lines.bytes == 0) {
        return CAIRN_OK;
    }
    if (notes->fd < 0) {
        notes->fd = open_file(notes);
    }
    const bool is_written = notes->fd >= 0 && cairn_write_all(notes->fd, notes->lines.data, notes->lines.bytes);
    const int failure = errno;

    if (!give_way(notes) && !is_written) {
        return cairn_fail_errno(error, failure, notes->path, "write");
    }
    notes->lines.bytes = 0;
    notes->is_unsynced = true;
    return CAIRN_OK;
}

/* All ranks of a host have this file, so one of them syncs the directories above it. */
static cairn_status sync_name(const cairn_input_notes *notes, cairn_error *error)
{
    struct stat about;

    if (fstat(notes->fd, &about) != 0) {
        return cairn_fail_errno(error, errno, notes->path, "examine");
    }
    const uint64_t file[] = {cairn_digest_of(notes->path, strlen(notes->path)).low, about.st_dev, about.st_ino};
    const cairn_digest work = cairn_digest_of(file, sizeof file);
    pthread_mutex_t *const turn = cairn_host_digests_await_turn(work);
    const bool is_done = cairn_host_digests_is_done(work);
    const cairn_status status = is_done ? CAIRN_OK : cairn_sync_above(notes->path, LEVELS_IN_DIR, error);

    if (!is_done && status == CAIRN_OK) {
        cairn_host_digests_set_done(work);
    }
    cairn_host_digests_end_turn(turn);
    return status;
}

cairn_status cairn_input_notes_sync(cairn_input_notes *notes, cairn_error *error)
{
    if (!atomic_exchange(&notes->is_unsynced, false)) {
        return CAIRN_OK;
    }
    const int failure = cairn_sync_descriptor(notes->fd);
    cairn_status status = failure == 0 ? CAIRN_OK : cairn_fail_errno(error, failure, notes->path, "sync");

    if (status == CAIRN_OK && !notes->is_named_durably) {
        status = sync_name(notes, error);
        notes->is_named_durably = status == CAIRN_OK;
    }
    if (status != CAIRN_OK) {
        notes->is_unsynced = true;
    }
    return status;
}

cairn_status cairn_input_notes_store(cairn_input_notes *notes, cairn_error *error)
{
    const cairn_status status = cairn_input_notes_flush(notes, error);

    return status == CAIRN_OK ? cairn_input_notes_sync(notes, error) : status;
}

/* ---------------------------------------------------------------- reading */

/* Decodes a name in place, and returns what follows it. */
static char *take_name(char *at, const char **name)
{
    char *end = at;
    uint64_t value = 0;

    for (*name = at; *at != ' ' && *at != '\0'; at++, end++) {
        const bool is_escaped = at[0] == '%' && at[1] != '\0' && at[2] != '\0' &&
                                cairn_take_hex(&(const char *){(char[]){at[1], at[2], '\0'}}, &value);

        *end = (char)(is_escaped ? (char)value : *at);
        at += is_escaped ? 2 : 0;
    }
    char *const rest = at + (*at == ' ');

    *end = '\0';
    return rest;
}

/* Each number is followed by a space. */
static bool take_numbers(const char **at, bool (*take)(const char **, uint64_t *), uint64_t *const *numbers)
{
    for (; *numbers != NULL; numbers++) {
        if (!take(at, *numbers)) {
            return false;
        }
        if (!cairn_take_text(at, " ")) {
            return false;
        }
    }
    return true;
}

static bool take_facts(const char **at, cairn_file_facts *facts, cairn_directory_id *place)
{
    if (!take_numbers(at, cairn_take_u64,
                      (uint64_t *[]){&facts->size, &facts->modified_ns, &facts->changed_ns, NULL})) {
        return false;
    }
    if (cairn_take_text(at, "= ") &&
        !take_numbers(at, cairn_take_hex, (uint64_t *[]){&facts->identity, &place->inode, &place->born_ns, NULL})) {
        return false;
    }
    facts->is_sampled = cairn_take_text(at, "~");
    for (size_t type = 0; type < CAIRN_COUNT_OF(signs); type++) {
        if (cairn_take_text(at, signs[type])) {
            facts->type = (cairn_facts_type)type;
            return cairn_take_text(at, " ");
        }
    }
    if (!cairn_digest_parse(*at, &facts->digest)) {
        return false;
    }
    *at += strcspn(*at, " ");
    return cairn_take_text(at, " ");
}

static bool parse(char *line, cairn_input_note *note)
{
    cairn_note_origin *const origin = &note->origin;
    uint64_t *const of_origin[] = {&origin->host,    &origin->writer,  &origin->step,
                                   &origin->attempt, &origin->time_ns, NULL};
    const char *at = line;
    const bool has_way = cairn_take_text(&at, "3 ");
    const bool has_origin = has_way || cairn_take_text(&at, "2 ");

    if (!has_origin && !cairn_take_text(&at, "1 ")) {
        return false;
    }
    if (at[0] == '\0' || at[1] != ' ' || strchr(has_origin ? KINDS : FIRST_KINDS, at[0]) == NULL) {
        return false;
    }
    *note = (cairn_input_note){.kind = (cairn_input_kind)at[0]};
    at += 2;
    if (!take_facts(&at, &note->facts, &origin->place)) {
        return false;
    }
    if (has_origin && !take_numbers(&at, cairn_take_hex, of_origin)) {
        return false;
    }
    if (has_way && !take_numbers(&at, cairn_take_hex, (uint64_t *[]){&origin->way, &origin->mode, NULL})) {
        return false;
    }
    char *const rest = take_name(line + (at - line), &note->name);

    note->target = note->name;
    if (*rest != '\0') {
        (void)take_name(rest, &note->target);
    }
    return note->name[0] != '\0';
}

/* A line that lacks a whole seal is torn. It was never synced, so no snapshot relies on it. */
static cairn_status take_line(cairn_input_list *list, char *line, const char *path, cairn_error *error)
{
    char *const seal = strstr(line, " #");
    char expected[SEAL_BYTES + 1];
    cairn_input_note note;

    if (seal == NULL || strlen(seal) < SEAL_BYTES) {
        return CAIRN_OK;
    }
    (void)snprintf(expected, sizeof expected, SEAL, (uint32_t)cairn_digest_of(line, (size_t)(seal - line)).low);
    const bool is_sealed = strcmp(seal, expected) == 0;

    *seal = '\0';
    if (is_sealed && cairn_leading_u64(line, 0) > FORMAT) {
        return cairn_format_check(path, cairn_leading_u64(line, 0), FORMAT, error);
    }
    if (!is_sealed || !parse(line, &note)) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s is damaged", path);
    }
    cairn_input_note *const added = CAIRN_APPEND(list->items, list->count, list->capacity);

    if (added == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory for %s", path);
    }
    *added = note;
    return CAIRN_OK;
}

cairn_status cairn_input_list_add_file(cairn_input_list *list, const char *path, cairn_error *error)
{
    cairn_lines lines = {0};

    if (!CAIRN_RESERVE(list->texts, list->text_capacity, list->text_count + 1)) {
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory for %s", path);
    }
    cairn_status status = cairn_file_read(path, SIZE_MAX / 2, &lines.data, &lines.bytes, error);

    list->damaged += status != CAIRN_OK && status != CAIRN_E_NOT_FOUND;
    list->texts[list->text_count++] = lines.data;
    while (lines.data != NULL && cairn_lines_next(&lines)) {
        lines.data[lines.end - (lines.is_torn ? 0 : 1)] = '\0';
        const cairn_status taken = take_line(list, lines.data + lines.begin, path, error);

        list->damaged += taken != CAIRN_OK;
        status = taken != CAIRN_OK ? taken : status;
    }
    return status;
}

int cairn_input_note_order(const void *left, const void *right)
{
    const cairn_input_note *const a = left;
    const cairn_input_note *const b = right;
    const int by_name = strcmp(a->name, b->name);

    if (by_name != 0) {
        return by_name;
    }
    if (a->kind != b->kind) {
        return (int)a->kind - (int)b->kind;
    }
    if (a->origin.writer != b->origin.writer) {
        return cairn_descending_u64(&b->origin.writer, &a->origin.writer);
    }
    return cairn_descending_u64(&b->origin.time_ns, &a->origin.time_ns);
}

/* Release 1576480a has listed the files of other jobs too, so only those count that a purge may take. */
static void add_released_outputs(cairn_input_list *list, const char *directory)
{
    char path[CAIRN_PATH_BYTES];
    size_t kept = list->count;

    (void)cairn_rundir_child(path, directory, RUNDIR_OUTPUT_NOTES, 0, NULL);
    (void)cairn_input_list_add_file(list, path, NULL);
    for (size_t i = kept; i < list->count; i++) {
        if (list->items[i].facts.modified_ns + PURGE_AGE_NS < cairn_wall_ns()) {
            list->items[kept++] = list->items[i];
        }
    }
    list->count = kept;
}

static bool is_same_version(const cairn_file_facts *a, const cairn_file_facts *b)
{
    return a->size == b->size && a->modified_ns == b->modified_ns && !cairn_facts_differ_in_identity(a, b) &&
           (a->changed_ns == b->changed_ns || a->changed_ns == 0 || b->changed_ns == 0);
}

/* A program does not wait for the digest of a large input. That follows in a row without a writer,
 * which sorts before the rows of the reads. */
static void complete_digests(cairn_input_list *list)
{
    size_t first = 0; /* of the rows with this name and kind */

    for (size_t i = 0; i < list->count; i++) {
        cairn_input_note *const row = &list->items[i];

        if (row->kind != list->items[first].kind || strcmp(row->name, list->items[first].name) != 0) {
            first = i;
        }
        if ((row->origin.way & CAIRN_WAY_COUNTED) == 0) {
            continue;
        }
        for (const cairn_input_note *other = &list->items[first];
             other->origin.writer == 0 && other != row && !cairn_facts_have_digest(&row->facts); other++) {
            if (is_same_version(&row->facts, &other->facts)) {
                row->facts.digest = other->facts.digest;
            }
        }
    }
}

static bool is_mark(const char *name)
{
    return strstr(name, CAIRN_DROPPED_SUFFIX) != NULL;
}

static bool is_of_notes(const char *name)
{
    return is_mark(name) || cairn_rundir_match(name, RUNDIR_HOST_INPUT_NOTES, NULL) ||
           strstr(name, RESCUED_SUFFIX) != NULL || cairn_rundir_match(name, RUNDIR_LEFT_INPUT_NOTES, NULL);
}

static void take_mark(cairn_input_list *list, char mark[static CAIRN_PATH_BYTES])
{
    char rescued[CAIRN_PATH_BYTES];

    *strrchr(mark, '.') = '\0';
    list->is_dropped = true;
    list->lacks_reads = list->lacks_reads || access(rescue_path(mark, rescued), F_OK) != 0;
}

static void keep_only_reads(cairn_input_list *list)
{
    size_t kept = 0;

    for (size_t i = 0; i < list->count; i++) {
        if (is_about_reads(&list->items[i])) {
            list->items[kept++] = list->items[i];
        }
    }
    list->count = kept;
}

cairn_status cairn_input_list_read(const char *dir, const char *run_id, cairn_input_list *list, cairn_error *error)
{
    char directory[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    cairn_names hosts = {0};

    *list = (cairn_input_list){0};
    (void)cairn_rundir_of_run(directory, dir, run_id, RUNDIR_INPUT_NOTES, NULL);
    cairn_status status = cairn_dir_list(directory, is_of_notes, &hosts, error);

    status = status == CAIRN_E_NOT_FOUND ? CAIRN_OK : status;
    list->damaged = status != CAIRN_OK;
    for (size_t i = 0; i < hosts.count; i++) {
        (void)cairn_path_join(path, directory, hosts.names[i]);
        if (is_mark(hosts.names[i])) {
            take_mark(list, path);
            continue;
        }
        const cairn_status read = cairn_input_list_add_file(list, path, error);

        status = read != CAIRN_OK && read != CAIRN_E_NOT_FOUND ? read : status; /* a compaction may have taken it */
    }
    cairn_names_free(&hosts);
    add_released_outputs(list, directory);
    if (list->is_dropped) {
        keep_only_reads(list);
        status = cairn_fail(error, CAIRN_E_CORRUPT, "the list of the run's files was dropped on a nearly full disk");
    }
    if (list->count > 0) {
        qsort(list->items, list->count, sizeof *list->items, cairn_input_note_order);
    }
    complete_digests(list);
    return status;
}

void cairn_input_notes_forgive(cairn_input_notes *notes, const cairn_input_list *list)
{
    char path[CAIRN_PATH_BYTES];

    cairn_input_notes_add(
        notes, &(cairn_input_note){.kind = CAIRN_NOTED_FORGIVEN, .name = CAIRN_NO_NAME, .facts.size = list->damaged});
    CAIRN_DIR_EACH(entry, notes->directory) {
        if (cairn_rundir_match(entry.name, RUNDIR_HOST_INPUT_NOTES, NULL) &&
            cairn_dropped_get(cairn_path_join(path, notes->directory, entry.name)) >= 0) {
            make_rescued(path);
        }
    }
}

const char *cairn_input_list_own(cairn_input_list *list, char *text)
{
    if (!CAIRN_RESERVE(list->texts, list->text_capacity, list->text_count + 1)) {
        free(text);
        return NULL;
    }
    list->texts[list->text_count++] = text;
    return text;
}

void cairn_input_list_free(cairn_input_list *list)
{
    for (size_t i = 0; i < list->text_count; i++) {
        free(list->texts[i]);
    }
    free((void *)list->texts);
    free(list->items);
    *list = (cairn_input_list){0};
}
