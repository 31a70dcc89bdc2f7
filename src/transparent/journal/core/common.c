/* Decides about *common* files: those that the job has written as a whole, and that another job has
 * read, or has written again with the same bytes. Neither is a conflict.
 *
 * For example, the tasks of an array all need `table.bin`, and whichever finds it missing computes
 * it. If the rollback of that task removed the file, the others would lose their input. If it just
 * left the file, the task would find it too early, and take another course than before.
 *
 * So a new file that others are known to use stays for them, and is *hidden* from the job until
 * that makes it again (ahead.h). A file that was read by somebody unknown, who may be the job
 * itself, *lingers*: it is hidden too, but is removed when the run ends. An old file must roll back
 * in any case, and the user is warned if others use it.
 *
 * Begin reading at `judge`. same.c compares the bytes, and docs/internals/common-files.md has the
 * reasons.
 *
 * `interest` is what the driver knows of other jobs that use the file (jn_interest in plan.h).
 * `likeness` says whether the file has all, some or none of the job's writes (same.h). A node is
 * *assumed* if it differs from its entries in a way that a crash explains. *why is the reason for
 * which the check takes the file for foreign, or NULL. */
#include "foundation/base/invariant.h"
#include "transparent/journal/core/review.h"
#include "transparent/journal/core/same.h"

#include <stdlib.h>
#include <string.h>

#define NS_PER_S      INT64_C(1000000000)
#define LINGERING_MAX 4096 /* each costs the undo a sync, and each listing a comparison */

typedef struct common_file {
    jn_plan *plan;
    jn_node *node; /* what has the name now */
    jn_slot *slot;
    const jn_node *own; /* what the job has left under that name, or NULL */
    const jn_node *old; /* what the snapshot has there, or NULL */
    jn_present now;
    jn_interest interest;
    jn_likeness likeness; /* to `own`, if the file is not as the job left it */
    bool is_stranger;     /* another job has put its own file under the name */
} common_file;

static const jn_node *node_or_null(const jn_plan *plan, uint32_t index)
{
    return index != 0 ? &plan->nodes[index] : NULL;
}

/* The node that the job's last call has put into a changed slot, or 0. */
static uint32_t last_arrival(const jn_plan *plan, const jn_slot *slot)
{
    const jn_item *last = &plan->items[slot->last_item];

    if (last->entry.kind == JN_SEEN || has(&last->entry, JN_CREATES)) {
        return last->node;
    }
    /* The next entry of a rename is about the name that the node leaves. */
    for (uint32_t at = slot->last_item + 1; last->entry.digest != 0 && at <= plan->item_count; at++) {
        if (plan->items[at].source == last->source) {
            return plan->items[at].entry.node.inode == last->entry.digest ? plan->items[at].node : 0;
        }
    }
    return 0;
}

/* Whether the job has appended to the file under its present name. appends.c decides about
 * those. */
static bool is_log(const common_file *f)
{
    if (f->slot->is_changed && f->slot->creation == 0) {
        return false;
    }
    for (uint32_t at = f->own != NULL ? f->own->first_item : 0; at != 0; at = f->plan->items[at].next) {
        if (has(&f->plan->items[at].entry, JN_APPEND)) {
            return true;
        }
    }
    return false;
}

/* Whether the file has a time that the job has not seen after its last change. jn_verify passes
 * over that if it has compared all bytes. */
static bool has_other_time(const common_file *f)
{
    const jn_entry *last = NULL;

    for (uint32_t at = f->node->first_item; at != 0; at = f->plan->items[at].next) {
        const jn_entry *entry = &f->plan->items[at].entry;

        last = entry->kind == JN_CHANGE ? entry : last;
        if (entry->mtime == f->node->state.mtime) {
            return false;
        }
    }
    /* The job itself may have created an empty file again, without an entry of that. */
    if (last == NULL || has(last, JN_MAPPED) || f->now.size == 0) {
        return false;
    }
    if (is_settled(last) && (jn_volume_flags(f->plan, f->node) & JN_REMOTE) == 0) {
        return true;
    }
    const int64_t latest = (int64_t)jn_min(last->stamp, JN_END / 2) + JN_LEASE + JN_SLACK;

    return !has(last, JN_UNTIMED) && f->node->state.mtime > latest;
}

