/* When a program resumes after its cut. Most do at once. But shared windows, file locks and mapped
 * files carry information between ranks, and no marker travels with it. A program that has one of
 * them stays stopped until all ranks have recorded, and the windows (windows.h) and the mapped
 * files are copied. Any program stays stopped while the snapshot reads from it what was not
 * copied, and for good after the last snapshot of a stop: what it did then would be done twice. */
#include "transparent/companion/companion.h"

#include "foundation/os/time.h"

#include <sys/timerfd.h>

#define REVIEW_SECONDS 2e-4

/* It also clears the expirations. 0 stops it. */
static void set_timer(const companion *c, double seconds)
{
    const struct itimerspec period = {.it_interval = cairn_timespec(seconds), .it_value = cairn_timespec(seconds)};

    (void)timerfd_settime(c->hold.timer, 0, &period, NULL); /* fails only on wrong arguments */
}

/* If the mapped files cannot be saved, the event loop ends the run. */
static void cease_waiting_for_others(companion *c)
{
    hold *const own = &c->hold;

    own->is_on = false;
    own->has_saved_files = own->has_saved_files || (c->is_stopped_for_it && cairn_journal_save_mapped(c->journal));
    if (c->is_stopped_for_it && own->has_saved_files && !own->is_lent && !own->is_for_stop) {
        c->is_stopped_for_it = false;
        cairn_tree_resume(c->program.tree);
    }
}

void hold_release(companion *c)
{
    set_timer(c, 0);
    c->hold.is_for_stop = false;
    cease_waiting_for_others(c);
    c->hold.are_slices_lent = false;
}

void hold_review_stop(companion *c)
{
    if (!c->hold.is_for_stop) {
        return;
    }
    cairn_enter(c->process);
    c->hold.is_for_stop = cairn_captured_is_last(c->process);
    cairn_exit_call(c->process);
    if (!c->hold.is_for_stop) {
        hold_review(c);
    }
}

void hold_after_cut(companion *c)
{
    c->hold.has_all_recorded = false;
    c->hold.has_saved_files = false;
    /* If the attempt is repeated, the obstacle of another rank may last until this one has run. */
    c->hold.is_for_stop =
        cairn_captured_is_last(c->process) && c->hold.has_image && (c->count == 1 || !c->hold.has_been_for_stop);
    c->hold.is_for_stop |= c->lost_target.status != CAIRN_OK; /* it would create that again */
    c->hold.has_been_for_stop = cairn_captured_is_last(c->process);
    c->hold.has_image = false;
    c->hold.is_on =
        c->is_stopped_for_it && (cairn_windows_hold(c->windows) || cairn_tree_holds_locks(c->program.tree) ||
                                 cairn_journal_has_mapped(c->journal));
    hold_review(c);
}

void hold_all_recorded(companion *c)
{
    if (!c->hold.are_slices_lent || !c->hold.is_lent) {
        cairn_windows_note_copied(c->windows);
    }
    c->hold.has_all_recorded = true;
    if (c->hold.is_on) {
        set_timer(c, REVIEW_SECONDS);
    }
}

void hold_returned(companion *c)
{
    cairn_tree_image_free(c->hold.image);
    c->hold.image = NULL;
    if (c->hold.are_slices_lent) {
        cairn_windows_note_copied(c->windows);
    }
    c->hold.is_lent = false;
    set_timer(c, REVIEW_SECONDS);
}

/* The timer is stopped before the flags are read, so that no other thread's change is missed. */
void hold_review(companion *c)
{
    set_timer(c, 0);
    if (!c->hold.is_on || (c->hold.has_all_recorded && cairn_windows_are_copied(c->windows))) {
        cease_waiting_for_others(c);
    } else if (c->hold.has_all_recorded) {
        set_timer(c, REVIEW_SECONDS);
    }
}
