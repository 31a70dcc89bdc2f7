/* The user's hook (docs/reference/hooks.md), which releases what no snapshot can hold, and regains
 * it. Without --hook these functions do nothing. */
#ifndef CAIRN_COMPANION_HOOK_H
#define CAIRN_COMPANION_HOOK_H

#include "transparent/companion/companion.h"

/* The state "program" stores these in the byte of the program's state. */
#define HOOK_CALLED  0x10 /* `save` has prepared the program, so it needs `restore` */
#define HOOK_AT_RISK 0x20 /* if that fails, the run goes back */

bool hook_is_on(void);
/* Those flags, for the present cut. */
uint8_t hook_flags(void);
/* Fails if the loaded snapshot needs a hook, and there is none. */
cairn_status hook_check(const companion *c, cairn_error *error);
/* Follows each start or restore, when the program runs. It calls `restore`. */
void hook_begin(companion *c);
/* For cairn_capturer.prepare. It calls `save`. */
void hook_prepare(void *context, bool is_last);
/* Precedes the stop of the program, and fails unless the hook has prepared it for this attempt. */
cairn_status hook_admit(companion *c, uint64_t attempt, cairn_error *error);
/* The capture has met an obstacle. This makes it a temporary one if another `save` may remove it. */
void hook_note_obstacle(cairn_error *obstacle);
void hook_after_cut(void);
/* For the event loop. It calls `continue` once the program runs again. */
void hook_review(companion *c);

#endif
