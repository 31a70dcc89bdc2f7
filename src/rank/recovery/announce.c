/* "cairn: rank 2 recovered in place on a spare from snapshot 7, noticed after ...". Process 0
 * learns first that a recovery is complete, and what was replaced. Only the rank that proposed the
 * view knows when the lost processes were last heard, so that rank prints the line. */
#include "rank/recovery/recover_parts.h"

#include "foundation/base/text.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/notify.h"
#include "rank/membership/launch_history.h"
#include "rank/recovery/partner/partner.h"

#include <string.h>

#define NAMES_MAX  16
#define TEXT_BYTES 600

/* The lowest process from `first` on that has moved after view `resumed`, or RC_NONE. */
static uint32_t next_replaced(const rc_view *view, uint32_t resumed, uint32_t first)
{
    uint32_t lowest = RC_NONE;

    for (uint32_t i = view->move_count; i-- > 0 && view->moves[i].view > resumed;) {
        if (view->moves[i].process >= first && view->moves[i].process < lowest) {
            lowest = view->moves[i].process;
        }
    }
    return lowest;
}

static uint32_t count_replaced(const rc_view *view, uint32_t resumed)
{
    uint32_t total = 0;

    for (uint32_t k = next_replaced(view, resumed, 0); k != RC_NONE; k = next_replaced(view, resumed, k + 1)) {
        total++;
    }
    return total;
}

/* "rank 1", "ranks 0, 1 and 3", "ranks 0, 1, ... 15 and 112 more". */
static void append_names(char text[TEXT_BYTES], const rc_view *view, uint32_t resumed, uint32_t total)
{
    uint32_t process = next_replaced(view, resumed, 0);

    (void)cairn_text_append(text, TEXT_BYTES, "%s", cairn_plural_of(total, "rank", "ranks"));
    for (uint32_t named = 0; named < total && named < NAMES_MAX; named++) {
        const char *separator = named + 1 == total ? " and" : ",";

        (void)cairn_text_append(text, TEXT_BYTES, "%s %u", named == 0 ? "" : separator, process);
        process = next_replaced(view, resumed, process + 1);
    }
    if (total > NAMES_MAX) {
        (void)cairn_text_append(text, TEXT_BYTES, " and %u more", total - NAMES_MAX);
    }
}

/* " (from the memory of rank 3)", " (1 from its file; 2 from the memory of its group)". */
static void append_sources(char text[TEXT_BYTES], const rc_view *view, const rc_message *all, uint32_t total)
{
    uint32_t named = 0;

    for (uint32_t i = 0; i < all->source_count; i++) {
        const rc_source *one = &all->sources[i];

        if (next_replaced(view, all->resumed, one->process) != one->process) {
            continue;
        }
        (void)cairn_text_append(text, TEXT_BYTES, "%s", named++ == 0 ? " (" : "; ");
        if (total > 1) {
            (void)cairn_text_append(text, TEXT_BYTES, "%u ", one->process);
        }
        cairn_copies_describe(one->source, text, TEXT_BYTES);
    }
    if (named > 0) {
        (void)cairn_text_append(text, TEXT_BYTES, "%s", named < total ? "; ...)" : ")");
    }
}

static void print(recovery *r, uint32_t view, const char *text, size_t length)
{
    char times[80] = "";

    if (r->heard > 0.0) {
        (void)snprintf(times, sizeof times, ", noticed after %.2f s, %.2f s in all", r->noticed - r->heard,
                       cairn_monotonic() - r->heard);
    }
    CAIRN_DEBUG(DEBUG_FAILURE, "%.*s%s", (int)length, text, times);
    cairn_notify(CAIRN_NOTE, "%.*s%s", (int)length, text, times); /* in one write: other ranks print, too */
    r->heard = 0.0;
    r->announced = view;
}

void recovery_announce(cairn_process *p, const rc_message *all)
{
    const rc_view *view = rc_current(&p->recovery->core);
    const uint32_t total = count_replaced(view, all->resumed);
    const uint32_t proposer = recovery_peer_of(p, view->proposer);
    char text[TEXT_BYTES] = "";

    cairn_launch_history_began((beat_start){.snapshot = view->snapshot,
                                            .view = view->number,
                                            .replaced = total,
                                            .first_replaced = next_replaced(view, all->resumed, 0)});
    append_names(text, view, all->resumed, total);
    (void)cairn_text_append(text, sizeof text, " recovered in place on %s from snapshot %llu",
                            total == 1 ? "a spare" : "spares", (unsigned long long)view->snapshot);
    if (p->copies != NULL) {
        append_sources(text, view, all, total);
    }
    if (proposer != p->self && proposer != RC_NONE && cairn_link_takes(p->link, proposer)) {
        cairn_send_control_bytes(p, proposer, CONTROL_RECOVERED, view->number, text, strlen(text));
    } else {
        print(p->recovery, view->number, text, strlen(text));
    }
}

void cairn_recovery_announced(cairn_process *p, const cairn_frame *frame)
{
    if (p->recovery != NULL) {
        print(p->recovery, (uint32_t)frame->envelope->sequence, frame->payload, (size_t)frame->envelope->bytes);
    }
}
