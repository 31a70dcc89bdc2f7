/* Some files of a job script cannot carry a checksum, because they grow. Of others nothing would
 * show that they are gone. When the script's supervisor ends, it lists them in RUNDIR_INVENTORY:
 *
 *     cairn-inventory FORMAT RUN LAUNCHES
 *     STEP FROM SIZE CHECKSUM PATH           for each file; PATH is relative to DIR
 *     checksum HEX
 *
 * A checksum covers the bytes from FROM to SIZE. The script has read those before FROM, so the
 * output of a step is mostly not read at all. The inventory holds until the next launch.
 *
 * A supervisor that is killed leaves no inventory. The files are then compared with what their
 * writers have noted on the way: their checksums (rundir/sums.h), and their names in the journal's
 * index. Those checksums lack the batch of output that was being written, and what a launcher has
 * printed itself since the last batch. The loss of a step's `begun` or `signal-N`, or of the newest
 * `allocation-N`, is seen only with an inventory. */
#include "command/supervisor/check/parts.h"

#include "foundation/base/array.h"
#include "foundation/base/checksum.h"
#include "foundation/base/format.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/rundir/checked_text.h"
#include "foundation/rundir/steps/allocations.h"
#include "foundation/rundir/steps/step.h"
#include "foundation/rundir/sums.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define PREFIX      "cairn-inventory "
#define FORMAT      1
#define HEAD_BYTES  80
#define PIECE_BYTES 65536

typedef struct listed_file {
    uint64_t step, from, size, checksum;
} listed_file;

static cairn_status compute_checksum(int fd, const char *path, const listed_file *file, uint64_t *checksum,
                                     cairn_error *error)
{
    uint64_t piece[1 + (PIECE_BYTES / sizeof(uint64_t))] = {0}; /* after the checksum so far */
    cairn_status status = CAIRN_OK;

    for (uint64_t at = file->from; status == CAIRN_OK && at < file->size; at += PIECE_BYTES) {
        const size_t bytes = file->size - at < PIECE_BYTES ? (size_t)(file->size - at) : PIECE_BYTES;

        status = cairn_read_at(fd, piece + 1, bytes, at, path, error);
        piece[0] = cairn_digest_of(piece, sizeof piece[0] + bytes).low;
    }
    *checksum = piece[0];
    return status;
}

static const char *head_of(char head[HEAD_BYTES], const cairn_run_record *record)
{
    (void)snprintf(head, HEAD_BYTES, PREFIX "%d %s %" PRIu32 "\n", FORMAT, record->run, record->launches);
    return head;
}

/* ---------------------------------------------------------------- writing */

typedef struct inventory {
    const char *dir;
    uint64_t step; /* whose files are being listed, or 0 */
    cairn_pack text;
} inventory;

/* The file is synced, or a power cut could make it differ. */
static void add_file(inventory *list, const char *path, uint64_t from)
{
    struct stat about;
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOFOLLOW);

    if (fd >= 0 && fstat(fd, &about) == 0 && S_ISREG(about.st_mode) && cairn_sync_descriptor(fd) == 0) {
        listed_file file = {.from = from, .size = (uint64_t)about.st_size};

        if (compute_checksum(fd, path, &file, &file.checksum, NULL) == CAIRN_OK) {
            cairn_pack_printf(&list->text, "%" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIx64 " %s\n", list->step, from,
                              file.size, file.checksum, path + strlen(list->dir) + 1);
        }
    }
    cairn_close(&fd);
}

static void add_matching(inventory *list, const char *directory, bool (*is_listed)(const char *name))
{
    char path[CAIRN_PATH_BYTES];
    const size_t before = list->text.bytes;

    CAIRN_DIR_EACH(entry, directory) {
        if (is_listed(entry.name)) {
            add_file(list, cairn_path_join(path, directory, entry.name), 0);
        }
    }
    if (list->text.bytes > before && cairn_sync_directory(directory, NULL) != CAIRN_OK) {
        list->text.bytes = before;
    }
}

