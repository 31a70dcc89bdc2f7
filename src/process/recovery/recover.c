/* Recovery in place: the shell of recovery/recovery.h. What the core wants to know is looked up
 * while anything is driven. */
#include "process/recovery/recover_parts.h"

#include "process/recovery/partner/partner.h"

#include <stdlib.h>
#include <string.h>

void cairn_recovery_ready(cairn_process *p, uint32_t from, const ready_report *report)
{
    recovery *r = p->recovery;
    rc_event event = {.kind = RC_READY, .number = report->view};

    if (r == NULL || p->ranks[from] == RC_NONE) {
        return;
    }
    r->latest = report->latest > r->latest ? report->latest : r->latest;
    event.rank = p->ranks[from];
    cairn_copies_heard(p, event.rank, report);
    if (report->view == 0) {
        event.kind = RC_STARTED;
    }
    if (report->view != 0 || cairn_all_ready(p)) {
        recovery_act(p, &event);
        recovery_watch(p);
    }
}

void cairn_recovery_begun(cairn_process *p)
{
    rc_event event = {.kind = RC_STARTED};

    if (p->recovery != NULL) {
        recovery_act(p, &event);
    }
}

/* ---------------------------------------------------------------- begin and end */

cairn_status cairn_recovery_start(cairn_process *p, uint64_t before)
{
    recovery *r = calloc(1, sizeof *r);
    void *memory = malloc(rc_bytes(p->count, p->peers));

    p->recovery = r;
    if (r == NULL || memory == NULL) {
        free(memory);
        return cairn_fail(&p->error, CAIRN_E_NOMEM, "recovery in place");
    }
    r->core = rc_init(memory, p->count, p->peers, p->self);
    r->seen.carrier = calloc(p->count, sizeof *r->seen.carrier);
    r->seen.out = calloc(p->peers, sizeof *r->seen.out);
    r->resumed = calloc(p->count, sizeof *r->resumed);
    r->silent = calloc(p->peers, sizeof *r->silent);
    r->bytes = calloc(1, recovery_value_bytes(p));
    if (r->seen.carrier == NULL || r->seen.out == NULL || r->resumed == NULL || r->silent == NULL || r->bytes == NULL ||
        spawn_start(p) != CAIRN_OK) {
        return cairn_fail(&p->error, CAIRN_E_NOMEM, "recovery in place");
    }
    memcpy(r->resumed, rc_current(r->core)->carrier, p->count * sizeof *r->resumed);
    r->before = before;
    r->latest = before;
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
    free(r->core);
    free(r->seen.carrier);
    free(r->seen.out);
    free(r->resumed);
    free(r->silent);
    free(r->bytes);
    spawn_free(r);
    free(r);
    p->recovery = NULL;
}
