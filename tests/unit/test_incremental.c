/* Goal: an incremental part writes what has changed, stands alone in its directory, keeps within its
 * bounds, and falls back to writing everything. Method: chains of snapshots, of which all but the
 * newest are removed, are read back by Cairn and by plain HDF5. */
#include "protocols/snapshot/part/index.h"
#include "support/part_files.h"
#include "support/unit.h"

#define KIB  ((size_t)1 << 10)
#define MIB  ((size_t)1 << 20)
#define PAGE (4 * KIB)

static char dir[CAIRN_PATH_BYTES];
static char base[CAIRN_PATH_BYTES];
static model_rank ranks[2];
static size_t rank_count;
static model_file file;
static cairn_part_file_info info;
static uint64_t number;
static uint64_t seed = 1;

static void begin(size_t count, cairn_state state)
{
    sample_memory_directory(dir);
    (void)model_path(base, dir, 0);
    number = 0;
    rank_count = count;
    for (uint32_t i = 0; i < count; i++) {
        ranks[i] = model_new(i, 2);
        model_add(&ranks[i], state, &seed);
    }
}

static cairn_state array_of(size_t bytes)
{
    return (cairn_state){"data", CAIRN_STATE_BYTES, CAIRN_U8, .rank = 1, .shape = {bytes}};
}

static void end(void)
{
    model_free(ranks, 2);
    sample_remove(dir);
}

static void change(size_t rank, size_t at, size_t bytes)
{
    model_randomize(model_data(ranks[rank].states) + at, bytes, &seed);
}

static void resize(size_t bytes)
{
    cairn_state *state = ranks[0].states;
    char *data = calloc(bytes + 1, 1);

    memcpy(data, state->data, bytes < state->bytes ? bytes : (size_t)state->bytes);
    free(model_data(state));
    state->data = data;
    state->bytes = state->shape[0] = bytes;
}

/* Writes the next snapshot, removes the previous one, and returns the bytes that were written. */
static uint64_t take(void)
{
    char directory[CAIRN_PATH_BYTES];

    CU_ASSERT_EQUAL_FATAL(model_write(&file, dir, ++number, ranks, rank_count, base), CAIRN_OK);
    sample_remove(cairn_path_parent(directory, base));
    memcpy(base, file.path, sizeof base);
    CU_ASSERT_TRUE_FATAL(model_reads_back(file.path, ranks, rank_count));
    CU_ASSERT_EQUAL_FATAL(cairn_part_file_check(file.path, &file.outcome.seal, &info, NULL), CAIRN_OK);
    free(info.processes);
    CU_ASSERT_EQUAL(model_files_beside(file.path), 1 + info.older_count);
    return file.outcome.written_bytes;
}

static const char *older_path(char path[CAIRN_PATH_BYTES], cairn_part_seal seal)
{
    return cairn_older_path(path, file.path, &(cairn_index_older){.seal = seal});
}

/* A 32nd of the sizes that the manual states: 5 % of 1 GiB, in pieces of 1 MiB. */
static void five_percent(void)
{
    const size_t bytes = 32 * MIB;

    begin(1, (cairn_state){"field", CAIRN_STATE_ARRAY, CAIRN_F64, .rank = 2, .shape = {4099, 1024}});
    CU_ASSERT_TRUE(take() > bytes);
    change(0, 12345, bytes / 20);
    CU_ASSERT_TRUE(take() < bytes * 6 / 100);
    change(0, (9 * MIB) + 777, bytes / 40);
    change(0, (20 * MIB) + 777, bytes / 40);
    CU_ASSERT_TRUE(take() < bytes * 6 / 100);
    CU_ASSERT_EQUAL(info.older_count, 2);
    change(0, 0, (size_t)ranks[0].states[0].bytes);
    CU_ASSERT_TRUE(take() > bytes);
    CU_ASSERT_EQUAL(info.older_count, 0);
    CU_ASSERT_TRUE(take() < bytes / 100); /* the digests that were made while writing are right */
    end();
}

