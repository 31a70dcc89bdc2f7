/* Data sieving: small pieces of a file that lie close together are moved by one system call, with
 * the gaps between them.
 *
 * To write, a sieve locks its range, reads it, puts the pieces in, and writes it back. Every other
 * write of the front takes a shared lock, so none is lost in a gap. Without locks that all hosts
 * respect, each piece is written by itself. */
#ifndef CAIRN_MPI_SIEVE_H
#define CAIRN_MPI_SIEVE_H

#include "mpi/front/io/descriptor.h"

#include <stddef.h>

typedef struct sieve_piece {
    int64_t offset, length;
    char *data;
} sieve_piece;

/* The caller sets the first three fields, and the others begin as 0. */
typedef struct sieve {
    descriptor *file;
    bool writes;
    bool is_ordered;     /* messages order this write after all earlier ones of the job */
    int64_t done;        /* bytes of the pieces */
    int failure;         /* a value of errno */
    bool has_ended;      /* by a failure, or at the end of the file */
    sieve_piece *pieces; /* that wait to be moved together */
    size_t count, capacity;
    int64_t end; /* of those pieces */
    char *image;
    size_t image_capacity;
} sieve;

/* `data` is kept until sieve_flush. Pieces that are written must not overlap. These two return
 * false once the sieve has ended. */
bool sieve_add(sieve *s, int64_t offset, int64_t length, char *data);
bool sieve_flush(sieve *s);
void sieve_free(sieve *s);

#endif
