/* Goal: a part file of format 3 gives back the parts of several ranks, to Cairn and to plain HDF5;
 * any damage is found, by the rank that it concerns; and a failed attempt leaves nothing. */
#include "support/own_file.h"
#include "support/part_files.h"
#include "support/unit.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <zstd.h>

#define RANKS   3
#define COUNT   70000 /* ranks of the job */
#define COLUMNS 7
#define SKIPPED 77

static char dir[CAIRN_PATH_BYTES];
static model_rank ranks[RANKS];
static model_file file;
static uint64_t seed = 1;

/* The ranks are neither consecutive nor in order. Their slabs are the rows of one array. */
static void begin(uint64_t rows, uint64_t image_bytes)
{
    static const uint32_t processes[RANKS] = {69999, 4, 20};
    static const cairn_channel_counts channels[] = {{3, {1, 2}, {3, 4}}, {69998, {0, 0}, {0, UINT64_MAX}}};
    static const cairn_in_flight messages[] = {{.from = 3, .tag = 9, .sequence = 4, .bytes = 5, .payload = "hello"},
                                               {.from = 3, .stream = 1, .sequence = 5, .lamport = 8},
                                               {.from = 69998, .sequence = 1, .bytes = 3, .payload = "you"}};

    sample_memory_directory(dir);
    for (uint32_t i = 0; i < RANKS; i++) {
        model_rank *rank = &ranks[i];

        *rank = model_new(processes[i], COUNT);
        rank->head.channels = channels;
        rank->head.channel_count = i;
        rank->messages = messages;
        rank->message_count = i == 1 ? 3 : 0;
        model_add(rank, (cairn_state){"step", CAIRN_STATE_REPLICATED, CAIRN_U64, .rank = 0}, &seed);
        model_add(rank,
                  (cairn_state){"field", CAIRN_STATE_SLAB, CAIRN_F64, .rank = 2, .shape = {rows, COLUMNS},
                                .global_shape = {RANKS * rows, COLUMNS}, .offset = {i * rows, 0}},
                  &seed);
        model_add(rank, (cairn_state){"table", CAIRN_STATE_BYTES, CAIRN_U8, CAIRN_REDIVIDE, 1, .shape = {i * 11}},
                  &seed);
        if (image_bytes > 0) {
            cairn_state *image = model_add(
                rank, (cairn_state){"image", CAIRN_STATE_CAPTURED, CAIRN_U8, .rank = 1, .shape = {image_bytes}}, &seed);

            memset(model_data(image) + 50, 0, image_bytes - 100);
        }
    }
}

static void end(void)
{
    CU_ASSERT_EQUAL(H5Fget_obj_count((hid_t)H5F_OBJ_ALL, H5F_OBJ_ALL), 0);
    model_free(ranks, RANKS);
    sample_remove(dir);
}

static struct stat stat_of(const char *path)
{
    struct stat about = {0};

    CU_ASSERT_EQUAL(stat(path, &about), 0);
    return about;
}

static void round_trip(void)
{
    static const uint64_t counts[] = {3, 1, 2, 3, 4};
    static const uint64_t envelope[] = {4, 0, 9, 5, 0, 3, 0, 5, 8, 0, 0, 1, 3, 0, 1, 0, 0, 3, 0, 69998, 0};
    cairn_part_file_info info;
    cairn_part *part = NULL;

    begin(5, 0);
    CU_ASSERT_EQUAL_FATAL(model_write(&file, dir, 7, ranks, RANKS, NULL), CAIRN_OK);
    CU_ASSERT_TRUE(model_reads_back(file.path, ranks, RANKS));
    CU_ASSERT_TRUE(model_hdf5_has(file.path, "/process-000004/channels/counts",
                                  &(cairn_state){.type = CAIRN_U64, .rank = 2, {1, 5}, .data = counts, sizeof counts}));
    CU_ASSERT_TRUE(
        model_hdf5_has(file.path, "/process-000004/channels/envelope",
                       &(cairn_state){.type = CAIRN_U64, .rank = 2, {3, 7}, .data = envelope, sizeof envelope}));
    CU_ASSERT_TRUE(model_hdf5_has(file.path, "/process-000004/channels/payload",
                                  &(cairn_state){.type = CAIRN_U8, .rank = 1, {8}, .data = "helloyou", 8}));

    CU_ASSERT_EQUAL_FATAL(cairn_part_file_check(file.path, &file.outcome.seal, &info, NULL), CAIRN_OK);
    CU_ASSERT_TRUE(info.format == 3 && info.process_count == RANKS && info.older_count == 0);
    CU_ASSERT_TRUE(info.processes[0] == 4 && info.processes[1] == 20 && info.processes[2] == 69999);
    CU_ASSERT_EQUAL(info.written_bytes, file.outcome.written_bytes);
    free(info.processes);
    /* Dense counters would take 2 MiB a rank. */
    CU_ASSERT_TRUE(file.outcome.seal.bytes < 16 * (uint64_t)getpagesize());
    for (size_t i = 0; i < RANKS; i++) {
        CU_ASSERT_TRUE(file.descriptions[i].bytes < 64 && file.places[i].offset % 4096 == 0);
    }
    CU_ASSERT_EQUAL(cairn_part_open_of(&part, file.path, 5, NULL, CAIRN_PART_SEAL, &file.error), CAIRN_E_CORRUPT);
    CU_ASSERT_PTR_NOT_NULL(strstr(file.error.text, "no part of rank 5"));
    CU_ASSERT_EQUAL(model_files_beside(file.path), 1);
    end();
}

