/* Waits until this host sees the shared files as rank 0 has restored them (coherence.h).
 *
 * Suppose that rank 0 has cut `log` back to 100 bytes, while the NFS client of another host still
 * has 150 bytes of it in its cache. A program there would continue with the wrong file. So rank 0
 * makes a *description*: a record for each directory on a network file system, followed by one for
 * each name in it that the undo has dealt with.
 *
 *   /data      a heading, with IS_CHANGED
 *   /data/log  a regular file of 100 bytes, with the digest of four samples
 *   /data/tmp  nothing has this name
 *
 * Each host refreshes its caches and compares, again and again, until it sees the same. */
#include "transparent/journal/undo/coherence.h"

#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/os/dir.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/long_wait.h"
#include "foundation/os/time.h"

#include <errno.h>
#include <fcntl.h>

#define SAMPLES      4
#define SAMPLE_BYTES ((uint64_t)32 << 10)
/* A host compares all that its own ranks have changed, and about so many other names. Otherwise the
 * load on the file server would grow with the square of the number of hosts. */
#define OTHERS_MAX    2000
#define SEVERAL_HOSTS UINT64_MAX
#define TICK_SECONDS  0.02 /* to a server, two changes of a directory in one tick look like one */

enum {
    IS_HEADING = 1, /* a directory; the records up to the next heading are names in it */
    IS_CHANGED = 2, /* the job has changed this name, or a name in this directory */
    IS_SHARED = 4   /* other jobs may change it meanwhile, so it is only refreshed */
};

/* A record of the description. */
typedef struct expected {
    uint64_t words; /* the length of the record, with its path */
    uint64_t host;  /* the host whose ranks have changed it, SEVERAL_HOSTS, or 0 */
    uint64_t size, digest;
    uint64_t samples[SAMPLES]; /* the offsets that the digest covers, ascending */
    uint32_t mode;             /* 0: nothing has this name */
    uint32_t flags;
    char path[];
} expected;

static const expected *record_at(const jn_description *description, size_t word)
{
    return word < description->count ? (const expected *)(const void *)&description->words[word] : NULL;
}

static const expected *next_record(const jn_description *description, const expected *record)
{
    return record_at(description,
                     (size_t)((const uint64_t *)(const void *)record - description->words) + record->words);
}

/* Returns 0 for a file that cannot be read. */
static uint64_t digest_samples(jn_disk *disk, const expected *record, const char *path)
{
    const jn_files *files = &disk->files;
    char data[SAMPLE_BYTES];
    uint64_t digest = 0;
    uint64_t end = 0;

    for (size_t i = 0; i < SAMPLES; i++) {
        const uint64_t from = jn_max(record->samples[i], end);
        size_t got = 0;

        end = jn_min(record->samples[i] + SAMPLE_BYTES, record->size);
        if (from < end && files->read(files->context, path, from, data, end - from, &got) == 0) {
            digest = (digest * 31) + files->digest(data, got);
        }
    }
    jn_disk_forget(disk);
    return digest;
}

/* ---------------------------------------------------------------- the description */

/* Appends a record, and frees the path. Returns false if that is NULL, or there is no memory. */
static bool add_record(jn_description *description, expected record, char *path)
{
    const size_t bytes = path == NULL ? 0 : strlen(path) + 1;

    record.words = (sizeof record + bytes + sizeof(uint64_t) - 1) / sizeof(uint64_t);
    const bool ok =
        path != NULL && CAIRN_RESERVE(description->words, description->capacity, description->count + record.words);

    if (ok) {
        char *start = memset(&description->words[description->count], 0, record.words * sizeof(uint64_t));

        memcpy(start, &record, sizeof record);
        memcpy(start + sizeof record, path, bytes);
        description->count += record.words;
    }
    free(path);
    return ok;
}

static uint64_t merge_hosts(uint64_t a, uint64_t b)
{
    if (a == 0 || a == b) {
        return b;
    }
    return b == 0 ? a : SEVERAL_HOSTS;
}

/* The samples are both ends of the file, and two of the ranges that were written back. */
static void choose_samples(expected *record, const jn_node *node)
{
    const uint64_t first = node->piece_count > 0 ? node->pieces[0].range.from : 0;
    const uint64_t last = node->piece_count > 0 ? node->pieces[node->piece_count - 1].range.from : 0;
    const uint64_t tail = record->size - jn_min(record->size, SAMPLE_BYTES);

    record->samples[1] = jn_min(jn_min(first, last), tail);
    record->samples[2] = jn_min(jn_max(first, last), tail);
    record->samples[3] = tail;
}

/* Describes a slot, if the undo has dealt with it and knows what it holds now. The node's has_size
 * and has_mode say that its contents or its mode were restored, and is_guarded that it is open at
 * the snapshot. A slot with is_aside is a name that the undo has made to move a node away. */
