/* Decides what a rank writes into the journal between two cuts. It is a pure core: files and the
 * log are reached through the tables of entry.h.
 *
 * Before a call runs, its driver describes it with jn_note_*, and then calls jn_commit. Paths have
 * no symbolic link before their last component. The functions return 0 or an errno; after an error
 * the files cannot be rolled back to the last cut. */
#ifndef CAIRN_JOURNAL_CORE_RECORDER_H
#define CAIRN_JOURNAL_CORE_RECORDER_H

#include "transparent/journal/core/sets.h"

/* Sizes that the simulator makes small. */
typedef struct jn_limits {
    uint64_t ahead_min, ahead_max; /* old bytes are saved ahead of a write, to spare syncs */
    uint64_t sample;               /* see jn_sample; at most JN_PAYLOAD_BYTES */
    uint32_t changes;              /* a file's JN_CHANGE entries beyond these replace each other */
    uint32_t appends;              /* the same for appends, whose entries prove whose the bytes are */
    uint32_t synced_appends;       /* in a row; after these, one in JN_APPEND_PERIOD is synced */
} jn_limits;

#define JN_APPEND_PERIOD INT64_C(200000000)

extern const jn_limits jn_default_limits;

/* A node that the rank has changed since the cut, or a directory in which it has changed a slot. */
typedef struct jn_known {
    jn_id id;
    uint64_t device, inode; /* on this host */
    char *path;
    bool is_remote, is_by_path, is_in_memory;
    bool has_new_name; /* a directory with a JN_NAME of an empty slot */
    bool is_born;      /* no snapshot has it */
    bool is_kept, is_removed, has_mode, has_shrunk;
    bool has_new_mode;  /* its JN_MODE is not just that of a removal, which may fail */
    bool needs_name;    /* the one that the journal knows is gone, and no link keeps it */
    bool has_links;     /* its hard links were searched for */
    bool is_touched;    /* it has its JN_FILE entry */
    bool is_listed;     /* in `unsettled` */
    uint64_t floor;     /* bytes from here on are newer than the cut, or were saved when they were cut off */
    int64_t old_mtime;  /* when `floor` was its size */
    jn_ranges saved;    /* in JN_BYTES entries */
    jn_ranges changed;  /* in JN_CHANGE entries that are never replaced */
    jn_range last_save; /* where writing continues if it is sequential */
    uint64_t saves;     /* each has cost a sync */
    jn_entry last;      /* its newest JN_CHANGE */
    uint64_t last_log_offset;
    bool last_stays, last_fell_short;
    bool was_made_appending, is_exclusive;
    bool is_shared;    /* others append to it too */
    bool is_rewritten; /* it has a JN_CHANGE that is no append */
    uint32_t changes;
    uint32_t unfinished; /* calls */
    uint64_t unfinished_bytes;
} jn_known;

/* Set the first group, and leave the rest zero. */
typedef struct jn_recorder {
    const jn_files *files;
    const jn_log *log;
    jn_limits limits;
    bool separates_guards; /* each has a JN_ROOT and slots that no other entry relies on */
    bool is_only_rank;     /* so whatever else appends to its files is another job */
    /* If set, it gets a record that jn_review_known is about to clear. */
    void (*forgets)(void *context, const jn_known *known);
    void *context;

    jn_known *known;
    uint32_t known_count, known_capacity;
    jn_table by_inode; /* the index in `known`, plus 1 */
    jn_table slots;    /* roots and slots that have an entry */
    uint32_t *unsettled;
    uint32_t unsettled_count, unsettled_capacity;
    /* What jn_created has just found, so that the first write needs no look. The driver clears it
     * when the next call arrives, and before it reports that the last one has returned. */
    jn_state newborn;
    bool is_saved_by_other; /* the driver knows that another rank has committed the old bytes of this change */
    char *buffer;
    bool must_sync;
    uint64_t name_log_offset; /* of the newest JN_NAME */
    uint64_t appends_paid;    /* the stamp at which the synced appends have had their periods */
    uint64_t search_cost;     /* what the driver has spent on finding hard links */
} jn_recorder;

