/* MPI's files. Each process opens the file alone, with MPI's own functions, which check views and
 * arguments. What all do together is here: opening and closing, sizes, the pointer that they share,
 * and collective reads and writes.
 *
 * The front also moves the data itself, so that all MPIs get the same caching and locking. It
 * leaves to MPI only calls with a wrong argument, other representations than "native", and files
 * for which it has no descriptor. */
#ifndef CAIRN_MPI_FILE_H
#define CAIRN_MPI_FILE_H

#include "mpi/front/comm/communicator.h"
#include "mpi/front/io/descriptor.h"

#define FILE_POSITION_MAX (INT64_MAX / 4) /* so that sums of offsets do not overflow */

/* What MPI_File_set_view has set. */
typedef struct file_shape {
    MPI_Offset at;
    MPI_Datatype type; /* held */
    MPI_Count element; /* bytes */
    bool is_native;
} file_shape;

typedef struct file {
    struct file *next;
    MPI_File handle;   /* of MPI_COMM_SELF; the program has it, too */
    communicator *all; /* who has opened it, for this file alone */
    int mode;          /* as the program said */
    char *name;
    const char *call; /* the latest one, for error messages */
    bool atomic;
    MPI_Status ahead; /* of a call in two parts, whose first one does it all */
    file_shape shape;
    descriptor data;
    int64_t position; /* the individual pointer, in bytes of the view, if file_is_moved_here */
    /* aggregator.c: */
    int aggregators; /* 0: each rank reads and writes alone */
    int aggregator;  /* this rank's index among them, or -1 */
    int section;     /* the bytes of the file that an aggregator serves at a time */
    /* shared.c: */
    char *pointer_name; /* of a file that has the shared pointer */
    int pointer;        /* its descriptor, or -1 */
    uint64_t checked;   /* 1 + back_epoch when its locks were found to suffice, or 0 */
    uint64_t view;      /* counts them: each begins with a pointer of its own */
    MPI_Offset first;   /* where the pointer begins */
} file;

/* Whether the front moves the data and keeps the individual pointer. */
static inline bool file_is_moved_here(const file *f)
{
    return f->data.fd >= 0 && f->shape.is_native && f->shape.element > 0;
}

/* NULL: there is no such file. */
file *file_find(MPI_File handle);
/* The file for this call. NULL, after an error that the program's handler has let pass. */
file *file_of(MPI_File handle, const char *call);
/* Calls the error handler of the file, and returns the code. */
int file_error(const file *f, int code);
/* The worst code of all processes. Nobody returns before all have come. */
int file_agree(const file *f, int code);
/* What process 0 of the file has. */
void file_tell(const file *f, void *data, int count, MPI_Datatype type);

/* A read or a write, at an offset in elements of the view. */
typedef struct file_access {
    bool writes;
    MPI_Offset at;
    int64_t rest; /* further bytes, if the individual pointer is within an element */
    void *buffer;
    MPI_Count count;
    MPI_Datatype type;
} file_access;

/* The bytes of an access that the front can make. -1: it is left to MPI. */
int64_t file_access_bytes(const file *f, const file_access *access);
/* Makes such an access of at least one byte, and sets the bytes that it has moved. Returns an error
 * code, and calls no handler. */
int file_move_alone(file *f, const file_access *access, int64_t bytes, int64_t *done);

/* Collective. true: the access is done, and was of so many `bytes`. false, on all ranks: each is to
 * do its own. */
bool file_two_phase(file *f, const file_access *access, int64_t *bytes, MPI_Status *status);

/* In MPI_File_open and MPI_File_close. unique: a number that no other opening has. */
void file_shared_begin(file *f, uint64_t unique);
void file_shared_end(file *f);
void file_shared_undone(file *f); /* all go back: it is opened anew when it is used */
/* Moves the pointer past the access, and sets its offset. Collective if `is_ordered`. An error goes
 * to the file's handler. */
int file_shared_claim(file *f, bool is_ordered, file_access *access);
/* Nobody else reads or writes the pointer, or the file itself if it is atomic, in between. It ends
 * the job if the file system has no locks for that. false: the pointer's file cannot be opened. */
bool file_lock(file *f);
/* Ends the job unless all ranks of the file respect locks of this reach, which `purpose` needs. */
void file_require_locks(const file *f, cairn_lock_reach reach, const char *purpose);
void file_unlock(file *f);

#endif
