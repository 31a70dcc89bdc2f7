/* Checksums for a file in DIR that cannot have one of its own, because it grows or because another
 * program reads it. They are in a second file, whose name has CAIRN_SUMS_SUFFIX added, and are kept up
 * to date while the run goes on. So they hold after a kill too, and also show that the file is gone.
 *
 * That file has a record for each block, which covers only bytes that are durable. It is not synced,
 * and failures to write it are ignored: a record that is missing or damaged only checks nothing. */
#ifndef CAIRN_RUNDIR_SUMS_H
#define CAIRN_RUNDIR_SUMS_H

#include <cairn/status.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CAIRN_SUMS_SUFFIX      ".sums"
#define CAIRN_SUMS_BLOCK_BYTES 65536

/* The writer for a file that grows. It begins as zeros. */
typedef struct cairn_sums {
    bool is_open;
    int data, records;
    uint64_t block; /* the first that may be incomplete */
} cairn_sums;

/* Covers the file that `fd` has open up to `end`. These bytes must be durable. */
void cairn_sums_extend(cairn_sums *sums, int fd, uint64_t end);
void cairn_sums_close(cairn_sums *sums);
/* Syncs a file, and covers all of it. A missing or empty one gets no checksums. */
void cairn_sums_complete(const char *path);
/* This must precede any other change to the file than an append, and its removal. */
cairn_status cairn_sums_remove(const char *path, cairn_error *error);
/* As cairn_replace_file, and the new file has checksums. */
cairn_status cairn_sums_replace(const char *path, const void *data, size_t bytes, cairn_error *error);

/* Checks the blocks that have bytes from `from` on. CAIRN_E_CORRUPT names the file. */
cairn_status cairn_sums_check(const char *path, uint64_t from, cairn_error *error);

#endif
