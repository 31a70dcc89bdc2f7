/* Going back to a snapshot, where the job's thread is in nothing else: after a death, and when a
 * launch begins. */
#include "rank/recovery/recover_parts.h"

#include "foundation/os/notify.h"
#include "foundation/os/time.h"
#include "rank/recovery/partner/partner.h"
#include "rank/runtime/tracing.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define NAME_SECONDS  2.0 /* for the snapshot's record to be here */
#define PAUSE_SECONDS 0.002

/* What is left of what was on its way. */
static cairn_status clear_channels(cairn_process *p)
{
    waiting w = {0};
    cairn_status status;

    while ((status = cairn_channels_clear(p)) == CAIRN_E_AGAIN) {
        status = cairn_pause(p, &w);
        if (status == CAIRN_E_TIMEOUT) {
            return cairn_fail(&p->error, status, "cairn_recover: a pending send did not complete within %.3g s",
                              p->deadline);
        }
        if (status != CAIRN_OK && status != CAIRN_E_STOPPED) {
            return status;
        }
    }
    return status;
}

/* It is not in DIR, and this process's part is lost: until there is a view that goes back
 * further. */
static cairn_status cannot(cairn_process *p, uint64_t number)
{
    waiting w = {0};
    cairn_status status = CAIRN_OK;

    cairn_notify(CAIRN_NOTE,
                 "rank %u: its part of snapshot %llu was not in DIR and is lost: rolling back to an older snapshot",
                 p->self, (unsigned long long)number);
    cairn_levels_void(p, rc_current(&p->recovery->core)->number, number);
    while (status == CAIRN_OK) {
        status = cairn_pause(p, &w);
    }
    if (status == CAIRN_E_TIMEOUT) {
        return cairn_fail(&p->error, status, "cairn_recover: there was no older snapshot to roll back to within %.3g s",
                          p->deadline);
    }
    return status;
}

/* A relaunch can take the previous snapshot. */
static cairn_status relaunch_if_unreadable(cairn_process *p, uint64_t number, cairn_status status)
{
    const cairn_error cause = p->error;

    if (p->fatal != CAIRN_OK || (status != CAIRN_E_CORRUPT && status != CAIRN_E_NOT_FOUND && status != CAIRN_E_IO)) {
        return status;
    }
    return cairn_fail(&p->error, CAIRN_E_PEER, "cannot roll back to snapshot %" PRIu64 " in place: %s", number,
                      cause.text);
}

/* From memory if the snapshot is still there, the own or that of who keeps a copy. Else from its
 * file: it counts, but whoever committed it may have died before its record got its name. If `out`
 * is NULL, only the layouts are read. */
static cairn_status load(cairn_process *p, uint64_t number, cairn_restored *out)
{
    const cut *copy = cairn_cut_kept(p);
    double end;
    cairn_status status;

    cairn_copies_from(p, number, CAIRN_FROM_OWN);
    if (copy != NULL && copy->head.number == number) {
        return cairn_restore_cut(p, copy, out);
    }
    status = cairn_copies_fetch(p, number, &copy);
    if (status != CAIRN_E_NOT_FOUND) {
        return status == CAIRN_OK ? cairn_restore_cut(p, copy, out) : status;
    }
    cairn_copies_from(p, number, CAIRN_FROM_FILE);
    end = cairn_monotonic() + NAME_SECONDS;
    while ((status = cairn_restore_part(p, number, out)) == CAIRN_E_NOT_FOUND && cairn_monotonic() < end) {
        if (cairn_levels_newest(p) == number) {
            status = cairn_restore_local(p, number, out);
            return status == CAIRN_OK || status == CAIRN_E_PEER || p->fatal != CAIRN_OK ? status : cannot(p, number);
        }
        (void)cairn_commit_name(p, number, &p->error);
        cairn_drive(p);
        if (p->fatal != CAIRN_OK) {
            return p->fatal; /* another view, perhaps */
        }
        cairn_sleep(PAUSE_SECONDS);
    }
    if (status == CAIRN_OK && p->copies != NULL && out != NULL) {
        cairn_notify(CAIRN_NOTE,
                     "rank %u: no copy of its part of snapshot %llu is in memory; it was read from its "
                     "file",
                     p->self, (unsigned long long)number);
    }
    return relaunch_if_unreadable(p, number, status);
}

