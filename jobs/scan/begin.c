/* scan, before it reads (on): at the start, after a restart, and after every recovery in place.
 *
 * Then nobody knows how far the others were. One may have the plan. Another may take the place of a
 * process that died, and have nothing but its arguments and its part of the snapshot. One may have
 * heard that the answer is out, so that nothing is left to do. So all compare notes first.
 *
 * The plan is that of whoever has it. A file that was changed meanwhile is noticed when it is
 * opened, as if nobody had died. When nobody has a plan, process 0 makes it from its arguments. */
#include "scan.h"

#include "foundation/os/path.h"
#include "foundation/os/time.h"

#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

/* All are folded by maximum. */
enum {
    KNOWS,     /* count - id of a process that has the plan: the lowest such id; 0: nobody */
    LACKS,     /* 1: somebody has no plan */
    SAID,      /* 1 + exit code: the answer is out */
    EPOCH,     /* scan_blobs_epoch: who has no blob cannot know */
    RESTARTED, /* 1: this launch went on from a snapshot at its start */
    AGE,       /* microseconds since it began */
    UNABLE,    /* 1 + id of a process that cannot read in the way that was asked for */
    MEMORY,    /* the limit that was agreed on when the others began; 0: not yet, or none */
    NO_MORE,   /* UINT64_MAX less what this process may take: the least of all counts */
    NOTES
};

static cairn_status compare_notes(scan *s, bool restored, uint64_t notes[NOTES])
{
    notes[KNOWS] = s->planned ? s->count - s->id : 0;
    notes[LACKS] = s->planned ? 0 : 1;
    notes[SAID] = s->said ? 1 + (uint64_t)s->exit_code : 0;
    notes[EPOCH] = scan_blobs_epoch(s);
    notes[RESTARTED] = s->planned && s->restarted;
    notes[AGE] = (uint64_t)((cairn_monotonic() - s->began) * 1e6);
    notes[UNABLE] = s->options.in_flight > 0 && !cairn_ahead_can(s->options.read_by) ? 1 + (uint64_t)s->id : 0;
    notes[MEMORY] = s->planned ? s->options.memory : 0;
    notes[NO_MORE] = UINT64_MAX - (s->options.memory_said || s->planned ? s->options.memory : scan_spill_share(s));
    cairn_status status = cairn_allreduce(s->process, notes, notes, NOTES, CAIRN_U64, CAIRN_MAX);
    if (status != CAIRN_OK) {
        return status;
    }
    s->said = notes[SAID] > 0;
    s->exit_code = s->said ? (int)(notes[SAID] - 1) : CAIRN_EXIT_OK;
    s->epoch = (uint32_t)notes[EPOCH];
    s->restarted = notes[KNOWS] > 0 ? notes[RESTARTED] > 0 : restored;
    s->began = cairn_monotonic() - (double)notes[AGE] * 1e-6;
    s->options.memory = notes[MEMORY] > 0 ? notes[MEMORY] : UINT64_MAX - notes[NO_MORE];
    return CAIRN_OK;
}

/* Process 0 says why; all leave with this code. */
static void refuse(scan *s, int code, const cairn_error *error)
{
    s->exit_code = code;
    s->refused = true;
    if (s->id == 0) {
        fprintf(stderr, "scan: %s\n", error->text);
        (void)fflush(stderr);
        s->said = true;
    }
}

static cairn_status parse_query(scan *s, cairn_error *error)
{
    s->options.query.comma = false;
    for (uint32_t i = 0; i < s->plan.file_count; i++) {
        s->options.query.comma = s->options.query.comma || s->plan.files[i].form.comma;
    }
    cairn_query_free(&s->query);
    cairn_status status = cairn_query_parse(&s->query, &s->options.query, &s->plan.columns, s->plan.holds, error);

    if (status == CAIRN_OK) {
        cairn_query_of_texts(&s->query, s->plan.holds);
    }
    return status;
}

/* What cannot be written is said before all is read, and not after. */
static cairn_status check_output(const scan *s, cairn_error *error)
{
    const char *path = s->options.output;
    char folder[CAIRN_PATH_BYTES];
    struct stat found;

    if (path == NULL || s->id != 0 || (stat(path, &found) == 0 && !S_ISREG(found.st_mode) && !S_ISDIR(found.st_mode))) {
        return CAIRN_OK;
    }
    (void)cairn_path_join(folder, cairn_path_parent(folder, path), ""); /* with the slash, a file is ENOTDIR */
    errno = stat(path, &found) == 0 && S_ISDIR(found.st_mode) ? EISDIR : access(folder, W_OK | X_OK) == 0 ? 0 : errno;
    return errno == 0 ? CAIRN_OK : cairn_fail(error, CAIRN_E_IO, "--output %s: %s", path, strerror(errno));
}

