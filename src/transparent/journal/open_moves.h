/* Keeps a move on BeeGFS from failing because Cairn has the file open. BeeGFS allows such a move
 * once the file has had a second name, so the journal gives it one for a moment (open_moves.c). */
#ifndef CAIRN_JOURNAL_OPEN_MOVES_H
#define CAIRN_JOURNAL_OPEN_MOVES_H

#include "transparent/journal/state.h"

/* Precedes a rename. It reports no failure, since the call may well succeed without it. */
void jn_make_movable(const jn_request *request, const jn_location *from, const jn_location *to);

#endif