static bool is_of_step(const char *name)
{
    static const cairn_rundir_entry entries[] = {RUNDIR_STEP_RESULT,
                                                 RUNDIR_STEP_BEGUN,
                                                 RUNDIR_STEP_SIGNAL,
                                                 RUNDIR_STEP_BROADCAST,
                                                 RUNDIR_STEP_CORRECTED_OUTPUT,
                                                 RUNDIR_STEP_CORRECTED_ERRORS,
                                                 RUNDIR_TASK_FILE,
                                                 RUNDIR_TASK_STATUS};
    bool is_found = false;

    for (size_t i = 0; i < CAIRN_COUNT_OF(entries); i++) {
        is_found = is_found || cairn_rundir_match(name, entries[i], NULL);
    }
    return is_found;
}

/* See journal/temporary/scratch/scratch.h. The lists have the checksums of the packs. */
static bool is_of_temporary_files(const char *name)
{
    return strcmp(name, "origin") == 0 || strcmp(name, "base") == 0 || cairn_starts_with(name, "list-") ||
           cairn_starts_with(name, "open-") || cairn_starts_with(name, "made-");
}

static void add_step(inventory *list, const cairn_awaited_step *awaited)
{
    char step[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    struct stat about;

    list->step = awaited->number;
    (void)cairn_rundir_numbered(step, list->dir, RUNDIR_STEP, awaited->number, NULL);
    for (size_t i = 0; i < CAIRN_COUNT_OF(awaited->offsets); i++) {
        (void)cairn_rundir_child(path, step, i == 0 ? RUNDIR_STEP_OUTPUT : RUNDIR_STEP_ERRORS, 0, NULL);
        add_file(list, path, awaited->offsets[i]);
    }
    (void)cairn_rundir_path(path, step, RUNDIR_SIGNALS, NULL);
    if (stat(path, &about) == 0 && about.st_size > 0) {
        add_file(list, path, 0);
    }
    add_matching(list, step, is_of_step);
    (void)cairn_rundir_path(path, step, RUNDIR_TASKS, NULL);
    add_matching(list, path, is_of_step);
}

static void add_script(inventory *list, const cairn_run_record *record)
{
    char root[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];

    for (uint32_t number = cairn_allocations_count(list->dir); number-- > 0;) {
        cairn_step_task allocation = {0};

        if (cairn_allocations_read(list->dir, number, &allocation, NULL) == CAIRN_OK && allocation.count > 0) {
            (void)cairn_rundir_numbered(path, list->dir, RUNDIR_ALLOCATION, number, NULL);
            add_file(list, path, 0);
        }
        cairn_strings_free(&allocation);
    }
    (void)cairn_rundir_of_run(path, list->dir, record->run, RUNDIR_JOURNAL, NULL);
    add_matching(list, cairn_path_join(root, path, "scratch"), is_of_temporary_files);
    CAIRN_DIR_EACH(place, root) {
        add_matching(list, cairn_path_join(path, root, place.name), is_of_temporary_files);
    }
}

static void write_inventory(const checked_part *script)
{
    char path[CAIRN_PATH_BYTES];
    char head[HEAD_BYTES];
    char line[CAIRN_CHECKSUM_LINE_BYTES];
    inventory list = {.dir = script->dir};

    cairn_pack_printf(&list.text, "%s", head_of(head, script->record));
    add_script(&list, script->record);
    for (size_t i = 0; i < script->awaited.count; i++) {
        add_step(&list, &script->awaited.steps[i]);
    }
    cairn_pack_bytes(&list.text, line, cairn_checksum_line((char *)list.text.data, list.text.bytes, line));
    if (cairn_pack_ok(&list.text) && cairn_rundir_path(path, script->dir, RUNDIR_INVENTORY, NULL) == CAIRN_OK) {
        (void)cairn_replace_file(path, list.text.data, list.text.bytes, NULL);
    }
    free(list.text.data);
}

void cairn_inventory_write(const char *dir)
{
    cairn_run_record *record = NULL;
    checked_part script = {.dir = dir, .script = &script, .is_just_written = true};

    if (cairn_run_record_read(dir, &record, NULL) == CAIRN_OK && !record->finished) {
        script.record = record;
        if (check_choose_snapshot(&(cairn_check){.dir = dir}, &script, NULL) == CAIRN_OK && script.knows_awaited) {
            write_inventory(&script);
        }
    }
    free(script.awaited.steps);
    cairn_run_record_free(record);
}

/* ---------------------------------------------------------------- comparing */

/* Whether this is a stream of a step, of which the script's snapshot has read all. */
static bool is_consumed(const checked_part *script, const char *path, const listed_file *file)
{
    const cairn_awaited_step *const step = cairn_awaited_find(&script->awaited, file->step);
    const bool is_errors = cairn_rundir_match(cairn_path_base(path), RUNDIR_STEP_ERRORS, NULL);

    return step != NULL && (is_errors || cairn_rundir_match(cairn_path_base(path), RUNDIR_STEP_OUTPUT, NULL)) &&
           step->offsets[is_errors] == file->size;
}

static void report(cairn_check *check, uint64_t step, const cairn_error *fault)
{
    if (check->is_forced) {
        cairn_check_warn(check, "%s; the run continues, since it is forced, but its results may be wrong", fault->text);
    } else {
        check_refuse_file(check, step, fault);
    }
}

static void compare(cairn_check *check, const checked_part *script, const char *path, const listed_file *file)
{
    struct stat about = {0};
    uint64_t checksum = 0;
    cairn_error error = {0};
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);

    if (fd < 0 ? errno != ENOENT : fstat(fd, &about) != 0) {
        (void)cairn_fail_errno(&error, errno, path, "open");
    } else if ((fd < 0 || (uint64_t)about.st_size < file->size) && is_consumed(script, path, file)) {
        check_add_repair(check, path, file->size);
    } else if (fd < 0) {
        (void)cairn_fail(&error, CAIRN_E_CORRUPT, "%s is missing", path);
    } else if ((uint64_t)about.st_size < file->size) {
        (void)cairn_fail(&error, CAIRN_E_CORRUPT, "%s is shorter than when the run was stopped", path);
    } else if (compute_checksum(fd, path, file, &checksum, &error) == CAIRN_OK && checksum != file->checksum) {
        (void)cairn_fail(&error, CAIRN_E_CORRUPT, "%s has changed since the run was stopped", path);
    }
    cairn_close(&fd);
    if (error.status != CAIRN_OK) {
        report(check, file->step, &error);
    }
}

