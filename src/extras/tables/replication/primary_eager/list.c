/* The list of records of primary_eager: a ring that grows. */
#include "extras/tables/replication/primary_eager/primary_eager.h"

#include <stdlib.h>

enum { ROOM_FIRST = 16 };

pe_record *pe_at(const pe_list *list, uint64_t number)
{
    return &list->ring[number & (list->room - 1)];
}

pe_reign pe_reign_at(const pe_list *list, uint64_t number)
{
    return number < list->first ? list->before : pe_at(list, number)->reign;
}

bool pe_same(pe_reign a, pe_reign b)
{
    return a.epoch == b.epoch && a.start == b.start;
}

static bool grow(pe_list *list)
{
    size_t room = list->room == 0 ? ROOM_FIRST : list->room * 2;
    pe_record *ring = malloc(room * sizeof *ring);

    if (ring == NULL) {
        return false;
    }
    for (uint64_t i = list->first; i <= list->last; i++) {
        ring[i & (room - 1)] = *pe_at(list, i);
    }
    free(list->ring);
    list->ring = ring;
    list->room = room;
    return true;
}

bool pe_append(pe_list *list, const pe_record *record)
{
    if (record->data == NULL || (list->last + 1 - list->first == list->room && !grow(list))) {
        free(record->data);
        return false;
    }
    list->last++;
    *pe_at(list, list->last) = *record;
    list->bytes += record->bytes;
    return true;
}

static void drop(pe_list *list, uint64_t number)
{
    list->bytes -= pe_at(list, number)->bytes;
    free(pe_at(list, number)->data);
}

void pe_cut(pe_list *list, uint64_t number)
{
    while (list->last >= number && list->last >= list->first) {
        drop(list, list->last--);
    }
}

void pe_trim(pe_list *list, uint64_t number)
{
    while (list->first < number && list->first <= list->last) {
        list->before = pe_at(list, list->first)->reign;
        drop(list, list->first++);
    }
}

void pe_list_free(pe_list *list)
{
    pe_cut(list, 0);
    free(list->ring);
    *list = (pe_list){.first = 1};
}
