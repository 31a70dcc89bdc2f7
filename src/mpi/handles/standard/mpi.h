/* The standard ABI of MPI 5.0, as far as the front and the local half use it. It takes the place of
 * an MPI's mpi.h when they are compiled for that ABI, and is not for programs. The test
 * mpi.mpis_standard compares every constant and prototype here with a real mpi.h.
 *
 * The standard declares a handle as a pointer to an incomplete type. Here it is an integer of that
 * size, which is passed in the same way, so that the code for MPICH's handles serves both. */
#ifndef CAIRN_MPI_STANDARD_MPI_H
#define CAIRN_MPI_STANDARD_MPI_H

#include <stdint.h>

// NOLINTBEGIN(readability-identifier-naming): the standard's names
typedef intptr_t MPI_Comm, MPI_Datatype, MPI_Errhandler, MPI_File, MPI_Group, MPI_Info, MPI_Message, MPI_Op,
    MPI_Request, MPI_Session, MPI_Win;
typedef intptr_t MPI_Aint;
typedef int64_t MPI_Count, MPI_Offset;
typedef int MPI_Fint;
typedef void *MPI_T_pvar_handle, *MPI_T_pvar_session;

typedef struct {
    int MPI_SOURCE, MPI_TAG, MPI_ERROR;
    int MPI_internal[5];
} MPI_Status;

// clang-format off
/* A name without a value has that of the name before it, plus 1. */
enum {
    MPI_VERSION = 5, MPI_SUBVERSION = 0, MPI_ABI_VERSION = 1, MPI_ABI_SUBVERSION = 0,

    /* handles */
    MPI_OP_NULL = 0x20, MPI_SUM, MPI_MIN, MPI_MAX, MPI_PROD,
    MPI_BAND = 0x28, MPI_BOR, MPI_BXOR,
    MPI_LAND = 0x30, MPI_LOR, MPI_LXOR,
    MPI_MINLOC = 0x38, MPI_MAXLOC,
    MPI_REPLACE = 0x3c, MPI_NO_OP,
    MPI_COMM_NULL = 0x100, MPI_COMM_WORLD, MPI_COMM_SELF,
    MPI_GROUP_NULL = 0x108, MPI_GROUP_EMPTY,
    MPI_WIN_NULL = 0x110,
    MPI_FILE_NULL = 0x118,
    MPI_SESSION_NULL = 0x120,
    MPI_MESSAGE_NULL = 0x128, MPI_MESSAGE_NO_PROC,
    MPI_INFO_NULL = 0x130, MPI_INFO_ENV,
    MPI_ERRHANDLER_NULL = 0x140, MPI_ERRORS_ARE_FATAL, MPI_ERRORS_ABORT, MPI_ERRORS_RETURN,
    MPI_REQUEST_NULL = 0x180,

    /* datatypes whose size depends on the platform */
    MPI_DATATYPE_NULL = 0x200, MPI_AINT, MPI_COUNT, MPI_OFFSET,
    MPI_PACKED = 0x207, MPI_SHORT, MPI_INT, MPI_LONG, MPI_LONG_LONG_INT,
    MPI_UNSIGNED_SHORT, MPI_UNSIGNED, MPI_UNSIGNED_LONG, MPI_UNSIGNED_LONG_LONG,
    MPI_FLOAT = 0x210, MPI_C_COMPLEX = 0x212, MPI_CXX_FLOAT_COMPLEX,
    MPI_DOUBLE = 0x214, MPI_C_DOUBLE_COMPLEX = 0x216, MPI_CXX_DOUBLE_COMPLEX,
    MPI_LOGICAL = 0x218, MPI_INTEGER, MPI_REAL, MPI_COMPLEX, MPI_DOUBLE_PRECISION, MPI_DOUBLE_COMPLEX, MPI_CHARACTER,
    MPI_LONG_DOUBLE = 0x220, MPI_C_LONG_DOUBLE_COMPLEX = 0x224, MPI_CXX_LONG_DOUBLE_COMPLEX,
    MPI_FLOAT_INT = 0x228, MPI_DOUBLE_INT, MPI_LONG_INT, MPI_2INT, MPI_SHORT_INT, MPI_LONG_DOUBLE_INT,
    MPI_2REAL = 0x230, MPI_2DOUBLE_PRECISION, MPI_2INTEGER,
    MPI_C_BOOL = 0x238, MPI_CXX_BOOL, MPI_WCHAR = 0x23c,

