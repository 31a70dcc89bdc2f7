/* One thread at a time in HDF5, where HDF5 was not built for several: only with its option
 * --enable-threadsafe, as Debian's serial one is, does it see to that itself. Here that is asked
 * once, and the lock costs nothing where it is not needed.
 *
 * All of Cairn asks HDF5 between cairn_quiet_begin and cairn_quiet_end (sealed.h), which hold this
 * lock. What takes long and asks nothing of HDF5 (elements, checksums, fsync) stands between pause
 * and resume, so that nobody waits for a disk. */
#ifndef CAIRN_SEALED_HDF5_LOCK_H
#define CAIRN_SEALED_HDF5_LOCK_H

#include <cairn/hdf5.h> /* cairn_hdf5_begin, cairn_hdf5_end */
#include <stdbool.h>

/* HDF5 lets several threads in. */
bool cairn_hdf5_is_for_threads(void);

/* How often this thread holds the lock, and nothing if it does not: it lets go of it altogether,
 * and takes it as often again. */
unsigned cairn_hdf5_pause(void);
void cairn_hdf5_resume(unsigned times);

#endif
