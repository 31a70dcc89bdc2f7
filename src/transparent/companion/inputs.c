/* Writes the manifest's rows about the files that the program reads (docs/internals/inputs.md).
 *
 * The journal stops most opens of the user's files. Such a read is *counted*: it gets a row of its own
 * before the call is made, and a small file is copied. After a rollback it is matched with the pending
 * reads (foundation/rundir/input_files/pending.h), and may be answered with such a copy.
 *
 * A listing of a directory is counted too. Repeated work gets the names that it had the first time, but
 * sees the job's own files as they are.
 *
 * The agents put each opened path into a slot of the control block, also if the open has passed the
 * journal. A thread here empties the slots every PAUSE_SECONDS, or sooner if they fill. After a pause
 * without an open, it sleeps until the next one wakes it. It notes the reads that were not counted, once
 * after each cut, and digests the large files. Python's packages outside the working directory are left
 * to the first and the last rank, which skip those that their host has noted already.
 *
 * The thread also notes the symbolic links that the program has resolved without an open.
 *
 * A small input that is open for writing too gets no guard in the journal until the rank writes it,
 * so that the user can save it again without making a rollback fail. */
#include "transparent/companion/inputs.h"

#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/base/text.h"
#include "foundation/os/dir.h"
#include "foundation/os/host.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/notify.h"
#include "foundation/os/thread.h"
#include "foundation/os/time.h"
#include "foundation/rundir/disks.h"
#include "foundation/rundir/inexact.h"
#include "foundation/rundir/input_files/changes.h"
#include "foundation/rundir/input_files/kept.h"
#include "foundation/rundir/input_files/listings.h"
#include "foundation/rundir/input_files/manifest.h"
#include "foundation/rundir/input_files/pending.h"
#include "foundation/rundir/input_files/places.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/run_record.h"
#include "transparent/companion/followed.h"
#include "transparent/companion/relisting.h"
#include "transparent/image/reads.h"
#include "transparent/journal/core/sets.h"
#include "transparent/journal/store/disk.h"

#include <errno.h>
#include <inttypes.h>
#include <linux/futex.h>
#include <stdio.h>

#define PAUSE_SECONDS 0.1
#define DOZE_SECONDS  4.0                        /* an agent may be killed before it rings */
#define RINGING_SLOT  (CAIRN_READS_PER_BELL - 1) /* the agent that gets it rings the bell */
#define DECK_BYTES    ((uint64_t)1 << 20)

#define COUNTED_MAX  512 /* reads of all files between two cuts */
#define RELISTS_MAX  8   /* further listings of a directory that may still get its earlier names */
#define SYNC_SECONDS 1.0 /* the least time for which the rows of counted reads stay unsynced */

/* Why a path is queued. */
typedef enum report {
    REPORT_SEEN = 1,      /* the journal may have counted the open */
    REPORT_UNCOUNTED = 2, /* it has not */
    REPORT_LARGE = 4,     /* it has, and the digest is still to be taken */
    REPORT_FOLLOWED = 8   /* the path was only resolved */
} report;

typedef struct opened_file {
    char *path;
    uint64_t time;
    uint64_t attempt; /* of the last cut before the open */
    report why;
} opened_file;

struct cairn_inputs {
    const char *tools;
    bool notes_packages;
    uint32_t rank;
    cairn_note_origin reader; /* its attempt is guarded by `lock` */
    bool is_repeated, may_give;
    dev_t dir_device;
    cairn_journal *journal;   /* of the tree that is followed */
    cairn_input_list earlier; /* read during a restore, if it needs them */
    bool has_earlier;
    cairn_input_list foreign; /* RUNDIR_FOREIGN_NOTES, sorted by name */
    bool guards_foreign;      /* the program may not overwrite those files */
    atomic_bool has_conflict; /* it has tried to */

    cairn_error misread; /* what repeated work has read; it is set before the next */
    atomic_bool has_misread;

    pthread_t thread;
    atomic_bool is_ending;

    pthread_mutex_t examining; /* for this paragraph; it is taken before `lock` */
    cairn_reads *reads;        /* NULL: no tree is followed */
    jn_table packages;         /* the rows of packages that this host had when the rank came to its first */
    bool has_packages;
    uint64_t packages_noted; /* the attempt of its last PACKAGES row, plus 1 */
    jn_table followed;       /* the paths that were searched for links after the cut of this attempt */
    uint64_t followed_attempt;
    atomic_uint waiters; /* for `examining`, which the thread leaves to them */

    pthread_mutex_t lock; /* for the rest; the journal waits for it, and so the program */
    cairn_input_notes notes;
    jn_table written, appended, decks; /* names */
    jn_table rewritten;                /* those of `written` that existed before */
    jn_table fresh, fresh_trees;       /* the names that were written since the last cut, and moved directories */
    jn_table modes, inodes;            /* the names of such rows */
    jn_table seen;                     /* the reports of each path that were queued since the last cut */
    jn_table counted;                  /* names that have had such a read since the rollback */
    jn_table staged;                   /* the sizes and base names of the new temporary files among them */
    jn_table counts;                   /* by name, since the last cut */
    uint32_t count_of_all, count_of_listings;
    jn_table listed;       /* by name, the directory's time at its last listing */
    jn_table relists;      /* by name, since the rollback */
    jn_table makers;       /* for relisting.h; only the journal's thread uses it */
    double sync_due;       /* 0: no counted read waits for that */
    cairn_pending pending; /* only `is_made` changes while a program runs */
    jn_table measured;     /* by name, the index in `facts` plus 1 */
    cairn_file_facts *facts;
    size_t fact_count, fact_capacity;
    uint32_t bell; /* its count when the slots were last emptied */
    opened_file *queue;
    size_t first, count, capacity;
    bool dozes; /* the thread waits for the bell; `reads` is not NULL then */
};

static void ring(cairn_reads *reads)
{
    reads->bell++;
    (void)syscall(SYS_futex, &reads->bell, FUTEX_WAKE, 1, NULL, NULL, 0);
}

/* The caller holds `lock`. */
static void rouse(cairn_inputs *inputs)
{
    if (inputs->dozes) {
        inputs->dozes = false;
        ring(inputs->reads);
    }
}

/* ---------------------------------------------------------------- sets of paths */

static bool contains(const jn_table *set, const char *text, size_t length)
{
    const cairn_digest key = cairn_digest_of(text, length);

    return jn_table_get(set, key.high, key.low) != 0;
}

static uint32_t value_of(const jn_table *table, const char *text)
{
    const cairn_digest key = cairn_digest_of(text, strlen(text));

    return jn_table_get(table, key.high, key.low);
}

/* Without memory a path is only noted more than once. */
static void set_value(jn_table *table, const char *text, uint32_t value)
{
    const cairn_digest key = cairn_digest_of(text, strlen(text));

    (void)jn_table_set(table, key.high, key.low, value);
}

static void insert(jn_table *set, const char *text)
{
    set_value(set, text, 1);
}

static void clear(jn_table *set)
{
    free(set->cells);
    *set = (jn_table){0};
}

/* ---------------------------------------------------------------- writes */

/* Whether the set has the name, or a directory above it. */
static bool covers(const jn_table *set, const char *name)
{
    for (size_t length = strlen(name); length > 0; length--) {
        if ((name[length] == '\0' || name[length] == '/') && contains(set, name, length)) {
            return true;
        }
    }
    return false;
}

static bool is_written(const cairn_inputs *inputs, const char *name)
{
    return covers(&inputs->written, name);
}

/* Whether a rollback to the last cut takes back what the rank has done to the file. */
static bool is_fresh(const cairn_inputs *inputs, const char *name)
{
    return contains(&inputs->fresh, name, strlen(name)) || covers(&inputs->fresh_trees, name);
}

