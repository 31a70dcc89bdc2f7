/* Where sessions wait: who holds, who waits, and in which order. */
#include "protocols/coord/state/parts.h"

#include "foundation/base/array.h"

#include <stdio.h>

static size_t place_of(const cairn_places *places, const char *name)
{
    size_t low = 0, high = places->count;

    while (low < high) {
        size_t middle = (low + high) / 2;

        if (strcmp(places->places[middle]->name, name) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

cairn_place *cairn_places_find(const cairn_places *places, const char *name)
{
    size_t at = place_of(places, name);

    return at < places->count && strcmp(places->places[at]->name, name) == 0 ? places->places[at] : NULL;
}

static void free_place(cairn_place *place)
{
    for (size_t i = 0; place != NULL && i < place->count; i++) {
        free(place->waiters[i].value);
    }
    if (place != NULL) {
        free(place->waiters);
        free(place->name);
    }
    free(place);
}

cairn_place *cairn_places_add(cairn_places *places, const char *name)
{
    cairn_place *place =
        CAIRN_RESERVE(places->places, places->room, places->count + 1) ? calloc(1, sizeof *place) : NULL;
    size_t at = place_of(places, name);

    if (place == NULL || (place->name = strdup(name)) == NULL) {
        free(place);
        return NULL;
    }
    memmove(&places->places[at + 1], &places->places[at], (places->count - at) * sizeof(cairn_place *));
    places->places[at] = place;
    places->count++;
    return place;
}

void cairn_places_remove(cairn_places *places, cairn_place *place)
{
    size_t at = place_of(places, place->name);

    places->count--;
    memmove(&places->places[at], &places->places[at + 1], (places->count - at) * sizeof(cairn_place *));
    free_place(place);
}

void cairn_places_free(cairn_places *places)
{
    for (size_t i = 0; i < places->count; i++) {
        free_place(places->places[i]);
    }
    free(places->places);
    *places = (cairn_places){0};
}

bool cairn_place_wait(cairn_place *place, uint64_t session, uint64_t sequence, const void *value, size_t bytes)
{
    void *copy = NULL;

    if (!CAIRN_RESERVE(place->waiters, place->room, place->count + 1)) {
        return false;
    }
    if (bytes > 0) {
        copy = malloc(bytes);
        if (copy == NULL) {
            return false;
        }
        memcpy(copy, value, bytes);
    }
    place->waiters[place->count++] = (cairn_waiter){session, sequence, copy, bytes};
    return true;
}

void cairn_place_leave(cairn_place *place, size_t index)
{
    free(place->waiters[index].value);
    place->count--;
    memmove(&place->waiters[index], &place->waiters[index + 1], (place->count - index) * sizeof *place->waiters);
}

size_t cairn_place_of(const cairn_place *place, uint64_t session)
{
    for (size_t i = 0; i < place->count; i++) {
        if (place->waiters[i].session == session) {
            return i;
        }
    }
    return SIZE_MAX;
}

int cairn_condition_begin(char *name, size_t bytes, const char *lock)
{
    return snprintf(name, bytes, "%zu %s ", strlen(lock), lock);
}

cairn_place *cairn_condition_of(const cairn_state_machine *state, const char *lock, uint64_t session)
{
    char name[CAIRN_CONDITION_BYTES];
    size_t length = (size_t)cairn_condition_begin(name, sizeof name, lock);

    for (size_t i = 0; i < state->conditions.count; i++) {
        cairn_place *condition = state->conditions.places[i];

        if (strncmp(condition->name, name, length) == 0 && cairn_place_of(condition, session) != SIZE_MAX) {
            return condition;
        }
    }
    return NULL;
}
