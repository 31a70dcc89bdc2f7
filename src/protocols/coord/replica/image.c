/* Images: written beside the older ones, and read back from the newest that is whole. */
#include "protocols/coord/replica/image.h"

#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/os/dir.h"
#include "foundation/os/path.h"
#include "protocols/coord/replica/image_keys.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

enum { FORMAT = 1, ADMIT_COLUMNS = 4 };

/* Whether the name is "image-", 16 hex digits and `suffix`. */
static bool parse_name(const char *name, const char *suffix, uint64_t *slot)
{
    return cairn_take_text(&name, "image-") && strspn(name, "0123456789abcdef") == 16 && cairn_take_hex(&name, slot) &&
           strcmp(name, suffix) == 0;
}

static cairn_status path_of(char path[CAIRN_PATH_BYTES], const char *folder, uint64_t slot, cairn_error *error)
{
    return cairn_path_format(path, error, "%s/image-%016" PRIx64 ".h5", folder, slot);
}

/* The slots of the folder's images, newest first; what a writer left unfinished is removed if `sweep`. */
static cairn_status list_images(const char *folder, uint64_t **slots, size_t *count, bool sweep, cairn_error *error)
{
    cairn_dir entry = cairn_dir_open(folder);
    size_t capacity = 0;
    uint64_t slot;

    *slots = NULL;
    *count = 0;
    while (entry.error == 0 && cairn_dir_next(&entry)) {
        if (sweep && parse_name(entry.name, ".h5.tmp", &slot)) {
            (void)unlinkat(entry.fd, entry.name, 0);
        } else if (!CAIRN_RESERVE(*slots, capacity, *count + 1)) {
            entry.error = ENOMEM;
        } else if (parse_name(entry.name, ".h5", &slot)) {
            (*slots)[(*count)++] = slot;
        }
    }
    cairn_dir_close(&entry);
    if (entry.error != 0) {
        free(*slots);
        *slots = NULL;
        *count = 0;
        return cairn_fail_errno(error, entry.error, folder, "read the directory");
    }
    if (*count > 1) {
        qsort(*slots, *count, sizeof **slots, cairn_descending_u64);
    }
    return CAIRN_OK;
}

static cairn_status put_image(cairn_sealed_writer *writer, const cairn_image *image, cairn_state_machine *state,
                              cairn_error *error)
{
    const uint64_t shape[2] = {image->admit_count, ADMIT_COLUMNS}, bytes[1] = {image->bytes};
    uint64_t admits[MP_ACCEPTORS_MAX][ADMIT_COLUMNS];
    hid_t root = writer->file;
    cairn_status status;

    for (uint32_t i = 0; i < image->admit_count; i++) {
        admits[i][0] = image->admits[i].process;
        admits[i][1] = image->admits[i].generation;
        admits[i][2] = image->admits[i].storage;
        admits[i][3] = image->admits[i].ballot;
    }
    if ((status = cairn_put_u32(writer, root, "format", FORMAT, error)) != CAIRN_OK ||
        (status = cairn_put_u64(writer, root, "slot", image->slot, error)) != CAIRN_OK ||
        (status = cairn_put_u64(writer, root, "revision", cairn_state_revision(state), error)) != CAIRN_OK ||
        (status = cairn_put_dataset(writer, root, "state", H5T_STD_U8LE, 1, bytes, image->state, image->bytes,
                                    error)) != CAIRN_OK) {
        return status;
    }
    status = cairn_put_transient(writer, root, "admits", H5T_STD_U64LE, 2, shape, admits,
                                 image->admit_count * sizeof admits[0], error);
    return status == CAIRN_OK ? cairn_image_put_keys(writer, state, error) : status;
}

/* Best effort: an image that stays costs room, no more. */
static void remove_older(const char *folder, uint64_t slot)
{
    uint64_t *slots;
    size_t count, older = 0;
    char path[CAIRN_PATH_BYTES];

    if (list_images(folder, &slots, &count, true, NULL) != CAIRN_OK) {
        return;
    }
    for (size_t i = 0; i < count; i++) {
        if (slots[i] < slot && older++ > 0 && path_of(path, folder, slots[i], NULL) == CAIRN_OK) {
            (void)unlink(path);
        }
    }
    free(slots);
}