/* The clock is too long for an attribute, and the messages are not in the order of senders. */
static void vector_clocks_and_a_file_alone(void)
{
    uint64_t *clock = malloc(COUNT * sizeof *clock);
    char *payload = malloc(3 << 20);
    const cairn_in_flight sorted[] = {{.from = 1, .sequence = 2, .bytes = 3 << 20, .payload = payload, .vector = clock},
                                      {.from = 1, .sequence = 1, .bytes = 1, .payload = "a"},
                                      {.from = 2, .bytes = 2, .payload = "bc", .vector = clock}};
    const cairn_in_flight given[] = {sorted[0], sorted[2], sorted[1]};

    begin(5, 0);
    model_randomize(clock, COUNT * sizeof *clock, &seed);
    model_randomize(payload, 3 << 20, &seed);
    ranks[0].head.vector = clock;
    ranks[0].messages = given;
    ranks[0].message_count = 3;
    const cairn_part_contents contents = model_contents(ranks, false, NULL);

    CU_ASSERT_EQUAL_FATAL(cairn_part_write_alone(model_path(file.path, dir, 1), &contents, &file.outcome, NULL),
                          CAIRN_OK);
    ranks[0].messages = sorted;
    CU_ASSERT_TRUE(model_reads_back(file.path, ranks, 1));
    CU_ASSERT_TRUE(model_hdf5_has(file.path, "/state/field", &ranks[0].states[1]));
    CU_ASSERT_TRUE(model_hdf5_has(file.path, "/process-069999/vector",
                                  &(cairn_state){.type = CAIRN_U64, .rank = 1, {COUNT}, .data = clock, COUNT * 8}));
    free(payload);
    free(clock);
    end();
}

/* Boxes begin and end inside blocks, and inside ranks. */
static void global_array(void)
{
    enum { ROWS = 40000 };
    cairn_state global = {.type = CAIRN_F64, .rank = 2, {RANKS * ROWS, COLUMNS}, .bytes = RANKS * ROWS * COLUMNS * 8};
    uint64_t(*all)[COLUMNS] = malloc((size_t)global.bytes);
    uint64_t *box = malloc((size_t)global.bytes);

    begin(ROWS, 0);
    CU_ASSERT_EQUAL_FATAL(model_write(&file, dir, 7, ranks, RANKS, NULL), CAIRN_OK);
    for (size_t i = 0; i < RANKS; i++) {
        memcpy(all + (i * ROWS), ranks[i].states[1].data, (size_t)ranks[i].states[1].bytes);
    }
    global.data = all;
    CU_ASSERT_TRUE(model_hdf5_has(file.path, "/state/field", &global));
    for (unsigned round = 0; round < 8; round++) {
        const uint64_t offset[2] = {sample_random(&seed) % (2 * ROWS), round % 2};
        const uint64_t shape[2] = {1 + (sample_random(&seed) % ROWS), COLUMNS - (round % 2 * 3)};
        uint64_t total = 0;
        bool same = true;

        for (size_t i = 0; i < RANKS; i++) {
            cairn_part *part = NULL;
            uint64_t elements = 0;

            CU_ASSERT_EQUAL_FATAL(
                cairn_part_open_of(&part, file.path, ranks[i].head.process, NULL, CAIRN_PART_SEAL, NULL), CAIRN_OK);
            CU_ASSERT_EQUAL(
                cairn_part_read_slab(part, cairn_part_find(part, "field"), offset, shape, box, &elements, NULL),
                CAIRN_OK);
            total += elements;
            cairn_part_close(part);
        }
        CU_ASSERT_EQUAL(total, shape[0] * shape[1]);
        for (uint64_t row = 0; row < shape[0]; row++) {
            same = same && memcmp(box + (row * shape[1]), &all[offset[0] + row][offset[1]], shape[1] * 8) == 0;
        }
        CU_ASSERT_TRUE(same);
    }
    cairn_part *part = NULL;
    uint64_t elements = 0;

    model_flip(file.path, file.places[0].offset + 100);
    CU_ASSERT_EQUAL_FATAL(cairn_part_open_of(&part, file.path, 69999, NULL, CAIRN_PART_SEAL, NULL), CAIRN_OK);
    CU_ASSERT_EQUAL(cairn_part_read_slab(part, cairn_part_find(part, "field"), (uint64_t[]){50, 0}, (uint64_t[]){1, 1},
                                         box, &elements, NULL),
                    CAIRN_E_CORRUPT);
    cairn_part_close(part);
    free(box);
    free(all);
    end();
}

