/* Blocks of HDF5 files whose columns lie there as this machine has them. Without groups and
 * conditions whole columns are folded at once (native.h). Else rows of them are taken
 * (batch_columns.c). The rows of a shard are checked before they are used, or, where whole columns
 * are folded, while they are. After an error nothing of the block counts. */
#include "extras/scan/read/front.h"
#include "extras/scan/read/native.h"
#include "extras/scan/table/shard.h"

#include <stdlib.h>
#include <sys/resource.h>

/* Of a column at once, if it is not mapped: as much as stays in the cache until it is checked and
 * folded. */
#define FOLD_ROWS (4 * CAIRN_SHARD_RUN)
/* No file is mapped any more if pages were smaller than this when so much was read. Folding whole
 * columns takes less time than a copy of them, and so its pages have to be larger. */
#define MAPPED_TRIAL     ((uint64_t)16 << 20)
#define MAPPED_PAGE      ((uint64_t)128 << 10)
#define MAPPED_ROWS_PAGE ((uint64_t)32 << 10)

static const char nothing[CAIRN_CSV_SLACK];

bool reader_open_columns(cairn_reader *reader)
{
    columns_state *c = &reader->columns;

    c->file = UINT32_MAX;
    c->slot = calloc(reader->slots + (size_t)1, sizeof *c->slot);
    c->text = calloc(1, (size_t)reader->slots * reader->work->rows_most * CAIRN_NUMBER_TEXT + CAIRN_CSV_SLACK);
    return c->slot != NULL && c->text != NULL;
}

void reader_free_columns(cairn_reader *reader)
{
    for (uint32_t i = 0; reader->columns.slot != NULL && i < reader->slots; i++) {
        free(reader->columns.slot[i].data);
    }
    free(reader->columns.slot);
    free(reader->columns.text);
    cairn_mapped_close(reader->columns.mapped);
}

/* ---------------------------------------------------------------- where they are */

static bool can_fold(const cairn_reader *reader)
{
    const cairn_query *query = reader->query;
    bool can = query->where == NULL && query->group_count == 0;

    for (uint32_t i = 0; i < query->value_count; i++) {
        can = can && reader->use[i] == USE_NUMBER &&
              reader->columns.slot[reader->value_slot[i]].raw.kind != CAIRN_RAW_TEXT;
    }
    return can;
}

static bool is_inside(uint64_t offset, uint64_t count, uint64_t width, uint64_t bytes)
{
    return offset % sizeof(double) == 0 && offset <= bytes && count <= (bytes - offset) / width;
}

static uint64_t count_faults(void)
{
    struct rusage usage;

    return getrusage(RUSAGE_THREAD, &usage) == 0 ? (uint64_t)(usage.ru_minflt + usage.ru_majflt) : 0;
}

/* Only with checksums, see mapped.h; and only if that pays, as far as was seen. */
static void map_columns(cairn_reader *reader, uint32_t file, int fd)
{
    columns_state *c = &reader->columns;
    uint64_t bytes = reader->plan->files[file].bytes, page = can_fold(reader) ? MAPPED_PAGE : MAPPED_ROWS_PAGE;
    bool can = c->possible && reader->slots > 0 &&
               (c->mapped_bytes < MAPPED_TRIAL || c->mapped_faults < c->mapped_bytes / page);

    for (uint32_t i = 0; i < reader->slots && can; i++) {
        const cairn_hdf5_raw *raw = &c->slot[i].raw;

        can = raw->checks != 0 && bytes > CAIRN_CSV_SLACK &&
              is_inside(raw->offset, c->rows, raw->width, bytes - CAIRN_CSV_SLACK) &&
              is_inside(raw->checks, (c->rows + CAIRN_SHARD_RUN - 1) / CAIRN_SHARD_RUN, sizeof(uint64_t), bytes);
    }
    c->mapped = can ? cairn_mapped_open(fd, bytes) : NULL;
    if (c->mapped != NULL) {
        c->bytes_before = reader->bytes_read;
        c->faults_before = count_faults();
    }
}

static void unmap_columns(cairn_reader *reader)
{
    columns_state *c = &reader->columns;

    if (c->mapped != NULL) {
        c->mapped_bytes += reader->bytes_read - c->bytes_before;
        c->mapped_faults += count_faults() - c->faults_before;
        cairn_mapped_close(c->mapped);
        c->mapped = NULL;
    }
}

/* The plan knows it of shards; else the file is asked. */
static cairn_status ask_for_columns(cairn_reader *reader, uint32_t file, const char *path, cairn_error *error)
{
    columns_state *c = &reader->columns;
    const cairn_hdf5_raw *known = cairn_plan_columns_of(reader->plan, file);
    cairn_hdf5_text *text = NULL;
    cairn_status status = CAIRN_OK;

    if (known == NULL) {
        status = cairn_hdf5_text_open(&text, path, reader->plan->inside, ',', 0, 0, error);
    }
    c->rows = text == NULL ? reader->plan->files[file].rows : cairn_hdf5_text_rows(text);
    for (uint32_t i = 0; i < reader->slots && status == CAIRN_OK; i++) {
        uint32_t column = reader->column_of[i];

        c->slot[i].raw = known == NULL ? cairn_hdf5_text_raw(text, column) : known[column];
    }
    cairn_hdf5_text_close(text);
    return status;
}

