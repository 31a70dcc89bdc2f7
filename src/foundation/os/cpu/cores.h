/* Counting cores. It is a module of its own so that libcairn and libcairnmpi do not need hwloc. */
#ifndef CAIRN_OS_CPU_CORES_H
#define CAIRN_OS_CPU_CORES_H

#include <stdint.h>

/* The cores on which this process may run, at least 1. As for the slots of mpirun, a core counts once
 * however many hardware threads it has. Changes the environment for a moment, so no other thread may
 * be using that. */
uint32_t cairn_cpu_cores(void);

#endif
