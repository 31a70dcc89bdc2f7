/* Compares a whole file with what the journal knows (same.h). There are two proofs.
 *
 * The journal does not keep what the job writes, but it has a digest of each write.
 * jn_compare_written goes through the writes since the file was last empty. If they cover the file
 * from its start without a gap, and each digest matches, the file has the job's bytes. For example,
 * the writes 0..100 and 100..150 prove a file of 150 bytes. A file of 100 has only begun.
 *
 * jn_has_old_bytes compares with the snapshot's bytes themselves. The journal has all of those only
 * if the job has replaced the file as a whole. */
#include "transparent/journal/core/same.h"

#include "foundation/base/invariant.h"
#include "transparent/journal/core/review.h"

#include <string.h>

static bool read_exactly(const jn_files *files, const char *path, uint64_t offset, char *data, size_t bytes)
{
    size_t got = 0;

    return files->read(files->context, path, offset, data, bytes, &got) == 0 && got == bytes;
}

/* The digest of a single part is its plain digest, so it can be compared with that of a write. */
void jn_digest_more(jn_digested *all, const jn_files *files, const char *data, size_t bytes)
{
    const uint64_t pair[] = {all->digest, files->digest(data, bytes)};

    all->digest = all->length == 0 ? pair[1] : files->digest(pair, sizeof pair);
    all->length += bytes;
}

static bool digest_range(const jn_files *files, const char *path, jn_range range, char *buffer, size_t sample,
                         uint64_t *digest)
{
    jn_digested all = {0};

    for (uint64_t at = range.from; at < range.to; at += sample) {
        const size_t bytes = jn_min(range.to - at, sample);

        if (!read_exactly(files, path, at, buffer, bytes)) {
            return false;
        }
        jn_digest_more(&all, files, buffer, bytes);
    }
    *digest = all.digest;
    return true;
}

void jn_describe_source(jn_entry *copy, const jn_files *files, const char *path, jn_range range, char *buffer,
                        size_t sample)
{
    uint64_t digest = 0;

    if (digest_range(files, path, range, buffer, sample, &digest)) {
        copy->copied = (jn_digested){range.to - range.from, digest};
    }
}

static bool is_change_by_job(const jn_plan *plan, const jn_item *item)
{
    return item->entry.kind == JN_CHANGE && !plan->sources[item->source].is_undo;
}

static bool empties(const jn_entry *change)
{
    return has(change, JN_CREATES | JN_RESIZE) && change->offset == 0;
}

/* The item of the job's first change of the node, or 0. */
static uint32_t first_change(const jn_plan *plan, const jn_node *node)
{
    uint32_t at = node->first_item;

    while (at != 0 && !is_change_by_job(plan, &plan->items[at])) {
        at = plan->items[at].next;
    }
    return at;
}

/* The bytes of a change that a digest covers. */
static jn_digested digested_by(const jn_plan *plan, const jn_entry *change)
{
    if (!has(change, JN_WRITE)) {
        return (jn_digested){0};
    }
    if (!has(change, JN_DIGEST) || change->copied.length == change->length) {
        return change->copied;
    }
    return (jn_digested){jn_min(change->length, plan->sample), change->digest};
}

/* Whether the job's first change of an old file has emptied, removed or overwritten all of it. A
 * write counts too, since the job's O_TRUNC has no entry if another job has just emptied the
 * file. */
bool jn_is_saved_whole(const jn_plan *plan, const jn_node *node)
{
    const uint32_t first = first_change(plan, node);
    const jn_entry *change = &plan->items[first].entry;
    uint64_t old_size = JN_END;

    if (first == 0) {
        return false;
    }
    if (!has(change, JN_WRITE)) {
        return empties(change) || has(change, JN_REMOVES);
    }
    for (uint32_t at = node->first_item; at != first; at = plan->items[at].next) {
        if (plan->items[at].entry.kind == JN_FILE) {
            old_size = plan->items[at].entry.size;
        }
    }
    return !has(change, JN_APPEND) && change->offset == 0 && digested_by(plan, change).length >= old_size;
}

/* Whether `item` was written later. Within one source the log offset decides, since reuse.c may
 * have moved an item behind later ones. */
static bool is_after(const jn_item *item, const jn_item *other)
{
    return item->source == other->source ? item->log_offset > other->log_offset : item > other;
}

/* The first item after `item` that is about a new file with the node's inode, or 0. */
static uint32_t next_birth(const jn_plan *plan, const jn_node *node, uint32_t item)
{
    uint32_t at = node->first_item;

    while (at != 0 && (!is_after(&plan->items[at], &plan->items[item]) || !has(&plan->items[at].entry, JN_CREATES))) {
        at = plan->items[at].next;
    }
    return at;
}

/* The item with which the job has last begun to fill the file, or 0. If the job was ended just
 * after a truncation, a file that is not empty is compared with what the job wrote before. */
