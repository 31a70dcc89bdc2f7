#include "transparent/image/descriptors/section.h"
#include "transparent/image/container/paths.h"

#include "foundation/base/array.h"
#include "foundation/base/limits.h"
#include "transparent/image/descriptors/kinds.h"
#include "transparent/image/descriptors/sockets/sockets.h"

#include <limits.h>

static void pack_words(cairn_pack *pack, size_t count, const uint32_t *words)
{
    for (size_t i = 0; i < count; i++) {
        cairn_pack_u32(pack, words[i]);
    }
}

cairn_status cairn_fd_pack_head(cairn_descriptors *model, cairn_error *error)
{
    cairn_pack *pack = &model->head;
    bool complete = true;

    cairn_pack_text(pack, model->host, strlen(model->host));
    cairn_pack_text(pack, model->boot, strlen(model->boot));
    cairn_pack_u32(pack, model->object_count);
    for (uint32_t i = 0; i < model->object_count; i++) {
        const fd_object *object = &model->objects[i];

        cairn_pack_u32(pack, object->kind);
        cairn_pack_text(pack, object->path, strlen(object->path));
        for (size_t word = 0; word < FD_WORDS; word++) {
            cairn_pack_u64(pack, object->words[word]);
        }
        cairn_pack_text(pack, object->content.data, object->content.bytes);
        complete = complete && cairn_pack_ok(&object->content);
    }
    cairn_pack_u32(pack, model->description_count);
    for (uint32_t i = 0; i < model->description_count; i++) {
        const fd_description *description = &model->descriptions[i];

        pack_words(pack, 2, (uint32_t[]){description->object, description->flags});
        cairn_pack_u64(pack, description->position);
    }
    cairn_pack_u32(pack, model->slot_count);
    for (uint32_t i = 0; i < model->slot_count; i++) {
        const fd_slot *slot = &model->slots[i];

        pack_words(pack, 4, (uint32_t[]){slot->process, slot->number, slot->description, slot->close_on_exec});
    }
    cairn_pack_u32(pack, model->watch_count);
    for (uint32_t i = 0; i < model->watch_count; i++) {
        const fd_watch *watch = &model->watches[i];

        pack_words(pack, 4, (uint32_t[]){watch->process, watch->set, watch->target, watch->events});
        cairn_pack_u64(pack, watch->data);
    }
    cairn_pack_u32(pack, model->lock_count);
    for (uint32_t i = 0; i < model->lock_count; i++) {
        const fd_lock *lock = &model->locks[i];

        pack_words(pack, 3, (uint32_t[]){lock->slot, lock->kind, lock->exclusive});
        cairn_pack_u64(pack, lock->start);
        cairn_pack_u64(pack, lock->length);
    }
    return complete && cairn_pack_ok(pack) ? CAIRN_OK : cairn_fd_no_memory(error);
}

void cairn_descriptors_pack(const cairn_descriptors *descriptors, cairn_pack *section)
{
    cairn_pack_bytes(section, descriptors->head.data, descriptors->head.bytes);
}

/* Reads a number that must be less than `limit`. */
static uint32_t take_below(cairn_unpack *in, uint64_t limit)
{
    const uint32_t value = cairn_unpack_u32(in);

    in->bad = in->bad || value >= limit;
    return in->bad ? 0 : value;
}

/* Reads the count of a table whose rows have at least `row_bytes` each. */
static uint32_t take_count(cairn_unpack *in, size_t row_bytes)
{
    return take_below(in, (cairn_unpack_left(in) / row_bytes) + 1);
}

static const char *take_string(cairn_unpack *in, size_t capacity, size_t *length)
{
    const char *text = (const char *)cairn_unpack_text(in, length);

    in->bad = in->bad || *length >= capacity || memchr(text, '\0', *length) != NULL;
    *length = in->bad ? 0 : *length;
    return in->bad ? "" : text;
}

/* The functions that read a table return false for lack of memory. */
static bool read_objects(cairn_descriptors *model, cairn_unpack *in)
{
    for (uint32_t left = take_count(in, 12 + (8 * FD_WORDS)); left > 0 && !in->bad; left--) {
        size_t length = 0;
        const fd_kind kind = (fd_kind)take_below(in, FD_KINDS);
        const char *path = take_string(in, CAIRN_PATH_BYTES, &length);
        fd_object *object = cairn_fd_add_object(model, kind, path, length);

        if (object == NULL || !cairn_container_path_renew(&object->path)) {
            return false;
        }
        for (size_t word = 0; word < FD_WORDS; word++) {
            object->words[word] = cairn_unpack_u64(in);
        }
        const uint8_t *content = cairn_unpack_text(in, &length);
        if (length > 0) {
            cairn_pack_bytes(&object->content, content, length);
        }
        const cairn_status status = kind == FD_PAIR || kind == FD_SOCKET ? cairn_fd_read_socket(object) : CAIRN_OK;
        if (!cairn_pack_ok(&object->content) || status == CAIRN_E_NOMEM) {
            return false;
        }
        in->bad =
            in->bad || status != CAIRN_OK || (kind == FD_EXTERNAL && length > 0 && !cairn_fd_read_hosts(model, object));
    }
    return true;
}

