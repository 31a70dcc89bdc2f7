/* The C half of the Fortran module (cairn.F90). Users of other compilers build it themselves, so it
 * uses only Cairn's public headers.
 *
 *   entries.c      errors, and the protected states by name
 *   watch.c        protected memory that the program frees
 *   variables.c    variables at a fixed address
 *   allocatable.c  allocatable arrays, with allocatable.inc
 *   callbacks.c    save and load
 *   loop.c         the stored state, restore, safe points and stops */
#ifndef CAIRN_FORTRAN_BINDING_H
#define CAIRN_FORTRAN_BINDING_H

#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif

#include "descriptor.h"

#include <cairn/mpi.h>
#include <search.h>
#include <stdio.h>
#include <stdlib.h>

#if defined(__GNUC__)
#pragma GCC diagnostic ignored "-Wmissing-prototypes" /* of cairn_fortran_*: they are in cairn.F90 */
#endif

enum { ALLOCATABLE_RANK_MAX = 7 };

/* The types cairn_sink, cairn_source and allocation of cairn.F90. */
typedef struct sink {
    cairn_sink *handle;
    int status;
} sink;

typedef struct source {
    cairn_cursor cursor;
    int status, old_rank, old_count;
} source;

typedef struct allocation {
    int64_t lower[ALLOCATABLE_RANK_MAX], upper[ALLOCATABLE_RANK_MAX];
    void *data;
    int rank, is_allocated, replace;
} allocation;

typedef void (*accessor)(void *descriptor, allocation *a);

/* A state that Fortran has protected. */
typedef struct fortran_entry {
    state_name name; /* first: it is the key */
    cairn_region *region;

    /* A variable at a fixed address; `data` is NULL for the other kinds. */
    void *data;
    size_t element_bytes;
    bool may_hold_addresses; /* it has a derived type, and has not been checked */
    cairn_layout layout;
    void *watched; /* watch.c */
    struct fortran_entry *next_watched;

    /* An allocatable array. Its lower bounds, and then whether it is allocated, are NAME.bounds. */
    accessor access;
    void *descriptor;
    element of;
    int rank;
    cairn_region *bounds_region;
    int64_t bounds[ALLOCATABLE_RANK_MAX + 1];
    bool bounds_loaded;

    void (*save)(sink *);
    void (*load)(source *);
} entry;

/* Ends the program outside MPI_Init and MPI_Finalize, where regions do not exist either. */
cairn_process *cairn_f_process(void);

/* Every procedure with a `stat` argument ends in one of these two. They store the status, or end
 * the job if `stat` is absent and the status is not CAIRN_OK. The second is for errors that the
 * library has not seen. */
void cairn_f_finish(cairn_status status, const char *procedure, int *stat);
void cairn_f_refuse(cairn_status status, const char *procedure, const char *subject, const char *why, int *stat);

/* NULL: refused. */
entry *cairn_f_entry_named(const CFI_cdesc_t *name, const char *procedure, int *stat);
entry *cairn_f_entry_new(const CFI_cdesc_t *name, const char *procedure, int *stat);
/* Frees a new entry unless the status is CAIRN_OK. */
void cairn_f_finish_entry(entry *e, cairn_status status, const char *procedure, int *stat);
/* Warns of addresses in variables of derived types that were protected since the last call. */
void cairn_f_check_entries(void);

/* Sets the address at which the program must not free this entry's memory. NULL: none. */
void cairn_f_watch(entry *e, void *data);
/* An entry whose memory was freed, or NULL. */
const entry *cairn_f_freed(void);

static inline state_name bounds_name(const state_name *name)
{
    state_name bounds;

    (void)snprintf(bounds.text, sizeof bounds.text, "%.100s.bounds", name->text);
    return bounds;
}

#endif
