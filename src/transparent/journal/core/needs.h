/* What a call needs to stay as it is, from the journal's look at its paths until its result. If
 * another call changed one of its names in between, the entries would describe a state that the
 * call never met. So calls whose needs conflict take turns (docs/internals/turns.md).
 *
 * Needs are like read and write locks on a fixed table of *cells*. The digest of a name's path
 * chooses its cell. Two names may share a cell, which only makes their calls wait for each other.
 *
 * For example, the removal of /w/a needs the cell of /w/a exclusively, and shares that of /w. It
 * can run beside the creation of /w/b, but not beside the removal of /w. */
#ifndef CAIRN_JOURNAL_CORE_NEEDS_H
#define CAIRN_JOURNAL_CORE_NEEDS_H

#include "transparent/journal/core/recorder.h"

#define JN_CELLS      4096
#define JN_GROUPS     32 /* neighbouring cells form a group, whose clocks are read together */
#define JN_FILE_CELLS 32 /* a file has so many cells, so that ranks can save from it at once */
#define JN_NAMES_MAX  2  /* of one call */
/* For each name: itself, its directory and its node. */
#define JN_NEEDS_MAX (3 * JN_NAMES_MAX)

/* What a call does to one of its names if it succeeds. */
typedef enum jn_effect {
    JN_EFFECT_NONE,    /* it only relies on what the name holds, or on its absence */
    JN_EFFECT_MARKS,   /* the node gets another mode or time */
    JN_EFFECT_RESIZES, /* the file is truncated */
    JN_EFFECT_REPLACES /* the name gets another node, or none */
} jn_effect;

typedef struct jn_need {
    uint32_t first, count; /* of cells */
    bool is_exclusive;
} jn_need;

/* All that one call needs. No two items overlap. The call's stamps follow those of the earlier
 * changes in its `groups`, and of all that were *far-reaching*. Those free a name or an inode, or
 * concern a directory, so calls on other names may depend on them. */
typedef struct jn_needs {
    jn_need items[JN_NEEDS_MAX];
    size_t count;
    uint32_t groups; /* a bit for each */
    bool is_far_reaching;
} jn_needs;

static inline uint32_t jn_group_of(uint32_t cell)
{
    return cell / (JN_CELLS / JN_GROUPS);
}

/* What the record of a call does with the old size and bytes of a regular file. */
typedef enum jn_reading {
    JN_READING_NONE,
    JN_READING_SAVES, /* it reads some for a write */
    JN_READING_CUTS   /* the call may cut them off, or remove or mark the file */
} jn_reading;

/* For a call that has this effect on a name, and for a change of an open file. */
jn_reading jn_reading_by_name(const jn_state *state, jn_effect effect);
jn_reading jn_reading_by_change(jn_recorder *recorder, const jn_state *state, const jn_entry *change);
/* `key` stands for the file on all hosts. A save needs one of its cells, which the rank chooses,
 * and a call that cuts bytes off needs all. So saves take turns with those, and rarely with each
 * other. */
void jn_need_file(jn_needs *needs, uint64_t key, uint32_t rank, jn_reading reading);
/* `host` is 0 unless each host has a file of its own under this path. */
void jn_need_name(jn_needs *needs, const jn_files *files, uint64_t host, const jn_spot *spot, jn_effect effect);
/* For a call that turns out to create a node of this type, or of an unknown one. */
void jn_need_creation(jn_needs *needs, uint32_t type);
/* For a call that moves a directory, or whose path leads nowhere at present. */
void jn_need_all(jn_needs *needs, bool is_exclusive);
bool jn_needs_conflict(const jn_needs *a, const jn_needs *b);
/* Whether a turn for `held` also serves a call that needs `wanted`. */
bool jn_needs_cover(const jn_needs *held, const jn_needs *wanted);
/* Whether the effect has come about. While the call has its turn, no other call can have caused
 * it. */
bool jn_has_effect(jn_effect effect, const jn_state *before, const jn_state *now);

#endif
