#include "transparent/companion/outputs.h"

#include "foundation/base/array.h"
#include "foundation/base/invariant.h"
#include "foundation/os/dir.h"
#include "foundation/os/host.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/time.h"
#include "foundation/rundir/input_files/manifest.h"
#include "foundation/rundir/input_files/places.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/provisional.h"
#include "transparent/journal/core/sets.h"
#include "transparent/journal/held.h"
#include "transparent/journal/lost_names.h"

#include <fcntl.h>
#include <pthread.h>

/* A snapshot reads whole files up to the first size until it has read the second, and samples the
 * others. It visits so many entries of directories that were moved, and has the journal
 * searched for so many files that are missing. */
#define WHOLE_FILE_BYTES ((uint64_t)16 << 20)
#define ALL_FILES_BYTES  ((uint64_t)64 << 20)
#define MOVED_ENTRIES    10000
#define MISSING_FILES    16

#define ALL_BYTES  UINT64_MAX
#define FIRST_BYTE 1          /* is all that is known to stay, if the end of the job's appends is unknown */
#define WAS_CLOSED UINT32_MAX /* in `by_name`: by the last snapshot */

typedef struct mark {
    char *name;
    bool is_open;
    cairn_change_kind last;
    uint64_t used_ns;    /* when that change was announced, or a cut found the file open */
    uint64_t created_ns; /* when the rank last announced a creation, or 0 */
    uint64_t there_ns;   /* when it knew of a file here that it has not removed, or 0 */
    uint64_t end;        /* other jobs may take back what they have appended behind this */
} mark;

struct cairn_outputs {
    pthread_mutex_t closing; /* keeps the marks in their places; it is taken before the journal's lock */
    pthread_mutex_t lock;    /* for the rest; it is taken after the journal's */
    cairn_input_notes notes;
    dev_t dir_device;         /* 0: DIR is on no local disk */
    cairn_note_origin origin; /* of the next row */
    cairn_note_origin cut;    /* of the rows of the last cut; its time is 0 if there was none */
    mark *marks;
    size_t count, capacity;
    jn_table by_name; /* 1 + the index of a mark */
};

/* ---------------------------------------------------------------- marks; the caller holds `lock` */

/* The times of one writer always rise. */
static uint64_t tick(cairn_outputs *outputs)
{
    outputs->origin.time_ns = jn_max(outputs->origin.time_ns + 1, cairn_wall_ns());
    return outputs->origin.time_ns;
}

static void add_row(cairn_outputs *outputs, cairn_input_kind kind, const char *name)
{
    (void)tick(outputs);
    cairn_input_notes_add(&outputs->notes, &(cairn_input_note){.kind = kind, .name = name, .origin = outputs->origin});
}

static uint32_t number_of(const cairn_outputs *outputs, const char *name)
{
    const cairn_digest key = cairn_digest_of(name, strlen(name));

    return jn_table_get(&outputs->by_name, key.high, key.low);
}

/* A lack of memory fails the next snapshot. */
static void set_number(cairn_outputs *outputs, const char *name, uint32_t number)
{
    const cairn_digest key = cairn_digest_of(name, strlen(name));

    if (!jn_table_set(&outputs->by_name, key.high, key.low, number)) {
        outputs->notes.lines.failed = true;
    }
}

static mark *find_mark(const cairn_outputs *outputs, const char *name)
{
    const uint32_t number = number_of(outputs, name);

    if (number == 0 || number == WAS_CLOSED) {
        return NULL;
    }
    CAIRN_ASSERT(number <= outputs->count);
    return &outputs->marks[number - 1];
}

static void open_mark(cairn_outputs *outputs, const char *name, cairn_change_kind kind, uint64_t end)
{
    mark *found = find_mark(outputs, name);

    if (found == NULL) {
        char *const copy = strdup(name);

        found = copy != NULL ? CAIRN_APPEND(outputs->marks, outputs->count, outputs->capacity) : NULL;
        if (found == NULL) {
            free(copy);
            outputs->notes.lines.failed = true;
            return;
        }
        *found = (mark){.name = copy, .there_ns = number_of(outputs, name) == WAS_CLOSED};
        set_number(outputs, name, (uint32_t)outputs->count);
    }
    if (!found->is_open) {
        add_row(outputs, CAIRN_NOTED_MARK, name);
    } else if (kind == CAIRN_CHANGE_PRUNES && found->last == CAIRN_CHANGE_MOVES_TREE) {
        kind = found->last; /* the call may fail, and the files below need their rows then */
    }
    found->is_open = true;
    found->last = kind;
    found->used_ns = tick(outputs);
    found->end = end;
    if (kind == CAIRN_CHANGE_CREATES) {
        found->created_ns = found->used_ns;
    } else if (kind == CAIRN_CHANGE_REMOVES) {
        found->there_ns = 0;
    } else if (found->there_ns == 0) {
        found->there_ns = found->used_ns;
    }
}

