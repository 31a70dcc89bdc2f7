/* The temporary files of all ranks at a snapshot, and those that this host gets. */
#include "foundation/base/array.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/path.h"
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
    return journal->options.rank == 0
               ? cairn_replace_file(path_of_hosts(path, journal, generation), hosts, bytes, error)
               : CAIRN_OK;
}

bool jn_was_away(const cairn_journal *journal)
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

/* `each` ends the reading with CAIRN_E_STOPPED. */
cairn_status jn_temporary_read(const char *directory, jn_name name, jn_each each, void *context, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    jn_header header;
    int64_t mtime;
    cairn_status status = jn_read_header(directory, name, &header, &mtime, error);

    if (status == CAIRN_E_NOT_FOUND || (status == CAIRN_OK && (header.flags & JN_FINISHED) == 0)) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s is missing or incomplete", jn_path(path, directory, name));
    }
    status = status == CAIRN_OK ? jn_read_entries(directory, name, &header, false, each, context, error) : status;
    return status == CAIRN_E_STOPPED ? CAIRN_OK : status;
}

static cairn_status track_again(void *context, const jn_entry *entry, const char *payload, uint64_t place,
                                cairn_error *error)
{
    char present[CAIRN_PATH_BYTES];

    (void)place, (void)error;
    if (entry->kind == JN_TEMPORARY && entry->mode != 0) {
        (void)jn_track(context, cairn_journal_present_path(context, payload, present),
                       JN_USAGE_CHANGES | ((entry->flags & JN_APPEND) != 0 ? JN_USAGE_APPENDS : 0) |
                           ((entry->flags & JN_RESIZE) != 0 ? JN_USAGE_REWRITES : 0));
    }
    return entry->kind == JN_TEMPORARY ? CAIRN_OK : CAIRN_E_STOPPED;
}

cairn_status jn_temporary_resume(cairn_journal *journal, cairn_error *error)
{
    const cairn_journal_position position = journal->temporary.position;
    const jn_name name = {"temporary", position.generation, position.attempt, journal->options.rank};
    const jn_files *files = &journal->disk.files;
    char path[CAIRN_PATH_BYTES];
    jn_state state = {0};

    return files->look(files->context, jn_path(path, journal->directory, name), true, &state) == 0 && state.mode == 0
               ? CAIRN_OK
               : jn_temporary_read(journal->directory, name, track_again, journal, error);
}

typedef struct reading {
    cairn_journal *journal;
    uint64_t *old_hosts;
    uint32_t rank, index;
    jn_table gone; /* the index plus 1 of the last entry that found a path empty, by path and origin */
} reading;

static cairn_status add(void *context, const jn_entry *entry, const char *payload, uint64_t place, cairn_error *error)
{
    reading *r = context;
    jn_catalog *catalog = &r->journal->temporary.catalog;

    (void)place;
    if (entry->kind != JN_TEMPORARY) {
        return CAIRN_E_STOPPED;
    }
    char buffer[CAIRN_PATH_BYTES];
    const char *present = cairn_journal_present_path(r->journal, payload, buffer);
    const size_t rest = entry->payload_bytes - strlen(payload); /* the NUL, and a link's target */
    char *path = calloc(1, strlen(present) + rest + 1);

    if (path == NULL || !CAIRN_RESERVE(catalog->items, catalog->capacity, catalog->count + 1)) {
        free(path);
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory for the list of temporary files");
    }
    /* NOLINTNEXTLINE(bugprone-not-null-terminated-result): calloc has left a NUL behind it */
    memcpy(stpcpy(path, present), payload + entry->payload_bytes - rest, rest);
    catalog->items[catalog->count++] =
        (jn_copied){.entry = *entry,
                    .path = path,
                    .rank = r->rank,
                    .index = r->index++,
                    .origin = (entry->flags & JN_PRIVATE) != 0 ? r->old_hosts[r->rank] : 0};
    return CAIRN_OK;
}

/* The index tells a list that is lost from one that a rank never had to write. */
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

            if (!jn_is(name, "temporary") || name.generation != position.generation ||
                name.attempt != position.attempt || jn_table_get(&seen, name.rank, 0) != 0) {
                continue;
            }
            (void)jn_table_set(&seen, name.rank, 0, 1);
            r->rank = name.rank;
            r->index = 0;
            r->old_hosts = r->old_hosts != NULL ? r->old_hosts : read_hosts(journal, position.generation);
            status = r->old_hosts != NULL && name.rank < journal->options.ranks
                         ? jn_temporary_read(journal->directory, name, add, r, error)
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
    const jn_copied *a = left;
    const jn_copied *b = right;
    const int order = strcmp(a->path, b->path);

    if (order != 0 || a->origin != b->origin) {
        return order != 0 ? order : a->origin < b->origin ? -1 : 1;
    }
    return (a->entry.stamp < b->entry.stamp) - (a->entry.stamp > b->entry.stamp);
}

static bool is_gone(const reading *r, const jn_copied *item)
{
    const jn_copied *items = r->journal->temporary.catalog.items;

    for (size_t length = strlen(item->path); length > 0; length--) {
        if (item->path[length] == '\0' || item->path[length] == '/') {
            const uint32_t at = jn_table_get(&r->gone, r->journal->disk.files.digest(item->path, length), item->origin);

            if (at != 0 && items[at - 1].entry.stamp >= item->entry.stamp) {
                return true;
            }
        }
    }
    return false;
}

static bool mark(cairn_journal *journal, const char *path, size_t length, uint32_t flags)
{
    jn_table *paths = &journal->temporary.catalog.paths;
    const uint64_t key = journal->disk.files.digest(path, length);

    return jn_table_set(paths, key, 0, jn_table_get(paths, key, 0) | flags);
}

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

