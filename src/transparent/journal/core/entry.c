/* What follows from a single entry (entry.h): which sizes its call can have left, and whether a
 * stored entry is possible at all. The recorder and the undo share these rules, so that they agree
 * on what counts as a change by somebody else.
 *
 * For example, a file has 100 bytes, and an entry announces a write of 1000 at its end. Until the
 * call is known to have succeeded, the sizes 100, 1100, 512 and 1024 all follow from it, since the
 * write may not have begun or may have ended early. Any other size is not the job's. */
#include "transparent/journal/core/entry.h"

#include <string.h>

jn_id jn_id_in(const jn_files *files, uint32_t flags, jn_id parent, const char *name, const jn_state *state)
{
    jn_id id = jn_id_of(parent, state);

    if ((flags & JN_BY_PATH) != 0 && state->mode != 0) {
        const uint64_t words[] = {parent.inode, files->digest(name, strlen(name))};

        id.inode = files->digest(words, sizeof words);
    }
    return id;
}

bool jn_size_follows(const jn_entry *change, uint64_t size)
{
    const uint32_t flags = change->flags;
    const bool done = (flags & JN_DONE) != 0;

    if ((flags & JN_SETTLED) != 0 || (flags & (JN_WRITE | JN_RESIZE | JN_ANY_SIZE)) == 0) {
        return size == change->size;
    }
    if ((flags & JN_ANY_SIZE) != 0) {
        return true;
    }
    if ((flags & JN_RESIZE) != 0) {
        return size == change->offset || (!done && size == change->size);
    }
    const uint64_t end = jn_max(change->size, change->offset + change->length);
    /* A plain write that is cut short ends at a sector. Any other call may end anywhere. */
    const bool is_plain = (flags & JN_DIGEST) != 0 || (jn_is_pending(change) && change->mtime != JN_RUN_FELL_SHORT);
    const bool can_end_there = !is_plain || size % JN_SECTOR == 0;
    const bool is_partial = size > change->size && size < end && can_end_there;

    return size == end || (!done && (size == change->size || is_partial));
}

bool jn_is_pending(const jn_entry *change)
{
    /* Of the entries that are not settled, only those of a grant have a time. */
    return (change->flags & (JN_WRITE | JN_DONE | JN_SETTLED)) == JN_WRITE && change->mtime != 0;
}

void jn_sample(uint64_t size, uint64_t limit, jn_range parts[static 2])
{
    const uint64_t head = size <= limit ? size : limit / 2;

    parts[0] = (jn_range){0, head};
    parts[1] = (jn_range){size <= limit ? size : size - (limit / 2), size};
}

/* Whether the text is one component of a path, other than "." and "..". */
static bool is_name(const char *text, size_t bytes)
{
    if (bytes == 0 || memchr(text, '/', bytes) != NULL || memchr(text, '\0', bytes) != NULL) {
        return false;
    }
    const bool is_dots = bytes <= 2 && text[0] == '.' && text[bytes - 1] == '.';

    return !is_dots;
}

static bool is_absolute_path(const char *text, size_t bytes)
{
    return bytes > 0 && text[0] == '/' && memchr(text, '\0', bytes) == NULL;
}

/* With these bounds, no sum of an offset and a length overflows. */
static bool has_valid_numbers(const jn_entry *entry)
{
    const bool has_valid_range = entry->offset <= JN_END && entry->length <= JN_END - entry->offset;
    const bool has_valid_replaced = entry->replaced.from <= entry->replaced.to && entry->replaced.to <= JN_END;

    return has_valid_range && has_valid_replaced && entry->size <= JN_END;
}

bool jn_entry_is_valid(const jn_entry *entry, const char *payload)
{
    const size_t bytes = entry->payload_bytes;
    const bool is_regular = jn_type(entry->node) == S_IFREG;

    if (!has_valid_numbers(entry)) {
        return false;
    }
    switch (entry->kind) {
    case JN_ROOT:
        return jn_type(entry->node) == S_IFDIR && is_absolute_path(payload, bytes);
    case JN_SEEN:
    case JN_NAME:
        return jn_type(entry->parent) == S_IFDIR && is_name(payload, bytes);
    case JN_RESERVED:
        return entry->node.volume == 0 && jn_type(entry->parent) == S_IFDIR && is_name(payload, bytes);
    case JN_AHEAD:
        return entry->node.volume == 0 && is_absolute_path(payload, bytes) &&
               (entry->flags & ~(uint32_t)(JN_CREATES | JN_RESIZE | JN_REMOVES)) == 0;
    case JN_BYTES:
        if ((entry->flags & JN_HOLE) != 0) {
            return is_regular && (entry->flags & JN_ZEROS) != 0 && bytes == 0;
        }
        return (is_regular || jn_type(entry->node) == S_IFLNK) && entry->length <= JN_PAYLOAD_BYTES &&
               bytes == ((entry->flags & JN_ZEROS) != 0 ? 0 : entry->length);
    case JN_FILE:
        return is_regular;
    case JN_KEPT:
        return jn_type(entry->node) != 0 && jn_type(entry->node) != S_IFDIR && bytes == 0;
    case JN_CHANGE:
        return is_regular && bytes == 0;
    case JN_ALIAS: /* for a node that was created anew, the payload is its mount point */
        return jn_type(entry->node) != 0 && entry->node.volume == entry->parent.volume &&
               (bytes == 0 || payload[0] == '/');
    case JN_MODE:
        return jn_type(entry->node) != 0;
    case JN_PROCESS:
        return bytes == 0;
    case JN_TEMPORARY:
        return bytes > 2 && payload[0] == '/' && memchr(payload, '\0', bytes) != NULL;
    default:
        return false;
    }
}
