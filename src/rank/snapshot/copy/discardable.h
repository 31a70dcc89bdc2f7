/* Memory that the kernel may take back at any moment, instead of killing a process (MADV_FREE).
 *
 * A page that was taken reads as zeros from then on. So each page has a *witness*, the position of
 * one of its words that is not zero, and it is intact exactly as long as that word is not zero. A
 * page of zeros needs none. What was read of a page is valid if the page is intact afterwards.
 *
 * One thread may check while another extends. */
#ifndef CAIRN_PROCESS_SNAPSHOT_COPY_DISCARDABLE_H
#define CAIRN_PROCESS_SNAPSHOT_COPY_DISCARDABLE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The caller sets the first two, and zeroes the rest. */
typedef struct cairn_discardable {
    char *data; /* of a private mapping that ends on a border of pages */
    size_t bytes;
    uint16_t *witnesses;
    _Atomic size_t witnessed; /* bytes from the beginning */
    size_t offered;           /* the same, of those that the kernel may take */
} cairn_discardable;

/* The bytes before `end` are final: offers their pages to the kernel. It stops at the border of a
 * huge page, except at the end of the memory. Without memory for the witnesses it does nothing. */
void cairn_discardable_extend(cairn_discardable *memory, size_t end);
bool cairn_discardable_is_intact(const cairn_discardable *memory, size_t begin, size_t end);
/* Withdraws the offer. False: a page is lost. */
bool cairn_discardable_pin(cairn_discardable *memory);
/* Frees the witnesses, not the memory. */
void cairn_discardable_free(cairn_discardable *memory);

#endif
