/* What the parts of layer_calls.c share. */
#ifndef CAIRN_TEST_CALLS_H
#define CAIRN_TEST_CALLS_H

#include <mpi.h>
#include <stddef.h>
#include <stdint.h>

extern MPI_Comm on; /* the communicator that is tried, and what is asked of it all the time */
extern int rank, size, next, before;

/* To the digest of what this process has got since the last line. */
void add(const void *data, size_t bytes);
void add_int(int value);
void add_status(const MPI_Status *status, MPI_Datatype type);
/* A line with everybody's digest. */
void say(const char *what);

void arguments(void);
void digits(void);
void nested_datatypes(void);
void topologies(void);
void persistent_collectives(void);
void intercommunicators(void);
void files(void);
void windows(void);
void releases(void);
void newer_calls(void);
void profiling(void);

#endif
