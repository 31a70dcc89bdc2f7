/* Remembers the directories to which the parts of a job script have moved files (moves.h). Suppose
 * that a step has out/log open at its snapshot, and that the script then moves it to old/log. If
 * the step is restored alone, the move is not undone. Its restore looks for the file by its inode
 * and its creation time, and finds it because old/ is noted here.
 *
 * Each directory has a file in RUNDIR_CLAIMS/moves, which contains its path and is named after the
 * digest of that. These files say only where to look, so it does no harm if a move fails or is
 * undone. */
#include "transparent/journal/claims/moves.h"

#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/os/path.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <unistd.h>

#define MOVES "moves"

int jn_note_move(const cairn_journal *journal, const char *from, const char *to, bool is_directory)
{
    const jn_sharing *sharing = journal->sharing;
    const size_t length = is_directory ? strlen(to) : (size_t)(jn_base(to) - to);
    const bool stays_in_directory = !is_directory && jn_base(from) == from + length && memcmp(from, to, length) == 0;
    char directory[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];

    if (sharing == NULL || sharing->is_alone || stays_in_directory) {
        return 0;
    }
    (void)mkdir(cairn_path_join(directory, sharing->claims, MOVES), 0700);
    (void)cairn_path_format(path, NULL, "%s/%016" PRIx64, directory, jn_claim_key(&sharing->board, to, length));
    int fd = open(path, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    const int failure = fd >= 0 && cairn_write_all(fd, to, length) ? 0 : errno;

    cairn_close(&fd);
    return failure;
}

void cairn_journal_list_moves(const cairn_journal *journal, cairn_strings *directories)
{
    char directory[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];

    if (journal->sharing == NULL) {
        return;
    }
    CAIRN_DIR_EACH(entry, cairn_path_join(directory, journal->sharing->claims, MOVES)) {
        jn_stored_path(directory, entry.name, "", path, sizeof path);
        if (path[0] == '/') {
            cairn_strings_add(directories, "%s", path);
        }
    }
}

void jn_forget_moves(const char *claims, uint64_t before)
{
    char directory[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];

    CAIRN_DIR_EACH(entry, cairn_path_join(directory, claims, MOVES)) {
        if (jn_time_of(cairn_path_join(path, directory, entry.name)) < before) {
            (void)unlink(path);
        }
    }
}
