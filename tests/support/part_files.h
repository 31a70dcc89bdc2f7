/* Ranks that write part files of format 3 together, and checks of what such a file gives back. */
#ifndef CAIRN_TESTS_SUPPORT_PART_FILES_H
#define CAIRN_TESTS_SUPPORT_PART_FILES_H

#include "foundation/os/dir.h"
#include "foundation/os/path.h"
#include "foundation/sealed/sealed.h"
#include "protocols/snapshot/part/part_file.h"
#include "support/channel_counts.h"
#include "support/snapshots.h"

#define MODEL_RANKS_MAX  8
#define MODEL_STATES_MAX 6

typedef struct model_rank {
    cairn_part_head head;
    cairn_state states[MODEL_STATES_MAX];
    size_t state_count;
    const cairn_in_flight *messages; /* by sender */
    size_t message_count;
} model_rank;

/* The steps of writing one file. */
typedef struct model_file {
    char path[CAIRN_PATH_BYTES];
    size_t count;
    cairn_part_draft *drafts[MODEL_RANKS_MAX];
    cairn_part_description descriptions[MODEL_RANKS_MAX];
    cairn_part_place places[MODEL_RANKS_MAX];
    cairn_part_receipt receipts[MODEL_RANKS_MAX];
    cairn_part_file *file;
    cairn_part_outcome outcome;
    cairn_error error;
} model_file;

static inline void model_randomize(void *data, size_t bytes, uint64_t *seed)
{
    for (size_t at = 0; at < bytes; at += sizeof *seed) {
        const uint64_t value = sample_random(seed);

        memcpy((char *)data + at, &value, bytes - at < sizeof value ? bytes - at : sizeof value);
    }
}

static inline char *model_data(const cairn_state *state)
{
    return (char *)(uintptr_t)state->data;
}

static inline model_rank model_new(uint32_t process, uint32_t count)
{
    return (model_rank){
        .head = {.job = "model", .run = SAMPLE_RUN, .process = process, .count = count, .step = 9, .lamport = process}};
}

/* Adds a state with random elements; its bytes follow from its type and shape. */
static inline cairn_state *model_add(model_rank *rank, cairn_state state, uint64_t *seed)
{
    state.bytes = cairn_type_bytes(state.type);
    for (uint32_t i = 0; i < state.rank; i++) {
        state.bytes *= state.shape[i];
    }
    state.data = malloc((size_t)state.bytes + 1);
    model_randomize(model_data(&state), (size_t)state.bytes, seed);
    rank->states[rank->state_count] = state;
    return &rank->states[rank->state_count++];
}

static inline void model_free(model_rank *ranks, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        while (ranks[i].state_count > 0) {
            free(model_data(&ranks[i].states[--ranks[i].state_count]));
        }
    }
}

static inline const char *model_path(char path[CAIRN_PATH_BYTES], const char *dir, uint64_t number)
{
    (void)cairn_path_format(path, NULL, "%s/%" PRIu64 "/parts.h5", dir, number);
    return path;
}

static inline cairn_part_contents model_contents(const model_rank *rank, bool incremental, const char *base)
{
    return (cairn_part_contents){.head = &rank->head,
                                 .states = rank->states,
                                 .state_count = rank->state_count,
                                 .messages = rank->messages,
                                 .message_count = rank->message_count,
                                 .incremental = incremental,
                                 .base = base};
}

/* Describes the ranks and lays `file->path` out. */
static inline cairn_status model_lay_out(model_file *file, const model_rank *ranks, size_t count, bool incremental,
                                         const char *base)
{
    cairn_status status = CAIRN_OK;

    file->file = NULL;
    memset(file->receipts, 0, sizeof file->receipts);
    for (file->count = 0; status == CAIRN_OK && file->count < count; file->count++) {
        const size_t i = file->count;
        const cairn_part_contents contents = model_contents(&ranks[i], incremental, base);

        status = cairn_part_describe(&file->drafts[i], &contents, &file->descriptions[i], &file->error);
    }
    return status == CAIRN_OK
               ? cairn_part_lay_out(&file->file, file->path, file->descriptions, count, file->places, &file->error)
               : status;
}

static inline cairn_status model_fill(model_file *file, size_t i)
{
    return cairn_part_fill(file->drafts[i], file->path, &file->places[i], &file->receipts[i], &file->error);
}

/* Finishes the file if `status` is CAIRN_OK, and otherwise abandons it. */
static inline cairn_status model_end(model_file *file, cairn_status status)
{
    while (file->count > 0) {
        cairn_part_draft_free(file->drafts[--file->count]);
    }
    if (status != CAIRN_OK) {
        cairn_part_abandon(file->file, NULL);
        return status;
    }
    return cairn_part_finish(file->file, file->receipts, &file->outcome, &file->error);
}

/* Writes snapshot `number` in `dir`. It is incremental if there is a base, which need not exist. */
static inline cairn_status model_write(model_file *file, const char *dir, uint64_t number, model_rank *ranks,
                                       size_t count, const char *base)
{
    for (size_t i = 0; i < count; i++) {
        ranks[i].head.number = number;
    }
    (void)model_path(file->path, dir, number);
    cairn_status status = model_lay_out(file, ranks, count, base != NULL, base);

    for (size_t i = count; status == CAIRN_OK && i > 0; i--) {
        status = model_fill(file, i - 1);
    }
    return model_end(file, status);
}

