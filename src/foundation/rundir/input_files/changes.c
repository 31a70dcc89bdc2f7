#include "foundation/rundir/input_files/changes.h"

#include "foundation/base/array.h"
#include "foundation/base/invariant.h"
#include "foundation/base/text.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/time.h"
#include "foundation/rundir/disks.h"
#include "foundation/rundir/input_files/listings.h"
#include "foundation/rundir/input_files/manifest.h"
#include "foundation/rundir/input_files/places.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/run_record.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#define REWRITE_SECONDS 2.0 /* for which a comparison waits in all */
#define LOOK_SECONDS    0.05

#define GO    CAIRN_RESUME_GOES_ON
#define HINT  CAIRN_RESUME_WARNS_ALONE
#define WARN  CAIRN_RESUME_WARNS
#define ALONE CAIRN_RESUME_ASKS_ALONE
#define ASK   CAIRN_RESUME_ASKS

/* The job itself may set the time or the mode of an output, and other jobs may append to it. */
static const struct {
    const char *noun;
    cairn_consequence of[CAIRN_FILE_DIFFERENCES];
} consequences[CAIRN_USES] = {
    /* clang-format off */
    /*                                                 same   grown  longer retimed touched changed gone  unreadable */
    [CAIRN_USE_STANDARD]  = {"the standard input",   {GO,    ASK,   ASK,   ASK,    GO,     ASK,    ASK,  ASK}},
    [CAIRN_USE_INPUT]     = {"the input file",       {GO,    ALONE, ASK,   ASK,    ASK,    ASK,    ASK,  ASK}},
    [CAIRN_USE_TEMPORARY] = {"the input file",       {GO,    ALONE, ASK,   GO,     GO,     ASK,    GO,   GO}},
    [CAIRN_USE_OVERTAKEN] = {"the input file",       {ALONE, ALONE, ALONE, ALONE,  ALONE,  ASK,    ASK,  ASK}},
    [CAIRN_USE_ARGUMENT]  = {"the argument",         {GO,    HINT,  WARN,  WARN,   GO,     WARN,   WARN, WARN}},
    [CAIRN_USE_END]       = {"the input file",       {GO,    ALONE, GO,    GO,     GO,     GO,     GO,   GO}},
    [CAIRN_USE_RENAMED]   = {"the input file",       {GO,    ALONE, ASK,   ASK,    GO,     ASK,    GO,   GO}},
    [CAIRN_USE_OUTPUT]    = {"the output file",      {GO,    GO,    GO,    GO,     GO,     ASK,    ASK,  GO}},
    [CAIRN_USE_SYMLINK]   = {"the output link",      {GO,    GO,    GO,    GO,     GO,     GO,     ASK,  GO}},
    [CAIRN_USE_DIRECTORY] = {"the output directory", {GO,    GO,    GO,    GO,     GO,     GO,     WARN, GO}},
    [CAIRN_USE_LINKED]    = {"the output file",      {GO,    GO,    GO,    GO,     GO,     WARN,   ASK,  GO}},
    [CAIRN_USE_CONTESTED] = {"the output file",      {GO,    HINT,  HINT,  GO,     GO,     ASK,    GO,   GO}},
    [CAIRN_USE_LISTED]    = {"the output file",      {GO,    GO,    GO,    GO,     GO,     GO,     WARN, GO}},
    /* clang-format on */
};

static const char *const phrases[CAIRN_FILE_DIFFERENCES] = {
    [CAIRN_FILE_SAME] = "has grown or changed just as the job read it",
    [CAIRN_FILE_GROWN] = "has grown",
    [CAIRN_FILE_LONGER] = "has changed",
    [CAIRN_FILE_RETIMED] = "may have changed (its time differs, and it is too large to compare)",
    [CAIRN_FILE_TOUCHED] = "may have changed (its inode or its change time differs, and it is too large to compare)",
    [CAIRN_FILE_CHANGED] = "has changed",
    [CAIRN_FILE_GONE] = "is gone",
    [CAIRN_FILE_UNREADABLE] = "cannot be read",
};

/* ---------------------------------------------------------------- uses */

