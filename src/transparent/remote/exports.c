#include "mpi/front/fortran/redirect.h"
#include "mpi/front/missing.h"
#include "transparent/chooser/front.h"

void cairn_front_rebind(const struct dl_phdr_info *object)
{
    redirect_object(object);
}

void cairn_front_lacks(const char *function)
{
    missing_function(function);
}