static bool read_descriptions(cairn_descriptors *model, cairn_unpack *in)
{
    const uint32_t count = take_count(in, 16);

    if (!CAIRN_RESIZE(model->descriptions, count)) {
        return false;
    }
    for (; model->description_count < count; model->description_count++) {
        fd_description *description = &model->descriptions[model->description_count];

        description->object = take_below(in, model->object_count);
        description->flags = cairn_unpack_u32(in);
        description->position = cairn_unpack_u64(in);
        description->fd = -1;
        in->bad = in->bad || (description->flags & ~(uint32_t)FD_SAVED_FLAGS) != 0;
    }
    return true;
}

static bool read_slots(cairn_descriptors *model, cairn_unpack *in)
{
    const uint32_t count = take_count(in, 16);

    if (!CAIRN_RESIZE(model->slots, count)) {
        return false;
    }
    for (; model->slot_count < count; model->slot_count++) {
        fd_slot *slot = &model->slots[model->slot_count];

        slot->process = cairn_unpack_u32(in);
        in->bad = in->bad || (slot->process >= model->process_count && slot->process != FD_IN_TRANSIT);
        slot->number = take_below(in, INT_MAX);
        slot->description = take_below(in, model->description_count);
        slot->close_on_exec = take_below(in, 2);
    }
    return true;
}

static bool read_watches(cairn_descriptors *model, cairn_unpack *in)
{
    const uint32_t count = take_count(in, 24);

    if (!CAIRN_RESIZE(model->watches, count)) {
        return false;
    }
    for (; model->watch_count < count; model->watch_count++) {
        fd_watch *watch = &model->watches[model->watch_count];

        watch->process = take_below(in, model->process_count);
        watch->set = take_below(in, INT_MAX);
        watch->target = take_below(in, INT_MAX);
        watch->events = cairn_unpack_u32(in);
        watch->data = cairn_unpack_u64(in);
    }
    return true;
}

static bool read_locks(cairn_descriptors *model, cairn_unpack *in)
{
    const uint32_t count = take_count(in, 28);

    if (!CAIRN_RESIZE(model->locks, count)) {
        return false;
    }
    for (; model->lock_count < count; model->lock_count++) {
        fd_lock *lock = &model->locks[model->lock_count];

        lock->slot = take_below(in, model->slot_count);
        lock->kind = take_below(in, FD_LOCK_KINDS);
        lock->exclusive = take_below(in, 2);
        lock->start = cairn_unpack_u64(in);
        lock->length = cairn_unpack_u64(in);
        in->bad = in->bad || lock->start > INT64_MAX || lock->length > INT64_MAX;
    }
    return true;
}

/* Takes the bytes of an unnamed file from what is left of the section UNNAMED, or if that has none,
 * from this section. */
static bool take_contents(fd_object *object, cairn_unpack *in, uint64_t *unnamed_left)
{
    const uint64_t bytes = cairn_fd_unnamed_bytes(object, unnamed_left != NULL);

    if (unnamed_left == NULL) {
        object->stored = cairn_unpack_bytes(in, bytes);
        return object->stored != NULL;
    }
    if (bytes > *unnamed_left) {
        return false;
    }
    *unnamed_left -= bytes;
    return true;
}

/* Checks what the kernel will not. */
static bool is_valid_object(cairn_descriptors *model, uint32_t index, cairn_unpack *in, uint64_t *unnamed_left)
{
    fd_object *object = &model->objects[index];

    switch (object->kind) {
    case FD_NAMED:
        return object->path[0] == '/' && object->named.check < FD_CHECKS;
    case FD_PROC:
        return object->proc.process < model->process_count;
    case FD_UNNAMED:
        return take_contents(object, in, unnamed_left);
    case FD_PIPE:
        return object->pipe.capacity <= INT_MAX && object->content.bytes <= object->pipe.capacity;
    case FD_SOCKET:
        return cairn_fd_is_valid_socket(model, index);
    case FD_MASTER:
    case FD_SLAVE:
        return cairn_fd_is_valid_terminal(model, object);
    default:
        return true;
    }
}

cairn_status cairn_descriptors_read(cairn_descriptors **out, const void *section, size_t bytes, uint64_t unnamed_bytes,
                                    size_t process_count, cairn_error *error)
{
    cairn_unpack in = {.data = section, .bytes = bytes};
    uint64_t unnamed_left = unnamed_bytes;
    cairn_descriptors *model = calloc(1, sizeof *model);
    size_t length = 0;

    if (model == NULL) {
        return cairn_fd_no_memory(error);
    }
    model->process_count = process_count;
    const char *host = take_string(&in, sizeof model->host, &length);
    memcpy(model->host, host, length);
    const char *boot = take_string(&in, sizeof model->boot, &length);
    memcpy(model->boot, boot, length);
    const bool allocated = read_objects(model, &in) && read_descriptions(model, &in) && read_slots(model, &in) &&
                           read_watches(model, &in) && read_locks(model, &in);
    for (uint32_t i = 0; i < model->object_count && allocated && !in.bad; i++) {
        in.bad = !is_valid_object(model, i, &in, unnamed_bytes > 0 ? &unnamed_left : NULL);
    }
    if (!allocated || in.bad || cairn_unpack_left(&in) > 0 || unnamed_left > 0) {
        cairn_descriptors_free(model);
        return allocated ? cairn_fail(error, CAIRN_E_CORRUPT, "the image's list of open files is damaged")
                         : cairn_fd_no_memory(error);
    }
    *out = model;
    return CAIRN_OK;
}
