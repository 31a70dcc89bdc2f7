/* The refusals and warnings of an undo. */
#include "foundation/base/fail.h"
#include "foundation/base/text.h"
#include "transparent/journal/undo/undo.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Writes the first path of a fault, with what is wrong with it. */
static void describe(const jn_undo *u, const jn_fault *fault, char *text, size_t capacity)
{
    const char *path = fault->path != NULL ? fault->path : u->journal->directory;
    const size_t skipped = strlen(path) - jn_min(strlen(path), 140);

    (void)snprintf(text, capacity, "%s%s", skipped > 0 ? "..." : "", path + skipped);
    if (fault->count > 1 && !fault->is_gone) {
        (void)cairn_text_append(text, capacity, " (and %zu more)", fault->count - 1);
    }
    if (fault->source != 0) {
        (void)cairn_text_append(text, capacity, " is on the own disk of host %s, which takes no part now",
                                u->sources.headers[fault->source - 1].host);
    } else if (fault->error == 0) {
        (void)cairn_text_append(text, capacity, " %s", fault->why);
    }
}

cairn_status jn_explain(const jn_undo *u)
{
    jn_fault first = u->plan.fault.error == 0 && u->plan.lost.count > 0 ? u->plan.lost : u->plan.fault;
    const jn_fault *fault = &first;
    char text[sizeof u->error->text];

    first.count = u->plan.fault.count;
    describe(u, fault, text, sizeof text);
    if (fault->error != 0) {
        (void)cairn_fail_errno(u->error, fault->error, text, fault->why);
        return u->error->status = fault->error == EBADMSG ? CAIRN_E_CORRUPT : u->error->status;
    }
    if (fault->is_gone) {
        return cairn_fail(u->error, CAIRN_E_MISMATCH,
                          "%s. No file was touched. Move that directory back, or add --force to resume without what "
                          "it held",
                          text);
    }
    return cairn_fail(u->error, CAIRN_E_MISMATCH, "%s. No file was touched. %s, or add --force to resume %s", text,
                      fault->source != 0 ? "Run on that host" : "Take that change back",
                      u->plan.lost.count > 0
                          ? "without what is lost, which does no harm to an exact copy, or a log that is not read"
                          : "all the same, as is right if the storage has lost writes");
}

cairn_status jn_log_failure(const jn_undo *u, int failure)
{
    return failure == 0 ? CAIRN_OK : cairn_fail_errno(u->error, failure, u->journal->directory, "write the journal");
}

void jn_warn(const jn_undo *u, const char *what, const char *consequence)
{
    char text[sizeof(cairn_error) + 400];

    (void)snprintf(text, sizeof text, "%s; %s", what, consequence);
    u->journal->options.warn(u->journal->options.context, text);
}

/* The fence stops system calls, but no store. */
static void warn_of_mappings(const jn_undo *u)
{
    char text[sizeof u->error->text];

    for (uint32_t i = 1; u->mapped.count > 0 && i <= u->plan.node_count; i++) {
        const jn_node *node = &u->plan.nodes[i];
        const uint32_t source = jn_table_get(&u->mapped, node->id.volume, node->id.inode);
        char *path = source != 0 && node->survives && (jn_volume_flags(&u->plan, node) & JN_REMOTE) != 0
                         ? jn_node_path(&u->plan, i)
                         : NULL;

        if (path != NULL) {
            (void)snprintf(text, sizeof text, "%.300s was mapped for writing on host %.100s, which has failed", path,
                           u->sources.headers[source - 1].host);
            jn_warn(u, text, "make sure that the program no longer runs there, or it may still change that file");
            free(path);
            return;
        }
    }
}

/* Nothing tells the job's files without a record from those of others, so they all stay. */
static void warn_of_lost_names(const jn_undo *u)
{
    char text[sizeof u->error->text];

    for (uint32_t at = 1; u->rank == 0 && at <= u->plan.item_count; at++) {
        const jn_item *item = &u->plan.items[at];
        const jn_source *source = &u->sources.items[item->source];
        const jn_header *header = &u->sources.headers[item->source];

        if (source->is_distant && !source->is_ended && !source->is_undo && item->entry.kind == JN_NAME &&
            header->version == 2 && (header->flags & JN_SYNCS_NAMES) == 0) {
            (void)snprintf(text, sizeof text,
                           "an earlier release of Cairn wrote the journal on host %.100s, and may have lost the "
                           "last new names in new directories and in numbered series",
                           header->host);
            jn_warn(u, text, "files without a record stay where they are, and the program may find them there");
            return;
        }
    }
}

void jn_warn_of_unclaimed(const jn_undo *u, const char *top)
{
    char text[sizeof u->error->text];
    char consequence[400] = "it holds no data, and is removed";

    describe(u, &u->plan.unrecorded, text, sizeof text);
    if (top != NULL) {
        (void)snprintf(consequence, sizeof consequence,
                       "all such files are moved to %.300s: take back those that are not the job's", top);
    }
    jn_warn(u, text, consequence);
}

void jn_warn_of_plan(const jn_undo *u)
{
    char text[sizeof u->error->text];

    if (u->plan.fault.count > 0) {
        describe(u, &u->plan.fault, text, sizeof text);
        jn_warn(u, text,
                "what the job has written is rolled back all the same; a foreign file in the way becomes "
                "NAME.cairn-aside-*");
    }
    if (u->plan.lost.count > 0) {
        describe(u, &u->plan.lost, text, sizeof text);
        jn_warn(u, text,
                "not even --force can roll that back, so the program's results may be wrong if it needs that file");
    }
    if (u->plan.assumed.count > 0) {
        describe(u, &u->plan.assumed, text, sizeof text);
        jn_warn(
            u, text,
            "its time fits a failure of a host or of the storage, so it is taken for the job's, and is rolled back");
    }
    warn_of_mappings(u);
    warn_of_lost_names(u);
    if (u->plan.skipped.count > 0) {
        describe(u, &u->plan.skipped, text, sizeof text);
        jn_warn(u, text, "what the job has created there after the snapshot is not removed");
    }
}
