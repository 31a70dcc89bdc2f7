/* A run on one host goes on unsaved if its DIR is removed or renamed. Its processes then talk through a
 * substitute (os/detour.h), which the supervisor of the whole run builds.
 *
 * The sign of DIR is RUNDIR_UNRECORDED. Its path has the run's id, so the DIR of a later run is not
 * taken for this one's. The supervisor makes it nonempty before anything goes unrecorded. */
#ifndef CAIRN_RUNDIR_LOST_H
#define CAIRN_RUNDIR_LOST_H

#include "foundation/os/detour.h"

typedef enum cairn_lost_role {
    CAIRN_LOST_IN_RUN,
    CAIRN_LOST_IN_STEP,
    CAIRN_LOST_IN_STANDIN /* its image must have no file of DIR open */
} cairn_lost_role;

/* Lets this process follow the supervisor. `order` is the value of CONFIG_DETOUR, without which this
 * does nothing. `dir` is DIR, or in a step the directory of that. */
void cairn_lost_prepare(const char *order, const char *dir, cairn_lost_role role);
/* Whether the run has gone on without this DIR, so that its files have changes that it lacks. */
bool cairn_lost_is_marked(const char *dir, const char *run);

#endif
