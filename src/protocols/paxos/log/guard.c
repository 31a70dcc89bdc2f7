/* What an acceptor must never write. Its promises and votes bind it after a crash, and others rest
 * on them. So a record that takes one back ends the process before it gets into a group. */
#include "foundation/base/invariant.h"
#include "protocols/paxos/log/parts.h"

#include <inttypes.h>

void log_guard(const log_head *before, const mp_record *record)
{
    bool binds = record->ballot != PX_NONE && record->ballot != PX_CHOSEN;

    if (binds && record->ballot < before->promised) {
        cairn_broken("consensus log: a %s at ballot %" PRIu64 ".%" PRIu32 " after a promise of %" PRIu64 ".%" PRIu32,
                     record->kind == MP_RECORD_VOTE ? "vote" : "promise", px_round(record->ballot),
                     px_owner(record->ballot), px_round(before->promised), px_owner(before->promised));
    }
    if (record->kind == MP_RECORD_VOTE && record->slot <= record->chosen) {
        cairn_broken("consensus log: a vote for slot %" PRIu64 ", of which all up to %" PRIu64 " are chosen",
                     record->slot, record->chosen);
    }
    if (record->chosen < before->chosen) {
        cairn_broken("consensus log: slots up to %" PRIu64 " are chosen, after all up to %" PRIu64 " were",
                     record->chosen, before->chosen);
    }
    if (record->kind == MP_RECORD_MEMBER && record->generation < before->member.generation) {
        cairn_broken("consensus log: generation %" PRIu32 " after generation %" PRIu32, record->generation,
                     before->member.generation);
    }
}
