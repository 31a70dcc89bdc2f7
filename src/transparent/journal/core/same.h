/* Proofs that a file has the very bytes that the journal knows, whoever has put them there. Two
 * jobs may each write the same file, such as a copy of their common input. The second gives it
 * another time or inode, which would pass for a foreign change. common.c asks these functions
 * before it believes that. A file that cannot be read proves nothing. */
#ifndef CAIRN_JOURNAL_CORE_SAME_H
#define CAIRN_JOURNAL_CORE_SAME_H

#include "transparent/journal/core/plan.h"

/* A file as it is now. */
typedef struct jn_present {
    const char *path;
    uint64_t size;
} jn_present;

/* Adds the next bytes to a digest of any length. All parts but the last have the size of a
 * sample. */
void jn_digest_more(jn_digested *all, const jn_files *files, const char *data, size_t bytes);

/* The kernel copies bytes without showing them to the journal. So the JN_CHANGE of a copy gets the
 * digest of this range of its source instead. That says nothing about the call's result. `buffer`
 * has `sample` bytes. */
void jn_describe_source(jn_entry *copy, const jn_files *files, const char *path, jn_range range, char *buffer,
                        size_t sample);

/* Whether the job's first change of an old file has emptied, removed or overwritten all of it. */
bool jn_is_saved_whole(const jn_plan *plan, const jn_node *node);

/* How a file compares with what the job has written. */
typedef enum jn_likeness {
    JN_UNPROVED,  /* it has other bytes, or they cannot be compared */
    JN_BEGUN,     /* it ends early, and has the writes that lie before its end */
    JN_CONTINUED, /* it begins with the writes that have a digest */
    JN_EQUAL      /* it has all the writes, and nothing else */
} jn_likeness;

/* Compares the file with the job's writes to `own` since that was empty. If several files have had
 * that inode, it is the one that existed at `item`. */
jn_likeness jn_compare_written(jn_plan *plan, const jn_node *own, uint32_t item, jn_present file);
/* Whether the file has what `old` had at the snapshot. */
bool jn_has_old_bytes(jn_plan *plan, const jn_node *old, jn_present file);

#endif