static cairn_status wait_for_all(cairn_process *p)
{
    waiting w = {0};
    cairn_status status = CAIRN_OK;

    while (!rc_running(&p->recovery->core) && status == CAIRN_OK) {
        status = cairn_pause(p, &w);
    }
    if (status == CAIRN_E_TIMEOUT) {
        return cairn_fail(&p->error, status, "cairn_recover: not all ranks restored their state within %.3g s",
                          p->deadline);
    }
    return status;
}

static cairn_status go_back(cairn_process *p, cairn_restored *out)
{
    const rc_view view = *rc_current(&p->recovery->core);

    if (p->has_direct_collectives) { /* a replacement would not know */
        return cairn_fail(
            &p->error, CAIRN_E_PEER,
            "cairn_recover: this launch resumed a collective of an older Cairn, so it must be relaunched");
    }
    if (p->recovery->described != 0 && p->recovery->described != view.snapshot) {
        return cairn_fail(&p->error, CAIRN_E_PEER,
                          "cairn_restore: cairn_stored_layout has described snapshot %" PRIu64
                          ", but all roll back to %" PRIu64 " now, so the job is relaunched",
                          p->recovery->described, view.snapshot);
    }
    cairn_status status = clear_channels(p);

    if (status == CAIRN_OK) {
        status = load(p, view.snapshot, out);
    }
    if (status != CAIRN_OK) {
        return status;
    }
    const uint64_t latest = cairn_checkpoint_latest(p);

    cairn_forget_step(p);
    cairn_checkpoint_restored(p, out->number);
    cairn_tracing_restored(p, out->number);
    recovery_act(p, &(rc_event){.kind = RC_RESTORED,
                                .number = view.number,
                                .latest = latest > p->recovery->latest ? latest : p->recovery->latest,
                                .source = cairn_copies_source(p)});
    return wait_for_all(p);
}

cairn_status cairn_recover(cairn_process *p, cairn_restored *out)
{
    cairn_restored result = {0};
    cairn_status status = CAIRN_E_ROLLBACK;

    cairn_enter(p);
    if (p->fatal != CAIRN_E_ROLLBACK) {
        return p->fatal != CAIRN_OK ? cairn_say(p, p->fatal, "%s", cairn_status_text(p->fatal))
                                    : cairn_say(p, CAIRN_E_STATE, "cairn_recover: nothing was rolled back");
    }
    if (p->layer != NULL) {
        cairn_exit_call(p);
        p->layer->undone();
        cairn_enter(p);
    }
    while (status == CAIRN_E_ROLLBACK) { /* a death in the middle: once more */
        cairn_forget_fatal(p);
        status = go_back(p, &result);
    }
    p->recovery->described = 0;
    cairn_keep_fatal(p, status);
    if (out != NULL) {
        *out = result;
    }
    cairn_exit_call(p);
    return status;
}

/* ---------------------------------------------------------------- at the begin */

/* A replacement learns the layouts of the view's snapshot, and still has to call cairn_restore. */
static cairn_status describe_view(cairn_process *p)
{
    const cairn_error pending = p->error;
    cairn_status status = CAIRN_E_ROLLBACK;

    while (status == CAIRN_E_ROLLBACK) {
        cairn_forget_fatal(p);
        p->recovery->described = rc_current(&p->recovery->core)->snapshot;
        status = load(p, p->recovery->described, NULL);
    }
    if (status == CAIRN_OK) {
        p->error = pending;
    }
    cairn_keep_fatal(p, CAIRN_E_ROLLBACK);
    return status;
}

