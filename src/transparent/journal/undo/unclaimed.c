/* Saves the files that an undo takes out of open slots, since they may be somebody else's. They
 * keep their whole paths below a directory that nothing prunes. */
#include "foundation/base/fail.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/path.h"
#include "foundation/os/time.h"
#include "transparent/journal/undo/undo.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* These three return 0 or an errno. */

static int copy_file(jn_undo *u, const char *from, const char *to, const jn_state *state)
{
    const jn_files *files = u->plan.files;
    char *buffer = u->plan.buffer;
    int fd = jn_open(to, O_WRONLY | O_CREAT | O_EXCL);
    int failure = fd < 0 ? errno : 0;
    size_t got = 1;

    for (uint64_t offset = 0; failure == 0 && got > 0; offset += got) {
        failure = files->read(files->context, from, offset, buffer, u->plan.sample, &got);
        failure = failure == 0 && !cairn_write_all(fd, buffer, got) ? errno : failure;
    }
    failure = failure != 0 ? failure : cairn_sync_descriptor(fd);
    cairn_close(&fd);
    failure = failure != 0 ? failure : files->set_time(files->context, to, state->mtime);
    return failure != 0 ? failure : files->set_mode(files->context, to, state->mode & 0777);
}

static int copy_link(const jn_files *files, const char *from, const char *to)
{
    char target[CAIRN_PATH_BYTES] = "";
    size_t got;
    const int failure = files->read(files->context, from, 0, target, sizeof target - 1, &got);

    return failure != 0 ? failure : files->make(files->context, to, S_IFLNK, target);
}

/* A file that has the inode of a removed one is about to be overwritten, so no link would do. */
static int save_node(jn_undo *u, const jn_node *node, const char *from, const char *to)
{
    const jn_files *files = u->plan.files;

    if (S_ISLNK(node->state.mode)) {
        return copy_link(files, from, to);
    }
    return !node->survives && !jn_is_by_path(&u->plan, node) && files->link(files->context, from, to) == 0
               ? 0
               : copy_file(u, from, to, &node->state);
}

/* Syncs the last directory when the next file belongs into another one, or `next` is empty. */
static cairn_status change_directory(char last[static CAIRN_PATH_BYTES], const char *next, cairn_error *error)
{
    if (strcmp(last, next) == 0) {
        return CAIRN_OK;
    }
    const cairn_status status = last[0] != '\0' ? cairn_sync_directory(last, error) : CAIRN_OK;

    (void)snprintf(last, CAIRN_PATH_BYTES, "%s", next);
    return status == CAIRN_OK && next[0] != '\0' ? cairn_make_directories(next, error) : status;
}

static cairn_status save(jn_undo *u, uint32_t index, const char *top, char last[static CAIRN_PATH_BYTES])
{
    char to[CAIRN_PATH_BYTES];
    char parent[CAIRN_PATH_BYTES];
    char *from = jn_node_path(&u->plan, index);
    cairn_status status = from == NULL ? jn_log_failure(u, ENOMEM) : cairn_path_format(to, u->error, "%s%s", top, from);

    status = status == CAIRN_OK ? change_directory(last, cairn_path_parent(parent, to), u->error) : status;
    const int failure = status == CAIRN_OK ? save_node(u, &u->plan.nodes[index], from, to) : 0;

    if (failure != 0) {
        status = cairn_fail_errno(u->error, failure, from, "save this file, which may not be the job's");
    }
    free(from);
    return status;
}

cairn_status jn_save_unclaimed(jn_undo *u)
{
    char top[CAIRN_PATH_BYTES];
    char last[CAIRN_PATH_BYTES] = "";
    cairn_status status = cairn_path_format(top, u->error, "%s/%" PRIu64 "-%" PRIu64 "-%" PRIu32, u->journal->unclaimed,
                                            cairn_wall_ns() / 1000000000, u->sources.generation, u->rank);

    for (uint32_t i = 1; status == CAIRN_OK && i <= u->plan.node_count; i++) {
        const jn_node *node = &u->plan.nodes[i];

        if (node->is_unclaimed && (S_ISREG(node->state.mode) || S_ISLNK(node->state.mode))) {
            status = save(u, i, top, last);
        }
    }
    const bool has_files = last[0] != '\0';

    status = status == CAIRN_OK ? change_directory(last, "", u->error) : status;
    jn_disk_forget(&u->journal->disk);
    if (status == CAIRN_OK && u->plan.unrecorded.count > 0) {
        jn_warn_of_unclaimed(u, has_files ? top : NULL);
    }
    return status;
}
