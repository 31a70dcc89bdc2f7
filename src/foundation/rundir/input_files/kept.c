/* A copy is named by the digest of its contents, time and mode, so all ranks and steps share it. It is
 * not synced, and is verified before it is used: a damaged one only causes a refusal.
 *
 * The budget is counted in units, of which each copy takes at least one. The file `used` has a byte
 * for each unit that is taken, so that a rank learns the total from one size. Listings have a budget of
 * their own, in the file `listed`. */
#include "foundation/rundir/input_files/kept.h"

#include "foundation/base/text.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host/reserve.h"
#include "foundation/rundir/paths.h"

#include <elf.h>
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#define UNIT_BYTES         (UINT64_C(64) << 10)
#define UNITS              1024
#define FILE_BYTES         (UINT64_C(16) << 20)
#define LISTING_UNIT_BYTES (UINT64_C(4) << 10)
#define LISTING_UNITS      (FILE_BYTES / LISTING_UNIT_BYTES)
#define FIRST_LINE_BYTES   256 /* that the kernel reads of a script */

static const char *directory_of(const cairn_input_notes *notes, char path[static CAIRN_PATH_BYTES])
{
    (void)cairn_rundir_of_run(path, notes->dir, notes->run, RUNDIR_INPUT_NOTES, NULL);
    (void)cairn_rundir_child(path, path, RUNDIR_KEPT_INPUTS, 0, NULL);
    return path;
}

const char *cairn_kept_path(const cairn_input_notes *notes, const cairn_input_note *row,
                            char copy[static CAIRN_PATH_BYTES])
{
    const uint64_t key[] = {row->facts.digest.high, row->facts.digest.low, row->facts.modified_ns, row->origin.mode};
    char name[CAIRN_DIGEST_TEXT_BYTES];

    cairn_digest_print(cairn_digest_of(key, sizeof key), name);
    return cairn_path_join(copy, directory_of(notes, copy), name);
}

bool cairn_kept_is_copy(const cairn_input_notes *notes, const char *path)
{
    char directory[CAIRN_PATH_BYTES];

    return cairn_path_is_within(path, notes->dir) && cairn_path_is_within(path, directory_of(notes, directory));
}

static void set_attributes(int fd, const cairn_input_note *row)
{
    const struct timespec times[] = {{.tv_nsec = UTIME_OMIT},
                                     {.tv_sec = (time_t)(row->facts.modified_ns / 1000000000),
                                      .tv_nsec = (long)(row->facts.modified_ns % 1000000000)}};

    (void)futimens(fd, times);
    (void)fchmod(fd, ((mode_t)row->origin.mode & ACCESSPERMS) | S_IRUSR);
}

/* ---------------------------------------------------------------- copying */

static uint64_t unit_of(const cairn_input_note *row)
{
    return row->kind == CAIRN_NOTED_LISTING ? LISTING_UNIT_BYTES : UNIT_BYTES;
}

static uint64_t units_of(const cairn_input_note *row)
{
    return row->facts.size > 0 ? (row->facts.size + unit_of(row) - 1) / unit_of(row) : 1;
}

/* Half of the budget is left to the files that people edit: their small ones in the working directory. */
static bool fits_budget(const char *used, const cairn_input_note *row, bool is_own)
{
    const bool is_preferred = !is_own && row->name[0] != '/' && row->facts.size <= CAIRN_KEPT_SMALL_BYTES;

    return cairn_file_look_at(used).now.size + units_of(row) <= (is_preferred ? UNITS : UNITS / 2);
}

static void charge(const char *used, const cairn_input_note *row)
{
    static const char units[LISTING_UNITS];
    int fd = open(used, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600);

    (void)!write(fd, units, units_of(row));
    cairn_close(&fd);
}

/* The copies must never take space or inodes that a snapshot needs. */
static bool fits_disk(const char *directory, const cairn_input_note *row)
{
    cairn_reserve reserve = {.setting = CAIRN_RESERVE_DEFAULT, .writers = 1};
    cairn_disk_space space;

    (void)cairn_space_read(directory, &space);
    return space.files.free > UINT64_C(4) * UNITS &&
           cairn_reserve_admits(&reserve, &space, UINT64_C(16) * units_of(row) * unit_of(row));
}

