/* stdio calls glibc's own `read` and `write`, which no wrapper can hide. But it does so through a
 * table of functions, in which this file replaces entries. No code is changed, and where the table
 * is not as expected, the journal's listener gets these writes, as it does those of wide streams.
 * */
#include "transparent/image/agent/reads/reads.h"
#include "transparent/image/agent/writes/writes.h"

#include <linux/futex.h>
#include <stdio.h>
#include <sys/mman.h>

#define READ_ENTRY      14
#define WRITE_ENTRY     15
#define NO_CANCELLATION 2 /* in _flags2: the mode "c" of fopen */

/* NOLINTBEGIN(readability-identifier-naming): glibc's */
ssize_t _IO_file_read(FILE *stream, void *data, ssize_t bytes);
ssize_t _IO_file_write(FILE *stream, const void *data, ssize_t bytes);
extern void *_IO_file_jumps[];
extern void *_IO_wfile_jumps[];
/* NOLINTEND(readability-identifier-naming) */

static ssize_t read_stream(FILE *stream, void *data, ssize_t bytes)
{
    const ssize_t got = CAIRN_NAMED(SYS_read, stream->_fileno, data, CAIRN_NEXT(_IO_file_read)(stream, data, bytes));

    return cairn_ends_count(stream->_fileno, (size_t)bytes, got);
}

static ssize_t write_named(FILE *stream, const void *data, ssize_t bytes)
{
    return CAIRN_NAMED(SYS_write, stream->_fileno, data, CAIRN_NEXT(_IO_file_write)(stream, data, bytes));
}

/* Returns how much was written. glibc's own function makes the rest of a short write. */
static ssize_t write_stream(FILE *stream, const void *data, ssize_t bytes)
{
    const struct iovec part = {(void *)data, (size_t)bytes};
    long done = 0;

    if (bytes <= 0 || (stream->_flags2 & NO_CANCELLATION) != 0 ||
        !cairn_write_try(&(cairn_write){SYS_write, stream->_fileno, &part, 1, 0, part.iov_len}, &done)) {
        return write_named(stream, data, bytes);
    }
    if (cairn_agent_result(done) < 0) {
        stream->_flags |= _IO_ERR_SEEN;
        return 0;
    }
    stream->_offset += stream->_offset >= 0 ? done : 0;
    return done == bytes ? done : done + write_named(stream, (const char *)data + done, bytes - done);
}

/* The kernel adds 0 to the word. */
static bool is_writable(void *word)
{
    return CAIRN_SYSTEM_CALL(SYS_futex, word, FUTEX_WAKE_OP_PRIVATE, 0, 0, word,
                             FUTEX_OP(FUTEX_OP_ADD, 0, FUTEX_OP_CMP_EQ, 0)) >= 0;
}

static void replace(void **functions, int index, void *function)
{
    const void *expected = index == READ_ENTRY ? (void *)CAIRN_NEXT(_IO_file_read) : (void *)CAIRN_NEXT(_IO_file_write);

    if (functions == NULL || functions[index] != expected) {
        return;
    }
    void **entry = &functions[index];
    const uintptr_t page = (uintptr_t)entry / CAIRN_PAGE_BYTES * CAIRN_PAGE_BYTES;

    if (is_writable((void *)entry)) {
        *entry = function;
    } else if (CAIRN_SYSTEM_CALL(SYS_mprotect, page, CAIRN_PAGE_BYTES, PROT_READ | PROT_WRITE) == 0) {
        *entry = function;
        (void)CAIRN_SYSTEM_CALL(SYS_mprotect, page, CAIRN_PAGE_BYTES, PROT_READ);
    }
}

/* The last one only names its calls, where a cut could not tell the descriptor (continue.h). */
void cairn_stdio_redirect(void)
{
    replace(*CAIRN_NEXT(_IO_file_jumps), WRITE_ENTRY, (void *)write_stream);
    replace(*CAIRN_NEXT(_IO_file_jumps), READ_ENTRY, (void *)read_stream);
    replace(*CAIRN_NEXT(_IO_wfile_jumps), READ_ENTRY, (void *)read_stream);
    if (!CAIRN_ARCH_KEEPS_FIRST_ARGUMENT) {
        replace(*CAIRN_NEXT(_IO_wfile_jumps), WRITE_ENTRY, (void *)write_named);
    }
}
