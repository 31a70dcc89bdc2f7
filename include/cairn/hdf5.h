/* For jobs that use HDF5 themselves. */
#ifndef CAIRN_HDF5_H
#define CAIRN_HDF5_H

#include <cairn/api.h>

CAIRN_API_BEGIN

/* Cairn writes snapshots with HDF5 in a background thread. Unless HDF5 was built with
 * --enable-threadsafe (Debian's serial build is; most others and all parallel builds are not), put
 * your own HDF5 calls between these two functions. They may be nested, are not collective, and do
 * nothing with a thread-safe HDF5. Keep the section short, since it delays a snapshot that is being
 * written, and call no other Cairn function in it. */
void cairn_hdf5_begin(void);
void cairn_hdf5_end(void);

CAIRN_API_END

#endif
