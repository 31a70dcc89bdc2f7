/* Recovery in place: begin and end of the shell of recovery/recovery.h, and its messages. */
#include "rank/recovery/recover_parts.h"

#include "foundation/os/notify.h"
#include "foundation/rundir/config.h"
#include "rank/recovery/partner/partner.h"

#include <cairn/coord.h>
#include <stdlib.h>
#include <string.h>

/* A view is one value of the replicated state. */
#define MOVES_MAX ((uint32_t)((CAIRN_VALUE_MAX - RC_VIEW_BYTES(0)) / (RC_VIEW_BYTES(1) - RC_VIEW_BYTES(0))))

void cairn_recovery_told(cairn_process *p, const cairn_frame *frame)
{
    rc_message message;

    if (p->recovery != NULL && frame->envelope->bytes == sizeof message) {
        memcpy(&message, frame->payload, sizeof message);
        recovery_act(p, &(rc_event){.kind = RC_MESSAGE, .message = &message});
    }
}

cairn_status cairn_recovery_start(cairn_process *p, uint64_t before)
{
    const uint32_t spares = p->peers - p->count;
    recovery *r = calloc(1, sizeof *r);

    p->recovery = r;
    if (r == NULL) {
        return cairn_fail(&p->error, CAIRN_E_NOMEM, "recovery in place");
    }
    rc_init(&r->core, p->count, p->peers, p->self);
    r->capacity = spares < MOVES_MAX ? spares : MOVES_MAX;
    r->moves = calloc(r->capacity + 1, sizeof *r->moves);
    r->proposed_moves = calloc(r->capacity + 1, sizeof *r->proposed_moves);
    r->before = before;
    r->latest = before;
    r->substitute = RC_NONE;
    if (r->moves == NULL || r->proposed_moves == NULL) {
        return cairn_fail(&p->error, CAIRN_E_NOMEM, "recovery in place");
    }
    if (p->self >= p->count && cairn_levels_start(p, &p->error) != CAIRN_OK) {
        return p->error.status; /* processes have read that already */
    }
    return cairn_copies_start(p);
}

void cairn_recovery_free(cairn_process *p)
{
    recovery *r = p->recovery;

    if (r == NULL) {
        return;
    }
    if (cairn_config_flag(CONFIG_STATS)) {
        cairn_notify(CAIRN_NOTE, "rank %u: sent %llu messages to recover, in %u views", p->self,
                     (unsigned long long)r->sent, rc_current(&r->core)->number);
    }
    free(r->moves);
    free(r->proposed_moves);
    free(r->suspects.ranks);
    free(r);
    p->recovery = NULL;
}
