/* Two tables of groups hold the same. */
#ifndef CAIRN_TESTS_SUPPORT_GROUPS_H
#define CAIRN_TESTS_SUPPORT_GROUPS_H

#include "extras/scan/aggregate/groups.h"

#include <stdlib.h>
#include <string.h>

/* Also the rest is the same: what was counted, and what was noted, and where. */
static inline bool same_counts(const cairn_groups *a, const cairn_groups *b)
{
    return a->rows == b->rows && a->selected == b->selected && memcmp(a->missing, b->missing, sizeof a->missing) == 0 &&
           memcmp(a->bad, b->bad, sizeof a->bad) == 0 && memcmp(a->bad_where, b->bad_where, sizeof a->bad_where) == 0 &&
           memcmp(&a->few, &b->few, sizeof a->few) == 0 && memcmp(&a->many, &b->many, sizeof a->many) == 0 &&
           a->unclosed.count == b->unclosed.count;
}

/* Every group of the one is compared with the other's as the bytes that it packs to. b may get groups that it has not. */
static inline bool same_groups(const cairn_groups *a, cairn_groups *b)
{
    bool same = a->count == b->count;

    for (uint32_t i = 0; i < a->count && same; i++) {
        const cairn_group *one = cairn_groups_at(a, i);
        const cairn_group *other = cairn_groups_find(b, a->keys + one->key.at, one->key.bytes);
        cairn_pack left = {0}, right = {0};

        cairn_groups_pack_one(a, one, &left);
        cairn_groups_pack_one(b, other, &right);
        same = left.bytes == right.bytes && memcmp(left.data, right.data, left.bytes) == 0;
        free(left.data);
        free(right.data);
    }
    return same;
}

#endif
