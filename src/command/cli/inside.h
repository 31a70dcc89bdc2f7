/* A `cairn` command within a job. It is one of the job's processes, so it is saved and restored with
 * them, and it learns about the job from its agent (transparent/image/agent/inside.c).
 *
 * A command that concerns its own job is saved only while it sleeps. No image therefore has a file
 * of DIR open, or a request that is half made. */
#ifndef CAIRN_CLI_INSIDE_H
#define CAIRN_CLI_INSIDE_H

#include "foundation/os/path.h"
#include "transparent/image/hold_gate.h"

#define CLI_INSIDE_HELP "Within a job, DIR is that job's by default."

bool cairn_is_inside(void);
/* How often the job has been restored; 0 outside a job. */
unsigned cairn_inside_resumes(void);
/* Keeps snapshots away until this process ends. Returns 0 or an errno. EAGAIN: a snapshot is due,
 * for which the caller is to wait for up to *wait_ms. */
int cairn_inside_hold(cairn_hold_turn turn, int64_t *wait_ms);

/* Returns DIR if the operand means the job of this process, as "" does, or NULL without CAIRN_DIR.
 * Snapshots then wait for cairn_inside_sleep or cairn_inside_end, and a restore may change the
 * text. Otherwise returns NULL. */
char *cairn_inside_begin(const char *operand);
void cairn_inside_end(void);
/* The result of cairn_inside_begin. */
const char *cairn_inside_dir(void);
/* Returns the DIR that a command means, or NULL if `find` (common.h) has reported that there is
 * none. It calls cairn_inside_begin. */
const char *cairn_inside_choose(const char *command, const char *operand,
                                bool (*find)(const char *command, char dir[CAIRN_PATH_BYTES]),
                                char dir[CAIRN_PATH_BYTES]);

/* Sleeps, also outside a job. Returns false if the job was restored since cairn_inside_begin. */
bool cairn_inside_sleep(double seconds);
/* Reports and returns whether the command would wait for a snapshot that its own `cairn hold`
 * prevents. */
bool cairn_inside_refuse_wait(const char *command);

#endif