    /* datatypes of a fixed size */
    MPI_INT8_T = 0x240, MPI_UINT8_T, MPI_CHAR = 0x243, MPI_SIGNED_CHAR, MPI_UNSIGNED_CHAR, MPI_BYTE = 0x247,
    MPI_INT16_T = 0x248, MPI_UINT16_T,
    MPI_INT32_T = 0x250, MPI_UINT32_T,
    MPI_INT64_T = 0x258, MPI_UINT64_T,
    MPI_LOGICAL1 = 0x2c0, MPI_INTEGER1,
    MPI_LOGICAL2 = 0x2c8, MPI_INTEGER2, MPI_REAL2,
    MPI_LOGICAL4 = 0x2d0, MPI_INTEGER4, MPI_REAL4, MPI_COMPLEX4,
    MPI_LOGICAL8 = 0x2d8, MPI_INTEGER8, MPI_REAL8, MPI_COMPLEX8,
    MPI_LOGICAL16 = 0x2e0, MPI_INTEGER16, MPI_REAL16, MPI_COMPLEX16,
    MPI_COMPLEX32 = 0x2eb,

    /* error classes */
    MPI_SUCCESS = 0, MPI_ERR_BUFFER, MPI_ERR_COUNT, MPI_ERR_TYPE, MPI_ERR_TAG, MPI_ERR_COMM, MPI_ERR_RANK,
    MPI_ERR_REQUEST, MPI_ERR_ROOT, MPI_ERR_GROUP, MPI_ERR_OP, MPI_ERR_TOPOLOGY, MPI_ERR_DIMS, MPI_ERR_ARG,
    MPI_ERR_UNKNOWN, MPI_ERR_TRUNCATE, MPI_ERR_OTHER, MPI_ERR_INTERN, MPI_ERR_PENDING, MPI_ERR_IN_STATUS,
    MPI_ERR_ACCESS = 20, MPI_ERR_AMODE, MPI_ERR_ASSERT, MPI_ERR_BAD_FILE, MPI_ERR_BASE, MPI_ERR_CONVERSION,
    MPI_ERR_DISP, MPI_ERR_DUP_DATAREP, MPI_ERR_FILE_EXISTS, MPI_ERR_FILE_IN_USE, MPI_ERR_FILE, MPI_ERR_INFO_KEY,
    MPI_ERR_INFO_NOKEY, MPI_ERR_INFO_VALUE, MPI_ERR_INFO, MPI_ERR_IO, MPI_ERR_KEYVAL, MPI_ERR_LOCKTYPE, MPI_ERR_NAME,
    MPI_ERR_NO_MEM, MPI_ERR_NOT_SAME, MPI_ERR_NO_SPACE, MPI_ERR_NO_SUCH_FILE, MPI_ERR_PORT, MPI_ERR_QUOTA,
    MPI_ERR_READ_ONLY, MPI_ERR_RMA_ATTACH, MPI_ERR_RMA_CONFLICT, MPI_ERR_RMA_RANGE, MPI_ERR_RMA_SHARED,
    MPI_ERR_RMA_SYNC, MPI_ERR_SERVICE, MPI_ERR_SIZE, MPI_ERR_SPAWN, MPI_ERR_UNSUPPORTED_DATAREP,
    MPI_ERR_UNSUPPORTED_OPERATION, MPI_ERR_WIN,
    MPI_ERR_RMA_FLAVOR = 57, MPI_ERR_PROC_ABORTED, MPI_ERR_VALUE_TOO_LARGE, MPI_ERR_SESSION, MPI_ERR_ERRHANDLER,
    MPI_ERR_ABI,
    MPI_T_ERR_CANNOT_INIT = 1001, MPI_T_ERR_NOT_ACCESSIBLE, MPI_T_ERR_NOT_INITIALIZED, MPI_T_ERR_NOT_SUPPORTED,
    MPI_T_ERR_MEMORY, MPI_T_ERR_INVALID, MPI_T_ERR_INVALID_INDEX, MPI_T_ERR_INVALID_ITEM, MPI_T_ERR_INVALID_SESSION,
    MPI_T_ERR_INVALID_HANDLE, MPI_T_ERR_INVALID_NAME, MPI_T_ERR_OUT_OF_HANDLES, MPI_T_ERR_OUT_OF_SESSIONS,
    MPI_T_ERR_CVAR_SET_NOT_NOW, MPI_T_ERR_CVAR_SET_NEVER, MPI_T_ERR_PVAR_NO_WRITE, MPI_T_ERR_PVAR_NO_STARTSTOP,
    MPI_T_ERR_PVAR_NO_ATOMIC,
    MPI_ERR_LASTCODE = 16383,

