/* Recognises a copy of a run, and keeps its undo from harming the original.
 *
 * A user may copy a stopped run, as with `cp -a case case2`, and resume both
 * (docs/internals/moving.md). The journal knows files by their inodes, and in the copy those mean
 * nothing. So the core must be told to recognise files by their names instead (core/moved.c). Two
 * files in the journal's directory tell a copy:
 *
 *   identity  the inode and the time of birth of that directory, and a digest of the working
 *             directory's name, as three hexadecimal numbers
 *   origin    the path of that directory
 *
 * What was not copied is shared: the files outside the working directory, and the temporary files
 * of a host on which both copies run. The second half of this file refuses to roll those back. */
#include "foundation/base/fail.h"
#include "foundation/base/parse.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/rundir/config.h"
#include "transparent/journal/undo/undo.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#define IDENTITY_BYTES 80

static uint64_t digest_of(const cairn_journal *journal, const char *name)
{
    return name[0] != '\0' ? journal->disk.files.digest(name, strlen(name)) : 0;
}

/* Whether the path `origin` leads to another directory than the journal's. */
static bool has_original(const cairn_journal *journal, const char *origin)
{
    char present[CAIRN_PATH_BYTES];
    struct stat there;
    struct stat here;

    if (stat(cairn_journal_present_path(journal, origin, present), &there) != 0 ||
        stat(journal->directory, &here) != 0) {
        return false;
    }
    return there.st_ino != here.st_ino || there.st_dev != here.st_dev;
}

/* Parses the text of the file `identity`. */
static bool parse_identity(const char *at, cairn_directory_id *id, uint64_t *name)
{
    if (!cairn_take_hex(&at, &id->inode) || !cairn_take_text(&at, " ")) {
        return false;
    }
    return cairn_take_hex(&at, &id->born_ns) && cairn_take_text(&at, " ") && cairn_take_hex(&at, name);
}

/* Refuses a journal that was copied without the working directory, while its original still exists.
 * Its entries are about the files of the original, whose run may still need them. Then records the
 * journal's present path. */
static cairn_status check_origin(const jn_undo *u)
{
    const char *directory = u->journal->directory;
    char path[CAIRN_PATH_BYTES];
    char origin[CAIRN_PATH_BYTES];
    char text[sizeof u->error->text];

    (void)cairn_file_read_start(cairn_path_join(path, directory, "origin"), origin, sizeof origin);
    (void)snprintf(text, sizeof text, "this journal is a copy of %.200s, and describes the files of that run", origin);
    /* `original` is set only if the working directory was copied too, from one that still
     * exists. */
    const bool is_dir_alone = u->journal->workdir.original[0] == '\0' && has_original(u->journal, origin);

    if (is_dir_alone &&
        jn_object(u, text, "Copy the working directory with its DIR", "both runs write the same files") != CAIRN_OK) {
        return CAIRN_E_MISMATCH;
    }
    if (u->is_dry || strcmp(origin, directory) == 0) {
        return CAIRN_OK;
    }
    return cairn_replace_file(path, directory, strlen(directory), u->error);
}

cairn_status jn_check_identity(jn_undo *u)
{
    const cairn_workdir *workdir = &u->journal->workdir;
    char path[CAIRN_PATH_BYTES];
    char text[IDENTITY_BYTES];
    char what[sizeof u->error->text];
    cairn_directory_id id = {0};
    uint64_t name = 0;
    const bool has_file =
        cairn_file_read_line(cairn_path_join(path, u->journal->directory, "identity"), text, sizeof text);
    const bool is_known = has_file && parse_identity(text, &id, &name);
    bool has_name = !is_known || name == 0; /* DIR/workdir has the recorded name, if there is one */

    if (is_known) {
        u->is_copy = !cairn_directory_id_equal(id, cairn_directory_id_of(u->journal->directory));
    } else { /* the file is damaged, or an earlier release has left none */
        u->is_copy = has_file || workdir->copy != 0;
    }
    u->must_identify = !is_known || u->is_copy || name != digest_of(u->journal, cairn_workdir_name(workdir));
    for (size_t i = 0; i < workdir->names.count; i++) {
        has_name |= name == digest_of(u->journal, workdir->names.items[i]);
    }
    (void)snprintf(what, sizeof what, "%.300s names another working directory than DIR/workdir", path);
    if (!has_name &&
        jn_object(u, what, "Restore them from a copy", "the programs may write to the old one") != CAIRN_OK) {
        return CAIRN_E_MISMATCH;
    }
    return check_origin(u);
}