/* Whether a source's call has no result before another source's change. It may then have ended
 * after the last call that the journal has, and have given the file its time. */
static bool has_unfinished_change(const common_file *f)
{
    const jn_item *items = f->plan->items;
    const jn_item *before = NULL;

    for (uint32_t at = f->node->first_item; at != 0; at = items[at].next) {
        if (items[at].entry.kind != JN_CHANGE) {
            continue;
        }
        if (before != NULL && before->source != items[at].source && !is_settled(&before->entry)) {
            return true;
        }
        before = &items[at];
    }
    return false;
}

static bool has_old_bytes(const common_file *f)
{
    return f->old != NULL && jn_has_old_bytes(f->plan, f->old, f->now);
}

/* Whether the file's directory will stay. A directory cannot be hidden, and a program that finds
 * one takes another course. So a new one stays only for a job that works in it (directories.c), and
 * never for a reader. */
static bool has_lasting_directory(const common_file *f)
{
    jn_plan *plan = f->plan;
    const uint32_t parent = f->slot->parent;

    if (!jn_may_stay(plan, parent) || f->is_stranger || f->interest == JN_INTEREST_WRITES) {
        return true;
    }
    return jn_has_other_users(plan, parent);
}

/* Whether the snapshot needs neither the file nor its name, and the undo leaves its path as it
 * is. */
static bool may_stay(const common_file *f)
{
    const jn_plan *plan = f->plan;

    if (f->old != NULL || f->node->origin != JN_ORIGIN_NONE || f->node->names != 1) {
        return false;
    }
    for (uint32_t above = f->slot->parent; plan->nodes[above].slot != 0;) {
        const jn_slot *slot = &plan->slots[plan->nodes[above].slot];

        if (slot->is_changed && slot->target != above && !jn_may_stay(plan, above)) {
            return false;
        }
        above = slot->parent;
    }
    return true;
}

static bool may_hide(const common_file *f)
{
    return f->plan->can_hide && may_stay(f) && has_lasting_directory(f);
}

/* Whether another task of the array began the file together with the job, and has got further. Its
 * bytes must stay. */
static bool is_overtaken(const common_file *f)
{
    return f->likeness == JN_CONTINUED && f->interest == JN_INTEREST_WRITES && may_stay(f);
}

/* Whether the file holds nothing that the journal does not know. */
static bool has_known_bytes(const common_file *f)
{
    const jn_ahead_node *hidden = jn_ahead_find_hidden(&f->plan->ahead, f->now.path);

    if (hidden != NULL && jn_ahead_describes(hidden, &f->node->state)) {
        return true;
    }
    if (f->own == NULL) {
        return false;
    }
    return f->likeness == JN_EQUAL || (is_overtaken(f) && may_hide(f)) || has_old_bytes(f);
}

/* Takes the file and its name out of the undo. */
static void stay(const common_file *f)
{
    CAIRN_ASSERT(!jn_survives(f->node));
    CAIRN_ASSERT(f->slot->is_changed);
    CAIRN_ASSERT(f->slot->target == 0);
    f->node->sharing = JN_SHARING_STAYS;
    f->node->has_size = f->node->has_mode = false;
    f->slot->is_changed = false;
}

/* Leaves the file in place, and has it hidden from the job. */
static bool hide(const common_file *f, bool lingers)
{
    jn_plan *plan = f->plan;
    const jn_source *maker = &plan->sources[plan->items[f->slot->last_item].source];

    stay(f);
    if (lingers) {
        return jn_ahead_linger(&plan->ahead, f->now.path, maker->rank, &f->node->state) || jn_no_memory(plan);
    }
    return jn_ahead_hide(&plan->ahead, f->now.path, maker->rank, &f->node->state) || jn_no_memory(plan);
}

