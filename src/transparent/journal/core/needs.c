#include "transparent/journal/core/needs.h"

#include <string.h>

static bool contains(const jn_need *outer, const jn_need *inner)
{
    return outer->first <= inner->first && inner->first + inner->count <= outer->first + outer->count;
}

static void need_cell(jn_needs *needs, uint64_t key, bool is_exclusive)
{
    const jn_need need = {(uint32_t)(key % JN_CELLS), 1, is_exclusive};

    for (size_t i = 0; i < needs->count; i++) {
        if (contains(&needs->items[i], &need)) {
            needs->items[i].is_exclusive |= is_exclusive;
            return;
        }
    }
    needs->items[needs->count++] = need;
}

void jn_need_all(jn_needs *needs, bool is_exclusive)
{
    for (size_t i = 0; i < needs->count; i++) {
        is_exclusive |= needs->items[i].is_exclusive;
    }
    *needs = (jn_needs){.items[0] = {0, JN_CELLS, is_exclusive}, .count = 1};
}

void jn_need_name(jn_needs *needs, const jn_files *files, uint64_t host, const jn_spot *spot, jn_effect effect)
{
    const size_t directory_bytes = (size_t)(jn_base(spot->path) - spot->path) - 1;

    need_cell(needs, host ^ files->digest(spot->path, strlen(spot->path)), effect != JN_EFFECT_NONE);
    /* Only an empty directory can be removed, so those further up are safe. */
    need_cell(needs, host ^ files->digest(spot->path, directory_bytes), false);
    if (effect != JN_EFFECT_REPLACES) {
        return;
    }
    if (S_ISLNK(spot->state.mode)) { /* any path may lead through it */
        jn_need_all(needs, true);
    } else if (S_ISREG(spot->state.mode) && spot->state.links > 1) { /* one removal must know that it is the last */
        need_cell(needs, host ^ spot->state.inode, true);
    }
}

bool jn_needs_conflict(const jn_needs *a, const jn_needs *b)
{
    for (const jn_need *x = a->items; x < a->items + a->count; x++) {
        for (const jn_need *y = b->items; y < b->items + b->count; y++) {
            const bool overlap = contains(x, y) || contains(y, x);

            if (overlap && (x->is_exclusive || y->is_exclusive)) {
                return true;
            }
        }
    }
    return false;
}

bool jn_needs_cover(const jn_needs *held, const jn_needs *wanted)
{
    size_t covered = 0;

    for (const jn_need *x = wanted->items; x < wanted->items + wanted->count; x++) {
        for (const jn_need *y = held->items; y < held->items + held->count; y++) {
            covered += contains(y, x) && (y->is_exclusive || !x->is_exclusive);
        }
    }
    return covered == wanted->count;
}

bool jn_has_effect(jn_effect effect, const jn_state *before, const jn_state *now)
{
    if (effect == JN_EFFECT_EMPTIES) {
        return now->size < before->size;
    }
    if (before->mode == 0 || now->mode == 0) {
        return before->mode != now->mode;
    }
    return before->inode != now->inode;
}