/* The condition compares the column with dates, and nothing else uses it. */
static bool is_only_dated(const scan *s, uint32_t column)
{
    cairn_query others = s->query;

    others.where = NULL;
    return s->query.where != NULL && cairn_expr_takes_times(s->query.where, column) &&
           !cairn_query_names(&others, column);
}

/* 12/31/2023 is a larger text than 01/02/2024, and 9,5 than 10,5. */
static void warn_of_disorder(const scan *s)
{
    for (uint32_t i = 0; i < s->plan.columns.count; i++) {
        if (s->plan.disorder[i] != NULL && cairn_query_orders_texts(&s->query, i)) {
            fprintf(stderr, "scan: warning: %s holds %s\n", s->plan.columns.name[i], s->plan.disorder[i]);
        }
        if (s->plan.doubt[i] != NULL && cairn_query_names(&s->query, i) && !is_only_dated(s, i)) {
            fprintf(stderr, "scan: warning: %s holds %s\n", s->plan.columns.name[i], s->plan.doubt[i]);
        }
    }
}

/* A row of totals does no harm among selected rows, or once the condition deals with its column. */
static void warn_of_totals(const scan *s)
{
    const uint32_t *where = NULL;
    const uint32_t count = s->query.where != NULL ? cairn_expr_columns(s->query.where, &where) : 0;
    bool matters = s->plan.remarks[PLAN_TOTALS] != NULL && !s->query.selects;

    for (uint32_t i = 0; i < count; i++) {
        matters = matters && where[i] != s->plan.totals_column;
    }
    if (matters) {
        fprintf(stderr, "scan: warning: %s\n", s->plan.remarks[PLAN_TOTALS]);
    }
}

/* A query that names no column does not tell which table of the file it means. */
static void warn_of_grids(const scan *s)
{
    const cairn_query *query = &s->query;
    const cairn_columns *grids = &s->plan.grids;

    if (grids->count > 0 && query->where == NULL &&
        (query->selects_all || query->group_count + query->value_count == 0)) {
        fprintf(stderr, "scan: warning: %s: also has grids, which are not read: use --hdf5 '%s' to read one\n",
                s->plan.files[0].path, grids->name[grids->count - 1]);
    }
}

/* The query does not fit the columns of an HDF5 group: the smallest grid of it that has all that
 * the query names is read instead. If there is none, the error is that of the largest. */
static cairn_status try_grids(scan *s, cairn_plan_options options, cairn_status status, cairn_error *error)
{
    cairn_columns grids = s->plan.grids;

    s->plan.grids = (cairn_columns){0};
    for (uint32_t i = 0; i < grids.count && status != CAIRN_OK; i++) {
        cairn_error why = {CAIRN_OK, ""};

        options.inside = grids.name[i];
        cairn_plan_free(&s->plan);
        if (cairn_plan_make(&s->plan, s->options.paths, s->options.path_count, &options, &why) != CAIRN_OK) {
            continue;
        }
        if (parse_query(s, &why) == CAIRN_OK) {
            fprintf(stderr, "scan: reading the grid %s, with a row for each cell\n", grids.name[i]);
            status = CAIRN_OK;
            why = (cairn_error){CAIRN_OK, ""};
        } else {
            (void)cairn_wrap(&why, why.status, "the grid %s", grids.name[i]);
        }
        *error = why;
    }
    cairn_columns_free(&grids);
    return status;
}

static cairn_status make_plan(scan *s, cairn_error *error)
{
    const cairn_plan_options options = {.delimiter = s->options.delimiter,
                                        .block_bytes = s->options.block_bytes,
                                        .inside = s->options.inside,
                                        .columns = s->options.columns,
                                        .replica = s->options.replica,
                                        .replica_count = s->options.replica_count,
                                        .text = s->options.text};

    cairn_plan_free(&s->plan);
    cairn_status status = check_output(s, error);
    if (status == CAIRN_OK) {
        status = cairn_plan_make(&s->plan, s->options.paths, s->options.path_count, &options, error);
    }
    for (int i = 0; i < PLAN_REMARKS && status == CAIRN_OK; i++) {
        if (s->plan.remarks[i] != NULL && i != PLAN_TOTALS) {
            fprintf(stderr, "scan: warning: %s\n", s->plan.remarks[i]);
        }
    }
    if (status == CAIRN_OK) {
        status = parse_query(s, error);
        status = status == CAIRN_E_INVALID ? try_grids(s, options, status, error) : status;
    }
    if (status == CAIRN_OK && scan_keep_to_numbers(s)) {
        status = parse_query(s, error);
    }
    if (status == CAIRN_OK) {
        warn_of_disorder(s);
        warn_of_totals(s);
        warn_of_grids(s);
    }
    s->planned = status == CAIRN_OK;
    return status;
}

