/* The captured state of a part as a source: in all formats, in any order, and with little
 * memory. */
#include "foundation/base/parse.h"
#include "foundation/os/proc.h"
#include "foundation/rundir/paths.h"
#include "protocols/snapshot/part/read/captured_source.h"
#include "protocols/snapshot/part/read/opened.h"
#include "support/format_2.h"
#include "support/part_files.h"
#include "support/unit.h"

#define MIB ((size_t)1 << 20)

enum layout { FORMAT_2, FORMAT_3, INCREMENTAL, LAYOUTS };

static char dir[PATH_ROOM];
static model_file file;
static model_rank rank;
static cairn_error error;
static char buffer[MIB];

/* Every other MiB can be compressed. An incremental part has most blocks in an older file. */
static const char *write_part(enum layout layout, size_t bytes)
{
    const cairn_state image = {
        .name = "image", .kind = CAIRN_STATE_CAPTURED, .type = CAIRN_U8, .rank = 1, .shape = {bytes}};
    char base[CAIRN_PATH_BYTES];
    uint64_t seed = bytes;

    sample_folder(dir);
    rank = model_new(0, 1);
    char *data = model_data(model_add(&rank, image, &seed));

    for (size_t at = MIB; at + MIB < bytes; at += 2 * MIB) {
        memset(data + at, (int)(at / MIB), MIB - 100);
    }
    if (layout == FORMAT_2) {
        CU_ASSERT_EQUAL(format_2_write(dir, &rank.head, rank.states, 1, &file.outcome.seal, NULL), CAIRN_OK);
        CU_ASSERT_EQUAL(cairn_rundir_child(file.path, dir, RUNDIR_PART, 0, NULL), CAIRN_OK);
        return data;
    }
    (void)model_path(base, dir, 1);
    CU_ASSERT_EQUAL(model_write(&file, dir, 1, &rank, 1, layout == INCREMENTAL ? base : NULL), CAIRN_OK);
    if (layout == INCREMENTAL) {
        model_randomize(data + (bytes / 3), bytes / 3, &seed);
        CU_ASSERT_EQUAL(model_write(&file, dir, 2, &rank, 1, base), CAIRN_OK);
    }
    return data;
}

/* As a restore does. The source outlives the opener's hold on the part. */
static cairn_byte_source open_source(cairn_part_depth depth)
{
    cairn_byte_source source = {0};
    cairn_part *part = NULL;

    CU_ASSERT_EQUAL_FATAL(cairn_part_open_depth(&part, file.path, NULL, depth, &error), CAIRN_OK);
    CU_ASSERT_EQUAL_FATAL(cairn_captured_source_open(&source, part, &error), CAIRN_OK);
    cairn_part_close(part);
    return source;
}

static void end(cairn_byte_source *source)
{
    cairn_captured_source_close(source);
    model_free(&rank, 1);
    sample_remove(dir);
}

static bool gives(const cairn_byte_source *source, const char *data, size_t offset, size_t bytes)
{
    const void *found = source->view(source->context, offset, bytes, buffer, &error);

    return found != NULL && memcmp(found, data + offset, bytes) == 0;
}

/* Returns the first offset at which it fails. */
static size_t read_through(const cairn_byte_source *source, const char *data, size_t bytes)
{
    size_t at = 0;

    while (at < bytes && gives(source, data, at, bytes - at < MIB ? bytes - at : MIB)) {
        at += bytes - at < MIB ? bytes - at : MIB;
    }
    return at;
}

static void any_range(void)
{
    static const size_t sizes[] = {0, 1, MIB / 4, (3 * MIB) + 4321};

    for (size_t i = 0; i < LAYOUTS * sizeof sizes / sizeof sizes[0]; i++) {
        const size_t bytes = sizes[i / LAYOUTS];
        const char *data = write_part((enum layout)(i % LAYOUTS), bytes);
        cairn_byte_source source = open_source(CAIRN_PART_FILE);
        uint64_t seed = i;

        for (int turn = 0; turn < 100; turn++) {
            const size_t offset = (sample_random(&seed) % (bytes + 1)) >> (turn % 3 * 9) << (turn % 3 * 9);
            const size_t most = bytes - offset < MIB ? bytes - offset : MIB;

            CU_ASSERT_TRUE(gives(&source, data, offset, turn % 2 == 0 ? most : sample_random(&seed) % (most + 1)));
        }
        CU_ASSERT_EQUAL(source.release(source.context, bytes, &error), CAIRN_OK);
        CU_ASSERT_PTR_NULL(source.view(source.context, bytes, 1, buffer, &error));
        end(&source);
    }
}

static void flip_at(uint64_t offset)
{
    const int fd = open(file.path, O_RDWR | O_CLOEXEC);
    unsigned char byte = 0;

    CU_ASSERT_EQUAL(pread(fd, &byte, 1, (off_t)offset), 1);
    byte ^= 1;
    CU_ASSERT_EQUAL(pwrite(fd, &byte, 1, (off_t)offset), 1);
    (void)close(fd);
}

/* The damage comes after the file was checked, and lies in bytes that zstd stores as they are. */
static void damage_while_reading(void)
{
    for (enum layout layout = 0; layout < LAYOUTS; layout++) {
        const size_t bytes = 3 * MIB / 4;
        const char *data = write_part(layout, bytes);
        cairn_byte_source source = open_source(CAIRN_PART_FILE);

        flip_at(file.outcome.seal.bytes / 2);
        CU_ASSERT_TRUE(read_through(&source, data, bytes) < bytes);
        CU_ASSERT_EQUAL(source.release(source.context, bytes, &error), CAIRN_E_CORRUPT);
        CU_ASSERT_PTR_NOT_NULL(strstr(error.text, "checksum does not match"));
        end(&source);
    }
}

