/* The modes of Cairn's own files and directories. They hold the job's arguments, variables, output
 * and state, so they are private whatever the umask. If the user shares the run, the umask says who
 * may read them. Only their owner can ever change or remove them. */
#ifndef CAIRN_BASE_MODES_H
#define CAIRN_BASE_MODES_H

#include <stdbool.h>

#define CAIRN_FILE_MODE      (cairn_modes_are_shared() ? 0644U : 0600U)
#define CAIRN_DIRECTORY_MODE (cairn_modes_are_shared() ? 0755U : 0700U)
/* Of a result that the user has asked for, such as a data set. */
#define CAIRN_USER_FILE_MODE 0644U

/* Holds for all that this process creates from now on. */
void cairn_modes_share(bool is_shared);
bool cairn_modes_are_shared(void);

#endif
