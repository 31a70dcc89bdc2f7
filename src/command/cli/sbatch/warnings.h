/* What `cairn sbatch` can tell at submission about things that will not work. */
#ifndef CAIRN_CLI_SBATCH_WARNINGS_H
#define CAIRN_CLI_SBATCH_WARNINGS_H

#include "command/cli/sbatch/fields.h"

/* `seen` has sbatch's options (request.h). */
void warnings_collect(const batch_submission *submission, const cairn_strings *seen, cairn_strings *warnings);

#endif