static void read_foreign(cairn_inputs *inputs)
{
    cairn_input_list *const list = &inputs->foreign;
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_child(path, inputs->notes.directory, RUNDIR_FOREIGN_NOTES, 0, NULL);
    (void)cairn_input_list_add_file(list, path, NULL);
    if (list->count > 0) {
        qsort(list->items, list->count, sizeof *list->items, cairn_input_note_order);
        inputs->guards_foreign = list->items[0].kind == CAIRN_NOTED_CONTESTED;
    }
}

/* Returns the row of a stopped run that has written this file, or NULL. */
static const cairn_input_note *find_foreign(const cairn_inputs *inputs, const char *path)
{
    const cairn_input_list *const list = &inputs->foreign;
    char buffer[CAIRN_PATH_BYTES];
    cairn_run_record *record = NULL;

    if (list->count == 0) {
        return NULL;
    }
    const cairn_manifest_rows rows = cairn_manifest_find(list, cairn_input_name_of(&inputs->notes, path, buffer));
    const cairn_input_note *const note = rows.begin;

    if (note == rows.end) {
        return NULL;
    }
    /* The other run may have finished or been removed since this one began. */
    (void)cairn_path_join(buffer, inputs->notes.workdir, note->target);
    const bool is_needed = cairn_run_record_read(buffer, &record, NULL) == CAIRN_OK && !record->finished;

    cairn_run_record_free(record);
    return is_needed ? note : NULL;
}

cairn_status cairn_inputs_check_write(cairn_inputs *inputs, const char *path, cairn_error *error)
{
    const cairn_input_note *const note = inputs->guards_foreign ? find_foreign(inputs, path) : NULL;

    if (note == NULL) {
        return CAIRN_OK;
    }
    inputs->has_conflict = true;
    return cairn_fail(error, CAIRN_E_ACCESS,
                      "%s belongs to the stopped run in %s. Resume that run, remove it with `cairn rm`, or add "
                      "--force to overwrite its files",
                      note->name, note->target);
}

bool cairn_inputs_have_conflict(const cairn_inputs *inputs)
{
    return inputs->has_conflict;
}

/* A file that exists may have a note as an input, so this one must be stored before the change. If
 * that fails, the next snapshot reports it. */
void cairn_inputs_note_write(cairn_inputs *inputs, const char *path, cairn_change_kind kind)
{
    const bool exists = kind != CAIRN_CHANGE_CREATES;
    char buffer[CAIRN_PATH_BYTES];
    const char *const name = cairn_input_name_of(&inputs->notes, path, buffer);

    if (cairn_kept_is_copy(&inputs->notes, path)) {
        cairn_inexact_record(&(cairn_inexact){.dir = inputs->notes.dir, .file = path},
                             "the job has written to an input file of which it had been given the earlier contents, "
                             "so those writes are only in %s",
                             path);
    }
    (void)pthread_mutex_lock(&inputs->lock);
    insert(kind == CAIRN_CHANGE_MOVES_TREE ? &inputs->fresh_trees : &inputs->fresh, name);
    if (!is_written(inputs, name) && !cairn_input_is_in_dir(&inputs->notes, path)) {
        insert(&inputs->written, name);
        cairn_input_notes_add(&inputs->notes, &(cairn_input_note){.kind = CAIRN_NOTED_WRITTEN, .name = name});
        if (exists) {
            insert(&inputs->rewritten, name);
        }
        if (exists || inputs->is_repeated) { /* another rank may be about to repeat a listing */
            (void)cairn_input_notes_flush(&inputs->notes, NULL);
        }
    }
    (void)pthread_mutex_unlock(&inputs->lock);
}

void cairn_inputs_note_append(cairn_inputs *inputs, const char *path)
{
    char buffer[CAIRN_PATH_BYTES];
    const char *const name = cairn_input_name_of(&inputs->notes, path, buffer);

    (void)pthread_mutex_lock(&inputs->lock);
    const bool is_first =
        !contains(&inputs->appended, name, strlen(name)) && !cairn_input_is_in_dir(&inputs->notes, path);

    if (is_first) {
        insert(&inputs->appended, name);
        cairn_input_notes_add(&inputs->notes, &(cairn_input_note){.kind = CAIRN_NOTED_APPENDED, .name = name});
    }
    (void)pthread_mutex_unlock(&inputs->lock);
    const cairn_input_note *const foreign = is_first ? find_foreign(inputs, path) : NULL;

    if (foreign != NULL) {
        cairn_notify(CAIRN_WARNING, "this run appends to %s, which the stopped run in %s has written too", name,
                     foreign->target);
    }
}

/* The caller holds `lock`. */
static void note_once(cairn_inputs *inputs, jn_table *noted, cairn_input_kind kind, const char *name)
{
    if (!contains(noted, name, strlen(name))) {
        insert(noted, name);
        cairn_input_notes_add(&inputs->notes, &(cairn_input_note){.kind = kind, .name = name});
        (void)cairn_input_notes_flush(&inputs->notes, NULL);
    }
}

void cairn_inputs_note_mode(cairn_inputs *inputs, const char *path)
{
    char buffer[CAIRN_PATH_BYTES];
    const char *const name = cairn_input_name_of(&inputs->notes, path, buffer);

    (void)pthread_mutex_lock(&inputs->lock);
    if (!is_written(inputs, name) && !cairn_input_is_in_dir(&inputs->notes, path)) {
        note_once(inputs, &inputs->modes, CAIRN_NOTED_MODE, name);
    }
    (void)pthread_mutex_unlock(&inputs->lock);
}

void cairn_inputs_note_inode(cairn_inputs *inputs, uint64_t inode)
{
    char name[sizeof "18446744073709551615"];

    (void)snprintf(name, sizeof name, "%" PRIu64, inode);
    (void)pthread_mutex_lock(&inputs->lock);
    note_once(inputs, &inputs->inodes, CAIRN_NOTED_INODE, name);
    (void)pthread_mutex_unlock(&inputs->lock);
}

/* ---------------------------------------------------------------- rows of reads */

/* Python does not open a module whose compiled form is up to date. The input is the module. */
static const char *source_of(const char *path, char source[static CAIRN_PATH_BYTES])
{
    const char *const base = cairn_path_base(path);
    const size_t directory = (size_t)(base - path);

    if (directory < strlen(CAIRN_PYTHON_CACHE) ||
        !cairn_starts_with(base - strlen(CAIRN_PYTHON_CACHE), CAIRN_PYTHON_CACHE)) {
        return path;
    }
    (void)cairn_path_format(source, NULL, "%.*s/%.*s.py", (int)(directory - strlen(CAIRN_PYTHON_CACHE)), path,
                            (int)strcspn(base, "."), base);
    return source;
}

static bool is_in_mpi_session(const char *path)
{
    for (const char *at = path; at != NULL; at = strchr(at + 1, '/')) {
        if (jn_is_session(at + 1, strcspn(at + 1, "/"))) {
            return true;
        }
    }
    return false;
}

/* cairn_input_locate for the user's files. Most of the system's cost no call. */
static bool locate(const cairn_inputs *inputs, const char *path, char paths[2][CAIRN_PATH_BYTES],
                   cairn_input_note *note)
{
    const char *const workdir = inputs->notes.workdir;
    const char *const real = paths[1];

    if (cairn_place_is_system(workdir, path)) {
        return false;
    }
    if (!inputs->notes_packages && cairn_place_is_package(path) && !cairn_path_is_within(path, workdir)) {
        return false;
    }
    if (!cairn_input_locate(&inputs->notes, path, paths, note)) {
        return false;
    }
    if (cairn_path_is_within(real, inputs->tools) || is_in_mpi_session(real)) {
        return false;
    }
    return !cairn_place_is_system(workdir, real) && !cairn_place_is_of_tool(workdir, real);
}