static bool is_machine_code(const char *path)
{
    char start[SELFMAG + 1];

    return cairn_file_read_start(path, start, sizeof start) == SELFMAG && strcmp(start, ELFMAG) == 0;
}

/* Ranks that find the copy unfinished write the same bytes, since its maker may have been killed. */
static void write_copy(const char *copy, const char *used, const cairn_input_note *row, const char *data)
{
    int fd = open(copy, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

    if (fd >= 0) {
        charge(used, row);
    } else if (errno == EEXIST) {
        fd = open(copy, O_WRONLY | O_CLOEXEC);
    }
    if (fd >= 0 && cairn_write_all(fd, data, row->facts.size)) {
        set_attributes(fd, row);
    }
    cairn_close(&fd);
}

static bool is_complete(const char *copy, const cairn_input_note *row)
{
    const cairn_present_file present = cairn_file_look_at(copy);

    return present.failure == 0 && present.now.size >= row->facts.size;
}

void cairn_kept_add(const cairn_input_notes *notes, const cairn_input_note *row, const char *path, bool is_own)
{
    char copy[CAIRN_PATH_BYTES];
    char directory[CAIRN_PATH_BYTES];
    char used[CAIRN_PATH_BYTES];
    char *data = NULL;
    size_t bytes = 0;

    if (row->facts.size > FILE_BYTES || !cairn_facts_have_digest(&row->facts)) {
        return;
    }
    if (is_complete(cairn_kept_path(notes, row, copy), row)) {
        return;
    }
    (void)cairn_path_join(used, directory_of(notes, directory), "used");
    if (!fits_budget(used, row, is_own) || is_machine_code(path) || !fits_disk(directory, row)) {
        return;
    }
    if (cairn_file_read(path, FILE_BYTES, &data, &bytes, NULL) == CAIRN_OK && bytes >= row->facts.size &&
        cairn_digest_equal(cairn_digest_of(data, row->facts.size), row->facts.digest)) {
        (void)mkdir(directory, S_IRWXU); /* private even in a shared run */
        write_copy(copy, used, row, data);
    }
    free(data);
}

void cairn_kept_add_listing(const cairn_input_notes *notes, const cairn_input_note *row, const char *data)
{
    char copy[CAIRN_PATH_BYTES];
    char directory[CAIRN_PATH_BYTES];
    char used[CAIRN_PATH_BYTES];

    if (is_complete(cairn_kept_path(notes, row, copy), row)) {
        return;
    }
    (void)cairn_path_join(used, directory_of(notes, directory), "listed");
    if (cairn_file_look_at(used).now.size + units_of(row) <= LISTING_UNITS && fits_disk(directory, row)) {
        (void)mkdir(directory, S_IRWXU);
        write_copy(copy, used, row, data);
    }
}

/* ---------------------------------------------------------------- using a copy */

/* A copy of DIR may have lost the times. */
bool cairn_kept_verify(const cairn_input_notes *notes, const cairn_input_note *row)
{
    char copy[CAIRN_PATH_BYTES];
    cairn_digest digest = {0};
    uint64_t bytes = 0;
    int fd = open(cairn_kept_path(notes, row, copy), O_RDONLY | O_CLOEXEC);
    const bool is_intact = fd >= 0 && cairn_digest_fd(fd, 0, &digest, &bytes, copy, NULL) == CAIRN_OK &&
                           cairn_digest_equal(digest, row->facts.digest);

    if (is_intact) {
        set_attributes(fd, row);
    }
    cairn_close(&fd);
    return is_intact;
}

/* Leaves `line` empty for a script without "#!", which the caller's shell runs. */
static bool read_interpreter(const char *path, char line[static FIRST_LINE_BYTES])
{
    if (!cairn_file_read_line(path, line, FIRST_LINE_BYTES) || cairn_starts_with(line, ELFMAG)) {
        return false;
    }
    if (!cairn_starts_with(line, "#!")) {
        line[0] = '\0';
    }
    return true;
}

bool cairn_kept_starts_alike(const cairn_input_notes *notes, const cairn_input_note *row, const char *path)
{
    char copy[CAIRN_PATH_BYTES];
    char then[FIRST_LINE_BYTES];
    char now[FIRST_LINE_BYTES];

    return access(path, X_OK) == 0 && read_interpreter(cairn_kept_path(notes, row, copy), then) &&
           read_interpreter(path, now) && strcmp(then, now) == 0;
}
