/* What the run can prove about a temporary file. Other jobs use the same directories and names, and
 * get the inodes that this one has freed. So neither a path nor an inode shows that a resume may
 * remove a file, and the journal's entries, which could, are pruned.
 *
 * A *fact* is a statement about a node that the run records while it knows it, and keeps to its
 * end. Examples are "the run has made this node", and "the run has left this inode with 100 bytes
 * and this time, and all those bytes were its own". A resume normally needs facts of both kinds to
 * remove a file. A file without facts is treated as somebody else's, so a lost fact destroys
 * nothing, and facts are not synced.
 *
 * Only the digest of a fact is stored, in the journal's file `made-RANK`, or in `made-HOST` for a
 * job script. So one can ask whether a given fact holds, but cannot list the facts.
 *
 * A kill may come between the creation of a node and its fact. No undo removes that node if the run
 * continues on other hosts. So a job script also stores a fact before each creation, which stands
 * for JN_FACT_MADE until a later fact ends it. */
#ifndef CAIRN_JOURNAL_TEMPORARY_PROOF_H
#define CAIRN_JOURNAL_TEMPORARY_PROOF_H

#include "foundation/base/pack.h"
#include "transparent/journal/core/owner.h"
#include "transparent/journal/core/recorder.h"
#include "transparent/journal/journal.h"

#include <sys/stat.h>

/* The node that a path has now. */
typedef struct jn_found {
    const char *path;
    struct statx about;
    uint64_t key;  /* see jn_identify; lists store it */
    uint64_t node; /* like `key`, but differs even if the inode is reused within one clock tick */
} jn_found;

/* These numbers are part of stored digests. proof.c has further kinds for its own use. */
typedef enum jn_fact {
    JN_FACT_MADE,      /* the run has created the node, or has moved it in */
    JN_FACT_APPENDED,  /* the run has opened the file for appending */
    JN_FACT_MODE,      /* the run has given the directory its present mode */
    JN_FACT_RESTORED,  /* a restoration has made the node, has adopted it, or has appended to it */
    JN_FACT_SPANS = 6, /* the file may have names in both temporary and other directories */
    JN_FACT_BROUGHT    /* the run has moved or linked the node in from outside */
} jn_fact;

/* The facts that have been loaded. They are numbered from 1, since the order of some matters. */
typedef struct jn_facts {
    bool is_loaded;
    jn_table digests; /* for each digest, the number of its last record */
    uint32_t records;
} jn_facts;

static inline bool jn_remember_fact(jn_facts *facts, uint64_t digest)
{
    return jn_table_set(&facts->digests, digest, 0, ++facts->records);
}

/* Computes the *key* of the node at a path, which tells it from later nodes with its inode. These
 * two functions follow no final symbolic link, and return 0 or an errno. */
int jn_identify(const cairn_journal *journal, const char *path, struct statx *about, uint64_t *key);
int jn_find_node(const cairn_journal *journal, const char *path, jn_found *found);

void jn_add_fact(cairn_journal *journal, const jn_found *found, jn_fact fact);
/* Nothing has this path, and the run is about to make a node there. */
void jn_begin_creation(cairn_journal *journal, const char *path);
/* What gets this path from now on is not the result of that creation. */
void jn_end_creation(cairn_journal *journal, const char *path);
/* Ends all creations that have begun on this host. */
void jn_end_all_creations(cairn_journal *journal);
/* The run has just made this node, if there is one. That ends its creation. */
void jn_add_made(cairn_journal *journal, const char *path, bool is_appended);
/* The run is about to give the node at `from` the name `to`. `spans` adds JN_FACT_SPANS. */
void jn_add_link(cairn_journal *journal, const char *from, const char *to, bool spans);
/* To *vouch* for a file is to record that all its present bytes are the run's. That also makes it
 * heritable (see below). For a directory it records that the run has set the present mode. */
void jn_vouch(cairn_journal *journal, const char *path);
/* Vouches for a node that the rank has changed in this segment, as far as the recorder's entries
 * justify it. The facts are added to `facts`, for jn_store_facts. With `is_cut`, only this rank's
 * earlier facts are consulted. */
void jn_vouch_known(cairn_journal *journal, const jn_known *known, bool is_cut, cairn_pack *facts);
void jn_store_facts(cairn_journal *journal, const cairn_pack *facts);

/* The following functions load the facts, which stay in memory until jn_forget_facts. */

/* Use jn_is_made instead of asking for JN_FACT_MADE, since other facts can stand for that one. */
bool jn_has_fact(cairn_journal *journal, const jn_found *found, jn_fact fact);
/* These two apply the rule in core/owner.h, by which only a node with JN_OWNER_RUN may be removed.
 * jn_is_made asks only who has created the node, and not who has written to it since. Both store
 * the missing facts of a creation that a kill has interrupted. */
jn_owner jn_find_owner(cairn_journal *journal, const jn_found *found);
bool jn_is_made(cairn_journal *journal, const jn_found *found);

/* Whether this is a regular file that no fact connects with the run. */
static inline bool jn_is_stranger(cairn_journal *journal, const jn_found *found)
{
    if (!S_ISREG(found->about.stx_mode) || jn_has_fact(journal, found, JN_FACT_SPANS)) {
        return false;
    }
    return jn_find_owner(journal, found) == JN_OWNER_OTHER;
}

/* A saved node is *heritable* if the run has made it, has brought it in, or has restored it on this
 * host. A node that an undo makes to replace it is then the run's too. */
bool jn_is_heritable(cairn_journal *journal, uint64_t key);
void jn_make_heritable(cairn_journal *journal, uint64_t key);
/* An undo has made this node to replace the file with this key, of which the list has no copy. */
void jn_add_remade(cairn_journal *journal, const jn_found *found, uint64_t key);
bool jn_is_remade(cairn_journal *journal, const jn_found *found, uint64_t key);
/* Marks a launch of this part of a job script. Its entries from now on describe the nodes that
 * restorations have made so far. A node that is restored later is newer than those entries. */
void jn_add_launch(cairn_journal *journal);
bool jn_is_restored_since_launch(cairn_journal *journal, const jn_found *found);
/* Whether the path is in a directory that belongs to this job alone. */
bool jn_is_in_job_directory(cairn_journal *journal, const char *path);
void jn_forget_facts(jn_facts *facts);

#endif
