/* Gives a command without a launcher its regular file again, in a later launch. */
#ifndef CAIRN_SUPERVISOR_OUTPUT_OFFER_H
#define CAIRN_SUPERVISOR_OUTPUT_OFFER_H

#include "command/supervisor/output/destination.h"

/* Call it before each launch. If the program can have the file, it gets it as descriptor `number`,
 * and otherwise a proxy. `error` must not be NULL. */
cairn_status cairn_offer(cairn_destination *d, int number, cairn_error *error);
/* Call it often. Remembers the file's new name if it was renamed. */
void cairn_offer_follow_name(cairn_destination *d);
/* Precedes a resume. Remembers the new name if the last supervisor was killed before it had seen
 * that. */
void cairn_offer_find_renamed(const cairn_direct *record, const char *directory);
/* Whether `fd` is a file with the name that the program's file had before the program renamed it, and
 * has nothing but the console's messages. */
bool cairn_offer_has_old_name(const cairn_direct *record, int fd, const cairn_console *console);

#endif
