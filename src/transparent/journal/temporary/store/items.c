/* Sets of items, as which lists are held in memory (store.h). A set is an array with a hash table
 * of its paths. An item replaces an earlier one with the same path, so reading several lists into
 * one set, the oldest first, gives their sum.
 *
 * An item owns one allocation, with its path, a NUL, and a link's target or the attributes. */
#include "foundation/base/array.h"
#include "foundation/base/checksum.h"
#include "foundation/base/fail.h"
#include "transparent/journal/state.h"

#include <unistd.h>

cairn_status jn_scratch_no_memory(cairn_error *error)
{
    return cairn_fail(error, CAIRN_E_NOMEM, "no memory for the list of temporary files");
}

/* Enters the item at this index into the hash table. */
static bool enter(jn_scratch_items *set, size_t index)
{
    const cairn_digest digest = cairn_digest_of(set->items[index].path, strlen(set->items[index].path));

    return jn_table_set(&set->by_path, digest.high, digest.low, (uint32_t)index + 1);
}

const jn_scratch_item *jn_items_find(const jn_scratch_items *set, const char *path, size_t length)
{
    const cairn_digest digest = cairn_digest_of(path, length);
    const uint32_t at = jn_table_get(&set->by_path, digest.high, digest.low);

    return at != 0 ? &set->items[at - 1] : NULL;
}

bool jn_items_put(jn_scratch_items *set, const jn_scratch_item *item, const char *path, const char *target)
{
    const size_t length = strlen(path);
    const jn_scratch_item *old = jn_items_find(set, path, length);
    const size_t index = old != NULL ? (size_t)(old - set->items) : set->count;
    jn_scratch_item copy = *item;

    copy.path = malloc(length + strlen(target) + 2);
    if (copy.path == NULL || !CAIRN_RESERVE(set->items, set->capacity, index + 1) || set->items == NULL) {
        free(copy.path);
        return false;
    }
    memcpy(copy.path, path, length + 1);
    memcpy(copy.path + length + 1, target, strlen(target) + 1);
    if (index < set->count) {
        free(set->items[index].path);
    } else {
        set->count++;
    }
    set->items[index] = copy;
    return enter(set, index);
}

static int by_path(const void *left, const void *right)
{
    return strcmp(((const jn_scratch_item *)left)->path, ((const jn_scratch_item *)right)->path);
}

bool jn_items_sort(jn_scratch_items *set)
{
    bool ok = true;

    if (set->count > 0) {
        qsort(set->items, set->count, sizeof *set->items, by_path);
    }
    for (size_t i = 0; ok && i < set->count; i++) {
        ok = enter(set, i);
    }
    return ok;
}

void jn_items_free(jn_scratch_items *set)
{
    for (size_t i = 0; i < set->count; i++) {
        free(set->items[i].path);
    }
    free(set->items);
    free(set->by_path.cells);
    *set = (jn_scratch_items){0};
}

const char *jn_item_target(const jn_scratch_item *item)
{
    return item->path + strlen(item->path) + 1;
}

bool jn_item_is_alike(const jn_scratch_item *item, const struct statx *about)
{
    char target[CAIRN_PATH_BYTES] = "";

    if (S_ISDIR(item->mode)) {
        return jn_is_usable_directory((uint32_t)item->mode, about);
    }
    if ((about->stx_mode & S_IFMT) != (item->mode & S_IFMT) || about->stx_uid != geteuid()) {
        return false;
    }
    if (S_ISLNK(about->stx_mode)) {
        return readlink(item->path, target, sizeof target - 1) > 0 && strcmp(target, jn_item_target(item)) == 0;
    }
    return !S_ISREG(about->stx_mode) ||
           (about->stx_size == item->size && cairn_fs_is_same_time(JN_NS(about->stx_mtime), item->mtime));
}
