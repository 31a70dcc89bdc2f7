/* The ranks that read and write a file for all others in a collective call, one section at a
 * time. */
#ifndef CAIRN_MPI_AGGREGATOR_H
#define CAIRN_MPI_AGGREGATOR_H

#include "mpi/front/coll/route.h"
#include "mpi/front/io/file.h"

/* `count` blocks of `length` bytes, `stride` bytes apart, from offset `at` of a section. */
typedef struct section_run {
    uint32_t at, length, count, stride;
} section_run;

/* What a parcel for an aggregator holds; its label is the sender's rank. The bytes to be written
 * follow the runs. The parcel that answers a read has the bytes alone, and the aggregator's index
 * as its label. */
typedef struct section_request {
    uint32_t count, bytes;
    section_run runs[];
} section_request;

/* Collective, in MPI_File_open: chooses the aggregators and whether to sieve, by the hints of rank
 * 0. */
void aggregator_open(file *f, MPI_Info info);

/* The rank of an aggregator. */
int aggregator_rank(const file *f, int index);
/* Serve the requests for the section at this offset. false: an error, or the end of the file. */
bool aggregator_write(file *f, MPI_Offset section, const bundle *requests);
bool aggregator_read(file *f, MPI_Offset section, const bundle *requests, bundle *replies);

#endif
