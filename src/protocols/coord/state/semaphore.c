/* Semaphores: a lock with several holders. Each permit that is held is a key of its holder's session, whose modified
 * revision is the token. The place is there while somebody holds one, and knows how many permits there are. */
#include "protocols/coord/state/parts.h"

#include <inttypes.h>
#include <stdio.h>

static cairn_key_entry *permit(const cairn_state_machine *state, const cairn_place *semaphore, uint64_t number)
{
    char key[CAIRN_KEY_MAX + 32];
    int length = snprintf(key, sizeof key, "%s/%" PRIu64, semaphore->name, number);

    return cairn_keys_find(&state->keys, key, (size_t)length);
}

static cairn_key_entry *permit_of(const cairn_state_machine *state, const cairn_place *semaphore, uint64_t session)
{
    for (uint64_t i = 0; semaphore != NULL && i < semaphore->wanted; i++) {
        cairn_key_entry *entry = permit(state, semaphore, i);

        if (entry != NULL && entry->record->lease == session) {
            return entry;
        }
    }
    return NULL;
}

uint64_t cairn_semaphore_held(const cairn_state_machine *state, const cairn_place *semaphore)
{
    uint64_t held = 0;

    for (uint64_t i = 0; i < semaphore->wanted; i++) {
        const cairn_key_entry *entry = permit(state, semaphore, i);

        held += entry != NULL && cairn_leases_session(&state->leases, entry->record->lease) != NULL;
    }
    return held;
}

/* There is one: its key is the first that does not exist. */
static void take(cairn_state_machine *state, cairn_place *semaphore, uint64_t session)
{
    char key[CAIRN_KEY_MAX + 32];
    uint64_t free = 0;

    while (permit(state, semaphore, free) != NULL) {
        free++;
    }
    (void)snprintf(key, sizeof key, "%s/%" PRIu64, semaphore->name, free);
    semaphore->token++;
    cairn_change_put(state, key, NULL, 0, session);
}

void cairn_semaphore_free(cairn_state_machine *state, cairn_key_entry *entry)
{
    char name[CAIRN_KEY_MAX + 32];
    cairn_place *semaphore;

    (void)snprintf(name, sizeof name, "%s", entry->record->key);
    *strrchr(name, '/') = '\0';
    semaphore = cairn_places_find(&state->semaphores, name);
    cairn_change_delete(state, entry);
    semaphore->token--;
    if (semaphore->count > 0 && !state->failed) {
        take(state, semaphore, semaphore->waiters[0].session);
        cairn_wait_complete(state, semaphore, 0, cairn_wait_granted(state->target));
    } else if (semaphore->token == 0) {
        cairn_places_remove(&state->semaphores, semaphore);
    }
}

static cairn_response refuse(cairn_state_machine *state, cairn_status status, const char *text, const char *name)
{
    return cairn_state_refusal(status, cairn_state_say(state, text, name));
}

cairn_response cairn_semaphore_acquire(cairn_state_machine *state, cairn_lease_entry *session,
                                       const cairn_question *command)
{
    cairn_place *semaphore = cairn_places_find(&state->semaphores, command->key);

    if (semaphore == NULL) {
        if (strlen(command->key) + sizeof "/999" > CAIRN_KEY_MAX) {
            return refuse(state, CAIRN_E_INVALID, "%.60s...: the name is too long", command->key);
        }
        semaphore = cairn_places_add(&state->semaphores, command->key);
        if (semaphore == NULL) {
            state->failed = true;
            return cairn_wait_granted(0);
        }
        semaphore->wanted = command->number;
    }
    if (semaphore->wanted != command->number) {
        return cairn_state_refusal(CAIRN_E_MISMATCH,
                                   cairn_state_say(state, "%s has %" PRIu64 " permits, not %" PRIu64, semaphore->name,
                                                   semaphore->wanted, command->number));
    }
    if (permit_of(state, semaphore, session->id) != NULL) {
        return refuse(state, CAIRN_E_STATE, "this session has a permit of %s already", semaphore->name);
    }
    if (cairn_place_of(semaphore, session->id) != SIZE_MAX) {
        return refuse(state, CAIRN_E_STATE, "this session waits for %s already", semaphore->name);
    }
    if (semaphore->token < semaphore->wanted) {
        take(state, semaphore, session->id);
        return cairn_wait_granted(state->target);
    }
    if ((command->flags & CAIRN_REQUEST_TRY) != 0) {
        return refuse(state, CAIRN_E_BUSY, "all permits of %s are held", semaphore->name);
    }
    if (!cairn_place_wait(semaphore, session->id, command->sequence, NULL, 0)) {
        state->failed = true;
    }
    session->waits++;
    return (cairn_response){.status = CAIRN_OK, .text = "", .waiting = true};
}

cairn_response cairn_semaphore_release(cairn_state_machine *state, cairn_lease_entry *session,
                                       const cairn_question *command)
{
    cairn_place *semaphore = cairn_places_find(&state->semaphores, command->key);
    cairn_key_entry *entry = permit_of(state, semaphore, session->id);
    size_t waits = semaphore == NULL ? SIZE_MAX : cairn_place_of(semaphore, session->id);

    if (entry != NULL && (command->number == 0 || command->number == entry->record->modified)) {
        cairn_semaphore_free(state, entry);
        return cairn_wait_granted(0);
    }
    if (command->number == 0 && waits != SIZE_MAX) {
        cairn_wait_complete(state, semaphore, waits,
                            refuse(state, CAIRN_E_TIMEOUT, "%s: gave up waiting", semaphore->name));
        return cairn_wait_granted(0);
    }
    if (command->number == 0) {
        return refuse(state, CAIRN_E_NOT_FOUND, "this session neither holds nor awaits %s", command->key);
    }
    return refuse(state, CAIRN_E_MISMATCH, "this session has no such permit of %s", command->key);
}
