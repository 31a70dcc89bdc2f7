/* Writes the manifest's rows about the files that the program reads (docs/internals/inputs.md). The
 * agents put each opened path into a slot of the control block. A thread here empties the slots
 * every PAUSE_SECONDS, or sooner if they fill. After a pause without an open, it sleeps until the
 * next one wakes it.
 *
 * The thread resolves each new path, and digests the user's files. One that has been removed
 * meanwhile is not noted. Python's packages outside the working directory are left to the first and
 * the last rank, which skip those that their host has noted already.
 *
 * A file is noted again after each cut, so that a rollback knows which reads it repeats
 * (foundation/rundir/input_files/repeats.h). Installed packages are noted only once.
 *
 * A small input that is open for writing too gets no guard in the journal until the rank writes it,
 * so that the user can save it again without making a rollback fail. */
#include "transparent/companion/inputs.h"

#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/base/text.h"
#include "foundation/os/host.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/notify.h"
#include "foundation/os/thread.h"
#include "foundation/os/time.h"
#include "foundation/rundir/disks.h"
#include "foundation/rundir/input_files/changes.h"
#include "foundation/rundir/input_files/manifest.h"
#include "foundation/rundir/input_files/places.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/run_record.h"
#include "transparent/image/reads.h"
#include "transparent/journal/core/sets.h"
#include "transparent/journal/store/disk.h"

#include <inttypes.h>
#include <linux/futex.h>
#include <stdio.h>

#define PAUSE_SECONDS 0.1
#define DOZE_SECONDS  4.0                        /* an agent may be killed before it rings */
#define RINGING_SLOT  (CAIRN_READS_PER_BELL - 1) /* the agent that gets it rings the bell */
#define DECK_BYTES    ((uint64_t)1 << 20)

typedef struct opened_file {
    char *path;
    uint64_t time;
    uint64_t attempt; /* of the last cut before the open */
} opened_file;

struct cairn_inputs {
    const char *tools;
    bool notes_packages;
    uint32_t rank;
    cairn_note_origin reader; /* its attempt is guarded by `lock` */
    bool is_repeated;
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
    cairn_input_list pending; /* the reads that this rank has to repeat */
    jn_table repeated;        /* the names of those that it has */
    jn_table measured;        /* by name, the index in `facts` plus 1 */
    cairn_file_facts *facts;
    size_t fact_count, fact_capacity;
    atomic_uint waiters; /* for `examining`, which the thread leaves to them */

