/* What the run can prove about a temporary file. Other jobs use the same directories and names, and
 * get the inodes that this one has freed. So the run records *facts* while it knows them: that it
 * has made a node, and that it has left a file in a state in which all bytes were its own.
 *
 * A fact is stored as its digest, in `made-R` of the journal, or in `made-HOST` of a job script.
 * These files are not synced. Without its facts a file is treated as somebody else's.
 *
 * A kill may come between the creation of a node and its fact. No undo removes that node if the run
 * continues on other hosts. So in a job script one more fact precedes each creation, and
 * stands for JN_FACT_MADE until a later one ends it. */
#ifndef CAIRN_JOURNAL_TEMPORARY_PROOF_H
#define CAIRN_JOURNAL_TEMPORARY_PROOF_H

#include "foundation/base/pack.h"
#include "transparent/journal/core/owner.h"
#include "transparent/journal/core/recorder.h"
#include "transparent/journal/journal.h"

#include <sys/stat.h>

/* What has a path now. */
typedef struct jn_found {
    const char *path;
    struct statx about;
    uint64_t key;  /* jn_identify */
    uint64_t node; /* also tells it from one that has got its inode within one tick of the clock */
} jn_found;

typedef enum jn_fact {
    JN_FACT_MADE,
    JN_FACT_APPENDED,  /* the run has opened the file for appending */
    JN_FACT_MODE,      /* the run has given the directory its present mode */
    JN_FACT_RESTORED,  /* a restoration has made the node, has adopted it, or has appended to it */
    JN_FACT_SPANS = 6, /* the file may have names in both temporary and other directories */
    JN_FACT_BROUGHT    /* the run has brought the node from another directory */
} jn_fact;

typedef struct jn_facts {
    bool is_loaded;
    jn_table digests; /* the number of the last record of each */
    uint32_t records;
} jn_facts;

static inline bool jn_remember_fact(jn_facts *facts, uint64_t digest)
{
    return jn_table_set(&facts->digests, digest, 0, ++facts->records);
}

/* Tells the node at a path from later ones with its inode. These two return 0 or an errno. */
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
/* All bytes of this file are the run's, which makes it heritable, or the run has set the mode of
 * this directory. */
void jn_vouch(cairn_journal *journal, const char *path);
/* The same for a node that the rank has changed in this segment, if the recorder's entries prove
 * it. The facts are added to a list for jn_store_facts. A cut loads only this rank's facts. */
void jn_vouch_known(cairn_journal *journal, const jn_known *known, bool is_cut, cairn_pack *facts);
void jn_store_facts(cairn_journal *journal, const cairn_pack *facts);

/* The following load the facts, which stay until jn_forget_facts. */

/* How the run has used a node. Only proof.c asks for JN_FACT_MADE. */
bool jn_has_fact(cairn_journal *journal, const jn_found *found, jn_fact fact);
/* These ask jn_owner_of. The result of an unfinished creation gets its facts. */
jn_owner jn_find_owner(cairn_journal *journal, const jn_found *found);
bool jn_is_made(cairn_journal *journal, const jn_found *found);

static inline bool jn_is_stranger(cairn_journal *journal, const jn_found *found)
{
    if (!S_ISREG(found->about.stx_mode) || jn_has_fact(journal, found, JN_FACT_SPANS)) {
        return false;
    }
    return jn_find_owner(journal, found) == JN_OWNER_OTHER;
}

/* Whether the run has made the saved node with this key, has brought it in, or has restored it on
 * this host. A node that an undo makes in its place is then the run's too. */
bool jn_is_heritable(cairn_journal *journal, uint64_t key);
void jn_make_heritable(cairn_journal *journal, uint64_t key);
/* An undo has made this node in the place of the omitted file with this key. */
void jn_add_remade(cairn_journal *journal, const jn_found *found, uint64_t key);
bool jn_is_remade(cairn_journal *journal, const jn_found *found, uint64_t key);
/* This part's entries from now on describe the nodes that restorations have made so far. */
void jn_add_launch(cairn_journal *journal);
bool jn_is_restored_since_launch(cairn_journal *journal, const jn_found *found);
/* Whether the path is in a directory that belongs to this job alone. */
bool jn_is_in_job_directory(cairn_journal *journal, const char *path);
void jn_forget_facts(jn_facts *facts);

#endif
