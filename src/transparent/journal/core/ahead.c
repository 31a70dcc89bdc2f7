/* The list of what is ahead of the program (ahead.h), its stored form, and the test whether an
 * append repeats bytes that are ahead.
 *
 * The list has only the ranges of those bytes, so an append is compared with the file itself. It
 * matches if it continues the last match, or if it is whole lines nearby. Suppose that a file has
 * "a\nX\nb\n", and X is another job's line. The ranges 0-2 and 4-6 are then ahead. An append of
 * "a\nb\n" matches both, and so do two appends of "b\n" and "a\n". */
#include "transparent/journal/core/ahead.h"

#include "foundation/base/array.h"

#define MISSES_MAX 1000 /* after so many appends without a match, the search is given up */
#define LINE_BYTES 4096 /* anything longer is no line */

bool jn_ahead_is_abandoned(const jn_ahead_node *node)
{
    return node->misses == MISSES_MAX;
}

bool jn_ahead_is_due(const jn_ahead_node *node)
{
    return (node->left != JN_LEFT_LINES && node->left != JN_LEFT_LINGERED) || node->bytes.count > 0;
}

bool jn_ahead_is_hidden(const jn_ahead_node *node)
{
    return node->left == JN_LEFT_HIDDEN || node->left == JN_LEFT_LINGERING;
}

void jn_ahead_catch_up(jn_ahead_node *node)
{
    const bool has_lingered = node->left == JN_LEFT_LINGERING || node->left == JN_LEFT_LINGERED;

    node->left = has_lingered ? JN_LEFT_LINGERED : JN_LEFT_LINES;
}

/* FNV-1a */
static uint64_t hash_of(const char *path)
{
    uint64_t hash = UINT64_C(0xcbf29ce484222325);

    for (; *path != '\0'; path++) {
        hash = (hash ^ (unsigned char)*path) * UINT64_C(0x100000001b3);
    }
    return hash;
}

/* Puts the last node at the head of two chains: that of its path and rank, and that of its path for
 * any rank. Paths with the same hash share their chains. */
static bool index_last(jn_ahead *ahead)
{
    jn_ahead_node *node = &ahead->items[ahead->count - 1];
    const uint64_t hash = hash_of(node->path);

    node->older_of_rank = jn_table_get(&ahead->newest, hash, node->rank);
    node->older_of_any = jn_table_get(&ahead->newest, hash, JN_ANY_RANK);
    if (!jn_table_set(&ahead->newest, hash, node->rank, (uint32_t)ahead->count)) {
        return false;
    }
    return jn_table_set(&ahead->newest, hash, JN_ANY_RANK, (uint32_t)ahead->count);
}

static jn_ahead_node *find(const jn_ahead *ahead, const char *path, uint32_t rank, bool is_hidden)
{
    uint32_t at = ahead->count > 0 ? jn_table_get(&ahead->newest, hash_of(path), rank) : 0;

    while (at != 0) {
        jn_ahead_node *node = &ahead->items[at - 1];
        const bool is_of_kind = jn_ahead_is_due(node) && jn_ahead_is_hidden(node) == is_hidden;
        const bool is_of_rank = rank == JN_ANY_RANK || rank == node->rank;

        if (is_of_kind && is_of_rank && strcmp(node->path, path) == 0) {
            return node;
        }
        at = rank == JN_ANY_RANK ? node->older_of_any : node->older_of_rank;
    }
    return NULL;
}

jn_ahead_node *jn_ahead_find(const jn_ahead *ahead, const char *path, uint32_t rank)
{
    return find(ahead, path, rank, false);
}

jn_ahead_node *jn_ahead_find_hidden(const jn_ahead *ahead, const char *path)
{
    return find(ahead, path, JN_ANY_RANK, true);
}

static jn_ahead_node *add_node(jn_ahead *ahead, const char *path, uint32_t rank)
{
    char *copy = jn_copy(path);
    jn_ahead_node *node = copy != NULL ? CAIRN_APPEND(ahead->items, ahead->count, ahead->capacity) : NULL;

    if (node == NULL) {
        free(copy);
        return NULL;
    }
    *node = (jn_ahead_node){.path = copy, .rank = rank};
    return index_last(ahead) ? node : NULL;
}

static bool add(jn_ahead *ahead, const char *path, uint32_t rank, jn_left left, jn_range bytes)
{
    jn_ahead_node *node = jn_ahead_find(ahead, path, rank);

    if (left == JN_LEFT_LINES && bytes.from >= bytes.to) {
        return true;
    }
    node = node != NULL ? node : add_node(ahead, path, rank);
    if (node == NULL) {
        return false;
    }
    if (node->left == JN_LEFT_LINES) {
        node->left = left;
    } else if (left != JN_LEFT_LINES && left != node->left) {
        node->left = JN_LEFT_MIXED;
    }
    return jn_ranges_add(&node->bytes, bytes);
}

bool jn_ahead_add_lines(jn_ahead *ahead, const char *path, uint32_t rank, jn_range bytes)
{
    return add(ahead, path, rank, JN_LEFT_LINES, bytes);
}

