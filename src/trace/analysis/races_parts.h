/* What the files of races share: what each process knew, and when. */
#ifndef CAIRN_TRACE_RACES_PARTS_H
#define CAIRN_TRACE_RACES_PARTS_H

#include "trace/analysis/races.h"

#define NOBODY UINT32_MAX

/* What others can learn from: a write, or who gives a lock back. */
typedef struct source {
    uint64_t id;
    uint32_t key, number;
    bool write;
} source;

typedef struct racing {
    const cairn_past *h;
    const uint32_t *keys;
    uint32_t stride;
    bool all;         /* receives and reads, too */
    uint32_t count;   /* processes, and one for all who are outside of the job */
    uint64_t *at;     /* [line_count] the next event of each line */
    uint32_t *counts; /* [count][count] what each process knows of each */
    uint32_t *kept;   /* copies of rows of `counts` */
    size_t kept_count, kept_room;
    uint32_t *newest; /* [count] the copy that is like the row, or NOBODY */
    uint32_t *copy;   /* [events] which copy a send or a source has left, or NOBODY */
    uint32_t *own;    /* [events] the count of a write or a receive in its own process */
    source *sources;  /* by write, key, number and id */
    size_t source_count;
    uint32_t *rounds; /* [line_count * stride] of each barrier */
    bool failed;
} racing;

/* Whose access this is: the process's, or that of somebody outside whom it has served. */
static inline uint32_t cairn_races_who(const racing *r, uint32_t line, const cairn_trace_event *e)
{
    return cairn_trace_is_access(e) && (e->stream & TRACE_OUTSIDE) != 0 ? r->h->count : r->h->lines[line].process;
}

uint32_t cairn_races_key(const racing *r, uint32_t line, const cairn_trace_event *e);
/* How many sources come before those of this key with a higher number. */
size_t cairn_races_after(const racing *r, bool write, uint32_t key, uint32_t number);
/* Whoever did `id` knew of what `who` had done. */
bool cairn_races_knows(const racing *r, uint64_t id, uint32_t who, uint64_t of);

/* races_judge.c. next: [count]; checked: [stride]. */
void cairn_races_judge_writes(const racing *r, cairn_races *races, cairn_race_told *tell, void *context);
void cairn_races_judge_receives(const racing *r, uint32_t line, uint64_t *next, cairn_races *races,
                                cairn_race_told *tell, void *context);
/* races_matches.c: receives of an MPI program. false: no memory. */
bool cairn_races_judge_matches(const racing *r, uint32_t line, cairn_races *races, cairn_race_told *tell,
                               void *context);
void cairn_races_judge_reads(const racing *r, uint32_t line, bool *checked, cairn_races *races, cairn_race_told *tell,
                             void *context);

#endif
