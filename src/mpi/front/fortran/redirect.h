#ifndef CAIRN_MPI_FORTRAN_REDIRECT_H
#define CAIRN_MPI_FORTRAN_REDIRECT_H

#include <link.h>

/* Does for one loaded object what fortran_redirect does for all. */
void redirect_object(const struct dl_phdr_info *object);

#endif
