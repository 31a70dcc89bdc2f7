/* cairn_mpi_restore for languages that have no setjmp. */
#include <cairn/mpi.h>

cairn_status cairn_mpi_loop(cairn_process *process, void (*loop)(void))
{
    const cairn_status status = cairn_mpi_restore(process, NULL);

    if (status == CAIRN_OK) {
        loop();
    }
    return status;
}