static dev_t device_of(const char *path)
{
    struct stat about;

    return stat(path, &about) == 0 ? about.st_dev : 0;
}

/* Whether the file may end with the batch job. A temporary directory that holds the working directory is
 * no such place. */
static bool is_temporary(const cairn_inputs *inputs, const char *path)
{
    const char *const places[] = {"/tmp", "/var/tmp", "/dev/shm", getenv("TMPDIR")};

    for (size_t i = 0; i < CAIRN_COUNT_OF(places) && places[i] != NULL; i++) {
        if (cairn_path_is_within(path, places[i]) && !cairn_path_is_within(inputs->notes.workdir, places[i])) {
            return true;
        }
    }
    return false;
}

/* A file outside the working directory may also be one that other hosts lack. */
static void set_place(const cairn_inputs *inputs, const char *path, cairn_input_note *note)
{
    if (is_temporary(inputs, path)) {
        note->kind = CAIRN_NOTED_TEMPORARY;
    }
    if (device_of(path) != inputs->dir_device && cairn_fs_kind_of(cairn_fs_type_at(path)) == CAIRN_FS_LOCAL) {
        char journal[CAIRN_PATH_BYTES];

        (void)cairn_rundir_of_run(journal, inputs->notes.dir, inputs->notes.run, RUNDIR_JOURNAL, NULL);
        (void)cairn_disk_note(journal, path); /* without it the file is compared only under this name */
        note->origin.host = cairn_disk_host(NULL) | 1U;
    }
}

/* A file that is read again is not digested again. Returns false if it cannot be read. */
static bool describe(cairn_inputs *inputs, const char *path, cairn_input_note *note)
{
    const cairn_present_file file = cairn_file_look_at(path);

    (void)pthread_mutex_lock(&inputs->lock);
    uint32_t place = value_of(&inputs->measured, note->name);
    const bool is_known = place > 0 && cairn_facts_are_untouched(&inputs->facts[place - 1], &file.now);

    note->facts = is_known ? inputs->facts[place - 1] : file.now;
    (void)pthread_mutex_unlock(&inputs->lock);
    if (is_known || !cairn_input_describe(&inputs->notes, path, note)) {
        return is_known;
    }
    (void)pthread_mutex_lock(&inputs->lock);
    if (place == 0 && CAIRN_RESERVE(inputs->facts, inputs->fact_capacity, inputs->fact_count + 1)) {
        place = (uint32_t)++inputs->fact_count;
        set_value(&inputs->measured, note->name, place);
    }
    if (place > 0) {
        inputs->facts[place - 1] = note->facts;
    }
    (void)pthread_mutex_unlock(&inputs->lock);
    return true;
}

static void keep(cairn_inputs *inputs, const char *path, const cairn_input_note *note)
{
    (void)pthread_mutex_lock(&inputs->lock);
    const bool is_own = is_written(inputs, note->target);
    (void)pthread_mutex_unlock(&inputs->lock);
    cairn_kept_add(&inputs->notes, note, path, is_own);
}

/* A link may be the job's own, so its target gets a row too. One outside the working directory does
 * only if this rank, its script or an earlier launch may have made the link. The caller holds `lock`. */
static void add_read(cairn_inputs *inputs, cairn_input_note note)
{
    const bool may_be_own =
        note.name[0] != '/' && (is_written(inputs, note.name) || inputs->reader.step != 0 || inputs->is_repeated);

    cairn_input_notes_add(&inputs->notes, &note);
    if (note.name[0] != '/' && note.facts.size <= DECK_BYTES) {
        insert(&inputs->decks, note.target);
    }
    if ((note.target[0] != '/' || may_be_own) && strcmp(note.target, note.name) != 0) {
        note.name = note.target;
        cairn_input_notes_add(&inputs->notes, &note);
    }
}

/* The caller holds `lock`. A lack of memory fails the next flush. */
static void enqueue(cairn_inputs *inputs, const char *path, uint64_t time, report why)
{
    const uint32_t earlier = value_of(&inputs->seen, path);

    if ((earlier & why) != 0 && why != REPORT_LARGE) {
        return;
    }
    char *const copy = CAIRN_RESERVE(inputs->queue, inputs->capacity, inputs->count + 1) ? strdup(path) : NULL;

    if (copy == NULL) {
        inputs->notes.lines.failed = true;
        return;
    }
    set_value(&inputs->seen, path, earlier | why | (why != REPORT_FOLLOWED ? REPORT_SEEN : 0));
    inputs->queue[inputs->count++] = (opened_file){copy, time, inputs->reader.attempt, why};
}

/* ---------------------------------------------------------------- repeated reads */

static bool is_borrowed(const cairn_inputs *inputs, const cairn_pending_read *read)
{
    return cairn_repeats_rank_of(&read->row) != inputs->rank;
}

/* The read that an open of this file would repeat, or NULL. The caller holds `lock`. */
static cairn_pending_read *find_pending(const cairn_inputs *inputs, const char *name, const char *target)
{
    cairn_pending_read *const read = cairn_pending_next(&inputs->pending, name);

    return read != NULL ? read : cairn_pending_next(&inputs->pending, target);
}

static bool is_unchanged(const cairn_inputs *inputs, const cairn_pending_read *read)
{
    char buffer[CAIRN_PATH_BYTES];
    cairn_present_file file = cairn_file_look_at(cairn_input_path_of(&inputs->notes, read->row.name, buffer));

    return cairn_file_compare(&read->row.facts, &file) == CAIRN_FILE_SAME;
}

/* The file of a pending read differs. Returns true if that does no harm, and otherwise fails the next
 * cairn_inputs_check. The program may have seen the new file by a lookup, so it must roll back again to
 * get the copy. Rank 0 decides that, and may not see a file on this host's own disk. */
static bool confirm(cairn_inputs *inputs, const cairn_pending_read *read)
{
    cairn_error cause;
    const bool is_harmless = cairn_repeats_confirm(&inputs->notes, &read->row, &cause) == CAIRN_OK;
    const bool can_give = !is_harmless && inputs->may_give && (read->row.origin.host == 0 || inputs->rank == 0) &&
                          cairn_repeats_can_give(&inputs->notes, &read->row);

    (void)pthread_mutex_lock(&inputs->lock);
    if (is_harmless) {
        cairn_pending_drop(&inputs->pending, read->row.name);
    } else if (!inputs->has_misread) {
        (void)cairn_fail(&inputs->misread, can_give ? CAIRN_E_ROLLBACK : CAIRN_E_CORRUPT,
                         "%s, and the work that has read it is being repeated. %s", cause.text,
                         can_give ? "The job rolls back again, to read the earlier contents" : CAIRN_REPEATS_ADVICE);
        inputs->has_misread = true;
    }
    (void)pthread_mutex_unlock(&inputs->lock);
    return is_harmless;
}

/* Writes the row of a counted read. One that repeats a pending read of this rank gets its time. The
 * caller holds `lock`. */
static void add_counted(cairn_inputs *inputs, cairn_input_note note, cairn_pending_read *repeated)
{
    const uint64_t now = cairn_wall_ns();

    inputs->reader.time_ns = now > inputs->reader.time_ns ? now : inputs->reader.time_ns + 1;
    note.origin.writer = inputs->reader.writer;
    note.origin.step = inputs->reader.step;
    note.origin.attempt = inputs->reader.attempt;
    note.origin.time_ns = inputs->reader.time_ns;
    if (repeated != NULL && is_borrowed(inputs, repeated)) {
        note.origin.way |= CAIRN_WAY_BORROWED;
    } else if (repeated != NULL) {
        note.origin.time_ns = repeated->row.origin.time_ns;
        note.origin.way = (repeated->row.origin.way & CAIRN_WAY_COUNTED) != 0 ? note.origin.way : 0;
    }
    if (repeated != NULL) {
        cairn_pending_make(&inputs->pending, repeated);
    }
    if (note.kind == CAIRN_NOTED_TEMPORARY && repeated == NULL) {
        (void)jn_table_set(&inputs->staged, 1, note.facts.size, 1);
        insert(&inputs->staged, cairn_path_base(note.name));
    }
    insert(&inputs->counted, note.name);
    insert(&inputs->counted, note.target);
    add_read(inputs, note);
    (void)cairn_input_notes_flush(&inputs->notes, NULL); /* the next snapshot reports a failure */
    inputs->sync_due = inputs->sync_due > 0 ? inputs->sync_due : cairn_monotonic() + SYNC_SECONDS;
}