bool jn_ahead_add_directory(jn_ahead *ahead, const char *path, uint32_t rank)
{
    return add(ahead, path, rank, JN_LEFT_DIRECTORY, (jn_range){0});
}

static bool add_hidden(jn_ahead *ahead, const char *path, uint32_t rank, jn_left left, const jn_state *state)
{
    jn_ahead_node *node = jn_ahead_find_hidden(ahead, path);

    node = node != NULL ? node : add_node(ahead, path, rank);
    if (node == NULL) {
        return false;
    }
    node->rank = rank;
    node->left = left;
    node->size = state->size;
    node->mtime = state->mtime;
    return true;
}

bool jn_ahead_hide(jn_ahead *ahead, const char *path, uint32_t rank, const jn_state *state)
{
    return add_hidden(ahead, path, rank, JN_LEFT_HIDDEN, state);
}

bool jn_ahead_linger(jn_ahead *ahead, const char *path, uint32_t rank, const jn_state *state)
{
    return add_hidden(ahead, path, rank, JN_LEFT_LINGERING, state);
}

bool jn_ahead_add_creation(jn_ahead *ahead, const char *path, uint32_t rank, uint64_t size)
{
    if (!add(ahead, path, rank, JN_LEFT_CREATED, (jn_range){0})) {
        return false;
    }
    jn_ahead_find(ahead, path, rank)->size = size;
    return true;
}

bool jn_is_cache(const char *path)
{
    static const char name[] = "/__pycache__";

    return memmem(path, strlen(path), name, sizeof name - 1) != NULL;
}

bool jn_ahead_describes(const jn_ahead_node *hidden, const jn_state *state)
{
    return S_ISREG(state->mode) && state->size == hidden->size && state->mtime == hidden->mtime;
}

void jn_ahead_free(jn_ahead *ahead)
{
    for (size_t i = 0; i < ahead->count; i++) {
        free(ahead->items[i].path);
        free(ahead->items[i].bytes.items);
    }
    free(ahead->items);
    free(ahead->newest.cells);
    *ahead = (jn_ahead){0};
}

/* ---------------------------------------------------------------- the stored entries
 *
 * A node is stored as one JN_AHEAD entry for its directory or file, and one without flags for each
 * range of bytes. `mode` is the rank, and `digest` is 1 for a lingering file. */

static const uint32_t STORED_FLAGS[] = {
    [JN_LEFT_LINES] = 0,
    [JN_LEFT_CREATED] = JN_RESIZE,
    [JN_LEFT_HIDDEN] = JN_REMOVES,
    [JN_LEFT_LINGERING] = JN_REMOVES,
    [JN_LEFT_DIRECTORY] = JN_CREATES,
    [JN_LEFT_MIXED] = JN_CREATES | JN_RESIZE,
    [JN_LEFT_LINGERED] = 0,
};

static jn_left left_of(const jn_entry *entry)
{
    switch (entry->flags) {
    case 0:
        return JN_LEFT_LINES;
    case JN_RESIZE:
        return JN_LEFT_CREATED;
    case JN_REMOVES:
        return entry->digest != 0 ? JN_LEFT_LINGERING : JN_LEFT_HIDDEN;
    case JN_CREATES:
        return JN_LEFT_DIRECTORY;
    default:
        return JN_LEFT_MIXED;
    }
}

bool jn_ahead_entry_is_hidden(const jn_entry *entry)
{
    return entry->kind == JN_AHEAD && entry->flags == JN_REMOVES;
}

bool jn_ahead_entry_lingers(const jn_entry *entry)
{
    return entry->kind == JN_AHEAD && left_of(entry) == JN_LEFT_LINGERING;
}

bool jn_ahead_load(jn_ahead *ahead, const char *path, uint32_t rank, const jn_entry *entry)
{
    const jn_left left = left_of(entry);

    if (left == JN_LEFT_HIDDEN || left == JN_LEFT_LINGERING) {
        return add_hidden(ahead, path, rank, left, &(jn_state){.size = entry->size, .mtime = entry->mtime});
    }
    if (left == JN_LEFT_CREATED) {
        return jn_ahead_add_creation(ahead, path, rank, entry->size);
    }
    return add(ahead, path, rank, left, jn_range_of(entry));
}

static void put_entry(const jn_log *log, const jn_ahead_node *node, uint32_t flags, jn_range bytes)
{
    const jn_entry entry = {.kind = JN_AHEAD,
                            .flags = flags,
                            .stamp = log->stamp(log->context),
                            .offset = bytes.from,
                            .length = bytes.to - bytes.from,
                            .size = node->size,
                            .mtime = node->mtime,
                            .digest = node->left == JN_LEFT_LINGERING,
                            .mode = node->rank,
                            .payload_bytes = (uint32_t)strlen(node->path)};

    (void)log->put(log->context, &entry, node->path, 0);
}

