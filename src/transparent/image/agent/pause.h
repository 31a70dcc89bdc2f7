/* Each of these may wait for a snapshot of the job script (image/pause.h). They keep errno, and are
 * async-signal-safe. */
#ifndef CAIRN_IMAGE_AGENT_PAUSE_H
#define CAIRN_IMAGE_AGENT_PAUSE_H

#include <stdbool.h>
#include <stdint.h>

void cairn_pause_before_obstacle(void);
/* The path is readable. */
void cairn_pause_before_open(const char *path);
/* With `searches`, a name without a slash is looked up in PATH. */
void cairn_pause_before_exec(const char *path, bool searches);
/* The agent of a new program is ready. */
void cairn_pause_at_start(void);
/* These enclose a wait that has reaped a child. The second takes the result of the first. */
int64_t cairn_pause_before_child_ends(void);
void cairn_pause_after_child(int64_t began);

#endif
