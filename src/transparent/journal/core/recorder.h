/* The recorder decides what a rank writes into the journal between two cuts. It is a pure core,
 * which reaches files and the log through the tables of entry.h.
 *
 * Before a call runs, the driver describes it with a jn_note_* function, and then calls jn_commit.
 * A write takes these steps:
 *
 *   1. jn_note_change  writes the entries, with the old bytes if they are not saved yet.
 *   2. jn_commit       syncs them if a crash must not lose them. The call may now run.
 *   3. jn_finish       learns the call's result.
 *   4. jn_settle       later adds the size and time that the file then has to its last entry.
 *
 * The recorder remembers what it has recorded since the cut, so most calls need no sync. After a
 * cut it starts afresh (jn_recorder_reset).
 *
 * Paths have no symbolic link before their last component. The functions return 0 or an errno.
 * After an error the files cannot be rolled back to the last cut. */
#ifndef CAIRN_JOURNAL_CORE_RECORDER_H
#define CAIRN_JOURNAL_CORE_RECORDER_H

#include "transparent/journal/core/sets.h"

/* Sizes that the simulator makes small. */
typedef struct jn_limits {
    uint64_t ahead_min, ahead_max; /* more old bytes are saved than a write needs, to spare syncs */
    uint64_t sample;               /* the limit of jn_sample; at most JN_PAYLOAD_BYTES */
    uint32_t changes;              /* a file's JN_CHANGE entries beyond these replace each other */
    uint32_t appends;              /* the same for appends, whose entries prove who wrote what */
    uint32_t synced_appends;       /* so many are synced in a row, then one per JN_APPEND_PERIOD */
} jn_limits;

#define JN_APPEND_PERIOD INT64_C(200000000) /* nanoseconds */

extern const jn_limits jn_default_limits;

/* A node that the rank has changed since the cut, or a directory in which it has changed a slot. */
typedef struct jn_known {
    jn_id id;
    uint64_t device, inode; /* on this host */
    char *path;
    bool is_remote, is_by_path, is_in_memory;
    bool has_new_name;  /* it is a directory with a JN_NAME of an empty slot */
    bool is_made;       /* it is a directory that the rank has made */
    bool is_opened;     /* and it has a durable JN_NAME with JN_OMITTED */
    bool is_born;       /* the rank has created it, so no snapshot has it */
    bool is_kept;       /* by a hard link of the journal */
    bool is_removed;    /* it has lost its last name */
    bool has_mode;      /* it has a JN_MODE */
    bool has_shrunk;    /* it has a JN_CHANGE with JN_SHRINKS */
    bool has_new_mode;  /* its JN_MODE is not just that of a removal, which may fail */
    bool has_all;       /* the JN_MODE of a removal has all its attributes */
    bool needs_name;    /* the name that the journal knows is gone, and no link keeps it */
    bool has_links;     /* its hard links were searched for */
    bool is_touched;    /* it has its JN_FILE entry */
    bool is_listed;     /* in the recorder's `unsettled` */
    uint64_t old_size;  /* its size in its JN_FILE; bytes from here on need not be saved */
    int64_t old_mtime;  /* its time then */
    jn_ranges saved;    /* the old bytes that JN_BYTES entries have */
    jn_ranges changed;  /* the old bytes in JN_CHANGE entries that are never replaced */
    jn_table marked;    /* the digests of the names of the attributes that JN_MODE entries have */
    jn_range last_save; /* sequential writing continues at its end */
    uint64_t saves;     /* their number; each has cost a sync */
    jn_entry last;      /* its newest JN_CHANGE, with flags that the log may not have yet */
    uint64_t last_log_offset;
    bool last_stays;                       /* the next entry must not replace that one */
    bool last_fell_short;                  /* its call has not written all its bytes */
    bool was_made_appending, is_exclusive; /* it was created with O_APPEND, or with O_EXCL */
    bool is_shared;                        /* others append to it too */
    bool is_rewritten;                     /* it has a JN_CHANGE that is no append */
    uint32_t changes;                      /* the number of its JN_CHANGE entries */
    uint32_t unfinished;                   /* the number of calls on it that have not returned */
    uint64_t unfinished_bytes;             /* how far those can move a position that they share */
} jn_known;

