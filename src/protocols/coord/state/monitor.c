/* Monitors, as Lampson and Redell have them in Mesa (1980): who holds a lock may give it back and wait for a condition;
 * who is notified of that waits for the lock again, behind those who do so already.
 */
#include "protocols/coord/state/parts.h"

#include <inttypes.h>
#include <stdio.h>

/* false: it is too long. */
static bool name_of(char name[CAIRN_CONDITION_BYTES], const cairn_question *command)
{
    int length = cairn_condition_begin(name, CAIRN_CONDITION_BYTES, command->key);

    length += snprintf(name + length, CAIRN_CONDITION_BYTES - (size_t)length, "%.*s", (int)command->bytes,
                       (const char *)command->value);
    return length <= CAIRN_KEY_MAX;
}

/* The lock, if this session holds it; else *refusal. */
static cairn_place *held_lock(cairn_state_machine *state, const cairn_lease_entry *session, const char *key,
                              cairn_response *refusal)
{
    cairn_place *lock = cairn_places_find(&state->locks, key);

    if (lock != NULL && lock->holder == session->id) {
        return lock;
    }
    *refusal = cairn_state_refusal(CAIRN_E_MISMATCH, cairn_state_say(state, "this session does not hold %s", key));
    return NULL;
}

cairn_response cairn_monitor_await(cairn_state_machine *state, cairn_lease_entry *session,
                                   const cairn_question *command)
{
    cairn_response response = {.status = CAIRN_OK, .text = "", .waiting = true};
    cairn_place *lock = held_lock(state, session, command->key, &response);
    char name[CAIRN_CONDITION_BYTES];
    cairn_place *condition;

    if (lock == NULL) {
        return response;
    }
    if (command->number != lock->token) {
        return cairn_state_refusal(CAIRN_E_MISMATCH,
                                   cairn_state_say(state, "%s is held with token %" PRIu64, lock->name, lock->token));
    }
    if (!name_of(name, command)) {
        return cairn_state_refusal(CAIRN_E_INVALID, "the names of lock and condition are too long");
    }
    condition = cairn_places_find(&state->conditions, name);
    condition = condition == NULL ? cairn_places_add(&state->conditions, name) : condition;
    if (condition == NULL || !cairn_place_wait(condition, session->id, command->sequence, NULL, 0)) {
        state->failed = true;
        return response;
    }
    session->waits++;
    cairn_wait_release(state, lock);
    return response;
}

cairn_response cairn_monitor_notify(cairn_state_machine *state, const cairn_lease_entry *session,
                                    const cairn_question *command)
{
    cairn_response response;
    cairn_place *lock = held_lock(state, session, command->key, &response);
    char name[CAIRN_CONDITION_BYTES];
    cairn_place *condition =
        lock != NULL && name_of(name, command) ? cairn_places_find(&state->conditions, name) : NULL;
    uint64_t woken = 0;

    if (lock == NULL) {
        return response;
    }
    while (condition != NULL && condition->count > 0 && (command->number == 0 || woken < command->number)) {
        const cairn_waiter *first = &condition->waiters[0];

        if (!cairn_place_wait(lock, first->session, first->sequence, NULL, 0)) {
            state->failed = true;
            break;
        }
        cairn_place_leave(condition, 0);
        woken++;
    }
    if (condition != NULL && condition->count == 0) {
        cairn_places_remove(&state->conditions, condition);
    }
    return cairn_wait_granted(woken);
}