    /* sizes of strings */
    MPI_MAX_DATAREP_STRING = 128, MPI_MAX_ERROR_STRING = 512, MPI_MAX_INFO_KEY = 256, MPI_MAX_INFO_VAL = 1024,
    MPI_MAX_LIBRARY_VERSION_STRING = 8192, MPI_MAX_OBJECT_NAME = 128, MPI_MAX_PORT_NAME = 1024,
    MPI_MAX_PROCESSOR_NAME = 256, MPI_MAX_PSET_NAME_LEN = 1024, MPI_MAX_STRINGTAG_LEN = 1024,

    /* modes of files, and assertions on windows */
    MPI_MODE_APPEND = 1 << 0, MPI_MODE_CREATE = 1 << 1, MPI_MODE_DELETE_ON_CLOSE = 1 << 2, MPI_MODE_EXCL = 1 << 3,
    MPI_MODE_RDONLY = 1 << 4, MPI_MODE_RDWR = 1 << 5, MPI_MODE_SEQUENTIAL = 1 << 6, MPI_MODE_UNIQUE_OPEN = 1 << 7,
    MPI_MODE_WRONLY = 1 << 8,
    MPI_MODE_NOCHECK = 1 << 10, MPI_MODE_NOPRECEDE = 1 << 11, MPI_MODE_NOPUT = 1 << 12, MPI_MODE_NOSTORE = 1 << 13,
    MPI_MODE_NOSUCCEED = 1 << 14,

    /* other integers */
    MPI_ANY_SOURCE = -1, MPI_ANY_TAG = -2, MPI_PROC_NULL = -3, MPI_ROOT = -4, MPI_UNDEFINED = -32766,
    MPI_DISPLACEMENT_CURRENT = -1,
    MPI_THREAD_SINGLE = 0, MPI_THREAD_FUNNELED = 1024, MPI_THREAD_SERIALIZED = 2048, MPI_THREAD_MULTIPLE = 4096,
    MPI_ORDER_C = 12, MPI_ORDER_FORTRAN = 15,
    MPI_DISTRIBUTE_NONE = 16, MPI_DISTRIBUTE_BLOCK, MPI_DISTRIBUTE_CYCLIC, MPI_DISTRIBUTE_DFLT_DARG,
    MPI_COMBINER_NAMED = 101, MPI_COMBINER_DUP, MPI_COMBINER_CONTIGUOUS, MPI_COMBINER_VECTOR, MPI_COMBINER_HVECTOR,
    MPI_COMBINER_INDEXED, MPI_COMBINER_HINDEXED, MPI_COMBINER_INDEXED_BLOCK, MPI_COMBINER_HINDEXED_BLOCK,
    MPI_COMBINER_STRUCT, MPI_COMBINER_SUBARRAY, MPI_COMBINER_DARRAY, MPI_COMBINER_F90_REAL, MPI_COMBINER_F90_COMPLEX,
    MPI_COMBINER_F90_INTEGER, MPI_COMBINER_RESIZED,
    MPI_TYPECLASS_INTEGER = 192, MPI_TYPECLASS_REAL, MPI_TYPECLASS_COMPLEX,
    MPI_IDENT = 201, MPI_CONGRUENT, MPI_SIMILAR, MPI_UNEQUAL,
    MPI_CART = 211, MPI_GRAPH, MPI_DIST_GRAPH,
    MPI_COMM_TYPE_SHARED = 221, MPI_COMM_TYPE_HW_UNGUIDED, MPI_COMM_TYPE_HW_GUIDED, MPI_COMM_TYPE_RESOURCE_GUIDED,
    MPI_LOCK_EXCLUSIVE = 301, MPI_LOCK_SHARED,
    MPI_WIN_FLAVOR_CREATE = 311, MPI_WIN_FLAVOR_ALLOCATE, MPI_WIN_FLAVOR_DYNAMIC, MPI_WIN_FLAVOR_SHARED,
    MPI_WIN_UNIFIED = 321, MPI_WIN_SEPARATE,
    MPI_SEEK_CUR = 401, MPI_SEEK_END, MPI_SEEK_SET,

