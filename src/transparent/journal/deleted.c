/* Checks at a cut the files that the program has open or mapped although their names were removed.
 * A restore cannot open such a file again, so the process image has a private copy of it. That is
 * right for a private file, but wrong if writes to it can still be seen elsewhere. The cut is
 * therefore refused in two cases:
 *
 *   - The file is written, and has another hard link that the image cannot find. The links by which
 *     the journals keep removed files do not count, nor does the .nfs name that NFS gives them.
 *   - Ranks on two hosts have the file, and one writes to it. Each host would get its own copy.
 *
 * The first case shows in the number of links. For the second, each rank lists its deleted files
 * and registers them in the journal's directory, where it finds those of other hosts. With
 * `watches_itself` (--undo-files) there is no image, and so no check. */
#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/dir.h"
#include "foundation/os/links.h"
#include "foundation/os/path.h"
#include "foundation/rundir/paths.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

/* Keeps `names_left` up to date: for a file that has lost a name, how many it still has. The
 * journal's own links raise st_nlink, so a count that is known already takes precedence. It also
 * notes in `aliased` that the inode has had several names, for the copies of temporary files. */
void jn_count_names(cairn_journal *journal, const jn_state *state, bool gains)
{
    const uint32_t known = jn_table_get(&journal->names_left, state->inode, 0);

    if (!S_ISREG(state->mode)) {
        return;
    }
    if (state->links + gains > 1) {
        journal->temporary.is_incomplete |= !jn_table_set(&journal->aliased, state->inode, 0, 1);
    }
    if (gains && (known > 0 || state->links == 0)) {
        (void)jn_table_set(&journal->names_left, state->inode, 0, known + 1);
    } else if (!gains && (known > 0 || state->links > 1)) {
        const uint64_t names = known > 0 ? jn_min(known, state->links) : state->links;

        (void)jn_table_set(&journal->names_left, state->inode, 0, (uint32_t)jn_max(names, 1) - 1);
    }
}