/* Blocks end inside rows. A tool reads a box of the global array, through three virtual datasets. */
static void a_box_through_hdf5(void)
{
    enum { X = 21, Y = 33, Z = 47 };
    const hsize_t start[3] = {3, 5, 7};
    const hsize_t count[3] = {17, 20, 11};
    int32_t box[17][20][11];
    bool same = true;

    begin(1, (cairn_state){"cube", CAIRN_STATE_SLAB, CAIRN_I32, .rank = 3, {X, Y, Z}, {2 * X, Y, Z}});
    (void)take();
    change(0, 30000, 9000);
    change(0, 100000, 1);
    CU_ASSERT_TRUE(take() < 48 * KIB);
    const hid_t opened = H5Fopen(file.path, H5F_ACC_RDONLY, H5P_DEFAULT);
    const hid_t dataset = H5Dopen2(opened, "/state/cube", H5P_DEFAULT);
    const hid_t space = H5Dget_space(dataset);
    const hid_t memory = H5Screate_simple(3, count, NULL);
    const int32_t(*cube)[Y][Z] = ranks[0].states[0].data;

    CU_ASSERT_TRUE(H5Sselect_hyperslab(space, H5S_SELECT_SET, start, NULL, count, NULL) >= 0);
    CU_ASSERT_TRUE(H5Dread(dataset, H5T_NATIVE_INT32, memory, space, H5P_DEFAULT, box) >= 0);
    for (size_t x = 0; x < count[0]; x++) {
        for (size_t y = 0; y < count[1]; y++) {
            same = same && memcmp(box[x][y], &cube[start[0] + x][start[1] + y][start[2]], sizeof box[x][y]) == 0;
        }
    }
    CU_ASSERT_TRUE(same);
    (void)H5Sclose(memory);
    (void)H5Sclose(space);
    (void)H5Dclose(dataset);
    (void)H5Fclose(opened);
    end();
}

static size_t count_mappings(const char *name)
{
    const hid_t opened = H5Fopen(file.path, H5F_ACC_RDONLY, H5P_DEFAULT);
    const hid_t dataset = H5Dopen2(opened, name, H5P_DEFAULT);
    const hid_t list = H5Dget_create_plist(dataset);
    size_t count = 0;

    CU_ASSERT_TRUE(H5Pget_layout(list) == H5D_CONTIGUOUS || H5Pget_virtual_count(list, &count) >= 0);
    (void)H5Pclose(list);
    (void)H5Dclose(dataset);
    (void)H5Fclose(opened);
    return count;
}

static void a_long_chain_keeps_its_bounds(void)
{
    const size_t bytes = 512 * KIB;
    const int generations = unit_rounds(80);
    uint64_t written = 0;

    begin(2, array_of(bytes));
    for (int i = 0; i < generations; i++) {
        for (size_t piece = sample_random(&seed) % 8; piece > 0; piece--) {
            const size_t length = 1 + (sample_random(&seed) % (i % 16 == 15 ? bytes / 2 : 24 * KIB));

            change(piece % 2, sample_random(&seed) % (bytes - length), length);
        }
        written += take();
        CU_ASSERT_TRUE(info.older_count <= CAIRN_OLDER_MAX && info.older_bytes <= 2 * rank_count * bytes);
        CU_ASSERT_TRUE(count_mappings("/process-000001/state/data") <= 33);
    }
    CU_ASSERT_TRUE(written < (uint64_t)generations * rank_count * bytes / 3);
    end();
}

/* Each older file is mostly dead, but too alive to be dropped for that alone. */
static void dead_bytes_are_bounded(void)
{
    const size_t bytes = MIB;

    begin(1, array_of(bytes));
    for (size_t kept = 0; kept < bytes * 3 / 4; kept += bytes / 6 / PAGE * PAGE) {
        change(0, kept, bytes - kept);
        const uint64_t written = take();

        CU_ASSERT_TRUE(written + info.older_bytes <= (2 * bytes) + (64 * KIB));
        CU_ASSERT_TRUE(kept == 0 || info.older_count > 0);
    }
    change(0, PAGE, bytes - PAGE); /* a file is not kept for one block */
    (void)take();
    CU_ASSERT_EQUAL(info.older_count, 0);
    end();
}

static void mappings_are_bounded(void)
{
    begin(1, array_of(MIB));
    (void)take();
    for (size_t at = 0; at < MIB / 2; at += 2 * PAGE) {
        change(0, at, 1);
    }
    CU_ASSERT_TRUE(take() < MIB * 6 / 10);
    CU_ASSERT_EQUAL(count_mappings("/process-000000/state/data"), 34);
    end();
}

