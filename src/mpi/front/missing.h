#ifndef CAIRN_MPI_FRONT_MISSING_H
#define CAIRN_MPI_FRONT_MISSING_H

/* Ends the job because the front lacks this function of MPI, and says what to use instead. */
_Noreturn void missing_function(const char *name);

#endif