static void images_are_private_and_compressed(void)
{
    enum { IMAGE_BYTES = (1 << 20) + 192 };
    char copy[CAIRN_PATH_BYTES];
    cairn_part *part = NULL;
    uint64_t stored = 0;

    begin(5, IMAGE_BYTES);
    CU_ASSERT_EQUAL_FATAL(model_write(&file, dir, 7, ranks, RANKS, NULL), CAIRN_OK);
    CU_ASSERT_TRUE(model_reads_back(file.path, ranks, RANKS));
    CU_ASSERT_EQUAL(stat_of(file.path).st_mode & 0777, 0600);
    CU_ASSERT_TRUE(file.outcome.written_bytes < 64 << 10);
    CU_ASSERT_EQUAL_FATAL(cairn_part_open(&part, file.path, NULL, NULL), CAIRN_OK);
    CU_ASSERT_TRUE(cairn_part_captured(part, &stored) != NULL && stored > 100 && stored < 4096);
    CU_ASSERT_EQUAL(cairn_part_bytes(part, NULL), file.receipts[1].bytes);
    cairn_part_close(part);

    /* What HDF5 shows is a zstd stream. */
    const hid_t opened = H5Fopen(file.path, H5F_ACC_RDONLY, H5P_DEFAULT);
    const hid_t dataset = H5Dopen2(opened, "/process-000004/captured/image", H5P_DEFAULT);
    char frames[4096];
    char *image = malloc(IMAGE_BYTES);

    CU_ASSERT_TRUE(H5Dread(dataset, H5T_NATIVE_UINT8, H5S_ALL, H5S_ALL, H5P_DEFAULT, frames) >= 0);
    CU_ASSERT_EQUAL(ZSTD_decompress(image, IMAGE_BYTES, frames, (size_t)stored), IMAGE_BYTES);
    CU_ASSERT_EQUAL(memcmp(image, ranks[1].states[3].data, IMAGE_BYTES), 0);
    (void)H5Dclose(dataset);
    (void)H5Fclose(opened);
    free(image);

    CU_ASSERT_EQUAL_FATAL(
        cairn_part_file_copy(file.path, model_path(copy, dir, 8), NULL, &file.outcome.seal, NULL, NULL), CAIRN_OK);
    CU_ASSERT_TRUE(model_reads_back(copy, ranks, RANKS));
    CU_ASSERT_TRUE((stat_of(copy).st_mode & 0777) == 0600 && stat_of(copy).st_blocks * 512 < IMAGE_BYTES);

    model_flip(file.path, file.places[1].offset + (IMAGE_BYTES / 2)); /* in a hole */
    CU_ASSERT_EQUAL(model_verify(file.path, ranks, RANKS, NULL), CAIRN_E_CORRUPT);
    model_flip(file.path, file.places[2].offset + 3);
    CU_ASSERT_EQUAL(cairn_part_file_copy(file.path, model_path(copy, dir, 9), NULL, &file.outcome.seal, NULL, NULL),
                    CAIRN_E_CORRUPT);
    CU_ASSERT_EQUAL(model_files_beside(copy), 0);
    end();
}

