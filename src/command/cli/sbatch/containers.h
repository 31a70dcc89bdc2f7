/* What is known of a script's containers at its submission. */
#ifndef CAIRN_CLI_SBATCH_CONTAINERS_H
#define CAIRN_CLI_SBATCH_CONTAINERS_H

#include "foundation/base/string_list.h"

/* Whether a line starts a container that will not be saved; the error then says why. It may start a
 * local image for a moment. `tried` collects these, so that each is started once. */
bool containers_find_obstacle(const char *line, cairn_strings *tried, cairn_error *obstacle);

#endif
