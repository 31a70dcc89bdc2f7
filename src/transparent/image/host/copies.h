/* The directory of copies, which all ranks on all hosts fill at once. Its files never change.
 *
 *     DIGEST          a copy, named after its contents
 *     list-ID         the digests of the files in an image's section; ID is the section's digest
 *     DIGEST.claim-N  a link to the .part file of the process that is making this copy
 *     pool            in a step: a link to the directory through which steps share their copies
 *
 * An image cannot have the digests itself, because nothing is read while the program is stopped.
 * A list is a u32 version, a digest for each file (zeros: not copied), and the digest of all that.
 * It is written when its copies are durable. */
#ifndef CAIRN_IMAGE_HOST_COPIES_H
#define CAIRN_IMAGE_HOST_COPIES_H

#include "foundation/base/checksum.h"
#include "foundation/os/path.h"

const char *cairn_copy_path(char path[static CAIRN_PATH_BYTES], const char *directory, cairn_digest digest);
/* Whether the directory has this copy. Its contents are checked at a restore. */
bool cairn_copy_exists(const char *directory, cairn_digest digest, uint64_t size);
/* Whether this process would need space for it: nobody has made it, or has begun to. */
bool cairn_copy_is_lacking(const char *directory, cairn_digest digest, uint64_t size);
/* CAIRN_E_FULL: so many bytes more do not fit, or would take from the thread's reserve. */
cairn_status cairn_copies_check_space(const char *directory, uint64_t bytes, cairn_error *error);
/* No list of this directory may name the copy. Other steps keep their own links. */
void cairn_copy_remove(const char *directory, cairn_digest digest);
/* Copies `from` unless another process does. In that case it waits, or without `wait` returns
 * CAIRN_E_BUSY. CAIRN_E_MISMATCH: `from` no longer has this digest. */
cairn_status cairn_copy_make(const char *directory, int from, cairn_digest digest, bool wait, cairn_error *error);
/* Appends the contents of `from` to `to`. Returns false with errno set. */
bool cairn_copy_contents(int from, int to);

cairn_status cairn_copy_list_write(const char *directory, cairn_digest id, const cairn_digest *digests, size_t count,
                                   cairn_error *error);
/* Differs once the list has been changed or replaced, and is 0 if there is none. */
uint64_t cairn_copy_list_version(const char *directory, cairn_digest id);
/* CAIRN_E_CORRUPT: it is missing or damaged. */
cairn_status cairn_copy_list_read(const char *directory, cairn_digest id, cairn_digest *digests, size_t count,
                                  cairn_error *error);

/* Reads all copies and lists. CAIRN_E_CORRUPT: one is damaged, or a list names a copy that is
 * missing. A directory that does not exist is in order. */
cairn_status cairn_copies_verify(const char *directory, cairn_error *error);

#endif
