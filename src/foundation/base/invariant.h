/* Internal errors, which end the process before they do harm.
 *
 * cairn_broken guards against writing wrong data. It is called before the write begins, so the
 * files on disk stay as they are.
 *
 * CAIRN_CHECK_CORE checks the invariants of a protocol core after a step: always in builds without
 * NDEBUG, and otherwise on request (cairn_choose_checks in rundir/config.h), as in the tests. */
#ifndef CAIRN_BASE_INVARIANT_H
#define CAIRN_BASE_INVARIANT_H

#include <cairn/status.h>
#include <stdbool.h>

#define CAIRN_EXIT_BUG 70 /* the exit status after an internal error */

/* Prints the error and exits with CAIRN_EXIT_BUG. No exit handler runs and nothing is flushed, so a
 * file that is being written never gets its final name. */
_Noreturn void cairn_broken(const char *format, ...) CAIRN_PRINTF(1, 2);

extern bool cairn_cores_are_checked;

/* check: bool (core, const char **broken), as cl_check. */
#define CAIRN_CHECK_CORE(check, core)                                                                                  \
    do {                                                                                                               \
        const char *broken_ = NULL;                                                                                    \
                                                                                                                       \
        if (__builtin_expect(cairn_cores_are_checked, 0) && !check(core, &broken_)) {                                  \
            cairn_broken("%s: %s", #check, broken_);                                                                   \
        }                                                                                                              \
    } while (0)

/* Unlike `assert`, this is checked in every build and every program, so the condition must be
 * cheap. */
#define CAIRN_ASSERT(condition)                                                                                        \
    do {                                                                                                               \
        if (__builtin_expect(!(condition), 0)) {                                                                       \
            cairn_broken("%s: %s does not hold", __func__, #condition);                                                \
        }                                                                                                              \
    } while (0)

#endif