/* The program gets the old bytes of this read. */
static void repeat_with_copy(cairn_inputs *inputs, cairn_pending_read *read)
{
    (void)pthread_mutex_lock(&inputs->lock);
    add_counted(inputs, read->row, read);
    (void)pthread_mutex_unlock(&inputs->lock);
}

/* Python must compile the old source, since its cache may be that of the new one. */
cairn_kept_answer cairn_inputs_find_kept(cairn_inputs *inputs, const char *path, const char *real, bool opens,
                                         char copy[static CAIRN_PATH_BYTES])
{
    char sources[2][CAIRN_PATH_BYTES];
    char names[2][CAIRN_PATH_BYTES];
    const char *const source = opens ? source_of(path, sources[0]) : path;
    const char *const target =
        cairn_input_name_of(&inputs->notes, opens ? source_of(real, sources[1]) : real, names[1]);
    const char *const given = cairn_input_name_given(&inputs->notes, source, names[0]);
    const char *const name = given != NULL ? given : target;

    (void)pthread_mutex_lock(&inputs->lock);
    cairn_pending_read *const next = find_pending(inputs, name, target);
    cairn_pending_read *read = next;

    if (next == NULL && !opens) {
        read = cairn_pending_last(&inputs->pending, name);
        read = read != NULL ? read : cairn_pending_last(&inputs->pending, target);
    }
    const bool is_given = read != NULL && read->is_given && !is_fresh(inputs, read->row.target);
    (void)pthread_mutex_unlock(&inputs->lock);

    if (!is_given || is_unchanged(inputs, read)) {
        return CAIRN_KEPT_NONE;
    }
    if (source != path) {
        return CAIRN_KEPT_ABSENT;
    }
    (void)cairn_kept_path(&inputs->notes, &read->row, copy);
    if (opens) {
        repeat_with_copy(inputs, read);
    }
    return next != NULL ? CAIRN_KEPT_NEXT : CAIRN_KEPT_LAST;
}

/* ---------------------------------------------------------------- listings */

/* The path of a directory ends with a slash. The devices of another host have other names. */
static bool is_of_user(const cairn_inputs *inputs, const char *path)
{
    const char *const workdir = inputs->notes.workdir;

    if (cairn_input_is_of_kernel(path) || (cairn_starts_with(path, "/dev/") && !cairn_starts_with(path, "/dev/shm/"))) {
        return false;
    }
    if (cairn_place_is_system(workdir, path) || cairn_place_is_package(path) || cairn_place_is_of_tool(workdir, path)) {
        return false;
    }
    return !cairn_input_is_in_dir(&inputs->notes, path) && !cairn_path_is_within(path, inputs->tools) &&
           !is_in_mpi_session(path);
}

/* Leaves out Cairn's entries, and those that this rank has changed. */
static void list_present(cairn_inputs *inputs, const char *directory, const char *name, cairn_strings *entries)
{
    char buffer[CAIRN_PATH_BYTES];
    cairn_names all = {0};

    entries->has_failed = cairn_dir_list(directory, NULL, &all, NULL) != CAIRN_OK;
    (void)pthread_mutex_lock(&inputs->lock);
    for (size_t i = 0; i < all.count; i++) {
        if (!is_written(inputs, cairn_listing_name_in(name, all.names[i], buffer)) &&
            !cairn_input_is_in_dir(&inputs->notes, cairn_path_join(buffer, directory, all.names[i]))) {
            cairn_strings_add(entries, "%s", all.names[i]);
        }
    }
    (void)pthread_mutex_unlock(&inputs->lock);
    cairn_names_free(&all);
}

/* Python lists a directory once more if its time has changed, and so uses up a pending listing. So a
 * further one is new work only after the read that had followed the last. The caller holds `lock`. */
static const cairn_pending_read *find_relisted(cairn_inputs *inputs, const char *name)
{
    const cairn_pending_read *const last = cairn_pending_last(&inputs->pending, name);
    const uint32_t count = value_of(&inputs->relists, name);

    if (last == NULL || count >= RELISTS_MAX || !cairn_pending_awaits_sequel(&inputs->pending, last)) {
        return NULL;
    }
    set_value(&inputs->relists, name, count + 1);
    return last;
}

/* Of a directory that is polled, only the first listings count, and those that find it changed. The
 * caller holds `lock`. */
static bool may_count_listing(cairn_inputs *inputs, const char *name, const struct stat *about)
{
    const uint32_t count = value_of(&inputs->counts, name);
    const uint32_t time = (uint32_t)cairn_digest_of(&about->st_ctim, sizeof about->st_ctim).low | 1U;

    if (inputs->count_of_listings >= COUNTED_MAX || is_written(inputs, name) ||
        (count >= CAIRN_READS_COUNTED && time == value_of(&inputs->listed, name))) {
        return false;
    }
    set_value(&inputs->counts, name, count + 1);
    set_value(&inputs->listed, name, time);
    inputs->count_of_listings++;
    return true;
}

/* If the earlier names cannot be given, the rollback has looked for new inputs in the directory. */
static void count_listing(cairn_inputs *inputs, const char *directory, const char *name, cairn_listing_edit *edit)
{
    cairn_input_note note = {
        .kind = CAIRN_NOTED_LISTING, .name = name, .target = name, .origin.way = CAIRN_WAY_COUNTED};
    cairn_strings present = {0};
    struct stat about;

    if (stat(directory, &about) != 0) {
        return;
    }
    (void)pthread_mutex_lock(&inputs->lock);
    cairn_pending_read *const repeated = cairn_pending_next(&inputs->pending, name);
    const cairn_pending_read *const first = repeated != NULL ? repeated : find_relisted(inputs, name);
    const bool is_counted = may_count_listing(inputs, name, &about) || first != NULL;
    (void)pthread_mutex_unlock(&inputs->lock);

    if (!is_counted) {
        return;
    }
    const cairn_relisting relisting = {.notes = &inputs->notes,
                                       .step = inputs->reader.step,
                                       .directory = directory,
                                       .first = first != NULL ? &first->row : NULL,
                                       .present = &present,
                                       .makers = &inputs->makers};

    list_present(inputs, directory, name, &present);
    if (first != NULL && inputs->may_give && cairn_relisting_edit(&relisting, edit)) {
        note = first->row;
    } else {
        cairn_listing_keep(&inputs->notes, &note, &present);
    }
    cairn_strings_free(&present);
    (void)pthread_mutex_lock(&inputs->lock);
    add_counted(inputs, note, repeated);
    rouse(inputs);
    (void)pthread_mutex_unlock(&inputs->lock);
}

static bool has_text(const cairn_strings *texts, const char *text)
{
    for (size_t i = 0; i < texts->count; i++) {
        if (strcmp(texts->items[i], text) == 0) {
            return true;
        }
    }
    return false;
}

/* A file that is gone is listed while its copy is yet to be read, even if the job has made it. The
 * caller holds `lock`. */
