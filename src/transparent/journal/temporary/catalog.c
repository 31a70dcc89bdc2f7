/* Decides which temporary files this host gets at a resume outside a job script. Each rank has
 * listed the files that it had changed (save.c), but the ranks may now be on other hosts, and in
 * other groups than before.
 *
 * The *catalog* merges the lists of all ranks. A file is identified by its path and its origin,
 * which is the host on whose own disk it was, and its last copy counts. The file follows the ranks
 * that have listed it. Suppose that ranks 0 and 1 shared a host, and that only rank 0 wrote /tmp/x:
 *
 *   - The new host of rank 0 *needs* the file.
 *   - If rank 1 is now on another host, that one is *offered* the file, since rank 1 may have read
 *     it. An offered file yields to another job's file of that name. It does not follow later
 *     changes, so it is in doubt (doubts.h).
 *   - Had both ranks written the file, the resume would refuse to separate them.
 *
 * The journal's file `hosts-GENERATION` has the host of each rank, as an array of uint64_t.
 * restore.c checks and restores the chosen items.
 *
 * An item (store/store.h) with the mode 0 says that its path was removed, and its `stamp` is the
 * time of its rank's cut. JN_ITEM_HELD marks a file that was open or mapped for writing, and
 * JN_ITEM_OMITTED one without a copy. temporary.h explains JN_LISTED and the other bits of a
 * path. */
#include "foundation/base/array.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/path.h"
#include "transparent/journal/doubts.h"
#include "transparent/journal/state.h"

#include <inttypes.h>

static const char *path_of_hosts(char path[static CAIRN_PATH_BYTES], const cairn_journal *journal, uint64_t generation)
{
    (void)cairn_path_format(path, NULL, "%s/hosts-%" PRIu64, journal->directory, generation);
    return path;
}

/* Returns the host of each rank in a generation, to be freed, or NULL. */
static uint64_t *read_hosts(const cairn_journal *journal, uint64_t generation)
{
    const size_t expected = journal->options.ranks * sizeof(uint64_t);
    char path[CAIRN_PATH_BYTES];
    char *data = NULL;
    size_t bytes = 0;

    if (cairn_file_read(path_of_hosts(path, journal, generation), SIZE_MAX, &data, &bytes, NULL) == CAIRN_OK &&
        bytes == expected) {
        return (uint64_t *)(void *)data;
    }
    free(data);
    return NULL;
}

cairn_status jn_temporary_begin(cairn_journal *journal, cairn_journal_position position, uint64_t generation,
                                const uint64_t *hosts, cairn_error *error)
{
    const size_t bytes = journal->options.ranks * sizeof *hosts;
    jn_temporary *temporary = &journal->temporary;
    char path[CAIRN_PATH_BYTES];

    jn_catalog_free(&temporary->catalog);
    jn_forget_facts(&temporary->facts);
    jn_track_compact(temporary, true);
    temporary->is_incomplete = false;
    temporary->failure = 0;
    temporary->position = position;
    temporary->generation = generation;
    if (!journal->options.saves_temporary || temporary->scratch.is_on) {
        return CAIRN_OK;
    }
    if (temporary->hosts == NULL && (temporary->hosts = malloc(bytes)) == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory for the journal");
    }
    memcpy(temporary->hosts, hosts, bytes);
    if (journal->options.rank != 0) {
        return CAIRN_OK;
    }
    return cairn_replace_file(path_of_hosts(path, journal, generation), hosts, bytes, error);
}

/* Whether some launch since the snapshot had no rank on this host, which then missed its undo. */
static bool was_host_away(const cairn_journal *journal)
{
    const jn_temporary *temporary = &journal->temporary;
    bool was_away = false;

    for (uint64_t generation = temporary->position.generation; !was_away && generation < temporary->generation;
         generation++) {
        uint64_t *hosts = read_hosts(journal, generation);

        was_away = hosts != NULL;
        for (uint32_t rank = 0; was_away && rank < journal->options.ranks; rank++) {
            was_away = hosts[rank] != journal->disk.files.host;
        }
        free(hosts);
    }
    return was_away;
}