/* The caller holds `closing` too. */
static void drop_closed_marks(cairn_outputs *outputs)
{
    size_t left = 0;

    free(outputs->by_name.cells);
    outputs->by_name = (jn_table){0};
    for (size_t i = 0; i < outputs->count; i++) {
        const mark one = outputs->marks[i];

        if (one.is_open) {
            outputs->marks[left++] = one;
            set_number(outputs, one.name, (uint32_t)left);
        } else {
            set_number(outputs, one.name, WAS_CLOSED);
            free(one.name);
        }
    }
    outputs->count = left;
}

/* A local DIR may reach a container or a machine that lacks the other local disks, and snapshots
 * have no copies of their files. So even a cache there gets a row, by which its loss is named. */
static bool may_stay_behind(const cairn_outputs *outputs, const char *path)
{
    char parent[CAIRN_PATH_BYTES];
    struct stat about;

    if (outputs->dir_device == 0 || cairn_path_is_within(path, outputs->notes.workdir) ||
        strstr(path, CAIRN_PYTHON_CACHE) != NULL) {
        return false;
    }
    return stat(cairn_path_parent(parent, path), &about) == 0 && about.st_dev != outputs->dir_device &&
           cairn_fs_kind_of(cairn_fs_type_at(parent)) == CAIRN_FS_LOCAL;
}

/* All parts of a run must agree on this, since one's rows need the other's marks. */
static bool may_have_row(const cairn_outputs *outputs, const char *path)
{
    const char *const workdir = outputs->notes.workdir;

    if (strlen(path) >= CAIRN_PATH_BYTES || cairn_input_is_in_dir(&outputs->notes, path)) {
        return false;
    }
    return !cairn_place_is_temporary(workdir, path) &&
           (!cairn_place_is_cache(workdir, path) || may_stay_behind(outputs, path));
}

/* ---------------------------------------------------------------- changes */

/* M1: if a row may describe the file, its mark must survive a power cut. A new name has no row,
 * unless another rank is just now closing its own mark of that name. */
static bool needs_sync(const cairn_outputs *outputs, const char *name, cairn_change_kind kind)
{
    const mark *const found = find_mark(outputs, name);

    if (outputs->origin.attempt == 0 && outputs->origin.step == 0) { /* the run has no snapshot */
        return false;
    }
    if (found != NULL && found->used_ns > outputs->cut.time_ns) {
        return kind == CAIRN_CHANGE_MOVES_TREE;
    }
    return kind != CAIRN_CHANGE_CREATES || number_of(outputs, name) != 0;
}

/* If the mark cannot be stored, the program goes on, and the next snapshot reports it. */
void cairn_outputs_mark(cairn_outputs *outputs, const char *path, cairn_change_kind kind, uint64_t end)
{
    char buffer[CAIRN_PATH_BYTES];
    const char *const name = cairn_input_name_of(&outputs->notes, path, buffer);

    (void)pthread_mutex_lock(&outputs->lock);
    if (find_mark(outputs, name) != NULL || may_have_row(outputs, path)) {
        const bool syncs = needs_sync(outputs, name, kind);

        if (kind == CAIRN_CHANGE_MOVES_TREE) {
            add_row(outputs, CAIRN_NOTED_MOVED, name);
        }
        open_mark(outputs, name, kind, kind == CAIRN_CHANGE_APPENDS ? end : ALL_BYTES);
        (void)(syncs ? cairn_input_notes_store(&outputs->notes, NULL) : cairn_input_notes_flush(&outputs->notes, NULL));
    }
    (void)pthread_mutex_unlock(&outputs->lock);
}

/* A creation is not announced if the file vanishes just after the journal has looked at it. So the file
 * system's time counts, unless it has none, or another clock. */
