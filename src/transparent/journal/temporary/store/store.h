/* The store of temporary files. A *list* describes paths as they were at a cut, with one *item* for
 * each. An item refers to its file's contents in one of the *packs* in the list's directory. A rank
 * writes such a directory at each cut (save.c), and a job script keeps one for each logical host
 * (scratch/scratch.h).
 *
 *   items.c   keeps sets of items in memory
 *   lists.c   writes and reads their stored form
 *   packs.c   writes and reads contents
 *   older.c   reads what the ranks of release 0.3.0 and older have written
 *   attributes.c keeps a node's attributes and reserved blocks in its item
 *   record.c  examines paths, and copies their files */
#ifndef CAIRN_JOURNAL_TEMPORARY_STORE_STORE_H
#define CAIRN_JOURNAL_TEMPORARY_STORE_STORE_H

#include "foundation/base/pack.h"
#include "transparent/journal/journal.h"
#include "transparent/journal/store/segment.h"

#include <stdio.h>

#define JN_NS(time) (((uint64_t)(time).tv_sec * 1000000000) + (uint64_t)(time).tv_nsec)

/* The flags of an item. */
enum {
    JN_ITEM_OMITTED = 1, /* its contents were not saved */
    JN_ITEM_LINKED = 2,  /* the file has several names, whose items have the same key */
    JN_ITEM_SETTLED = 4, /* any change after it was read has given it another `ctime` */
    /* The run has used the path with JN_USAGE_APPENDS, or with JN_USAGE_REWRITES. */
    JN_ITEM_APPENDED = 8,
    JN_ITEM_REWRITTEN = 16,
    /* With JN_ITEM_OMITTED: something else has written it in the run's directory. It is not needed,
     * and is listed only for a warning if it is lost. */
    JN_ITEM_FOREIGN = 32,

    /* These occur only in the lists of ranks. */
    JN_ITEM_PRIVATE = 64, /* it is on the host's own disk, and not on DIR's file system */
    JN_ITEM_HELD = 128,   /* it is open or mapped for writing */
    JN_ITEM_MAPPED = 256, /* it is no temporary file, but is mapped for writing; `mode` is 0 */

    /* These are never stored. */
    JN_ITEM_OLDER = 1 << 16,   /* its contents are records of a segment (older.c) */
    JN_ITEM_OFFERED = 1 << 17, /* no rank here has written it, so it yields to another job's */
    JN_ITEM_DECLINED = 1 << 18 /* it was offered, and has yielded */
};

/* A path in a list. The numbers are stored in this order. */
typedef struct jn_scratch_item {
    union {
        struct {
            uint64_t mode; /* 0: the path was removed, unless it has JN_ITEM_MAPPED */
            uint64_t flags, size, mtime, ctime;
            uint64_t key; /* identifies the node (jn_identify in proof.h) */
            union {
                uint64_t part; /* in the list of a job script: the part that has written it */
                /* In the list of a rank: the host's monotonic time at the cut, or 0 if another rank
                 * copies the file (mappers.h). */
                uint64_t stamp;
            };
            uint64_t rank; /* that has written it */
            /* The contents take `stored` bytes of the pack with this id, from `offset` on. */
            uint64_t pack, offset, stored, digest;
        };
        uint64_t words[12];
    };
    char *path; /* the target of a symbolic link follows its NUL, or a text of attributes.c */
} jn_scratch_item;

typedef struct jn_scratch_items {
    jn_scratch_item *items; /* a path occurs once */
    size_t count, capacity;
    jn_table by_path;
} jn_scratch_items;

/* items.c */
const jn_scratch_item *jn_items_find(const jn_scratch_items *set, const char *path, size_t length);
/* Adds a copy of the item, or replaces the one with its path. Returns false without memory. */
bool jn_items_put(jn_scratch_items *set, const jn_scratch_item *item, const char *path, const char *target);
/* Sorts by path, so that a directory precedes what it holds. Returns false without memory. */
bool jn_items_sort(jn_scratch_items *set);
void jn_items_free(jn_scratch_items *set);
const char *jn_item_target(const jn_scratch_item *item);
/* Whether a node looks like the item, without reading a file's contents. It compares the type, the
 * owner, a file's size and time, and a link's target. */
bool jn_item_is_alike(const jn_scratch_item *item, const struct statx *about);
cairn_status jn_scratch_no_memory(cairn_error *error);

/* lists.c */
/* `folded` is 0, or the number of the last list of which this is the sum. A sum has no removals. */
void jn_list_encode(cairn_pack *pack, uint64_t folded, const jn_scratch_items *set);
/* Adds the items to `set`. With a journal, the paths of a moved run are translated to its place. */
cairn_status jn_list_read(const cairn_journal *journal, const char *path, jn_scratch_items *set, cairn_error *error);

