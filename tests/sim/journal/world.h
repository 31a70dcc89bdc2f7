/* The world of the journal's simulator: a file system, the files of the journal, and ranks. */
#ifndef CAIRN_TESTS_SIM_JOURNAL_WORLD_H
#define CAIRN_TESTS_SIM_JOURNAL_WORLD_H

#include "../chance.h"
#include "../seeds.h"
#include "transparent/journal/core/grants.h"
#include "transparent/journal/core/plan.h"

#define NODES_MAX   96
#define NAMES_MAX   160
#define NAME_BYTES  40
#define FILE_BYTES  48
#define PATH_BYTES  600
#define RANKS_MAX   4
#define SOURCES_MAX 400
#define MOUNT_STEP  1000 /* between the numbers that two mounts give an inode */
#define ROOT        1    /* nodes are numbered by their inodes */
#define WORK        2    /* "/w", where the job's files are */
#define SECOND      INT64_C(1000000000)

typedef struct contents {
    char bytes[FILE_BYTES];
    uint64_t size;
    int64_t mtime;
} contents;

typedef struct node {
    uint32_t mode, links; /* no links: the inode is free */
    int64_t made_at;      /* it stands for the time of change, which a rename need not set */
    contents now, durable;
    uint32_t dirty; /* a bit for each host that has written since it was synced */
} node;

typedef struct name {
    uint32_t parent, node; /* no node: unused */
    char text[NAME_BYTES];
} name;

typedef struct file_system {
    node nodes[NODES_MAX];
    name names[NAMES_MAX];
    uint32_t name_count, next_inode;
} file_system;

typedef struct record {
    jn_entry entry, durable;
    char payload[FILE_BYTES];
} record;

/* A segment, or the log of an undo. */
typedef struct source {
    jn_log log;
    jn_source about;
    uint32_t host;
    uint64_t *clock;
    record *records;
    size_t count, capacity, synced;
    int64_t synced_at;
    bool is_pruned;
    char kept[NAME_BYTES], link[2 * NAME_BYTES];
} source;

typedef struct totals {
    uint64_t calls, snapshots, undos, interrupted, older, lost, dropped, refused, recreated, ambiguous, unclaimed;
    uint64_t races, left, shared, unordered, inexact;
} totals;

typedef struct world {
    chance random;
    FILE *trace;
    totals *totals;
    seeds_outcome *outcome;

    uint32_t ranks, hosts;
    int64_t now, skew[RANKS_MAX];
    bool can_keep, has_links, reuses_inodes, loses_hosts, is_skewed;
    bool is_by_path; /* every undo sees other inode numbers */
    bool has_grants;
    bool has_races;
    bool lacks_locks;     /* so racing calls take no turns */
    bool has_false_birth; /* a rank without turns may have taken a moved file for its own new one */
    bool has_series;      /* names are digits, and ranks like to count */
    uint64_t mounts;      /* so far */
    jn_limits limits;

    file_system fs;
    file_system after_power_loss; /* one of the states since the last sync */
    uint64_t changes_since_sync;
    uint32_t host;      /* that acts now */
    int64_t steps_left; /* before the actor dies; negative: no limit */
    void (*meanwhile)(void);

    source sources[SOURCES_MAX];
    uint32_t source_count;
} world;

extern world the;
extern const jn_files model_files;

void fail(const char *property, const char *format, ...) __attribute__((format(printf, 2, 3)));
void tell(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* A name for a node, of one character. */
char pick_name(void);
bool one_in(uint64_t n);
uint64_t below(uint64_t bound);

/* Makes a plan of the entries that an undo to `attempt` uses. */
void plan_load(jn_plan *plan, uint64_t attempt);

/* page.c: docs/internals/journal.md */
/* Whether the page's table has a row for an entry of a rank, or of an undo. */
bool page_allows(const jn_entry *entry, bool is_undo);
/* Whether the page has that table, and what the core makes of its example. Prints what it lacks. */
bool page_is_true(const char *path);

/* neighbour.c: a run of its own, in a world without sources. */
void neighbour_run(void);

/* files.c */
void fs_begin(void);
name *fs_name(uint32_t parent, const char *text);
uint32_t fs_find(const char *path);
/* Writes one of the paths of a node under "/w". False if it has none. */
bool fs_path(uint32_t inode, char path[static PATH_BYTES]);
/* Fills *spot and returns it. */
const jn_spot *fs_spot(const char *path, jn_spot *spot);
#define SPOT(path) fs_spot(path, &(jn_spot){0})
/* These return 0 or an errno, as the system calls do. */
int fs_make(uint32_t parent, const char *text, uint32_t mode, const char *target);
int fs_link(uint32_t inode, uint32_t parent, const char *text);
int fs_remove(uint32_t parent, const char *text);
int fs_rename(uint32_t from, const char *from_text, uint32_t to, const char *to_text, bool exchanges);
void fs_write(uint32_t inode, uint64_t offset, const char *data, size_t bytes);
void fs_resize(uint32_t inode, uint64_t size);
void fs_set_mode(uint32_t inode, uint32_t mode);
void fs_sync(uint32_t inode);
/* Loses data that only these hosts have, and with all hosts also the latest changes of names. */
void fs_lose(uint32_t hosts);
/* Describes all under "/w". */
void fs_picture(char *text, size_t capacity);
/* Counts a step of the actor. False: it is dead. */
bool may_step(void);

/* sources.c */
source *source_new(jn_source about, uint32_t host, uint64_t *clock);
void source_sync(source *s);
void source_end(source *s);
void source_lose(source *s);
void source_remove(source *s);

/* runs.c */
typedef struct grant {
    bool is_open;
    uint32_t inode; /* 0: the program writes no more */
    uint32_t file;
    jn_terms terms;
    jn_granted granted;
    uint64_t next;         /* the offset of the next write */
    char data[FILE_BYTES]; /* of the newest run */
} grant;

/* For the write that has just been recorded, if the core allows it. */
void grant_open(grant *t, const jn_recorder *recorder, uint32_t file, uint32_t inode);
/* Chooses `next`. Returns whether the terms admit a write of this length there. */
bool grant_pick(grant *t, uint64_t length, uint64_t size);
void grant_announce(grant *t, uint64_t length);
/* The announced write has succeeded. */
void grant_count(grant *t, const char *data);
/* Does nothing if it is not open. */
void grant_close(grant *t, jn_recorder *recorder);

/* job.c: the ranks and their programs. */
void job_begin(uint64_t generation, uint64_t attempt);
/* Returns the rank's segment, which the undo adds its guards to. */
jn_recorder *job_recorder(uint32_t rank);
void job_step(void);
bool job_cut(uint32_t rank, uint64_t attempt);
void job_release(uint32_t rank);
void job_sync(void);
/* All calls return, and the ranks notice it. */
void job_pause(void);
/* These ranks die where they are, and the kernel ends their turns. */
void job_kill(uint32_t killed);
/* Whether a write keeps the inode of a removed file from being reused. */
bool job_has_open(uint32_t inode);
/* The ranks in `killed` write nothing more. */
void job_end(uint32_t killed);
/* The ranks that may have changed the contents of a node since the last job_forget. */
uint32_t job_writers(uint32_t inode);
bool job_is_unsure_of(uint32_t inode, bool is_quiet);
/* A file that was mapped counts as such under its new inode too. */
void job_follow_alias(const jn_entry *alias);
void job_forget(void);

#endif
