/* What a front exports to the chooser, beside MPI's functions. A process image holds the chooser of
 * its release, and may load a later front, so these functions do not change. */
#ifndef CAIRN_CHOOSER_FRONT_H
#define CAIRN_CHOOSER_FRONT_H

#include <link.h>

#pragma GCC visibility push(default)

/* Gives a newly loaded object the functions that the front has for MPI's language bindings. */
void cairn_front_rebind(const struct dl_phdr_info *object);
/* Ends the job: the program has called this function of MPI, which the front does not have. */
_Noreturn void cairn_front_lacks(const char *function);

#pragma GCC visibility pop

#endif