static cairn_file_use use_of_input(const cairn_input_list *notes, const cairn_input_note *row)
{
    switch (row->kind) {
    case CAIRN_NOTED_READ:
        return CAIRN_USE_INPUT;
    case CAIRN_NOTED_TEMPORARY:
        return CAIRN_USE_TEMPORARY;
    case CAIRN_NOTED_OVERTAKEN:
        return CAIRN_USE_OVERTAKEN;
    case CAIRN_NOTED_FOLLOWED:
        return CAIRN_USE_FOLLOWED;
    case CAIRN_NOTED_AT_END:
        return CAIRN_USE_END;
    case CAIRN_NOTED_RENAMED:
        return CAIRN_USE_RENAMED;
    case CAIRN_NOTED_STANDARD:
        return CAIRN_USE_STANDARD;
    case CAIRN_NOTED_ARGUMENT:
        if (cairn_manifest_has(notes, row->name, CAIRN_NOTED_UNSETTLED)) {
            return CAIRN_USE_ARGUMENT;
        }
        return cairn_manifest_has(notes, CAIRN_NO_NAME, CAIRN_NOTED_ENDED) ? CAIRN_USE_INPUT : CAIRN_USE_ARGUMENT;
    default:
        return CAIRN_USE_NONE;
    }
}

/* A file that the job has written is compared as an output, unless it is about a read to be repeated. */
static cairn_file_use use_of(const char *journal, const cairn_input_list *notes, const cairn_input_note *row,
                             bool is_repeated)
{
    switch (row->kind) {
    case CAIRN_NOTED_CONTESTED:
        return CAIRN_USE_CONTESTED;
    case CAIRN_NOTED_LEFT:
        return cairn_facts_have_digest(&row->facts) ? CAIRN_USE_INPUT : CAIRN_USE_LISTED;
    default:
        break;
    }
    const cairn_file_use use = use_of_input(notes, row);

    if (use == CAIRN_USE_NONE || (!is_repeated && (use == CAIRN_USE_END || use == CAIRN_USE_RENAMED))) {
        return CAIRN_USE_NONE;
    }
    if (is_repeated ? cairn_manifest_may_have_rewritten(notes, row)
                    : cairn_manifest_is_written(notes, row->name) || cairn_manifest_is_written(notes, row->target)) {
        return CAIRN_USE_NONE;
    }
    const char *const path = row->target[0] == '/' ? row->target : row->name;

    if (row->origin.host != 0 && cairn_disk_compare(journal, row->origin.host, path) != CAIRN_DISK_SAME) {
        return CAIRN_USE_NONE;
    }
    return use;
}

/* A file that the job has read and rewritten, as by `sed -i`, is an input as the job has left it. */
static cairn_file_use use_of_closed(const cairn_input_list *notes, const char *name, const cairn_file_facts *facts)
{
    if (facts->type != CAIRN_FACTS_FILE) {
        return facts->type == CAIRN_FACTS_SYMLINK ? CAIRN_USE_SYMLINK : CAIRN_USE_DIRECTORY;
    }
    if (cairn_manifest_has(notes, name, CAIRN_NOTED_LINKED)) {
        return CAIRN_USE_LINKED;
    }
    if (facts->size == 0) { /* others may fill it */
        return CAIRN_USE_OUTPUT;
    }
    if (!cairn_facts_have_digest(facts) || facts->is_sampled || cairn_manifest_has(notes, name, CAIRN_NOTED_APPENDED)) {
        return CAIRN_USE_OUTPUT;
    }
    return cairn_manifest_has(notes, name, CAIRN_NOTED_READ) || cairn_manifest_has(notes, name, CAIRN_NOTED_OVERTAKEN)
               ? CAIRN_USE_INPUT
               : CAIRN_USE_OUTPUT;
}

/* ---------------------------------------------------------------- one file */

typedef struct comparison {
    const char *workdir;
    cairn_row_choice choice; /* all zeros: all inputs and outputs */
    char journal[CAIRN_PATH_BYTES];
    cairn_input_notes run; /* only finds the copies */
    cairn_workdir earlier;
    double deadline; /* of the second look; 0 during the first */
    char path[CAIRN_PATH_BYTES];
    cairn_present_file file; /* its path is NULL until a row of the name needs it */
    cairn_facts_type type;   /* that was looked for */
} comparison;

/* Where a file outside the working directory is, if it has moved with that from `former`. */
static const char *path_after_move(char path[static CAIRN_PATH_BYTES], const char *workdir, const char *former,
                                   const char *name)
{
    char common[CAIRN_PATH_BYTES];

    (void)cairn_path_format(common, NULL, "%s", former);
    (void)cairn_path_format(path, NULL, "%s", workdir);
    for (char *slash = strrchr(common, '/'); slash != NULL; slash = strrchr(common, '/')) {
        *slash = '\0';
        (void)cairn_path_join(path, path, "..");
        if (slash == common || cairn_path_is_within(name, common)) {
            return cairn_path_join(path, path, name + strlen(common) + 1);
        }
    }
    return name;
}

