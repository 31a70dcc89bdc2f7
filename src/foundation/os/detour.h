/* The processes of a run talk through files in one directory, which the user may remove or rename at
 * any time. They then take a detour: from that moment on, a path within the directory stands for the
 * same path within a substitute (docs/internals/lost-directory.md).
 *
 * One process, the leader, builds the substitute. Any other that misses the directory asks for it by
 * creating `base`, and waits. The leader either moves the finished substitute into `base`, or refuses
 * by removing that. Without cairn_detour_prepare, nothing here has any effect. */
#ifndef CAIRN_OS_DETOUR_H
#define CAIRN_OS_DETOUR_H

#include "foundation/base/limits.h"

#include <stdbool.h>
#include <sys/types.h>

typedef struct cairn_detour_plan {
    const char *directory; /* as this process spells it */
    const char *sign;      /* a path in it that exists for as long as it is the same directory */
    const char *base;      /* on this host; it does not exist yet, but its parent does */
    bool holds_nothing;    /* cairn_detour_hold has no effect */
    /* Only in the leader: fills this new directory, and returns whether it can serve. */
    bool (*build)(void *context, const char *substitute);
    void *context;
} cairn_detour_plan;

/* It copies the plan. NULL ends any detour. No other thread may use the directory meanwhile. */
void cairn_detour_prepare(const cairn_detour_plan *plan);

/* These three return whether this process takes the detour. The first makes no system call. */
bool cairn_detour_is_taken(void);
/* Finds out what the other processes have noticed, without a look at the directory. */
bool cairn_detour_poll(void);
/* Looks at the directory. It is lost if it lacks its sign, or `needed` unless that is NULL. An
 * unreachable one is not lost. */
bool cairn_detour_check(const char *needed);

/* On the detour, this rewrites a path within the directory, and creates the new path's parent. */
void cairn_detour_follow(char path[static CAIRN_PATH_BYTES]);
/* Precedes the creation of this directory, which must not bring back one that the user has removed. */
void cairn_detour_before_making(char path[static CAIRN_PATH_BYTES]);
/* The substitute gets only the files that are open. This keeps open the one that has this path now. */
void cairn_detour_hold(const char *path);
/* As open(2), for a path whose parent should exist. It notices a loss, and follows the detour. */
int cairn_detour_open(const char *path, int flags, mode_t mode);

#endif