/* An item in the list of some rank. */
typedef struct copied {
    jn_scratch_item saved;
    uint64_t origin; /* the host on whose own disk it was; 0: it is on DIR's file system */
    bool is_chosen;  /* this host gets it */
    bool is_needed;  /* a rank that has listed it is on this host now */
} copied;

typedef struct reading {
    cairn_journal *journal;
    uint64_t *old_hosts; /* of each rank at the snapshot */
    copied *items;       /* of all lists; `combine` sorts them */
    size_t count, capacity;
    jn_table gone; /* by path and origin: 1 + the index of the last item of a removal */
} reading;

static cairn_status read_list(reading *r, jn_name name, cairn_error *error)
{
    jn_scratch_items set = {0};
    cairn_status status = jn_temporary_read(r->journal, r->journal->directory, name, &set, error);

    for (size_t i = 0; status == CAIRN_OK && i < set.count; i++) {
        copied *added = CAIRN_APPEND(r->items, r->count, r->capacity);

        if (added == NULL) {
            status = jn_scratch_no_memory(error);
            break;
        }
        *added = (copied){.saved = set.items[i],
                          .origin = (set.items[i].flags & JN_ITEM_PRIVATE) != 0 ? r->old_hosts[name.rank] : 0};
        added->saved.rank = name.rank;
        set.items[i].path = NULL; /* `added` owns it now */
    }
    jn_items_free(&set);
    return status;
}

static bool is_list_at(jn_name name, cairn_journal_position position)
{
    return jn_is(name, "temporary") && name.generation == position.generation && name.attempt == position.attempt;
}

/* Reads the lists that the journal's directory has, and then those that only its index names. The
 * index is a second directory with the names of the journal's files. It thus tells a list that is
 * lost from one that a rank never had to write. */
static cairn_status read_lists(reading *r, cairn_error *error)
{
    const cairn_journal *journal = r->journal;
    const cairn_journal_position position = journal->temporary.position;
    char path[CAIRN_PATH_BYTES];
    cairn_status status = CAIRN_OK;
    jn_table seen = {0};

    for (int round = 0; round < 2 && status == CAIRN_OK; round++) {
        jn_listing listing;

        status = (round == 0 ? jn_list : jn_list_index)(journal->directory, &listing, error);
        for (size_t i = 0; status == CAIRN_OK && i < listing.count; i++) {
            const jn_name name = listing.names[i];

            if (!is_list_at(name, position) || jn_table_get(&seen, name.rank, 0) != 0) {
                continue;
            }
            (void)jn_table_set(&seen, name.rank, 0, 1);
            r->old_hosts = r->old_hosts != NULL ? r->old_hosts : read_hosts(journal, position.generation);
            status = r->old_hosts != NULL && name.rank < journal->options.ranks
                         ? read_list(r, name, error)
                         : cairn_fail(error, CAIRN_E_CORRUPT, "%s is missing or damaged",
                                      path_of_hosts(path, journal, position.generation));
        }
        free(listing.names);
    }
    free(seen.cells);
    return status;
}

/* A directory comes before what it holds, and the last copy of a file before the others. */
static int by_path(const void *left, const void *right)
{
    const copied *a = left;
    const copied *b = right;
    const int order = strcmp(a->saved.path, b->saved.path);

    if (order != 0) {
        return order;
    }
    if (a->origin != b->origin) {
        return a->origin < b->origin ? -1 : 1;
    }
    return (a->saved.stamp < b->saved.stamp) - (a->saved.stamp > b->saved.stamp);
}

/* Whether a rank that was cut no earlier found the path removed, or a directory above it. */
static bool is_gone(const reading *r, const copied *item)
{
    const copied *items = r->items;

    for (size_t length = strlen(item->saved.path); length > 0; length--) {
        if (item->saved.path[length] == '\0' || item->saved.path[length] == '/') {
            const uint32_t at =
                jn_table_get(&r->gone, r->journal->disk.files.digest(item->saved.path, length), item->origin);

            if (at != 0 && items[at - 1].saved.stamp >= item->saved.stamp) {
                return true;
            }
        }
    }
    return false;
}

