/* Goal: every writer of parts takes its states from sources, releases them as it proceeds, heeds
 * their errors, and leaves little in the page cache. Method: sources over the states of a model
 * rank that watch how they are used. */
#include "foundation/os/host/filesystem.h"
#include "support/part_files.h"
#include "support/unit.h"

#include <sys/mman.h>

#define KIB ((size_t)1 << 10)
#define MIB ((size_t)1 << 20)

typedef enum writer_kind { FORMAT_1, FORMAT_3, INCREMENTAL, WRITER_KINDS } writer_kind;

typedef struct watched {
    cairn_byte_source source;
    const cairn_state *state;
    uint64_t viewed, released, largest_release;
    unsigned finished; /* how many states were wholly released, with this one */
    bool view_fails, last_release_fails;
    bool changes; /* its views lie in place, and each changes a byte of every page */
    char *copy;   /* its views lie in this copy, which turns to zeros as it is released */
} watched;

static char dir[CAIRN_PATH_BYTES];
static char path[CAIRN_PATH_BYTES];
static char base[CAIRN_PATH_BYTES];
static model_rank rank;
static watched sources[MODEL_STATES_MAX];
static unsigned finished;
static bool watches_cache;
static size_t most_cached;
static cairn_error failure;
static cairn_part_outcome outcome;
static uint64_t seed = 1;
static size_t copied_bytes;

// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl*,readability-identifier-naming): given names
void *__real_memcpy(void *to, const void *from, size_t bytes);
void *__wrap_memcpy(void *to, const void *from, size_t bytes);

void *__wrap_memcpy(void *to, const void *from, size_t bytes)
{
    copied_bytes += bytes;
    return __real_memcpy(to, from, bytes);
}
// NOLINTEND(bugprone-reserved-identifier,cert-dcl*,readability-identifier-naming)

static size_t cached_bytes(const char *file)
{
    const int fd = open(file, O_RDONLY | O_CLOEXEC);
    const size_t bytes = (size_t)lseek(fd, 0, SEEK_END);
    const size_t page = (size_t)sysconf(_SC_PAGESIZE);
    unsigned char *states = calloc((bytes / page) + 1, 1);
    void *mapped = mmap(NULL, bytes, PROT_READ, MAP_SHARED, fd, 0);
    size_t cached = 0;

    if (mapped != MAP_FAILED) {
        CU_ASSERT_EQUAL(mincore(mapped, bytes, states), 0);
        (void)munmap(mapped, bytes);
    }
    for (size_t i = 0; i <= bytes / page; i++) {
        cached += (states[i] & 1U) * page;
    }
    free(states);
    (void)close(fd);
    return cached;
}

static const void *view(void *context, uint64_t offset, size_t bytes, void *buffer, cairn_error *error)
{
    watched *w = context;

    CU_ASSERT_TRUE(offset >= w->released && offset + bytes <= w->state->bytes && bytes <= 2 * MIB);
    if (w->view_fails && offset + bytes > w->state->bytes / 2) {
        (void)cairn_fail(error, CAIRN_E_PEER, "the program has ended");
        return NULL;
    }
    w->viewed += bytes;
    if (w->copy != NULL) {
        return w->copy + offset;
    }
    if (w->changes) {
        for (size_t at = 0; at < w->state->bytes; at += 4 * KIB) {
            model_data(w->state)[at]++;
        }
        return model_data(w->state) + offset;
    }
    return memcpy(buffer, model_data(w->state) + offset, bytes);
}

static cairn_status release(void *context, uint64_t end, cairn_error *error)
{
    watched *w = context;
    char temporary[CAIRN_PATH_BYTES];

    CU_ASSERT_TRUE(end >= w->released && end <= w->state->bytes && w->finished == 0);
    w->largest_release = end - w->released > w->largest_release ? end - w->released : w->largest_release;
    if (w->copy != NULL) {
        memset(w->copy + w->released, 0, end - w->released);
    }
    w->released = end;
    if (watches_cache && cairn_path_format(temporary, NULL, "%s.tmp", path) == CAIRN_OK) {
        const size_t cached = cached_bytes(temporary);

        most_cached = cached > most_cached ? cached : most_cached;
    }
    w->finished = end == w->state->bytes ? ++finished : 0;
    return w->finished > 0 && w->last_release_fails ? cairn_fail(error, CAIRN_E_PEER, "the program has ended")
                                                    : CAIRN_OK;
}

static void watch(void)
{
    finished = 0;
    for (size_t i = 0; i < rank.state_count; i++) {
        sources[i] = (watched){.source = {view, release, &sources[i]}, .state = &rank.states[i]};
    }
}

static cairn_part_contents contents_of(writer_kind kind)
{
    static cairn_state states[MODEL_STATES_MAX];
    cairn_part_contents contents = model_contents(&rank, kind == INCREMENTAL, kind == INCREMENTAL ? base : NULL);

    for (size_t i = 0; i < rank.state_count; i++) {
        states[i] = rank.states[i];
        states[i].data = sources[i].copy;
        states[i].source = &sources[i].source;
    }
    contents.states = states;
    return contents;
}