/* Set the first group, and leave the rest zero. */
typedef struct jn_recorder {
    const jn_files *files;
    const jn_log *log;
    jn_limits limits;
    bool separates_guards; /* each guard gets its own JN_ROOT and slots, so it can be dropped */
    bool is_only_rank;     /* so whatever else appends to its files is another job */
    bool has_siblings;     /* other jobs are likely to create files in its new directories */
    /* If set, it gets a record that jn_review_known is about to clear. */
    void (*forgets)(void *context, const jn_known *known);
    void *context;

    jn_known *known;
    uint32_t known_count, known_capacity;
    jn_table by_inode;   /* the index in `known`, plus 1 */
    jn_table slots;      /* roots and slots that have an entry */
    uint32_t *unsettled; /* the indexes of the files that jn_settle has to look at */
    uint32_t unsettled_count, unsettled_capacity;
    /* What jn_created has just found, so that the first write needs no look. The driver clears it
     * when the next call arrives, and before it reports that the last one has returned. */
    jn_state newborn;
    /* The driver knows that another rank has committed the old bytes of this change. */
    bool is_saved_by_other;
    char *buffer;
    bool must_sync;           /* the next jn_commit does */
    uint64_t name_log_offset; /* of the newest JN_NAME */
    uint32_t name_directory;  /* the index in `known` of that entry's directory, plus 1 */
    uint64_t appends_paid;    /* the stamp until which synced appends have used their allowance */
    uint64_t search_cost;     /* what the driver has spent on finding hard links */
} jn_recorder;

/* A regular file that is about to change. */
typedef struct jn_target {
    const char *path;   /* NULL if the name by which it was opened is gone, or after jn_knows_id */
    const char *access; /* a path by which it can be read */
    jn_state state;     /* `mtime` is 0 if it is expensive to get */
} jn_target;

/* A path whose name is about to change, with what a fresh look has just found under that name and
 * at its directory. */
typedef struct jn_spot {
    const char *path;
    jn_state state, directory;
} jn_spot;

int jn_look_at_spot(const jn_files *files, const char *path, jn_spot *spot);

typedef struct jn_creation {
    bool truncates; /* the call empties the file if another one has just created it */
    bool is_exclusive;
    bool appends;  /* O_APPEND */
    uint32_t type; /* the S_IFMT bits of the new node, or 0 if they are not known */
    jn_id parent;  /* jn_note_create sets it */
} jn_creation;

typedef enum jn_outcome { JN_UNKNOWN, JN_SUCCEEDED, JN_FELL_SHORT } jn_outcome;

/* The file's record if its contents were changed since the cut, and else NULL. */
const jn_known *jn_knows(const jn_recorder *recorder, const jn_state *state);
/* Whether this is the file of `newborn`, and is still empty. */
bool jn_is_newborn(const jn_recorder *recorder, const jn_state *state);
/* Whether a change of the file can be noted without its path. */
bool jn_knows_id(const jn_recorder *recorder, const jn_state *state);

/* The program is about to use the file at this path. If the rank knows its inode under another
 * path, it may be a new file, so its next change is recorded as a first one. */
void jn_review_known(jn_recorder *recorder, const char *path, const jn_state *state);

/* `change` has the range, the digest and the flags of the call. Sets *file for jn_finish. */
int jn_note_change(jn_recorder *recorder, const jn_target *target, jn_entry change, uint32_t *file);
/* The call has returned. */
void jn_finish(jn_recorder *recorder, uint32_t file, jn_outcome outcome);
/* Records the size and time of files on which no call is running. `remote`: on network file systems
 * too, where it flushes them. jn_commit is due if that sets `must_sync`. */
void jn_settle(jn_recorder *recorder, bool remote);

/* The slot is empty, and the call creates a node in it. Call jn_created afterwards. */
int jn_note_create(jn_recorder *recorder, const jn_spot *spot, jn_creation *creation);
/* Directly follows jn_note_create. It syncs, and looks at the slot once more, since another job may
 * have filled it during the sync. If so, it withdraws the entry and returns ESTALE, and the call is
 * to be noted anew. */