/* Adds flags to the catalog's entry for the first `length` bytes of a path. */
static bool mark(cairn_journal *journal, const char *path, size_t length, uint32_t flags)
{
    jn_table *paths = &journal->temporary.catalog.paths;
    const uint64_t key = journal->disk.files.digest(path, length);

    return jn_table_set(paths, key, 0, jn_table_get(paths, key, 0) | flags);
}

/* Whether a rank that was on the host `origin` is on this one now. */
static bool had_host(const reading *r, uint64_t origin)
{
    const cairn_journal *journal = r->journal;

    for (uint32_t rank = 0; rank < journal->options.ranks; rank++) {
        if (r->old_hosts[rank] == origin && journal->temporary.hosts[rank] == journal->disk.files.host) {
            return true;
        }
    }
    return false;
}

/* Decides whether this host gets a file. `copies` are its items in all lists, and the first of them
 * gets the result. Nothing shows which ranks only read the file. So all that were on its host are
 * offered it, unless it is still being written or has no copy. */
static void assign(const reading *r, copied *copies, size_t count)
{
    jn_temporary *temporary = &r->journal->temporary;
    const uint64_t here = r->journal->disk.files.host;
    const bool is_file = !S_ISDIR(copies->saved.mode);
    const copied *near = NULL; /* a copy whose rank sees this host's file */
    const copied *far = NULL;  /* one whose rank does not */
    bool is_held = false;

    for (const copied *copy = copies; copy < copies + count; copy++) {
        if (copy->saved.mode == 0) {
            continue;
        }
        if (copy->origin == 0 || temporary->hosts[copy->saved.rank] == here) {
            near = copy;
        } else {
            far = copy;
        }
        is_held |= (copy->saved.flags & JN_ITEM_HELD) != 0;
        copies->saved.flags |= copy->saved.flags & (JN_ITEM_APPENDED | JN_ITEM_REWRITTEN);
    }
    if (is_file && near != NULL && far != NULL) {
        (void)cairn_fail(&temporary->catalog.conflict, CAIRN_E_BUSY,
                         "ranks %" PRIu64 " and %" PRIu64 " share %.200s on their host's own disk, and are on "
                         "different hosts now. Place them on one host",
                         near->saved.rank, far->saved.rank, copies->saved.path);
    }
    const bool is_offered = near == NULL && had_host(r, copies->origin);
    const bool may_be_doubled = !is_held && (copies->saved.flags & JN_ITEM_OMITTED) == 0;

    if (is_offered && is_file) {
        cairn_pack_bytes(&temporary->catalog.parted, copies->saved.path, strlen(copies->saved.path) + 1);
    }
    copies->is_needed = near != NULL;
    copies->is_chosen = near != NULL || (is_offered && may_be_doubled);
}

/* Two old hosts had this path, and this host has chosen both. Returns the one that stays chosen.
 * Two directories become one, but two needed files are a conflict. */
static copied *prefer(jn_catalog *catalog, copied *a, copied *b)
{
    if (a->is_needed && b->is_needed && !(S_ISDIR(a->saved.mode) && S_ISDIR(b->saved.mode))) {
        (void)cairn_fail(&catalog->conflict, CAIRN_E_BUSY,
                         "ranks %" PRIu64 " and %" PRIu64 " each have a file %.200s on their host's own disk, and are "
                         "on one host now. Place them on different hosts",
                         a->saved.rank, b->saved.rank, a->saved.path);
    }
    copied *winner = a->is_needed || !b->is_needed ? a : b;

    (winner == a ? b : a)->is_chosen = false;
    return winner;
}

/* Notes which paths were open or mapped for writing, and which were found removed. It goes
 * backwards, so that the last removal of a path is the one that stays in `gone`. */
static bool note_held_and_gone(reading *r)
{
    cairn_journal *journal = r->journal;
    bool ok = true;

    for (size_t i = r->count; ok && i-- > 0;) {
        const copied *item = &r->items[i];

        if ((item->saved.flags & JN_ITEM_MAPPED) != 0) {
            ok = mark(journal, item->saved.path, strlen(item->saved.path), JN_IS_HERE | JN_IS_GUARDED);
        } else if ((item->saved.flags & JN_ITEM_HELD) != 0) {
            ok = mark(journal, item->saved.path, strlen(item->saved.path), JN_IS_GUARDED);
        } else if (item->saved.mode == 0) {
            ok = jn_table_set(&r->gone, journal->disk.files.digest(item->saved.path, strlen(item->saved.path)),
                              item->origin, (uint32_t)i + 1);
        }
    }
    return ok;
}