/* packs.c. `store` is the directory of an item's list, or the segment of one with JN_ITEM_OLDER. */
typedef struct jn_chunk {
    uint64_t offset, length, digest;
} jn_chunk;

typedef struct jn_pack_writer {
    cairn_journal *journal;
    const char *store;
    bool is_single; /* one pack takes all files, so only jn_pack_finish syncs */
    int fd;         /* -1 at first */
    uint64_t id, end;
} jn_pack_writer;

/* The `digest` of an item begins as 0, and covers its chunks in their order. */
uint64_t jn_add_chunk(uint64_t digest, const jn_chunk *next);
const char *jn_pack_path(char path[static CAIRN_PATH_BYTES], const char *store, uint64_t id);
/* Copies the file of an item, and completes the item. CAIRN_E_NOT_FOUND: it is gone. CAIRN_E_FULL:
 * it does not fit beside the reserve. The writer stays usable after both. */
cairn_status jn_pack_add(jn_pack_writer *writer, jn_scratch_item *item, cairn_error *error);
/* Syncs and closes the open pack, unless `status` is a failure. Returns the result of both. */
cairn_status jn_pack_finish(jn_pack_writer *writer, cairn_status status, cairn_error *error);
/* Lets a segment refer to the copy of a large file, instead of saving the same old bytes again
 * (journal/store/loans.h). */
void jn_pack_offer(struct jn_loans **loans, const char *store, const jn_scratch_item *item);
/* Whether the item's present file has the saved contents and holes. It does not read the pack. */
bool jn_pack_matches(cairn_journal *journal, const jn_scratch_item *item);
/* Compares likewise, but zeros may stand for holes and holes for zeros. */
bool jn_pack_equals(cairn_journal *journal, const char *store, const jn_scratch_item *item);
/* Reads the copy. CAIRN_E_CORRUPT means that it is missing or damaged. */
cairn_status jn_pack_verify(const char *store, const jn_scratch_item *item, cairn_error *error);
/* Verifies the copy, and writes the contents into the empty file `to`. */
cairn_status jn_pack_extract(const jn_files *files, const char *store, const jn_scratch_item *item, const char *to,
                             cairn_error *error);
/* Verifies the copy, and opens it as a stream, which must not outlive the item. */
cairn_status jn_pack_open(FILE **stream, const char *store, const jn_scratch_item *item, cairn_error *error);

/* older.c: as jn_list_read, for an empty set. */
cairn_status jn_read_older(const cairn_journal *journal, const char *directory, jn_name name, jn_scratch_items *set,
                           cairn_error *error);

/* attributes.c */
/* Returns the text for the item of a file or directory, to be freed, or NULL without memory. */
char *jn_describe_attributes(const char *path, uint32_t mode);
/* Gives them to a new node. It may change the mode and the time. Returns 0 or an errno. */
int jn_give_attributes(const jn_files *files, const jn_scratch_item *item, const char *path);

/* record.c */
/* The `flags` of a path that is yet to be examined. */
enum {
    JN_PATH_WITH_CONTENTS = 1, /* all that a directory holds is new too */
    JN_PATH_MAPPED = 2,        /* it is open or mapped for writing */
    JN_PATH_ARRIVAL = 4,       /* it comes from another logical host, and keeps its part and rank */
    JN_PATH_USAGES = JN_ITEM_APPENDED | JN_ITEM_REWRITTEN,
    JN_PATH_UNSEEN = JN_ITEM_FOREIGN, /* no journal has seen a change of it */
    JN_PATH_UNCHANGED = 64            /* the rank has only removed it, or opened it to append */
};

/* The making of one list. Set the fields above the blank line. After jn_record_files, finish the
 * writer, and free `known` and `list`. */
typedef struct jn_recording {
    cairn_journal *journal;
    jn_pack_writer writer;
    jn_scratch_items *paths; /* to be examined, with JN_PATH_ flags */
    jn_scratch_items known;  /* the sum of the earlier lists in the directory */
    uint64_t part, budget;   /* for the items' `part` or `stamp`; the limit in bytes */
    /* No other part runs on this host, so changes that no journal has seen are sought. */
    bool is_alone;
    /* The list cannot be made later, so it omits the files for which DIR has no space. */
    bool is_last;

    jn_scratch_items list;
    bool has_failed; /* for lack of memory */
} jn_recording;

/* The flags for a path with these values of jn_usage. */
uint64_t jn_path_flags(uint32_t usage);
cairn_status jn_record_files(jn_recording *r, cairn_error *error);

#endif
