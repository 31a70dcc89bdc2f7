/* Renames and links between a temporary and another directory, as in `mv $TMPDIR/x results/`. Only
 * a run whose DIR is on a local disk has them, since otherwise a whole file system is temporary or
 * not, and no rename leaves a file system.
 *
 * An undo would normally rename such a node back. But the temporary side may have been cleaned or
 * rebuilt before the undo. So all that crosses is recorded as if the job removed it, with all that
 * a directory holds. Each side can then be restored without the other.
 *
 * What moves in counts as made by the run, so that a resume can clear its name. It may be a file of
 * the user's, though. So it also gets JN_FACT_BROUGHT, and is set aside and not removed if nothing
 * else has its data. A file with links on both sides gets JN_FACT_SPANS. It is left in place, and
 * only the names that the run has given it are the run's.
 *
 * To *track* a path is to have the next cut copy it (track.c). To *vouch* for a file is to record
 * that all its present bytes are the run's (proof.h). */
#include "foundation/os/dir_entry.h"
#include "foundation/os/path.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <unistd.h>

static bool has_two_sides(const cairn_journal *journal)
{
    return journal->options.saves_temporary && journal->temporary.is_directory_local;
}

/* A directory named `tmp` is not temporary itself, but its contents are. */
static bool is_on_temporary_side(const cairn_journal *journal, const char *path, uint32_t mode)
{
    char inside[CAIRN_PATH_BYTES];

    if (S_ISDIR(mode) && !jn_is_in_layer(journal, path) &&
        cairn_path_format(inside, NULL, "%s/file", path) == CAIRN_OK) {
        return jn_has_temporary_name(&journal->temporary, inside) &&
               jn_kind_above(&journal->disk, path, &(uint64_t){0}) == CAIRN_FS_LOCAL;
    }
    return jn_is_temporary(journal, path);
}

/* Whether what arrives is one of the run's temporary files already. It may come with a directory
 * named `tmp`, or return before any snapshot has had it as an output. */
static bool is_own_temporary(cairn_journal *journal, const jn_location *location, const jn_found *found)
{
    if (jn_is_temporary(journal, location->path)) {
        return jn_is_made(journal, found);
    }
    return jn_table_get(&journal->temporary.departed, location->state.device, location->state.inode) != 0 &&
           jn_has_fact(journal, found, JN_FACT_MADE);
}

/* Tracks a node that arrives under the name `to`, and vouches for it, so that a resume does not
 * take it for another job's. Returns whether the node may count as the run's. */
static bool take_in(cairn_journal *journal, const jn_location *location, const char *to)
{
    const jn_known *known = jn_know(&journal->recorder, NULL, &location->state, (jn_id){0}, 0);
    jn_found found;

    if (jn_find_node(journal, location->path, &found) != 0) {
        return false;
    }
    if (found.about.stx_uid != geteuid()) { /* no list will have it */
        return false;
    }
    (void)jn_track(journal, to, JN_USAGE_CHANGES);
    const bool is_born = known != NULL && known->is_born; /* the job has made it since the cut */

    if (!is_born && !is_own_temporary(journal, location, &found)) {
        jn_add_fact(journal, &found, JN_FACT_BROUGHT);
    }
    jn_vouch(journal, location->path);
    return true;
}

/* Also reads the node's state into the location. */
static bool is_on_device(cairn_journal *journal, jn_location *location, uint64_t device)
{
    const int failure = journal->disk.files.look(&journal->disk, location->path, true, &location->state);

    return failure == 0 && location->state.mode != 0 && location->state.device == device;
}

/* Records a node that crosses, and all below it, as if the job removed them. `to` is its new path
 * among the temporary files, or NULL if it leaves them. Returns 0 or an errno. */
/* NOLINTNEXTLINE(misc-no-recursion): the length of a path limits it */
static int record_tree(cairn_journal *journal, const jn_location *location, const char *to)
{
    const bool is_directory = S_ISDIR(location->state.mode);
    const bool has_one_name = is_directory || location->state.links == 1;

    if (S_ISSOCK(location->state.mode) || !jn_rolls_back(journal, location)) {
        return 0;
    }
    int failure = jn_note_exposed(&journal->recorder, location->path);

    if (failure != 0) { /* what cannot be kept does not become the run's either */
        return failure == EACCES ? 0 : failure;
    }
    if (to == NULL && !jn_table_set(&journal->temporary.departed, location->state.device, location->state.inode, 1)) {
        return ENOMEM;
    }
    const bool is_taken = to != NULL && take_in(journal, location, to);

    if (!has_one_name) {
        jn_add_link(journal, location->path, location->path, true);
    } else if (is_taken) {
        jn_add_made(journal, location->path, false);
    }
    if (!is_directory) {
        return 0;
    }
    CAIRN_DIR_EACH(entry, location->path) {
        jn_location child = {.path = jn_join(location->path, entry.name)};
        char *goal = to != NULL ? jn_join(to, entry.name) : NULL;

        if (child.path == NULL || (to != NULL && goal == NULL)) {
            failure = ENOMEM;
        } else if (failure == 0 && is_on_device(journal, &child, location->state.device)) {
            failure = record_tree(journal, &child, goal);
        }
        free(child.path);
        free(goal);
    }
    return failure;
}

/* Precedes a rename or a link. It records whatever crosses, and which names the run gives to
 * temporary nodes. Before a file gets its second name, jn_find_links records the first. */