/* Where the columns of the query lie in this file. */
static cairn_status find_columns(cairn_reader *reader, uint32_t file, int fd, const char *path, cairn_error *error)
{
    columns_state *c = &reader->columns;
    cairn_status status;

    if (c->file == file && c->place == reader->place[file]) {
        return CAIRN_OK;
    }
    c->file = UINT32_MAX;
    unmap_columns(reader);
    status = ask_for_columns(reader, file, path, error);
    if (status != CAIRN_OK) {
        return status;
    }
    c->possible = true;
    for (uint32_t i = 0; i < reader->slots; i++) {
        c->possible = c->possible && c->slot[i].raw.kind != CAIRN_RAW_NONE;
    }
    c->file = file;
    c->place = reader->place[file];
    map_columns(reader, file, fd);
    reader_look_at_keys(reader);
    return CAIRN_OK;
}

/* The part of a block that is in memory. */
typedef struct run {
    uint32_t block, file;
    int fd;
    const char *path;
    uint64_t first, end; /* rows of the file: what is wanted */
    uint64_t row;        /* of the block: of the first one */
} run;

/* The wanted rows of one column, and with them, of a shard, the others of their runs, which are
 * needed to check them. */
typedef struct piece {
    uint64_t from, rows;
    const char *data;   /* of all of these */
    const char *values; /* the first that is wanted */
} piece;

static cairn_status read_piece(column_state *c, const run *r, const piece *p, cairn_error *error)
{
    size_t bytes = (size_t)p->rows * c->raw.width;

    if (bytes + CAIRN_CSV_SLACK > c->room) {
        free(c->data);
        c->room = bytes + CAIRN_CSV_SLACK;
        c->data = calloc(1, c->room);
        if (c->data == NULL) {
            c->room = 0;
            return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory for %zu bytes of it", r->path, bytes);
        }
    }
    return cairn_plan_read(r->fd, c->data, bytes, c->raw.offset + p->from * c->raw.width, r->path, error);
}

static cairn_status load(cairn_reader *reader, uint32_t slot, const run *r, piece *p, cairn_error *error)
{
    const cairn_mapped *mapped = reader->columns.mapped;
    column_state *c = &reader->columns.slot[slot];
    bool checked = c->raw.checks != 0;
    uint64_t behind = checked ? (r->end + CAIRN_SHARD_RUN - 1) / CAIRN_SHARD_RUN * CAIRN_SHARD_RUN : r->end;
    cairn_status status = CAIRN_OK;

    p->from = checked ? r->first / CAIRN_SHARD_RUN * CAIRN_SHARD_RUN : r->first;
    p->rows = (behind < reader->columns.rows ? behind : reader->columns.rows) - p->from;
    if (mapped != NULL) {
        p->data = cairn_mapped_data(mapped) + c->raw.offset + p->from * c->raw.width;
    } else {
        status = read_piece(c, r, p, error);
        p->data = c->data;
    }
    p->values = p->data + (r->first - p->from) * c->raw.width;
    if (status == CAIRN_OK) {
        reader_count(reader, r->file, p->rows * c->raw.width);
    }
    return status;
}

static cairn_hdf5_rows rows_of(const cairn_reader *reader, uint32_t slot, const run *r, const piece *p)
{
    const cairn_mapped *mapped = reader->columns.mapped;

    return (cairn_hdf5_rows){.path = r->path,
                             .name = reader->plan->columns.name[reader->column_of[slot]],
                             .fd = r->fd,
                             .mapped = mapped == NULL ? NULL : cairn_mapped_data(mapped),
                             .raw = reader->columns.slot[slot].raw,
                             .first = p->from,
                             .rows = p->rows,
                             .data = p->data};
}

/* ---------------------------------------------------------------- whole columns */

typedef struct folding {
    cairn_native to;
    const run *run;
    bool whole; /* numbers */
} folding;

/* What is wanted of some rows. They may turn out to be damaged: then nothing of the block
 * counts. */
static cairn_status fold(void *context, const void *data, uint64_t first, size_t rows)
{
    folding *f = context;
    uint64_t from = first > f->run->first ? first : f->run->first;
    uint64_t end = first + rows < f->run->end ? first + rows : f->run->end;
    const void *values = (const char *)data + (from - first) * sizeof(double);

    if (from >= end) {
        return CAIRN_OK;
    }
    f->to.row = f->run->row + (from - f->run->first);
    return f->whole ? cairn_native_i64(&f->to, values, (size_t)(end - from))
                    : cairn_native_f64(&f->to, values, (size_t)(end - from));
}