static void add_given(const cairn_inputs *inputs, const char *directory, cairn_strings *added)
{
    char path[CAIRN_PATH_BYTES];
    char buffer[CAIRN_PATH_BYTES];
    struct stat about;

    for (size_t i = 0; i < inputs->pending.count; i++) {
        const cairn_pending_read *const read = &inputs->pending.items[i];
        const char *const name = read->row.name;
        const char *const entry = cairn_path_base(name);

        if (read->is_given && read == cairn_pending_next(&inputs->pending, name) &&
            strcmp(name, cairn_input_name_of(&inputs->notes, cairn_path_join(path, directory, entry), buffer)) == 0 &&
            lstat(path, &about) != 0 && !has_text(added, entry)) {
            cairn_strings_add(added, "%s", entry);
        }
    }
}

bool cairn_inputs_note_listing(cairn_inputs *inputs, const char *directory, cairn_listing_edit *edit)
{
    char path[CAIRN_PATH_BYTES];
    char name[CAIRN_PATH_BYTES];

    if (cairn_path_format(path, NULL, "%s/", directory[1] != '\0' ? directory : "") == CAIRN_OK &&
        is_of_user(inputs, path)) {
        count_listing(inputs, directory, cairn_listing_name(&inputs->notes, path, name), edit);
    }
    (void)pthread_mutex_lock(&inputs->lock);
    if (inputs->pending.has_given) {
        add_given(inputs, directory, &edit->added);
    }
    const bool wants_more =
        inputs->count_of_listings < COUNTED_MAX || inputs->pending.listings_left > 0 || inputs->pending.has_given;
    (void)pthread_mutex_unlock(&inputs->lock);
    return wants_more;
}

/* ---------------------------------------------------------------- reads that the journal sees */

/* The open is going to fail. Returns whether it may. */
static bool miss(cairn_inputs *inputs, const char *path)
{
    char buffer[CAIRN_PATH_BYTES];
    const char *const name = inputs->pending.count > 0 ? cairn_input_name_given(&inputs->notes, path, buffer) : NULL;

    (void)pthread_mutex_lock(&inputs->lock);
    const cairn_pending_read *const read = name != NULL ? cairn_pending_next(&inputs->pending, name) : NULL;
    (void)pthread_mutex_unlock(&inputs->lock);
    return read == NULL || confirm(inputs, read);
}

static void leave_to_thread(cairn_inputs *inputs, const char *path, report why)
{
    (void)pthread_mutex_lock(&inputs->lock);
    enqueue(inputs, path, cairn_wall_ns(), why);
    rouse(inputs);
    (void)pthread_mutex_unlock(&inputs->lock);
}

/* The caller holds `lock`. */
static bool may_count(cairn_inputs *inputs, const char *name)
{
    const uint32_t count = value_of(&inputs->counts, name);

    if (count >= CAIRN_READS_COUNTED || inputs->count_of_all >= COUNTED_MAX) {
        return false;
    }
    set_value(&inputs->counts, name, count + 1);
    inputs->count_of_all++;
    return true;
}

/* Returns what the thread has left to do. */
static report count_read(cairn_inputs *inputs, const char *path, cairn_input_note note, cairn_pending_read *repeated)
{
    struct stat about;

    if (stat(path, &about) != 0 || !S_ISREG(about.st_mode)) {
        return REPORT_SEEN;
    }
    const bool is_small = (uint64_t)about.st_size <= CAIRN_KEPT_SMALL_BYTES;

    note.origin.mode = about.st_mode & ALLPERMS;
    note.facts = cairn_facts_of(&about);
    if (is_small && !describe(inputs, path, &note)) {
        return REPORT_SEEN;
    }
    keep(inputs, path, &note);
    if (note.name[0] == '/') {
        set_place(inputs, path, &note);
    }
    (void)pthread_mutex_lock(&inputs->lock);
    add_counted(inputs, note, repeated);
    (void)pthread_mutex_unlock(&inputs->lock);
    return is_small ? REPORT_SEEN : REPORT_LARGE;
}

static cairn_read_answer note_read(cairn_inputs *inputs, const char *path, uint64_t way)
{
    const bool executes = way == CAIRN_WAY_EXECUTED;
    char source[CAIRN_PATH_BYTES];
    char paths[2][CAIRN_PATH_BYTES];
    cairn_input_note note = {.kind = CAIRN_NOTED_READ, .origin.way = CAIRN_WAY_COUNTED | way};

    if (cairn_place_is_system(inputs->notes.workdir, path)) {
        return CAIRN_READ_GOES_ON;
    }
    if (access(path, R_OK) != 0) {
        return miss(inputs, path) ? CAIRN_READ_GOES_ON : CAIRN_READ_HALTS;
    }
    if (cairn_place_is_package(path) || !locate(inputs, source_of(path, source), paths, &note)) {
        leave_to_thread(inputs, path, REPORT_UNCOUNTED);
        return CAIRN_READ_GOES_ON;
    }
    (void)pthread_mutex_lock(&inputs->lock);
    const bool rolls_back = is_fresh(inputs, note.target);
    cairn_pending_read *read = rolls_back ? NULL : find_pending(inputs, note.name, note.target);
    const bool is_counted = !rolls_back && (may_count(inputs, note.name) || read != NULL);
    const bool has_enough = inputs->count_of_all >= COUNTED_MAX;
    (void)pthread_mutex_unlock(&inputs->lock);

    if (read != NULL && !is_unchanged(inputs, read)) {
        if (executes && read->is_given && cairn_kept_starts_alike(&inputs->notes, &read->row, paths[1])) {
            repeat_with_copy(inputs, read);
            return CAIRN_READ_GOES_ON;
        }
        if (!confirm(inputs, read)) {
            return CAIRN_READ_HALTS;
        }
        read = NULL;
    }
    leave_to_thread(inputs, path, is_counted ? count_read(inputs, paths[1], note, read) : REPORT_UNCOUNTED);
    return has_enough ? CAIRN_READ_IS_ENOUGH : CAIRN_READ_GOES_ON;
}

cairn_read_answer cairn_inputs_note_read(cairn_inputs *inputs, const char *path, bool executes)
{
    return note_read(inputs, path, executes ? CAIRN_WAY_EXECUTED : 0U);
}

/* The next cairn_inputs_check ends a program that must halt. */
void cairn_inputs_note_link(cairn_inputs *inputs, const char *path)
{
    (void)note_read(inputs, path, CAIRN_WAY_UNOPENED);
}

/* ---------------------------------------------------------------- reads that the thread notes */

static uint64_t key_of(const char *name)
{
    return cairn_digest_of(name, strlen(name)).low;
}

/* Each step of a script would read and note the same thousands of files again. */
static bool is_noted_package(cairn_inputs *inputs, const cairn_input_note *note, const char *path)
{
    if (!inputs->has_packages) {
        cairn_input_list list = {0};

        (void)cairn_input_list_add_file(&list, inputs->notes.path, NULL);
        for (size_t i = 0; i < list.count; i++) {
            if (list.items[i].kind == CAIRN_NOTED_READ && list.items[i].facts.changed_ns != 0) {
                (void)jn_table_set(&inputs->packages, key_of(list.items[i].name), list.items[i].facts.changed_ns, 1);
            }
        }
        cairn_input_list_free(&list);
        inputs->has_packages = true;
    }
    return jn_table_get(&inputs->packages, key_of(note->name), cairn_file_look_at(path).now.changed_ns) != 0;
}

/* One row stands for all the packages that a rank reads again between two cuts. */
static void note_packages(cairn_inputs *inputs, uint64_t attempt)
{
    const cairn_input_note note = {
        .kind = CAIRN_NOTED_PACKAGES,
        .name = CAIRN_NO_NAME,
        .origin = {.writer = inputs->reader.writer, .step = inputs->reader.step, .attempt = attempt}};

    if (inputs->packages_noted != attempt + 1) {
        inputs->packages_noted = attempt + 1;
        (void)pthread_mutex_lock(&inputs->lock);
        cairn_input_notes_add(&inputs->notes, &note);
        (void)pthread_mutex_unlock(&inputs->lock);
    }
}