static uint32_t last_beginning(const jn_plan *plan, const jn_node *own, uint32_t end, jn_present file)
{
    const uint32_t first = first_change(plan, own);
    uint32_t emptied = has(&plan->items[first].entry, JN_WRITE) && jn_is_saved_whole(plan, own) ? first : 0;
    uint32_t filled = 0;

    for (uint32_t at = own->first_item; at != end; at = plan->items[at].next) {
        const jn_entry *change = &plan->items[at].entry;

        if (!is_change_by_job(plan, &plan->items[at])) {
            continue;
        }
        if (empties(change)) {
            emptied = at;
        }
        if (has(change, JN_WRITE | JN_MAPPED | JN_CREATES)) {
            filled = emptied;
        }
    }
    return file.size > 0 && filled != 0 ? filled : emptied;
}

jn_likeness jn_compare_written(jn_plan *plan, const jn_node *own, uint32_t item, jn_present file)
{
    const uint32_t end = next_birth(plan, own, item);
    const uint32_t emptied = last_beginning(plan, own, end, file);
    uint64_t proved = 0; /* the bytes before this offset */
    bool has_writes = false;

    for (uint32_t at = emptied; at != 0 && at != end; at = plan->items[at].next) {
        if (!is_change_by_job(plan, &plan->items[at])) {
            continue;
        }
        const jn_entry *change = &plan->items[at].entry;
        const jn_digested expected = digested_by(plan, change);
        const jn_range range = {change->offset, change->offset + expected.length};
        uint64_t found = 0;

        has_writes |= has(change, JN_WRITE | JN_MAPPED);
        if (expected.length == 0) {
            continue;
        }
        if (range.from > proved) {
            return JN_UNPROVED;
        }
        /* Where a write was never made, others may have appended. */
        if (expected.length > file.size - range.from) {
            const bool was_made = has(change, JN_DONE | JN_SETTLED) || plan->items[at].next != end;

            return was_made || proved == file.size ? JN_BEGUN : JN_UNPROVED;
        }
        if (!digest_range(plan->files, file.path, range, plan->buffer, plan->sample, &found)) {
            return JN_BEGUN; /* it has just been emptied */
        }
        if (found != expected.digest) {
            return JN_UNPROVED;
        }
        proved = jn_max(proved, range.to);
    }
    if (emptied == 0) {
        return JN_UNPROVED;
    }
    return proved == file.size && has_writes == (file.size > 0) ? JN_EQUAL : JN_CONTINUED;
}

/* Whether the file has `data` at this offset. */
static bool file_has(const jn_plan *plan, jn_present file, uint64_t offset, const char *data, size_t bytes)
{
    CAIRN_ASSERT(bytes <= plan->sample); /* they are read into plan->buffer */
    return read_exactly(plan->files, file.path, offset, plan->buffer, bytes) && memcmp(plan->buffer, data, bytes) == 0;
}

/* Whether the file has the bytes of this JN_BYTES item. */
static bool has_saved_item(jn_plan *plan, uint32_t item, jn_present file)
{
    const jn_range saved = jn_range_of(&plan->items[item].entry);

    for (uint64_t at = saved.from; at < saved.to; at += plan->sample) {
        const size_t bytes = jn_min(saved.to - at, plan->sample);
        const char *old = jn_read_piece(plan, &(jn_piece){{at, at + bytes}, item});

        if (old == NULL || !file_has(plan, file, at, old, bytes)) {
            return false;
        }
    }
    return true;
}

/* Compares the file with an old one that the job has replaced, and that a link of the journal
 * keeps. */
static bool has_kept_bytes(jn_plan *plan, const jn_node *old, jn_present file)
{
    const jn_range all = {0, file.size};
    uint64_t expected = 0;
    uint64_t found = 0;

    if (old->path == NULL || old->state.size != file.size) {
        return false;
    }
    if (!digest_range(plan->files, old->path, all, plan->buffer, plan->sample, &expected)) {
        return false;
    }
    return digest_range(plan->files, file.path, all, plan->buffer, plan->sample, &found) && found == expected;
}

bool jn_has_old_bytes(jn_plan *plan, const jn_node *old, jn_present file)
{
    const uint32_t first = first_change(plan, old);
    uint64_t compared = 0;

    if (jn_type(old->id) != S_IFREG) {
        return false;
    }
    if (first == 0) {
        return has_kept_bytes(plan, old, file);
    }
    if (!jn_is_saved_whole(plan, old)) {
        return false;
    }
    for (uint32_t at = old->first_item; at != first; at = plan->items[at].next) {
        if (plan->items[at].entry.kind != JN_BYTES || plan->items[at].source != plan->items[first].source) {
            continue;
        }
        if (!has_saved_item(plan, at, file)) {
            return false;
        }
        compared += plan->items[at].entry.length;
    }
    return compared == file.size;
}
