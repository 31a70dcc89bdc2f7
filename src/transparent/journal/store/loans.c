/* Lets a segment refer to the copy of a temporary file, instead of storing its old bytes again
 * (loans.h).
 *
 * Each copy that might serve is *offered*, by the inode of its file. When the segment first saves
 * bytes of that file, it syncs the copy's pack and keeps it by a hard link. For each entry it then
 * reads the same range from the copy, and stores a reference only if the bytes are equal. After any
 * failure the entry simply keeps its payload. A reference has the pack's inode as its `digest`, and
 * the start of the copy as its `size`. */
#include "transparent/journal/store/loans.h"

#include "foundation/base/array.h"
#include "foundation/base/checksum.h"
#include "foundation/base/invariant.h"
#include "foundation/os/file.h"
#include "foundation/os/path.h"
#include "transparent/journal/store/disk.h"

#include <fcntl.h>
#include <inttypes.h>

typedef struct loan {
    enum { OFFERED, LINKED, UNUSABLE } state;
    char *pack;
    uint64_t start; /* of the copy in the pack */
    uint64_t link;  /* the inode of the pack, which names the segment's hard link to it */
} loan;

struct jn_loans {
    loan *items;
    size_t count, capacity;
    jn_table by_inode; /* the index plus 1 */
    jn_lender lender;
    char data[JN_PAYLOAD_BYTES];
};

void jn_offer_loan(jn_loans **loans, uint64_t inode, const char *pack, uint64_t start)
{
    if (*loans == NULL) {
        *loans = calloc(1, sizeof **loans);
        if (*loans == NULL) {
            return;
        }
        (*loans)->lender.fd = -1;
    }
    jn_loans *all = *loans;
    loan *added = CAIRN_APPEND(all->items, all->count, all->capacity);

    if (added != NULL) {
        *added = (loan){.pack = jn_copy(pack), .start = start};
        added->state = added->pack != NULL ? OFFERED : UNUSABLE;
        (void)jn_table_set(&all->by_inode, inode, 0, (uint32_t)all->count);
    }
}

void jn_free_loans(jn_loans *loans)
{
    if (loans == NULL) {
        return;
    }
    for (size_t i = 0; i < loans->count; i++) {
        free(loans->items[i].pack);
    }
    cairn_close(&loans->lender.fd);
    free(loans->by_inode.cells);
    free(loans->items);
    free(loans);
}

/* Reads the bytes to which a record refers. In the pack they are in chunks, each behind a head. */
static bool read_bytes(jn_lender *lender, const char *directory, jn_name name, const jn_entry *reference, char *data)
{
    char kept[CAIRN_PATH_BYTES];

    CAIRN_ASSERT(jn_is_borrowed(reference));
    if (lender->fd < 0 || lender->link != reference->digest) {
        name.kind = "kept";
        (void)cairn_path_format(lender->path, NULL, "%s/%016" PRIx64, jn_path(kept, directory, name),
                                reference->digest);
        cairn_close(&lender->fd);
        lender->fd = open(lender->path, O_RDONLY | O_CLOEXEC);
        lender->link = reference->digest;
    }
    if (reference->length > JN_PAYLOAD_BYTES) {
        return false;
    }
    for (uint64_t done = 0; done < reference->length;) {
        const uint64_t offset = reference->offset + done;
        const uint64_t heads = ((offset / JN_PAYLOAD_BYTES) + 1) * JN_CHUNK_HEAD_BYTES;
        const size_t bytes = jn_min(reference->length - done, JN_PAYLOAD_BYTES - (offset % JN_PAYLOAD_BYTES));

        if (cairn_pread_all(lender->fd, data + done, bytes, reference->size + heads + offset) != (ssize_t)bytes) {
            return false;
        }
        done += bytes;
    }
    return true;
}

/* The pack and the link are durable before any record refers to them. */
static bool link_pack(jn_writer *writer, loan *offer)
{
    char earlier[CAIRN_PATH_BYTES];
    struct stat about;

    if (stat(offer->pack, &about) != 0) {
        return false;
    }
    if (jn_sync_path(offer->pack) != 0) {
        return false;
    }
    offer->link = about.st_ino;

    /* `keep` changes two fields, which are put back. The recorder may still be using the path in
     * `kept`. And the pack keeps its other name, so the segment holds no more space than before. */
    memcpy(earlier, writer->kept, sizeof earlier);
    const uint64_t held = writer->held;
    const bool is_linked = writer->log.keep(writer, offer->pack, offer->link) != NULL;

    writer->held = held;
    memcpy(writer->kept, earlier, sizeof earlier);
    return is_linked;
}

void jn_borrow(jn_writer *writer, jn_entry *entry, const void *payload)
{
    jn_loans *loans = writer->loans;

    if (loans == NULL || entry->kind != JN_BYTES || entry->payload_bytes != entry->length) {
        return;
    }
    const uint32_t at = jn_table_get(&loans->by_inode, entry->node.inode, 0);

    if (at == 0 || entry->length == 0) {
        return;
    }
    loan *offer = &loans->items[at - 1];
    jn_entry reference = *entry;

    if (offer->state == OFFERED) {
        offer->state = link_pack(writer, offer) ? LINKED : UNUSABLE;
    }
    reference.flags |= JN_LINKED;
    reference.digest = offer->link;
    reference.size = offer->start;
    reference.payload_bytes = 0;
    if (offer->state == LINKED &&
        read_bytes(&loans->lender, writer->directory, writer->name, &reference, loans->data) &&
        memcmp(loans->data, payload, entry->length) == 0) {
        *entry = reference;
    }
}

bool jn_read_borrowed(jn_lender *lender, const char *directory, jn_name name, jn_record *record, void *payload)
{
    jn_entry *entry = &record->entry;

    if (!read_bytes(lender, directory, name, entry, payload)) {
        return false;
    }
    entry->flags &= ~(uint32_t)JN_LINKED;
    entry->digest = entry->size = 0;
    entry->payload_bytes = (uint32_t)entry->length;
    return record->payload_check == cairn_digest_of(payload, entry->payload_bytes).low &&
           jn_entry_is_valid(entry, payload);
}
