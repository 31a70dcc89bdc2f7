/* The rollback of a script or a step, as far as it concerns the other parts, which keep running.
 * The claims mostly ensure that none of them has built on what is undone. Where two claims may live
 * side by side, the part that comes second leaves a *note* instead (jn_note in core/claims.h).
 * Before its undo, a part reads the notes that were left since its snapshot:
 *
 *   APPENDED, CHANGED  Another part has changed a file that this one has open. The undo and the
 *                      restore of the processes must not take that for a foreign change.
 *   GROWN              The rollback proceeds, and the run is inexact (rundir/inexact.h).
 *   SEEN               It is inexact too, unless the part writes the same bytes again.
 *   MIXED              The rollback is refused, unless the user gives --force.
 *
 * A step that rolls back will also read its inputs again. So it turns its claims for those reads
 * into JN_CLAIM_REREAD, which keeps other parts from overwriting the files until it has.
 *
 * A note's `label` is that of the claim which it is about: the number of this part's last cut
 * before that claim. So the note concerns a rollback to any snapshot up to that number. */
#include "foundation/base/fail.h"
#include "foundation/os/dir.h"
#include "foundation/os/path.h"
#include "foundation/os/time.h"
#include "transparent/journal/finding.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define REREAD_NS (60 * JN_SECOND) /* beyond twice the time that the step had taken before */

typedef struct undone {
    const jn_claimer *claimer;
    uint64_t snapshot, expiry;
} undone;

static int protect_read(void *context, const jn_claim *claim)
{
    const undone *u = context;

    return jn_claimer_undo(u->claimer, claim, u->snapshot, u->expiry);
}

/* Keeps other parts from overwriting what this step has read since the snapshot. The step needs
 * about the time that the rollback loses to repeat those reads, so the protection lasts twice as
 * long, plus REREAD_NS. The lost time runs from the snapshot's cut to the time of the part's
 * anchor, a file that the part touches while it reads (jn_date_anchor). A part without an anchor
 * has not run yet, and gets one. */
static int protect_reads(jn_sharing *sharing, uint64_t snapshot)
{
    const uint32_t part = sharing->claimer.part;
    char path[CAIRN_PATH_BYTES];
    const uint64_t last = jn_time_of(sharing->anchor);
    const uint64_t cut = jn_time_of(jn_cut_mark(path, sharing, part, snapshot));
    const uint64_t lost = cut != 0 && last > cut ? last - cut : 0;
    undone u = {&sharing->claimer, snapshot, cairn_wall_ns() + (2 * lost) + REREAD_NS};

    if (last == 0) {
        return jn_touch(sharing->anchor);
    }
    return part == JN_SCRIPT ? 0 : jn_each_claim(sharing, protect_read, &u);
}

static void report_note(const jn_sharing *sharing, jn_note note, const char *path)
{
    char name[JN_PART_NAME_BYTES];
    const char *own = jn_part_name(name, sharing->claimer.part);
    cairn_inexact finding = jn_finding_of(sharing->options, path);
    struct stat about;
    char text[600];

    if (note == JN_NOTE_GROWN) {
        cairn_inexact_record(&finding, "%s may read %s again, which another part of the job has appended to since", own,
                             path);
    } else if (note == JN_NOTE_MIXED) {
        (void)snprintf(text, sizeof text,
                       "%s rolls back %.250s, as --force demands; another part of the job has changed it too, and "
                       "those changes are lost",
                       own, path);
        sharing->options->warn(sharing->options->context, text);
    } else if (stat(path, &about) != 0 || !S_ISDIR(about.st_mode)) { /* a listing claims nothing either */
        finding.is_cured_by_repeat = true;
        cairn_inexact_record(&finding,
                             "another part of the job has read %s before a rollback of %s, which has not written the "
                             "same bytes again",
                             path, own);
    }
}

static cairn_status refuse_if_mixed(const jn_sharing *sharing, uint64_t snapshot, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    uint64_t label;
    uint64_t key;
    jn_note note;

    CAIRN_DIR_EACH(entry, sharing->own) {
        if (jn_parse_note(entry.name, &note, &label, &key) && label >= snapshot && note == JN_NOTE_MIXED) {
            jn_stored_path(sharing->own, entry.name, "a file", path, sizeof path);
            return cairn_fail(error, CAIRN_E_MISMATCH,
                              "%.250s was mapped for writing while another part of the job changed it, so neither can "
                              "roll it back alone. Give each a file of its own, and start over",
                              path);
        }
    }
    return CAIRN_OK;
}

cairn_status jn_sharing_check(const jn_sharing *sharing, cairn_error *error)
{
    return refuse_if_mixed(sharing, sharing->restored, error);
}

/* Reports or refuses for the notes since the snapshot. A note that has been reported is removed. */
static cairn_status report_notes(const jn_sharing *sharing, uint64_t snapshot, bool force, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    uint64_t label;
    uint64_t key;
    jn_note note;

    if (!force && refuse_if_mixed(sharing, snapshot, error) != CAIRN_OK) {
        return CAIRN_E_MISMATCH;
    }
    CAIRN_DIR_EACH(entry, sharing->own) {
        if (!jn_parse_note(entry.name, &note, &label, &key) || label < snapshot) {
            continue;
        }
        /* The first two kinds are for read_changes, and JN_NOTES is a cut mark. */
        if (note < JN_NOTE_GROWN || note == JN_NOTES) {
            continue;
        }
        jn_stored_path(sharing->own, entry.name, "a file", path, sizeof path);
        report_note(sharing, note, path);
        (void)unlinkat(entry.fd, entry.name, 0);
    }
    return CAIRN_OK;
}