bool jn_ahead_put(const jn_ahead *ahead, const jn_log *log)
{
    bool has_entries = false;

    for (size_t i = 0; i < ahead->count; i++) {
        const jn_ahead_node *node = &ahead->items[i];

        if (node->rank == JN_ANY_RANK) {
            continue;
        }
        if (STORED_FLAGS[node->left] != 0) {
            put_entry(log, node, STORED_FLAGS[node->left], (jn_range){0});
        }
        for (jn_range range = {0}; !node->is_accepted && jn_ranges_next(&node->bytes, range.to, &range);) {
            put_entry(log, node, 0, range);
        }
        has_entries |= jn_ahead_is_due(node);
    }
    return has_entries;
}

/* ---------------------------------------------------------------- repeated appends */

static bool file_has(const jn_files *files, const jn_append *append, jn_range range, const char *data)
{
    for (size_t got = 0; range.from < range.to; range.from += got, data += got) {
        const size_t wanted = jn_min(range.to - range.from, append->buffer_bytes);

        if (files->read(files->context, append->access, range.from, append->buffer, wanted, &got) != 0) {
            return false;
        }
        if (got != wanted || memcmp(append->buffer, data, got) != 0) {
            return false;
        }
    }
    return true;
}

/* Compares the append with the bytes that follow the last match. Most programs repeat their appends
 * in order, though not always in the same portions. */
static jn_repeat match_next(const jn_ahead_node *node, const jn_files *files, const jn_append *append)
{
    jn_range next = {.to = node->cursor};
    jn_repeat repeat = {0};

    while (repeat.length < append->length && jn_ranges_next(&node->bytes, next.to, &next)) {
        const uint64_t from = next.from;
        const uint64_t to = jn_min(next.to, from + (append->length - repeat.length));

        if (!file_has(files, append, (jn_range){from, to}, append->data + repeat.length)) {
            return (jn_repeat){0};
        }
        if (repeat.length == 0) {
            repeat.range.from = from;
        }
        repeat.range.to = to;
        repeat.length += to - from;
    }
    /* The rest of the append can be added only behind a whole line, or at the end of the file. */
    const bool can_continue =
        repeat.length > 0 && (append->data[repeat.length - 1] == '\n' || repeat.range.to == append->file_size);

    return repeat.length == append->length || can_continue ? repeat : (jn_repeat){0};
}

/* Returns the offset in `text` at which the append fills all of it or whole lines, or `bytes`. */
static size_t find_lines(const char *text, size_t bytes, const jn_append *append)
{
    if (append->data[append->length - 1] != '\n' && bytes != append->length) {
        return bytes;
    }
    for (size_t at = 0; at + append->length <= bytes;) {
        const char *end = memchr(text + at, '\n', bytes - at);

        if (memcmp(text + at, append->data, append->length) == 0) {
            return at;
        }
        at = end != NULL ? (size_t)(end - text) + 1 : bytes;
    }
    return bytes;
}

/* Searches one buffer's worth of the file around the last match. Processes that run at the same
 * time may change their order, and single lines may come out differently. */
static jn_repeat match_nearby(const jn_ahead_node *node, const jn_files *files, const jn_append *append)
{
    const jn_ranges *set = &node->bytes;
    jn_range next = {0};
    size_t got = 0;

    if (!jn_ranges_next(set, node->cursor - jn_min(node->cursor, append->buffer_bytes / 2), &next)) {
        return (jn_repeat){0};
    }
    const uint64_t start = next.from;
    const size_t wanted = jn_min(jn_ranges_hull(set).to - start, append->buffer_bytes);

    if (files->read(files->context, append->access, start, append->buffer, wanted, &got) != 0) {
        return (jn_repeat){0};
    }
    for (next.to = start; jn_ranges_next(set, next.to, &next) && next.from < start + got;) {
        const uint64_t from = next.from;
        const size_t bytes = jn_min(next.to, start + got) - from;
        const size_t at = find_lines(append->buffer + (from - start), bytes, append);

        if (at < bytes) {
            return (jn_repeat){{from + at, from + at + append->length}, append->length, false};
        }
    }
    return (jn_repeat){0};
}

jn_repeat jn_ahead_match(jn_ahead_node *node, const jn_files *files, const jn_append *append)
{
    if (jn_ahead_is_abandoned(node) || append->length == 0) {
        return (jn_repeat){0};
    }
    jn_repeat repeat = match_next(node, files, append);

    repeat = repeat.length > 0 ? repeat : match_nearby(node, files, append);
    repeat.ends_line = repeat.length < append->length || append->data[append->length - 1] == '\n';
    node->misses += repeat.length == 0;
    return repeat;
}

/* A line may be written in pieces, and its end may come out differently. So `line` keeps the pieces
 * that have matched, which repeats.c then writes again. */
bool jn_ahead_take(jn_ahead_node *node, jn_repeat repeat)
{
    const jn_range line = {node->line.to == repeat.range.from ? node->line.from : repeat.range.from, repeat.range.to};
    const bool is_piece = !repeat.ends_line && repeat.range.to - repeat.range.from == repeat.length;

    node->line = is_piece && line.to - line.from <= LINE_BYTES ? line : (jn_range){0};
    node->cursor = repeat.range.to;
    node->misses = 0;
    return jn_ranges_remove(&node->bytes, repeat.range);
}
