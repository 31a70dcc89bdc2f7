/* The undo, as a pure core. It brings files back to a snapshot without replaying any call. It
 * computes from the entries (entry.h) what the snapshot had, looks at what is there now, and
 * removes the difference. So it does not matter whether a recorded call was ever made.
 *
 * The driver fills in a jn_plan, adds the entries with jn_plan_add, and calls jn_plan_check, which
 * changes nothing. If that succeeds, it calls jn_plan_apply. The work has four phases:
 *
 *   1. build   sources.c orders the entries, and makes nodes (node.h) and slots of them.
 *   2. locate  locate.c finds each node on the disk.
 *   3. check   check.c refuses if the undo would destroy a *foreign* change, one not by the job.
 *   4. apply   apply.c restores names, contents, attributes and modes.
 *
 * jn_plan_apply writes its own steps to a log before it takes them. If it is interrupted, that log
 * is one more source of the next plan, which thus tells these steps from foreign changes.
 *
 * Items, slots and nodes refer to each other by their indexes in the plan's arrays. Index 0 means
 * none. The element there belongs to nothing, but may be read, which spares many tests. Apart from
 * sorting, an undo must take time in proportion to its entries and the lengths of their paths,
 * which unit.journal_plan checks. */
#ifndef CAIRN_JOURNAL_CORE_PLAN_H
#define CAIRN_JOURNAL_CORE_PLAN_H

#include "transparent/journal/core/ahead.h"
#include "transparent/journal/core/node.h"
#include "transparent/journal/core/recorder.h"

/* One file of the journal. It is a *segment*, which has the entries of one rank after one cut, or
 * the log of an undo. A source is *distant* if its host or its storage may have failed since, so
 * that entries and data which were not synced may be lost. */
typedef struct jn_source {
    uint64_t generation; /* the number of the undo before this segment, or of this undo */
    uint64_t attempt;    /* the cut before this segment, or the one that this undo goes back to */
    uint32_t rank;
    bool is_undo;
    bool is_started, is_done; /* the undo may have touched files; it is complete on all hosts */
    bool is_ended;            /* its writer has closed it, and all its entries are durable */
    bool is_distant;
    int64_t mtime; /* of the file; jn_plan_add raises it to its last stamp */
    int64_t last_stamp;
    char *kept; /* the directory of its hard links */
} jn_source;

typedef enum jn_use { JN_USE_NOTHING, JN_USE_ALIASES, JN_USE_ALL } jn_use;

/* What an undo to `attempt` needs of a source. `undos` are the logs of all earlier undos. */
jn_use jn_use_of(const jn_source *source, uint64_t attempt, const jn_source *undos, size_t count);
/* Whether a later undo has gone back behind this snapshot, whose files are thus lost. */
bool jn_is_abandoned(uint64_t generation, uint64_t attempt, const jn_source *undos, size_t count);

/* Who can reach the files of a volume. */
typedef enum jn_reach {
    JN_HERE,      /* this process undoes it */
    JN_ELSEWHERE, /* another process undoes it */
    JN_NOWHERE    /* it is on the disk of a host that takes no part */
} jn_reach;

/* An entry, with what the plan has worked out about it. */
typedef struct jn_item {
    jn_entry entry;
    uint64_t log_offset; /* in its source */
    char *text;          /* the name or path of its payload */
    uint32_t source;
    uint32_t next;     /* the next item of its node */
    uint32_t partner;  /* of a JN_NAME in a moved run: an item about the arriving node (moved.c) */
    jn_reach reach;    /* of a JN_ROOT */
    uint32_t slot;     /* of a JN_SEEN or JN_NAME */
    uint32_t node;     /* of its entry; for a JN_NAME that creates, the one that has resulted */
    uint32_t birth;    /* the JN_NAME by which the node seems to have been created in this slot */
    bool is_ambiguous; /* it may be about either of two nodes with one id */
    bool is_successor; /* it is the first about a new file with the inode of an earlier one */
    uint64_t era;      /* the undo or launch that it is of; it sorts before the stamp */
} jn_item;

