/* What this rank has to tell the supervisor if it is the root (heartbeat/launch_history.h). */
#ifndef CAIRN_PROCESS_MEMBERSHIP_LAUNCH_HISTORY_H
#define CAIRN_PROCESS_MEMBERSHIP_LAUNCH_HISTORY_H

#include "protocols/heartbeat/launch_history.h"

#include <stdbool.h>

launch_history cairn_launch_history_now(void);

/* The ranks compute, from `start.snapshot` on. The times are filled in. */
void cairn_launch_history_began(beat_start start);
/* A process has failed at this time, and is to be replaced. The first of a recovery counts. */
void cairn_launch_history_failed(double at);
void cairn_launch_history_survived(uint32_t process);

/* Some rank has been held up this long by the snapshot that is under way. */
void cairn_launch_history_paused(double seconds);
/* Takes the last three fields and the duration of `one`, and this rank's `blocked_total`. */
void cairn_launch_history_committed(beat_commits one, double blocked_total);
/* A snapshot has failed; or one is safe on this level, which a commit implies. */
void cairn_launch_history_missed(uint64_t number, uint32_t level, bool is_full);
void cairn_launch_history_saved(uint32_t level);
/* This snapshot does not fit; `text` as in beat_shortage. */
void cairn_launch_history_short(uint64_t number, const char *text);
beat_shortage cairn_launch_history_shortage(void);
/* A snapshot in DIR is due this often. A negative value changes nothing. */
void cairn_launch_history_scheduled(double period);
/* When the next snapshot comes, and why. */
void cairn_launch_history_planned(beat_schedule schedule);
/* The ranks have written this much for a snapshot that is being committed. */
void cairn_launch_history_wrote(uint64_t bytes);
/* The ranks stop, since their last snapshot is committed. */
void cairn_launch_history_stopped(uint64_t snapshot);

#endif
