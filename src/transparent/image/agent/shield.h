/* The signal filter is a handler, which a new program lacks until its agent has started. So the
 * filtered signals are blocked from just before an exec until then. */
#ifndef CAIRN_IMAGE_AGENT_SHIELD_H
#define CAIRN_IMAGE_AGENT_SHIELD_H

#include <stdbool.h>
#include <stdint.h>

/* Returns the signal mask with which to execute a program instead of `mask`. With `searches`, a
 * name without a slash is looked up in PATH. */
uint64_t cairn_shield_mask(uint64_t mask, const char *path, bool searches);
/* In the new program, once the filter is in place. */
void cairn_shield_lower(void);
/* A child has died of this signal. If that should have been filtered, or has come from outside a job
 * script, this does not return: the owner ends the tree, and the parent must not act on the death. */
void cairn_shield_note_death(int32_t real_id, int signal);

#endif