/* Its digest completes the row of the counted read (notes.c), if the file is still the same. */
static void measure_large(cairn_inputs *inputs, const char *path, cairn_input_note note)
{
    struct stat about;

    (void)pthread_mutex_lock(&inputs->lock);
    const uint32_t place = value_of(&inputs->measured, note.name);
    const cairn_file_facts earlier = place > 0 ? inputs->facts[place - 1] : (cairn_file_facts){0};
    (void)pthread_mutex_unlock(&inputs->lock);

    if (stat(path, &about) != 0 || !describe(inputs, path, &note) || note.kind != CAIRN_NOTED_READ ||
        cairn_facts_are_untouched(&earlier, &note.facts)) {
        return;
    }
    note.origin.mode = about.st_mode & ALLPERMS;
    keep(inputs, path, &note);
    if (note.name[0] == '/') {
        set_place(inputs, path, &note);
    }
    (void)pthread_mutex_lock(&inputs->lock);
    add_read(inputs, note);
    (void)pthread_mutex_unlock(&inputs->lock);
}

static cairn_note_origin origin_of(const cairn_inputs *inputs, const opened_file *file)
{
    return (cairn_note_origin){.writer = inputs->reader.writer,
                               .step = inputs->reader.step,
                               .attempt = file->attempt,
                               .time_ns = cairn_wall_ns()};
}

/* A time in the future only shows that a file server has another clock. */
static bool is_overtaken(const opened_file *file, const cairn_file_facts *facts)
{
    return file->time != 0 && facts->modified_ns > file->time && facts->modified_ns <= cairn_wall_ns();
}

/* A row that is not counted stands for all reads of the file until the next cut. `repeated` may be NULL. */
static void note_uncounted(cairn_inputs *inputs, const char *path, cairn_input_note note, opened_file file,
                           const cairn_pending_read *repeated)
{
    if (!describe(inputs, path, &note)) {
        return;
    }
    if (is_overtaken(&file, &note.facts)) {
        note.kind = CAIRN_NOTED_OVERTAKEN;
    }
    /* Of an overtaken one, the program has got the earlier bytes. A row after a misread would make the
     * old file count as changed too. */
    if (repeated != NULL && note.kind != CAIRN_NOTED_OVERTAKEN && !is_unchanged(inputs, repeated) &&
        !confirm(inputs, repeated)) {
        return;
    }
    note.origin = origin_of(inputs, &file);
    if (note.name[0] == '/') {
        set_place(inputs, path, &note);
    }
    (void)pthread_mutex_lock(&inputs->lock);
    cairn_pending_drop(&inputs->pending, note.name);
    add_read(inputs, note);
    (void)pthread_mutex_unlock(&inputs->lock);
}

/* The real path that a file has had, as far as its directories still tell. */
static const char *find_former_path(const char *path, char former[static CAIRN_PATH_BYTES])
{
    char above[CAIRN_PATH_BYTES];

    (void)cairn_path_format(above, NULL, "%s", path);
    for (char *slash = strrchr(above, '/'); slash != NULL && slash != above; slash = strrchr(above, '/')) {
        *slash = '\0';
        if (realpath(above, former) != NULL) {
            return cairn_path_join(former, former, path + strlen(above) + 1);
        }
    }
    return path;
}

/* The file was removed between its open and this look. Outside the working directory, files of other
 * programs come and go all the time. */
static void note_vanished(cairn_inputs *inputs, opened_file file)
{
    char former[CAIRN_PATH_BYTES];
    char buffer[CAIRN_PATH_BYTES];
    const char *const path = find_former_path(file.path, former);
    const char *const name = cairn_input_name_given(&inputs->notes, path, buffer);

    if (name == NULL || name[0] == '/' || !is_of_user(inputs, path) ||
        cairn_place_is_cache(inputs->notes.workdir, path)) {
        return;
    }
    (void)pthread_mutex_lock(&inputs->lock);
    if (!is_written(inputs, name) && !inputs->has_misread) {
        cairn_input_notes_add(
            &inputs->notes,
            &(cairn_input_note){.kind = CAIRN_NOTED_OVERTAKEN, .name = name, .origin = origin_of(inputs, &file)});
    }
    (void)pthread_mutex_unlock(&inputs->lock);
}

/* The other links say where things are on this host or in this allocation: those of the administrator,
 * those on the way to the working directory, and those to a temporary place. */
static bool is_users_link(const cairn_inputs *inputs, const char *link)
{
    const char *const workdir = inputs->notes.workdir;
    char real[CAIRN_PATH_BYTES];
    struct stat about;

    if (!is_of_user(inputs, link) || is_temporary(inputs, link) || lstat(link, &about) != 0) {
        return false;
    }
    if (about.st_uid == 0 && geteuid() != 0 && !cairn_path_is_within(link, workdir)) {
        return false;
    }
    return realpath(link, real) == NULL || !(cairn_path_is_within(workdir, real) || is_temporary(inputs, real));
}

typedef struct resolution {
    cairn_inputs *inputs;
    opened_file file;
} resolution;

static void note_followed(void *context, const char *link)
{
    const resolution *const r = context;
    cairn_inputs *const inputs = r->inputs;
    char name[CAIRN_PATH_BYTES];
    char target[CAIRN_PATH_BYTES];
    char parent[CAIRN_PATH_BYTES];
    cairn_input_note note = {.kind = CAIRN_NOTED_FOLLOWED,
                             .name = name,
                             .target = cairn_input_name_of(&inputs->notes, link, target),
                             .origin = origin_of(inputs, &r->file)};

    if (!is_users_link(inputs, link) || cairn_facts_measure_link(link, &note.facts) != 0 ||
        cairn_path_format(name, NULL, "%s@", note.target) != CAIRN_OK) {
        return;
    }
    (void)pthread_mutex_lock(&inputs->lock);
    const bool is_own = is_written(inputs, note.target);
    const cairn_pending_read *const repeated = cairn_pending_next(&inputs->pending, name);
    (void)pthread_mutex_unlock(&inputs->lock);

    if (is_own) {
        return;
    }
    if (is_overtaken(&r->file, &note.facts)) { /* its earlier text is unknown, unless it was read before */
        note.facts = repeated != NULL ? repeated->row.facts : (cairn_file_facts){0};
    }
    if (repeated != NULL && !cairn_digest_equal(repeated->row.facts.digest, note.facts.digest) &&
        !confirm(inputs, repeated)) {
        return;
    }
    note.origin.way = CAIRN_WAY_UNOPENED;
    if (name[0] == '/') {
        set_place(inputs, cairn_path_parent(parent, link), &note);
    }
    (void)pthread_mutex_lock(&inputs->lock);
    cairn_pending_drop(&inputs->pending, name);
    cairn_input_notes_add(&inputs->notes, &note);
    (void)pthread_mutex_unlock(&inputs->lock);
}

static void examine_links(cairn_inputs *inputs, opened_file file)
{
    if (inputs->followed_attempt != file.attempt) {
        inputs->followed_attempt = file.attempt;
        clear(&inputs->followed);
    }
    cairn_followed_each(&inputs->followed, file.path, note_followed, &(resolution){inputs, file});
}