/* Enters an item and the directories above it among the catalog's paths. */
static bool mark_listed(cairn_journal *journal, const copied *item)
{
    const char *path = item->saved.path;
    const size_t length = strlen(path);
    uint32_t flags = JN_LISTED;

    if ((item->saved.flags & JN_ITEM_OMITTED) == 0) {
        flags |= JN_COMES_BACK;
    }
    if (item->is_chosen) {
        flags |= JN_IS_HERE;
    }
    if ((item->saved.flags & (JN_ITEM_APPENDED | JN_ITEM_REWRITTEN | JN_ITEM_OMITTED)) == JN_ITEM_APPENDED) {
        flags |= JN_IS_APPENDED;
    }
    bool ok = mark(journal, path, length, flags);

    for (size_t at = 1; ok && at < length; at++) {
        ok = path[at] != '/' || mark(journal, path, at, JN_LISTED | JN_COMES_BACK);
    }
    return ok;
}

/* Goes through the sorted items, of which those from `i` to `end` are the copies of one file.
 * Returns false without memory. */
static bool choose(reading *r)
{
    copied *last = NULL; /* the last item that was chosen */
    bool ok = note_held_and_gone(r);

    for (size_t i = 0, end = 0; ok && i < r->count; i = end) {
        copied *item = &r->items[i];

        while (end < r->count && strcmp(r->items[end].saved.path, item->saved.path) == 0 &&
               r->items[end].origin == item->origin) {
            end++;
        }
        if (item->saved.mode == 0 || is_gone(r, item)) {
            continue;
        }
        assign(r, item, end - i);
        ok = mark_listed(r->journal, item);
        if (item->is_chosen) {
            const bool is_doubled = last != NULL && strcmp(last->saved.path, item->saved.path) == 0;

            last = is_doubled ? prefer(&r->journal->temporary.catalog, last, item) : item;
        }
    }
    return ok;
}

static bool collect_chosen(const reading *r)
{
    for (copied *item = r->items; item < r->items + r->count; item++) {
        jn_scratch_item *saved = &item->saved;

        saved->flags |= item->is_needed ? 0 : JN_ITEM_OFFERED;
        if (item->is_chosen &&
            !jn_items_put(&r->journal->temporary.catalog.chosen, saved, saved->path, jn_item_target(saved))) {
            return false;
        }
    }
    return true;
}

/* The old hosts keep their files, which later snapshots may lack (undo/absent.c). */
static bool collect_moved(const reading *r)
{
    const cairn_journal_options *options = &r->journal->options;
    jn_temporary *temporary = &r->journal->temporary;

    if (options->rank != 0 || memcmp(temporary->hosts, r->old_hosts, options->ranks * sizeof *r->old_hosts) == 0) {
        return true;
    }
    for (const copied *item = r->items; item < r->items + r->count; item++) {
        const bool is_saved = item->origin != 0 && item->saved.mode != 0 && (item->saved.flags & JN_ITEM_OMITTED) == 0;

        if (is_saved && !jn_items_put(&temporary->catalog.moved, &(jn_scratch_item){0}, item->saved.path, "")) {
            return false;
        }
    }
    return true;
}

static bool combine(reading *r)
{
    jn_temporary *temporary = &r->journal->temporary;

    /* A check without a launch assumes that the ranks stay on their hosts. */
    if (temporary->is_dry) {
        memcpy(temporary->hosts, r->old_hosts, r->journal->options.ranks * sizeof *r->old_hosts);
    }
    qsort(r->items, r->count, sizeof *r->items, by_path);
    if (!choose(r)) {
        return false;
    }
    temporary->catalog.count = r->count;
    return collect_chosen(r) && collect_moved(r);
}

