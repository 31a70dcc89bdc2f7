/* Decides which paths are temporary, and notes how a rank uses them, so that a cut knows what to
 * copy without searching the disks.
 *
 * If DIR is on a network file system, every path on a local one is temporary. If DIR is local, only
 * the paths that get cleaned are: those below /dev/shm, TMPDIR or a directory named `tmp`, and
 * those in a container's layer (layer.c). For a job that works in /tmp/case, the file /tmp/case/out
 * is output, while /tmp/case/tmp/x and /tmp/x are temporary.
 *
 * The journal calls jn_track before a call changes a path. The next cut examines the tracked paths
 * (save.c, or scratch/record.c in a job script). When a segment ends, this file also has proof.c
 * record the states in which the rank has left its files. */
#include "foundation/base/array.h"
#include "foundation/os/path.h"
#include "transparent/journal/state.h"

#include <unistd.h>

static bool is_general_directory(const char *path)
{
    return strcmp(path, "/") == 0 || strcmp(path, "/tmp") == 0 || strcmp(path, "/var/tmp") == 0;
}

void jn_temporary_open(cairn_journal *journal)
{
    const jn_files *files = &journal->disk.files;
    jn_temporary *temporary = &journal->temporary;
    const char *variable = getenv("TMPDIR");
    char *work = temporary->work;
    uint32_t flags = 0;

    /* A job that works in /tmp itself does not thereby make all of /tmp its output. */
    if (getcwd(work, sizeof temporary->work) == NULL || is_general_directory(work)) {
        work[0] = '\0';
    }
    if (variable == NULL || realpath(variable, temporary->variable) == NULL) {
        temporary->variable[0] = '\0';
    }
    jn_use_present_path(journal, work);
    jn_use_present_path(journal, temporary->variable);
    /* The flags are 0 for a file system that is neither on the network nor one host's own disk. */
    temporary->is_directory_local = files->classify(files->context, journal->directory, &flags) == 0 && flags == 0;
    jn_find_layer(journal);
    jn_scratch_open(journal);
}

/* Below the working directory, only a `tmp` or a TMPDIR that is itself below it counts. */
bool jn_has_temporary_name(const jn_temporary *temporary, const char *path)
{
    const bool is_in_variable = temporary->variable[0] != '\0' && cairn_path_is_within(path, temporary->variable);

    if (temporary->work[0] != '\0' && cairn_path_is_within(path, temporary->work)) {
        return strstr(path + strlen(temporary->work), "/tmp/") != NULL ||
               (is_in_variable && !cairn_path_is_within(temporary->work, temporary->variable));
    }
    return is_in_variable || strstr(path, "/tmp/") != NULL || cairn_path_is_within(path, "/dev/shm");
}

/* Judges the name `path` on the file system of `present`. A run whose DIR is on a local disk keeps
 * its other disks too, so it loses only the files that are cleaned or are in a layer. *is_private
 * tells whether a temporary path is on another file system than DIR. */
static bool is_temporary(const cairn_journal *journal, const char *present, const char *path, bool *is_private)
{
    uint64_t device;

    if (strlen(path) >= CAIRN_PATH_BYTES) {
        return false;
    }
    if (journal->temporary.is_directory_local && !jn_has_temporary_name(&journal->temporary, path) &&
        !jn_is_in_layer(journal, present)) {
        return false;
    }
    const bool is_local = jn_kind_above(&journal->disk, present, &device) == CAIRN_FS_LOCAL;

    *is_private = is_local && device != journal->disk.shared_device;
    return is_local;
}

bool jn_is_temporary(const cairn_journal *journal, const char *path)
{
    return is_temporary(journal, path, path, &(bool){false});
}

static uint64_t digest_of(const cairn_journal *journal, const char *path)
{
    return journal->disk.files.digest(path, strlen(path));
}

/* Returns the tracked path, or NULL. */
static jn_tracked *find(cairn_journal *journal, const char *path)
{
    jn_temporary *temporary = &journal->temporary;

    /* jn_track_compact drops the table, so it may have to be filled again. */
    for (size_t i = temporary->by_path.count; i < temporary->count; i++) {
        if (!jn_table_set(&temporary->by_path, digest_of(journal, temporary->items[i].path), 0, (uint32_t)i + 1)) {
            temporary->is_incomplete = true;
        }
    }
    const uint32_t known = jn_table_get(&temporary->by_path, digest_of(journal, path), 0);

    return known != 0 ? &temporary->items[known - 1] : NULL;
}

/* Stores JN_FACT_APPENDED at the first opening for appending. A file that is yet to be created gets
 * that fact from jn_own. */
static void note_appending(cairn_journal *journal, const char *path, uint32_t new_usage)
{
    jn_found found;

    if ((new_usage & JN_USAGE_APPENDS) != 0 && jn_find_node(journal, path, &found) == 0) {
        jn_add_fact(journal, &found, JN_FACT_APPENDED);
    }
}

bool jn_track(cairn_journal *journal, const char *path, uint32_t usage)
{
    return jn_track_moved(journal, path, path, usage);
}

