/* The gate (runtime.h) for threads other than the job's: the driver thread, and the progress thread
 * of libcairnmpi. Such a thread borrows the gate while the job's thread is outside. It may then make
 * the calls that the job's thread makes, and keeps the gate between them. */
#ifndef CAIRN_PROCESS_GATE_H
#define CAIRN_PROCESS_GATE_H

#include "rank/runtime/runtime.h"

/* Call it before MPI starts its threads: beside another thread, the kernel takes 10 to 20 ms. */
void cairn_gate_open(cairn_process *p);

/* Never waits. false: another thread has the gate. */
bool cairn_gate_borrow(cairn_process *p);
void cairn_gate_return(cairn_process *p);

/* Open MPI writes to its TCP sockets with writev, so a message to a dead rank raises SIGPIPE. This
 * lets such a write fail instead, in the thread that holds the gate. Anywhere else the signal ends
 * the process, and a program that handles or ignores it is not affected. */
void cairn_gate_catch_sigpipe(cairn_process *p);

#endif
