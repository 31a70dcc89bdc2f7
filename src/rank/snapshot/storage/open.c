/* Opening the parts of a committed snapshot that this rank needs.
 *
 * In a new launch only the coordinator reads the commit record. It broadcasts the slabs, if the number
 * of ranks has changed, and the places of the parts. The other ranks keep only the rows that concern
 * them, so their memory and their file operations do not depend on the size of the job. */
#include "rank/snapshot/storage/storage.h"

#include "foundation/base/array.h"
#include "rank/runtime/allowance.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define PIECE_BYTES    32768 /* of a broadcast */
#define OPEN_PARTS_MAX 128   /* each holds a descriptor; further ones are opened again for each state */

void cairn_snapshot_close(opened *o)
{
    const bool drops = o->is_read && cairn_allowance_supply() != CAIRN_MEMORY_PLENTIFUL;

    for (size_t i = 0; i < o->part_count; i++) {
        if (drops && o->parts[i].part != NULL) {
            cairn_part_drop_cache(o->parts[i].part);
        }
        cairn_part_close(o->parts[i].part);
    }
    cairn_part_close(o->reopened);
    free(o->parts);
    *o = (opened){0};
}

static cairn_status open_part(cairn_process *p, const opened *o, const needed_part *needed, bool is_checked,
                              cairn_part **part)
{
    const snapshot_summary *s = &o->summary;
    const cairn_part_seal *seal = &needed->location.seal;
    char path[CAIRN_PATH_BYTES];
    cairn_error error;

    cairn_store_located_path(path, cairn_store_snapshot_path(path, p->dir, s->number), needed->process,
                             needed->location.host);
    cairn_reading_begin(p);
    cairn_status status =
        is_checked ? cairn_part_open_to_load(part, path, needed->process, seal, cairn_allowance_to_hold, &error)
                   : cairn_part_open_of(part, path, needed->process, seal, CAIRN_PART_SEAL, &error);

    status = cairn_reading_end(p, o, status, &error);
    if (status != CAIRN_OK) {
        return status;
    }
    const cairn_part_head *head = cairn_part_get_head(*part);

    if (head->process != needed->process || head->number != s->number || head->count != s->count ||
        strcmp(head->run, s->run) != 0) {
        return cairn_fail(&p->error, CAIRN_E_CORRUPT, "%s: is rank %" PRIu32 " of snapshot %" PRIu64, path,
                          head->process, head->number);
    }
    return CAIRN_OK;
}

cairn_status cairn_snapshot_part(cairn_process *p, opened *o, size_t index, cairn_part **part)
{
    cairn_status status = CAIRN_OK;

    if (o->parts[index].part == NULL) {
        cairn_part_close(o->reopened);
        o->reopened = NULL;
        status = open_part(p, o, &o->parts[index], false /* is_checked */, &o->reopened);
    }
    *part = o->parts[index].part != NULL ? o->parts[index].part : o->reopened;
    return status;
}

static cairn_status check_parts(cairn_process *p, opened *o)
{
    cairn_status status =
        o->has_failed ? cairn_fail(&p->error, CAIRN_E_NOMEM, "the list of a snapshot's parts") : CAIRN_OK;

    for (size_t i = 0; i < o->part_count && status == CAIRN_OK; i++) {
        needed_part *needed = &o->parts[i];

        status = open_part(p, o, needed, !needed->is_skimmed, &needed->part);
        if (status != CAIRN_OK) {
            break;
        }
        o->summary.has_messages = o->summary.has_messages || cairn_part_message_count(needed->part) > 0;
        if (i >= OPEN_PARTS_MAX) {
            cairn_part_close(needed->part);
            needed->part = NULL;
        } else if (cairn_part_captured(needed->part, NULL) != NULL) {
            break; /* it is not redistributed, which its first part is enough to tell */
        }
    }
    return status;
}

static void need(opened *o, uint32_t process, cairn_location location)
{
    needed_part *added = CAIRN_APPEND(o->parts, o->part_count, o->part_capacity);

    o->has_failed = o->has_failed || added == NULL;
    if (added != NULL) {
        *added = (needed_part){.process = process, .location = location};
    }
}

static snapshot_summary summary_of(const cairn_commit *commit)
{
    snapshot_summary s = {
        .number = commit->number, .step = commit->step, .count = commit->count, .has_messages = commit->messages > 0};

    memcpy(s.run, commit->run, sizeof s.run);
    memcpy(s.committed, commit->committed, sizeof s.committed);
    for (uint32_t i = 0; i < commit->count; i++) {
        s.latest_lamport = commit->lamport[i] > s.latest_lamport ? commit->lamport[i] : s.latest_lamport;
    }
    return s;
}

/* ---------------------------------------------------------------- by one rank alone */