/* Counts the file in one of the plan's warnings. */
static void add_to(jn_fault *files, const common_file *f, const char *why)
{
    if (!jn_is_cache(f->now.path) && files->count++ == 0) {
        files->why = why;
        files->path = jn_copy(f->now.path);
    }
}

/* The job needs the file as the snapshot has it, so it rolls back although others use it. Warns of
 * that, unless the file is hidden anyway or its bytes do not change. */
static void withdraw(const common_file *f)
{
    if (jn_ahead_find_hidden(&f->plan->ahead, f->now.path) != NULL || has_old_bytes(f)) {
        return;
    }
    add_to(&f->plan->withdrawn, f, "is used by something other than this job, and must be rolled back");
}

/* Whether another job has emptied the file, and has not filled it yet. */
static bool is_being_rewritten(const common_file *f)
{
    const jn_plan *plan = f->plan;

    return f->likeness == JN_BEGUN && plan->is_in_flux != NULL &&
           plan->is_in_flux(plan->context, f->now.path, &f->node->state);
}

/* The bytes of a file that another job is writing cannot be compared yet, so none is given up. A
 * new file is that job's now. An old one rolls back, and what it holds is saved (unclaimed.c). */
static void yield_to_writer(const common_file *f, const char **why)
{
    if (!is_overtaken(f) && !is_being_rewritten(f)) {
        return;
    }
    if (may_stay(f)) {
        stay(f);
        add_to(&f->plan->ceded, f, "is being written by something other than this job, and is not rolled back");
        *why = NULL;
    } else if (!f->is_stranger) {
        jn_set_assumed(f->node, true);
        withdraw(f);
        *why = NULL;
    }
}

/* Whether another job reads the file. A process that merely has it open may be a viewer such as
 * `tail -f`. That follows a file which is being written, so such a process counts only if the job
 * has renamed the file into place, which shows that it is meant for others. */
static bool has_reader(const common_file *f)
{
    if (f->interest == JN_INTEREST_OPEN) {
        return f->slot->is_changed && f->slot->creation == 0;
    }
    return f->interest == JN_INTEREST_SHOWN || f->interest == JN_INTEREST_WRITES;
}

/* A lingering file is known by its size and time alone. So these must not change any more, and the
 * job's next version must get another time. A file system with whole seconds cannot promise
 * that. */
static bool has_telling_time(const common_file *f)
{
    const jn_plan *plan = f->plan;
    bool may_lag = false;

    for (uint32_t at = f->node->first_item; at != 0; at = plan->items[at].next) {
        const jn_entry *entry = &plan->items[at].entry;
        const jn_source *source = &plan->sources[plan->items[at].source];

        if (entry->kind != JN_CHANGE) {
            continue;
        }
        if (has(entry, JN_UNTIMED) || has(entry, JN_MAPPED)) {
            return false;
        }
        may_lag = source->is_distant && !source->is_ended && !is_settled(entry);
    }
    return !may_lag && (f->node->state.was_read || f->node->state.mtime % NS_PER_S != 0);
}

/* Whether somebody has read this new file, and it can safely be hidden now and removed later. */
static bool should_linger(const common_file *f)
{
    const jn_plan *plan = f->plan;
    const jn_entry *first = &plan->items[f->slot->first_name].entry;
    const jn_node *parent = &plan->nodes[f->slot->parent];
    const bool is_read = f->node->state.was_read || f->interest != JN_INTEREST_UNKNOWN;

    if (!is_read || !plan->can_linger || plan->ahead.count >= LINGERING_MAX || jn_is_cache(f->now.path)) {
        return false;
    }
    /* A later launch may run on another host, and not find the file there. */
    if ((jn_volume_flags(plan, f->node) & (JN_PRIVATE | JN_BY_PATH)) != 0) {
        return false;
    }
    /* The job first makes a directory here, whose paths would fail with ENOTDIR. */
    if (S_ISDIR(first->mode)) {
        return false;
    }
    /* The file could not be removed later from a directory with such a mode. */
    if (parent->has_mode && (parent->mode & S_IRWXU) != S_IRWXU) {
        return false;
    }
    if (!f->node->is_born || !has_telling_time(f) || !may_hide(f)) {
        return false;
    }
    return plan->admit_lingering(plan->context, f->now.path, f->node->state.size);
}

