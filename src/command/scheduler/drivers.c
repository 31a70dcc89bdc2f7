#include "command/scheduler/driver.h"
#include "command/scheduler/slurm.h"

const cairn_scheduler_driver *const cairn_scheduler_drivers[] = {&cairn_slurm_driver, NULL};
