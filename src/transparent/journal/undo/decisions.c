/* Writes to the debug log what a rollback does to each file, and why.
 *
 * The plan is made by a pure core, which cannot write there. So this file reads the decisions from
 * the plan's slots and nodes, and changes nothing. Its lines look like these:
 *
 *   /data/tmp: removing it: the job has created it after the snapshot
 *   /data/log: truncating it from 150 to 100 bytes
 *
 * A slot's *target* is the node that it had at the snapshot, and its *occupant* the one that it has
 * now. A node *survives* if the restored files include it. Its has_size says that its contents are
 * restored, to `size` bytes, and `state` describes it as it is now (core/node.h). */
#include "foundation/os/debug_log.h"
#include "transparent/journal/print.h"
#include "transparent/journal/undo/undo.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define LINES_MAX  1000 /* more would push the rest of the run out of the log */
#define TEXT_BYTES 1024

typedef struct file_lines {
    const jn_plan *plan;
    size_t count;
} file_lines;

/* Writes a line about a path, which may be NULL, and frees that path. */
static CAIRN_PRINTF(3, 4) void add_line(file_lines *lines, char *path, const char *format, ...)
{
    char text[TEXT_BYTES];
    va_list arguments;

    if (lines->count++ < LINES_MAX) {
        va_start(arguments, format);
        (void)vsnprintf(text, sizeof text, format, arguments);
        va_end(arguments);
        CAIRN_DEBUG(DEBUG_JOURNAL, "%s: %s", path != NULL ? path : "?", text);
    }
    free(path);
}

static void end_lines(const file_lines *lines)
{
    if (lines->count > LINES_MAX) {
        CAIRN_DEBUG(DEBUG_JOURNAL, "%zu more lines about files are left out", lines->count - LINES_MAX);
    }
}

/* Shows one entry of the journal. No contents of a file get into the log. */
static void describe_item(file_lines *lines, const jn_undo *u, uint32_t at)
{
    const jn_item *item = &u->plan.items[at];
    char citation[JN_EVIDENCE_BYTES];
    char text[TEXT_BYTES] = "";
    FILE *out = at != 0 ? fmemopen(text, sizeof text - 1, "w") : NULL;

    if (out != NULL) {
        jn_print_entry(out, &item->entry, item->text);
        jn_print_details(out, &item->entry);
        (void)fclose(out);
        add_line(lines, jn_copy(jn_cite(u, at, citation)), "%s", text);
    }
}

/* Says why a node is not as the job has left it, and shows the entry from which it differs. */
static void describe_verdict(file_lines *lines, const jn_undo *u, uint32_t index, const char *consequence)
{
    const jn_node *node = &u->plan.nodes[index];
    char evidence[JN_EVIDENCE_BYTES];

    add_line(lines, jn_known_path(&u->plan, index), "%s: it %s (%s)", consequence,
             node->why != NULL ? node->why : "differs", jn_evidence_text(u, &node->evidence, evidence));
    describe_item(lines, u, node->evidence.item);
}

/* The slot holds a node that the snapshot does not have there. */
static void describe_occupant(file_lines *lines, uint32_t at)
{
    const jn_plan *const plan = lines->plan;
    const uint32_t index = plan->slots[at].occupant;
    const char *fate = "removing it: the job has created it after the snapshot";

    if (jn_survives(&plan->nodes[index])) {
        fate = "removing this name: the file got it after the snapshot";
    } else if (jn_is_foreign(&plan->nodes[index])) {
        fate = "renaming it to NAME.cairn-aside-*: it is in the way, and is not the job's";
    } else if (jn_may_stay(plan, index)) {
        fate = "removing it unless others use it: the job has created this directory after the snapshot";
    }
    add_line(lines, jn_slot_path(plan, at), "%s", fate);
}

/* The slot lacks the node that the snapshot has there. */
static void describe_target(file_lines *lines, uint32_t at)
{
    const jn_plan *const plan = lines->plan;
    const uint32_t index = plan->slots[at].target;

    if (plan->nodes[index].state.mode == 0) {
        add_line(lines, jn_slot_path(plan, at), "creating it anew: the job has removed it after the snapshot");
        return;
    }
    char *const source = jn_node_path(plan, index);

    add_line(lines, jn_slot_path(plan, at), "%s %s",
             plan->nodes[index].slot != 0 ? "renaming it back from"
                                          : "restoring it, since the job has removed or replaced it, from",
             source != NULL ? source : "?");
    free(source);
}