/* A rank that resumes does not depend on the bytes of other ranks, or on HDF5's. */
static void every_byte_flipped(void)
{
    const model_rank *first = &ranks[1];
    uint64_t missed = 0;
    uint64_t disturbed = 0;

    begin(2, 300);
    CU_ASSERT_EQUAL_FATAL(model_write(&file, dir, 7, ranks + 1, 2, NULL), CAIRN_OK);
    for (uint64_t at = 0; at < file.outcome.seal.bytes; at += (uint64_t)(4 / unit_rounds(4))) {
        model_flip(file.path, at);
        missed += model_verify(file.path, first, 2, NULL) != CAIRN_E_CORRUPT;
        if (at >= file.places[1].offset && at % 16 == 0) {
            disturbed += !model_is_in(file.path, first, CAIRN_PART_FILE);
        }
        model_flip(file.path, at);
    }
    CU_ASSERT_EQUAL(missed, 0);
    CU_ASSERT_EQUAL(disturbed, 0);
    CU_ASSERT_TRUE(model_reads_back(file.path, first, 2));
    model_flip(file.path, file.places[0].offset);
    CU_ASSERT_EQUAL(cairn_part_open_depth(&(cairn_part *){NULL}, file.path, NULL, CAIRN_PART_FILE, &file.error),
                    CAIRN_E_CORRUPT);
    CU_ASSERT_PTR_NOT_NULL(strstr(file.error.text, "rank 4: state/field"));
    end();
}

static void truncated_grown_and_swapped(void)
{
    begin(5, 0);
    CU_ASSERT_EQUAL_FATAL(model_write(&file, dir, 7, ranks, RANKS, NULL), CAIRN_OK);
    const cairn_part_seal other = file.outcome.seal;

    CU_ASSERT_EQUAL_FATAL(model_write(&file, dir, 8, ranks, RANKS, NULL), CAIRN_OK);
    CU_ASSERT_EQUAL(cairn_part_file_check(file.path, &other, NULL, &file.error), CAIRN_E_CORRUPT);
    CU_ASSERT_PTR_NOT_NULL(strstr(file.error.text, "swapped"));
    for (off_t bytes = (off_t)file.outcome.seal.bytes + 1; bytes >= 0; bytes -= 997) {
        CU_ASSERT_EQUAL(truncate(file.path, bytes), 0);
        CU_ASSERT_EQUAL(cairn_part_file_check(file.path, NULL, NULL, NULL), CAIRN_E_CORRUPT);
        CU_ASSERT_FALSE(model_is_in(file.path, &ranks[1], CAIRN_PART_SEAL));
    }
    end();
}

static unsigned data_syncs;
static int next_close_failure;

// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl*,readability-identifier-naming): given names
int __real_fdatasync(int fd);
int __wrap_fdatasync(int fd);
int __real_close(int fd);
int __wrap_close(int fd);

int __wrap_fdatasync(int fd)
{
    data_syncs++;
    return __real_fdatasync(fd);
}

/* Only a file that is open for writing can have lost any. */
int __wrap_close(int fd)
{
    const bool fails = next_close_failure != 0 && (fcntl(fd, F_GETFL) & O_ACCMODE) == O_RDWR;
    const int result = __real_close(fd);

    if (!fails) {
        return result;
    }
    errno = next_close_failure;
    next_close_failure = 0;
    return -1;
}
// NOLINTEND(bugprone-reserved-identifier,cert-dcl*,readability-identifier-naming)

static void the_leader_syncs_for_its_cache(void)
{
    begin(5, 0);
    (void)model_path(file.path, dir, 7);
    CU_ASSERT_EQUAL_FATAL(model_lay_out(&file, ranks, RANKS, false, NULL), CAIRN_OK);
    data_syncs = 0;
    CU_ASSERT_TRUE(model_fill(&file, 0) == CAIRN_OK && data_syncs == 0);
    file.places[1].cache++; /* as in a container that has mounted the file system for itself */
    CU_ASSERT_TRUE(model_fill(&file, 1) == CAIRN_OK && data_syncs == 1);
    next_close_failure = ENOSPC;
    CU_ASSERT_EQUAL(model_end(&file, model_fill(&file, 2)), CAIRN_E_FULL);
    CU_ASSERT_EQUAL(model_files_beside(file.path), 0);
    end();
}