int jn_track_new_name(cairn_journal *journal, const jn_location *from, const jn_location *to, bool is_link)
{
    const jn_state *state = &from->state;

    if (is_link && state->links == 1 && jn_find_links(journal, from->path, state) != 0) {
        return ENOMEM;
    }
    if (!has_two_sides(journal) || from->path == NULL || state->device != to->directory.device) {
        return 0;
    }
    const bool arrives = is_on_temporary_side(journal, to->path, state->mode);
    const bool crosses = arrives != is_on_temporary_side(journal, from->path, state->mode);

    if (is_link && S_ISDIR(state->mode)) { /* the call fails */
        return 0;
    }
    if (arrives || crosses) {
        jn_add_link(journal, from->path, to->path, crosses && is_link);
    }
    if (!crosses) { /* a directory may still cross by itself, if one of its two names is `tmp` */
        const bool is_inside = jn_is_temporary(journal, to->path);

        if (is_inside == jn_is_temporary(journal, from->path)) {
            return 0;
        }
        return record_tree(journal, from, is_inside ? to->path : NULL);
    }
    if (is_link && arrives) { /* the file keeps its name on the safe side */
        (void)take_in(journal, from, to->path);
        return 0;
    }
    if (is_link && !jn_table_set(&journal->temporary.linked, state->device, state->inode, 1)) {
        return ENOMEM;
    }
    return record_tree(journal, from, arrives ? to->path : NULL);
}

/* Tracks the node at `present` under `path`. If that path is not temporary, a directory may still
 * hold temporary files, in a `tmp` below it. These are then searched for and tracked. */
/* NOLINTNEXTLINE(misc-no-recursion): the length of a path limits it */
static void track_tree(cairn_journal *journal, const char *present, const char *path, bool is_directory, uint32_t usage)
{
    if (jn_track_moved(journal, present, path, usage)) {
        /* The next rebuild must look into the directory that gets the node. The fact 0 means
         * nothing, and only carries that directory's path (scratch/made.c). */
        if (usage == JN_USAGE_MOVES_IN && journal->temporary.scratch.is_on) {
            jn_scratch_store_facts(journal, &(uint64_t){0}, sizeof(uint64_t), path);
        }
        return;
    }
    if (!is_directory || !has_two_sides(journal)) {
        return;
    }
    if (jn_kind_above(&journal->disk, present, &(uint64_t){0}) != CAIRN_FS_LOCAL) {
        return;
    }
    CAIRN_DIR_EACH(dir, present) {
        const struct dirent *entry = cairn_dir_entry(&dir);
        char *child = jn_join(present, entry->d_name);
        char *goal = jn_join(path, entry->d_name);

        if (child == NULL || goal == NULL) {
            journal->temporary.is_incomplete = true;
        } else {
            const bool descends = entry->d_type == DT_DIR || (entry->d_type == DT_UNKNOWN && cairn_dir_is_own(child));

            track_tree(journal, child, goal, descends, usage);
        }
        free(child);
        free(goal);
    }
}

static void track_move(cairn_journal *journal, const jn_location *source, const jn_location *goal)
{
    const bool is_tree = S_ISDIR(source->state.mode) && source->state.device == goal->directory.device;

    track_tree(journal, source->path, source->path, is_tree, JN_USAGE_REMOVES);
    if (!jn_track(journal, goal->path, JN_USAGE_MOVES_IN) && is_tree) {
        track_tree(journal, source->path, goal->path, true, JN_USAGE_MOVES_IN);
    }
}

int jn_track_rename(cairn_journal *journal, const jn_location *from, const jn_location *to, bool exchanges)
{
    track_move(journal, from, to);
    if (exchanges) {
        track_move(journal, to, from);
    }
    const int failure = jn_track_new_name(journal, from, to, false);

    if (failure != 0 || !exchanges) {
        return failure;
    }
    /* NOLINTNEXTLINE(readability-suspicious-call-argument): an exchange moves both ways */
    return jn_track_new_name(journal, to, from, false);
}

/* Precedes a change of a file that has had several names in this launch (`aliased`). It has the
 * journal search for them, and notes the file in `linked`, so that a job script's next list copies
 * it under its temporary names too. */
int jn_track_other_names(cairn_journal *journal, const char *path, const jn_state *state)
{
    const bool is_aliased = state->links > 1 || jn_table_get(&journal->aliased, state->inode, 0) != 0;

    if (path == NULL || !S_ISREG(state->mode) || !is_aliased) {
        return 0;
    }
    if (!jn_table_set(&journal->aliased, state->inode, 0, 1)) {
        return ENOMEM;
    }
    if (has_two_sides(journal) && !jn_table_set(&journal->temporary.linked, state->device, state->inode, 1)) {
        return ENOMEM;
    }
    char *name = jn_copy(path); /* the recorder may own it, and free it */
    int failure = name != NULL ? jn_find_links(journal, name, state) : ENOMEM;
    const bool is_first = state->links > 1 && jn_knows(&journal->recorder, state) == NULL;

    /* The temporary name may be cleaned away, and the undo must still reach the file for its
     * others. */
    if (failure == 0 && is_first && has_two_sides(journal) && jn_is_temporary(journal, name)) {
        failure = jn_note_kept(&journal->recorder, name, 0);
    }
    free(name);
    return failure;
}
