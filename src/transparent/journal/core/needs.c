/* Derives from a call which locks it needs (needs.h), and compares the needs of two calls. The
 * journal looks at a name, records what it holds, and only then lets the call run. If another
 * thread or rank changed the name in between, the record would be false. Likewise a rank must not
 * save a file's old bytes while another truncates it. So calls whose needs conflict take turns.
 *
 * The locks are a fixed table of *cells*, and the digest of a name chooses its cell. A file has
 * JN_FILE_CELLS aligned cells. A rank that saves bytes from it needs one (JN_READING_SAVES), and a
 * call that may cut bytes off, or removes or marks the file, needs all (JN_READING_CUTS). So a need
 * is one cell, those of a file, or the whole table. Two needs are thus either apart, or one
 * contains the other.
 *
 * A cell also passes the Lamport clock of its last change on to later calls. A call reads the
 * clocks of the *groups* of neighbouring cells in `groups`. A change that calls on other names may
 * depend on, such as a removal that frees an inode, `is_far_reaching`: all calls read its clock.
 * The driver (turns.c, store/cells.c) does the waiting, and keeps the clocks. */
#include "transparent/journal/core/needs.h"

#include "foundation/base/invariant.h"

#include <string.h>

_Static_assert(JN_GROUPS == 32 && JN_CELLS / JN_GROUPS % JN_FILE_CELLS == 0, "a group has a bit, and whole files");

static bool contains(const jn_need *outer, const jn_need *inner)
{
    return outer->first <= inner->first && inner->first + inner->count <= outer->first + outer->count;
}

/* Adds a need. Where one contains another, the larger remains, and is exclusive if either was. */
static void add(jn_needs *needs, jn_need need)
{
    size_t left = 0;

    for (size_t i = 0; i < needs->count; i++) {
        const jn_need other = needs->items[i];

        if (contains(&other, &need)) {
            need = (jn_need){other.first, other.count, other.is_exclusive || need.is_exclusive};
        } else if (contains(&need, &other)) {
            need.is_exclusive |= other.is_exclusive;
        } else {
            needs->items[left++] = other;
        }
    }
    CAIRN_ASSERT(left < (size_t)JN_NEEDS_MAX);
    needs->items[left] = need;
    needs->count = left + 1;
}

/* Needs `count` cells from the one that the key chooses. They must lie within one group. */
static void need_cells(jn_needs *needs, uint64_t key, uint32_t count, bool is_exclusive)
{
    const uint32_t first = (uint32_t)(key % JN_CELLS);

    add(needs, (jn_need){first, count, is_exclusive});
    needs->groups |= UINT32_C(1) << jn_group_of(first);
}

void jn_need_all(jn_needs *needs, bool is_exclusive)
{
    add(needs, (jn_need){0, JN_CELLS, is_exclusive});
    if (is_exclusive) {
        needs->groups = UINT32_MAX;
        needs->is_far_reaching = true;
    }
}

/* A truncation counts even if the file is empty now, since another rank may write it next. */
jn_reading jn_reading_by_name(const jn_state *state, jn_effect effect)
{
    if (!S_ISREG(state->mode) || effect == JN_EFFECT_NONE) {
        return JN_READING_NONE;
    }
    return JN_READING_CUTS;
}

/* A write needs no turn unless the recorder is going to read the old size or old bytes, and another
 * rank may change those. */
jn_reading jn_reading_by_change(jn_recorder *recorder, const jn_state *state, const jn_entry *change)
{
    const jn_known *known = jn_know(recorder, NULL, state, (jn_id){0}, 0);
    const jn_reading reading = (change->flags & (JN_RESIZE | JN_ANY_SIZE)) != 0 ? JN_READING_CUTS : JN_READING_SAVES;

    if (recorder->is_only_rank || (known != NULL && known->is_born)) {
        return JN_READING_NONE;
    }
    if (known == NULL || !known->is_touched) {
        return reading;
    }
    const uint64_t from = jn_min((change->flags & JN_APPEND) != 0 ? state->size : change->offset, known->old_size);
    /* The recorder lengthens a write by the unfinished ones that may share its position. */
    const uint64_t length = jn_min(change->length, JN_END) + (known->unfinished > 0 ? known->unfinished_bytes : 0);
    const jn_range old = {from, from + jn_min(length, known->old_size - from)};

    if (reading == JN_READING_CUTS) {
        return old.from < old.to ? reading : JN_READING_NONE;
    }
    return jn_ranges_gap(&known->saved, old, &(jn_range){0}) ? reading : JN_READING_NONE;
}

void jn_need_file(jn_needs *needs, uint64_t key, uint32_t rank, jn_reading reading)
{
    const uint32_t mixed = (uint32_t)((key * UINT64_C(0x9e3779b97f4a7c15)) >> 32);
    const uint32_t first = mixed % (JN_CELLS / JN_FILE_CELLS) * JN_FILE_CELLS;

    if (reading == JN_READING_CUTS) {
        need_cells(needs, first, JN_FILE_CELLS, true);
    } else if (reading == JN_READING_SAVES) {
        need_cells(needs, first + (rank % JN_FILE_CELLS), 1, true);
    }
}

/* A call needs its name, exclusively if it changes anything there, and shares its directory. */
void jn_need_name(jn_needs *needs, const jn_files *files, uint64_t host, const jn_spot *spot, jn_effect effect)
{
    const size_t directory_bytes = (size_t)(jn_base(spot->path) - spot->path) - 1;

    need_cells(needs, host ^ files->digest(spot->path, strlen(spot->path)), 1, effect != JN_EFFECT_NONE);
    /* Only an empty directory can be removed, so those further up are safe. */
    add(needs, (jn_need){(uint32_t)((host ^ files->digest(spot->path, directory_bytes)) % JN_CELLS), 1, false});
    if (effect != JN_EFFECT_NONE && spot->state.mode != 0) {
        needs->is_far_reaching |= effect == JN_EFFECT_REPLACES || !S_ISREG(spot->state.mode);
    }
    /* Any path may lead through a symbolic link. */
    if (effect == JN_EFFECT_REPLACES && S_ISLNK(spot->state.mode)) {
        jn_need_all(needs, true);
    }
}

/* Calls on other names may depend on any new node but a regular file. */
void jn_need_creation(jn_needs *needs, uint32_t type)
{
    needs->is_far_reaching |= type != S_IFREG;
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

/* Whether a turn that was given for `held` also serves a call that needs `wanted`. */
bool jn_needs_cover(const jn_needs *held, const jn_needs *wanted)
{
    size_t covered = 0;

    for (const jn_need *x = wanted->items; x < wanted->items + wanted->count; x++) {
        for (const jn_need *y = held->items; y < held->items + held->count; y++) {
            covered += contains(y, x) && (y->is_exclusive || !x->is_exclusive);
        }
    }
    const bool has_groups = (wanted->groups & ~held->groups) == 0;

    return covered == wanted->count && has_groups && (held->is_far_reaching || !wanted->is_far_reaching);
}

/* Whether two looks at a name show that the call has been made. */
bool jn_has_effect(jn_effect effect, const jn_state *before, const jn_state *now)
{
    if (effect == JN_EFFECT_MARKS) {
        return now->mode != before->mode;
    }
    if (effect == JN_EFFECT_RESIZES) {
        return now->size < before->size; /* a write could have made it longer */
    }
    if (before->mode == 0 || now->mode == 0) {
        return before->mode != now->mode;
    }
    return before->inode != now->inode;
}
