/* Proofs that a file has the very bytes that the journal knows, whoever has put them there. A file
 * that cannot be read proves nothing. */
#ifndef CAIRN_JOURNAL_CORE_SAME_H
#define CAIRN_JOURNAL_CORE_SAME_H

#include "transparent/journal/core/plan.h"

/* A file as it is now. */
typedef struct jn_present {
    const char *path;
    uint64_t size;
} jn_present;

/* The kernel copies bytes without showing them to the journal. So the JN_CHANGE of a copy describes
 * this range of its source instead. That says nothing about the call's result. `buffer` has `sample`
 * bytes. */
void jn_describe_source(jn_entry *copy, const jn_files *files, const char *path, jn_range range, char *buffer,
                        size_t sample);

/* Whether the job's first change of an old file has emptied or removed it. */
bool jn_is_saved_whole(const jn_plan *plan, const jn_node *node);
/* Whether the file has all that the job has written to `own` since that was empty, and no more. If
 * several files have had that inode, it is the one that existed at `item`. */
bool jn_has_written_bytes(jn_plan *plan, const jn_node *own, uint32_t item, jn_present file);
/* Whether the file has what `old` had at the snapshot. */
bool jn_has_old_bytes(jn_plan *plan, const jn_node *old, jn_present file);

#endif
