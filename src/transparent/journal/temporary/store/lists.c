/* The stored form of a list (store.h). It consists of these fields, in this order:
 *
 *   u32    the version
 *   u64    0, or for a sum of lists the number of the last one in it (scratch/log.c)
 *   items  each as the twelve u64 of jn_scratch_item, its path, and a text (attributes.c)
 *   u64    the digest of all that precedes it
 *
 * A list is always written and read as a whole. A wrong digest makes all of it count as damaged. */
#include "foundation/base/array.h"
#include "foundation/base/checksum.h"
#include "foundation/base/format.h"
#include "foundation/os/file.h"
#include "transparent/journal/temporary/store/store.h"

#define VERSION 1

void jn_list_encode(cairn_pack *pack, uint64_t folded, const jn_scratch_items *set)
{
    cairn_pack_u32(pack, VERSION);
    cairn_pack_u64(pack, folded);
    for (const jn_scratch_item *item = set->items; item < set->items + set->count; item++) {
        /* The mode 0 is a removal, which a sum does not need, since no list precedes it. */
        if (item->mode != 0 || folded == 0) {
            for (size_t i = 0; i < CAIRN_COUNT_OF(item->words); i++) {
                cairn_pack_u64(pack, item->words[i]);
            }
            cairn_pack_text(pack, item->path, strlen(item->path) + 1);
            cairn_pack_text(pack, jn_item_target(item), strlen(jn_item_target(item)) + 1);
        }
    }
    cairn_pack_u64(pack, cairn_digest_of(pack->data, pack->bytes).low);
}

/* Marks the input as bad, and returns "", unless the text ends with a NUL. */
static const char *take_string(cairn_unpack *in)
{
    size_t bytes = 0;
    const char *text = (const char *)cairn_unpack_text(in, &bytes);

    in->bad = in->bad || bytes == 0 || text[bytes - 1] != '\0';
    return in->bad ? "" : text;
}

cairn_status jn_list_read(const cairn_journal *journal, const char *path, jn_scratch_items *set, cairn_error *error)
{
    char present[CAIRN_PATH_BYTES];
    char *data = NULL;
    size_t bytes = 0;
    cairn_status status = cairn_file_read(path, SIZE_MAX, &data, &bytes, error);

    if (status != CAIRN_OK) {
        return status;
    }
    cairn_unpack in = {.data = (uint8_t *)data, .bytes = bytes - jn_min(bytes, sizeof(uint64_t))};
    cairn_unpack seal = {.data = in.data, .bytes = bytes, .at = in.bytes};

    in.bad = cairn_unpack_u64(&seal) != cairn_digest_of(data, in.bytes).low;
    status = cairn_format_check(path, cairn_unpack_u32(&in), VERSION, error);
    (void)cairn_unpack_u64(&in);
    while (status == CAIRN_OK && cairn_unpack_left(&in) > 0) {
        jn_scratch_item item = {0};

        for (size_t i = 0; i < CAIRN_COUNT_OF(item.words); i++) {
            item.words[i] = cairn_unpack_u64(&in);
        }
        const char *stored = take_string(&in);
        const char *name = journal != NULL ? cairn_journal_present_path(journal, stored, present) : stored;
        const char *target = take_string(&in);

        in.bad = in.bad || name[0] != '/';
        status = in.bad || jn_items_put(set, &item, name, target) ? CAIRN_OK : jn_scratch_no_memory(error);
    }
    free(data);
    return in.bad ? cairn_fail(error, CAIRN_E_CORRUPT, "%s, a list of temporary files, is damaged", path) : status;
}
