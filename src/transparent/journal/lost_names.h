/* A file may lose its name by something other than the job, while the program is writing it. make
 * does that to its target at Ctrl-C. An image keeps such a file like any deleted one, and these
 * functions let a restore give it its name back. */
#ifndef CAIRN_JOURNAL_LOST_NAMES_H
#define CAIRN_JOURNAL_LOST_NAMES_H

#include "foundation/base/limits.h"
#include "transparent/journal/journal.h"

/* Call this after the cut of the last snapshot before a stop. `path` is that of a deleted file, as
 * /proc shows it. Returns whether something else has removed the file, and its name is still free.
 * It then sets `name` to the file's last path. */
bool cairn_journal_find_lost_name(cairn_journal *journal, const char *path, uint64_t inode,
                                  char name[static CAIRN_PATH_BYTES]);
/* The same for a file that the job has closed, and of which the snapshot thus has no copy. If
 * `born_ns` is not 0, the name is not free, and a new file was created under it at that time. */
bool cairn_journal_has_lost_file(cairn_journal *journal, const char *path, uint64_t born_ns);

/* Between a cut and its release. The journal then keeps a hard link to each file that is open for
 * writing, if it can. The next undo gives such a file its name back if it has no other. */
void cairn_journal_keep_open_files(cairn_journal *journal);

/* After an undo, and before the program runs. Creates an empty file as if the program had, so the
 * next undo removes it. Returns a descriptor, or -1 with errno set. The caller may write up to
 * `size` bytes, and then calls cairn_journal_end_filling. */
int cairn_journal_begin_filling(cairn_journal *journal, const char *path, uint64_t size);
void cairn_journal_end_filling(cairn_journal *journal, int fd);

#endif
