/* Compares the datatypes and operations of the local half with those of a real MPI in the same
 * process. MPI_NAME is the local half's function, and REAL(NAME) that of the loaded library. */
#ifndef CAIRN_TESTS_MPIS_TYPES_COMPARE_H
#define CAIRN_TESTS_MPIS_TYPES_COMPARE_H

#include "mpi/local/datatype/datatype.h"

/* An older mpi.h lacks these. */
// NOLINTBEGIN(readability-redundant-declaration)
int MPI_Type_contiguous_c(MPI_Count, MPI_Datatype, MPI_Datatype *);
int MPI_Type_vector_c(MPI_Count, MPI_Count, MPI_Count, MPI_Datatype, MPI_Datatype *);
int MPI_Type_create_hvector_c(MPI_Count, MPI_Count, MPI_Count, MPI_Datatype, MPI_Datatype *);
int MPI_Type_indexed_c(MPI_Count, const MPI_Count[], const MPI_Count[], MPI_Datatype, MPI_Datatype *);
int MPI_Type_create_hindexed_c(MPI_Count, const MPI_Count[], const MPI_Count[], MPI_Datatype, MPI_Datatype *);
int MPI_Type_create_indexed_block_c(MPI_Count, MPI_Count, const MPI_Count[], MPI_Datatype, MPI_Datatype *);
int MPI_Type_create_hindexed_block_c(MPI_Count, MPI_Count, const MPI_Count[], MPI_Datatype, MPI_Datatype *);
int MPI_Type_create_struct_c(MPI_Count, const MPI_Count[], const MPI_Count[], const MPI_Datatype[], MPI_Datatype *);
int MPI_Type_create_subarray_c(int, const MPI_Count[], const MPI_Count[], const MPI_Count[], int, MPI_Datatype,
                               MPI_Datatype *);
int MPI_Type_create_darray_c(int, int, int, const MPI_Count[], const int[], const int[], const int[], int, MPI_Datatype,
                             MPI_Datatype *);
int MPI_Type_create_resized_c(MPI_Datatype, MPI_Count, MPI_Count, MPI_Datatype *);
int MPI_Type_get_envelope_c(MPI_Datatype, MPI_Count *, MPI_Count *, MPI_Count *, MPI_Count *, int *);
int MPI_Type_get_contents_c(MPI_Datatype, MPI_Count, MPI_Count, MPI_Count, MPI_Count, int[], MPI_Aint[], MPI_Count[],
                            MPI_Datatype[]);
int MPI_Type_get_value_index(MPI_Datatype, MPI_Datatype, MPI_Datatype *);
int MPI_Op_create_c(void (*)(void *, void *, MPI_Count *, MPI_Datatype *), int, MPI_Op *);
int MPI_Reduce_local_c(const void *, void *, MPI_Count, MPI_Datatype, MPI_Op);
// NOLINTEND(readability-redundant-declaration)

/* An mpi.h may lack these, or have them as MPI_DATATYPE_NULL. */
#define TYPE_LOGICAL   0x4c00041d
#define TYPE_REAL16    0x4c00102b
#define TYPE_COMPLEX32 0x4c00202c
#define TYPE_INTEGER16 0x4c001032
#define TYPE_FLOAT16   0x4c000246
#define TYPE_BFLOAT16  0x4c00024c

/* The major number of MPICH's release. Intel MPI counts as 3. */
extern long real_release;

typedef void any_function(void);
/* Returns NULL if the library lacks the function. */
any_function *real_function(const char *name);
#define REAL(name) ((__typeof__(MPI_##name) *)real_function("MPI_" #name))

/* Ends the program with a message if the condition is false. */
#define EXPECT(condition) ((condition) ? (void)0 : fail(__FILE__, __LINE__, #condition))
_Noreturn void fail(const char *file, int line, const char *condition);
/* Adds to the description of the current case, which `fail` prints. NULL begins a new one. */
void describe(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* A random number from `low` to `high`, both included. */
int pick(int low, int high);

/* One datatype as the local half and the library have it. */
typedef struct twin {
    MPI_Datatype own, real;
    bool has_empty_part;      /* MPICH counts those among the true bounds, against the standard */
    bool has_struct;          /* or a pair: MPICH's elements and external32 are often wrong for those */
    unsigned char sizes[128]; /* of the first basic elements of the stream */
} twin;

/* A committed datatype with up to `depth` levels. Both sides agree on its bounds and contents. */
twin random_twin(int depth);
void free_twin(twin type);

void compare_packing(int rounds);
void compare_reductions(void);
void check_fixed_cases(void);

#endif
