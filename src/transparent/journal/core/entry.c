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
    const bool is_plain = (flags & JN_DIGEST) != 0 || (jn_is_pending(change) && change->mtime != JN_RUN_FELL_SHORT);
    const bool is_partial = size > change->size && size < end && (!is_plain || size % JN_SECTOR == 0);

    return size == end || (!done && (size == change->size || is_partial));
}

bool jn_is_pending(const jn_entry *change)
{
    return (change->flags & (JN_WRITE | JN_DONE | JN_SETTLED)) == JN_WRITE && change->mtime != 0;
}

void jn_sample(uint64_t size, uint64_t limit, jn_range parts[static 2])
{
    const uint64_t head = size <= limit ? size : limit / 2;

    parts[0] = (jn_range){0, head};
    parts[1] = (jn_range){size <= limit ? size : size - (limit / 2), size};
}

static bool is_name(const char *text, size_t bytes)
{
    return bytes > 0 && memchr(text, '/', bytes) == NULL && memchr(text, '\0', bytes) == NULL &&
           !(bytes <= 2 && text[0] == '.' && text[bytes - 1] == '.');
}

bool jn_entry_is_valid(const jn_entry *entry, const char *payload)
{
    const size_t bytes = entry->payload_bytes;
    const bool is_regular = jn_type(entry->node) == S_IFREG;

    if (entry->offset > JN_END || entry->length > JN_END - entry->offset || entry->size > JN_END ||
        entry->replaced.from > entry->replaced.to || entry->replaced.to > JN_END) {
        return false;
    }
    switch (entry->kind) {
    case JN_ROOT:
        return jn_type(entry->node) == S_IFDIR && bytes > 0 && payload[0] == '/' &&
               memchr(payload, '\0', bytes) == NULL;
    case JN_SEEN:
    case JN_NAME:
        return jn_type(entry->parent) == S_IFDIR && is_name(payload, bytes);
    case JN_RESERVED:
        return entry->node.volume == 0 && jn_type(entry->parent) == S_IFDIR && is_name(payload, bytes);
    case JN_AHEAD:
        return entry->node.volume == 0 && bytes > 0 && payload[0] == '/' && memchr(payload, '\0', bytes) == NULL &&
               (entry->flags & ~(uint32_t)(JN_CREATES | JN_RESIZE | JN_REMOVES)) == 0;
    case JN_BYTES:
        if ((entry->flags & JN_HOLE) != 0) {
            return is_regular && (entry->flags & JN_ZEROS) != 0 && bytes == 0;
        }
        return (is_regular || jn_type(entry->node) == S_IFLNK) && entry->length <= JN_PAYLOAD_BYTES &&
               bytes == ((entry->flags & JN_ZEROS) != 0 ? 0 : entry->length);
    case JN_KEPT:
    case JN_FILE:
    case JN_CHANGE:
        return is_regular && bytes == 0;
    case JN_ALIAS: /* that of a new node has its mount point */
        return jn_type(entry->node) != 0 && entry->node.volume == entry->parent.volume &&
               (bytes == 0 || payload[0] == '/');
    case JN_MODE:
        return jn_type(entry->node) != 0 && bytes == 0;
    case JN_PROCESS:
        return bytes == 0;
    case JN_TEMPORARY:
        return bytes > 2 && payload[0] == '/' && memchr(payload, '\0', bytes) != NULL;
    default:
        return false;
    }
}