/* A name in a directory. The undo's task is to give each changed slot its target again. */
typedef struct jn_slot {
    const char *name;
    char *own_name;            /* `name`, if no item has it */
    uint32_t parent;           /* the directory's node */
    uint32_t next;             /* the next slot in that directory */
    uint32_t target, occupant; /* the node that it held at the snapshot, and the one it holds now */
    uint32_t seen;             /* the node of its oldest JN_SEEN */
    uint32_t first_name;       /* its oldest JN_NAME, or the spare link that fills it */
    uint32_t creation;         /* its newest JN_NAME, if that creates a node */
    uint32_t left, arrived;    /* its newest JN_NAME entries with JN_BY_PATH */
    uint32_t last_item;        /* its newest JN_SEEN or JN_NAME */
    int32_t creating;          /* the number of creations in it whose result is unknown */
    bool is_changed;           /* by the job; otherwise it only leads to a node */
    bool is_contended;         /* several calls were creating a node in it at once */
    bool may_truncate;         /* one of its creations had O_TRUNC */
    bool is_empty;             /* it was examined, and nothing has this name */
    bool has_socket;           /* it holds a socket, which is no node of the plan (locate.c) */
    bool may_be_shared;        /* other jobs may append to its file, or make its directory again */
    bool is_aside;             /* this undo has made it, to move a node out of the way */
    int64_t lost_until;        /* entries about it may be lost, of changes before this time */
    uint64_t found;            /* the inode that has this name, for messages */
    enum { JN_USERS_UNKNOWN, JN_USERS_OWN, JN_USERS_OTHER } users; /* of its new directory */
} jn_slot;

/* An error, or the paths that one warning is about. */
typedef struct jn_fault {
    int error;          /* an errno, or 0 for a change that is not the job's */
    const char *why;    /* what was tried, or what is wrong; NULL if there is no fault */
    char *path;         /* may be NULL */
    uint32_t source;    /* for JN_NOWHERE: 1 + the index of a source that the missing host wrote */
    bool is_gone;       /* the path is that of a directory, which is no longer there */
    size_t count;       /* of paths; only the first is described */
    uint32_t node;      /* whose evidence belongs to the path, or 0 */
    uint32_t invariant; /* the number of the one that the plan violates (invariants.c), or 0 */
} jn_fault;

typedef enum jn_phase { JN_LOADING, JN_LOCATING, JN_CHECKING, JN_CHECKED, JN_APPLYING } jn_phase;

/* Whether another job relies on the contents of a file. */
typedef enum jn_interest {
    JN_INTEREST_UNKNOWN,
    JN_INTEREST_EARLIER, /* an earlier undo has let a file linger under this name */
    JN_INTEREST_OPEN,    /* a process has the file open, but may be a mere viewer */
    JN_INTEREST_SHOWN,   /* a job has opened the file, or a process has mapped it */
    JN_INTEREST_WRITES,  /* it has opened the file while that was empty, to write all of it too */
    JN_INTEREST_IGNORED  /* a temporary file, which has rules of its own */
} jn_interest;