static cairn_status take_plan(scan *s, const cairn_pack *pack, cairn_error *error)
{
    cairn_unpack unpack = {.data = pack->data, .bytes = pack->bytes};

    cairn_plan_free(&s->plan);
    cairn_status status = cairn_plan_unpack(&s->plan, &unpack);
    if (status == CAIRN_OK) {
        status = parse_query(s, error);
    }
    s->planned = status == CAIRN_OK;
    return status;
}

/* From process `source` to all. Where it cannot be made exit_code is set, everywhere to the
 * same. */
static cairn_status share_plan(scan *s, uint32_t source, cairn_error *error)
{
    struct {
        uint64_t bytes, exit_code; /* bytes 0: there is none, and all leave with this code */
    } told = {0};
    cairn_pack pack = {0};
    cairn_status made = s->id == source && !s->planned ? make_plan(s, error) : CAIRN_OK;

    if (s->id == source && made == CAIRN_OK) {
        cairn_plan_pack(&s->plan, &pack);
        told.bytes = cairn_pack_ok(&pack) ? pack.bytes : 0;
        made = told.bytes > 0 ? made : cairn_fail(error, CAIRN_E_NOMEM, "the plan of %u files", s->plan.file_count);
    }
    told.exit_code = (uint64_t)scan_exit_code(made);
    cairn_status status = cairn_broadcast(s->process, source, &told, sizeof told);
    if (status == CAIRN_OK && told.bytes > 0 && s->id != source &&
        cairn_pack_extend(&pack, (size_t)told.bytes) == NULL) {
        status = CAIRN_E_NOMEM;
    }
    if (status == CAIRN_OK && told.bytes > 0) {
        status = cairn_broadcast(s->process, source, pack.data, (size_t)told.bytes);
    }
    if (status == CAIRN_OK && told.bytes > 0 && !s->planned) {
        status = take_plan(s, &pack, error);
    }
    free(pack.data);
    if (status == CAIRN_OK && told.bytes == 0) {
        refuse(s, (int)told.exit_code, error);
    }
    return status;
}

enum { MOVES_SAID = 3 };

static void moved(void *context, const char *why, const char *to)
{
    scan *s = context;

    s->own.moved++;
    if (s->own.moved <= MOVES_SAID) { /* of a whole folder that is gone the first ones are enough */
        fprintf(stderr, "scan: rank %u: %s; reading %s\n", s->id, why, to);
    }
    (void)fflush(stderr);
}

static cairn_status prepare(scan *s)
{
    cairn_status status = CAIRN_OK;

    if (s->reader == NULL) {
        s->tally = calloc(s->count, sizeof *s->tally);
        status = s->tally == NULL ? CAIRN_E_NOMEM : cairn_groups_init(&s->groups, cairn_query_shape(&s->query));
        if (status == CAIRN_OK) {
            status = cairn_groups_init(&s->apart, cairn_query_shape(&s->query));
        }
        if (status == CAIRN_OK) {
            status = cairn_reader_open(&s->reader, &s->plan, &s->query);
        }
        if (status == CAIRN_OK) {
            status = cairn_reader_have_ahead(s->reader, s->options.in_flight, s->options.read_by);
        }
        if (status == CAIRN_OK) {
            cairn_reader_watch(s->reader, moved, s);
        }
    }
    return status;
}

/* Process 0: to whom which file is near. all: what each has said, one after the other. */
static cairn_status take_near(scan *s, const uint8_t *all)
{
    scan_lead *lead = &s->lead;
    uint32_t files = s->plan.file_count;

    free(lead->near);
    free(lead->file_of);
    free(lead->near_from);
    lead->near = malloc((size_t)s->count * files + 1);
    lead->file_of = calloc(s->plan.block_count + (size_t)1, sizeof *lead->file_of);
    lead->near_from = calloc((size_t)s->count * 2, sizeof *lead->near_from);
    if (lead->near == NULL || lead->file_of == NULL || lead->near_from == NULL) {
        return CAIRN_E_NOMEM;
    }
    memcpy(lead->near, all, (size_t)s->count * files);
    for (uint32_t i = 0; i < s->plan.block_count; i++) {
        lead->file_of[i] = s->plan.blocks[i].file;
    }
    return CAIRN_OK;
}

