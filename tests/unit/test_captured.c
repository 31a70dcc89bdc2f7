/* Parts of format 2: what is written is read back, in any size, and damage never is. */
#include "foundation/rundir/paths.h"
#include "protocols/snapshot/part/read/opened.h"
#include "support/format_2.h"
#include "support/own_file.h"
#include "support/snapshots.h"
#include "support/unit.h"

#include <sys/resource.h>
#include <zstd.h>

#define CHUNK_BYTES ((size_t)256 << 10)

static char dir[PATH_ROOM];
static char path[PATH_ROOM];
static cairn_part_seal seal;
static cairn_error error;

static void begin(void)
{
    sample_folder(dir);
    CU_ASSERT_EQUAL(cairn_rundir_child(path, dir, RUNDIR_PART, 0, NULL), CAIRN_OK);
}

static void end(void)
{
    CU_ASSERT_EQUAL(H5Fget_obj_count((hid_t)H5F_OBJ_ALL, H5F_OBJ_ALL), 0);
    sample_remove(dir);
}

/* Of every `period` words one is random, and the others are zero. */
static char *make_data(size_t bytes, size_t period)
{
    uint64_t *words = calloc((bytes / 8) + 1, 8);
    uint64_t seed = bytes;

    for (size_t i = 0; i <= bytes / 8; i += period) {
        words[i] = sample_random(&seed);
    }
    return (char *)words;
}

/* The captured state's name lies between the two others. */
static cairn_status write_part(const void *data, size_t bytes, const atomic_bool *unwanted)
{
    static const uint64_t values[2] = {11, 22};
    const cairn_part_head head = {.job = "companion", .run = SAMPLE_RUN, .number = 1, .count = 1, .unwanted = unwanted};
    const cairn_state states[3] = {
        {.name = "a", .kind = CAIRN_STATE_ARRAY, .type = CAIRN_U64, .data = &values[0], .bytes = 8},
        {.name = "z", .kind = CAIRN_STATE_ARRAY, .type = CAIRN_U64, .data = &values[1], .bytes = 8},
        {.name = "image",
         .kind = CAIRN_STATE_CAPTURED,
         .type = CAIRN_U8,
         .rank = 1,
         .shape = {bytes},
         .data = data,
         .bytes = bytes}};

    return format_2_write(dir, &head, states, 3, &seal, &error);
}

/* As a restart reads it. *same: the state has these bytes. */
static cairn_status read_part(const void *data, size_t bytes, bool *same)
{
    cairn_part *part = NULL;
    cairn_status status = cairn_part_open_depth(&part, path, NULL, CAIRN_PART_FILE, &error);
    const cairn_state *state = status == CAIRN_OK ? cairn_part_find(part, "image") : NULL;

    *same = false;
    if (state != NULL) {
        char *found = malloc((size_t)state->bytes + 1);

        status = cairn_part_read(part, state, found, &error);
        *same = status == CAIRN_OK && state->bytes == bytes && memcmp(found, data, bytes) == 0;
        free(found);
    }
    cairn_part_close(part);
    return status;
}

static void all_sizes(void)
{
    static const size_t sizes[] = {0, 1, 4096, CHUNK_BYTES - 1, CHUNK_BYTES, CHUNK_BYTES + 1, (70 * CHUNK_BYTES) + 5};
    static const size_t periods[] = {1, 16, SIZE_MAX / 16};

    begin();
    for (size_t i = 0; i < 3 * sizeof sizes / sizeof sizes[0]; i++) {
        const size_t bytes = sizes[i / 3];
        char *data = make_data(bytes, periods[i % 3]);
        cairn_part *part = NULL;
        uint64_t value = 0;
        uint64_t stored = 0;
        bool same;

        CU_ASSERT_EQUAL_FATAL(write_part(data, bytes, NULL), CAIRN_OK);
        CU_ASSERT_TRUE(read_part(data, bytes, &same) == CAIRN_OK && same);
        CU_ASSERT_EQUAL_FATAL(cairn_part_open(&part, path, &seal, &error), CAIRN_OK);
        CU_ASSERT_PTR_EQUAL(cairn_part_captured(part, &stored), cairn_part_state(part, 1));
        CU_ASSERT_TRUE(stored < seal.bytes && seal.bytes < stored + 32768);
        CU_ASSERT_TRUE(i % 3 == 0 || stored < (bytes / 5) + 100);
        CU_ASSERT_TRUE(cairn_part_read(part, cairn_part_find(part, "z"), &value, &error) == CAIRN_OK && value == 22);
        cairn_part_close(part);
        free(data);
    }
    end();
}