static uint64_t birth_of(const mark *one, const char *path, uint64_t since_ns)
{
    struct statx about;

    if (statx(AT_FDCWD, path, AT_SYMLINK_NOFOLLOW, STATX_TYPE | STATX_BTIME, &about) != 0 || !S_ISREG(about.stx_mode)) {
        return 0;
    }
    const uint64_t born_ns = ((uint64_t)about.stx_btime.tv_sec * 1000000000) + about.stx_btime.tv_nsec;
    const bool is_recent = (about.stx_mask & STATX_BTIME) != 0 && born_ns >= since_ns;

    return is_recent && cairn_fs_kind_of(cairn_fs_type_at(path)) == CAIRN_FS_LOCAL ? born_ns : one->created_ns;
}

void cairn_outputs_each_remade(cairn_outputs *outputs, uint64_t since_ns,
                               void (*each)(void *context, const char *path, uint64_t born_ns), void *context)
{
    char buffer[CAIRN_PATH_BYTES];
    size_t found = 0;

    (void)pthread_mutex_lock(&outputs->closing);
    (void)pthread_mutex_lock(&outputs->lock);
    for (size_t i = 0; i < outputs->count && found < MISSING_FILES; i++) {
        const mark one = outputs->marks[i];
        const char *const path = cairn_input_path_of(&outputs->notes, one.name, buffer);
        const uint64_t born_ns = one.there_ns != 0 ? birth_of(&one, path, since_ns) : 0;

        if (born_ns >= since_ns && born_ns > one.there_ns) {
            found++;
            (void)pthread_mutex_unlock(&outputs->lock);
            each(context, path, born_ns);
            (void)pthread_mutex_lock(&outputs->lock);
        }
    }
    (void)pthread_mutex_unlock(&outputs->lock);
    (void)pthread_mutex_unlock(&outputs->closing);
}

static void keep_open(void *context, const char *path, bool appends)
{
    cairn_outputs *const outputs = context;
    char buffer[CAIRN_PATH_BYTES];
    const char *const name = cairn_input_name_of(&outputs->notes, path, buffer);
    uint64_t end = appends ? FIRST_BYTE : ALL_BYTES;

    if (!may_have_row(outputs, path)) {
        return;
    }
    (void)pthread_mutex_lock(&outputs->lock);
    const mark *const found = find_mark(outputs, name);

    if (found != NULL && appends) {
        end = found->last == CAIRN_CHANGE_CREATES ? 0 : found->end;
    }
    open_mark(outputs, name, CAIRN_CHANGE_WRITES, end);
    (void)cairn_input_notes_flush(&outputs->notes, NULL);
    (void)pthread_mutex_unlock(&outputs->lock);
}

/* The cut is published only when the files that are open have been marked after it. */
void cairn_outputs_cut(cairn_outputs *outputs, cairn_journal *journal, uint64_t attempt)
{
    (void)pthread_mutex_lock(&outputs->lock);
    outputs->origin.attempt = attempt;
    (void)tick(outputs);
    const cairn_note_origin cut = outputs->origin;
    (void)pthread_mutex_unlock(&outputs->lock);

    if (journal != NULL) {
        cairn_journal_each_held(journal, keep_open, outputs);
    }
    (void)pthread_mutex_lock(&outputs->lock);
    outputs->cut = cut;
    (void)pthread_mutex_unlock(&outputs->lock);
}

void cairn_outputs_end(cairn_outputs *outputs)
{
    cairn_outputs_cut(outputs, NULL, UINT64_MAX);
}

/* ---------------------------------------------------------------- closing */

typedef struct closing {
    cairn_outputs *outputs;
    cairn_journal *journal;
    cairn_note_origin cut;
    uint64_t digested, visited, missing;
    char parent[CAIRN_PATH_BYTES]; /* the last directory that was found to be a real path */
} closing;

static bool has_real_parent(closing *c, const char *path)
{
    char parent[CAIRN_PATH_BYTES];

    if (strcmp(cairn_path_parent(parent, path), c->parent) == 0) {
        return true;
    }
    if (realpath(parent, c->parent) == NULL) {
        c->parent[0] = '\0';
    }
    return strcmp(parent, c->parent) == 0;
}

static void add_linked(cairn_outputs *outputs, const char *path)
{
    char buffer[CAIRN_PATH_BYTES];
    const char *const name = cairn_input_name_of(&outputs->notes, path, buffer);

    (void)pthread_mutex_lock(&outputs->lock);
    cairn_input_notes_add(&outputs->notes, &(cairn_input_note){.kind = CAIRN_NOTED_LINKED, .name = name});
    (void)pthread_mutex_unlock(&outputs->lock);
}

