/* For a job that leaves by cairn_finalize, since it may still have to go back: what cairn_leave
 * would have said of it. */
#ifndef CAIRN_PROCESS_RESULT_H
#define CAIRN_PROCESS_RESULT_H

#include <cairn/process.h>

/* The exit status that this process will have. `cairn run` calls a job done that dies on its way
 * out when all have said 0. */
void cairn_say_result(cairn_process *process, int exit_status);

#endif
