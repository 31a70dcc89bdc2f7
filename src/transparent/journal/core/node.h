/* What the plan of an undo (plan.h) knows about one node: a file, directory or link, whatever its
 * names are. The plan first reads what the entries say about it, then looks for it on the disk, and
 * then decides what to do with it. jn_node has a group of fields for each of these steps.
 *
 * Each enum answers one question about the node. Where two answers apply, the later one counts.
 *
 * For example, the job has renamed `tmp` over `state`. The old `state` has JN_ORIGIN_TARGET, since
 * a changed slot held it at the snapshot, and JN_FATE_SURVIVES, since it comes back. The file that
 * was `tmp` has JN_ORIGIN_NONE and JN_FATE_GOES. If nobody else has touched them, both have the
 * verdict JN_NODE_OWN. */
#ifndef CAIRN_JOURNAL_CORE_NODE_H
#define CAIRN_JOURNAL_CORE_NODE_H

#include "transparent/journal/core/sets.h"

/* Which slot held it at the snapshot? */
typedef enum jn_node_origin {
    JN_ORIGIN_NONE,  /* none that the entries know */
    JN_ORIGIN_FIXED, /* one that the job has not changed */
    JN_ORIGIN_TARGET /* one that the job has changed, and to which the undo brings it back */
} jn_node_origin;

/* Can a creation have made or emptied it without an entry that says so? */
typedef enum jn_node_creation {
    JN_CREATION_CLEAR,
    JN_CREATION_CONTENDED, /* several calls were creating it at once, and one had O_TRUNC */
    JN_CREATION_OPEN       /* its slot has a creation whose result is unknown */
} jn_node_creation;

/* Has it lost a name without a link of the journal to keep it? */
typedef enum jn_node_removal {
    JN_REMOVAL_NONE,
    JN_REMOVAL_SAVED, /* the journal has all to create it anew */
    JN_REMOVAL_FREED  /* and the name was its last */
} jn_node_removal;

/* Has the job changed its contents or its mode? */
typedef enum jn_node_edit {
    JN_EDIT_NONE,
    JN_EDIT_MADE,
    JN_EDIT_SPLIT /* it is a copy now, and the changed original still has another name */
} jn_node_edit;

/* Has the job had it open for writing? Any JN_FILE says so, except the guard of a journal's
 * link. */
typedef enum jn_node_access {
    JN_ACCESS_NONE,
    JN_ACCESS_NAMED,
    JN_ACCESS_NAMELESS /* after it had removed the name by which it opened the file */
} jn_node_access;

/* Why is the file that was found taken for it? */
typedef enum jn_node_match {
    JN_MATCH_ID,     /* it has the node's id */
    JN_MATCH_COPY,   /* it has the node's name in a copy of the run (moved.c) */
    JN_MATCH_ADOPTED /* another inode is under its name, and its contents decide */
} jn_node_match;

/* What is it to a run that was moved? */
typedef enum jn_node_role { JN_ROLE_NONE, JN_ROLE_ABOVE_WORKDIR, JN_ROLE_WORKDIR } jn_node_role;

/* Does the restored tree have it? */
typedef enum jn_node_fate {
    JN_FATE_GOES,
    JN_FATE_SURVIVES,
    JN_FATE_REPLACED /* it cannot be brought back, and a saved copy stands for it (replaced.c) */
} jn_node_fate;

/* Is it as the job has left it? The last two stop an undo without `force`. */
typedef enum jn_node_verdict {
    JN_NODE_OWN,
    JN_NODE_ASSUMED, /* it differs, but a failed host or storage explains that */
    JN_NODE_FOREIGN, /* something else has changed it, or has put it in the way */
    JN_NODE_LOST     /* it cannot be brought back as it was */
} jn_node_verdict;

/* Do other jobs use it? */
typedef enum jn_node_sharing {
    JN_SHARING_NONE,
    JN_SHARING_APPENDED, /* they may append to it at any time */
    JN_SHARING_STAYS     /* they do, so the undo leaves it as it is */
} jn_node_sharing;

/* In what a node differs from its entries. */
typedef enum jn_aspect {
    JN_ASPECT_NONE,
    JN_ASPECT_INODE, /* the one under its name, or 0 for none */
    JN_ASPECT_SIZE,
    JN_ASPECT_TIME,
    JN_ASPECT_DIGEST, /* of the bytes that the entry covers */
    JN_ASPECT_LINKS,
    JN_ASPECT_NAMES,  /* a directory has one without an entry */
    JN_ASPECT_HISTORY /* the job itself has found it changed */
} jn_aspect;