/* A directory that has entries is missed through them. */
static bool is_empty_output(const cairn_outputs *outputs, const char *path)
{
    char below[CAIRN_PATH_BYTES];
    cairn_dir directory = cairn_dir_open(path);
    const bool is_empty = !cairn_dir_next(&directory);

    cairn_dir_close(&directory);
    return is_empty && may_have_row(outputs, cairn_path_join(below, path, "any"));
}

/* M4: a file gets facts only under a real name, since changes are marked under that. */
static cairn_file_facts describe(closing *c, const char *path, uint64_t end)
{
    const cairn_measuring how = {
        .digest_bytes = c->digested < ALL_FILES_BYTES ? WHOLE_FILE_BYTES : 0, .samples = true, .end = end};
    const cairn_file_facts nothing = {0};
    cairn_file_facts facts;
    struct stat about;

    if (end == 0 || lstat(path, &about) != 0) {
        return nothing;
    }
    if (!has_real_parent(c, path)) {
        return nothing;
    }
    if (cairn_journal_is_temporary(c->journal, path)) {
        return nothing;
    }
    if (cairn_journal_is_hidden(c->journal, path)) {
        return nothing;
    }
    if (S_ISLNK(about.st_mode)) {
        return (cairn_file_facts){.type = CAIRN_FACTS_SYMLINK};
    }
    if (S_ISDIR(about.st_mode) && is_empty_output(c->outputs, path)) {
        return (cairn_file_facts){.type = CAIRN_FACTS_DIRECTORY};
    }
    if (cairn_facts_measure(path, how, &facts) != 0) {
        return nothing;
    }
    if (about.st_nlink > 1) {
        add_linked(c->outputs, path);
    }
    c->digested += facts.is_sampled ? 0 : facts.size;
    return facts;
}

/* M2: the program runs meanwhile, and a file that it has used since the cut keeps its mark. */
static void add_closed(closing *c, const cairn_input_note *row)
{
    (void)pthread_mutex_lock(&c->outputs->lock);
    mark *const found = find_mark(c->outputs, row->name);

    if (found == NULL || found->used_ns < c->cut.time_ns) {
        cairn_input_notes_add(&c->outputs->notes, row);
        if (found != NULL) {
            CAIRN_ASSERT(row->origin.time_ns >= found->used_ns);
            found->is_open = false;
        }
    }
    (void)pthread_mutex_unlock(&c->outputs->lock);
}

/* Newer files may be those of other jobs. The job's own have marks. */
static void close_moved(closing *c, const char *top, uint64_t moved_ns)
{
    char path[CAIRN_PATH_BYTES];
    char buffer[CAIRN_PATH_BYTES];
    cairn_strings directories = {0};
    struct stat about;

    cairn_strings_add(&directories, "%s", top);
    for (size_t i = 0; i < directories.count; i++) {
        CAIRN_DIR_EACH(entry, directories.items[i]) {
            if (++c->visited > MOVED_ENTRIES) {
                break;
            }
            (void)cairn_path_join(path, directories.items[i], entry.name);
            if (!may_have_row(c->outputs, path) || lstat(path, &about) != 0) {
                continue;
            }
            if (S_ISDIR(about.st_mode) && !is_empty_output(c->outputs, path)) {
                cairn_strings_add(&directories, "%s", path);
            } else if (cairn_facts_of(&about).modified_ns <= moved_ns) {
                add_closed(c, &(cairn_input_note){.kind = CAIRN_NOTED_CLOSED,
                                                  .facts = describe(c, path, ALL_BYTES),
                                                  .name = cairn_input_name_of(&c->outputs->notes, path, buffer),
                                                  .origin = c->cut});
            }
        }
    }
    cairn_strings_free(&directories);
}

/* Whether something else has removed what the job has written, as make does at Ctrl-C. */
static bool is_taken_away(closing *c, const mark *one, const char *path)
{
    const bool is_written = one->last == CAIRN_CHANGE_WRITES || one->last == CAIRN_CHANGE_APPENDS;
    struct stat about;

    if (!is_written || lstat(path, &about) == 0 || !has_real_parent(c, path)) {
        return false;
    }
    return !cairn_journal_is_temporary(c->journal, path) && c->missing++ < MISSING_FILES &&
           cairn_journal_has_lost_file(c->journal, path, 0);
}