/* Collective: is there a file that nobody can read, or one that somebody cannot? */
static cairn_status find_scattered(scan *s, const uint8_t *own, cairn_error *error)
{
    uint32_t files = s->plan.file_count;
    /* Which files somebody can read. The last one: not everybody can read all. */
    uint64_t *read = calloc(files + (size_t)1, sizeof *read);
    cairn_status status = read == NULL ? CAIRN_E_NOMEM : CAIRN_OK;

    for (uint32_t i = 0; i < files && status == CAIRN_OK; i++) {
        read[i] = own[i] != CAIRN_REACH_NONE;
        read[files] |= read[i] == 0;
    }
    if (status == CAIRN_OK) {
        status = cairn_allreduce(s->process, read, read, files + (size_t)1, CAIRN_U64, CAIRN_MAX);
    }
    s->scattered = status == CAIRN_OK && read[files] != 0;
    for (uint32_t i = 0; i < files && status == CAIRN_OK && s->exit_code == CAIRN_EXIT_OK; i++) {
        if (read[i] == 0) {
            (void)cairn_fail(error, CAIRN_E_NOT_FOUND, "%s: no rank of this job runs on a host that has this file",
                             s->plan.files[i].path);
            refuse(s, CAIRN_EXIT_JOB_USAGE, error);
        }
    }
    free(read);
    return status;
}

/* Collective: each says which files lie on its own host, and which it cannot read. */
static cairn_status tell_near(scan *s, cairn_error *error)
{
    uint32_t files = s->plan.file_count;
    uint64_t *sizes = calloc(s->count, sizeof *sizes);
    uint8_t *own = calloc(files + (size_t)1, 1);
    void *all = NULL;
    cairn_status status = sizes == NULL || own == NULL ? CAIRN_E_NOMEM : CAIRN_OK;

    for (uint32_t i = 0; i < files && status == CAIRN_OK; i++) {
        own[i] = (uint8_t)cairn_reader_reach(s->reader, i);
    }
    if (status == CAIRN_OK) {
        status = find_scattered(s, own, error);
    }
    if (status == CAIRN_OK) {
        status = cairn_gather(s->process, 0, own, files, &all, sizes);
    }
    for (uint32_t i = 0; i < s->count && s->id == 0 && status == CAIRN_OK; i++) {
        status = sizes[i] == files ? CAIRN_OK : CAIRN_E_BUG;
    }
    if (status == CAIRN_OK && s->id == 0) {
        status = take_near(s, all);
    }
    free(all);
    free(own);
    free(sizes);
    return status;
}

cairn_status scan_begin(scan *s, const cairn_restored *restored, cairn_error *error)
{
    uint64_t notes[NOTES];
    cairn_status status = compare_notes(s, restored->restored, notes);

    if (status != CAIRN_OK || s->said) {
        return status;
    }
    if (notes[UNABLE] > 0) {
        (void)cairn_fail(error, CAIRN_E_NOT_FOUND, "--read-by io_uring: io_uring is not available to rank %llu",
                         (unsigned long long)notes[UNABLE] - 1);
        refuse(s, CAIRN_EXIT_JOB_USAGE, error);
        return CAIRN_OK;
    }
    scan_merge_drop(s, true);
    scan_spill_begin(s, !restored->restored);
    if (notes[LACKS] > 0) {
        status = share_plan(s, notes[KNOWS] > 0 ? s->count - (uint32_t)notes[KNOWS] : 0, error);
    }
    if (status != CAIRN_OK || s->exit_code != CAIRN_EXIT_OK) {
        return status;
    }
    status = scan_spill_leave_room(s, error);
    if (status != CAIRN_OK) {
        refuse(s, CAIRN_EXIT_JOB_USAGE, error); /* everywhere: all have the same plan and options */
        return CAIRN_OK;
    }
    status = prepare(s);
    if (status == CAIRN_OK && cairn_plan_has_hosts(&s->plan)) {
        status = tell_near(s, error);
    }
    if (status != CAIRN_OK || s->exit_code != CAIRN_EXIT_OK) {
        return status;
    }
    s->survive.on = s->survive.on && !s->scattered; /* in survive mode everybody reads everything */
    if (s->id == 0) {
        status = scan_lead_begin(s);
    }
    if (status == CAIRN_OK && restored->restored) {
        status = scan_resume(s, restored, error);
        if (status == CAIRN_E_MISMATCH || status == CAIRN_E_VERSION) {
            refuse(s, CAIRN_EXIT_JOB_USAGE, error);
            status = CAIRN_OK;
        }
    } else if (status == CAIRN_OK && s->id == 0) {
        status = scan_lead_ready(s);
    }
    return status;
}