cairn_status jn_catalog_read(cairn_journal *journal, cairn_error *error)
{
    jn_catalog *catalog = &journal->temporary.catalog;
    reading r = {.journal = journal};

    if (catalog->is_read || journal->temporary.hosts == NULL || journal->temporary.position.attempt == 0) {
        return CAIRN_OK;
    }
    cairn_status status = read_lists(&r, error);

    if (status == CAIRN_OK && r.old_hosts != NULL && r.count > 0) {
        status = combine(&r) ? CAIRN_OK : jn_scratch_no_memory(error);
    }
    if (status != CAIRN_OK) {
        jn_catalog_free(catalog);
    }
    catalog->is_read = true;
    for (size_t i = 0; i < r.count; i++) {
        free(r.items[i].saved.path);
    }
    free(r.items);
    free(r.old_hosts);
    free(r.gone.cells);
    return status;
}

uint32_t jn_catalog_find(const cairn_journal *journal, const char *path)
{
    return jn_table_get(&journal->temporary.catalog.paths, journal->disk.files.digest(path, strlen(path)), 0);
}

bool jn_catalog_is_superseded(cairn_journal *journal, const char *path)
{
    jn_found found;

    return (jn_catalog_find(journal, path) & JN_IS_APPENDED) != 0 && jn_find_node(journal, path, &found) == 0 &&
           jn_is_stranger(journal, &found);
}

void jn_catalog_free(jn_catalog *catalog)
{
    jn_items_free(&catalog->chosen);
    jn_items_free(&catalog->moved);
    free(catalog->paths.cells);
    free(catalog->parted.data);
    *catalog = (jn_catalog){0};
}

static jn_restoration restoration_of(cairn_journal *journal, bool force, cairn_error *error)
{
    return (jn_restoration){.journal = journal,
                            .set = &journal->temporary.catalog.chosen,
                            .was_here = !was_host_away(journal),
                            .force = force,
                            .error = error};
}

cairn_status jn_catalog_check(cairn_journal *journal, const jn_plan *plan, bool force, cairn_error *error)
{
    const jn_catalog *catalog = &journal->temporary.catalog;
    cairn_status status = jn_catalog_read(journal, error);

    if (status == CAIRN_OK && catalog->conflict.status != CAIRN_OK) {
        status = jn_scratch_object(journal, force, error, "%s", catalog->conflict.text);
    }
    if (status != CAIRN_OK || catalog->chosen.count == 0) {
        return status;
    }
    return jn_check_restoration(restoration_of(journal, force, error), plan);
}

cairn_status jn_catalog_restore(cairn_journal *journal, bool force, cairn_error *error)
{
    uint64_t *here = calloc(journal->options.ranks, sizeof *here);
    size_t count = 0;

    if (here == NULL) {
        return jn_scratch_no_memory(error);
    }
    for (uint32_t rank = 0; rank < journal->options.ranks; rank++) {
        if (journal->temporary.hosts[rank] == journal->disk.files.host) {
            here[count++] = rank;
        }
    }
    if (!force) {
        jn_doubt_paths(journal, here, count, &journal->temporary.catalog.parted);
    }
    free(here);
    return jn_restore(restoration_of(journal, force, error));
}

/* Tells the restore of the processes whether this host has the file as it was at the snapshot
 * (journal.h). The undo does not notice if something else has edited a closed file in place. So a
 * file that was not open for writing must still look like its item. */
bool cairn_journal_restores(cairn_journal *journal, const char *path)
{
    char present[CAIRN_PATH_BYTES];
    struct statx about;
    uint64_t key;

    path = cairn_journal_present_path(journal, path, present);
    if (journal->temporary.scratch.is_on) {
        return jn_scratch_restores(journal, path);
    }
    (void)jn_catalog_read(journal, NULL); /* the undo has reported a failure */
    const uint32_t flags = jn_catalog_find(journal, path);
    const jn_scratch_item *item = jn_items_find(&journal->temporary.catalog.chosen, path, strlen(path));

    if ((flags & JN_IS_HERE) == 0 || jn_identify(journal, path, &about, &key) != 0) {
        return false;
    }
    return (flags & JN_IS_GUARDED) != 0 || (item != NULL && jn_item_is_alike(item, &about));
}
