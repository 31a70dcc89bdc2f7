/* A bug for txn_bank.sh, linked into the cairn command: its transactions take no locks. */
#include "extras/tables/replication/txn/participant.h"

#include <string.h>

/* The linker's --wrap asks for these symbols. */
__typeof__(cm_participant_writes) with_locks __asm__("__real_cm_participant_writes");
__typeof__(cm_participant_writes) without_locks __asm__("__wrap_cm_participant_writes");

static bool is_of_lock(const tb_write *write)
{
    return write->key_bytes >= sizeof CM_LOCKS && memcmp(write->key, CM_LOCKS, sizeof CM_LOCKS - 1) == 0;
}

uint32_t without_locks(cm_change change, const char *name, tb_version version, const cm_record *record,
                       const cairn_pack *packed, tb_write *writes)
{
    const uint32_t count = with_locks(change, name, version, record, packed, writes);
    uint32_t kept = 0;

    for (uint32_t i = 0; i < count; i++) {
        if (!is_of_lock(&writes[i])) {
            writes[kept++] = writes[i];
        }
    }
    return kept;
}