/* Set the fields of the first group, and leave the others zero. */
typedef struct jn_plan {
    const jn_files *files;
    uint64_t sample; /* as in the recorder's limits */
    uint64_t generation, attempt;
    /* Files that others have changed are rolled back too, or renamed if they are in the way. */
    bool force;
    bool is_copy; /* of the journal and the files, so their inode numbers mean nothing */
    /* The paths that the working directory has had, if it was moved. It is found under the last. */
    char *const *names;
    size_t name_count;
    jn_source *sources;
    size_t source_count;
    void *context;
    int (*read_payload)(void *context, const jn_item *item, void *data);
    jn_reach (*reach)(void *context, const jn_entry *root);
    /* Whether a copy will stand for what the snapshot has at this path, if it is gone. May be
     * NULL. */
    bool (*has_copy)(void *context, const char *path);
    /* Whether a copy already stands for whatever the entries say about this path. May be NULL. */
    bool (*is_superseded)(void *context, const char *path);
    /* Whether the site or a resume makes this directory if it is missing. May be NULL. */
    bool (*is_provided)(void *context, const char *path);
    /* Whether another job is known to write to this file, or to work in this directory. May be
     * NULL. */
    bool (*is_shared)(void *context, const char *path);
    /* What is known of other jobs that use this file. If this is NULL, common.c does nothing. */
    jn_interest (*interest_in)(void *context, const char *path);
    /* Whether something is writing the file, or has written it since it was `seen`. May be NULL. */
    bool (*is_in_flux)(void *context, const char *path, const jn_state *seen);
    bool can_hide;   /* the driver can keep all of the job from seeing a file */
    bool can_linger; /* and can remove it later, so that no result shows that it was there */
    /* With can_linger: whether the job can spare the space of one more such file. */
    bool (*admit_lingering)(void *context, const char *path, uint64_t bytes);
    /* Is told how much of a phase is done, from 0 to 1. May be NULL. */
    void (*progress)(void *context, jn_phase phase, double fraction);

    jn_phase phase;
    uint64_t steps, steps_done; /* of that phase */
    jn_fault fault;             /* why a call has failed */
    jn_fault lost;              /* foreign changes that not even `force` rolls back */
    jn_fault assumed;           /* unclaimed nodes that a lost host or dropped writes explain */
    jn_fault forced;            /* the other ones, which `force` rolls back */
    jn_fault doubtful;          /* files that stay, and in which lines of the job may be doubled */
    jn_fault unconfirmed;       /* those in which another job's line may pass for the last append */
    jn_fault withdrawn;         /* common files that cannot stay as they are */
    jn_fault taken_back;        /* whole files that are taken back, and that may have readers */
    jn_fault ceded;             /* new files that stay, since something else is writing them anew */
    jn_fault revived;           /* open files that something else has removed, and that come back */
    jn_ahead ahead;             /* complete after jn_plan_apply, which writes it to the log */
    jn_entry *adoptions;        /* JN_ALIAS entries, for the log */
    size_t adoption_count, adoption_capacity;
    jn_item *items;
    jn_slot *slots;
    jn_node *nodes;
    uint32_t item_count, item_capacity, slot_count, slot_capacity, node_count, node_capacity;
    jn_table by_id, by_name, by_volume;
    jn_table by_old_id; /* the oldest node with each `old_inode` */
    jn_table arrivals;  /* by slot and inode: the first JN_NAME that brings that inode there */
    uint32_t *order;    /* the nodes that survive, each directory before what it holds */
    uint32_t order_count, order_capacity;
    int64_t lost_until;     /* changes by an undo before this time may have lost their entries */
    int64_t any_lost_until; /* the same for any source, and for the data that it has written */
    char *buffer, *payload;
    uint32_t payload_item; /* whose bytes `payload` holds */
    const jn_log *log;
} jn_plan;

/* These return false after they have set plan->fault. */
bool jn_plan_add(jn_plan *plan, uint32_t source, const jn_entry *entry, const char *payload, uint64_t log_offset);
bool jn_plan_check(jn_plan *plan);
/* Makes the adoptions durable, and changes no file. Otherwise jn_plan_apply does that. */
bool jn_plan_adopt(jn_plan *plan, const jn_log *log);
bool jn_plan_apply(jn_plan *plan, const jn_log *log);
/* Guards again the files that are open in the snapshot, as its old guards go with their
 * segments. */
bool jn_plan_guard(jn_plan *plan, jn_recorder *recorder);
void jn_plan_free(jn_plan *plan);
/* Returns NULL if there is no such invariant. They are numbered from 1. */
const char *jn_invariant_text(uint32_t number);

/* ---------------------------------------------------------------- between the files of the undo
 *
 * A function that carries out a step returns false, or the index 0, after it has set plan->fault.
 * Those with a `why` set *why to the reason for which the node is foreign. */

bool jn_build_from_sources(jn_plan *plan);
bool jn_check_invariants(jn_plan *plan);
void jn_begin_phase(jn_plan *plan, jn_phase phase, uint64_t steps);
void jn_count_step(jn_plan *plan);
jn_reach jn_reach_of(const jn_plan *plan, const jn_node *node);
/* Calls `step` for each node until it fails. */
bool jn_each_node(jn_plan *plan, bool (*step)(jn_plan *plan, uint32_t index));
/* Sets *is_reordered if items have changed, so that the history must be built again. */
bool jn_reorder_reuse(jn_plan *plan, bool *is_reordered);
/* Fills plan->arrivals. */
bool jn_list_arrivals(jn_plan *plan);
/* A new file has the inode of the node with this id. Gives that node, if there is one, another
 * id. */