    pthread_mutex_t lock; /* for the rest; the journal waits for it, and so the program */
    cairn_input_notes notes;
    jn_table written, appended, decks; /* names */
    jn_table rewritten;                /* those of `written` that existed before */
    jn_table modes, inodes;            /* the names of such rows */
    jn_table seen;                     /* the paths that have been queued since the last cut */
    uint32_t bell;                     /* its count when the slots were last emptied */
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

/* Without memory a path is only noted more than once. */
static void insert(jn_table *set, const char *text)
{
    const cairn_digest key = cairn_digest_of(text, strlen(text));

    (void)jn_table_set(set, key.high, key.low, 1);
}

static void clear(jn_table *set)
{
    free(set->cells);
    *set = (jn_table){0};
}

/* ---------------------------------------------------------------- writes */

static bool is_written(const cairn_inputs *inputs, const char *name)
{
    for (size_t length = strlen(name); length > 0; length--) {
        if ((name[length] == '\0' || name[length] == '/') && contains(&inputs->written, name, length)) {
            return true;
        }
    }
    return false;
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
void cairn_inputs_note_write(cairn_inputs *inputs, const char *path, bool exists)
{
    char buffer[CAIRN_PATH_BYTES];
    const char *const name = cairn_input_name_of(&inputs->notes, path, buffer);

    (void)pthread_mutex_lock(&inputs->lock);
    if (!is_written(inputs, name) && !cairn_input_is_in_dir(&inputs->notes, path)) {
        insert(&inputs->written, name);
        cairn_input_notes_add(&inputs->notes, &(cairn_input_note){.kind = CAIRN_NOTED_WRITTEN, .name = name});
        if (exists) {
            insert(&inputs->rewritten, name);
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

/* ---------------------------------------------------------------- reads */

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

static uint64_t key_of(const char *name)
{
    return cairn_digest_of(name, strlen(name)).low;
}

/* Each step of a script would read and note the same thousands of files again. */
static bool is_noted_package(cairn_inputs *inputs, const cairn_input_note *note, const char *path)
{
    if (!cairn_place_is_package(path)) {
        return false;
    }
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

static dev_t device_of(const char *path)
{
    struct stat about;

    return stat(path, &about) == 0 ? about.st_dev : 0;
}

/* A file outside the working directory may be one that other hosts lack, or that ends with the
 * batch job. A temporary directory that holds the working directory is no such place. */
static void set_place(const cairn_inputs *inputs, const char *path, cairn_input_note *note)
{
    const char *const places[] = {"/tmp", "/var/tmp", "/dev/shm", getenv("TMPDIR")};

    for (size_t i = 0; i < CAIRN_COUNT_OF(places) && places[i] != NULL; i++) {
        if (cairn_path_is_within(path, places[i]) && !cairn_path_is_within(inputs->notes.workdir, places[i])) {
            note->kind = CAIRN_NOTED_TEMPORARY;
        }
    }
    if (device_of(path) != inputs->dir_device && cairn_fs_kind_of(cairn_fs_type_at(path)) == CAIRN_FS_LOCAL) {
        char journal[CAIRN_PATH_BYTES];

        (void)cairn_rundir_of_run(journal, inputs->notes.dir, inputs->notes.run, RUNDIR_JOURNAL, NULL);
        (void)cairn_disk_note(journal, path); /* without it the file is compared only under this name */
        note->origin.host = cairn_disk_host(NULL) | 1U;
    }
}

/* A file that is read after each cut is digested only once. Returns false if it cannot be read. */
static bool describe(cairn_inputs *inputs, const char *path, cairn_input_note *note)
{
    const cairn_digest key = cairn_digest_of(note->name, strlen(note->name));
    size_t place = jn_table_get(&inputs->measured, key.high, key.low);

    if (place > 0) {
        const cairn_present_file file = cairn_file_look_at(path);

        if (cairn_facts_are_untouched(&inputs->facts[place - 1], &file.now)) {
            note->facts = inputs->facts[place - 1];
            return true;
        }
    }
    if (!cairn_input_describe(&inputs->notes, path, note)) {
        return false;
    }
    if (place == 0 && CAIRN_RESERVE(inputs->facts, inputs->fact_capacity, inputs->fact_count + 1)) {
        place = ++inputs->fact_count;
        (void)jn_table_set(&inputs->measured, key.high, key.low, (uint32_t)place);
    }
    if (place > 0) {
        inputs->facts[place - 1] = note->facts;
    }
    return true;
}

/* Whether this is a read that the rank repeats, and the file has changed since the rollback. Of an
 * overtaken one, the program has got the earlier bytes. */
static bool is_misread(cairn_inputs *inputs, const cairn_input_note *note)
{
    cairn_manifest_rows rows = cairn_manifest_find(&inputs->pending, note->name);

    if (rows.begin == rows.end || contains(&inputs->repeated, note->name, strlen(note->name))) {
        return false;
    }
    if (inputs->has_misread) {
        return true;
    }
    if (note->kind != CAIRN_NOTED_OVERTAKEN &&
        cairn_repeats_confirm(&inputs->notes, rows.begin, &inputs->misread) != CAIRN_OK) {
        inputs->has_misread = true;
        return true;
    }
    insert(&inputs->repeated, note->name);
    return false;
}

static void examine(cairn_inputs *inputs, opened_file file)
{
    char source[CAIRN_PATH_BYTES];
    char paths[2][CAIRN_PATH_BYTES];
    cairn_input_note note = {.kind = CAIRN_NOTED_READ};

    if (!locate(inputs, source_of(file.path, source), paths, &note)) {
        return;
    }
    (void)pthread_mutex_lock(&inputs->lock);
    const bool is_own = is_written(inputs, note.target);

    /* The job has changed it before this thread came to it. A snapshot notes how it is left. */
    if (contains(&inputs->rewritten, note.target, strlen(note.target))) {
        cairn_input_notes_add(&inputs->notes, &(cairn_input_note){.kind = CAIRN_NOTED_OVERTAKEN, .name = note.target});
    }
    (void)pthread_mutex_unlock(&inputs->lock);

    if (is_own || is_noted_package(inputs, &note, paths[1])) {
        return;
    }
    const bool is_package = cairn_place_is_package(note.target);

    if ((is_package && contains(&inputs->measured, note.name, strlen(note.name))) ||
        !describe(inputs, paths[1], &note)) {
        return;
    }
    /* A time in the future only shows that a file server has another clock. */
    if (file.time != 0 && note.facts.modified_ns > file.time && note.facts.modified_ns <= cairn_wall_ns()) {
        note.kind = CAIRN_NOTED_OVERTAKEN;
    }
    if (is_misread(inputs, &note)) { /* a row would make the old file count as changed too */
        return;
    }
    if (!is_package) {
        note.origin = (cairn_note_origin){.writer = inputs->reader.writer,
                                          .step = inputs->reader.step,
                                          .attempt = file.attempt,
                                          .time_ns = cairn_wall_ns()};
    }
    if (note.name[0] == '/') {
        set_place(inputs, paths[1], &note);
    }
    (void)pthread_mutex_lock(&inputs->lock);
    cairn_input_notes_add(&inputs->notes, &note);
    if (note.name[0] != '/' && note.facts.size <= DECK_BYTES) {
        insert(&inputs->decks, note.target);
    }
    if (note.target[0] != '/' && strcmp(note.target, note.name) != 0) { /* the link may be the job's own */
        note.name = note.target;
        cairn_input_notes_add(&inputs->notes, &note);
    }
    (void)pthread_mutex_unlock(&inputs->lock);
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

/* The caller holds `lock`. A lack of memory fails the next flush. */
static void enqueue(cairn_inputs *inputs, const char *path, uint64_t time)
{
    char *const copy = CAIRN_RESERVE(inputs->queue, inputs->capacity, inputs->count + 1) ? strdup(path) : NULL;

    if (copy == NULL) {
        inputs->notes.lines.failed = true;
        return;
    }
    insert(&inputs->seen, path);
    inputs->queue[inputs->count++] = (opened_file){copy, time, inputs->reader.attempt};
}

void cairn_inputs_note_read(cairn_inputs *inputs, const char *path)
{
    (void)pthread_mutex_lock(&inputs->lock);
    if (!contains(&inputs->seen, path, strlen(path)) && access(path, R_OK) == 0) {
        enqueue(inputs, path, cairn_wall_ns());
        rouse(inputs);
    }
    (void)pthread_mutex_unlock(&inputs->lock);
}

/* Empties the agents' slots into the queue. The caller holds `lock`, and keeps `reads` from changing. */
static void collect(cairn_inputs *inputs)
{
    cairn_reads *const reads = inputs->reads;

    rouse(inputs); /* no agent would, after the next two lines */
    inputs->bell = reads->bell;
    reads->next = 0; /* so that the same few pages are used */
    for (uint32_t i = 0; i < CAIRN_COUNT_OF(reads->states); i++) {
        if (reads->states[i] == CAIRN_READ_FULL) {
            const cairn_read_slot slot = cairn_read_slot_at(reads, i);
            const size_t length = strnlen(slot.path, slot.bytes);

            if (length < slot.bytes && !contains(&inputs->seen, slot.path, length)) {
                enqueue(inputs, slot.path, *slot.time);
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
        cairn_journal_announce_read(inputs->journal, file.path);
        examine(inputs, file);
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

    inputs->dozes = dozes;
    (void)pthread_mutex_unlock(&inputs->lock);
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
    return inputs->has_misread ? cairn_fail(error, CAIRN_E_CORRUPT, "%s", inputs->misread.text) : CAIRN_OK;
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
    return inputs->has_misread ? cairn_inputs_check(inputs, error) : cairn_input_notes_sync(&inputs->notes, error);
}

/* ---------------------------------------------------------------- cuts and rollbacks */

void cairn_inputs_cut(cairn_inputs *inputs, uint64_t attempt)
{
    (void)pthread_mutex_lock(&inputs->lock);
    if (inputs->reads != NULL) {
        collect(inputs);
    }
    clear(&inputs->seen);
    inputs->reader.attempt = attempt;
    (void)pthread_mutex_unlock(&inputs->lock);
}

cairn_status cairn_inputs_begin(cairn_inputs *inputs, uint64_t attempt, bool is_repeated, bool is_forced,
                                cairn_error *error)
{
    const cairn_repeat repeat = {.step = inputs->reader.step, .attempt = attempt, .is_forced = is_forced};
    uint32_t random = 0;

    if (cairn_random(&random, sizeof random, error) != CAIRN_OK) {
        return error->status;
    }
    cairn_inputs_cut(inputs, attempt);
    (void)pthread_mutex_lock(&inputs->examining);
    inputs->reader.writer = cairn_repeats_reader(random, inputs->rank);
    inputs->is_repeated = is_repeated;
    cairn_input_list_free(&inputs->pending);
    clear(&inputs->repeated);
    (void)pthread_mutex_unlock(&inputs->examining);
    return is_repeated && inputs->rank == 0 ? cairn_repeats_prepare(inputs->notes.dir, repeat, error) : CAIRN_OK;
}

/* ---------------------------------------------------------------- trees */

cairn_status cairn_inputs_watch(cairn_inputs *inputs, cairn_tree *tree, cairn_journal *journal, cairn_error *error)
{
    cairn_input_list_free(&inputs->earlier);
    inputs->has_earlier = false;
    (void)pthread_mutex_lock(&inputs->examining);
    if (inputs->is_repeated) {
        cairn_repeats_load(&inputs->notes, inputs->reader.step, inputs->rank, &inputs->pending);
    }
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