void jn_sharing_report(const jn_sharing *sharing)
{
    (void)report_notes(sharing, sharing->restored, true, nullptr);
}

/* Enters the open files that other parts have changed into sharing->changed. Any other change
 * outranks an append. Returns false without memory. */
static bool read_changes(jn_sharing *sharing)
{
    bool ok = true;
    uint64_t label;
    uint64_t key;
    jn_note note;

    CAIRN_DIR_EACH(entry, sharing->own) {
        if (jn_parse_note(entry.name, &note, &label, &key) && label >= sharing->restored && note <= JN_NOTE_CHANGED) {
            const uint32_t change = note == JN_NOTE_APPENDED ? CAIRN_PART_APPENDED : CAIRN_PART_CHANGED;

            ok = ok &&
                 (jn_table_get(&sharing->changed, key, 0) >= change || jn_table_set(&sharing->changed, key, 0, change));
        }
    }
    return ok;
}

/* Precedes the undo of each rank. Rank 0 reports the notes and protects the reads for all. */
cairn_status jn_sharing_undo(jn_sharing *sharing, uint64_t snapshot, bool force, cairn_error *error)
{
    if (sharing == NULL) {
        return CAIRN_OK;
    }
    const bool is_first = sharing->claimer.rank == 0;
    const cairn_status status = is_first ? report_notes(sharing, snapshot, force, error) : CAIRN_OK;
    const int failure = is_first && status == CAIRN_OK ? protect_reads(sharing, snapshot) : 0;

    /* A newer snapshot that could not be restored must not seem to commit what follows. */
    jn_sharing_begin(sharing, jn_max(snapshot, jn_newest_snapshot(sharing, sharing->claimer.part)));
    free(sharing->changed.cells);
    sharing->changed = (jn_table){0};
    sharing->restored = snapshot;
    if (failure != 0 || !read_changes(sharing)) {
        return cairn_fail_errno(error, failure != 0 ? failure : ENOMEM, sharing->claims, "write");
    }
    return status;
}

bool jn_sharing_has_news(jn_sharing *sharing)
{
    const size_t known = sharing != NULL ? sharing->changed.count : 0;

    return sharing != NULL && read_changes(sharing) && sharing->changed.count > known;
}

/* The gravest change of the path, or of a directory above it. */
static cairn_part_change change_of(const jn_sharing *sharing, const char *path)
{
    uint64_t change = CAIRN_PART_UNCHANGED;

    for (size_t length = strlen(path); length > 0; length--) {
        if (path[length] == '/' || path[length] == '\0') {
            change = jn_max(change, jn_table_get(&sharing->changed, jn_claim_key(&sharing->board, path, length), 0));
        }
    }
    return (cairn_part_change)change;
}

/* Another part may change the file between the undo and the restore, so the notes are read anew. */
cairn_part_change cairn_journal_changed_by_part(cairn_journal *journal, const char *path)
{
    jn_sharing *sharing = journal->sharing;
    char present[CAIRN_PATH_BYTES];

    if (sharing == NULL) {
        return CAIRN_PART_UNCHANGED;
    }
    (void)pthread_mutex_lock(&journal->lock);
    (void)read_changes(sharing);
    const cairn_part_change change = (cairn_part_change)jn_max(
        change_of(sharing, path), change_of(sharing, cairn_journal_present_path(journal, path, present)));
    (void)pthread_mutex_unlock(&journal->lock);
    return change;
}

/* A *guard* is a JN_FILE entry for a file that was open at the cut, which only serves to notice
 * foreign changes. The change of another part is not foreign, so the guard is taken out of the
 * plan.
 *
 * In a part, each guard has entries of its own for its whole path: a JN_ROOT, and a JN_SEEN for
 * each name below that (`separates_guards`). They go with it, since the file may be gone and its
 * inode be another's. */
void jn_sharing_review_guard(const jn_sharing *sharing, jn_plan *plan)
{
    const jn_item *items = plan->items;
    const jn_entry *last = &items[plan->item_count].entry;
    uint32_t first = plan->item_count - 1;

    if (sharing == NULL || last->kind != JN_FILE || (last->flags & (JN_GUARD | JN_LINKED | JN_UNMAPPED)) != JN_GUARD) {
        return;
    }
    while (first > 0 && items[first].entry.kind == JN_SEEN) {
        first--;
    }
    char *path = first > 0 && items[first].entry.kind == JN_ROOT ? jn_copy(items[first].text) : NULL;

    for (uint32_t at = first + 1; path != NULL && at < plan->item_count; at++) {
        char *longer = jn_join(path, items[at].text);

        free(path);
        path = longer;
    }
    if (path != NULL && change_of(sharing, path) != CAIRN_PART_UNCHANGED) {
        while (plan->item_count >= first) {
            free(plan->items[plan->item_count--].text);
        }
    }
    free(path);
}

bool cairn_journal_is_copy(const cairn_journal *journal)
{
    return journal->is_copy;
}
