/* MPI-IO of one process, over pread and pwrite. The front has all that processes do together.
 *
 * An MPI_File is no pointer, but its number in Fortran. */
#ifndef CAIRN_MPI_LOCAL_FILE_H
#define CAIRN_MPI_LOCAL_FILE_H

#include "mpi/local/datatype/datatype.h"
#include "mpi/local/object/object.h"

/* The visible bytes of a file form a stream, as those of a datatype do. All types are held. */
typedef struct file_view {
    int64_t displacement;
    datatype *etype, *filetype; /* as the program gave them */
    datatype *layout;           /* the filetype as it lies in the file */
    int64_t unit;               /* the bytes of an etype in the file */
    const char *representation;
    bool is_external; /* external32 */
} file_view;

typedef struct open_file {
    object object;
    MPI_File handle;
    int descriptor;
    int mode;
    file_view view;
    int64_t position; /* the individual pointer, in bytes of the stream */
    bool is_dirty;    /* changed since the last MPI_File_sync */
} open_file;

/* ---------------------------------------------------------------- file.c */

/* Returns NULL for MPI_FILE_NULL, and for a handle that is closed or garbage. */
open_file *open_file_of(MPI_File handle);
/* Ends a call: unless the code is MPI_SUCCESS, it goes to the handler of the file or, for NULL, to
 * that of MPI_FILE_NULL. */
int open_file_finish(const open_file *file, int code, const char *call);
/* The error class for a value of errno. */
int open_file_class(int number);

/* The body of a function on `handle`, whose open_file is `file` in the expression. */
#define ON_FILE(result)                                                                                                \
    open_file *file = open_file_of(handle);                                                                            \
    return open_file_finish(file, file == NULL ? MPI_ERR_FILE : (result), LOCAL_CALL)

/* ---------------------------------------------------------------- view.c */

/* The view of a file that was just opened. */
file_view view_of_bytes(void);
void view_release(const file_view *view);
/* The position of an offset in etypes. Returns false if that is negative or too large. */
bool view_position(const file_view *view, MPI_Offset offset, int64_t *position);

#endif
