/* Words the refusals and warnings of an undo.
 *
 * The pure core only collects *faults* in its plan (jn_fault in core/plan.h). Each kind of fault
 * has a count, the first path, and a phrase that says what is wrong with that path. This file makes
 * a message of them, which names one file however many there are:
 *
 *   PATH (and 2 more) PHRASE (expected 100 bytes, found 150 bytes). No file was touched. ADVICE
 *
 * A warning has the form "WHAT; CONSEQUENCE". One by which the job's result can differ makes the run
 * inexact (rundir/inexact.h). A few need the headers of the sources or the state of the hosts, which
 * the core lacks, so their conditions are here too. */
#include "foundation/base/fail.h"
#include "foundation/base/text.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/notify.h"
#include "foundation/os/time.h"
#include "transparent/journal/finding.h"
#include "transparent/journal/undo/undo.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define NS               INT64_C(1000000000)
#define SHOWN_PATH_BYTES 140

const char *jn_cite(const jn_undo *u, uint32_t item, char text[static JN_EVIDENCE_BYTES])
{
    const jn_item *cited = &u->plan.items[item];
    const char *step = u->sources.origins[cited->source].directory;
    char path[CAIRN_PATH_BYTES];

    (void)jn_path(path, step != NULL ? jn_base(step) : "", u->sources.origins[cited->source].name);
    (void)snprintf(text, JN_EVIDENCE_BYTES, "%.150s:%" PRIu64, step != NULL ? path : path + 1, cited->log_offset);
    return text;
}

/* Appends a value with its unit. A time may lie before 1970, so its seconds are rounded down. */
static void append_value(char text[static JN_EVIDENCE_BYTES], jn_aspect aspect, uint64_t value)
{
    const int64_t fraction = (((int64_t)value % NS) + NS) % NS;
    char date[CAIRN_TIMESTAMP_BYTES];

    if (aspect == JN_ASPECT_TIME) {
        (void)cairn_timestamp(date, ((int64_t)value / NS) - ((int64_t)value % NS < 0));
        (void)cairn_text_append(text, JN_EVIDENCE_BYTES, "%.19s.%09" PRId64 "Z", date, fraction);
    } else if (aspect == JN_ASPECT_DIGEST) {
        (void)cairn_text_append(text, JN_EVIDENCE_BYTES, "checksum %016" PRIx64, value);
    } else if (aspect != JN_ASPECT_INODE) {
        (void)cairn_text_append(text, JN_EVIDENCE_BYTES, "%" PRIu64 " %s%s", value,
                                aspect == JN_ASPECT_SIZE ? "byte" : "link", cairn_plural(value));
    } else if (value != 0) {
        (void)cairn_text_append(text, JN_EVIDENCE_BYTES, "inode %" PRIu64, value);
    } else {
        (void)cairn_text_append(text, JN_EVIDENCE_BYTES, "nothing");
    }
}

static void append_difference(char text[static JN_EVIDENCE_BYTES], const jn_evidence *evidence)
{
    (void)cairn_text_append(text, JN_EVIDENCE_BYTES, "expected ");
    append_value(text, evidence->aspect, evidence->expected);
    (void)cairn_text_append(text, JN_EVIDENCE_BYTES, ", found ");
    append_value(text, evidence->aspect, evidence->found);
}

/* Inodes, checksums and entries tell a user nothing, so only the debug log has them. */
static bool is_for_user(const jn_evidence *evidence)
{
    const jn_aspect aspect = evidence->aspect;

    return evidence->expected != evidence->found &&
           (aspect == JN_ASPECT_SIZE || aspect == JN_ASPECT_TIME || aspect == JN_ASPECT_LINKS);
}

const char *jn_evidence_text(const jn_undo *u, const jn_evidence *evidence, char text[static JN_EVIDENCE_BYTES])
{
    char entry[JN_EVIDENCE_BYTES];

    text[0] = '\0';
    if (evidence->aspect == JN_ASPECT_NAMES) {
        (void)cairn_text_append(text, JN_EVIDENCE_BYTES, "expected only the job's files, found another; ");
    } else if (evidence->aspect == JN_ASPECT_HISTORY) {
        (void)cairn_text_append(text, JN_EVIDENCE_BYTES, "expected no change between the job's calls, found one; ");
    } else if (evidence->expected != evidence->found) {
        append_difference(text, evidence);
        (void)cairn_text_append(text, JN_EVIDENCE_BYTES, "; ");
    }
    (void)cairn_text_append(text, JN_EVIDENCE_BYTES, "journal entry %s",
                            evidence->item != 0 ? jn_cite(u, evidence->item, entry) : "missing");
    return text;
}