cairn_status cairn_snapshot_open_own(cairn_process *p, uint64_t number, opened *o)
{
    const stored_part *known = &p->checkpoint->storage->committed[CAIRN_LEVEL_SHARED];
    cairn_commit *commit = NULL;

    if (known->number == number && known->process == p->self) {
        o->summary = (snapshot_summary){.number = number, .count = p->count};
        memcpy(o->summary.run, known->run, sizeof known->run);
        need(o, p->self, known->location);
        return check_parts(p, o);
    }
    cairn_status status = cairn_store_read(p->dir, number, &commit, &p->error);

    if (status == CAIRN_OK && commit->count != p->count) {
        status =
            cairn_fail(&p->error, CAIRN_E_MISMATCH, "snapshot %" PRIu64 " is of %" PRIu32 " ranks, not of %" PRIu32,
                       number, commit->count, p->count);
    }
    if (status == CAIRN_OK) {
        o->summary = summary_of(commit);
        need(o, p->self, cairn_store_location(commit, p->self));
    }
    cairn_store_free(commit);
    return status == CAIRN_OK ? check_parts(p, o) : status;
}

cairn_status cairn_snapshot_open_local(cairn_process *p, const char *value, opened *o)
{
    o->is_local = true;
    need(o, p->self, (cairn_location){.host = CAIRN_NO_HOST});
    return o->has_failed ? check_parts(p, o) : cairn_local_open(p, value, o);
}

/* ---------------------------------------------------------------- by all ranks together */

/* Consecutive ranks whose parts are in one file. */
typedef struct location_run {
    uint32_t end;
    cairn_location location;
} location_run;

typedef struct announcement {
    snapshot_summary summary; /* its count is 0 if the record cannot be read */
    uint64_t table_count, run_count;
    bool has_slabs; /* the record has format 2 */
} announcement;

typedef struct selection {
    cairn_process *process;
    opened *opened;
    uint32_t rank;             /* of the table that is being received */
    const cairn_state **slabs; /* this rank's own slabs of the arrays of that table */
    size_t slab_count, slab_capacity;
    size_t placed; /* parts whose place is known */
} selection;

/* Each rank, the coordinator too, visits each of the coordinator's rows. */
static cairn_status broadcast_rows(selection *s, const void *rows, uint64_t count, size_t row_bytes,
                                   void (*visit)(selection *s, const void *row))
{
    cairn_process *p = s->process;
    uint64_t piece[PIECE_BYTES / sizeof(uint64_t)];
    const size_t per_piece = sizeof piece / row_bytes;
    cairn_status status = CAIRN_OK;

    for (uint64_t first = 0; first < count && status == CAIRN_OK; first += per_piece) {
        const size_t bytes = (size_t)(count - first < per_piece ? count - first : per_piece) * row_bytes;

        if (rows != NULL) {
            memcpy(piece, (const char *)rows + (first * row_bytes), bytes);
        }
        status = cairn_link_broadcast(p->link, piece, bytes, p->deadline, "the commit record", &p->error);
        for (size_t at = 0; at < bytes && status == CAIRN_OK; at += row_bytes) {
            visit(s, (const char *)piece + at);
        }
    }
    return status;
}

static void visit_name(selection *s, const void *name)
{
    const cairn_region *region = cairn_region_find(s->process, name);

    if (region == NULL || region->state.kind != CAIRN_STATE_SLAB || region->state.rank != s->rank) {
        return; /* restore.c reports that */
    }
    const cairn_state **added = CAIRN_APPEND(s->slabs, s->slab_count, s->slab_capacity);

    s->opened->has_failed = s->opened->has_failed || added == NULL;
    if (added != NULL) {
        *added = &region->state;
    }
}

static void visit_slab(selection *s, const void *data)
{
    const uint64_t *row = data;

    for (size_t i = 0; i < s->slab_count; i++) {
        if (cairn_boxes_overlap(s->rank, s->slabs[i]->offset, s->slabs[i]->shape, row + 1, row + 1 + s->rank)) {
            need(s->opened, (uint32_t)row[0], (cairn_location){0});
            return;
        }
    }
}

static void visit_run(selection *s, const void *data)
{
    const location_run *run = data;
    const opened *o = s->opened;

    while (s->placed < o->part_count && o->parts[s->placed].process < run->end) {
        o->parts[s->placed++].location = run->location;
    }
}

static int by_process(const void *left, const void *right)
{
    const uint32_t a = ((const needed_part *)left)->process;
    const uint32_t b = ((const needed_part *)right)->process;

    return (a > b) - (a < b);
}

static void sort_needed(opened *o)
{
    size_t kept = 0;

    if (o->part_count > 1) {
        qsort(o->parts, o->part_count, sizeof *o->parts, by_process);
    }
    for (size_t i = 0; i < o->part_count; i++) {
        if (kept == 0 || o->parts[i].process != o->parts[kept - 1].process) {
            o->parts[kept++] = o->parts[i];
        } else if (!o->parts[i].is_skimmed) {
            o->parts[kept - 1].is_skimmed = false;
        }
    }
    o->part_count = kept;
}