    /* keys of attributes */
    MPI_KEYVAL_INVALID = 0,
    MPI_TAG_UB = 501, MPI_IO, MPI_HOST, MPI_WTIME_IS_GLOBAL, MPI_APPNUM, MPI_LASTUSEDCODE, MPI_UNIVERSE_SIZE,
    MPI_WIN_BASE = 601, MPI_WIN_DISP_UNIT, MPI_WIN_SIZE, MPI_WIN_CREATE_FLAVOR, MPI_WIN_MODEL
};
// clang-format on

#define MPI_BOTTOM              ((void *)0)
#define MPI_IN_PLACE            ((void *)1)
#define MPI_BUFFER_AUTOMATIC    ((void *)2)
#define MPI_UNWEIGHTED          ((int *)10)
#define MPI_STATUS_IGNORE       ((MPI_Status *)0)
#define MPI_STATUSES_IGNORE     ((MPI_Status *)0)
#define MPI_T_PVAR_HANDLE_NULL  ((MPI_T_pvar_handle)0)
#define MPI_T_PVAR_SESSION_NULL ((MPI_T_pvar_session)0)
#define MPI_COMM_NULL_COPY_FN   ((MPI_Comm_copy_attr_function *)0)
#define MPI_COMM_NULL_DELETE_FN ((MPI_Comm_delete_attr_function *)0)
#define MPI_TYPE_NULL_COPY_FN   ((MPI_Type_copy_attr_function *)0)
#define MPI_WIN_NULL_COPY_FN    ((MPI_Win_copy_attr_function *)0)
#define MPI_WIN_NULL_DELETE_FN  ((MPI_Win_delete_attr_function *)0)

typedef void MPI_User_function(void *, void *, int *, MPI_Datatype *);
typedef int MPI_Comm_copy_attr_function(MPI_Comm, int, void *, void *, void *, int *);
typedef int MPI_Type_copy_attr_function(MPI_Datatype, int, void *, void *, void *, int *);
typedef int MPI_Win_copy_attr_function(MPI_Win, int, void *, void *, void *, int *);
typedef int MPI_Comm_delete_attr_function(MPI_Comm, int, void *, void *);
typedef int MPI_Type_delete_attr_function(MPI_Datatype, int, void *, void *);
typedef int MPI_Win_delete_attr_function(MPI_Win, int, void *, void *);
typedef void MPI_Comm_errhandler_function(MPI_Comm *, int *, ...);
typedef void MPI_File_errhandler_function(MPI_File *, int *, ...);
typedef void MPI_Win_errhandler_function(MPI_Win *, int *, ...);
typedef int MPI_Grequest_query_function(void *, MPI_Status *);
typedef int MPI_Grequest_free_function(void *);
typedef int MPI_Grequest_cancel_function(void *, int);
typedef int MPI_Datarep_extent_function(MPI_Datatype, MPI_Aint *, void *);
typedef int MPI_Datarep_conversion_function(void *, MPI_Datatype, int, void *, MPI_Offset, void *);
// NOLINTEND(readability-identifier-naming)

#include "mpi/handles/standard/functions.h"

#endif