/* A regular file that is about to change. */
typedef struct jn_target {
    const char *path;   /* NULL if the name by which it was opened is gone, or after jn_knows_id */
    const char *access; /* a path by which it can be read */
    jn_state state;     /* `mtime` is 0 if it is expensive to get */
} jn_target;

/* A name that is about to change, with what a fresh look has just found there and above it. */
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

/* The program is about to use the file at this path. If the rank knows its inode under another path,
 * it may be a new file, so its next change is recorded as a first one. */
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
/* Directly after that: syncs, and looks at the slot once more, since another job may have filled it
 * during the sync. ESTALE: it has, and the entry is withdrawn; the call is to be noted anew. */
int jn_confirm_create(jn_recorder *recorder, const char *path, const jn_creation *creation);
int jn_created(jn_recorder *recorder, const char *path, const jn_creation *creation);
int jn_note_remove(jn_recorder *recorder, const jn_spot *spot);
int jn_note_rename(jn_recorder *recorder, const jn_spot *from, const jn_spot *to, bool exchanges);
/* `from` is NULL for a file without a name. */
int jn_note_link(jn_recorder *recorder, const char *from, const jn_state *state, const char *to);
/* The result of a removal, rename or link that has failed: the name still holds `before`. */
int jn_note_unchanged(jn_recorder *recorder, const char *path, const jn_state *before);
/* The node or its directory may get lost without a call. Its entries are those of a failed removal. */
int jn_note_exposed(jn_recorder *recorder, const char *path);
/* Lets the undo find a regular file without its name, if the journal can link it. With JN_SPARE,
 * this follows jn_note_guard, and the undo takes back a removal by something else. */
int jn_note_kept(jn_recorder *recorder, const char *path, uint32_t flags);
/* Records one name of a file that it cannot link. The last one may have JN_DONE or JN_OMITTED. */
int jn_note_hard_link(jn_recorder *recorder, const char *path, const jn_state *state, uint32_t flags);
int jn_note_mode(jn_recorder *recorder, const char *path);
/* The file is open for writing in the snapshot of the last cut. `flags` may have JN_STILL and
 * JN_APPEND, or JN_UNMAPPED. */
int jn_note_guard(jn_recorder *recorder, const char *path, uint32_t flags);

int jn_commit(jn_recorder *recorder);
/* Forgets everything, and frees the memory. The driver has taken from `known` what it must sync. */
void jn_recorder_reset(jn_recorder *recorder);

/* The digest of JN_FILE. `buffer` has `limit` bytes. Returns false if the file cannot be read. */
bool jn_digest_sample(const jn_files *files, const char *path, uint64_t size, uint64_t limit, char *buffer,
                      uint64_t *digest);

/* Between the recorder's files. */
/* Writes JN_FILE. */
void jn_describe(jn_recorder *recorder, const char *access, const jn_state *state, jn_id id, uint32_t flags);
/* Returns the entry's place. */
uint64_t jn_put(jn_recorder *recorder, jn_entry entry, const void *payload, size_t bytes);
/* Finds the directory of `path`, and records the slots that lead to it. Sets *flags to
 * those of the volume. */
int jn_find_parent(jn_recorder *recorder, const char *path, bool with_slots, jn_id *parent, uint32_t *flags);
/* Looks at the directory of `path`. */
int jn_look_above(const jn_files *files, const char *path, jn_state *state);
/* With the parent's inode, the key in `slots` of one that has a JN_NAME. */
uint64_t jn_slot_key(const jn_recorder *recorder, jn_id parent, const char *name);
/* Records a slot with JN_SEEN, unless that was done. */
int jn_see(jn_recorder *recorder, jn_id parent, const char *name, jn_id node);
/* The next entries repeat their roots and slots. */
void jn_forget_slots(jn_recorder *recorder);
/* Finds or adds the record of a node. The address is valid until the next call. */
jn_known *jn_know(jn_recorder *recorder, const char *path, const jn_state *state, jn_id id, uint32_t flags);
/* The inode is another node from now on, of which nothing has been recorded. */
void jn_renew(jn_known *known, jn_id id);
const char *jn_base(const char *path);

#endif