/* The grounds of a verdict, for messages. No decision depends on them. */
typedef struct jn_evidence {
    jn_aspect aspect;
    uint32_t item; /* the item that says what is expected */
    uint64_t expected, found;
} jn_evidence;

/* Bytes to write back: a range of a JN_BYTES item. */
typedef struct jn_piece {
    jn_range range;
    uint32_t item;
} jn_piece;

typedef struct jn_node {
    /* What the entries say. */
    jn_id id;
    uint64_t old_inode;             /* the inode that it has ceded to a new node (reuse.c), or 0 */
    uint32_t first_item, last_item; /* its entries, linked by jn_item.next */
    uint32_t first_slot;            /* the slots in this directory, linked by jn_slot.next */
    uint32_t root_item;             /* the JN_ROOT of its volume */
    uint32_t hint;                  /* a slot that has held it; a target returns to that one */
    uint32_t rename;                /* a JN_NAME that has moved it */
    uint32_t opener;                /* a JN_NAME after which names in it may lack entries */
    jn_node_origin origin;
    jn_node_creation creation;
    jn_node_removal removal;
    jn_node_edit edit;
    jn_node_access access;
    bool is_born;          /* the job has made a node with this id; an older one may have had it */
    bool is_ambiguous;     /* an item may be about either of those two */
    bool is_kept;          /* by a hard link of the journal */
    uint32_t search;       /* the flags of its JN_SEEN entries with JN_LINKED */
    const char *link_text; /* of a symbolic link */

    /* Where it is now. */
    jn_state state;      /* `mode` is 0 if it was not found */
    uint32_t slot;       /* the slot in which it was found, or 0 */
    char *path;          /* of a mount point, a moved working directory, or the journal's link */
    uint32_t duplicates; /* in a copy: its other names that have become files of their own */
    uint32_t names;      /* the number of changed slots and links of the journal that hold it */
    jn_node_match match;
    jn_node_role role;
    int64_t lost_until; /* entries about it may be lost, of changes before this time */

    /* What the check has decided. */
    jn_node_fate fate;
    jn_node_verdict verdict;
    const char *why; /* the reason for which it is foreign */
    jn_evidence evidence;
    jn_node_sharing sharing;
    bool is_unclaimed;   /* it may not be the job's, so the driver saves it before jn_plan_apply */
    jn_ranges unclaimed; /* the bytes to save, if it survives */

    /* What the undo restores. These say whether it restores names in this directory, the guard of
     * an open file, `mode`, and the contents, which are `size` and the fields after it. */
    bool has_changed_slot, is_guarded, has_mode, has_size;
    uint32_t mode;
    uint64_t size;
    int64_t mtime;
    jn_piece *pieces;
    size_t piece_count, piece_capacity;
} jn_node;

/* Gives one of these enums an answer, unless it has a later one. */
#define JN_RAISE(field, value) ((field) = (field) > (value) ? (field) : (value))

static inline bool jn_is_target(const jn_node *node)
{
    return node->origin == JN_ORIGIN_TARGET;
}

static inline bool jn_may_be_new(const jn_node *node)
{
    return node->creation == JN_CREATION_OPEN;
}

static inline bool jn_is_freed(const jn_node *node)
{
    return node->removal == JN_REMOVAL_FREED;
}

static inline bool jn_survives(const jn_node *node)
{
    return node->fate == JN_FATE_SURVIVES;
}

static inline bool jn_is_assumed(const jn_node *node)
{
    return node->verdict == JN_NODE_ASSUMED;
}

static inline bool jn_is_foreign(const jn_node *node)
{
    return node->verdict >= JN_NODE_FOREIGN;
}

static inline bool jn_is_appended(const jn_node *node)
{
    return node->sharing != JN_SHARING_NONE && jn_type(node->id) == S_IFREG;
}

static inline bool jn_stays(const jn_node *node)
{
    return node->sharing == JN_SHARING_STAYS;
}

/* A foreign node stays foreign. */
static inline void jn_set_assumed(jn_node *node, bool is_assumed)
{
    if (!jn_is_foreign(node)) {
        node->verdict = is_assumed ? JN_NODE_ASSUMED : JN_NODE_OWN;
    }
}

#endif
