/* What a command changes: keys, with their leases and their history. */
#include "protocols/coord/state/parts.h"

static void note(cairn_state_machine *state, cairn_record *record)
{
    state->changed = true;
    cairn_history_add(&state->history, record);
}

void cairn_change_put(cairn_state_machine *state, const char *key, const void *value, size_t bytes, uint64_t lease)
{
    size_t length = strlen(key);
    cairn_key_entry *entry = cairn_keys_find(&state->keys, key, length);
    cairn_record *record = cairn_record_new(key, length, value, bytes);

    if (record == NULL) {
        state->failed = true;
        return;
    }
    record->created = entry == NULL ? state->target : entry->record->created;
    record->version = entry == NULL ? 1 : entry->record->version + 1;
    record->modified = state->target;
    record->lease = lease;
    note(state, record);
    uint64_t old_lease = entry == NULL ? 0 : entry->record->lease;
    if (old_lease != lease && old_lease != 0) {
        cairn_lease_detach(cairn_leases_find(&state->leases, old_lease), entry);
    }
    if (entry != NULL) {
        cairn_record_drop(entry->record);
        entry->record = record;
    } else {
        entry = cairn_keys_add(&state->keys, record);
    }
    if (entry == NULL) {
        state->failed = true;
    } else if (old_lease != lease && lease != 0) {
        cairn_lease_attach(cairn_leases_find(&state->leases, lease), entry);
    }
}

void cairn_change_delete(cairn_state_machine *state, cairn_key_entry *entry)
{
    cairn_record *record = cairn_record_new(entry->record->key, entry->record->length, NULL, 0);

    if (record == NULL) {
        state->failed = true;
        return;
    }
    record->deleted = true;
    record->modified = state->target;
    note(state, record);
    cairn_record_drop(record);
    if (entry->record->lease != 0) {
        cairn_lease_detach(cairn_leases_find(&state->leases, entry->record->lease), entry);
    }
    cairn_keys_remove(&state->keys, entry);
}