/* Tracks `path`, whose node is still at `present`, and returns whether it is temporary. */
bool jn_track_moved(cairn_journal *journal, const char *present, const char *path, uint32_t usage)
{
    jn_temporary *temporary = &journal->temporary;
    const bool replaces = usage == JN_USAGE_REMOVES || usage == JN_USAGE_MOVES_IN;
    jn_tracked item = {.usage = usage | (replaces ? JN_USAGE_REWRITES : 0)};

    if (path == NULL || !journal->options.saves_temporary) {
        return false;
    }
    jn_tracked *known = find(journal, path);

    if (known == NULL) {
        (void)jn_remember_if_from_image(journal, path);
    }
    if (usage == JN_USAGE_REMOVES) {
        jn_warn_of_removal(journal, path);
    }
    if (known != NULL) {
        note_appending(journal, path, usage & ~known->usage);
        known->usage |= item.usage;
        return true;
    }
    if (!is_temporary(journal, present, path, &item.is_private)) {
        return false;
    }
    note_appending(journal, path, usage);
    if (temporary->scratch.is_on) {
        jn_scratch_announce(journal, path);
    }
    item.path = jn_copy(path);
    if (item.path == NULL || !CAIRN_RESERVE(temporary->items, temporary->capacity, temporary->count + 1) ||
        !jn_table_set(&temporary->by_path, digest_of(journal, path), 0, (uint32_t)temporary->count + 1)) {
        temporary->is_incomplete = true;
        free(item.path);
    } else {
        temporary->items[temporary->count++] = item;
    }
    return true;
}

/* `flags` are those of a JN_CHANGE entry. JN_UNTIMED stands for a call that sets the file's
 * time. */
static uint32_t usage_of_change(uint32_t flags)
{
    if ((flags & JN_APPEND) != 0) {
        return JN_USAGE_CHANGES | JN_USAGE_APPENDS;
    }
    if ((flags & JN_UNTIMED) != 0) {
        return JN_USAGE_CHANGES;
    }
    return JN_USAGE_CHANGES | JN_USAGE_REWRITES;
}

/* Whether this is the file's first change in the segment, or has another usage than the last. */
static bool is_new_usage(const jn_known *known, uint32_t flags)
{
    return !known->is_touched || ((known->last.flags ^ flags) & (JN_APPEND | JN_UNTIMED)) != 0;
}

void jn_track_change(cairn_journal *journal, const char *path, const jn_known *known, uint32_t flags)
{
    /* A write comes without a path once the recorder knows the file. */
    if (path == NULL && known != NULL && is_new_usage(known, flags)) {
        path = known->path;
    }
    (void)jn_track(journal, path, usage_of_change(flags));
}

/* Of the ranks that map a file, the last one to be cut copies it for all (mappers.h). */
cairn_status jn_track_shared(cairn_journal *journal, uint64_t attempt, cairn_error *error)
{
    const cairn_status status = jn_mappers_cut(journal, attempt, error);

    for (size_t i = 0; status == CAIRN_OK && i < journal->mappers.count; i++) {
        const jn_shared_file *file = &journal->mappers.files[i];

        if (!file->is_copied_later && file->ranks > 1) {
            (void)jn_track(journal, file->path, JN_USAGE_HOLDS);
        }
    }
    return status;
}

void jn_track_compact(jn_temporary *temporary, bool drops_all)
{
    size_t left = 0;

    for (size_t i = 0; i < temporary->count; i++) {
        if (drops_all) {
            free(temporary->items[i].path);
        } else if (temporary->items[i].path != NULL) {
            temporary->items[left++] = temporary->items[i];
        }
    }
    temporary->count = left;
    free(temporary->by_path.cells);
    free(temporary->linked.cells);
    free(temporary->departed.cells);
    temporary->by_path = temporary->linked = temporary->departed = (jn_table){0};
}

/* Records that the job has just made the node at this path. */
void jn_own(cairn_journal *journal, const char *path)
{
    const jn_tracked *item = find(journal, path);

    jn_add_made(journal, path, item != NULL && (item->usage & JN_USAGE_APPENDS) != 0);
}

/* The recorder knows only one of a file's names. So a file that has had several gets facts in any
 * case, since another of them may be temporary. */
static bool needs_facts(const cairn_journal *journal, const jn_known *known)
{
    const bool is_changed = known->last.kind == JN_CHANGE || known->has_new_mode;

    if (!is_changed || known->is_remote || known->is_removed) {
        return false;
    }
    return jn_table_get(&journal->aliased, known->inode, 0) != 0 || jn_is_temporary(journal, known->path);
}

/* To *vouch* for a file is to store the fact that its present bytes are the run's (proof.h). This
 * does so for a file that the recorder is about to forget, and the next function for all others. */
void jn_vouch_forgotten(void *context, const jn_known *known)
{
    cairn_journal *journal = context;
    cairn_pack facts = {0};

    if (journal->options.saves_temporary && needs_facts(journal, known)) {
        jn_vouch_known(journal, known, false, &facts);
        jn_store_facts(journal, &facts);
        free(facts.data);
    }
}

void jn_vouch_segment(cairn_journal *journal)
{
    const jn_recorder *recorder = &journal->recorder;
    cairn_pack facts = {0};

    if (!journal->options.saves_temporary || recorder->known_count == 0) {
        return;
    }
    jn_forget_facts(&journal->temporary.facts); /* other ranks have added some */
    for (const jn_known *known = recorder->known; known < recorder->known + recorder->known_count; known++) {
        if (needs_facts(journal, known)) {
            jn_vouch_known(journal, known, true, &facts);
        }
    }
    jn_forget_facts(&journal->temporary.facts);
    jn_store_facts(journal, &facts);
    free(facts.data);
}