static void examine(cairn_inputs *inputs, opened_file file)
{
    char source[CAIRN_PATH_BYTES];
    char paths[2][CAIRN_PATH_BYTES];
    cairn_input_note note = {.kind = CAIRN_NOTED_READ};

    if (!locate(inputs, source_of(file.path, source), paths, &note)) {
        if (file.why == REPORT_UNCOUNTED && access(file.path, F_OK) != 0 && errno == ENOENT &&
            miss(inputs, file.path)) {
            note_vanished(inputs, file);
        }
        return;
    }
    (void)pthread_mutex_lock(&inputs->lock);
    const bool is_own = is_written(inputs, note.target);
    const bool is_counted = file.why == REPORT_SEEN && (value_of(&inputs->counted, note.name) != 0 ||
                                                        value_of(&inputs->counted, note.target) != 0);
    const bool is_measured = value_of(&inputs->measured, note.name) != 0;
    const cairn_pending_read *const repeated = find_pending(inputs, note.name, note.target);

    /* The job has changed it before this thread came to it. A snapshot notes how it is left. */
    if (contains(&inputs->rewritten, note.target, strlen(note.target))) {
        cairn_input_notes_add(&inputs->notes, &(cairn_input_note){.kind = CAIRN_NOTED_OVERTAKEN, .name = note.target});
    }
    (void)pthread_mutex_unlock(&inputs->lock);

    if ((is_own && file.why != REPORT_LARGE) || is_counted) {
        return;
    }
    if (file.why == REPORT_LARGE) {
        measure_large(inputs, paths[1], note);
    } else if (repeated == NULL && cairn_place_is_package(note.target) &&
               (is_measured || is_noted_package(inputs, &note, paths[1]))) {
        note_packages(inputs, file.attempt);
    } else {
        note_uncounted(inputs, paths[1], note, file, repeated);
    }
}

bool cairn_inputs_is_deck(cairn_inputs *inputs, const char *path)
{
    char buffer[CAIRN_PATH_BYTES];
    const char *const name = cairn_input_name_of(&inputs->notes, path, buffer);

    (void)pthread_mutex_lock(&inputs->lock);
    const bool is_deck = contains(&inputs->decks, name, strlen(name)) && !is_written(inputs, name);
    (void)pthread_mutex_unlock(&inputs->lock);
    return is_deck;
}

/* Empties the agents' slots into the queue. The caller holds `lock`, and keeps `reads` from changing. */
static void collect(cairn_inputs *inputs)
{
    static const report reports[] = {[CAIRN_READ_FULL] = REPORT_SEEN,
                                     [CAIRN_READ_PASSED] = REPORT_UNCOUNTED,
                                     [CAIRN_READ_FOLLOWED] = REPORT_FOLLOWED};
    cairn_reads *const reads = inputs->reads;

    rouse(inputs); /* no agent would, after the next two lines */
    inputs->bell = reads->bell;
    reads->next = 0; /* so that the same few pages are used */
    for (uint32_t i = 0; i < CAIRN_COUNT_OF(reads->states); i++) {
        const uint8_t state = reads->states[i];

        if (state >= CAIRN_READ_FULL && state < CAIRN_COUNT_OF(reports)) {
            const cairn_read_slot slot = cairn_read_slot_at(reads, i);

            if (strnlen(slot.path, slot.bytes) < slot.bytes) {
                enqueue(inputs, slot.path, *slot.time, reports[state]);
            }
            reads->states[i] = CAIRN_READ_FREE;
        }
    }
}

/* Examines the files that have been reported by now, and writes the notes. The thread `yields` to
 * a snapshot. The caller holds `examining`. */
static cairn_status catch_up(cairn_inputs *inputs, bool yields, cairn_error *error)
{
    (void)pthread_mutex_lock(&inputs->lock);
    if (inputs->reads != NULL) {
        collect(inputs);
    }
    for (const size_t end = inputs->count; inputs->first < end && !(yields && inputs->waiters > 0);) {
        const opened_file file = inputs->queue[inputs->first++];

        (void)pthread_mutex_unlock(&inputs->lock);
        if (file.why == REPORT_FOLLOWED) {
            examine_links(inputs, file);
        } else {
            cairn_journal_announce_read(inputs->journal, file.path);
            examine(inputs, file);
        }
        free(file.path);
        (void)pthread_mutex_lock(&inputs->lock);
        if (inputs->reads != NULL && inputs->reads->bell != inputs->bell) {
            collect(inputs);
        }
    }
    if (inputs->first == inputs->count) {
        inputs->first = inputs->count = 0;
    }
    const cairn_status status = cairn_input_notes_flush(&inputs->notes, error);
    (void)pthread_mutex_unlock(&inputs->lock);
    return status;
}

/* After a whole pause without an open, the next one is made to ring the bell. Returns the next pause. */
static double look(cairn_inputs *inputs)
{
    cairn_reads *const reads = inputs->reads;

    (void)pthread_mutex_lock(&inputs->examining);
    (void)pthread_mutex_lock(&inputs->lock);
    const bool was_quiet = reads->next == (inputs->dozes ? RINGING_SLOT : 0);

    inputs->dozes = false;
    (void)pthread_mutex_unlock(&inputs->lock);
    (void)catch_up(inputs, true, NULL);
    (void)pthread_mutex_lock(&inputs->lock);
    const bool dozes =
        was_quiet && inputs->count == 0 && atomic_compare_exchange_strong(&reads->next, &(uint32_t){0}, RINGING_SLOT);

    const bool must_sync = inputs->sync_due > 0 && cairn_monotonic() > inputs->sync_due;

    inputs->dozes = dozes;
    inputs->sync_due = must_sync ? 0 : inputs->sync_due;
    (void)pthread_mutex_unlock(&inputs->lock);
    if (must_sync) { /* the next snapshot may be far away, and the host may be lost before it */
        (void)cairn_input_notes_sync(&inputs->notes, NULL);
    }
    (void)pthread_mutex_unlock(&inputs->examining);
    return dozes ? cairn_aligned_pause(DOZE_SECONDS) : PAUSE_SECONDS;
}

static void *follow(void *context)
{
    cairn_inputs *const inputs = context;
    _Atomic uint32_t *const bell = &inputs->reads->bell;
    struct timespec pause = cairn_timespec(PAUSE_SECONDS);

    for (uint32_t seen = 0; !inputs->is_ending;) {
        (void)syscall(SYS_futex, bell, FUTEX_WAIT, seen, &pause, NULL, 0);
        seen = *bell;
        pause = cairn_timespec(look(inputs));
    }
    return NULL;
}

cairn_status cairn_inputs_check(const cairn_inputs *inputs, cairn_error *error)
{
    return inputs->has_misread ? cairn_fail(error, inputs->misread.status, "%s", inputs->misread.text) : CAIRN_OK;
}

/* A temporary input may yet be staged again, and under another name. The caller holds `lock`. */
static bool may_be_staged(const cairn_inputs *inputs, const cairn_pending_read *read, bool has_ended)
{
    return read->row.kind == CAIRN_NOTED_TEMPORARY &&
           (!has_ended || jn_table_get(&inputs->staged, 1, read->row.facts.size) != 0 ||
            value_of(&inputs->staged, cairn_path_base(read->row.name)) != 0);
}

/* Whether the program may pass this read without a call that is compared in time. */
static bool may_be_missed(const cairn_inputs *inputs, const cairn_input_note *read)
{
    char buffer[CAIRN_PATH_BYTES];

    if (read->kind == CAIRN_NOTED_FOLLOWED) {
        return cairn_link_compare(&read->facts, cairn_input_path_of(&inputs->notes, read->target, buffer)) !=
               CAIRN_FILE_SAME;
    }
    return read->kind != CAIRN_NOTED_LISTING && (read->origin.way & CAIRN_WAY_COUNTED) != 0 &&
           access(cairn_input_path_of(&inputs->notes, read->name, buffer), F_OK) != 0;
}

