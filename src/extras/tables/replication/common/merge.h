/* What becomes of values of one key that were written at different replicas.
 *
 * Each write has a dot: its replica and a number that rises there. A version vector says of each
 * replica up to which number it was heard. So what a replica has heard of, and does not have, is gone
 * there, and a deleted value never comes back. After "Dotted version vectors" (Preguiça, Baquero,
 * Almeida, Fonte, Gonçalves 2010) and "Concise server-wide causality management" (Gonçalves, Almeida,
 * Baquero, Fonte 2015).
 *
 * A cell is what a key has: parts, each with the dot of the write that it came by.
 *
 *   TB_SIBLINGS  a write replaces the parts that its writer had read; all others stay side by side
 *   TB_LAST      the write with the highest number stays; a delete is a part without a value
 *   TB_COUNTER   a part for each replica: the sum of what was added there
 *   TB_SET       a part for each member that was added; taking one away replaces those that were seen
 *
 * Merging two replicas' cells is commutative, associative and idempotent. */
#ifndef CAIRN_REPLICATE_MERGE_H
#define CAIRN_REPLICATE_MERGE_H

#include "extras/tables/replication/common/table.h"
#include "foundation/base/pack.h"

/* Of a write; as an entry of a vector: all writes of this replica up to it. */
typedef struct tb_dot {
    uint32_t id, generation;
    uint64_t number;
} tb_dot;

typedef struct tb_vector {
    tb_dot *dots; /* one for each replica and generation, in no order */
    uint32_t count, room;
} tb_vector;

typedef enum tb_part_kind {
    TB_VALUE = 1,
    TB_GONE, /* TB_LAST: the key is deleted; until nobody can have an older write */
    TB_GRAVE /* this write is replaced already, and will still arrive */
} tb_part_kind;

typedef struct tb_part {
    tb_dot dot;
    tb_part_kind kind;
    uint8_t *data;
    size_t bytes;
    uint64_t hash; /* of data, if the cell has other parts to compare it with */
} tb_part;

typedef struct tb_cell {
    tb_part *parts; /* the newest first */
    uint32_t count, room;
} tb_cell;

/* A write as all replicas take it. */
typedef struct tb_change {
    tb_part part;       /* kind 0: it only replaces. The data is copied */
    const tb_dot *seen; /* TB_LAST: a vector of what its replica had. Else: the dots that it replaces */
    uint32_t seen_count;
} tb_change;

/* Of a part that TB_LAST drops though the winner's replica had not seen it, or that comes too late. */
typedef void tb_drop(void *context, const tb_part *part);

uint64_t tb_vector_of(const tb_vector *v, uint32_t id, uint32_t generation); /* 0: nothing */
bool tb_vector_has(const tb_vector *v, const tb_dot *dot);
bool tb_vector_covers(const tb_vector *v, const tb_vector *other);
bool tb_vector_raise(tb_vector *v, const tb_dot *dot); /* false: no memory */
void tb_vector_save(const tb_vector *v, cairn_pack *pack);
bool tb_vector_load(tb_vector *v, cairn_unpack *unpack); /* raises v; false: no memory, or unpack->bad */

int tb_dot_order(const tb_dot *a, const tb_dot *b); /* the newer one is greater */

/* Both return false when there is no memory. have: what this replica has heard, without the change. */
bool tb_cell_apply(tb_merge rule, tb_cell *cell, const tb_change *change, const tb_vector *have, tb_drop *drop,
                   void *context);
/* Into cell, of a replica that has heard `have`, that of another one which has heard `theirs`. */
bool tb_cell_merge(tb_merge rule, tb_cell *cell, const tb_vector *have, const tb_cell *other, const tb_vector *theirs,
                   tb_drop *drop, void *context);

/* Is this part what a reader gets? Equal values are shown once. */
bool tb_cell_shows(const tb_cell *cell, uint32_t part);
/* Of all that readers get: 0 for a key without a value. */
uint64_t tb_cell_digest(tb_merge rule, const tb_cell *cell);
void tb_cell_save(const tb_cell *cell, cairn_pack *pack);
bool tb_cell_load(tb_cell *cell, cairn_unpack *unpack); /* into an empty one; false: no memory, or unpack->bad */
void tb_cell_free(tb_cell *cell);

/* --- whole numbers as text --- */

#define TB_NUMBER_TEXT 24
#define TB_NUMBER_MOST ((int64_t)1 << 56) /* that one replica may add to a counter, so that all of them fit */

bool tb_number_read(const void *text, size_t bytes, int64_t *number); /* false: it is none, or too great */
size_t tb_number_write(int64_t number, char text[TB_NUMBER_TEXT]);
int64_t tb_cell_sum(const tb_cell *cell);

#endif