/* What a tool with the zstd plugin does: it finds the chunks by HDF5's own index. */
static void readable_by_hdf5(void)
{
    const size_t bytes = (2 * CHUNK_BYTES) + 1000;
    char *data = make_data(bytes, 4);
    char *frame = malloc(2 * CHUNK_BYTES);
    char *plain = malloc(CHUNK_BYTES);
    size_t value_count = 0;
    unsigned flags = 0;
    hsize_t chunk = 0;

    begin();
    CU_ASSERT_EQUAL_FATAL(write_part(data, bytes, NULL), CAIRN_OK);
    const hid_t file = H5Fopen(path, H5F_ACC_RDONLY, H5P_DEFAULT);
    const hid_t dataset = H5Dopen2(file, "captured/image", H5P_DEFAULT);
    const hid_t list = H5Dget_create_plist(dataset);

    CU_ASSERT_EQUAL(H5Pget_filter2(list, 0, &flags, &value_count, NULL, 0, NULL, NULL), 32015);
    CU_ASSERT_TRUE(H5Pget_chunk(list, 1, &chunk) == 1 && chunk == CHUNK_BYTES);
    for (hsize_t at = 0; at < bytes; at += CHUNK_BYTES) {
        hsize_t stored = 0;
        uint32_t skipped = 1;

        CU_ASSERT_TRUE_FATAL(H5Dget_chunk_storage_size(dataset, &at, &stored) >= 0 && stored < 2 * CHUNK_BYTES);
#if H5_VERSION_GE(2, 0, 0)
        CU_ASSERT_TRUE(H5Dread_chunk2(dataset, H5P_DEFAULT, &at, &skipped, frame, &(size_t){stored}) >= 0);
#else
        CU_ASSERT_TRUE(H5Dread_chunk(dataset, H5P_DEFAULT, &at, &skipped, frame) >= 0);
#endif
        CU_ASSERT_EQUAL(skipped, 0);
        CU_ASSERT_EQUAL(ZSTD_getFrameContentSize(frame, stored), CHUNK_BYTES);
        CU_ASSERT_EQUAL(ZSTD_decompress(plain, CHUNK_BYTES, frame, stored), CHUNK_BYTES);
        CU_ASSERT_EQUAL(memcmp(plain, data + at, bytes - at < CHUNK_BYTES ? bytes - at : CHUNK_BYTES), 0);
    }
    CU_ASSERT_TRUE(H5Pclose(list) >= 0 && H5Dclose(dataset) >= 0 && H5Fclose(file) >= 0);
    free(plain);
    free(frame);
    free(data);
    end();
}

static bool is_private(const char *file)
{
    struct stat about;

    return stat(file, &about) == 0 && (about.st_mode & 0777) == 0600;
}

static void private_and_versioned(void)
{
    const mode_t mask = umask(0);
    char other[PATH_ROOM + 64];
    char copy[PATH_ROOM];
    size_t bytes = 0;

    begin();
    cairn_modes_share(true); /* an image is private even then */
    (void)snprintf(other, sizeof other, "%s.tmp", path);
    sample_save(other, "left by a killed rank", 4);
    CU_ASSERT_EQUAL_FATAL(write_part("secret", 6, NULL), CAIRN_OK);
    CU_ASSERT_TRUE(is_private(path));
    (void)snprintf(other, sizeof other, "%s/flushed", dir);
    CU_ASSERT_EQUAL(cairn_part_copy(path, other, 0, &seal, NULL, &error), CAIRN_OK);
    CU_ASSERT_TRUE(cairn_rundir_child(copy, other, RUNDIR_PART, 0, NULL) == CAIRN_OK && is_private(copy));
    char *file = sample_load(path, &bytes);
    CU_ASSERT_EQUAL(memcmp(file, "cairn part 2\n", 13), 0);
    free(file);

    CU_ASSERT_EQUAL(sample_part(dir, SAMPLE_RUN, 7, 0, 1, NULL, &error), CAIRN_OK);
    CU_ASSERT_FALSE(is_private(cairn_store_part_path(copy, dir, 7, 0)));
    cairn_modes_share(false);
    (void)umask(mask);
    end();
}

