/* Error handling for programs that only want to end the job. */

#include "foundation/os/notify.h"
#include "mpi/back/parts.h"

#include <cairn/mpi.h>
#include <stdio.h>
#include <stdlib.h>

void cairn_mpi_check(cairn_status status)
{
    if (status != CAIRN_OK) {
        exit(cairn_leave(cairn_mpi_process(), status, NULL));
    }
}

void cairn_mpi_exit(cairn_status status, const char *message)
{
    cairn_process *process = cairn_mpi_process();
    cairn_error error; /* the message may be the process's own */

    (void)cairn_fail(&error, status, "%s", message != NULL ? message : cairn_status_text(status));
    if (process == NULL) {
        cairn_notify(CAIRN_ERROR, "%s", error.text);
    } else {
        cairn_enter(process);
        process->error = error;
        cairn_exit_call(process);
    }
    exit(cairn_leave(process, status, NULL));
}