static void a_damaged_block_ages_out(void)
{
    char path[CAIRN_PATH_BYTES];
    unsigned damaged = 0;

    begin(1, array_of(128 * KIB));
    (void)take();
    model_flip(file.path, file.places[0].offset + 5);
    do {
        CU_ASSERT_EQUAL_FATAL(model_write(&file, dir, number + 1, ranks, 1, model_path(path, dir, number)), CAIRN_OK);
        number++;
    } while (model_verify(file.path, ranks, 1, &file.error) == CAIRN_E_CORRUPT &&
             strstr(file.error.text, "older-") != NULL && ++damaged < 100);
    CU_ASSERT_EQUAL(damaged, CAIRN_OLDER_MAX);
    CU_ASSERT_TRUE(model_reads_back(file.path, ranks, 1));
    end();
}

/* Only the dead blocks of an older file and its manifest may be damaged without a report. */
static void every_byte_of_an_older_file_flipped(void)
{
    char path[CAIRN_PATH_BYTES];
    uint64_t wrong = 0;

    begin(1, array_of((5 * PAGE) + 64));
    (void)take();
    const cairn_part_seal seal = file.outcome.seal;
    const uint64_t start = file.places[0].offset;
    const uint64_t manifest = start + ranks[0].states[0].bytes;
    const uint64_t view = (start + file.receipts[0].bytes + 63) / 64 * 64;

    change(0, 0, 1);
    (void)take();
    CU_ASSERT_EQUAL_FATAL(info.older_count, 1);
    (void)older_path(path, seal);
    for (uint64_t at = 0; at < seal.bytes; at += (uint64_t)(4 / unit_rounds(4))) {
        const uint64_t index_end = CAIRN_SEALED_ROOT_BYTES + sizeof(cairn_index_head) + sizeof(cairn_index_part);
        const bool is_unused = (at >= index_end && at < start + PAGE) || (at >= manifest && at < view);

        model_flip(path, at);
        wrong += is_unused ? !model_is_in(file.path, ranks, CAIRN_PART_ALL)
                           : model_verify(file.path, ranks, 1, NULL) != CAIRN_E_CORRUPT;
        model_flip(path, at);
    }
    CU_ASSERT_EQUAL(wrong, 0);
    end();
}

static void a_lost_older_file_forces_a_full_write(void)
{
    char path[CAIRN_PATH_BYTES];

    begin(2, array_of(128 * KIB));
    (void)take();
    for (int shortens = 0; shortens < 2; shortens++) {
        const cairn_part_seal seal = file.outcome.seal;

        CU_ASSERT_TRUE(take() < 64 * KIB && file.outcome.warning.status == CAIRN_OK);
        (void)older_path(path, seal);
        CU_ASSERT_EQUAL(shortens ? truncate(path, (off_t)seal.bytes - 1) : unlink(path), 0);
        CU_ASSERT_EQUAL(cairn_part_file_check(file.path, NULL, NULL, &file.error), CAIRN_E_CORRUPT);
        CU_ASSERT_PTR_NOT_NULL(strstr(file.error.text, path));
        CU_ASSERT_FALSE(model_is_in(file.path, ranks, CAIRN_PART_SEAL));
        CU_ASSERT_TRUE(take() > 256 * KIB && file.outcome.warning.status == CAIRN_E_CORRUPT);
    }
    end();
}

