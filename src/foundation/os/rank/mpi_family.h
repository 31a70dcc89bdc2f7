/* Recognises the library of an MPI by its symbols. Sonames say little: MPICH is libmpi.so.12,
 * libmpich.so.12, libmpi.so.0 or libmpi_gnu_123.so.12, and libmpiP.so is a profiler. */
#ifndef CAIRN_OS_RANK_MPI_FAMILY_H
#define CAIRN_OS_RANK_MPI_FAMILY_H

#include "foundation/os/rank/symbols.h"

typedef enum cairn_mpi_family {
    CAIRN_MPI_NONE, /* not the library of an MPI */
    CAIRN_MPI_OPEN_MPI,
    CAIRN_MPI_OPEN_MPI_6,
    CAIRN_MPI_MPICH, /* also MVAPICH, Intel MPI and Cray MPICH */
    CAIRN_MPI_STANDARD_ABI,
    CAIRN_MPI_DRAFT_ABI, /* an earlier form of it, with other values */
    CAIRN_MPI_UNKNOWN
} cairn_mpi_family;

/* The ends of messages: about an MPI without a front, an absent front `%s`, and two MPIs. */
#define CAIRN_MPI_FAMILIES_CURE                                                                                        \
    "build the program with the libmpi of Open MPI 4.1 or 5.0, MPICH, MVAPICH or Intel MPI, or with the libmpi_abi "   \
    "of MPICH 5 or Open MPI 6"
#define CAIRN_MPI_NO_FRONT_CURE "this Cairn has no %s, because its build did not find that MPI's mpi.h"
#define CAIRN_TWO_MPIS_CURE     "a process can use only one MPI"
/* That of one about another MPI without --transparent; `%s` is cairn_other_mpi_advice. */
#define CAIRN_OTHER_MPI_CURE "which is not the MPI that Cairn was built with: %s"

/* Under --transparent, a variable of each family has this value, which its own MPI_Init rejects. */
#define CAIRN_BYPASS_VALUE      "LD_PRELOAD_must_keep_libcairn-remote.so"
#define CAIRN_BYPASS_MPICH_NAME "MPIR_CVAR_BCAST_MIN_PROCS"
#define CAIRN_BYPASS_SIGN_BYTES 64 /* at most, of what cairn_shows_bypass looks for */
#define CAIRN_BYPASS_MESSAGE                                                                                           \
    "MPI_Init has failed, because the program has bypassed Cairn's MPI library and each rank would run alone: "        \
    "keep libcairn-remote.so in LD_PRELOAD, and link MPI as a shared library"

/* Whether a program's output has the words with which Open MPI or MPICH rejects that value. */
bool cairn_shows_bypass(const char *text, size_t bytes);

/* A variable that is kept from the archive's MPI reaches the companion with this before its name,
 * since mpirun forwards all that begin with OMPI_. The prefix alone is set, too. */
#define CAIRN_HELD_PREFIX "OMPI_HELD_"

typedef bool cairn_symbol_test(const void *library, const char *name);

/* The family of a library, loaded or in a file. `defines` tells whether it defines a symbol. */
cairn_mpi_family cairn_mpi_family_by(cairn_symbol_test *defines, const void *library);
cairn_mpi_family cairn_mpi_family_of(const cairn_symbols *loaded);
/* That of the MPI which Cairn was built with, and which carries the messages. */
cairn_mpi_family cairn_own_mpi_family(void);
/* For messages: "Open MPI", "an MPI of MPICH's family". */
const char *cairn_mpi_family_name(cairn_mpi_family family);
const char *cairn_other_mpi_advice(cairn_mpi_family family);
/* The file of the family's front for --transparent, or NULL if Cairn has none in any build. */
const char *cairn_mpi_family_front(cairn_mpi_family family);
/* Whether a function of the family's library works only if the front has it. The others are no
 * functions of MPI, or are left to that library. */
bool cairn_mpi_needs_front(cairn_mpi_family family, const char *function);
/* Whether the object is MPI's C library or a part of it, whose PMPI calls mean MPI's own code. */
bool cairn_is_inside_mpi(const cairn_symbols *loaded);

#endif