/* An undo that had to copy a removed file has given its entries to the copy. The file's other hard
 * links then look like strangers, but still have the inode and the time that those entries name. */
static bool is_split_link(const common_file *f)
{
    for (uint32_t at = f->own != NULL ? f->own->first_item : 0; at != 0; at = f->plan->items[at].next) {
        const jn_entry *entry = &f->plan->items[at].entry;

        if (entry->node.inode == f->node->state.inode && entry->mtime == f->node->state.mtime) {
            return true;
        }
    }
    return false;
}

/* Whether only another job can have put the known bytes there. An unknown inode does not prove it
 * if a creation may lack its entry or its result. Nor does a file server's time while the job was
 * still running, since that server has its own clock and may write late. */
static bool is_written_by_other(const common_file *f, const char *why)
{
    const jn_node *node = f->node;

    if (why != NULL) {
        return true;
    }
    if (jn_is_assumed(node) || node->state.mtime <= node->lost_until) {
        return false;
    }
    if (f->is_stranger) {
        return !is_split_link(f) && (!jn_may_be_new(node) || f->now.size > 0);
    }
    if ((jn_volume_flags(f->plan, node) & JN_REMOTE) != 0) {
        return node->state.mtime > jn_deadline(&f->plan->sources[f->plan->items[node->last_item].source]);
    }
    return !has_unfinished_change(f);
}

/* First decides whether a difference from the entries is only another job's writing of the same
 * bytes. If the file is then as good as the job's own, decides whether it is hidden, lingers or
 * goes. */
static bool judge(common_file *f, const char **why)
{
    jn_plan *plan = f->plan;
    jn_node *node = f->node;
    const bool is_moved = jn_survives(node) && node != f->old;
    const bool differs = *why != NULL || f->is_stranger || jn_is_assumed(node);
    const bool is_compared = !is_moved && (differs || has_other_time(f));
    bool is_used = has_reader(f);
    bool may_be_used = is_used; /* that is enough to keep the file, but not to warn */

    if (f->interest == JN_INTEREST_IGNORED) {
        return true;
    }
    if (is_compared && f->own != NULL) {
        f->likeness = jn_compare_written(plan, f->own, f->slot->last_item, f->now);
    }
    if (is_compared && has_known_bytes(f)) {
        is_used |= is_written_by_other(f, *why);
        may_be_used |= is_used || !jn_is_assumed(node);
        node->is_born |= !jn_survives(node);
        jn_set_assumed(node, false);
        *why = NULL;
    } else if (differs) {
        if (!jn_is_assumed(node)) {
            yield_to_writer(f, why);
        }
        return true;
    }
    if (may_be_used && node->is_born && may_hide(f)) {
        return hide(f, false);
    }
    if (is_used) {
        withdraw(f);
    } else if (should_linger(f)) {
        return hide(f, true);
    } else {
        add_to(&plan->taken_back, f, NULL);
    }
    return true;
}

/* Whether the rules of this file apply to the node. */
static bool is_considered(const jn_plan *plan, const jn_node *node)
{
    if (plan->interest_in == NULL || plan->force || jn_is_in_copy(plan, node)) {
        return false;
    }
    return jn_type(node->id) == S_IFREG && node->sharing == JN_SHARING_NONE && !jn_is_foreign(node);
}

