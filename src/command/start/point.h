/* What a run would resume from. */
#ifndef CAIRN_START_POINT_H
#define CAIRN_START_POINT_H

#include <stdbool.h>
#include <stdint.h>

typedef struct cairn_restart_point {
    uint64_t snapshot;  /* the newest usable one; 0: none */
    bool may_exist;     /* also if all are unusable, or if only the ranks can decide which are committed */
    double committed;   /* when that snapshot was, in whole seconds since 1970 */
    bool has_undecided; /* the ranks may find that a newer one is committed */
} cairn_restart_point;

/* Lists the snapshots of a run, which takes some time. */
cairn_restart_point cairn_restart_point_of(const char *dir, const char *run_id);

#endif
