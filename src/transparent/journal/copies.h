/* The entry of a write has a digest of its bytes, by which an undo recognises them in the file.
 * These functions add one where the usual digest falls short: for a write of more than
 * JN_PAYLOAD_BYTES, and for a call by which the kernel copies from one file to another, as `cp` and
 * `cat` make it. */
#ifndef CAIRN_JOURNAL_COPIES_H
#define CAIRN_JOURNAL_COPIES_H

#include "transparent/journal/state.h"

#include <sys/uio.h>

/* Adds the digest of the source to the change, if the call is such a copy. An undo can then tell
 * that another job has only made the same copy (core/same.h). */
void jn_describe_copy(const jn_request *request, jn_entry *change);
/* The most that such a copy can write, whatever it asks for. JN_END for any other call. */
uint64_t jn_copied_bytes(const jn_request *request);
/* Adds the digest of a long write, if that goes to the file's position and is no append. `parts`
 * are its buffers in the caller's memory. */
void jn_describe_long_write(const jn_request *request, const struct iovec *parts, jn_entry *change);

#endif