static bool add_name(jn_description *description, const jn_plan *plan, uint32_t at, uint64_t host, jn_disk *disk)
{
    const jn_slot *slot = &plan->slots[at];
    const jn_node *node = &plan->nodes[slot->occupant];
    const bool is_restored = slot->occupant != 0 && (node->has_size || node->has_mode || node->is_guarded);
    expected record = {.host = host, .flags = slot->is_changed ? IS_CHANGED : 0};

    if (!slot->is_changed && !is_restored) {
        return true;
    }
    const bool holds_foreign_node = slot->occupant != 0 && jn_is_foreign(node);

    if (slot->is_aside || slot->has_socket || holds_foreign_node) {
        return true;
    }
    char *path = jn_slot_path(plan, at);

    record.flags |= slot->may_be_shared ? IS_SHARED : 0;
    record.mode = slot->occupant != 0 ? node->state.mode : 0;
    if (path != NULL && S_ISREG(record.mode)) {
        record.size = node->has_size ? node->size : node->state.size;
        choose_samples(&record, node);
        record.digest = digest_samples(disk, &record, path);
    }
    return add_record(description, record, path);
}

bool jn_describe_undo(jn_description *description, const jn_plan *plan, const jn_sources *sources, jn_disk *disk)
{
    uint64_t *host_of_slot = calloc((size_t)plan->slot_count + plan->node_count + 2, sizeof *host_of_slot);

    if (host_of_slot == NULL) {
        return false;
    }
    uint64_t *host_of_node = host_of_slot + plan->slot_count + 1;
    bool ok = true;

    /* Find out which hosts have entries about each slot and each node. */
    for (uint32_t i = 1; i <= plan->item_count; i++) {
        const jn_item *item = &plan->items[i];
        const char *name = sources->headers[item->source].host;
        const uint64_t host = disk->files.digest(name, strlen(name));

        host_of_slot[item->slot] = merge_hosts(host_of_slot[item->slot], host);
        host_of_node[item->node] = item->node != 0 ? merge_hosts(host_of_node[item->node], host) : 0;
    }
    for (uint32_t i = 0; ok && i < plan->order_count; i++) {
        const uint32_t index = plan->order[i];
        const jn_node *node = &plan->nodes[index];
        const expected heading = {.host = host_of_node[index],
                                  .flags = IS_HEADING | (node->has_changed_slot ? IS_CHANGED : 0)};

        if (!S_ISDIR(node->state.mode) || !jn_survives(node) || (jn_volume_flags(plan, node) & JN_REMOTE) == 0) {
            continue;
        }
        ok = add_record(description, heading, jn_node_path(plan, index));
        for (uint32_t at = node->first_slot; ok && at != 0; at = plan->slots[at].next) {
            ok = add_name(description, plan, at, merge_hosts(host_of_slot[at], host_of_node[plan->slots[at].occupant]),
                          disk);
        }
    }
    free(host_of_slot);
    return ok;
}

/* ---------------------------------------------------------------- the comparison */

typedef struct comparison {
    const jn_description *description;
    jn_disk *disk;
    uint64_t stride;       /* one in so many of the records of other hosts is compared */
    const expected *stale; /* the first record that differs */
    const char *how;       /* in what it differs, as part of a message */
} comparison;

static comparison begin_comparison(const jn_description *description, jn_disk *disk)
{
    size_t count = 0;

    for (const expected *record = record_at(description, 0); record != NULL;
         record = next_record(description, record)) {
        count++;
    }
    return (comparison){.description = description, .disk = disk, .stride = 1 + (count / OTHERS_MAX)};
}

/* Whether this host compares the record. Each host chooses different records of the others. */
static bool is_chosen(const comparison *c, const expected *record)
{
    const jn_files *files = &c->disk->files;

    return record->host == files->host || record->host == SEVERAL_HOSTS ||
           (files->digest(record->path, strlen(record->path)) ^ files->host) % c->stride == 0;
}

/* The record after `record` if that is a name in the same directory, and else NULL. */
static const expected *next_name(const comparison *c, const expected *record)
{
    const expected *next = next_record(c->description, record);

    return next != NULL && (next->flags & IS_HEADING) == 0 ? next : NULL;
}

/* Whether this record is a heading, and it or one of its names is chosen. */
static bool is_chosen_directory(const comparison *c, const expected *heading)
{
    const expected *record = (heading->flags & IS_HEADING) != 0 ? heading : NULL;

    while (record != NULL && !is_chosen(c, record)) {
        record = next_name(c, record);
    }
    return record != NULL;
}

