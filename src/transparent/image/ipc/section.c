/* Reads the section SYSTEM_V, whose form parts.h has. It trusts nothing. */
#include "foundation/base/array.h"
#include "transparent/image/ipc/parts.h"
#include "transparent/image/restore/parts.h"

#define MAX_VALUE 32767 /* of a semaphore */

bool cairn_ipc_next(cairn_unpack *section, cairn_ipc_object *object, cairn_unpack *contents)
{
    const uint8_t *head = cairn_unpack_left(section) > 0 ? cairn_unpack_bytes(section, sizeof *object) : NULL;

    if (head == NULL) {
        return false;
    }
    memcpy(object, head, sizeof *object);
    *contents =
        (cairn_unpack){.data = cairn_unpack_bytes(section, object->content_bytes), .bytes = object->content_bytes};
    return !section->bad;
}

/* `bulk_left` is what remains of the section SEGMENTS, or NULL if the image has none. */
static bool has_contents(const cairn_ipc_object *object, cairn_unpack *contents, uint64_t *bulk_left)
{
    bool ok = object->kind != CAIRN_IPC_SET || contents->bytes == object->size * 2 * sizeof(uint32_t);

    for (uint64_t low = 0; ok && cairn_unpack_left(contents) > 0;) {
        const uint64_t first = cairn_unpack_u64(contents);

        if (object->kind == CAIRN_IPC_SET) {
            ok = (uint32_t)first <= MAX_VALUE && first >> 32 <= INT32_MAX;
            continue;
        }
        const uint64_t second = cairn_unpack_u64(contents);
        if (object->kind == CAIRN_IPC_QUEUE) {
            ok = (int64_t)second > 0 && first <= INT32_MAX && cairn_unpack_bytes(contents, first) != NULL;
        } else {
            const uint64_t end = cairn_whole_pages(object->size);

            ok = low <= first && first < end && second <= end - first &&
                 (bulk_left != NULL ? second <= *bulk_left : cairn_unpack_bytes(contents, second) != NULL);
            if (bulk_left != NULL) {
                *bulk_left -= second;
            }
            low = first + second;
        }
    }
    return ok && !contents->bad;
}

static bool is_object(const cairn_ipc_object *object)
{
    static const uint64_t sizes[CAIRN_IPC_KINDS] = {CAIRN_USER_END, UINT32_MAX, CAIRN_IPC_SEMAPHORES};
    const uint32_t modes = object->kind == CAIRN_IPC_SEGMENT ? 0777 | SHM_DEST | SHM_LOCKED : 0777;

    return object->kind < CAIRN_IPC_KINDS && object->id >= 0 && (object->mode & ~modes) == 0 &&
           object->size <= sizes[object->kind] && (object->size > 0 || object->kind == CAIRN_IPC_QUEUE) &&
           ((object->mode & SHM_DEST) == 0 || object->key == IPC_PRIVATE);
}

/* One attachment is a row of mappings that covers its segment. `sizes` is 0 for other objects. */
static bool has_attachments(const cairn_image_mapping *mappings, size_t count, const uint64_t *sizes, size_t objects)
{
    for (size_t i = 0; i < count; i++) {
        const cairn_image_mapping *first = &mappings[i];
        uint64_t covered = 0;

        if (first->kind != CAIRN_MAPPING_SYSTEM_V) {
            continue;
        }
        if (first->source / 2 >= objects) {
            return false;
        }
        for (; i < count; i++) {
            const cairn_image_mapping *part = &mappings[i];

            if (part->kind != first->kind || part->source != first->source || part->offset != covered ||
                part->start != first->start + covered) {
                return false;
            }
            covered += part->end - part->start;
            if (covered >= sizes[first->source / 2]) {
                break;
            }
        }
        if (covered != sizes[first->source / 2]) {
            return false;
        }
    }
    return true;
}

typedef struct section_index {
    uint64_t sizes[CAIRN_IPC_SLOTS];
    uint64_t ids[CAIRN_IPC_SLOTS]; /* with the kind */
} section_index;

/* Returns what is wrong, or NULL. */
static const char *check(const cairn_image *image, section_index *index)
{
    cairn_unpack section = {image->sections[CAIRN_SECTION_SYSTEM_V], image->bytes[CAIRN_SECTION_SYSTEM_V], 0, false};
    const cairn_image_mapping *mappings = image->mappings;
    cairn_ipc_object object;
    cairn_unpack contents;
    uint64_t bulk_left = image->bytes[CAIRN_SECTION_SEGMENTS];
    uint64_t semaphores = 0;
    size_t count = 0;

    for (; cairn_ipc_next(&section, &object, &contents); count++) {
        semaphores += object.kind == CAIRN_IPC_SET ? object.size : 0;
        if (count == CAIRN_IPC_SLOTS || !is_object(&object) || semaphores > CAIRN_IPC_SEMAPHORES ||
            !has_contents(&object, &contents, image->bytes[CAIRN_SECTION_SEGMENTS] > 0 ? &bulk_left : NULL)) {
            return "a System V object";
        }
        index->sizes[count] = object.kind == CAIRN_IPC_SEGMENT ? cairn_whole_pages(object.size) : 0;
        index->ids[count] = (uint64_t)object.kind << 32 | (uint32_t)object.id;
    }
    qsort(index->ids, count, sizeof *index->ids, cairn_descending_u64);
    for (size_t i = 1; i < count; i++) {
        if (index->ids[i] == index->ids[i - 1]) {
            return "the id of a System V object";
        }
    }
    for (size_t i = 0; i < image->process_count; mappings += image->processes[i++].mapping_count) {
        if (!has_attachments(mappings, image->processes[i].mapping_count, index->sizes, count)) {
            return "a mapping of System V shared memory";
        }
    }
    return section.bad || bulk_left > 0 ? "the length of a System V object" : NULL;
}

cairn_status cairn_ipc_read(cairn_image_restore *restore, cairn_error *error)
{
    section_index *index = malloc(sizeof *index);

    if (index == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory to restore the program");
    }
    const char *wrong = check(&restore->image, index);
    free(index);
    return wrong == NULL ? CAIRN_OK
                         : cairn_fail(error, CAIRN_E_CORRUPT, "the process image is damaged: %s is wrong", wrong);
}