/* Says how the contents and the mode of a surviving node are restored. */
static void describe_node(file_lines *lines, uint32_t index)
{
    const jn_plan *const plan = lines->plan;
    const jn_node *const node = &plan->nodes[index];
    uint64_t bytes = 0; /* that are written back */

    for (size_t i = 0; i < node->piece_count; i++) {
        bytes += node->pieces[i].range.to - node->pieces[i].range.from;
    }
    if (node->has_size && node->state.size != node->size) {
        add_line(lines, jn_known_path(plan, index), "%s it from %" PRIu64 " to %" PRIu64 " bytes",
                 node->state.size > node->size ? "truncating" : "extending", node->state.size, node->size);
    }
    if (node->has_size && bytes > 0) {
        add_line(lines, jn_known_path(plan, index), "writing back %" PRIu64 " bytes that the job has changed", bytes);
    }
    if (node->has_size && bytes == 0 && node->state.size == node->size) {
        add_line(lines, jn_known_path(plan, index), "it has the %" PRIu64 " bytes of the snapshot already", node->size);
    }
    if (node->has_mode && node->state.mode != 0 && (node->state.mode & 07777) != node->mode) {
        add_line(lines, jn_known_path(plan, index), "restoring its mode from %o to %o", node->state.mode & 07777,
                 node->mode);
    }
}

void jn_debug_plan(const jn_undo *u)
{
    const jn_plan *const plan = &u->plan;
    file_lines lines = {.plan = plan};

    if (!CAIRN_DEBUG_IS_ON(DEBUG_JOURNAL)) {
        return;
    }
    CAIRN_DEBUG(DEBUG_JOURNAL, "the plan of this host is made; journal entries: %u, in files: %zu", plan->item_count,
                plan->source_count);
    for (uint32_t i = 1; i <= plan->node_count; i++) {
        if (plan->nodes[i].is_unclaimed) {
            describe_verdict(&lines, u, i, "what may not be the job's is saved before the rollback");
        } else if (plan->nodes[i].verdict != JN_NODE_OWN) {
            describe_verdict(&lines, u, i, jn_is_foreign(&plan->nodes[i]) ? "--force applies" : "writes were lost");
        }
    }
    for (uint32_t at = 1; at <= plan->slot_count; at++) {
        const jn_slot *const slot = &plan->slots[at];
        const bool is_wrong = slot->is_changed && slot->occupant != slot->target;

        if (is_wrong && slot->occupant != 0) {
            describe_occupant(&lines, at);
        }
        if (is_wrong && slot->target != 0 && jn_survives(&plan->nodes[slot->target])) {
            describe_target(&lines, at);
        }
    }
    for (uint32_t i = 0; i < plan->order_count; i++) {
        describe_node(&lines, plan->order[i]);
    }
    end_lines(&lines);
}

/* Lists the nodes that the undo has left alone for other jobs. */
void jn_debug_kept(const jn_undo *u)
{
    file_lines lines = {.plan = &u->plan};

    for (uint32_t i = 1; CAIRN_DEBUG_IS_ON(DEBUG_JOURNAL) && i <= u->plan.node_count; i++) {
        if (jn_stays(&u->plan.nodes[i])) {
            add_line(&lines, jn_known_path(&u->plan, i), "it is kept as it is: others use it too");
        }
    }
    end_lines(&lines);
}

/* Shows the entries of the node that violates an invariant, or the foreign changes that were
 * found. */
void jn_debug_refused(const jn_undo *u)
{
    file_lines lines = {.plan = &u->plan};

    if (!CAIRN_DEBUG_IS_ON(DEBUG_JOURNAL)) {
        return;
    }
    if (u->plan.fault.invariant != 0) {
        for (uint32_t at = 1; at <= u->plan.item_count; at++) {
            if (u->plan.items[at].node == u->plan.fault.node) {
                describe_item(&lines, u, at);
            }
        }
    }
    for (uint32_t i = 1; u->plan.fault.error == 0 && i <= u->plan.node_count; i++) {
        if (jn_is_foreign(&u->plan.nodes[i])) {
            describe_verdict(&lines, u, i, "the rollback is refused");
        }
    }
    end_lines(&lines);
}
