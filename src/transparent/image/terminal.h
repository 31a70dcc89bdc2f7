/* A tree's controlling terminal is a pseudo-terminal of its owner's. The keeper leads the session,
 * and the program's process group is in the foreground. */
#ifndef CAIRN_IMAGE_TERMINAL_H
#define CAIRN_IMAGE_TERMINAL_H

#include "transparent/image/control.h"

/* The id of its slave among the externals. Without that the tree cannot open /dev/tty, and a
 * restore connects the descriptors that were open to /dev/null. */
#define CAIRN_TERMINAL_EXTERNAL 3
/* The keeper's descriptor for it, which is /dev/null if there is none. */
#define CAIRN_KEEPER_TERMINAL (CAIRN_KEEPER_COMMAND + 1)
/* The first of those for the further descriptors of the program. */
#define CAIRN_KEEPER_FURTHER (CAIRN_KEEPER_TERMINAL + 1)

/* While keys are waiting, the owner sets this with F_SETSIG on a terminal that is standard input. An
 * agent clears it when its program polls that descriptor, which /proc shows only during a wait. */
#define CAIRN_TERMINAL_OFFER SIGURG

#endif