static void a_failed_attempt_leaves_nothing(void)
{
    atomic_bool unwanted = false;

    begin(5, 0);
    (void)model_path(file.path, dir, 7);
    CU_ASSERT_EQUAL_FATAL(model_lay_out(&file, ranks, RANKS, false, NULL), CAIRN_OK);
    CU_ASSERT_TRUE(model_fill(&file, 0) == CAIRN_OK && model_fill(&file, 2) == CAIRN_OK);
    CU_ASSERT_EQUAL(model_end(&file, CAIRN_OK), CAIRN_E_INVALID);
    CU_ASSERT_PTR_NOT_NULL(strstr(file.error.text, "rank 4 has not written"));
    CU_ASSERT_EQUAL(model_files_beside(file.path), 0);

    CU_ASSERT_EQUAL_FATAL(model_lay_out(&file, ranks, RANKS, false, NULL), CAIRN_OK);
    cairn_part_abandon(file.file, NULL);
    file.file = NULL;
    CU_ASSERT_EQUAL(model_end(&file, model_fill(&file, 0)), CAIRN_E_NOT_FOUND);
    CU_ASSERT_EQUAL(model_files_beside(file.path), 0);

    ranks[0].head.unwanted = &unwanted;
    CU_ASSERT_EQUAL_FATAL(model_lay_out(&file, ranks, RANKS, false, NULL), CAIRN_OK);
    unwanted = true;
    CU_ASSERT_EQUAL(model_end(&file, model_fill(&file, 0)), CAIRN_E_STOPPED);
    CU_ASSERT_EQUAL(model_files_beside(file.path), 0);

    ranks[0].head = ranks[1].head;
    CU_ASSERT_EQUAL(model_write(&file, dir, 7, ranks, RANKS, NULL), CAIRN_E_INVALID);
    CU_ASSERT_EQUAL(model_files_beside(file.path), 0);
    end();
}

/* Returns whether the file is whole, or has failed as expected and left nothing. */
static bool is_whole_or_absent(cairn_status expected, unsigned *failures)
{
    const cairn_status status = model_write(&file, dir, 7, ranks, RANKS, NULL);

    *failures += status != CAIRN_OK;
    if (status == CAIRN_OK) {
        return model_reads_back(file.path, ranks, RANKS) && unlink(file.path) == 0;
    }
    return status == expected && strstr(file.error.text, "parts.h5") != NULL && model_files_beside(file.path) == 0 &&
           H5Fget_obj_count((hid_t)H5F_OBJ_ALL, H5F_OBJ_ALL) == 0;
}

/* The space ends at each page of the file in turn. */
static int fill_the_disk(void)
{
    char options[32];
    unsigned failures = 0;

    if (unshare(CLONE_NEWNS) != 0 || mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) != 0) {
        return SKIPPED;
    }
    for (unsigned pages = 1; pages <= 24; pages++) {
        (void)snprintf(options, sizeof options, "size=%u", pages * (unsigned)getpagesize());
        if (mount("tmpfs", dir, "tmpfs", 0, options) != 0 || !is_whole_or_absent(CAIRN_E_FULL, &failures)) {
            return 1;
        }
    }
    return failures == 0 || failures == 24;
}

/* A write beyond the limit would end the process by SIGXFSZ. */
static int limit_file_sizes(void)
{
    unsigned failures = 0;

    for (rlim_t pages = 32; pages > 0; pages--) {
        const struct rlimit limit = {pages * (rlim_t)getpagesize(), pages * (rlim_t)getpagesize()};

        if (setrlimit(RLIMIT_FSIZE, &limit) != 0 || !is_whole_or_absent(cairn_errno_status(EFBIG), &failures)) {
            return 1;
        }
    }
    return failures == 0 || failures == 32;
}

static void run_in_child(int (*check)(void))
{
    int status = -1;

    begin(100, 0);
    (void)fflush(NULL);
    const pid_t child = fork();

    if (child == 0) {
        _exit(check());
    }
    CU_ASSERT_TRUE(waitpid(child, &status, 0) == child && WIFEXITED(status));
    if (WEXITSTATUS(status) == SKIPPED) {
        printf("\nSKIPPED: part_file: a full disk: no small one can be mounted here\n");
    } else {
        CU_ASSERT_EQUAL(WEXITSTATUS(status), 0);
    }
    end();
}

static void full_disk(void)
{
    run_in_child(fill_the_disk);
}

static void limit_on_file_sizes(void)
{
    run_in_child(limit_file_sizes);
}

UNIT_MAIN("part_file", {"round trip", round_trip}, {"vector clocks, and a file alone", vector_clocks_and_a_file_alone},
          {"the global array", global_array}, {"images are private and compressed", images_are_private_and_compressed},
          {"a bit flipped in every byte", every_byte_flipped},
          {"truncated, grown, swapped", truncated_grown_and_swapped},
          {"the leader syncs for its cache", the_leader_syncs_for_its_cache},
          {"a failed attempt leaves nothing", a_failed_attempt_leaves_nothing}, {"full disk", full_disk},
          {"a limit on file sizes", limit_on_file_sizes})