/* What is found under a name that the rank has removed is another rank's or another job's. */
static void close_mark(closing *c, const mark *one)
{
    char buffer[CAIRN_PATH_BYTES];
    const char *const path = cairn_input_path_of(&c->outputs->notes, one->name, buffer);
    cairn_input_note row = {.kind = CAIRN_NOTED_CLOSED, .name = one->name, .origin = c->cut};

    if (one->last == CAIRN_CHANGE_REMOVES || one->last == CAIRN_CHANGE_PRUNES) {
        row.origin.time_ns = one->used_ns;
    } else {
        row.facts = describe(c, path, one->end);
    }
    if (!cairn_manifest_has_facts(&row) && is_taken_away(c, one, path)) {
        row.origin.time_ns = one->used_ns;
        row.facts = (cairn_file_facts){.size = 1, .digest = {1, 1}}; /* no file matches, so a resume names it */
    }
    if (one->last == CAIRN_CHANGE_MOVES_TREE) {
        close_moved(c, path, one->used_ns);
    }
    add_closed(c, &row);
}

static cairn_status close_marks(closing *c, cairn_error *error)
{
    cairn_outputs *const outputs = c->outputs;

    (void)pthread_mutex_lock(&outputs->lock);
    for (size_t i = 0; i < outputs->count; i++) {
        const mark one = outputs->marks[i];

        if (one.is_open && one.used_ns < c->cut.time_ns) {
            (void)pthread_mutex_unlock(&outputs->lock);
            close_mark(c, &one);
            (void)pthread_mutex_lock(&outputs->lock);
        }
    }
    drop_closed_marks(outputs);
    const cairn_status status = cairn_input_notes_store(&outputs->notes, error);
    (void)pthread_mutex_unlock(&outputs->lock);
    return status;
}

cairn_status cairn_outputs_sync(cairn_outputs *outputs, cairn_journal *journal, cairn_error *error)
{
    (void)pthread_mutex_lock(&outputs->closing);
    (void)pthread_mutex_lock(&outputs->lock);
    closing c = {.outputs = outputs, .journal = journal, .cut = outputs->cut};
    (void)pthread_mutex_unlock(&outputs->lock);

    cairn_status status = cairn_journal_sync(journal, error);

    if (status == CAIRN_OK) {
        status = close_marks(&c, error);
    }
    (void)pthread_mutex_unlock(&outputs->closing);
    return status;
}

/* ---------------------------------------------------------------- rollbacks */

void cairn_outputs_begin(cairn_outputs *outputs, uint64_t attempt)
{
    (void)pthread_mutex_lock(&outputs->closing);
    (void)pthread_mutex_lock(&outputs->lock);
    for (size_t i = 0; i < outputs->count; i++) {
        outputs->marks[i].is_open = false; /* they stay open in the manifest, and are inherited */
    }
    drop_closed_marks(outputs);
    outputs->cut = (cairn_note_origin){0};
    outputs->origin.attempt = attempt;
    outputs->origin.writer++;
    (void)pthread_mutex_unlock(&outputs->lock);
    (void)pthread_mutex_unlock(&outputs->closing);
}

typedef enum writer_fate { FATE_UNKNOWN, FATE_OF_OTHER_PART, FATE_ROLLS_BACK, FATE_IS_REVOKED } writer_fate;

typedef struct inheritance {
    cairn_outputs *outputs;
    cairn_input_list list;
    jn_table fates; /* by step */
} inheritance;

/* The files of a revoked step roll back with its script. */
static writer_fate fate_of(inheritance *h, const cairn_input_note *row)
{
    const uint64_t own = h->outputs->origin.step;
    char step[CAIRN_PATH_BYTES];

    if (row->kind != CAIRN_NOTED_MARK && row->kind != CAIRN_NOTED_CLOSED) {
        return FATE_OF_OTHER_PART;
    }
    if (row->origin.step == own) {
        return FATE_ROLLS_BACK;
    }
    if (own != 0) {
        return FATE_OF_OTHER_PART;
    }
    writer_fate fate = (writer_fate)jn_table_get(&h->fates, row->origin.step, 0);

    if (fate == FATE_UNKNOWN) {
        (void)cairn_rundir_numbered(step, h->outputs->notes.dir, RUNDIR_STEP, row->origin.step, NULL);
        fate = cairn_provisional_is_revoked(step) ? FATE_IS_REVOKED : FATE_OF_OTHER_PART;
        (void)jn_table_set(&h->fates, row->origin.step, 0, fate);
    }
    return fate;
}

