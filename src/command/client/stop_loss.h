/* What a stop would lose, so that `cairn stop` and Ctrl-C can ask a user at a terminal first. */
#ifndef CAIRN_CLIENT_STOP_LOSS_H
#define CAIRN_CLIENT_STOP_LOSS_H

#include <stdbool.h>
#include <sys/types.h>

#define CAIRN_STOP_LOSS_BYTES 800

/* Whether a user has typed this very process: it leads the foreground job of this terminal. The
 * command of a script does not, since the script's shell leads that job. */
bool cairn_stop_is_typed(int terminal, pid_t command);
/* Whether the active run in `dir`, or one of its steps, is known to be unable to take a last
 * snapshot. If so, `text` says what would be lost, and why. It does not touch DIR's lock. */
bool cairn_stop_would_lose(const char *dir, char text[static CAIRN_STOP_LOSS_BYTES]);

#endif