/* Writes the first path of a fault, with what is wrong with it. A long path loses its beginning. */
static void describe(const jn_undo *u, const jn_fault *fault, char *text, size_t capacity)
{
    const char *path = fault->path != NULL ? fault->path : u->journal->directory;
    const size_t skipped = strlen(path) - jn_min(strlen(path), SHOWN_PATH_BYTES);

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

/* fault->source is set if the file is on an absent host, and is_gone if a directory is missing. */
static const char *advice_for(const jn_undo *u, const jn_fault *fault, char *text, size_t capacity)
{
    if (fault->is_gone) {
        return "Move that directory back, or add --force to resume without what it held";
    }
    (void)snprintf(text, capacity, "%s, or add --force to resume %s",
                   fault->source != 0 ? "Run on that host" : "Take that change back",
                   u->plan.lost.count > 0
                       ? "without what is lost, which does no harm to an exact copy, or a log that is not read"
                       : "all the same, which sets the changed file aside as NAME.cairn-aside-*");
    return text;
}

cairn_status jn_explain(const jn_undo *u)
{
    /* Of several foreign changes, the message names one that not even `force` rolls back. */
    jn_fault fault = u->plan.fault.error == 0 && u->plan.lost.count > 0 ? u->plan.lost : u->plan.fault;
    char text[2 * sizeof u->error->text];
    char part[JN_EVIDENCE_BYTES] = "";

    fault.count = u->plan.fault.count;
    describe(u, &fault, text, sizeof text);
    if (fault.invariant != 0) {
        return cairn_fail(u->error, CAIRN_E_MISMATCH,
                          "internal error: the rollback of %s would violate invariant %u (%s). No file was touched. "
                          "Please report this bug with the output of `cairn report` and `cairn show --journal`",
                          text, fault.invariant, fault.why);
    }
    if (fault.error != 0) {
        (void)cairn_fail_errno(u->error, fault.error, text, fault.why);
        if (fault.error == EBADMSG) { /* saved bytes are damaged */
            u->error->status = CAIRN_E_CORRUPT;
        }
        return u->error->status;
    }
    const bool has_evidence = fault.node != 0 && fault.source == 0 && !fault.is_gone;

    if (has_evidence && is_for_user(&u->plan.nodes[fault.node].evidence)) {
        append_difference(part, &u->plan.nodes[fault.node].evidence);
        (void)cairn_text_append(text, sizeof text, " (%s)", part);
    }
    (void)cairn_text_append(text, sizeof text, ". No file was touched. %s", advice_for(u, &fault, part, sizeof part));

    /* The beginning of the path matters less than the advice. */
    const size_t excess = strlen(text) - jn_min(strlen(text), sizeof u->error->text - sizeof "...");

    return cairn_fail(u->error, CAIRN_E_MISMATCH, "%s%s", excess > 0 ? "..." : "", text + excess);
}

cairn_status jn_log_failure(const jn_undo *u, int failure)
{
    return failure == 0 ? CAIRN_OK : cairn_fail_errno(u->error, failure, u->journal->directory, "write the journal");
}

void jn_warn(const jn_undo *u, const char *what, const char *consequence)
{
    char text[sizeof(cairn_error) + CAIRN_PATH_BYTES + 400];

    (void)snprintf(text, sizeof text, "%s; %s", what, consequence);
    CAIRN_DEBUG(DEBUG_JOURNAL, "%s", text);
    u->journal->options.warn(u->journal->options.context, text);
}

/* For what a rollback cannot put right. With --force the user has accepted that. */
static void record_inexact(const jn_undo *u, const char *file, const char *what, const char *consequence)
{
    if (u->force) {
        jn_warn(u, what, consequence);
        return;
    }
    const cairn_inexact finding = jn_finding_of(&u->journal->options, file);

    CAIRN_DEBUG(DEBUG_JOURNAL, "%s; %s", what, consequence);
    cairn_inexact_record(&finding, "%s; %s", what, consequence);
}

cairn_status jn_object(const jn_undo *u, const char *what, const char *cure, const char *consequence)
{
    if (u->force) {
        jn_warn(u, what, consequence);
        return CAIRN_OK;
    }
    return cairn_fail(u->error, CAIRN_E_MISMATCH, "%s. No file was touched. %s, or add --force to resume all the same",
                      what, cure);
}

/* Warns of a shared file that a lost host has mapped. The fence stops the system calls of a program
 * that still runs there, but not its stores into a mapping. */
static void warn_of_mappings(const jn_undo *u)
{
    char text[sizeof u->error->text];

    for (uint32_t i = 1; u->mapped.count > 0 && i <= u->plan.node_count; i++) {
        const jn_node *node = &u->plan.nodes[i];
        const uint32_t source = jn_table_get(&u->mapped, node->id.volume, node->id.inode);
        const bool is_exposed = source != 0 && jn_survives(node) && (jn_volume_flags(&u->plan, node) & JN_REMOTE) != 0;
        char *path = is_exposed ? jn_node_path(&u->plan, i) : NULL;

        if (path != NULL) {
            (void)snprintf(text, sizeof text, "%.300s was mapped for writing on host %.100s, which has failed", path,
                           u->sources.headers[source - 1].host);
            record_inexact(u, path, text,
                           "make sure that the program no longer runs there, or it may still change that file");
            free(path);
            return;
        }
    }
}

/* Whether the source of this JN_NAME item, the change of a name, may have lost later entries about
 * that directory, while their files are still there. If so, *reason says why. */
static bool may_lack_names(const jn_undo *u, const jn_item *item, const char **reason)
{
    const jn_source *source = &u->sources.items[item->source];
    const jn_header *header = &u->sources.headers[item->source];
    const jn_node *directory = &u->plan.nodes[u->plan.slots[item->slot].parent];
    const bool may_have_lost_entries = source->is_distant && !source->is_ended && !source->is_undo;

    if (!may_have_lost_entries || directory->state.mode == 0) {
        return false;
    }
    if (header->version == 2 && (header->flags & JN_SYNCS_NAMES) == 0) {
        *reason = "an earlier release of Cairn wrote it on a host that has failed";
        return true;
    }
    /* New names in a tmpfs are recorded without a sync, since a crash takes the files along. But
     * the files remain if the host has stayed up, and only the journal's storage was mounted
     * anew. */
    *reason = "its storage has failed";
    return (jn_volume_flags(&u->plan, directory) & JN_IN_MEMORY) != 0 && header->boot == u->boots[u->rank] &&
           header->mount != u->mounts[u->rank];
}

/* Without an entry, a file of the job cannot be told from that of another, so all such files
 * stay. */
static void warn_of_lost_names(const jn_undo *u)
{
    char text[sizeof u->error->text];
    const char *reason = NULL;

    for (uint32_t at = u->plan.item_count; at > 0; at--) {
        const jn_item *item = &u->plan.items[at];

        if (item->entry.kind == JN_NAME && may_lack_names(u, item, &reason)) {
            char *path = jn_node_path(&u->plan, u->plan.slots[item->slot].parent);

            (void)snprintf(text, sizeof text,
                           "the journal may lack the last files that the job has created, as in %.300s, because %s",
                           path != NULL ? path : "?", reason);
            record_inexact(u, path, text,
                           "files without a record stay where they are, and the program may find them there");
            free(path);
            return;
        }
    }
}

/* Whether the job's changes of a file may remain under a name that links.c has not found. The file
 * is gone, was there at the snapshot, and was changed. In `search`, JN_LINKED says that its hard
 * links were searched for, and JN_DONE that all were found. */
static bool may_stay_changed(const jn_plan *plan, const jn_node *node)
{
    const bool is_missing = node->state.mode == 0 && !jn_is_freed(node) && jn_reach_of(plan, node) == JN_HERE;
    const bool is_changed = node->origin != JN_ORIGIN_NONE && node->edit != JN_EDIT_NONE;

    return is_missing && is_changed && (node->search & (JN_LINKED | JN_DONE)) == JN_LINKED;
}

static void warn_of_unknown_links(const jn_undo *u)
{
    jn_fault files = {.why =
                          "was changed after the snapshot and is gone, but had a hard link that Cairn has not found"};
    char text[sizeof u->error->text];

    for (uint32_t i = 1; i <= u->plan.node_count; i++) {
        if (may_stay_changed(&u->plan, &u->plan.nodes[i]) && files.count++ == 0) {
            files.path = jn_known_path(&u->plan, i);
        }
    }
    if (files.count > 0) {
        describe(u, &files, text, sizeof text);
        record_inexact(u, files.path, text,
                       "if that link still exists, it keeps the changes, and results that use it may be wrong");
    }
    free(files.path);
}

/* A lost host or lost writes explain the `assumed` nodes, while the `forced` ones need --force. */
void jn_warn_of_unclaimed(const jn_undo *u, const char *top)
{
    char text[sizeof u->error->text];
    char consequence[CAIRN_PATH_BYTES + 300];

    if (u->plan.forced.count > 0) {
        describe(u, &u->plan.forced, text, sizeof text);
        (void)snprintf(consequence, sizeof consequence,
                       "--force rolls it back, and what may not be this job's is kept in %s", top);
        jn_warn(u, text, consequence);
    }
    if (u->plan.assumed.count > 0) {
        describe(u, &u->plan.assumed, text, sizeof text);
        (void)snprintf(consequence, sizeof consequence,
                       "it is rolled back, and what may not be this job's is kept in %s. A failed host or storage "
                       "explains that; but if another job writes the file too, the two conflict",
                       top);
        jn_warn(u, text, consequence);
    }
}

/* No sign of a reader is reliable, so this note appears whether or not there is one. */
void jn_report_taken_back(const jn_undo *u)
{
    jn_fault files = u->plan.taken_back;
    char text[sizeof u->error->text];

    if (files.count > 0) {
        files.why = "was written after the snapshot, and is rolled back until the job writes it again";
        describe(u, &files, text, sizeof text);
        cairn_notify(CAIRN_NOTE, "%s", text);
    }
}

/* Both faults are about files to which other jobs append too. */
void jn_warn_of_doubts(const jn_undo *u)
{
    char text[sizeof u->error->text];

    if (u->plan.doubtful.count > 0) {
        describe(u, &u->plan.doubtful, text, sizeof text);
        record_inexact(u, u->plan.doubtful.path, text,
                       "they may be another job's, so they stay, and some of the job's lines may be doubled");
    }
    if (u->plan.unconfirmed.count > 0) {
        describe(u, &u->plan.unconfirmed, text, sizeof text);
        record_inexact(u, u->plan.unconfirmed.path, text,
                       "it is not written again, so one line may be missing if other jobs write the very same text");
    }
}

/* A checked plan has `fault` and `lost` only with --force; they are the foreign changes.
 * core/plan.h says what the other faults collect. */
void jn_warn_of_plan(const jn_undo *u)
{
    char text[sizeof u->error->text];

    if (u->plan.fault.count > 0) {
        describe(u, &u->plan.fault, text, sizeof text);
        jn_warn(u, text,
                "what the job has written is rolled back all the same; an edited file, or a foreign one in the way, is "
                "kept as NAME.cairn-aside-*");
    }
    if (u->plan.lost.count > 0) {
        describe(u, &u->plan.lost, text, sizeof text);
        jn_warn(u, text,
                "not even --force can roll that back, so the program's results may be wrong if it needs that file. "
                "An edited file is kept as NAME.cairn-aside-*");
    }
    if (u->is_dry) {
        jn_warn_of_unclaimed(u, "DIR/unclaimed when the run resumes");
    }
    if (u->plan.withdrawn.count > 0) {
        describe(u, &u->plan.withdrawn, text, sizeof text);
        jn_warn(u, text, "until this job has written it again, other jobs find its earlier contents, or no file");
    }
    if (u->plan.ceded.count > 0) {
        describe(u, &u->plan.ceded, text, sizeof text);
        jn_warn(u, text, "that is harmless if both write the same bytes, and otherwise the two conflict");
    }
    if (u->plan.revived.count > 0) {
        describe(u, &u->plan.revived, text, sizeof text);
        jn_warn(u, text, "the program is writing it, so it comes back");
    }
    warn_of_mappings(u);
    warn_of_lost_names(u);
    warn_of_unknown_links(u);
}
