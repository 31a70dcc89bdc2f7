/* Makes sure that all hosts see the shared files as an undo has left them.
 *
 * Each client of a network file system has its own cache of names, attributes and pages, which may
 * still show the time after the snapshot. So rank 0 describes what it has restored, and every host
 * compares what it sees with that description. hosts.c sends it to them. */
#ifndef CAIRN_JOURNAL_UNDO_COHERENCE_H
#define CAIRN_JOURNAL_UNDO_COHERENCE_H

#include "transparent/journal/state.h"

/* The description, as words that can be sent to other ranks. `words` is to be freed. */
typedef struct jn_description {
    uint64_t *words;
    size_t count, capacity;
} jn_description;

/* Follows jn_plan_apply. Returns false if there is no memory. */
bool jn_describe_undo(jn_description *description, const jn_plan *plan, const jn_sources *sources, jn_disk *disk);
/* Refreshes this host's caches until they agree with the description. CAIRN_E_IO: they still do not
 * after disk->stale_seconds. */
cairn_status jn_await_coherence(const jn_description *description, jn_disk *disk, cairn_error *error);

/* The undo and the comparison leave names in the caches that the program has never looked up. A
 * name that is cached as missing would hide the file when another host creates it again. NFS drops
 * the cached names of a directory that another host has changed. So two hosts call
 * jn_touch_directories in turn, and then all call jn_forget_cached_names. */
void jn_touch_directories(const jn_description *description);
void jn_forget_cached_names(const jn_description *description, jn_disk *disk);

#endif
