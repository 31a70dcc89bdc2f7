/* Output that the program has written, and that its language runtime still holds. One thread calls
 * these functions at a time. */
#ifndef CAIRN_OS_BUFFERED_H
#define CAIRN_OS_BUFFERED_H

#include <stdbool.h>
#include <stdint.h>

/* Hands the buffers of stdio streams and of gfortran's units to the kernel. Neither a thread that
 * waits for input nor an unfinished Fortran I/O statement blocks it.
 *
 * C++ streams are left alone: there is no list of them, and they have no locks. */
void cairn_flush_buffered_output(void);

/* Whether the descriptor is open for writing a regular file that has a name. */
bool cairn_is_output_file(int fd);

/* --- For a program whose other threads use no streams meanwhile. --- */

/* Flushes `stdout` and `std::cout`. gfortran buffers no pipe or terminal. */
void cairn_flush_standard_output(void);

typedef enum cairn_buffered_kind {
    CAIRN_BUFFERED_NOT,
    CAIRN_BUFFERED_STDIO,
    CAIRN_BUFFERED_CXX, /* a std::filebuf of libstdc++ */
    CAIRN_BUFFERED_GFORTRAN
} cairn_buffered_kind;

/* What writes to a descriptor. It is valid until the program continues. */
typedef struct cairn_buffered {
    cairn_buffered_kind kind;
    uint64_t position; /* of the next write */
    void *stream;
    int32_t unit;
    bool is_stream_access, is_formatted; /* of the unit */
} cairn_buffered;

/* These return 0 or an errno. EBUSY: a Fortran I/O statement on the file is unfinished. */
int cairn_buffered_flush(int fd, cairn_buffered *found);
/* Both follow cairn_buffered_flush. The first puts a copy of `other` in the descriptor's place. */
int cairn_buffered_replace(int fd, const cairn_buffered *buffered, int other);
int cairn_buffered_seek(int fd, const cairn_buffered *buffered, uint64_t position);

bool cairn_buffered_can_open_units(void);
/* Connects a unit of gfortran to fort.UNIT, as its first WRITE would, and leaves the file as it is.
 * Returns false if that fails. */
bool cairn_buffered_open_unit(int32_t unit, bool is_formatted);

#endif