static cairn_status write_part(writer_kind kind)
{
    const cairn_part_contents contents = contents_of(kind);
    char directory[CAIRN_PATH_BYTES];

    memcpy(base, path, sizeof base);
    (void)cairn_path_format(path, NULL, "%s/%" PRIu64 "/process-000000.h5", dir, ++rank.head.number);
    return kind >= FORMAT_3 ? cairn_part_write_alone(path, &contents, &outcome, &failure)
                            : cairn_part_write(cairn_path_parent(directory, path), &rank.head, contents.states,
                                               rank.state_count, NULL, 0, &outcome.seal, &failure);
}

static void add(const char *name, cairn_state_kind kind, size_t bytes)
{
    cairn_state state = {.kind = kind, .type = CAIRN_U8, .rank = 1, .shape = {bytes}};

    (void)snprintf(state.name, sizeof state.name, "%s", name);
    (void)model_add(&rank, state, &seed);
}

/* The names are not in their order, and one sorts behind the image. */
static void begin(writer_kind kind)
{
    sample_memory_directory(dir);
    rank = model_new(0, 1);
    add("h", CAIRN_STATE_BYTES, (5 * MIB) + 3);
    add("c", CAIRN_STATE_BYTES, MIB + 70001);
    add("empty", CAIRN_STATE_BYTES, 0);
    add("a", CAIRN_STATE_BYTES, 9);
    add("z", CAIRN_STATE_BYTES, 300 * KIB);
    if (kind != FORMAT_1) {
        add("image", CAIRN_STATE_CAPTURED, (4 * MIB) + 320);
    }
    watch();
}

static void end(void)
{
    model_free(&rank, 1);
    sample_remove(dir);
}

static void written_and_released(void)
{
    for (writer_kind kind = 0; kind < WRITER_KINDS; kind++) {
        begin(kind);
        CU_ASSERT_EQUAL_FATAL(write_part(kind), CAIRN_OK);
        CU_ASSERT_TRUE(model_is_in(path, &rank, CAIRN_PART_ALL));
        CU_ASSERT_EQUAL(finished, rank.state_count);
        CU_ASSERT_TRUE(sources[0].finished < sources[1].finished);
        CU_ASSERT_TRUE(sources[0].largest_release <= 3 * MIB);
        if (kind != FORMAT_1) {
            CU_ASSERT_EQUAL(sources[5].viewed, rank.states[5].bytes);
            CU_ASSERT_TRUE(sources[5].largest_release <= 2 * MIB);
        }
        end();
    }
}

/* How often a writer copies the bytes of a state that is a copy already. */
static size_t copies_of(writer_kind kind, cairn_state_kind state_kind)
{
    const size_t bytes = (16 * MIB) + 320;

    sample_memory_directory(dir);
    rank = model_new(0, 1);
    add("state", state_kind, bytes);
    watch();
    char *copy = malloc(bytes);

    if (copy == NULL) {
        abort();
    }
    sources[0].copy = memcpy(copy, model_data(rank.states), bytes);
    copied_bytes = 0;
    CU_ASSERT_EQUAL(write_part(kind), CAIRN_OK);
    const size_t copies = (copied_bytes + (bytes / 2)) / bytes;

    CU_ASSERT_TRUE(model_is_in(path, &rank, CAIRN_PART_ALL));
    free(copy);
    end();
    return copies;
}

static void a_copy_is_read_in_place(void)
{
    CU_ASSERT_EQUAL(copies_of(FORMAT_1, CAIRN_STATE_BYTES), 0);
    CU_ASSERT_TRUE(copies_of(FORMAT_3, CAIRN_STATE_BYTES) <= 1);
    CU_ASSERT_TRUE(copies_of(FORMAT_3, CAIRN_STATE_CAPTURED) <= 1);
    CU_ASSERT_TRUE(copies_of(INCREMENTAL, CAIRN_STATE_CAPTURED) <= 1);
}

static void unchanged_blocks_are_released(void)
{
    begin(INCREMENTAL);
    CU_ASSERT_EQUAL_FATAL(write_part(INCREMENTAL), CAIRN_OK);
    model_randomize(model_data(&rank.states[0]) + MIB + 5, MIB, &seed);
    model_randomize(model_data(&rank.states[5]) + MIB + 5, 9, &seed);
    watch();
    CU_ASSERT_EQUAL_FATAL(write_part(INCREMENTAL), CAIRN_OK);
    CU_ASSERT_TRUE(outcome.written_bytes < 2 * MIB && model_reads_back(path, &rank, 1));
    CU_ASSERT_EQUAL(finished, rank.state_count);
    end();
}

static void errors_leave_nothing(void)
{
    for (unsigned run = 0; run < 4 * WRITER_KINDS; run++) {
        const writer_kind kind = (writer_kind)(run / 4);

        begin(kind);
        watched *failing = &sources[run % 2 == 0 ? 0 : rank.state_count - 1];

        failing->view_fails = run % 4 < 2;
        failing->last_release_fails = !failing->view_fails;
        CU_ASSERT_EQUAL(write_part(kind), CAIRN_E_PEER);
        CU_ASSERT_PTR_NOT_NULL(strstr(failure.text, "the program has ended"));
        CU_ASSERT_EQUAL(model_files_beside(path), 0);
        end();
    }
}