/* Counts the hard links to this inode that the segments in a journal's directory have. */
static uint32_t count_kept_in(const char *journal, uint64_t inode)
{
    char directory[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    jn_listing listing = {0};
    uint32_t count = 0;

    (void)jn_list(journal, &listing, NULL);
    for (size_t i = 0; i < listing.count; i++) {
        count += jn_is(listing.names[i], "kept") &&
                 cairn_path_format(path, NULL, "%s/%016" PRIx64, jn_path(directory, journal, listing.names[i]),
                                   inode) == CAIRN_OK &&
                 access(path, F_OK) == 0;
    }
    free(listing.names);
    return count;
}

/* The same for all journals in the DIR of a script or a step. */
static uint32_t count_kept_by_part(const char *dir, uint64_t inode)
{
    char path[CAIRN_PATH_BYTES];
    uint32_t count = 0;

    (void)cairn_rundir_path(path, dir, RUNDIR_TRANSPARENT, NULL);
    CAIRN_DIR_EACH(run, path) {
        (void)cairn_rundir_of_run(path, dir, run.name, RUNDIR_JOURNAL, NULL);
        count += count_kept_in(path, inode);
    }
    return count;
}

/* Counts the hard links by which the journals of all ranks keep a file, and those of all parts of a
 * job script. */
static uint32_t count_kept(const cairn_journal *journal, const jn_state *state)
{
    char path[CAIRN_PATH_BYTES];
    uint32_t count = 0;

    /* No link can be made to a file on another device than the journal's. */
    if (state->device != journal->disk.shared_device) {
        return 0;
    }
    if (journal->sharing == NULL) {
        return count_kept_in(journal->directory, state->inode);
    }
    CAIRN_DIR_EACH(entry, journal->sharing->claims) {
        const char *name = entry.name;
        uint32_t part = 0;

        if (cairn_take_text(&name, "part-") && cairn_take_u32(&name, &part)) {
            (void)cairn_rundir_numbered(path, journal->sharing->dir, RUNDIR_STEP, part, NULL);
            count += count_kept_by_part(part == JN_SCRIPT ? journal->sharing->dir : path, state->inode);
        }
    }
    return count;
}

static cairn_status refuse_link(const char *shown, cairn_error *error)
{
    return cairn_fail(error, CAIRN_E_STATE,
                      "the program uses %s, which still has a hard link in another directory; let it open the file by "
                      "that name, or make that link a copy",
                      shown);
}

/* Lists the file for jn_check_deleted. A single rank shares it with no other host. */
static cairn_status list_deleted(cairn_journal *journal, const char *shown, uint64_t inode, bool writes,
                                 cairn_error *error)
{
    if (journal->options.ranks == 1) {
        return CAIRN_OK;
    }
    for (size_t i = 0; i < journal->deleted_count; i++) {
        if (journal->deleted[i].inode == inode && strcmp(journal->deleted[i].shown, shown) == 0) {
            journal->deleted[i].writes |= writes;
            return CAIRN_OK;
        }
    }
    char *copy = jn_copy(shown);

    if (copy == NULL || !CAIRN_RESERVE(journal->deleted, journal->deleted_capacity, journal->deleted_count + 1)) {
        free(copy);
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory for the journal");
    }
    journal->deleted[journal->deleted_count++] = (jn_deleted){copy, inode, writes};
    return CAIRN_OK;
}

cairn_status jn_add_deleted_mapping(cairn_journal *journal, const char *shown, uint64_t inode, bool writes,
                                    cairn_error *error)
{
    if (journal->options.watches_itself) {
        return CAIRN_OK;
    }
    if (writes && jn_table_get(&journal->names_left, inode, 0) > 0) {
        return refuse_link(shown, error);
    }
    return list_deleted(journal, shown, inode, writes, error);
}

/* Whether a descriptor's link in /proc, which reads `shown`, leads to a regular file on a disk
 * whose name was removed. It then sets *state. */
static bool is_deleted_file(const char *link, const char *shown, jn_state *state)
{
    if (!cairn_link_is_removed(shown) || cairn_link_is_memory(shown)) {
        return false;
    }
    return jn_look_through(link, false, state) == 0 && S_ISREG(state->mode);
}

cairn_status jn_inspect_deleted(cairn_journal *journal, const char *link, bool writes, cairn_error *error)
{
    char shown[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    const ssize_t length = readlink(link, shown, sizeof shown - 1);
    jn_state state;
    jn_state later;

    shown[length > 0 ? length : 0] = '\0';
    if (journal->options.watches_itself || !is_deleted_file(link, shown, &state)) {
        return CAIRN_OK;
    }
    if (state.links == 0) {
        return list_deleted(journal, shown, state.inode, writes, error);
    }
    /* If the file has another name in the same directory, the image uses that. */
    if (cairn_link_find(shown, state.inode, path)) {
        if (writes && !jn_add_named(&journal->open_files, path, &state, false)) {
            return cairn_fail(error, CAIRN_E_NOMEM, "no memory for the journal");
        }
        return CAIRN_OK;
    }
    const uint32_t harmless_links = count_kept(journal, &state) + cairn_link_is_nfs_remnant(shown);
    /* The recorder knows the files that the rank has changed since the last cut. */
    const bool is_written = writes || jn_knows(&journal->recorder, &state) != NULL;

    /* A file that nobody writes to is as good as its copy. Rank 0 may be pruning the journal's
     * links, so the total is read again after they were counted. */
    if (is_written && jn_look_through(link, false, &later) == 0 && later.links > harmless_links) {
        return refuse_link(shown, error);
    }
    return list_deleted(journal, shown, state.inode, writes, error);
}

/* Fails if another host has the file too, and one of the two writes to it. The first host to be cut
 * makes a symbolic link that is named after the file, with "r" or "w" and the host's name as its
 * target. The others find that link. The ranks of one host may share the file, since their images
 * take care of that.
 *
 * The failure is CAIRN_E_AGAIN, as a later attempt succeeds if the file was only replaced in the
 * middle of a write. */
static cairn_status register_deleted(const cairn_journal *journal, const jn_deleted *file, uint64_t attempt,
                                     cairn_error *error)
{
    const jn_files *files = &journal->disk.files;
    const char *host = journal->writer->header.host;
    char directory[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    char text[sizeof journal->writer->header.host + 2];
    uint32_t flags = 0;

    if (files->classify(files->context, cairn_path_parent(directory, file->shown), &flags) == 0 &&
        (flags & JN_PRIVATE) != 0) {
        return CAIRN_OK; /* no other host can reach it */
    }
    const uint64_t directory_key = files->digest(directory, strlen(directory));

    (void)jn_path(directory, journal->directory, (jn_name){"deleted", journal->writer->name.generation, attempt, 0});
    (void)cairn_path_format(path, NULL, "%s/%016" PRIx64 "-%" PRIu64, directory, directory_key, file->inode);
    (void)snprintf(text, sizeof text, "%c%s", file->writes ? 'w' : 'r', host);
    if ((mkdir(directory, 0700) == 0 || errno == EEXIST) && symlink(text, path) == 0) {
        return CAIRN_OK;
    }
    const ssize_t length = errno == EEXIST ? readlink(path, text, sizeof text - 1) : -1;

    if (length <= 0) {
        return cairn_fail(error, CAIRN_E_STATE, "%s cannot be written: %s", directory, strerror(errno));
    }
    text[length] = '\0';
    if (strcmp(text + 1, host) != 0 && (file->writes || text[0] == 'w')) {
        return cairn_fail(error, CAIRN_E_AGAIN,
                          "the program shares the file %s with a rank on host %s; let it remove that file only after "
                          "it has closed it",
                          file->shown, text + 1);
    }
    return CAIRN_OK;
}

cairn_status jn_check_deleted(const cairn_journal *journal, uint64_t attempt, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    for (size_t i = 0; status == CAIRN_OK && i < journal->deleted_count; i++) {
        status = register_deleted(journal, &journal->deleted[i], attempt, error);
    }
    return status;
}

void jn_forget_deleted(cairn_journal *journal)
{
    for (size_t i = 0; i < journal->deleted_count; i++) {
        free(journal->deleted[i].shown);
    }
    journal->deleted_count = 0;
}