/* With a new seal over the damage, only the state's own checks are left to find it. */
static void flipped_bits(void)
{
    const size_t bytes = CHUNK_BYTES + 3000;
    char *data = make_data(bytes, 512);
    cairn_part *part = NULL;
    uint64_t seed = 5;
    size_t file_bytes = 0;
    size_t wrong = 0;
    size_t refused = 0;
    bool same;

    begin();
    CU_ASSERT_EQUAL_FATAL(write_part(data, bytes, NULL), CAIRN_OK);
    CU_ASSERT_EQUAL_FATAL(cairn_part_open(&part, path, NULL, &error), CAIRN_OK);
    char *file = sample_load(path, &file_bytes);
    const int fd = open(path, O_WRONLY | O_CLOEXEC);

    for (size_t i = 0; i < file_bytes; i++) {
        const char flipped = (char)(file[i] ^ (char)(1 << sample_random(&seed) % 8));
        char block[CAIRN_SEAL_BYTES];

        CU_ASSERT_EQUAL(pwrite(fd, &flipped, 1, (off_t)i), 1);
        wrong += read_part(data, bytes, &same) != CAIRN_E_CORRUPT;
        if (i >= part->compressed.table[0] && i < part->compressed.table[0] + part->compressed.table[1]) {
            const char before = file[i];

            file[i] = flipped;
            cairn_seal_make(
                block, CAIRN_SEALED_CAPTURED_PART,
                (cairn_part_seal){file_bytes, cairn_digest_of(file + sizeof block, file_bytes - sizeof block)});
            file[i] = before;
            CU_ASSERT_EQUAL(pwrite(fd, block, sizeof block, 0), sizeof block);
            const cairn_status status = read_part(data, bytes, &same);
            refused += status == CAIRN_E_CORRUPT;
            wrong += status != CAIRN_E_CORRUPT && !same;
            CU_ASSERT_EQUAL(pwrite(fd, file, sizeof block, 0), sizeof block);
        }
        CU_ASSERT_EQUAL(pwrite(fd, &file[i], 1, (off_t)i), 1);
    }
    CU_ASSERT_EQUAL(wrong, 0);
    CU_ASSERT_TRUE(refused > 500);
    CU_ASSERT_TRUE(read_part(data, bytes, &same) == CAIRN_OK && same);
    (void)close(fd);
    cairn_part_close(part);
    free(file);
    free(data);
    end();
}

static void failed_writes_leave_nothing(void)
{
    const size_t bytes = 8 * CHUNK_BYTES;
    char *data = make_data(bytes, 1);
    const atomic_bool unwanted = true;
    struct rlimit before;

    begin();
    CU_ASSERT_EQUAL(write_part(data, bytes, &unwanted), CAIRN_E_STOPPED);
    CU_ASSERT_EQUAL(getrlimit(RLIMIT_FSIZE, &before), 0);
    CU_ASSERT_EQUAL(setrlimit(RLIMIT_FSIZE, &(struct rlimit){bytes / 2, before.rlim_max}), 0);
    const cairn_status status = write_part(data, bytes, NULL);
    CU_ASSERT_EQUAL(setrlimit(RLIMIT_FSIZE, &before), 0);
    CU_ASSERT_TRUE(status != CAIRN_OK && strstr(error.text, "too large") != NULL);
    CU_ASSERT_EQUAL(rmdir(dir), 0);
    free(data);
    end();
}

/* The journal is pruned up to this number. */
static void oldest_of_a_run(void)
{
    char record[PATH_ROOM];

    begin();
    CU_ASSERT_EQUAL(cairn_store_oldest(dir, SAMPLE_RUN), 0);
    sample_snapshot(dir, OTHER_RUN, 2, 1);
    CU_ASSERT_EQUAL(cairn_store_oldest(dir, SAMPLE_RUN), 0);
    sample_snapshot(dir, SAMPLE_RUN, 5, 1);
    sample_snapshot(dir, SAMPLE_RUN, 6, 1);
    CU_ASSERT_EQUAL(mkdir(cairn_store_snapshot_path(record, dir, 3), 0777), 0); /* abandoned */
    CU_ASSERT_EQUAL(cairn_store_oldest(dir, SAMPLE_RUN), 5);
    CU_ASSERT_EQUAL(cairn_rundir_numbered(record, dir, RUNDIR_COMMIT, 5, NULL), CAIRN_OK);
    sample_flip(record, 0.5);
    CU_ASSERT_EQUAL(cairn_store_oldest(dir, SAMPLE_RUN), 5);
    CU_ASSERT_EQUAL(unlink(record), 0); /* a restart rebuilds it */
    CU_ASSERT_EQUAL(cairn_store_oldest(dir, SAMPLE_RUN), 5);
    CU_ASSERT_EQUAL(cairn_store_adopt_here(dir, SAMPLE_RUN, 2, &error), CAIRN_OK);
    CU_ASSERT_EQUAL(cairn_store_oldest(dir, SAMPLE_RUN), 2);
    end();
}

UNIT_MAIN("captured", {"all sizes", all_sizes}, {"readable by HDF5", readable_by_hdf5},
          {"private and versioned", private_and_versioned}, {"flipped bits", flipped_bits},
          {"failed writes leave nothing", failed_writes_leave_nothing}, {"the oldest of a run", oldest_of_a_run})