/* In a copy, this first logs the new inode of each node, so that the next undo finds the nodes by
 * their inodes again. Entries before the snapshot get no such translation, and so the journal is
 * marked as not reaching back to them (jn_set_pruning). */
cairn_status jn_write_identity(jn_undo *u)
{
    const cairn_journal *journal = u->journal;
    const cairn_directory_id id = cairn_directory_id_of(journal->directory);
    char path[CAIRN_PATH_BYTES];
    char text[IDENTITY_BYTES];
    const int bytes = snprintf(text, sizeof text, "%" PRIx64 " %" PRIx64 " %" PRIx64 "\n", id.inode, id.born_ns,
                               digest_of(journal, cairn_workdir_name(&journal->workdir)));

    if (u->is_copy && !jn_plan_adopt(&u->plan, &u->log->log)) {
        return jn_explain(u);
    }
    if (u->is_copy && u->sources.position.attempt > 0 &&
        !jn_set_pruning(journal->directory, u->sources.position.attempt)) {
        return jn_log_failure(u, errno);
    }
    return cairn_replace_file(cairn_path_join(path, journal->directory, "identity"), text, (size_t)bytes, u->error);
}

/* The identity that this writes is that of no directory, so the next undo finds a copy again. */
cairn_status jn_remain_copy(const jn_undo *u, uint64_t oldest)
{
    const char *directory = u->journal->directory;
    char path[CAIRN_PATH_BYTES];
    char text[IDENTITY_BYTES];
    const int bytes = snprintf(text, sizeof text, "ffffffffffffffff 1 %" PRIx64 "\n",
                               digest_of(u->journal, cairn_workdir_name(&u->journal->workdir)));
    const cairn_status status =
        cairn_replace_file(cairn_path_join(path, directory, "identity"), text, (size_t)bytes, u->error);

    if (status != CAIRN_OK) {
        return status;
    }
    return jn_set_pruning(directory, oldest) ? CAIRN_OK : jn_log_failure(u, errno);
}

/* ---------------------------------------------------------------- files outside */

/* Whether the node is a regular file, found under a name, whose contents or name the undo restores,
 * or which is open at the snapshot (is_guarded). */
static bool is_affected_file(const jn_plan *plan, const jn_node *node)
{
    if (!S_ISREG(node->state.mode) || node->slot == 0) {
        return false;
    }
    return node->has_size || node->is_guarded || plan->slots[node->slot].is_changed;
}

/* Whether each copy of the run would use this same file. Each gets its own temporary files, unless
 * the snapshot has omitted them. */
static bool is_common_to_copies(const jn_undo *u, const jn_node *node, const char *path)
{
    if (jn_is_in_workdir(u->journal, path)) {
        return false;
    }
    return !jn_is_temporary(u->journal, path) || (jn_survives(node) && !u->plan.has_copy(u->plan.context, path));
}

/* Returns the path of the first such file that the undo affects, to be freed; or NULL. */
static char *find_outside(const jn_undo *u)
{
    const jn_plan *plan = &u->plan;

    for (uint32_t i = 1; i <= plan->node_count; i++) {
        const jn_node *node = &plan->nodes[i];
        char *path = is_affected_file(plan, node) ? jn_node_path(plan, i) : NULL;

        if (path != NULL && is_common_to_copies(u, node, path)) {
            return path;
        }
        free(path);
    }
    return NULL;
}

/* Returns the temporary files that this host has at the snapshot. */
static const jn_scratch_items *list_temporary(cairn_journal *journal)
{
    const jn_temporary *temporary = &journal->temporary;

    if (!temporary->scratch.is_on) {
        return &temporary->catalog.chosen;
    }
    (void)jn_scratch_find(journal, "/"); /* loads `current` */
    return &temporary->scratch.current;
}

/* Returns the first of the run's temporary files outside the working directory, or NULL. An item
 * with the mode 0 is a removed path, and one with JN_ITEM_FOREIGN was not written by the run. */
