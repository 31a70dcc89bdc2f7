/* Which older files a new part file links. The blocks of all others are written again. The rules
 * are in docs/internals/parts.md. */
#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "protocols/snapshot/part/draft.h"

#include <errno.h>
#include <unistd.h>

#define LIVE_SHARE_MIN 0.125

typedef struct candidate {
    cairn_index_older file;
    uint64_t live_bytes;
    const char *base;
    bool is_base; /* else it is linked beside the base */
} candidate;

typedef struct candidate_list {
    candidate *items;
    size_t count, capacity;
} candidate_list;

static bool is_same_file(const cairn_index_older *a, const cairn_index_older *b)
{
    return a->seal.bytes == b->seal.bytes && cairn_digest_equal(a->seal.digest, b->seal.digest);
}

uint8_t cairn_older_number(const cairn_index *index, const cairn_index_older *file)
{
    for (size_t i = 0; i < index->head.older_count; i++) {
        if (is_same_file(&index->older[i], file)) {
            return (uint8_t)(i + 1);
        }
    }
    return 0;
}

static bool add_candidate(candidate_list *list, const cairn_described *part, uint32_t which)
{
    const cairn_draft_older *older = &part->older[which];

    for (size_t i = 0; i < list->count; i++) {
        candidate *known = &list->items[i];

        if (is_same_file(&known->file, &older->file)) {
            known->live_bytes += older->live_bytes;
            known->file.age = older->file.age > known->file.age ? older->file.age : known->file.age;
            return true;
        }
    }
    if (!CAIRN_RESERVE(list->items, list->capacity, list->count + 1)) {
        return false;
    }
    list->items[list->count++] =
        (candidate){older->file, older->live_bytes, part->base, which + 1 == part->head.older_count};
    return true;
}

static double live_share(const candidate *one)
{
    return (double)one->live_bytes / (double)(one->file.written_bytes + 1);
}

static int by_falling_share(const void *left, const void *right)
{
    const double a = live_share(left);
    const double b = live_share(right);

    return (a < b) - (a > b);
}

/* Another file of the same snapshot may have made the link already. */
static cairn_status link_file(const candidate *one, const char *beside, cairn_error *error)
{
    char buffer[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    const char *source = one->is_base ? one->base : cairn_older_path(buffer, one->base, &one->file);
    const cairn_status status = cairn_older_open(NULL, source, &one->file, error);

    if (status != CAIRN_OK) {
        return status;
    }
    if (link(source, cairn_older_path(path, beside, &one->file)) == 0) {
        return CAIRN_OK;
    }
    return errno == EEXIST ? cairn_older_open(NULL, path, &one->file, error)
                           : cairn_fail_errno(error, errno, source, "create a hard link to it");
}

cairn_status cairn_older_link(cairn_index *index, const cairn_described *parts, size_t count, cairn_error *warning)
{
    candidate_list list = {0};
    uint64_t dead_allowed = 0;

    for (size_t i = 0; i < count; i++) {
        dead_allowed += parts[i].head.state_bytes;
        for (uint32_t j = 0; j < parts[i].head.older_count; j++) {
            if (parts[i].older[j].live_bytes > 0 && !add_candidate(&list, &parts[i], j)) {
                free(list.items);
                return CAIRN_E_NOMEM;
            }
        }
    }
    if (list.count > 1) {
        qsort(list.items, list.count, sizeof *list.items, by_falling_share);
    }
    for (size_t i = 0; i < list.count && index->head.older_count < CAIRN_OLDER_MAX; i++) {
        const candidate *one = &list.items[i];
        const uint64_t dead = one->file.written_bytes > one->live_bytes ? one->file.written_bytes - one->live_bytes : 0;

        if (one->file.age <= CAIRN_OLDER_MAX && live_share(one) >= LIVE_SHARE_MIN && dead <= dead_allowed &&
            link_file(one, index->path, warning) == CAIRN_OK) {
            index->older[index->head.older_count++] = one->file;
            dead_allowed -= dead;
        }
    }
    free(list.items);
    return CAIRN_OK;
}