/* Anything may stand for a link or a directory: a copy may have followed the link. */
static cairn_present_file look_at(const comparison *c, const char *path)
{
    struct stat about;

    if (c->type == CAIRN_FACTS_FILE) {
        return cairn_file_look_at(path);
    }
    const int failure = lstat(path, &about) == 0 ? 0 : errno;

    return (cairn_present_file){.path = path, .failure = failure == ENOTDIR ? ENOENT : failure};
}

static void look(comparison *c, const char *name)
{
    char parent[CAIRN_PATH_BYTES];
    const char *const path = name[0] == '/' ? name : cairn_path_join(c->path, c->workdir, name);

    if (c->deadline > 0) { /* another host may have written it */
        cairn_fs_refresh(AT_FDCWD, cairn_path_parent(parent, path));
        cairn_fs_revalidate(AT_FDCWD, path);
    }
    c->file = look_at(c, path);
    for (size_t i = 0; name[0] == '/' && c->file.failure == ENOENT && i < c->earlier.names.count; i++) {
        c->file = look_at(c, path_after_move(c->path, c->workdir, c->earlier.names.items[i], name));
    }
}

/* A file that has just become shorter may be one that another job is writing with the same bytes. */
static bool may_be_refilled(const cairn_present_file *file, const cairn_file_facts *expected)
{
    return file->failure == 0 && file->now.changed_ns == 0 && file->now.size < expected->size;
}

/* Whether the job may have caused the difference of an input without writing under its name. */
static bool is_explained(const cairn_input_list *notes, const cairn_input_note *row, const char *path,
                         cairn_difference found)
{
    char inode[sizeof "18446744073709551615"];
    struct stat about;

    if (found == CAIRN_FILE_UNREADABLE) {
        return cairn_manifest_is_written(notes, row->name) ||
               cairn_manifest_covers(notes, row->name, CAIRN_NOTED_MODE) ||
               cairn_manifest_covers(notes, row->target, CAIRN_NOTED_MODE);
    }
    if (found == CAIRN_FILE_RETIMED && row->kind == CAIRN_NOTED_RENAMED) {
        return cairn_manifest_has(notes, row->target, CAIRN_NOTED_MODE);
    }
    if (found == CAIRN_FILE_GONE || stat(path, &about) != 0) {
        return false;
    }
    (void)snprintf(inode, sizeof inode, "%" PRIu64, (uint64_t)about.st_ino);
    return cairn_manifest_has(notes, inode, CAIRN_NOTED_INODE);
}

/* Whether a file has another identity for a reason that leaves its contents alone: the run was copied,
 * the job has set its mode or times or linked it, or others link to it, as conda does. */
static bool has_reason_for_identity(const cairn_input_list *notes, const char *workdir, const cairn_input_note *row,
                                    const char *path)
{
    char parent[CAIRN_PATH_BYTES];
    struct stat about;

    if (!cairn_directory_id_equal(row->origin.place, cairn_directory_id_of(workdir)) ||
        cairn_fs_invents_inodes(cairn_path_parent(parent, path))) {
        return true;
    }
    return cairn_manifest_has(notes, row->target, CAIRN_NOTED_MODE) ||
           cairn_manifest_has(notes, row->target, CAIRN_NOTED_MARK) || (stat(path, &about) == 0 && about.st_nlink > 1);
}

cairn_difference cairn_input_compare(const cairn_input_list *notes, const char *workdir, const cairn_input_note *row,
                                     cairn_present_file *file)
{
    const cairn_difference found = cairn_file_compare(&row->facts, file);

    return found == CAIRN_FILE_TOUCHED && has_reason_for_identity(notes, workdir, row, file->path) ? CAIRN_FILE_SAME
                                                                                                   : found;
}