/* `table` is NULL but in the coordinator. */
static cairn_status need_overlapping(selection *s, const cairn_slab_table *table)
{
    cairn_process *p = s->process;
    cairn_slab_table size = table != NULL ? *table : (cairn_slab_table){0};
    cairn_status status =
        cairn_link_broadcast(p->link, &size, sizeof size, p->deadline, "the commit record", &p->error);

    s->rank = size.rank;
    s->slab_count = 0;
    if (status == CAIRN_OK) {
        status =
            broadcast_rows(s, table != NULL ? table->names : NULL, size.name_count, sizeof *size.names, visit_name);
    }
    if (status == CAIRN_OK) {
        status = broadcast_rows(s, table != NULL ? table->rows : NULL, size.row_count,
                                (1 + (2 * (size_t)size.rank)) * sizeof *size.rows, visit_slab);
    }
    sort_needed(s->opened);
    return status;
}

static bool redivides(const cairn_process *p)
{
    const cairn_region *r = p->checkpoint->regions;

    while (r != NULL && (r->state.flags & CAIRN_REDIVIDE) == 0) {
        r = r->next;
    }
    return r != NULL;
}

/* Consecutive parts tend to be those that have this rank's slabs, so no further file is opened. */
bool cairn_snapshot_inherits(const cairn_process *p, const opened *o, uint32_t process)
{
    return (o->is_redivided ? process % p->count : (uint64_t)process * p->count / o->summary.count) == p->self;
}

/* On another number of ranks the first part has the replicated states, and the list of all. A record
 * of format 1 does not list the slabs, so all parts are needed. */
static void need_by_number(const cairn_process *p, opened *o, bool has_slabs)
{
    const bool is_same = o->summary.count == p->count;
    const bool takes_all = !is_same && !has_slabs;

    need(o, is_same ? p->self : 0, (cairn_location){0});
    o->is_redivided = redivides(p);
    for (uint32_t i = 0; !is_same && i < o->summary.count; i++) {
        if (takes_all || cairn_snapshot_inherits(p, o, i)) {
            need(o, i, (cairn_location){0});
        }
    }
    if (!takes_all && !o->is_provisional && !o->is_redivided) {
        for (size_t i = 1; i < o->part_count; i++) {
            o->parts[i].is_skimmed = true;
        }
    }
    sort_needed(o);
}

/* Collective: whether some rank learns from the snapshot which slabs it wants. */
static cairn_status agree_on_provisional(cairn_process *p, opened *o)
{
    const region_index *index = &p->checkpoint->index;
    uint64_t may_change = index->has_asked || index->prepare != NULL;

    for (const cairn_region *r = p->checkpoint->regions; r != NULL; r = r->next) {
        may_change |= r->locate != NULL && r->state.kind == CAIRN_STATE_SLAB;
    }
    const cairn_status status = cairn_link_max(p->link, &may_change, p->deadline, "the commit record", &p->error);

    o->is_provisional = may_change != 0;
    return status;
}

static cairn_status announce(cairn_process *p, uint64_t number, cairn_commit **commit, location_run **runs,
                             announcement *a)
{
    cairn_status status = cairn_store_read(p->dir, number, commit, &p->error);

    if (status == CAIRN_OK && (*commit)->count != p->count && (*commit)->hosts != NULL) {
        cairn_store_free(*commit);
        status = cairn_store_read_with_slabs(p->dir, number, commit, &p->error);
    }
    if (status != CAIRN_OK) {
        return status;
    }
    const cairn_commit *c = *commit;
    location_run *all = calloc(c->count, sizeof *all);
    size_t count = 0;

    if (all == NULL) {
        return cairn_fail(&p->error, CAIRN_E_NOMEM, "%" PRIu32 " parts", c->count);
    }
    for (uint32_t i = 0; i < c->count; i++) {
        const cairn_location location = cairn_store_location(c, i);

        if (count == 0 || location.host == CAIRN_NO_HOST || location.host != all[count - 1].location.host) {
            all[count++] = (location_run){.location = location};
        }
        all[count - 1].end = i + 1;
    }
    *runs = all;
    *a = (announcement){summary_of(c), c->table_count, count, c->hosts != NULL};
    return CAIRN_OK;
}

cairn_status cairn_snapshot_open_together(cairn_process *p, uint64_t number, bool is_final, opened *o,
                                          cairn_status *own)
{
    selection s = {.process = p, .opened = o};
    cairn_commit *commit = NULL;
    location_run *runs = NULL;
    announcement a = {0};

    *own = p->self == COORDINATOR ? announce(p, number, &commit, &runs, &a) : CAIRN_OK;
    cairn_status status = cairn_link_broadcast(p->link, &a, sizeof a, p->deadline, "the commit record", &p->error);
    const bool is_readable = status == CAIRN_OK && a.summary.count > 0;

    if (is_readable) {
        o->summary = a.summary;
        status = is_final || a.summary.count == p->count ? CAIRN_OK : agree_on_provisional(p, o);
        need_by_number(p, o, a.has_slabs);
    }
    for (uint64_t i = 0; i < a.table_count && status == CAIRN_OK; i++) {
        status = need_overlapping(&s, commit != NULL ? &commit->tables[i] : NULL);
    }
    status = status == CAIRN_OK ? broadcast_rows(&s, runs, a.run_count, sizeof *runs, visit_run) : status;
    cairn_store_free(commit);
    free(runs);
    free((void *)s.slabs);
    if (is_readable && status == CAIRN_OK) {
        *own = check_parts(p, o);
    }
    return status;
}
