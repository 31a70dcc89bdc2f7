/* RUNDIR_OUTPUT_COPY: the end of what `cairn run` has printed on standard output and standard
 * error, for the web UI and for other hosts. Like all stored output, only its owner can read it.
 *
 * It is plain text of at most CAIRN_OUTPUT_COPY_BYTES_MAX. Once its beginning has been dropped, its
 * first line is "cairn: the first N bytes of the output are not kept". Output is collected in
 * memory and saved at most once a second, so a program that prints gigabytes does not wait for DIR.
 * The file stays open, and is flushed each time so that NFS shows it to other hosts. */
#ifndef CAIRN_SUPERVISOR_OUTPUT_COPY_H
#define CAIRN_SUPERVISOR_OUTPUT_COPY_H

#include "foundation/base/pack.h"

#define CAIRN_OUTPUT_COPY_BYTES_MAX  ((size_t)1 << 20)
#define CAIRN_OUTPUT_COPY_BYTES_KEPT ((size_t)1 << 18) /* when the beginning is dropped */

/* Begins as zeros, but for `dir`. */
typedef struct cairn_output_copy {
    const char *dir; /* NULL: no copy is kept */
    bool has_begun;
    bool is_open;
    int fd;
    uint64_t size;      /* of the open file */
    cairn_pack pending; /* output that is not saved */
    uint64_t skipped;   /* bytes between the end of the file and `pending` */
    double due;         /* of the next save, by cairn_monotonic */
} cairn_output_copy;

/* Allows saving, also of earlier output. A new run does not continue the copy of the previous one. */
void cairn_output_copy_begin(cairn_output_copy *copy, bool is_new_run);
void cairn_output_copy_add(cairn_output_copy *copy, const char *data, size_t bytes);
/* Saves what is pending, if that is due. After a failure, as on a full disk, it stays pending. */
void cairn_output_copy_save(cairn_output_copy *copy, double now);
/* Saves what is pending, and frees it. */
void cairn_output_copy_end(cairn_output_copy *copy);

typedef struct cairn_output_copy_start {
    uint64_t dropped;    /* bytes of the output */
    size_t notice_bytes; /* of the first line, which stands in for them */
} cairn_output_copy_start;

cairn_output_copy_start cairn_output_copy_read_start(int fd);

#endif
