/* Groups in front of the table: see front.h. */
#include "extras/scan/read/front.h"

#include <stdlib.h>

row_front *reader_open_front(void)
{
    row_front *front = calloc(1, sizeof *front);

    if (front != NULL) {
        front->is_used = true;
    }
    return front;
}

void reader_close_front(row_front *front)
{
    if (front != NULL) {
        free(front->group);
        free(front->long_keys);
        free(front);
    }
}

/* Without the memory for them it goes without them. */
static void make_groups(row_front *front)
{
    front->group = aligned_alloc(64, FRONT * sizeof *front->group);
    front->is_used = front->group != NULL;
    for (uint32_t i = 0; i < FRONT && front->is_used; i++) {
        front->group[i].bytes = FRONT_FREE;
    }
}

bool front_is_ready(row_front *front, const front_form *form)
{
    if (front->form != form) {
        front_forget(front);
        front->form = form;
    }
    if (front->is_used && front->group == NULL) {
        make_groups(front);
    }
    return front->is_used;
}

void front_forget(row_front *front)
{
    for (uint32_t i = 0; i < front->count; i++) {
        front->group[front->at[i]].bytes = FRONT_FREE;
    }
    front->count = front->kept = 0;
}

/* ---------------------------------------------------------------- where a group is */

front_group *front_look_on(row_front *front, uint64_t first, uint64_t second, uint32_t bytes)
{
    for (size_t at = cairn_groups_slot(first, second, 64 - FRONT_BITS);; at = (at + 1) % FRONT) {
        front_group *group = &front->group[at];

        if (group->bytes == FRONT_FREE) {
            if (front->count == FRONT / 2) {
                return NULL;
            }
            front->at[front->count++] = (uint16_t)at;
            group->first = first;
            group->second = second;
            group->bytes = bytes;
            group->index = 0;
            front->form->clear(group);
        }
        if (group->first == first && group->second == second && group->bytes == bytes) {
            return group;
        }
    }
}

static char *long_key_of(const row_front *front, const front_group *group)
{
    return front->long_keys + (size_t)(group - front->group) * KEY_MOST;
}

front_group *front_find_long(row_front *front, const char *key, uint32_t bytes)
{
    const uint32_t before = front->count;

    /* A text may be short, and have something behind its end. */
    if (bytes <= KEY_BYTES || bytes >= KEY_MOST) {
        return NULL;
    }
    if (front->long_keys == NULL) {
        front->long_keys = malloc((size_t)FRONT * KEY_MOST + CAIRN_CSV_SLACK);
    }
    if (front->long_keys == NULL) {
        return NULL;
    }
    const cairn_entry_key hash = cairn_groups_long_key(key, bytes);
    front_group *group = front_look_on(front, hash.first, hash.last, bytes);
    if (group != NULL && front->count > before) {
        memcpy(long_key_of(front, group), key, bytes);
        memset(long_key_of(front, group) + bytes, 0, KEY_MOST - bytes);
    }
    /* Another key may have the same hash. */
    return group == NULL || memcmp(long_key_of(front, group), key, bytes) != 0 ? NULL : group;
}

/* ---------------------------------------------------------------- odd numbers */

uint32_t front_put_odd_aside(row_work *work, row_selection *some)
{
    uint32_t odd = 0, left = 0;

    for (uint32_t i = 0; i < some->count; i++) {
        odd += work->odd[i] != 0;
    }
    if (odd > some->count / 4) {
        return UINT32_MAX;
    }
    odd = 0;
    for (uint32_t i = 0; i < some->count; i++) {
        uint16_t row = (uint16_t)row_at(some->chosen, i);

        if (work->odd[i]) {
            work->aside[odd++] = row;
            continue;
        }
        work->chosen[left] = row;
        work->value[left] = work->value[i];
        work->real[left++] = work->real[i];
    }
    some->chosen = work->chosen;
    some->count = left;
    return odd;
}

/* ---------------------------------------------------------------- the table */

cairn_group *front_in_table(cairn_reader *reader, cairn_groups *groups, const front_group *group)
{
    char words[KEY_BYTES + CAIRN_CSV_SLACK] = "";

    if (group->bytes > KEY_BYTES) {
        return reader->front->form->find(reader, groups, long_key_of(reader->front, group), group->bytes);
    }
    memcpy(words, &group->first, sizeof group->first);
    memcpy(words + sizeof group->first, &group->second, sizeof group->second);
    return reader->front->form->find(reader, groups, words, group->bytes);
}

cairn_status front_empty(cairn_reader *reader, cairn_groups *groups)
{
    row_front *front = reader->front;

    if (!front->is_used || front->form == NULL) {
        return CAIRN_OK;
    }
    for (uint32_t i = 0; i < front->count; i++) {
        front_group *from = &front->group[front->at[i]];

        from->index = 0; /* the next table is another one */
        if (front->form->rows(from) > 0) {
            cairn_group *to = front_in_table(reader, groups, from);

            if (to == NULL) {
                return CAIRN_E_NOMEM;
            }
            front->form->add(reader, to, from);
            front->form->clear(from);
        }
    }
    front->is_used = front->count < FRONT / 2 || (front->form->stays && front->kept > 0);
    if (front->form->stays && front->count > FRONT / 4) {
        front_forget(front);
    }
    front->kept = front->count;
    return CAIRN_OK;
}