static inline bool model_has_state(cairn_part *part, const cairn_state *want)
{
    const cairn_state *got = cairn_part_find(part, want->name);
    char *data = malloc((size_t)want->bytes + 1);
    const bool same = got != NULL && got->kind == want->kind && got->type == want->type && got->flags == want->flags &&
                      got->rank == want->rank && got->bytes == want->bytes &&
                      memcmp(got->shape, want->shape, sizeof got->shape) == 0 &&
                      memcmp(got->global_shape, want->global_shape, sizeof got->shape) == 0 &&
                      memcmp(got->offset, want->offset, sizeof got->shape) == 0 &&
                      cairn_part_read(part, got, data, NULL) == CAIRN_OK &&
                      memcmp(data, want->data, (size_t)want->bytes) == 0;

    free(data);
    return same;
}

static inline bool model_same_vector(const uint64_t *a, const uint64_t *b, uint32_t count)
{
    return a == NULL || b == NULL ? a == b : memcmp(a, b, count * sizeof *a) == 0;
}

static inline bool model_same_message(const cairn_in_flight *a, const cairn_in_flight *b, uint32_t count)
{
    return a->from == b->from && a->stream == b->stream && a->tag == b->tag && a->sequence == b->sequence &&
           a->lamport == b->lamport && a->bytes == b->bytes && model_same_vector(a->vector, b->vector, count) &&
           (a->bytes == 0 || memcmp(a->payload, b->payload, (size_t)a->bytes) == 0);
}

/* Cairn reads back exactly this rank. */
static inline bool model_is_in(const char *path, const model_rank *rank, cairn_part_depth depth)
{
    const cairn_part_head *want = &rank->head;
    cairn_part *part = NULL;

    if (cairn_part_open_of(&part, path, want->process, NULL, depth, NULL) != CAIRN_OK) {
        return false;
    }
    const cairn_part_head *got = cairn_part_get_head(part);
    bool same = strcmp(got->job, want->job) == 0 && strcmp(got->run, want->run) == 0 && got->number == want->number &&
                got->process == want->process && got->count == want->count && got->step == want->step &&
                got->lamport == want->lamport && same_channels(got, want) &&
                model_same_vector(got->vector, want->vector, want->count) &&
                cairn_part_state_count(part) == rank->state_count &&
                cairn_part_message_count(part) == rank->message_count;

    for (size_t i = 0; same && i < rank->state_count; i++) {
        same = model_has_state(part, &rank->states[i]);
    }
    for (size_t i = 0; same && i < rank->message_count; i++) {
        same = model_same_message(cairn_part_message(part, i), &rank->messages[i], want->count);
    }
    cairn_part_close(part);
    return same;
}

/* Plain HDF5 finds this type, shape and data under `name`. */
static inline bool model_hdf5_has(const char *path, const char *name, const cairn_state *want)
{
    const hid_t file = H5Fopen(path, H5F_ACC_RDONLY, H5P_DEFAULT);
    const hid_t dataset = H5Dopen2(file, name, H5P_DEFAULT);
    const hid_t type = H5Dget_type(dataset);
    const hid_t space = H5Dget_space(dataset);
    hsize_t shape[H5S_MAX_RANK];
    char *data = malloc((size_t)want->bytes + 1);
    bool same = H5Tequal(type, cairn_h5_type(want->type)) > 0 &&
                H5Sget_simple_extent_dims(space, shape, NULL) == (int)want->rank;

    for (uint32_t i = 0; same && i < want->rank; i++) {
        same = shape[i] == want->shape[i];
    }
    same = same && H5Dread(dataset, type, H5S_ALL, H5S_ALL, H5P_DEFAULT, data) >= 0 &&
           memcmp(data, want->data, (size_t)want->bytes) == 0;
    free(data);
    (void)H5Sclose(space);
    (void)H5Tclose(type);
    (void)H5Dclose(dataset);
    (void)H5Fclose(file);
    return same;
}

/* Both Cairn and plain HDF5 read back all ranks. */
static inline bool model_reads_back(const char *path, const model_rank *ranks, size_t count)
{
    char name[CAIRN_PATH_BYTES];
    bool same = cairn_part_file_check(path, NULL, NULL, NULL) == CAIRN_OK;

    for (size_t i = 0; same && i < count; i++) {
        same = model_is_in(path, &ranks[i], CAIRN_PART_ALL);
        for (size_t j = 0; same && j < ranks[i].state_count; j++) {
            const cairn_state *state = &ranks[i].states[j];

            (void)cairn_path_format(name, NULL, "/process-%06" PRIu32 "/state/%s", ranks[i].head.process, state->name);
            same = state->kind == CAIRN_STATE_CAPTURED || model_hdf5_has(path, name, state);
        }
    }
    return same;
}

/* The worst status of opening the ranks, as `cairn verify` does. */
static inline cairn_status model_verify(const char *path, const model_rank *ranks, size_t count, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    for (size_t i = 0; status == CAIRN_OK && i < count; i++) {
        cairn_part *part = NULL;

        status = cairn_part_open_of(&part, path, ranks[i].head.process, NULL, CAIRN_PART_ALL, error);
        cairn_part_close(part);
    }
    return status;
}

static inline void model_flip(const char *path, uint64_t at)
{
    const int fd = open(path, O_RDWR | O_CLOEXEC);
    uint8_t byte = 0;
    const bool is_read = pread(fd, &byte, 1, (off_t)at) == 1;

    byte ^= (uint8_t)(1U << (at % 8));
    if (!is_read || pwrite(fd, &byte, 1, (off_t)at) != 1 || close(fd) != 0) {
        perror(path);
        exit(2);
    }
}

/* The number of files in the directory of `path`. */
static inline size_t model_files_beside(const char *path)
{
    char directory[CAIRN_PATH_BYTES];
    size_t count = 0;

    CAIRN_DIR_EACH(entry, cairn_path_parent(directory, path)) {
        count++;
    }
    return count;
}

#endif