/* Looks at a name as the program will, through the caches. Returns how it differs, or NULL. */
static const char *compare_name(const comparison *c, const expected *record)
{
    const jn_files *files = &c->disk->files;
    jn_state state;

    jn_revalidate(record->path);
    const int failure = files->look(files->context, record->path, false, &state);

    if (failure != 0) {
        return failure == EACCES ? NULL : "cannot examine";
    }
    if ((record->flags & IS_SHARED) != 0) {
        return NULL;
    }
    if ((state.mode == 0) != (record->mode == 0)) {
        return state.mode == 0 ? "does not see the restored" : "still sees the removed";
    }
    if ((state.mode & S_IFMT) != (record->mode & S_IFMT) || (S_ISREG(state.mode) && state.size != record->size)) {
        return "sees another size or type of";
    }
    if (S_ISREG(state.mode) && digest_samples(c->disk, record, record->path) != record->digest) {
        return "sees other contents of";
    }
    return NULL;
}

/* A client caches the list of a directory apart from its names. Returns a record that is listed
 * wrongly, or NULL. */
static const expected *compare_list(const comparison *c, const expected *heading)
{
    const jn_files *files = &c->disk->files;
    const expected *record = NULL;
    cairn_dir dir = cairn_dir_open(heading->path);
    jn_table listed = {0};
    bool is_complete = true;

    while (is_complete && cairn_dir_next(&dir)) {
        is_complete = jn_table_set(&listed, files->digest(dir.name, strlen(dir.name)), 0, 1);
    }
    cairn_dir_close(&dir);
    for (record = is_complete && dir.error == 0 ? next_name(c, heading) : NULL; record != NULL;
         record = next_name(c, record)) {
        const char *name = jn_base(record->path);
        const bool is_listed = jn_table_get(&listed, files->digest(name, strlen(name)), 0) != 0;

        if ((record->flags & IS_SHARED) == 0 && is_listed != (record->mode != 0)) {
            break;
        }
    }
    free(listed.cells);
    return record;
}

/* Whether this host sees one directory as described. If not, c->stale and c->how say what
 * differs. */
static bool is_current(comparison *c, const expected *heading)
{
    jn_revalidate(heading->path);
    for (c->stale = next_name(c, heading); c->stale != NULL; c->stale = next_name(c, c->stale)) {
        c->how = is_chosen(c, c->stale) ? compare_name(c, c->stale) : NULL;
        if (c->how != NULL) {
            return false;
        }
    }
    c->stale = (heading->flags & IS_CHANGED) != 0 ? compare_list(c, heading) : NULL;
    c->how = "has an outdated list of the directory of";
    return c->stale == NULL;
}

cairn_status jn_await_coherence(const jn_description *description, jn_disk *disk, cairn_error *error)
{
    comparison c = begin_comparison(description, disk);
    const expected *furthest = NULL; /* of the records that were stale */
    cairn_long_wait wait = {.is_quiet = true};
    double waited = 0;

    for (const expected *record = record_at(description, 0); record != NULL;
         record = next_record(description, record)) {
        while (is_chosen_directory(&c, record) && !is_current(&c, record)) {
            if (furthest == NULL || c.stale > furthest) { /* progress renews the time limit */
                waited = 0;
                furthest = c.stale;
            }
            const double pause = waited < 2 ? 0.2 : 1.2;
            char host[CAIRN_HOST_NAME_BYTES];

            if (waited >= disk->stale_seconds) {
                cairn_long_wait_end(&wait);
                return cairn_fail(error, CAIRN_E_IO,
                                  "after %.0f s, host %.64s %s %.200s. Its client of the file system keeps an outdated "
                                  "cache: mount with shorter cache times, or resume later or without that host",
                                  waited, cairn_host_name(host), c.how, c.stale->path);
            }
            cairn_long_wait_in_resume(&wait, "host %s to see that %s has rolled back", cairn_host_name(host),
                                      c.stale->path);
            cairn_sleep(pause);
            waited += pause;
            jn_revalidate(c.stale->path); /* before another name of its file renews the cache */
        }
    }
    cairn_long_wait_end(&wait);
    return CAIRN_OK;
}

void jn_touch_directories(const jn_description *description)
{
    cairn_sleep(TICK_SECONDS);
    for (const expected *record = record_at(description, 0); record != NULL;
         record = next_record(description, record)) {
        if (record->flags == (IS_HEADING | IS_CHANGED)) {
            (void)utimensat(AT_FDCWD, record->path, NULL, 0);
        }
    }
}

void jn_forget_cached_names(const jn_description *description, jn_disk *disk)
{
    const comparison c = begin_comparison(description, disk);
    double lifetime = 0;

    for (const expected *record = record_at(description, 0); record != NULL;
         record = next_record(description, record)) {
        if (is_chosen_directory(&c, record)) {
            jn_revalidate(record->path);
            lifetime = lifetime > 0 ? lifetime : cairn_fs_cache_seconds(record->path);
        }
    }
    cairn_long_wait_sleep(lifetime, "the file system's cache to expire");
}