static void inherit_name(inheritance *h, cairn_manifest_rows rows)
{
    const uint64_t attempt = h->outputs->origin.attempt;
    bool may_change = false;
    const uint64_t end = cairn_manifest_has(&h->list, rows.begin->name, CAIRN_NOTED_APPENDED) ? FIRST_BYTE : ALL_BYTES;
    bool is_older = false;

    for (const cairn_input_note *row = rows.begin; row != rows.end; row++) {
        const writer_fate fate = fate_of(h, row);

        if (fate == FATE_IS_REVOKED) {
            may_change |= !cairn_manifest_is_retired(&h->list, row->origin.writer);
        } else if (fate == FATE_ROLLS_BACK) {
            may_change |= row->origin.attempt > attempt || cairn_manifest_is_open_mark(&h->list, row);
            is_older |= row->origin.attempt < attempt;
        } else {
            is_older |= row->kind == CAIRN_NOTED_CLOSED;
        }
    }
    if (may_change) { /* what is left of a name that the job has first used after the snapshot is not its own */
        open_mark(h->outputs, rows.begin->name, CAIRN_CHANGE_WRITES, is_older ? end : 0);
    }
}

static void retire_writers(inheritance *h)
{
    jn_table seen = {0};

    for (size_t i = 0; i < h->list.count; i++) {
        const cairn_input_note *const row = &h->list.items[i];

        if (fate_of(h, row) == FATE_OF_OTHER_PART || jn_table_get(&seen, row->origin.writer, 0) != 0) {
            continue;
        }
        CAIRN_ASSERT(row->origin.writer != h->outputs->origin.writer);
        (void)jn_table_set(&seen, row->origin.writer, 0, 1);
        if (!cairn_manifest_is_retired(&h->list, row->origin.writer)) {
            cairn_input_notes_add(
                &h->outputs->notes,
                &(cairn_input_note){.kind = CAIRN_NOTED_RETIRED, .name = CAIRN_NO_NAME, .origin = row->origin});
        }
    }
    free(seen.cells);
}

/* M3. The supervisor has reported any damage of the manifest. */
void cairn_outputs_inherit(cairn_outputs *outputs)
{
    inheritance h = {.outputs = outputs};
    const bool is_whole = cairn_input_list_read(outputs->notes.dir, outputs->notes.run, &h.list, NULL) == CAIRN_OK;

    (void)pthread_mutex_lock(&outputs->lock);
    CAIRN_ASSERT(outputs->count == 0);
    for (cairn_manifest_rows rows = {0}; cairn_manifest_next(&h.list, &rows);) {
        inherit_name(&h, rows);
    }
    if (is_whole) {
        retire_writers(&h);
    }
    (void)cairn_input_notes_store(&outputs->notes, NULL); /* on a full disk, the rollback may make space */
    (void)pthread_mutex_unlock(&outputs->lock);
    cairn_input_list_free(&h.list);
    free(h.fates.cells);
}

cairn_status cairn_outputs_open(cairn_outputs **out, const char *dir, uint32_t step, cairn_error *error)
{
    cairn_outputs *const outputs = calloc(1, sizeof *outputs);
    struct stat about;

    if (outputs == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory for the list of output files");
    }
    if (cairn_fs_kind_of(cairn_fs_type_at(dir)) == CAIRN_FS_LOCAL && stat(dir, &about) == 0) {
        outputs->dir_device = about.st_dev;
    }
    outputs->origin = (cairn_note_origin){.host = cairn_place_host(), .step = step};
    (void)pthread_mutex_init(&outputs->closing, NULL);
    (void)pthread_mutex_init(&outputs->lock, NULL);
    *out = outputs;
    const cairn_status status = cairn_random(&outputs->origin.writer, sizeof outputs->origin.writer, error);

    return status == CAIRN_OK ? cairn_input_notes_open(&outputs->notes, dir, NULL, true, error) : status;
}

void cairn_outputs_inherit_step(const char *dir, uint32_t step, uint64_t attempt)
{
    cairn_outputs *outputs = NULL;

    if (cairn_outputs_open(&outputs, dir, step, NULL) == CAIRN_OK && outputs != NULL) {
        cairn_outputs_begin(outputs, attempt);
        cairn_outputs_inherit(outputs);
        cairn_input_notes_close(&outputs->notes);
        for (size_t i = 0; i < outputs->count; i++) {
            free(outputs->marks[i].name);
        }
        free(outputs->marks);
        free(outputs->by_name.cells);
    }
    free(outputs);
}
