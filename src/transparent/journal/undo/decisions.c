/* What a rollback does to each file, for the debug log. The plan is a pure core and cannot write
 * there, so this file reads the decisions from its slots and nodes. */
#include "foundation/os/debug_log.h"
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

/* Frees the path. */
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

/* The slot holds a node that the snapshot does not have there. */
static void describe_occupant(file_lines *lines, uint32_t at)
{
    const jn_plan *const plan = lines->plan;
    const uint32_t index = plan->slots[at].occupant;
    const char *fate = "removing it: the job has created it after the snapshot";

    if (plan->nodes[index].survives) {
        fate = "removing this name: the file got it after the snapshot";
    } else if (plan->nodes[index].is_foreign) {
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

static void describe_node(file_lines *lines, uint32_t index)
{
    const jn_plan *const plan = lines->plan;
    const jn_node *const node = &plan->nodes[index];
    uint64_t bytes = 0;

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
            add_line(&lines, jn_known_path(plan, i), "what may not be the job's is saved before the rollback");
        }
    }
    for (uint32_t at = 1; at <= plan->slot_count; at++) {
        const jn_slot *const slot = &plan->slots[at];
        const bool is_wrong = slot->is_changed && slot->occupant != slot->target;

        if (is_wrong && slot->occupant != 0) {
            describe_occupant(&lines, at);
        }
        if (is_wrong && slot->target != 0 && plan->nodes[slot->target].survives) {
            describe_target(&lines, at);
        }
    }
    for (uint32_t i = 0; i < plan->order_count; i++) {
        describe_node(&lines, plan->order[i]);
    }
    end_lines(&lines);
}

void jn_debug_kept(const jn_undo *u)
{
    file_lines lines = {.plan = &u->plan};

    for (uint32_t i = 1; CAIRN_DEBUG_IS_ON(DEBUG_JOURNAL) && i <= u->plan.node_count; i++) {
        if (u->plan.nodes[i].stays) {
            add_line(&lines, jn_known_path(&u->plan, i), "it is kept as it is: others use it too");
        }
    }
    end_lines(&lines);
}

void jn_debug_refused(const jn_undo *u)
{
    file_lines lines = {.plan = &u->plan};

    if (!CAIRN_DEBUG_IS_ON(DEBUG_JOURNAL) || u->plan.fault.error != 0) {
        return;
    }
    for (uint32_t i = 1; i <= u->plan.node_count; i++) {
        if (u->plan.nodes[i].is_foreign) {
            add_line(&lines, jn_known_path(&u->plan, i), "the rollback is refused: a change of it is not the job's");
        }
    }
    end_lines(&lines);
}