/* `copies` are those of one file. Nothing shows which ranks only read it, so all that were on its
 * host get it, unless it is still being written. */
static void place(const reading *r, jn_copied *copies, size_t count)
{
    jn_temporary *temporary = &r->journal->temporary;
    const uint64_t here = r->journal->disk.files.host;
    const bool is_file = !S_ISDIR(copies->entry.mode);
    const jn_copied *near = NULL;
    const jn_copied *far = NULL;
    bool is_held = false;

    for (const jn_copied *copy = copies; copy < copies + count; copy++) {
        if (copy->entry.mode != 0) {
            *(copy->origin == 0 || temporary->hosts[copy->rank] == here ? &near : &far) = copy;
            is_held |= (copy->entry.flags & JN_WRITE) != 0;
            copies->entry.flags |= copy->entry.flags & (JN_APPEND | JN_RESIZE); /* how any rank has used it */
        }
    }
    if (is_file && near != NULL && far != NULL) {
        (void)cairn_fail(&temporary->catalog.conflict, CAIRN_E_BUSY,
                         "ranks %" PRIu32 " and %" PRIu32 " share %.200s on their host's own disk, and are on "
                         "different hosts now. Place them on one host",
                         near->rank, far->rank, copies->path);
    }
    const bool is_offered = near == NULL && had_host(r, copies->origin);

    temporary->catalog.parted = is_offered ? copies->path : temporary->catalog.parted;
    copies->is_needed = near != NULL;
    copies->is_chosen = near != NULL || (is_offered && !is_held && (copies->entry.flags & JN_OMITTED) == 0);
}

/* Two hosts have had this path. Their directories become one. */
static jn_copied *prefer(jn_catalog *catalog, jn_copied *a, jn_copied *b)
{
    if (a->is_needed && b->is_needed && !(S_ISDIR(a->entry.mode) && S_ISDIR(b->entry.mode))) {
        (void)cairn_fail(&catalog->conflict, CAIRN_E_BUSY,
                         "ranks %" PRIu32 " and %" PRIu32 " each have a file %.200s on their host's own disk, and are "
                         "on one host now. Place them on different hosts",
                         a->rank, b->rank, a->path);
    }
    jn_copied *winner = a->is_needed || !b->is_needed ? a : b;

    (winner == a ? b : a)->is_chosen = false;
    return winner;
}

static bool choose(reading *r)
{
    cairn_journal *journal = r->journal;
    jn_catalog *catalog = &journal->temporary.catalog;
    jn_copied *last = NULL;
    bool ok = true;

    for (size_t i = catalog->count; ok && i-- > 0;) {
        const jn_copied *item = &catalog->items[i];

        if ((item->entry.flags & JN_MAPPED) != 0) {
            ok = mark(journal, item->path, strlen(item->path), JN_IS_HERE | JN_IS_GUARDED);
        } else if ((item->entry.flags & JN_WRITE) != 0) {
            ok = mark(journal, item->path, strlen(item->path), JN_IS_GUARDED);
        } else if (item->entry.mode == 0) {
            ok = jn_table_set(&r->gone, journal->disk.files.digest(item->path, strlen(item->path)), item->origin,
                              (uint32_t)i + 1);
        }
    }
    for (size_t i = 0, end = 0; ok && i < catalog->count; i = end) {
        jn_copied *item = &catalog->items[i];
        const size_t length = strlen(item->path);

        while (end < catalog->count && strcmp(catalog->items[end].path, item->path) == 0 &&
               catalog->items[end].origin == item->origin) {
            end++;
        }
        if (item->entry.mode == 0 || is_gone(r, item)) {
            continue;
        }
        place(r, item, end - i);
        ok = mark(journal, item->path, length,
                  JN_LISTED | ((item->entry.flags & JN_OMITTED) == 0 ? JN_COMES_BACK : 0) |
                      (item->is_chosen ? JN_IS_HERE : 0) |
                      ((item->entry.flags & (JN_APPEND | JN_RESIZE | JN_OMITTED)) == JN_APPEND ? JN_IS_APPENDED : 0));
        for (size_t at = 1; ok && at < length; at++) {
            ok = item->path[at] != '/' || mark(journal, item->path, at, JN_LISTED | JN_COMES_BACK);
        }
        if (item->is_chosen) {
            last = last != NULL && strcmp(last->path, item->path) == 0 ? prefer(catalog, last, item) : item;
        }
    }
    return ok;
}

cairn_status jn_catalog_read(cairn_journal *journal, cairn_error *error)
{
    jn_catalog *catalog = &journal->temporary.catalog;
    reading r = {.journal = journal};

    if (catalog->is_read || journal->temporary.hosts == NULL || journal->temporary.position.attempt == 0) {
        return CAIRN_OK;
    }
    cairn_status status = read_lists(&r, error);

    if (status == CAIRN_OK && r.old_hosts != NULL && catalog->count > 0) {
        qsort(catalog->items, catalog->count, sizeof *catalog->items, by_path);
        status = choose(&r) ? CAIRN_OK : cairn_fail(error, CAIRN_E_NOMEM, "no memory for the list of temporary files");
    }
    if (status != CAIRN_OK) {
        jn_catalog_free(catalog);
    }
    catalog->is_read = true;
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
    for (size_t i = 0; i < catalog->count; i++) {
        free(catalog->items[i].path);
    }
    free(catalog->items);
    free(catalog->paths.cells);
    *catalog = (jn_catalog){0};
}