/* Format 2 hashes a chunk in its turn only. What was read before or after that must be the same. */
static void damage_out_of_turn(void)
{
    for (int is_before = 0; is_before < 2; is_before++) {
        const size_t bytes = 3 * MIB / 4;
        const char *data = write_part(FORMAT_2, bytes);
        cairn_byte_source source = open_source(CAIRN_PART_FILE);

        CU_ASSERT_TRUE(is_before || read_through(&source, data, bytes) == bytes);
        flip_at(file.outcome.seal.bytes / 2);
        CU_ASSERT_FALSE(gives(&source, data, bytes / 3, bytes / 3));
        flip_at(file.outcome.seal.bytes / 2);
        CU_ASSERT_EQUAL(source.release(source.context, bytes, &error), CAIRN_E_CORRUPT);
        CU_ASSERT_PTR_NOT_NULL(strstr(error.text, "changed while it was read"));
        end(&source);
    }
}

static size_t peak_bytes(void)
{
    char *status = cairn_proc_read(getpid(), "status", NULL);
    const char *line = status != NULL ? strstr(status, "VmHWM:") : NULL;
    const size_t bytes = line != NULL ? cairn_leading_u64(line + strcspn(line, "0123456789"), 0) << 10 : 0;

    free(status);
    return bytes;
}

static bool reset_peak(void)
{
    const int fd = open("/proc/self/clear_refs", O_WRONLY | O_CLOEXEC);
    const bool is_reset = fd >= 0 && write(fd, "5", 1) == 1;

    (void)close(fd);
    return is_reset;
}

/* The deepest check is that of `cairn verify` and `cairn show`. */
static void little_memory(void)
{
    for (enum layout layout = 0; layout < LAYOUTS; layout++) {
        const size_t bytes = 32 * MIB;
        const char *data = write_part(layout, bytes);
        const bool is_measured = reset_peak();
        const size_t before = peak_bytes();
        cairn_byte_source source = open_source(CAIRN_PART_ALL);

        CU_ASSERT_EQUAL(read_through(&source, data, bytes), bytes);
        CU_ASSERT_EQUAL(source.release(source.context, bytes, &error), CAIRN_OK);
        CU_ASSERT_TRUE(!is_measured || (before > bytes && peak_bytes() < before + (bytes / 4)));
        end(&source);
    }
}

/* ---------------------------------------------------------------- an image that its check holds */

static size_t grant_limit;

static size_t grant(size_t present, size_t wanted)
{
    const size_t next = present + (3 * MIB) < wanted ? present + (3 * MIB) : wanted;

    return next < grant_limit ? next : grant_limit;
}

static cairn_status open_held(cairn_byte_source *source, size_t limit)
{
    cairn_part *part = NULL;

    grant_limit = limit;
    cairn_status status = cairn_part_open_to_load(&part, file.path, CAIRN_PART_FIRST, NULL, grant, &error);

    if (status == CAIRN_OK) {
        status = cairn_captured_source_open(source, part, &error);
    }
    cairn_part_close(part);
    return status;
}

/* The file is emptied after the check, so only what is held can be given. */
static void held_is_not_read_again(void)
{
    for (enum layout layout = FORMAT_3; layout < LAYOUTS; layout++) {
        const size_t bytes = (70 * MIB) + 4321; /* for several threads */
        const char *data = write_part(layout, bytes);
        cairn_byte_source source = {0};

        CU_ASSERT_EQUAL_FATAL(open_held(&source, SIZE_MAX), CAIRN_OK);
        CU_ASSERT_EQUAL(truncate(file.path, 0), 0);
        CU_ASSERT_EQUAL(read_through(&source, data, bytes), bytes);
        CU_ASSERT_EQUAL(source.release(source.context, bytes, &error), CAIRN_OK);
        CU_ASSERT_FALSE(gives(&source, data, bytes / 2, MIB)); /* it was freed */
        end(&source);
    }
}

static void held_in_part(void)
{
    static const size_t limits[] = {0, MIB, 5 * MIB, SIZE_MAX};

    for (size_t i = 0; i < LAYOUTS * sizeof limits / sizeof limits[0]; i++) {
        const size_t bytes = (9 * MIB) + 4321;
        const char *data = write_part((enum layout)(i % LAYOUTS), bytes);
        cairn_byte_source source = {0};
        uint64_t seed = i;

        CU_ASSERT_EQUAL_FATAL(open_held(&source, limits[i / LAYOUTS]), CAIRN_OK);
        for (int turn = 0; turn < 100; turn++) {
            CU_ASSERT_TRUE(gives(&source, data, sample_random(&seed) % (bytes - MIB), sample_random(&seed) % MIB));
        }
        CU_ASSERT_EQUAL(read_through(&source, data, bytes), bytes);
        end(&source);
    }
}

static void damage_held_or_not(void)
{
    const size_t bytes = 70 * MIB;

    (void)write_part(FORMAT_3, bytes);
    for (uint64_t eighth = 1; eighth < 8; eighth++) {
        cairn_byte_source source = {0};

        flip_at(file.outcome.seal.bytes / 8 * eighth);
        CU_ASSERT_EQUAL(open_held(&source, bytes / 2), CAIRN_E_CORRUPT);
        CU_ASSERT_PTR_NOT_NULL(strstr(error.text, "checksum does not match"));
        flip_at(file.outcome.seal.bytes / 8 * eighth);
    }
    end(&(cairn_byte_source){0});
}

UNIT_MAIN("captured source", {"any range", any_range}, {"damage while reading", damage_while_reading},
          {"damage out of turn", damage_out_of_turn}, {"little memory", little_memory},
          {"held is not read again", held_is_not_read_again}, {"held in part", held_in_part},
          {"damage, held or not", damage_held_or_not})