static void unusable_bases(void)
{
    char other[CAIRN_PATH_BYTES];
    struct stat here;
    struct stat there;

    begin(1, array_of(128 * KIB));
    CU_ASSERT_EQUAL(cairn_part_write(dir, &ranks[0].head, ranks[0].states, 1, NULL, 0, NULL, NULL), CAIRN_OK);
    CU_ASSERT_EQUAL(model_write(&file, dir, 90, ranks, 1, cairn_path_join(other, dir, "process-000000.h5")), CAIRN_OK);
    CU_ASSERT_TRUE(file.outcome.written_bytes > 128 * KIB && model_reads_back(file.path, ranks, 1));

    CU_ASSERT_EQUAL(model_write(&file, dir, 0, ranks, 1, NULL), CAIRN_OK); /* it is not incremental */
    CU_ASSERT_TRUE(take() > 128 * KIB);
    ranks[0].head.process = 1;
    CU_ASSERT_TRUE(take() > 128 * KIB);
    ranks[0].states[0].kind = CAIRN_STATE_ARRAY;
    ranks[0].states[0].type = CAIRN_U32;
    ranks[0].states[0].shape[0] /= 4;
    CU_ASSERT_TRUE(take() > 128 * KIB);

    sample_folder(other);
    if (stat(dir, &here) == 0 && stat(other, &there) == 0 && here.st_dev != there.st_dev) {
        CU_ASSERT_EQUAL(model_write(&file, other, 99, ranks, 1, base), CAIRN_OK);
        CU_ASSERT_TRUE(model_reads_back(file.path, ranks, 1) && model_files_beside(file.path) == 1);
        CU_ASSERT_PTR_NOT_NULL(strstr(file.outcome.warning.text, "hard link"));
    } else {
        printf("\nSKIPPED: incremental: a failing hard link needs two file systems\n");
    }
    sample_remove(other);
    end();
}

static void a_state_changes_its_size(void)
{
    begin(1, array_of((256 * KIB) + 5));
    (void)take();
    resize((260 * KIB) + 9);
    CU_ASSERT_TRUE(take() < 32 * KIB);
    resize((200 * KIB) + 1);
    CU_ASSERT_TRUE(take() < 32 * KIB);
    CU_ASSERT_TRUE(take() < 32 * KIB); /* its short last block is in an older file */
    resize(4 * MIB);                   /* longer blocks */
    CU_ASSERT_TRUE(take() > 4 * MIB);
    resize(0);
    (void)take();
    CU_ASSERT_EQUAL(info.older_count, 0);
    end();
}

/* The tables before the pages grow by 64 bytes, and a mapping in the middle by three pages. */
static void an_image_shifts(void)
{
    const size_t bytes = (4 * MIB) + 320;
    const size_t middle = MIB + 320;

    begin(1, (cairn_state){"image", CAIRN_STATE_CAPTURED, CAIRN_U8, .rank = 1, .shape = {bytes}});
    CU_ASSERT_TRUE(take() > 4 * MIB);
    resize(bytes + 64 + (3 * PAGE));
    char *data = model_data(ranks[0].states);

    memmove(data + middle + 64 + (3 * PAGE), data + middle, bytes - middle);
    memmove(data + 64, data, middle);
    change(0, middle + 64, 3 * PAGE);
    CU_ASSERT_TRUE(take() < 80 * KIB);
    change(0, 3 * MIB, 10);
    CU_ASSERT_TRUE(take() < 48 * KIB);
    change(0, 0, bytes - (200 * KIB)); /* what is left of the older files is compressed again */
    CU_ASSERT_TRUE(take() > 3 * MIB);
    end();
}

/* The pieces begin anywhere in a page. Pages are also added, as when a program first touches
 * them. */
static void a_tenth_of_an_image(void)
{
    static const struct {
        size_t piece, percent;
    } cases[] = {{1600 * KIB, 11}, {200 * KIB, 12}, {64 * KIB, 14}, {16 * KIB, 22}};
    const size_t bytes = (16000 * KIB) + 320;

    begin(1, (cairn_state){"image", CAIRN_STATE_CAPTURED, CAIRN_U8, .rank = 1, .shape = {bytes}});
    (void)take();
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const size_t piece = cases[i].piece;

        for (size_t at = 0; at + (10 * piece) <= bytes; at += 10 * piece) {
            change(0, at + (sample_random(&seed) % (9 * piece)), piece);
        }
        CU_ASSERT_TRUE(take() < bytes * cases[i].percent / 100);
    }
    for (size_t at = 320 + (2 * PAGE); at < 8 * MIB; at += 99 * PAGE) {
        const size_t before = (size_t)ranks[0].states[0].bytes;

        resize(before + PAGE);
        memmove(model_data(ranks[0].states) + at + PAGE, model_data(ranks[0].states) + at, before - at);
        change(0, at, PAGE);
    }
    CU_ASSERT_TRUE(take() < 512 * KIB);
    CU_ASSERT_TRUE(take() < 80 * KIB); /* the short blocks beside the new pages are found too */
    change(0, 0, (size_t)ranks[0].states[0].bytes);
    CU_ASSERT_TRUE(take() > bytes);
    CU_ASSERT_TRUE(take() < 80 * KIB);
    end();
}