static cairn_status stored_layout(cairn_process *p, const char *name, size_t index, cairn_layout *out)
{
    cairn_enter(p);
    cairn_status status = cairn_layouts_ask(p);

    if (status == CAIRN_OK && !cairn_layouts_are_known(p)) {
        status = p->fatal == CAIRN_E_ROLLBACK ? describe_view(p) : cairn_layouts_of_newest(p);
        status = status == CAIRN_E_NOT_FOUND ? CAIRN_E_CORRUPT : status; /* a file, not the state */
    }
    status = status == CAIRN_OK ? cairn_layouts_get(p, name, index, out) : status;
    cairn_exit_call(p);
    return status;
}

cairn_status cairn_stored_layout(cairn_process *p, const char *name, cairn_layout *out)
{
    return stored_layout(p, name != NULL ? name : "", 0, out);
}

cairn_status cairn_stored_layout_at(cairn_process *p, size_t index, cairn_layout *out)
{
    return stored_layout(p, NULL, index, out);
}

/* How this launch has begun. No view rolls back to another snapshot of an earlier launch. */
typedef struct resumption {
    uint64_t before;   /* the newest snapshot of earlier launches */
    uint64_t snapshot; /* 0: none, or it has another number of ranks */
    uint64_t local;    /* the newest that is not in DIR */
} resumption;

static void note_resumption(cairn_process *p, const resumption *from)
{
    recovery *r = p->recovery;

    r->before = from->before > r->before ? from->before : r->before;
    r->latest = from->before > r->latest ? from->before : r->latest;
    if (from->snapshot != 0) {
        r->begun_from = from->snapshot == from->local ? 0 : from->snapshot;
        recovery_act(p, &(rc_event){.kind = RC_COMMITTED, .number = from->snapshot});
    }
}

/* A spare restores nothing, but may be the leader after the first failure. */
static void note_restored(cairn_process *p, const cairn_restored *restored)
{
    const resumption from = {.before = cairn_checkpoint_before(p),
                             .snapshot = restored->restored && restored->old_count == p->count ? restored->number : 0,
                             .local = cairn_levels_local(p)};

    note_resumption(p, &from);
    if (p->self == COORDINATOR && from.snapshot != 0) {
        cairn_send_control_bytes(p, CAIRN_SPREAD_ALL, CONTROL_RESUMED, 0, &from, sizeof from);
    }
}

void cairn_recovery_resumed(cairn_process *p, const cairn_frame *frame)
{
    resumption from;

    if (p->recovery != NULL && p->self >= p->count && frame->envelope->bytes == sizeof from) {
        memcpy(&from, frame->payload, sizeof from);
        note_resumption(p, &from);
    }
}

static cairn_status restore(cairn_process *p, cairn_restored *out)
{
    cairn_restored result = {0};
    cairn_status status;

    if (p->layer != NULL) {
        p->layer->started();
    }
    /* This process takes another's place. */
    if (p->fatal == CAIRN_E_ROLLBACK && cairn_restore_begins(p)) {
        status = cairn_recover(p, out);
        cairn_prepare_cuts(p); /* only now: it would take the time of those who wait */
        cairn_registers_clean();
        return status;
    }
    cairn_enter(p);
    if (!cairn_restore_begins(p)) {
        return cairn_say(p, CAIRN_E_STATE, "cairn_restore: was called before");
    }
    if (p->dir[0] != '\0') {
        status = cairn_restore_newest(p, &result);
        if (status != CAIRN_OK) {
            cairn_exit_call(p);
            return status;
        }
        cairn_checkpoint_restore_files(p, &result);
        if (result.restored) {
            cairn_tracing_restored(p, result.number);
        }
        if (p->recovery != NULL) {
            note_restored(p, &result);
        }
        cairn_prepare_cuts(p);
    }
    if (out != NULL) {
        *out = result;
    }
    cairn_say_ready(p);
    cairn_exit_call(p);
    if (p->layer != NULL && result.restored) {
        p->layer->restarted();
    }
    return CAIRN_OK;
}

cairn_status cairn_restore(cairn_process *p, cairn_restored *out)
{
    cairn_status status;

    if (p->layer == NULL) {
        return restore(p, out);
    }
    p->layer->alone(true); /* no other thread receives while messages and memory are replaced */
    status = restore(p, out);
    p->layer->alone(false);
    return status;
}
