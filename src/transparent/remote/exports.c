#include "mpi/back.h"
#include "mpi/front/fortran/redirect.h"
#include "transparent/chooser/front.h"

void cairn_front_rebind(const struct dl_phdr_info *object)
{
    redirect_object(object);
}

void cairn_front_lacks(const char *function)
{
    back_abort(CAIRN_EXIT_JOB_USAGE, "%s: libcairnmpi does not have this function", function);
}