static void an_abandoned_attempt_and_another_placement(void)
{
    char paths[2][CAIRN_PATH_BYTES];

    begin(2, array_of(128 * KIB));
    (void)take();
    change(0, 0, 1);
    (void)model_path(file.path, dir, 50);
    CU_ASSERT_EQUAL_FATAL(model_lay_out(&file, ranks, 2, true, base), CAIRN_OK);
    CU_ASSERT_TRUE(model_fill(&file, 0) == CAIRN_OK && model_files_beside(file.path) == 2);
    CU_ASSERT_EQUAL(model_end(&file, CAIRN_E_STOPPED), CAIRN_E_STOPPED);
    CU_ASSERT_EQUAL(model_files_beside(file.path), 0);

    /* Two files of one snapshot share a link. With a second state, its dead half is within the bound. */
    for (size_t i = 0; i < 2; i++) {
        model_add(&ranks[i], (cairn_state){"more", .type = CAIRN_U8, .rank = 1, .shape = {64 * KIB}}, &seed);
        const cairn_part_contents contents = model_contents(&ranks[i], true, base);

        (void)cairn_path_format(paths[i], NULL, "%s/50/%zu.h5", dir, i);
        CU_ASSERT_EQUAL_FATAL(cairn_part_write_alone(paths[i], &contents, &file.outcome, NULL), CAIRN_OK);
        CU_ASSERT_TRUE(file.outcome.written_bytes < 100 * KIB && model_reads_back(paths[i], &ranks[i], 1));
    }
    CU_ASSERT_EQUAL(model_files_beside(paths[0]), 3);
    cairn_part_file_remove(paths[0], NULL);
    cairn_part_file_remove(paths[1], NULL);
    CU_ASSERT_EQUAL(model_files_beside(paths[0]), 0);
    CU_ASSERT_TRUE(take() > 128 * KIB && info.older_count == 1);
    end();
}

/* The second copy links what the first has brought. */
static void copies_are_incremental_too(void)
{
    char copies[2][CAIRN_PATH_BYTES];
    char previous[CAIRN_PATH_BYTES];
    unsigned linked = 0;

    begin(2, array_of(256 * KIB));
    (void)take();
    for (size_t i = 0; i < 2; i++) {
        change(i, 0, 64 * KIB);
        (void)take();
        CU_ASSERT_EQUAL_FATAL(cairn_part_file_copy(file.path, model_path(copies[i], dir, 100 + i),
                                                   i == 0 ? NULL : cairn_path_parent(previous, copies[0]),
                                                   &file.outcome.seal, NULL, NULL),
                              CAIRN_OK);
    }
    CAIRN_DIR_EACH(entry, previous) {
        struct stat about;

        linked += fstatat(entry.fd, entry.name, &about, 0) == 0 && about.st_nlink == 2;
    }
    CU_ASSERT_EQUAL(linked, 2);
    sample_remove(previous);
    sample_remove(cairn_path_parent(previous, file.path));
    CU_ASSERT_TRUE(model_reads_back(copies[1], ranks, 2));
    end();
}

UNIT_MAIN("incremental", {"five percent", five_percent}, {"a box through HDF5", a_box_through_hdf5},
          {"a long chain keeps its bounds", a_long_chain_keeps_its_bounds}, {"dead bytes", dead_bytes_are_bounded},
          {"mappings", mappings_are_bounded}, {"a damaged block ages out", a_damaged_block_ages_out},
          {"every byte of an older file", every_byte_of_an_older_file_flipped},
          {"a lost older file", a_lost_older_file_forces_a_full_write}, {"unusable bases", unusable_bases},
          {"a state changes its size", a_state_changes_its_size}, {"an image shifts", an_image_shifts},
          {"a tenth of an image", a_tenth_of_an_image},
          {"an abandoned attempt, and another placement", an_abandoned_attempt_and_another_placement},
          {"copies", copies_are_incremental_too})
