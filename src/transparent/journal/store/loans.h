/* Old bytes that DIR already has are not stored a second time.
 *
 * A snapshot copies temporary files into a *pack*, a file that holds many copies. When the program
 * then overwrites such a file, the old bytes are usually those of its copy. The segment *borrows*
 * them: it keeps the pack by a hard link, and its JN_BYTES record has the flag JN_LINKED instead of
 * a payload. `digest` then names the link, and `size` is where the copy begins in the pack.
 *
 * The writer compares the bytes first, and the reader returns an ordinary entry, so the core never
 * sees a loan. */
#ifndef CAIRN_JOURNAL_STORE_LOANS_H
#define CAIRN_JOURNAL_STORE_LOANS_H

#include "transparent/journal/store/segment.h"

#define JN_CHUNK_HEAD_BYTES 24 /* before each JN_PAYLOAD_BYTES of a copy without holes */

typedef struct jn_loans jn_loans;

/* Says that the file with this inode may still have the bytes of its copy, which begins at `start`
 * in `pack`. *loans is NULL at first. Without memory the offer is dropped. */
void jn_offer_loan(jn_loans **loans, uint64_t inode, const char *pack, uint64_t start);
/* Accepts NULL. */
void jn_free_loans(jn_loans *loans);
/* Turns the entry into a reference if writer->loans has its payload. */
void jn_borrow(jn_writer *writer, jn_entry *entry, const void *payload);

static inline bool jn_is_borrowed(const jn_entry *stored)
{
    return stored->kind == JN_BYTES && (stored->flags & JN_LINKED) != 0;
}

/* The link that was read last. Set `fd` to -1, and close it in the end. */
typedef struct jn_lender {
    int fd;
    uint64_t link;
    char path[CAIRN_PATH_BYTES];
} jn_lender;

/* Reads the payload of a borrowed record of this segment, and makes the record an ordinary one.
 * Returns false if lender->path is missing or damaged. */
bool jn_read_borrowed(jn_lender *lender, const char *directory, jn_name name, jn_record *record, void *payload);

#endif
