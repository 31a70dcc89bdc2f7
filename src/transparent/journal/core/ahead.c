#include "transparent/journal/core/ahead.h"

#include "foundation/base/array.h"

#define MISSES_MAX 1000
#define LINE_BYTES 4096 /* anything longer is no line */

bool jn_ahead_is_abandoned(const jn_ahead_node *node)
{
    return node->misses == MISSES_MAX;
}

bool jn_ahead_is_due(const jn_ahead_node *node)
{
    return node->flags != 0 || node->bytes.count > 0;
}

jn_ahead_node *jn_ahead_find(const jn_ahead *ahead, const char *path, uint32_t rank)
{
    for (size_t i = 0; i < ahead->count; i++) {
        jn_ahead_node *node = &ahead->items[i];

        if (jn_ahead_is_due(node) && (rank == JN_ANY_RANK || rank == node->rank) && strcmp(node->path, path) == 0) {
            return node;
        }
    }
    return NULL;
}

bool jn_ahead_add(jn_ahead *ahead, const char *path, uint32_t rank, uint32_t flags, jn_range bytes)
{
    jn_ahead_node *node = jn_ahead_find(ahead, path, rank);

    if (flags == 0 && bytes.from >= bytes.to) {
        return true;
    }
    if (node == NULL) {
        char *copy = jn_copy(path);

        node = copy != NULL ? CAIRN_APPEND(ahead->items, ahead->count, ahead->capacity) : NULL;
        if (node == NULL) {
            free(copy);
            return false;
        }
        *node = (jn_ahead_node){.path = copy, .rank = rank};
    }
    node->flags |= flags;
    return jn_ranges_add(&node->bytes, bytes);
}

static void put_range(const jn_log *log, const jn_ahead_node *node, uint32_t flags, jn_range bytes)
{
    const jn_entry entry = {.kind = JN_AHEAD,
                            .flags = flags,
                            .stamp = log->stamp(log->context),
                            .offset = bytes.from,
                            .length = bytes.to - bytes.from,
                            .mode = node->rank,
                            .payload_bytes = (uint32_t)strlen(node->path)};

    (void)log->put(log->context, &entry, node->path, 0);
}

bool jn_ahead_put(const jn_ahead *ahead, const jn_log *log)
{
    bool has_entries = false;

    for (size_t i = 0; i < ahead->count; i++) {
        const jn_ahead_node *node = &ahead->items[i];

        if (node->flags != 0) {
            put_range(log, node, node->flags, (jn_range){0});
        }
        for (size_t k = 0; k < node->bytes.count; k++) {
            put_range(log, node, 0, node->bytes.items[k]);
        }
        has_entries |= jn_ahead_is_due(node);
    }
    return has_entries;
}

void jn_ahead_free(jn_ahead *ahead)
{
    for (size_t i = 0; i < ahead->count; i++) {
        free(ahead->items[i].path);
        free(ahead->items[i].bytes.items);
    }
    free(ahead->items);
    *ahead = (jn_ahead){0};
}

/* ---------------------------------------------------------------- repeated appends */

static bool file_has(const jn_files *files, const jn_append *append, jn_range range, const char *data)
{
    for (size_t got = 0; range.from < range.to; range.from += got, data += got) {
        const size_t wanted = jn_min(range.to - range.from, append->buffer_bytes);

        if (files->read(files->context, append->access, range.from, append->buffer, wanted, &got) != 0 ||
            got != wanted || memcmp(append->buffer, data, got) != 0) {
            return false;
        }
    }
    return true;
}

/* Most programs repeat their appends in order, though not always in the same portions. */
static jn_repeat match_next(const jn_ahead_node *node, const jn_files *files, const jn_append *append)
{
    const size_t first = jn_ranges_first_after(&node->bytes, node->cursor);
    jn_repeat repeat = {0};

    for (size_t i = first; i < node->bytes.count && repeat.length < append->length; i++) {
        const uint64_t from = node->bytes.items[i].from;
        const uint64_t to = jn_min(node->bytes.items[i].to, from + (append->length - repeat.length));

        if (!file_has(files, append, (jn_range){from, to}, append->data + repeat.length)) {
            return (jn_repeat){0};
        }
        repeat = (jn_repeat){{node->bytes.items[first].from, to}, repeat.length + (to - from), false};
    }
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

/* Processes that run at the same time may change their order, and single lines may come out
 * differently. */
static jn_repeat match_nearby(const jn_ahead_node *node, const jn_files *files, const jn_append *append)
{
    const jn_ranges *set = &node->bytes;
    const size_t first = jn_ranges_first_after(set, node->cursor - jn_min(node->cursor, append->buffer_bytes / 2));
    size_t got = 0;

    if (first == set->count) {
        return (jn_repeat){0};
    }
    const uint64_t start = set->items[first].from;
    const size_t wanted = jn_min(set->items[set->count - 1].to - start, append->buffer_bytes);

    if (files->read(files->context, append->access, start, append->buffer, wanted, &got) != 0) {
        return (jn_repeat){0};
    }
    for (size_t i = first; i < set->count && set->items[i].from < start + got; i++) {
        const uint64_t from = set->items[i].from;
        const size_t bytes = jn_min(set->items[i].to, start + got) - from;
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

bool jn_ahead_take(jn_ahead_node *node, jn_repeat repeat)
{
    const jn_range line = {node->line.to == repeat.range.from ? node->line.from : repeat.range.from, repeat.range.to};
    const bool is_piece = !repeat.ends_line && repeat.range.to - repeat.range.from == repeat.length;

    node->line = is_piece && line.to - line.from <= LINE_BYTES ? line : (jn_range){0};
    node->cursor = repeat.range.to;
    node->misses = 0;
    return jn_ranges_remove(&node->bytes, repeat.range);
}
