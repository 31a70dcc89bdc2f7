/* Reads the temporary files that a rank of release 0.3.0 or older has saved, so that such snapshots
 * can still be resumed. Those releases wrote no list and no pack, but one file in the form of a
 * journal's segment (journal/store/segment.h).
 *
 * That file has a JN_TEMPORARY entry for each path. The contents follow as JN_BYTES entries, whose
 * inode field is the index of the path's entry. This file turns the entries into items with
 * JN_ITEM_OLDER. The contents stay in the segment, where packs.c reads them. */
#include "foundation/base/array.h"
#include "foundation/base/checksum.h"
#include "foundation/base/fail.h"
#include "foundation/os/file.h"
#include "transparent/journal/temporary/store/store.h"

#include <fcntl.h>

/* `at` is the record's offset in the file. Its payload is the path, a NUL, and a link's target. */
static bool add_path(const cairn_journal *journal, int fd, uint64_t at, const jn_record *record, jn_scratch_items *set)
{
    static const uint32_t flags[][2] = {{JN_OMITTED, JN_ITEM_OMITTED}, {JN_LINKED, JN_ITEM_LINKED},
                                        {JN_APPEND, JN_ITEM_APPENDED}, {JN_RESIZE, JN_ITEM_REWRITTEN},
                                        {JN_PRIVATE, JN_ITEM_PRIVATE}, {JN_WRITE, JN_ITEM_HELD},
                                        {JN_MAPPED, JN_ITEM_MAPPED}};
    const jn_entry *entry = &record->entry;
    const size_t bytes = jn_min(entry->payload_bytes, 2 * (size_t)CAIRN_PATH_BYTES);
    char text[(2 * CAIRN_PATH_BYTES) + 2] = "";
    char present[CAIRN_PATH_BYTES];
    jn_scratch_item item = {.mode = entry->mode,
                            .flags = JN_ITEM_OLDER,
                            .size = entry->size,
                            .mtime = (uint64_t)entry->mtime,
                            .key = entry->digest,
                            .stamp = entry->stamp};
    const ssize_t got = cairn_pread_all(fd, text, bytes, at + sizeof *record);

    if (got != entry->payload_bytes || cairn_digest_of(text, bytes).low != record->payload_check || text[0] != '/') {
        return false;
    }
    for (size_t i = 0; i < CAIRN_COUNT_OF(flags); i++) {
        item.flags |= (entry->flags & flags[i][0]) != 0 ? flags[i][1] : 0;
    }
    return jn_items_put(set, &item, journal != NULL ? cairn_journal_present_path(journal, text, present) : text,
                        text + strlen(text) + 1);
}

/* The records of one file follow each other, so the item describes them as one range. */
static bool add_bytes(uint64_t at, const jn_record *record, jn_scratch_items *set)
{
    const jn_entry *entry = &record->entry;

    if (entry->kind != JN_BYTES || entry->node.inode >= set->count) {
        return false;
    }
    jn_scratch_item *item = &set->items[entry->node.inode];

    item->offset = at - item->stored;
    item->stored += jn_record_bytes(entry);
    item->digest = jn_add_chunk(item->digest, &(jn_chunk){entry->offset, entry->payload_bytes, record->payload_check});
    return true;
}

cairn_status jn_read_older(const cairn_journal *journal, const char *directory, jn_name name, jn_scratch_items *set,
                           cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    jn_header header;
    jn_record record = {0};
    int64_t mtime;
    const cairn_status status = jn_read_header(directory, name, &header, &mtime, error);

    if (status != CAIRN_OK) {
        return status;
    }
    int fd = open(jn_path(path, directory, name), O_RDONLY | O_CLOEXEC);
    bool ok = (header.flags & JN_FINISHED) != 0;

    for (uint64_t at = sizeof header; ok; at += jn_record_bytes(&record.entry)) {
        const ssize_t got = cairn_pread_all(fd, &record, sizeof record, at);

        if (got == 0 && at >= header.durable) {
            break;
        }
        if (got != (ssize_t)sizeof record || record.check != jn_record_check(&record, at)) {
            ok = false;
        } else if (record.entry.kind == JN_TEMPORARY) {
            ok = add_path(journal, fd, at, &record, set);
        } else {
            ok = add_bytes(at, &record, set);
        }
    }
    cairn_close(&fd);
    return ok ? CAIRN_OK : cairn_fail(error, CAIRN_E_CORRUPT, "%s is incomplete or damaged", path);
}