/* The gravest consequence counts, and among equal ones the later use. */
static void judge(comparison *c, const cairn_input_list *notes, cairn_file_use use, const cairn_input_note *row,
                  cairn_input_change *change)
{
    const cairn_file_facts *const expected = &row->facts;

    if (use == CAIRN_USE_NONE) {
        return;
    }
    if (c->file.path == NULL || c->type != expected->type) {
        c->type = expected->type;
        look(c, change->name);
    }
    while (may_be_refilled(&c->file, expected) && cairn_monotonic() < c->deadline) {
        cairn_sleep(LOOK_SECONDS);
        look(c, change->name);
    }
    const cairn_difference found = cairn_input_compare(notes, c->workdir, row, &c->file);
    cairn_consequence consequence = consequences[use].of[found];
    bool may_be_own = use == CAIRN_USE_ARGUMENT || (use == CAIRN_USE_LINKED && consequence == WARN);

    CAIRN_ASSERT(consequences[use].noun != NULL);
    if (use == CAIRN_USE_TEMPORARY && found == CAIRN_FILE_GONE && c->choice.includes != NULL) {
        consequence = WARN; /* repeated work may get its copy */
    }
    if (consequence == ALONE && use == CAIRN_USE_INPUT && cairn_listing_is_code(change->name)) {
        consequence = ASK; /* the other tasks of an array append to data only */
    }
    if (consequence == ALONE && cairn_manifest_has(notes, row->target, CAIRN_NOTED_TAILED)) {
        return; /* the job waits for just that */
    }
    if (consequence >= ALONE && use < CAIRN_USE_OUTPUT && is_explained(notes, row, c->file.path, found)) {
        consequence = consequence == ALONE ? HINT : WARN;
        may_be_own = true;
    }
    if (consequence == GO || consequence < change->consequence) {
        return;
    }
    if (consequence == change->consequence && use <= change->use) {
        return;
    }
    *change = (cairn_input_change){.name = change->name,
                                   .noun = consequences[use].noun,
                                   .what = phrases[found],
                                   .use = use,
                                   .consequence = consequence,
                                   .may_be_own = may_be_own};
    if (c->deadline > 0) {
        CAIRN_DEBUG(DEBUG_RESTORE,
                    "%s %s %s: expected %" PRIu64 " bytes of time %" PRIu64 ", found %" PRIu64 " of time %" PRIu64,
                    change->noun, change->name, change->what, expected->size, expected->modified_ns, c->file.now.size,
                    c->file.now.modified_ns);
    }
}

static void judge_link(comparison *c, const cairn_input_note *row, cairn_input_change *change)
{
    c->type = CAIRN_FACTS_SYMLINK;
    look(c, row->target);
    const cairn_difference found = cairn_link_compare(&row->facts, c->file.path);

    if (found != CAIRN_FILE_SAME) {
        *change = (cairn_input_change){.name = row->target,
                                       .noun = "the link",
                                       .what = phrases[found],
                                       .use = CAIRN_USE_FOLLOWED,
                                       .consequence = ASK};
    }
}

/* Only a new input counts, since users and other jobs save much else in a directory. The other tasks of
 * an array may write files of any kind. */
static void judge_listing(comparison *c, cairn_input_list *notes, const cairn_input_note *row,
                          cairn_input_change *change)
{
    const char *const path = row->name[0] == '/' ? row->name : cairn_path_join(c->path, c->workdir, row->name);
    char *const entry = cairn_listing_find_new_input(&c->run, notes, row, path);
    cairn_pack what = {0};

    if (entry == NULL) {
        return;
    }
    cairn_pack_printf(&what, "has the new input file %s", entry);
    free(entry);
    const char *const text = cairn_input_list_own(notes, cairn_pack_string(&what));

    *change = (cairn_input_change){.name = row->name,
                                   .noun = "the directory",
                                   .what = text != NULL ? text : "has a new input file",
                                   .use = CAIRN_USE_LISTING,
                                   .consequence = ALONE};
}

/* Returns false without memory. */
static bool compare_name(comparison *c, cairn_manifest_rows rows, cairn_input_changes *changes)
{
    const cairn_input_list *const notes = &changes->notes;

    if (rows.begin == rows.end) {
        return true;
    }
    const bool has_suffix = rows.begin->kind == CAIRN_NOTED_AT_END || rows.begin->kind == CAIRN_NOTED_RENAMED;
    cairn_input_change change = {.name = has_suffix ? rows.begin->target : rows.begin->name};
    cairn_input_note closed = {.name = rows.begin->name, .target = rows.begin->name};
    const cairn_input_note *listing = NULL; /* the oldest one */

    c->file.path = NULL;
    for (const cairn_input_note *row = rows.begin; row != rows.end; row++) {
        if (c->choice.includes != NULL && !c->choice.includes(c->choice.context, notes, row)) {
            continue;
        }
        const cairn_file_use use = use_of(c->journal, notes, row, c->choice.includes != NULL);

        if (use == CAIRN_USE_FOLLOWED) {
            judge_link(c, row, &change);
        } else if (row->kind != CAIRN_NOTED_LISTING) {
            judge(c, notes, use, row, &change);
        } else if (listing == NULL || row->origin.time_ns < listing->origin.time_ns) {
            listing = row;
        }
    }
    if (listing != NULL) {
        judge_listing(c, &changes->notes, listing, &change);
    }
    if (c->choice.includes == NULL && cairn_manifest_output(notes, rows, &closed.facts) == CAIRN_OUTPUT_CLOSED) {
        const bool is_cache = change.name[0] == '/' && cairn_place_is_cache(c->workdir, change.name);

        judge(c, notes, is_cache ? CAIRN_USE_LISTED : use_of_closed(notes, change.name, &closed.facts), &closed,
              &change);
    }
    if (change.consequence == GO) {
        return true;
    }
    if (!CAIRN_RESERVE(changes->items, changes->capacity, changes->count + 1)) {
        return false;
    }
    change.key = rows.begin->name;
    changes->items[changes->count++] = change;
    return true;
}