static void compare_all(cairn_check *check, const checked_part *script, const char *at)
{
    char path[CAIRN_PATH_BYTES];
    listed_file file;

    while (cairn_take_u64(&at, &file.step) && cairn_take_text(&at, " ") && cairn_take_u64(&at, &file.from) &&
           cairn_take_text(&at, " ") && cairn_take_u64(&at, &file.size) && cairn_take_text(&at, " ") &&
           cairn_take_hex(&at, &file.checksum) && cairn_take_text(&at, " ") && strchr(at, '\n') != NULL) {
        (void)cairn_path_format(path, NULL, "%s/%.*s", script->dir, (int)strcspn(at, "\n"), at);
        compare(check, script, path, &file);
        at = strchr(at, '\n') + 1;
    }
}

bool check_inventory(cairn_check *check, const checked_part *script)
{
    const size_t line_bytes = CAIRN_CHECKSUM_LINE_BYTES - 1;
    char path[CAIRN_PATH_BYTES];
    char head[HEAD_BYTES];
    char *text = NULL;
    size_t bytes = 0;
    cairn_error error;
    bool is_current = false;

    (void)cairn_rundir_path(path, script->dir, RUNDIR_INVENTORY, NULL);
    if (cairn_file_read(path, SIZE_MAX, &text, &bytes, NULL) != CAIRN_OK) {
        return false;
    }
    if (bytes <= line_bytes || strlen(text) != bytes || !cairn_checksum_line_holds(text, text + bytes - line_bytes)) {
        cairn_check_warn(check, "%s is damaged, so the files that it lists are checked less closely", path);
    } else if (cairn_format_check(path, cairn_format_after(text, PREFIX), FORMAT, &error) != CAIRN_OK) {
        check_refuse_file(check, 0, &error);
    } else if (cairn_starts_with(text, head_of(head, script->record))) {
        compare_all(check, script, text + strlen(head));
        is_current = true;
    }
    free(text);
    return is_current;
}

