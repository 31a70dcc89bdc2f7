/* Cairn cannot save a GPU, and says so at the start of a job that asks for one. */
#ifndef CAIRN_SUPERVISOR_GPU_H
#define CAIRN_SUPERVISOR_GPU_H

#include "command/supervisor/launcher/program.h"

/* Warns of what will be saved and what will not, if the program is linked with a GPU's library, or
 * a variable or the launcher's options give the job a GPU. */
void cairn_gpu_warn(const cairn_program *program, const cairn_run_options *options, cairn_console *console);
/* Whether "NAME=VALUE" says that the job has a GPU. The batch node may have none of its job's. */
bool cairn_gpu_is_given_by(const char *variable);

#endif
