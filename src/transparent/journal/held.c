/* Answers two questions for the manifest, which checks the outputs that the job has closed
 * (companion/outputs.c). A file is not closed while the program holds it open or mapped for
 * writing, and the last cut has listed those files. A temporary file needs no check, since
 * snapshots have a copy of it. */
#include "transparent/journal/held.h"

#include "transparent/journal/state.h"

void cairn_journal_each_held(cairn_journal *journal, void (*each)(void *context, const char *path, bool appends),
                             void *context)
{
    (void)pthread_mutex_lock(&journal->lock);
    for (size_t i = 0; i < journal->open_files.count; i++) {
        each(context, journal->open_files.items[i].path, journal->open_files.items[i].appends);
    }
    for (size_t i = 0; i < journal->mapped_count; i++) {
        each(context, journal->mapped[i].path, false);
    }
    (void)pthread_mutex_unlock(&journal->lock);
}

bool cairn_journal_is_temporary(cairn_journal *journal, const char *path)
{
    (void)pthread_mutex_lock(&journal->lock);
    const bool is_temporary = jn_is_temporary(journal, path);
    (void)pthread_mutex_unlock(&journal->lock);
    return is_temporary;
}
