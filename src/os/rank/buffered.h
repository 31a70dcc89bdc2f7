/* Output that the program has written, and that its language runtime still holds. */
#ifndef CAIRN_OS_BUFFERED_H
#define CAIRN_OS_BUFFERED_H

/* Hands the buffers of stdio streams and of gfortran's units to the kernel. Neither a thread that
 * waits for input nor an unfinished Fortran I/O statement blocks it. One thread calls it at a time.
 *
 * C++ streams are left alone: there is no list of them, and they have no locks. */
void cairn_flush_buffered_output(void);

#endif