cairn_status cairn_image_write(const char *folder, const cairn_image *image, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    cairn_sealed_writer *writer = malloc(sizeof *writer);
    cairn_state_machine *state = NULL;
    cairn_status status = path_of(path, folder, image->slot, error);

    if (status == CAIRN_OK && writer == NULL) {
        status = cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", path);
    }
    if (status == CAIRN_OK && image->admit_count > MP_ACCEPTORS_MAX) {
        status = cairn_fail(error, CAIRN_E_INVALID, "%s: too many acceptors", path);
    }
    /* What cannot be loaded must not take the place of what can. */
    if (status == CAIRN_OK && (status = cairn_state_load(image->state, image->bytes, &state, error)) != CAIRN_OK) {
        status = cairn_wrap(error, status, "%s", path);
    }
    if (status == CAIRN_OK) {
        cairn_quiet quiet = cairn_quiet_begin();

        status = cairn_sealed_begin(writer, path, error);
        if (status == CAIRN_OK && (status = put_image(writer, image, state, error)) != CAIRN_OK) {
            cairn_sealed_abandon(writer);
        } else if (status == CAIRN_OK) {
            status = cairn_sealed_finish(writer, CAIRN_SEALED_IMAGE, NULL, error);
        }
        cairn_quiet_end(quiet);
    }
    if (status == CAIRN_OK) {
        remove_older(folder, image->slot);
    }
    cairn_state_free(state);
    free(writer);
    return status;
}

static cairn_status get_admits(const cairn_sealed_reader *reader, cairn_image *image, cairn_error *error)
{
    uint64_t shape[2] = {CAIRN_ANY_EXTENT, ADMIT_COLUMNS};
    void *data = NULL;
    cairn_status status = cairn_get_array(reader, reader->file, "", "admits", CAIRN_U64, 2, shape, &data, error);

    for (uint64_t i = 0; status == CAIRN_OK && i < shape[0]; i++) {
        const uint64_t *row = (const uint64_t *)data + i * ADMIT_COLUMNS;

        if (i == MP_ACCEPTORS_MAX || row[0] > UINT32_MAX || row[1] > UINT32_MAX) {
            status = cairn_fail(error, CAIRN_E_CORRUPT, "%s: admits: an impossible acceptor", reader->path);
        } else {
            image->admits[image->admit_count++] = (mp_admit){(uint32_t)row[0], (uint32_t)row[1], row[2], row[3]};
        }
    }
    free(data);
    return status;
}

static cairn_status get_image(const cairn_sealed_reader *reader, cairn_image *image, uint64_t slot, cairn_error *error)
{
    uint64_t bytes = CAIRN_ANY_EXTENT;
    void *data = NULL;
    cairn_status status = cairn_get_format(reader, FORMAT, error);

    if (status != CAIRN_OK || (status = cairn_get_u64(reader, reader->file, "slot", &image->slot, error)) != CAIRN_OK) {
        return status;
    }
    if (image->slot != slot) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: is the image of another slot, %016" PRIx64, reader->path,
                          image->slot);
    }
    status = get_admits(reader, image, error);
    if (status == CAIRN_OK) {
        status = cairn_get_array(reader, reader->file, "", "state", CAIRN_U8, 1, &bytes, &data, error);
    }
    image->state = data;
    image->bytes = (size_t)bytes;
    return status;
}

static cairn_status read_one(const char *folder, uint64_t slot, cairn_image *image, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    cairn_sealed_reader reader;
    cairn_status status = path_of(path, folder, slot, error);

    *image = (cairn_image){0};
    if (status == CAIRN_OK) {
        status = cairn_sealed_open(&reader, path, CAIRN_SEALED_IMAGE, NULL, true, NULL, error);
    }
    if (status == CAIRN_OK) {
        status = get_image(&reader, image, slot, error);
        cairn_sealed_close(&reader);
    }
    return status;
}

/* The image may be intact, so an older one must not take its place. */
static bool ends_search(cairn_status status)
{
    return status == CAIRN_E_NOMEM || status == CAIRN_E_VERSION;
}

cairn_status cairn_image_read(const char *folder, cairn_image *image, char passed_over[500], cairn_error *error)
{
    uint64_t *slots;
    size_t count;
    cairn_error fault = {CAIRN_OK, ""};
    cairn_status status = list_images(folder, &slots, &count, false, error);

    passed_over[0] = '\0';
    *image = (cairn_image){0};
    if (status != CAIRN_OK) {
        return status;
    }
    if (count == 0) {
        free(slots);
        return cairn_fail(error, CAIRN_E_NOT_FOUND, "%s: no image", folder);
    }
    cairn_quiet quiet = cairn_quiet_begin();
    status = CAIRN_E_CORRUPT;
    for (size_t i = 0; i < count && status != CAIRN_OK && !ends_search(status); i++) {
        status = read_one(folder, slots[i], image, &fault);
        if (status != CAIRN_OK && passed_over[0] == '\0') {
            (void)snprintf(passed_over, 500, "%s", fault.text);
        }
    }
    cairn_quiet_end(quiet);
    free(slots);
    if (ends_search(status)) {
        (void)cairn_fail(error, status, "%s", fault.text);
    } else if (status != CAIRN_OK) {
        status = cairn_fail(error, CAIRN_E_CORRUPT, "%s", passed_over);
    }
    if (status != CAIRN_OK) {
        passed_over[0] = '\0';
        *image = (cairn_image){0};
    }
    return status;
}

void cairn_image_free(cairn_image *image)
{
    free((void *)(uintptr_t)image->state);
    *image = (cairn_image){0};
}
