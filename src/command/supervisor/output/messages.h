/* Cairn's messages in a file that the program writes itself, as with `2>&1`. */
#ifndef CAIRN_SUPERVISOR_OUTPUT_MESSAGES_H
#define CAIRN_SUPERVISOR_OUTPUT_MESSAGES_H

#include "foundation/base/pack.h"
#include "foundation/rundir/direct.h"

typedef struct cairn_messages {
    cairn_direct *record;
    int fd;             /* it shares its position with the program */
    bool is_errors;     /* the file has only standard error */
    cairn_pack waiting; /* to be written */
    cairn_pack saved;   /* the text of those that the file had when it was offered */
} cairn_messages;

/* Takes text for the file, and returns false if the caller is to write it instead. Accepts NULL. */
bool cairn_messages_take(cairn_messages *m, const char *data, size_t bytes);
/* Writes those that wait, if that does no harm now. */
void cairn_messages_try(cairn_messages *m);
/* Writes them in any case. Call it when no program runs. False: there were none. */
bool cairn_messages_release(cairn_messages *m);
/* Reads the recorded ones from the file, so that those which a rollback removes are written again. */
void cairn_messages_save(cairn_messages *m, int file);

#endif