cairn_status cairn_inputs_review_pending(cairn_inputs *inputs, bool has_ended, cairn_error *error)
{
    for (size_t i = 0; i < inputs->pending.count && !inputs->has_misread; i++) {
        const cairn_pending_read *const read = &inputs->pending.items[i];

        (void)pthread_mutex_lock(&inputs->lock);
        const bool is_awaited = !read->is_given && !is_borrowed(inputs, read) && !read->is_made &&
                                cairn_pending_last(&inputs->pending, read->row.name) == NULL &&
                                !may_be_staged(inputs, read, has_ended);
        (void)pthread_mutex_unlock(&inputs->lock);

        if (is_awaited && may_be_missed(inputs, &read->row)) {
            (void)confirm(inputs, read);
        }
    }
    return cairn_inputs_check(inputs, error);
}

cairn_status cairn_inputs_sync(cairn_inputs *inputs, cairn_error *error)
{
    inputs->waiters++;
    (void)pthread_mutex_lock(&inputs->examining);
    inputs->waiters--;
    const cairn_status status = catch_up(inputs, false, error);
    (void)pthread_mutex_unlock(&inputs->examining);
    if (status != CAIRN_OK) {
        return status;
    }
    if (cairn_inputs_review_pending(inputs, false, error) != CAIRN_OK) {
        return inputs->misread.status;
    }
    return cairn_input_notes_sync(&inputs->notes, error);
}

/* ---------------------------------------------------------------- cuts and rollbacks */

void cairn_inputs_cut(cairn_inputs *inputs, uint64_t attempt)
{
    (void)pthread_mutex_lock(&inputs->lock);
    if (inputs->reads != NULL) {
        collect(inputs);
    }
    clear(&inputs->seen);
    clear(&inputs->counts);
    clear(&inputs->fresh);
    clear(&inputs->fresh_trees);
    inputs->count_of_all = inputs->count_of_listings = 0;
    clear(&inputs->listed);
    inputs->reader.attempt = attempt;
    (void)pthread_mutex_unlock(&inputs->lock);
}

cairn_status cairn_inputs_begin(cairn_inputs *inputs, uint64_t attempt, bool is_repeated, bool is_forced,
                                cairn_error *error)
{
    const cairn_repeat repeat = {.step = inputs->reader.step,
                                 .attempt = attempt,
                                 .is_forced = is_forced,
                                 .may_give = is_repeated && cairn_journal_can_hide()};
    uint32_t random = 0;

    if (cairn_random(&random, sizeof random, error) != CAIRN_OK) {
        return error->status;
    }
    cairn_inputs_cut(inputs, attempt);
    (void)pthread_mutex_lock(&inputs->examining);
    inputs->reader.writer = cairn_repeats_reader(random, inputs->rank);
    inputs->is_repeated = is_repeated;
    inputs->may_give = repeat.may_give;
    inputs->packages_noted = 0;
    inputs->has_misread = false;
    cairn_pending_free(&inputs->pending);
    clear(&inputs->counted);
    clear(&inputs->staged);
    clear(&inputs->relists);
    clear(&inputs->makers);
    clear(&inputs->followed);
    cairn_input_list_free(&inputs->earlier);
    inputs->has_earlier = false;
    (void)pthread_mutex_unlock(&inputs->examining);
    return is_repeated && inputs->rank == 0 ? cairn_repeats_prepare(inputs->notes.dir, repeat, error) : CAIRN_OK;
}

cairn_status cairn_inputs_load_pending(cairn_inputs *inputs, cairn_journal *journal, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    if (inputs->is_repeated) {
        status = cairn_pending_load(&inputs->pending, &inputs->notes, inputs->reader.step, inputs->rank, error);
    }
    cairn_journal_give_inputs(journal, inputs->pending.has_given);
    return status;
}

/* ---------------------------------------------------------------- trees */

cairn_status cairn_inputs_watch(cairn_inputs *inputs, cairn_tree *tree, cairn_journal *journal, cairn_error *error)
{
    cairn_input_list_free(&inputs->earlier);
    inputs->has_earlier = false;
    (void)pthread_mutex_lock(&inputs->examining);
    inputs->journal = journal;
    inputs->reads = cairn_tree_reads(tree);
    inputs->is_ending = false;
    const int failure = cairn_thread_start(&inputs->thread, follow, inputs);

    inputs->reads = failure == 0 ? inputs->reads : NULL;
    (void)pthread_mutex_unlock(&inputs->examining);
    return failure == 0 ? CAIRN_OK : cairn_fail_errno(error, failure, "the notes of input files", "start a thread");
}

void cairn_inputs_unwatch(cairn_inputs *inputs)
{
    if (inputs == NULL || inputs->reads == NULL) {
        return;
    }
    inputs->is_ending = true;
    ring(inputs->reads);
    (void)pthread_join(inputs->thread, NULL);
    (void)pthread_mutex_lock(&inputs->examining);
    (void)catch_up(inputs, false, NULL);
    inputs->reads = NULL;
    (void)pthread_mutex_unlock(&inputs->examining);
}

static const cairn_input_list *read_earlier(cairn_inputs *inputs)
{
    if (!inputs->has_earlier &&
        cairn_input_list_read(inputs->notes.dir, inputs->notes.run, &inputs->earlier, NULL) != CAIRN_OK) {
        cairn_input_list_free(&inputs->earlier);
    }
    inputs->has_earlier = true;
    return &inputs->earlier;
}

bool cairn_inputs_is_intact(cairn_inputs *inputs, const char *path)
{
    char buffer[CAIRN_PATH_BYTES];

    return cairn_input_is_intact(read_earlier(inputs), cairn_input_name_of(&inputs->notes, path, buffer), path);
}

bool cairn_inputs_find_version(cairn_inputs *inputs, const char *path, uint64_t size, uint64_t modified_ns,
                               char copy[static CAIRN_PATH_BYTES])
{
    char buffer[CAIRN_PATH_BYTES];
    const cairn_input_list *const list = read_earlier(inputs);
    const char *const name = cairn_input_name_of(&inputs->notes, path, buffer);

    for (cairn_manifest_rows rows = cairn_manifest_find(list, name); rows.begin != rows.end; rows.begin++) {
        const cairn_input_note *const row = rows.begin;

        if ((row->origin.way & CAIRN_WAY_COUNTED) != 0 && row->facts.size == size &&
            row->facts.modified_ns == modified_ns) {
            (void)cairn_kept_path(&inputs->notes, row, copy);
            return !cairn_manifest_may_have_rewritten(list, row) && cairn_kept_verify(&inputs->notes, row);
        }
    }
    return false;
}

bool cairn_inputs_recall_deck(cairn_inputs *inputs, const char *path)
{
    char buffer[CAIRN_PATH_BYTES];
    const char *const name = cairn_input_name_of(&inputs->notes, path, buffer);

    (void)pthread_mutex_lock(&inputs->lock);
    insert(&inputs->decks, name);
    (void)pthread_mutex_unlock(&inputs->lock);
    return !cairn_manifest_is_written(read_earlier(inputs), name);
}

cairn_status cairn_inputs_open(cairn_inputs **out, const cairn_inputs_options *options, cairn_error *error)
{
    cairn_inputs *const inputs = calloc(1, sizeof *inputs);

    if (inputs == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory for the notes of input files");
    }
    const cairn_status status = cairn_input_notes_open(&inputs->notes, options->dir, NULL, true, error);

    if (status != CAIRN_OK) {
        cairn_input_notes_close(&inputs->notes);
        free(inputs);
        return status;
    }
    inputs->tools = options->tools;
    inputs->notes_packages = options->notes_packages;
    inputs->rank = options->rank;
    inputs->reader.step = options->step;
    inputs->dir_device = device_of(options->dir);
    read_foreign(inputs);
    (void)pthread_mutex_init(&inputs->examining, NULL);
    (void)pthread_mutex_init(&inputs->lock, NULL);
    *out = inputs;
    return CAIRN_OK;
}