/* ---------------------------------------------------------------- after a kill */

/* How much the script's snapshot has read of a step's file. */
static uint64_t consumed_bytes(const cairn_awaited_step *step, const char *name)
{
    if (cairn_rundir_match(name, RUNDIR_STEP_OUTPUT, NULL)) {
        return step->offsets[0];
    }
    return cairn_rundir_match(name, RUNDIR_STEP_ERRORS, NULL) ? step->offsets[1] : 0;
}

/* Checks each file that has checksums beside it. `step` has zeros for the script's own files. */
static void compare_sums(cairn_check *check, const cairn_awaited_step *step, const char *directory)
{
    char path[CAIRN_PATH_BYTES];
    cairn_error fault;

    CAIRN_DIR_EACH(entry, directory) {
        const char *const suffix = strrchr(entry.name, '.');

        if (suffix == NULL || strcmp(suffix, CAIRN_SUMS_SUFFIX) != 0) {
            continue;
        }
        (void)cairn_path_format(path, NULL, "%s/%.*s", directory, (int)(suffix - entry.name), entry.name);
        const cairn_status status = cairn_sums_check(path, consumed_bytes(step, cairn_path_base(path)), &fault);

        if (status != CAIRN_OK && (status != CAIRN_E_ACCESS || !check_reads_all(check))) { /* another user's */
            report(check, step->number, &fault);
        }
    }
}

/* Each name in `index` must be in `directory` too. A step that still runs removes the former first. */
static void compare_names(cairn_check *check, const char *index, const char *directory)
{
    char path[CAIRN_PATH_BYTES];
    cairn_error fault;

    CAIRN_DIR_EACH(entry, index) {
        if (entry.name[0] != '.' && access(cairn_path_join(path, directory, entry.name), F_OK) != 0 &&
            errno == ENOENT && faccessat(entry.fd, entry.name, F_OK, 0) == 0) {
            (void)cairn_fail(&fault, CAIRN_E_CORRUPT, "%s is missing", path);
            report(check, 0, &fault);
        }
    }
}

static void compare_temporary_files(cairn_check *check, const checked_part *script)
{
    char root[CAIRN_PATH_BYTES];
    char index_root[CAIRN_PATH_BYTES];
    char directory[CAIRN_PATH_BYTES];
    char index[CAIRN_PATH_BYTES];

    (void)cairn_rundir_of_run(root, script->dir, script->record->run, RUNDIR_JOURNAL, NULL);
    (void)cairn_rundir_of_run(index_root, script->dir, script->record->run, RUNDIR_JOURNAL_INDEX, NULL);
    compare_sums(check, &(cairn_awaited_step){0}, cairn_path_join(root, root, "scratch"));
    CAIRN_DIR_EACH(place, cairn_path_join(index_root, index_root, "scratch")) {
        compare_names(check, cairn_path_join(index, index_root, place.name),
                      cairn_path_join(directory, root, place.name));
    }
}

void check_without_inventory(cairn_check *check, const checked_part *script)
{
    char step[CAIRN_PATH_BYTES];
    char tasks[CAIRN_PATH_BYTES];

    compare_temporary_files(check, script);
    for (size_t i = 0; i < script->awaited.count; i++) {
        const cairn_awaited_step *const awaited = &script->awaited.steps[i];

        (void)cairn_rundir_numbered(step, script->dir, RUNDIR_STEP, awaited->number, NULL);
        compare_sums(check, awaited, step);
        if (!cairn_step_has(step, RUNDIR_STEP_RESULT)) { /* otherwise they may be half removed */
            (void)cairn_rundir_path(tasks, step, RUNDIR_TASKS, NULL);
            compare_sums(check, awaited, tasks);
        }
    }
}
