/* When a program resumes after its cut. Most do at once. But shared windows, file locks and mapped
 * files carry information between ranks, and no marker travels with it. A program that has one of
 * them stays stopped until all ranks have recorded, and the windows (windows.h) and the mapped
 * files are copied. */
#include "transparent/companion/companion.h"

#include "foundation/os/time.h"

#include <signal.h>
#include <sys/timerfd.h>

#define REVIEW_SECONDS 2e-4

/* It also clears the expirations. 0 stops it. */
static void set_timer(const companion *c, double seconds)
{
    const struct itimerspec period = {.it_interval = cairn_timespec(seconds), .it_value = cairn_timespec(seconds)};

    (void)timerfd_settime(c->hold.timer, 0, &period, NULL); /* fails only on wrong arguments */
}

void hold_release(companion *c)
{
    set_timer(c, 0);
    c->hold.is_on = false;
    /* If the files cannot be saved, the event loop ends the run. */
    if (c->is_stopped_for_it && cairn_journal_save_mapped(c->journal)) {
        c->is_stopped_for_it = false;
        cairn_tree_resume(c->program.tree);
    }
}

void hold_after_cut(companion *c)
{
    c->hold.is_on =
        c->is_stopped_for_it && (cairn_windows_hold(c->windows) || cairn_tree_holds_locks(c->program.tree) ||
                                 cairn_journal_has_mapped(c->journal));
    if (!c->hold.is_on) {
        hold_release(c);
    }
}

void hold_all_recorded(companion *c)
{
    cairn_error error;

    if (cairn_windows_copy(c->windows, c->hold.slices, &error) != CAIRN_OK) {
        fprintf(stderr, "cairn: rank %u: %s\n", c->rank, error.text);
        (void)raise(SIGKILL); /* the part must not be written */
    }
    c->hold.slices = NULL;
    if (c->hold.is_on) {
        set_timer(c, REVIEW_SECONDS);
    }
}

void hold_review(companion *c)
{
    if (!c->hold.is_on || cairn_windows_are_copied(c->windows)) {
        hold_release(c);
    } else {
        set_timer(c, REVIEW_SECONDS);
    }
}