static const char *find_temporary(cairn_journal *journal)
{
    const jn_scratch_items *set = list_temporary(journal);

    for (size_t i = 0; i < set->count; i++) {
        const jn_scratch_item *item = &set->items[i];

        if (item->mode != 0 && (item->flags & JN_ITEM_FOREIGN) == 0 && !jn_is_in_workdir(journal, item->path)) {
            return item->path;
        }
    }
    return NULL;
}

/* Frees the path, which is NULL without memory. */
static cairn_status check_debugged(const jn_undo *u, char *path)
{
    const cairn_status status =
        path != NULL ? jn_check_debugged_path(u->journal, path, u->error) : jn_log_failure(u, ENOMEM);

    free(path);
    return status;
}

/* `cairn debug` works on a copy of the run, which must change no path outside itself. This checks
 * the names, the nodes and the temporary files that the undo would restore. */
cairn_status jn_check_debugged(const jn_undo *u)
{
    if (!u->journal->debugging.is_on) {
        return CAIRN_OK;
    }
    const jn_plan *plan = &u->plan;
    const jn_scratch_items *set = list_temporary(u->journal);
    cairn_status status = CAIRN_OK;

    for (uint32_t i = 1; status == CAIRN_OK && i <= plan->slot_count; i++) {
        if (plan->slots[i].is_changed) {
            status = check_debugged(u, jn_slot_path(plan, i));
        }
    }
    for (uint32_t i = 1; status == CAIRN_OK && i <= plan->node_count; i++) {
        const jn_node *node = &plan->nodes[i];
        const bool is_restored = node->has_size || node->is_guarded || node->has_mode;

        if (node->slot != 0 && is_restored) {
            status = check_debugged(u, jn_node_path(plan, i));
        }
    }
    for (size_t i = 0; status == CAIRN_OK && i < set->count; i++) {
        if ((set->items[i].flags & JN_ITEM_FOREIGN) == 0) {
            status = jn_check_debugged_path(u->journal, set->items[i].path, u->error);
        }
    }
    return status;
}

/* Whether an unfinished undo has begun to change names. Those on a host's own disks do not count,
 * since these disks are not copied with the run. */
static bool has_interrupted_undo(const jn_plan *plan)
{
    for (uint32_t at = 1; at <= plan->item_count; at++) {
        const jn_item *item = &plan->items[at];

        if (item->entry.kind == JN_NAME && plan->sources[item->source].is_undo &&
            (jn_volume_flags(plan, &plan->nodes[plan->slots[item->slot].parent]) & JN_PRIVATE) == 0) {
            return true;
        }
    }
    return false;
}

/* Refuses if this run and a copy of it need the same file, or if the copy was made during an
 * undo. */
cairn_status jn_check_copy(const jn_undo *u)
{
    const cairn_workdir *workdir = &u->journal->workdir;
    /* A *twin* is another copy of the run that was running on this host when this launch began. */
    const bool has_twin = u->journal->options.step == 0 && !u->journal->has_undone &&
                          workdir->twin_launch == (uint64_t)cairn_config_number(CONFIG_LAUNCH, 0) + 1;
    const char *temporary = has_twin ? find_temporary(u->journal) : NULL;
    char *outside = has_twin || (u->is_copy && workdir->original[0] != '\0') ? find_outside(u) : NULL;
    char text[sizeof u->error->text];
    cairn_status status = CAIRN_OK;

    if (temporary != NULL) {
        (void)snprintf(text, sizeof text,
                       "another copy of this run is running on this host, and both need the temporary file %.200s",
                       temporary);
        status = jn_object(u, text, "Resume when that has ended, or on another host", "their results may be wrong");
    }
    if (status == CAIRN_OK && outside != NULL && u->journal->debugging.is_on) {
        status = cairn_fail(u->error, CAIRN_E_MISMATCH, "the run has no copy of %.200s, and still needs it", outside);
    } else if (status == CAIRN_OK && outside != NULL) {
        (void)snprintf(text, sizeof text,
                       "%.200s is outside the working directory, so another copy of this run writes it too", outside);
        status = jn_object(u, text, "Remove the other copy's DIR", "what the other has written to it may be lost");
    }
    free(outside);
    if (status != CAIRN_OK || !u->is_copy || !has_interrupted_undo(&u->plan)) {
        return status;
    }
    return jn_object(u, "the run was copied in the middle of a rollback",
                     "Resume and stop the original before you copy it", "its files may be taken for one another");
}