/* Whether it is an old file that the job has written anew under the same name. */
static bool is_rewritten(const jn_plan *plan, const jn_node *node)
{
    return node->origin != JN_ORIGIN_NONE && !node->is_guarded && jn_is_saved_whole(plan, node);
}

/* Whether the job has mapped the file, and the undo leaves none of its present bytes. */
static bool is_mapped_whole(const jn_plan *plan, const jn_node *node)
{
    uint64_t restored = 0;
    bool is_mapped = false;

    for (uint32_t at = node->first_item; at != 0; at = plan->items[at].next) {
        is_mapped |= plan->items[at].entry.kind == JN_CHANGE && has(&plan->items[at].entry, JN_MAPPED);
    }
    for (size_t i = 0; i < node->piece_count; i++) {
        restored += node->pieces[i].range.to - node->pieces[i].range.from;
    }
    if (!is_mapped) {
        return false;
    }
    return jn_survives(node) ? node->has_size && restored == node->size : node->is_born;
}

/* Whether the file is NAME-shm of an SQLite database that nobody has open. Even a reader rebuilds
 * that file. It is only an index of NAME-wal, which is checked by itself, so it holds nobody's
 * data. */
static bool is_idle_index(jn_plan *plan, uint32_t index)
{
    static const char suffix[] = "-shm";
    const size_t length = sizeof suffix - 1;
    const jn_node *node = &plan->nodes[index];
    const jn_slot *slot = &plan->slots[node->slot];
    const size_t stem = strlen(slot->name) - jn_min(strlen(slot->name), length);

    if (strcmp(slot->name + stem, suffix) != 0 || !is_mapped_whole(plan, node)) {
        return false;
    }
    char *path = jn_node_path(plan, index);
    bool is_idle = path != NULL && plan->is_shared != NULL && !plan->is_shared(plan->context, path);

    if (is_idle) {
        memcpy(path + strlen(path) - length, "-wal", sizeof suffix);
        is_idle = jn_slot_of(plan, slot->parent, jn_base(path), false) != 0;
    }
    free(path);
    return is_idle;
}

bool jn_review_common(jn_plan *plan, uint32_t index, const char **why)
{
    jn_node *node = &plan->nodes[index];
    common_file f = {.plan = plan, .node = node, .slot = &plan->slots[node->slot], .own = node, .old = node};

    if (node->slot == 0 || !is_considered(plan, node)) {
        return true;
    }
    if (*why != NULL && is_idle_index(plan, index)) {
        *why = NULL;
        return true;
    }
    if (f.slot->is_changed) {
        f.own = node_or_null(plan, last_arrival(plan, f.slot));
        f.old = node_or_null(plan, f.slot->target);
    }
    if (f.old == node && !is_rewritten(plan, node)) {
        return true;
    }
    if (is_log(&f)) {
        return true;
    }
    char *path = jn_node_path(plan, index);

    if (path == NULL) {
        return jn_no_memory(plan);
    }
    f.now = (jn_present){path, node->state.size};
    f.is_stranger = node != f.own && node->first_item == 0 && !node->is_born;
    f.interest = plan->interest_in(plan->context, path);
    const bool ok = judge(&f, why);

    free(path);
    return ok && plan->fault.error == 0;
}

bool jn_is_replaced_by_equal(jn_plan *plan, uint32_t index)
{
    const jn_node *node = &plan->nodes[index];
    jn_state state = {0};

    if (!is_considered(plan, node) || !is_rewritten(plan, node)) {
        return false;
    }
    const jn_slot *slot = &plan->slots[node->hint];

    if (slot->is_changed || plan->nodes[slot->parent].state.mode == 0) {
        return false;
    }
    char *path = jn_slot_path(plan, node->hint);
    const bool is_found = path != NULL && plan->files->look(plan->files->context, path, true, &state) == 0;
    const bool is_equal =
        is_found && S_ISREG(state.mode) && jn_has_old_bytes(plan, node, (jn_present){path, state.size});

    free(path);
    return is_equal;
}
