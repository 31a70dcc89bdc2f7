/* Stores a step's target: the snapshot to which its hosts roll back before its ranks start
 * (target.h).
 *
 * It is the text of the symbolic link `target` in the step's journal, and so needs no block of a
 * full disk. "7-2-1" means attempt 7 of generation 2, which is committed. Each resume of the script
 * writes the link anew, so it is not synced. */
#include "foundation/base/fail.h"
#include "foundation/base/parse.h"
#include "transparent/journal/undo/undo.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#define NAME       "target"
#define TEXT_BYTES 60

/* Returns the generation in which the program has last run, which is that of the newest finished
 * undo. Only the log of rank 0 has that mark. */
static uint64_t last_finished(const char *directory)
{
    jn_listing listing = {0};
    uint64_t generation = 0;
    jn_header header;

    (void)jn_list(directory, &listing, NULL); /* the undo reports a failure */
    for (size_t i = 0; i < listing.count; i++) {
        const jn_name name = listing.names[i];

        if (!jn_is(name, "undo") || name.rank != 0 || name.generation <= generation) {
            continue;
        }
        if (jn_read_header(directory, name, &header, &(int64_t){0}, NULL) == CAIRN_OK &&
            (header.flags & JN_FINISHED) != 0) {
            generation = name.generation;
        }
    }
    free(listing.names);
    return generation;
}

/* Supplies an unknown generation. If an undo has gone further back since this snapshot, the files
 * cannot return to it, and the result has that undo's attempt. */
cairn_journal_position jn_complete_position(const char *directory, cairn_journal_position position)
{
    if (position.generation == 0 && position.attempt > 0) {
        position.generation = last_finished(directory);
    }
    return jn_reachable(directory, position);
}

void jn_remove_target(const char *directory)
{
    char path[CAIRN_PATH_BYTES];

    (void)unlink(cairn_path_join(path, directory, NAME));
}

cairn_status cairn_journal_set_target(const char *directory, const cairn_journal_target *target, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char text[TEXT_BYTES];

    jn_remove_target(directory);
    if (target == NULL) {
        return CAIRN_OK;
    }
    (void)snprintf(text, sizeof text, "%" PRIu64 "-%" PRIu64 "-%d", target->position.attempt,
                   target->position.generation, target->is_committed);
    if (symlink(text, cairn_path_join(path, directory, NAME)) != 0 && errno != ENOENT) {
        return cairn_fail_errno(error, errno, path, "create");
    }
    return CAIRN_OK;
}

bool jn_read_target(const char *directory, cairn_journal_target *target)
{
    char path[CAIRN_PATH_BYTES];
    char text[TEXT_BYTES] = "";
    const char *at = text;
    uint64_t words[3];

    cairn_fs_refresh(AT_FDCWD, directory); /* another host may just have removed the link */
    (void)!readlink(cairn_path_join(path, directory, NAME), text, sizeof text - 1);
    for (size_t i = 0; i < 3; i++) {
        if (!cairn_take_u64(&at, &words[i])) {
            return false;
        }
        (void)cairn_take_text(&at, "-");
    }
    *target = (cairn_journal_target){{.attempt = words[0], .generation = words[1]}, words[2] != 0};
    return true;
}