bool jn_release_id(jn_plan *plan, jn_id id);
/* Calls jn_release_id if the file that was found in the slot cannot be the node with its id. */
bool jn_separate_stranger(jn_plan *plan, uint32_t slot, jn_id id, const jn_state *state);
/* Gives the node with this id the made-up `inode`, and sets its `old_inode`. */
bool jn_set_apart(jn_plan *plan, jn_id id, uint64_t inode);
/* Applies a JN_ALIAS to the `old_inode` of the nodes that were set apart. */
bool jn_follow_old_ids(jn_plan *plan, const jn_entry *alias);
/* The JN_ALIAS for a node with `old_inode`. */
jn_entry jn_separation_of(const jn_node *node);
/* Gives a removed directory its id again if a power cut has brought it back into its slot. */
bool jn_adopt_returned(jn_plan *plan, uint32_t slot, jn_id id);
/* Sets *why, or has the node assumed, if it may still stand for a file of the job and another's. */
void jn_review_reuse(const jn_plan *plan, jn_node *node, const char **why);

/* Gives the node with the id `from` another, and notes that for the log. */
bool jn_add_adoption(jn_plan *plan, jn_id from, jn_id to, uint32_t flags);
/* The steps of locate.c, in their order. */
bool jn_locate_roots(jn_plan *plan);
bool jn_locate_names(jn_plan *plan);
bool jn_locate_links(jn_plan *plan);

/* unrecorded.c. The first precedes the adding of a JN_SEEN or JN_NAME to its slot, and the second the
 * search in a directory. */
void jn_follow_omissions(jn_plan *plan, const jn_item *item);
bool jn_find_unrecorded(jn_plan *plan, uint32_t directory);

/* Appends the node to plan->order. */
bool jn_enqueue(jn_plan *plan, uint32_t node);
/* Notes in plan->fault that something other than the job has changed the node. */
void jn_blame(jn_plan *plan, uint32_t node, const char *why);

/* When the roots have their paths: finds the nodes that are the working directory. */
bool jn_find_workdir(jn_plan *plan);
/* In a moved run: sets the `partner` of each JN_NAME. */
bool jn_find_partners(jn_plan *plan);
bool jn_is_in_copy(const jn_plan *plan, const jn_node *node);
/* In a copy, these decide which node a slot or a link of the journal holds, and give that node the
 * id of what was found. */
bool jn_recognise(jn_plan *plan, uint32_t slot, const jn_state *state);
bool jn_recognise_kept(jn_plan *plan, uint32_t index, const jn_state *state);
/* Whether the job writes to a file that had further names, which the copy has separated from it. */
bool jn_has_lost_links(const jn_plan *plan, jn_node *node);
/* Gives a copy's time the fraction of a second that it has lost. */
void jn_refine_time(const jn_plan *plan, jn_node *node);

/* Returns the node with this id, and adds it if it is new. */
uint32_t jn_node_of(jn_plan *plan, jn_id id);
/* Returns the slot with this name in a directory. If there is none, it `adds` one or returns 0. */
uint32_t jn_slot_of(jn_plan *plan, uint32_t parent, const char *name, bool adds);
bool jn_swap_ids(jn_plan *plan, jn_id a, jn_id b);
/* The flags of the JN_ROOT of the node's volume. */
uint32_t jn_volume_flags(const jn_plan *plan, const jn_node *node);
static inline bool jn_is_by_path(const jn_plan *plan, const jn_node *node)
{
    return (jn_volume_flags(plan, node) & JN_BY_PATH) != 0;
}
/* The time until which the source's writer may have changed files. */
int64_t jn_deadline(const jn_source *source);
/* The present path, or the last known one of a node that was not found. To be freed. */
char *jn_node_path(const jn_plan *plan, uint32_t node);
char *jn_slot_path(const jn_plan *plan, uint32_t slot);
/* The same as jn_node_path, but the old name of a file that only a link of the journal keeps. */
char *jn_known_path(const jn_plan *plan, uint32_t index);
/* Sets the fault, which takes the path over, and returns false. */
bool jn_fail(jn_plan *plan, int error, const char *why, char *path);
/* The same if `error` is not 0. Otherwise it frees the path, and returns true. */
bool jn_end_step(jn_plan *plan, int error, const char *why, char *path);
bool jn_no_memory(jn_plan *plan);

