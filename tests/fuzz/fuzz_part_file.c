/* The reader of format 3 against files whose digests are right but whose contents are wrong.
 *
 * An input is a list of edits of three bytes: a position in the index or the manifest of a good
 * incremental file, and the value to put there. The digests and the seal are then made anew. What
 * the reader accepts is read, and now and then becomes the base of another file. */
#include "protocols/snapshot/part/index.h"
#include "support/part_files.h"

#define EDIT_BYTES     3
#define READ_BYTES_MAX ((uint64_t)1 << 24)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static char dir[CAIRN_PATH_BYTES];
static model_rank rank;
static model_file good;
static uint8_t *original;
static size_t file_bytes;

static void clean_up(void)
{
    model_free(&rank, 1);
    free(original);
    sample_remove(dir);
}

static void prepare(void)
{
    static const uint64_t clock[] = {1, 2, 3};
    static const cairn_channel_counts channels[] = {{0, {1, 2}, {3, 4}}, {2, {5, 6}, {7, 8}}};
    static const cairn_in_flight messages[] = {{.from = 0, .bytes = 5, .payload = "hello", .vector = clock},
                                               {.from = 2, .stream = 1}};
    char base[CAIRN_PATH_BYTES];
    uint64_t seed = 1;

    sample_memory_directory(dir);
    (void)atexit(clean_up);
    rank = model_new(1, 3);
    rank.head.vector = clock;
    rank.head.channels = channels;
    rank.head.channel_count = 2;
    rank.messages = messages;
    rank.message_count = 2;
    model_add(&rank, (cairn_state){"field", CAIRN_STATE_SLAB, CAIRN_F64, .rank = 2, {50, 91}, {100, 91}, {50, 0}},
              &seed);
    model_add(&rank, (cairn_state){"image", CAIRN_STATE_CAPTURED, CAIRN_U8, .rank = 1, .shape = {5000}}, &seed);
    const bool has_base = model_write(&good, dir, 1, &rank, 1, model_path(base, dir, 0)) == CAIRN_OK;

    model_data(&rank.states[0])[5000]++;
    memset(model_data(&rank.states[1]), 0, 4000);
    if (!has_base || model_write(&good, dir, 2, &rank, 1, model_path(base, dir, 1)) != CAIRN_OK ||
        model_files_beside(good.path) != 2) {
        fprintf(stderr, "no incremental file to begin with: %s\n", good.error.text);
        exit(2);
    }
    original = (uint8_t *)sample_load(good.path, &file_bytes);
}

static void save_edited(const uint8_t *edits, size_t size)
{
    const size_t row = CAIRN_SEALED_ROOT_BYTES + sizeof(cairn_index_head) + sizeof(cairn_index_older);
    const size_t index_bytes = row + sizeof(cairn_index_part) - CAIRN_SEALED_ROOT_BYTES;
    const size_t manifest_bytes = (size_t)good.receipts[0].manifest_bytes;
    const size_t manifest = (size_t)(good.places[0].offset + good.receipts[0].bytes) - manifest_bytes;
    uint8_t *file = malloc(file_bytes);

    memcpy(file, original, file_bytes);
    for (size_t i = 0; i + EDIT_BYTES <= size; i += EDIT_BYTES) {
        const size_t at = (edits[i] + ((size_t)edits[i + 1] << 8)) % (index_bytes + manifest_bytes);

        file[at < index_bytes ? CAIRN_SEALED_ROOT_BYTES + at : manifest + at - index_bytes] = edits[i + 2];
    }
    const cairn_digest digest = cairn_digest_of(file + manifest, manifest_bytes);

    memcpy(file + row + offsetof(cairn_index_part, manifest_digest), &digest, sizeof digest);
    cairn_seal_make((char *)file, CAIRN_SEALED_INDEXED_PART,
                    (cairn_part_seal){file_bytes, cairn_digest_of(file + CAIRN_SEALED_ROOT_BYTES, index_bytes)});
    (void)unlink(good.path);
    sample_save(good.path, file, file_bytes);
    free(file);
}

static void read_state(cairn_part *part, const cairn_state *state, bool is_checked)
{
    void *memory = malloc((size_t)state->bytes + 1);
    cairn_state box = *state;
    uint64_t elements = 0;

    if (cairn_part_read(part, state, memory, NULL) != CAIRN_OK && is_checked) {
        abort();
    }
    if (state->kind == CAIRN_STATE_SLAB && box.shape[0] > 1) {
        box.offset[0]++;
        box.shape[0]--;
        (void)cairn_part_read_slab(part, state, box.offset, box.shape, memory, &elements, NULL);
    }
    free(memory);
}

static bool use_part(cairn_part_depth depth)
{
    cairn_part *part = NULL;

    if (cairn_part_open_depth(&part, good.path, NULL, depth, NULL) != CAIRN_OK) {
        return false;
    }
    for (size_t i = 0; i < cairn_part_state_count(part); i++) {
        if (cairn_part_state(part, i)->bytes <= READ_BYTES_MAX) {
            read_state(part, cairn_part_state(part, i), depth == CAIRN_PART_ALL);
        }
    }
    for (size_t i = 0; i < cairn_part_message_count(part); i++) {
        const cairn_in_flight *message = cairn_part_message(part, i);

        (void)cairn_digest_of(message->payload, (size_t)message->bytes);
        if (message->vector != NULL) {
            (void)cairn_digest_of(message->vector, cairn_part_get_head(part)->count * sizeof(uint64_t));
        }
    }
    cairn_part_close(part);
    return true;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static model_file next;

    if (original == NULL) {
        prepare();
    }
    save_edited(data, size);
    const bool is_whole = use_part(CAIRN_PART_ALL);

    if (size < EDIT_BYTES && !is_whole) {
        abort(); /* this target no longer makes the digests as the writer does */
    }
    if (use_part(CAIRN_PART_SEAL) && size > 0 && data[0] % 8 == 0 &&
        model_write(&next, dir, 3, &rank, 1, good.path) == CAIRN_OK) {
        cairn_part_file_remove(next.path, NULL);
    }
    return 0;
}