/* ---------------------------------------------------------------- all files */

/* A job that still runs marks a file before it changes it. So a difference counts only if it is
 * found again with rows that were read after it. */
static cairn_status compare_twice(comparison *c, const char *dir, const char *run, cairn_input_changes *changes,
                                  cairn_error *error)
{
    cairn_status status = cairn_input_list_read(dir, run, &changes->notes, error);
    bool has_memory = true;

    if (changes->notes.is_dropped && c->choice.includes == NULL) { /* the job's own files would count */
        return status;
    }
    for (cairn_manifest_rows rows = {0}; has_memory && cairn_manifest_next(&changes->notes, &rows);) {
        has_memory = compare_name(c, rows, changes);
    }
    if (has_memory && changes->count > 0) {
        cairn_input_changes first = *changes;

        *changes = (cairn_input_changes){0};
        status = cairn_input_list_read(dir, run, &changes->notes, error);
        c->deadline = cairn_monotonic() + REWRITE_SECONDS;
        for (size_t i = 0; has_memory && i < first.count; i++) {
            has_memory = compare_name(c, cairn_manifest_find(&changes->notes, first.items[i].key), changes);
        }
        cairn_input_changes_free(&first);
    }
    return has_memory ? status : cairn_fail(error, CAIRN_E_NOMEM, "no memory for the changed files");
}

cairn_status cairn_inputs_compare(const char *dir, const char *workdir, cairn_input_changes *changes,
                                  cairn_error *error)
{
    return cairn_inputs_compare_some(dir, workdir, (cairn_row_choice){0}, changes, error);
}

cairn_status cairn_inputs_compare_some(const char *dir, const char *workdir, cairn_row_choice choice,
                                       cairn_input_changes *changes, cairn_error *error)
{
    comparison c = {.workdir = workdir, .choice = choice};
    cairn_run_record *record = NULL;
    cairn_status status = cairn_run_record_read(dir, &record, error);

    *changes = (cairn_input_changes){0};
    if (status != CAIRN_OK) {
        return status;
    }
    (void)cairn_rundir_of_run(c.journal, dir, record->run, RUNDIR_JOURNAL, NULL);
    (void)cairn_path_format(c.run.dir, NULL, "%s", dir);
    memcpy(c.run.run, record->run, sizeof c.run.run);
    (void)cairn_workdir_read(dir, &c.earlier, NULL);
    status = compare_twice(&c, dir, record->run, changes, error);
    cairn_workdir_free(&c.earlier);
    cairn_run_record_free(record);
    return status;
}

void cairn_input_changes_free(cairn_input_changes *changes)
{
    cairn_input_list_free(&changes->notes);
    free(changes->items);
    *changes = (cairn_input_changes){0};
}

bool cairn_input_is_intact(const cairn_input_list *notes, const char *name, const char *path)
{
    cairn_present_file file = cairn_file_look_at(path);
    bool is_noted = false;

    for (cairn_manifest_rows rows = cairn_manifest_find(notes, name); rows.begin != rows.end; rows.begin++) {
        const cairn_file_use use = use_of_input(notes, rows.begin);

        if (use == CAIRN_USE_NONE) {
            continue;
        }
        if (use == CAIRN_USE_OVERTAKEN || cairn_file_compare(&rows.begin->facts, &file) != CAIRN_FILE_SAME) {
            return false;
        }
        is_noted = true;
    }
    return is_noted && !cairn_manifest_is_written(notes, name);
}