int jn_confirm_create(jn_recorder *recorder, const char *path, const jn_creation *creation);
/* The call has returned. Records what the slot holds now. */
int jn_created(jn_recorder *recorder, const char *path, const jn_creation *creation);
int jn_note_remove(jn_recorder *recorder, const jn_spot *spot);
int jn_note_rename(jn_recorder *recorder, const jn_spot *from, const jn_spot *to, bool exchanges);
/* `from` is NULL for a file without a name. */
int jn_note_link(jn_recorder *recorder, const char *from, const jn_state *state, const char *to);
/* The result of a removal, rename or link that has failed: the name still holds `before`. */
int jn_note_unchanged(jn_recorder *recorder, const char *path, const jn_state *before);
/* Saves a node that may get lost without a call of the job, alone or with its directory. Its
 * entries are those of a failed removal. */
int jn_note_exposed(jn_recorder *recorder, const char *path);
/* Lets the undo find a regular file without its name, if the journal can link it. With JN_SPARE,
 * this follows jn_note_guard, and the undo takes back a removal by something else. */
int jn_note_kept(jn_recorder *recorder, const char *path, uint32_t flags);
/* Records one name of a file that the journal cannot link. The last name may have JN_DONE or
 * JN_OMITTED (entry.h). */
int jn_note_hard_link(jn_recorder *recorder, const char *path, const jn_state *state, uint32_t flags);
/* The call changes the attribute with this name, or with NULL only the mode. A target without a
 * path must be known. */
int jn_note_attribute(jn_recorder *recorder, const jn_target *target, const char *name);
/* The file is open for writing in the snapshot of the last cut. `flags` may have JN_STILL and
 * JN_APPEND, or JN_UNMAPPED. */
int jn_note_guard(jn_recorder *recorder, const char *path, uint32_t flags);

int jn_commit(jn_recorder *recorder);
/* Forgets everything, and frees the memory. The driver has taken from `known` what it must sync. */
void jn_recorder_reset(jn_recorder *recorder);

/* The digest of JN_FILE. `buffer` has `limit` bytes. Returns false if the file cannot be read. */
bool jn_digest_sample(const jn_files *files, const char *path, uint64_t size, uint64_t limit, char *buffer,
                      uint64_t *digest);

/* ---------------------------------------------------------------- between the recorder's files */

/* Returns space for limits.sample bytes, or NULL. */
char *jn_buffer_of(jn_recorder *recorder);
/* Writes a JN_MODE, with `bytes` of attributes from the recorder's buffer. */
void jn_put_mode(jn_recorder *recorder, jn_known *known, uint32_t mode, uint32_t flags, size_t bytes);
/* Writes a JN_FILE. `access` is a path by which the file can be read. */
void jn_describe(jn_recorder *recorder, const char *access, const jn_state *state, jn_id id, uint32_t flags);
/* Stamps an entry and appends it. Returns its log offset. */
uint64_t jn_put(jn_recorder *recorder, jn_entry entry, const void *payload, size_t bytes);
/* Finds the id of the directory of `path`, and records its mount point. `with_slots` also records
 * the slots that lead to it. Sets *flags to those of the volume. */
int jn_find_parent(jn_recorder *recorder, const char *path, bool with_slots, jn_id *parent, uint32_t *flags);
/* Looks at the directory of `path`. */
int jn_look_above(const jn_files *files, const char *path, jn_state *state);
/* With the parent's inode, this is the key in `slots` that says whether a slot has a JN_NAME. */
uint64_t jn_slot_key(const jn_recorder *recorder, jn_id parent, const char *name);
/* Records a slot with JN_SEEN, unless that was done. */
int jn_see(jn_recorder *recorder, jn_id parent, const char *name, jn_id node);
/* The next entries repeat their roots and slots. */
void jn_forget_slots(jn_recorder *recorder);
/* Finds or adds the record of a node, and gives it this path. If `path` is NULL, it only finds one.
 * The address is valid until the next call. */
jn_known *jn_know(jn_recorder *recorder, const char *path, const jn_state *state, jn_id id, uint32_t flags);
/* The inode is another node from now on, of which nothing has been recorded. */
void jn_renew(jn_known *known, jn_id id);
/* The last component of an absolute path. */
const char *jn_base(const char *path);

#endif