/* Either the part can be loaded, or writing fails. */
static void bytes_that_change_meanwhile(void)
{
    for (writer_kind kind = 0; kind < WRITER_KINDS; kind++) {
        begin(kind);
        CU_ASSERT_EQUAL_FATAL(write_part(kind), CAIRN_OK);
        watch();
        sources[1].changes = true;
        sources[5].changes = true;
        if (kind == FORMAT_1) {
            CU_ASSERT_EQUAL(write_part(kind), CAIRN_E_STATE);
            CU_ASSERT_TRUE(strstr(failure.text, "state c has changed") != NULL && model_files_beside(path) == 0);
        } else {
            CU_ASSERT_EQUAL(write_part(kind), CAIRN_OK);
            CU_ASSERT_EQUAL(model_verify(path, &rank, 1, NULL), CAIRN_OK);
        }
        end();
    }
}

/* Half of each page of the image is zeros. */
static void what_is_measured_is_written(void)
{
    uint64_t measured = 0;

    sample_folder(dir);
    rank = model_new(0, 1);
    add("image", CAIRN_STATE_CAPTURED, 32 * MIB);
    for (size_t at = 0; at < 32 * MIB; at += 4 * KIB) {
        memset(model_data(rank.states) + at, 0, 2 * KIB);
    }
    watch();
    cairn_part_contents contents = contents_of(FORMAT_3);

    contents.goal = CAIRN_WRITE_SMALLEST;
    CU_ASSERT_EQUAL(cairn_part_measure(&contents, &measured, NULL), CAIRN_OK);
    CU_ASSERT_TRUE(sources[0].released == 0 && measured < 17 * MIB);
    CU_ASSERT_EQUAL(cairn_part_write_alone(model_path(path, dir, 1), &contents, &outcome, NULL), CAIRN_OK);
    CU_ASSERT_TRUE(outcome.written_bytes > measured && outcome.written_bytes < measured + (16 * KIB));
    end();
}

static void the_page_cache_is_spared(void)
{
    char copy[CAIRN_PATH_BYTES];

    for (writer_kind kind = FORMAT_1; kind <= FORMAT_3; kind++) {
        sample_folder(dir);
        const bool is_memory = cairn_fs_type_at(dir) == CAIRN_FS_TMPFS;

        rank = model_new(0, 1);
        add("state", kind == FORMAT_1 ? CAIRN_STATE_BYTES : CAIRN_STATE_CAPTURED, 40 * MIB);
        watch();
        watches_cache = true;
        most_cached = 0;
        CU_ASSERT_EQUAL_FATAL(write_part(kind), CAIRN_OK);
        watches_cache = false;
        CU_ASSERT_TRUE(is_memory || (most_cached > 0 && most_cached <= 16 * MIB));
        CU_ASSERT_EQUAL(cairn_part_file_copy(path, model_path(copy, dir, 9), NULL, &outcome.seal, NULL, NULL),
                        CAIRN_OK);
        CU_ASSERT_TRUE(is_memory || (cached_bytes(path) <= 16 * MIB && cached_bytes(copy) <= 16 * MIB));
        CU_ASSERT_TRUE(model_is_in(copy, &rank, CAIRN_PART_ALL));
        printf("%zu MiB at most ... ", most_cached / MIB);
        end();
    }
}

static void reading_back_spares_the_cache(void)
{
    cairn_error damage = {0};

    sample_folder(dir);
    rank = model_new(0, 1);
    add("image", CAIRN_STATE_CAPTURED, 40 * MIB);
    watch();
    CU_ASSERT_EQUAL_FATAL(write_part(INCREMENTAL), CAIRN_OK);
    memcpy(base, path, sizeof base);
    watch();
    cairn_part_contents contents = contents_of(INCREMENTAL);

    contents.scrub.count = 1;
    contents.scrub.damage = &damage;
    CU_ASSERT_EQUAL(cairn_part_write_alone(model_path(path, dir, 2), &contents, &outcome, NULL), CAIRN_OK);
    CU_ASSERT_TRUE(damage.status == CAIRN_OK && outcome.written_bytes < MIB);
    CU_ASSERT_TRUE(cairn_fs_type_at(dir) == CAIRN_FS_TMPFS || cached_bytes(base) <= 16 * MIB);
    end();
}

UNIT_MAIN("part source", {"written and released", written_and_released},
          {"a copy is read in place", a_copy_is_read_in_place},
          {"unchanged blocks are released", unchanged_blocks_are_released},
          {"bytes that change meanwhile", bytes_that_change_meanwhile}, {"errors leave nothing", errors_leave_nothing},
          {"what is measured is written", what_is_measured_is_written},
          {"the page cache is spared", the_page_cache_is_spared},
          {"reading back spares the cache", reading_back_spares_the_cache})