/* Whether a copy stands for the node under the path that it had at the snapshot. */
bool jn_has_copy(const jn_plan *plan, uint32_t index);
/* Whether something else has taken a name from a file whose hard links were searched for. While the
 * file is found, only the names count that the job has used. */
bool jn_has_lost_name(const jn_plan *plan, uint32_t index);
/* When the survivors are known: finds the nodes that have such a copy, and that the job has moved
 * out of a directory which is gone. They are checked like any other, and then removed. */
bool jn_replace_stranded(jn_plan *plan);
/* Takes a provided directory in this slot for the one that the job has removed from it. */
bool jn_adopt_provided(jn_plan *plan, uint32_t at, jn_id found);

/* Works out the size, time and bytes of a regular file at the snapshot. Sets *is_whole if the
 * journal has all the bytes that the file has lost at its end. */
bool jn_find_pieces(jn_plan *plan, jn_node *node, bool *is_whole);
/* Returns the bytes of a piece, in plan->payload, or NULL. Of a hole it has only the first
 * JN_PAYLOAD_BYTES. */
const char *jn_read_piece(jn_plan *plan, const jn_piece *piece);
/* attributes.c. The first returns 0 if the node has no attributes to restore. The others return 0 or
 * an errno. The last copies the reserved blocks too, and uses plan->buffer. */
size_t jn_attribute_bytes(const jn_plan *plan, const jn_node *node);
int jn_restore_attributes(const jn_plan *plan, const jn_node *node, const char *path);
int jn_restore_reserved(const jn_plan *plan, const jn_node *node, const char *path);
int jn_copy_attributes(const jn_plan *plan, const char *from, const char *to);
/* Sets *why and the evidence if a regular file holds something that the job has not put there. */
bool jn_verify(jn_plan *plan, uint32_t node, const char **why);
/* Follows jn_verify. Clears *why if others have only appended, and may let the file stay. */
bool jn_review_appends(jn_plan *plan, uint32_t index, const char **why);
/* Follows jn_review_appends. Clears *why if others have written the same bytes, and may let the
 * file stay. */
bool jn_review_common(jn_plan *plan, uint32_t index, const char **why);
/* Whether a file that the job has written anew has given way to one with the snapshot's bytes. */
bool jn_is_replaced_by_equal(jn_plan *plan, uint32_t index);
/* Lets a file with JN_SHARING_APPENDED stay after all. */
bool jn_leave_appended(jn_plan *plan, uint32_t index);
/* Begins plan->ahead with what earlier undos have left. */
bool jn_collect_ahead(jn_plan *plan);
/* Whether a cut has found this empty file open for appending, and the job has not changed it. The
 * rollback of the job that has made such a lock file may remove it, and any other one serves. */
bool jn_is_empty_lock(const jn_plan *plan, const jn_node *node);
/* Whether the JN_AHEAD entries of this source count for the plan's snapshot. */
bool jn_has_current_ahead(const jn_plan *plan, const jn_source *source);

/* Whether the job has made this directory, and the snapshot needs neither its name nor that of a
 * new directory above it. It then stays if others use it. */
bool jn_may_stay(const jn_plan *plan, uint32_t index);
/* Whether another job works in such a directory, or has put something into it. */
bool jn_has_other_users(jn_plan *plan, uint32_t index);
/* Lets such a directory stay, and puts it into plan->ahead. */
bool jn_leave_directory(jn_plan *plan, uint32_t index);
/* Takes an unknown directory in this slot for the one that the job has made there, so that its
 * contents decide about it. Another job may have made it again after the disk was cleaned. */
bool jn_adopt_remade_directory(jn_plan *plan, const jn_slot *slot, jn_id found);
/* Whether the job has made and removed a directory or a lock file here, and this is
 * another job's. */
bool jn_is_made_again(const jn_plan *plan, const jn_slot *slot, const jn_state *state);
/* When all nodes have their verdicts: decides `is_unclaimed` and `unclaimed`. */
bool jn_find_unclaimed(jn_plan *plan, uint32_t index);

static inline int64_t jn_later(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

#endif
