/* Where shards end: after as many rows as are wanted and as fit in memory.
 *
 * Long texts have half of that memory. Their bytes are known of whole pieces only. So a shard ends
 * before the piece with which they would be too many. */
#include "extras/scan/import/import_parts.h"

#include "foundation/base/array.h"

typedef struct cutting {
    const import_job *job;
    import_cut *cuts;
    uint64_t count, room;
    uint64_t rows, bytes; /* of a shard, at most: rows, and long texts */
} cutting;

static cairn_status cut(cutting *c, uint64_t row, uint64_t piece)
{
    if (!CAIRN_RESERVE(c->cuts, c->room, c->count + 1)) {
        return CAIRN_E_NOMEM;
    }
    c->cuts[c->count++] = (import_cut){row, piece};
    return CAIRN_OK;
}

static void find_limits(cutting *c)
{
    const import_job *job = c->job;
    uint64_t row_bytes = 0, room;
    bool has_long = false;

    for (uint32_t i = 0; i < job->plan->columns.count; i++) {
        row_bytes += import_width(&job->import->columns[i]);
        has_long = has_long || job->import->columns[i].type == CAIRN_SHARD_LONG;
    }
    c->bytes = job->bytes / 2;
    room = (has_long ? c->bytes : job->bytes) / row_bytes;
    room = room > CAIRN_SHARD_RUN ? room / CAIRN_SHARD_RUN * CAIRN_SHARD_RUN : room > 0 ? room : 1;
    c->rows = room < job->rows ? room : job->rows;
}

/* Long texts of pieces [first, end). */
static uint64_t texts_in(const import_job *job, uint64_t first, uint64_t end)
{
    uint64_t bytes = 0;

    for (uint32_t i = 0; i < job->plan->columns.count; i++) {
        if (job->import->columns[i].type == CAIRN_SHARD_LONG) {
            bytes += import_texts_at(job, end, i) - import_texts_at(job, first, i);
        }
    }
    return bytes;
}

static cairn_status cut_piece(cutting *c, uint64_t piece)
{
    const import_piece *p = &c->job->pieces[piece];
    uint64_t end = p[1].first, row = c->cuts[c->count - 1].row;
    bool is_full = p->first - row == c->rows || texts_in(c->job, c->cuts[c->count - 1].piece, piece + 1) > c->bytes;
    cairn_status status = p->first > row && end > p->first && is_full ? cut(c, p->first, piece) : CAIRN_OK;

    while (status == CAIRN_OK && end - c->cuts[c->count - 1].row > c->rows) {
        status = cut(c, c->cuts[c->count - 1].row + c->rows, piece);
    }
    return status;
}

cairn_status import_find_cuts(const import_job *job, import_cut **cuts, uint64_t *count)
{
    cutting c = {.job = job};
    cairn_status status = cut(&c, 0, 0);

    find_limits(&c);
    for (uint64_t i = 0; i < job->piece_count && status == CAIRN_OK; i++) {
        status = cut_piece(&c, i);
    }
    *count = c.count; /* a table without rows has a shard, too */
    if (status == CAIRN_OK) {
        status = cut(&c, job->import->rows, job->piece_count);
    }
    *cuts = c.cuts;
    return status;
}
