/* The owner of a tree holds a descriptor for each file of each process during a restore. */
#ifndef CAIRN_IMAGE_HOST_LIMIT_H
#define CAIRN_IMAGE_HOST_LIMIT_H

#include <stdint.h>
#include <sys/resource.h>

/* Lets this process open as many files as it may. Returns the earlier limit, or 0 if it has not
 * changed. */
static inline uint64_t cairn_open_limit_raise(void)
{
    struct rlimit limit;
    const int raised = getrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_cur < limit.rlim_max &&
                       setrlimit(RLIMIT_NOFILE, &(struct rlimit){limit.rlim_max, limit.rlim_max}) == 0;

    return raised ? limit.rlim_cur : 0;
}

/* Undoes that, so that a program that starts later inherits the user's limit. */
static inline void cairn_open_limit_lower(uint64_t earlier)
{
    struct rlimit limit;

    if (earlier != 0 && getrlimit(RLIMIT_NOFILE, &limit) == 0) {
        limit.rlim_cur = earlier;
        (void)setrlimit(RLIMIT_NOFILE, &limit);
    }
}

#endif