static cairn_status fold_run(cairn_reader *reader, cairn_groups *groups, const run *r, cairn_error *error)
{
    folding f = {.to = {.groups = groups,
                        .group = cairn_groups_find(groups, nothing, 0),
                        .query = reader->query,
                        .block = r->block},
                 .run = r};
    cairn_status status = f.to.group == NULL ? CAIRN_E_NOMEM : CAIRN_OK;

    for (; f.to.value < reader->query->value_count && status == CAIRN_OK; f.to.value++) {
        uint32_t slot = reader->value_slot[f.to.value];
        const cairn_hdf5_raw *raw = &reader->columns.slot[slot].raw;
        piece p;

        f.whole = raw->kind == CAIRN_RAW_I64;
        status = load(reader, slot, r, &p, error);
        if (status == CAIRN_OK && raw->checks == 0) {
            status = fold(&f, p.data, p.from, (size_t)p.rows);
        } else if (status == CAIRN_OK) {
            cairn_hdf5_rows rows = rows_of(reader, slot, r, &p);

            status = cairn_hdf5_check_runs(&rows, fold, &f, error);
        }
    }
    if (status != CAIRN_OK) {
        return status == CAIRN_E_NOMEM ? cairn_fail(error, status, "%s: the table of groups", r->path) : status;
    }
    f.to.group->rows += r->end - r->first;
    groups->selected += r->end - r->first;
    return CAIRN_OK;
}

/* ---------------------------------------------------------------- rows */

/* All columns of some rows, and whether they are as they were written. */
static cairn_status load_all(cairn_reader *reader, const run *r, const char **values, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    for (uint32_t i = 0; i < reader->slots && status == CAIRN_OK; i++) {
        piece p;

        status = load(reader, i, r, &p, error);
        if (status == CAIRN_OK && reader->columns.slot[i].raw.checks != 0) {
            cairn_hdf5_rows rows = rows_of(reader, i, r, &p);

            status = cairn_hdf5_check_runs(&rows, NULL, NULL, error);
        }
        values[i] = p.values;
    }
    return status;
}

static cairn_status take_rows(cairn_reader *reader, cairn_groups *groups, const run *r, cairn_error *error)
{
    const char *values[SLOTS_MAX];
    cairn_status status = load_all(reader, r, values, error);

    if (status == CAIRN_OK &&
        reader_take_columns(reader, groups, values, r->end - r->first, r->block, r->row) != CAIRN_OK) {
        status = cairn_fail(error, CAIRN_E_NOMEM, "%s: the table of groups", r->path);
    }
    return status;
}

/* ---------------------------------------------------------------- blocks */

static cairn_status take_block(cairn_reader *reader, cairn_groups *groups, run *r, cairn_error *error)
{
    const cairn_block *range = &reader->plan->blocks[r->block];
    const cairn_mapped *mapped = reader->columns.mapped;
    bool whole = can_fold(reader);
    uint64_t some = !whole ? CAIRN_SHARD_RUN : mapped != NULL ? UINT64_MAX : FOLD_ROWS, end = range->row + range->rows;
    cairn_status status = CAIRN_OK;

    for (uint64_t at = range->row; at < end && status == CAIRN_OK; at = r->end) {
        uint64_t left = some - at % some;

        r->first = at;
        r->end = left < end - at ? at + left : end;
        r->row = at - range->row;
        status = whole ? fold_run(reader, groups, r, error) : take_rows(reader, groups, r, error);
    }
    return mapped != NULL && status != CAIRN_E_NOMEM && !cairn_mapped_is_whole(mapped, r->fd)
               ? cairn_fail(error, CAIRN_E_MISMATCH, "%s: became shorter while it was read", r->path)
               : status;
}

cairn_status reader_step_columns(cairn_reader *reader, cairn_lease *lease, cairn_groups *groups, cairn_outcome *outcome,
                                 cairn_error *error)
{
    const cairn_block *range = &reader->plan->blocks[lease->block];
    char path[CAIRN_PLAN_PATH_BYTES];
    run r = {.block = lease->block, .file = range->file, .fd = -1, .path = path};
    cairn_status status = reader_open_file(reader, range->file, &r.fd, error);

    if (status != CAIRN_OK) {
        return status;
    }
    cairn_plan_place(reader->plan, range->file, reader->place[range->file], path);
    status = find_columns(reader, range->file, r.fd, path, error);
    if (status == CAIRN_OK && !reader->columns.possible) {
        return CAIRN_E_AGAIN;
    }
    if (status == CAIRN_OK && range->row + range->rows > reader->columns.rows) {
        status = cairn_fail(error, CAIRN_E_MISMATCH, "%s: has fewer rows than it had", path);
    }
    if (status == CAIRN_OK) {
        status = take_block(reader, groups, &r, error);
    }
    if (status == CAIRN_OK && front_empty(reader, groups) != CAIRN_OK) {
        status = cairn_fail(error, CAIRN_E_NOMEM, "%s: the table of groups", path);
    }
    if (status != CAIRN_OK) {
        front_forget(reader->front);
        if (status == CAIRN_E_NOMEM || !reader_move_on(reader, range->file, error)) {
            return status;
        }
        *outcome = CAIRN_READ_AGAIN;
        return CAIRN_OK;
    }
    groups->rows += range->rows;
    lease->rows += range->rows;
    *outcome = CAIRN_READ_DONE;
    return CAIRN_OK;
}
