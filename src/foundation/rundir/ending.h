/* The final word of a launch: a rank ends the run with an exit status and a message, and `cairn
 * run` does not relaunch it. Exit statuses alone cannot carry this, since a program under
 * --transparent may use those that mean "restart" or "stopped" to Cairn.
 *
 * RUNDIR_ENDING holds one line of fixed length, padded with spaces:
 *   cairn-ending 1 launch L status S own|cairn TEXT
 * The supervisor writes it blank before each launch, and a rank overwrites it in place. So it works
 * on a full disk, and on NFS, where other hosts see a new name late.
 *
 * RUNDIR_OBSTACLE is such a line too, and says why a transparent program cannot be saved now:
 *   cairn-obstacle 1 launch L TEXT
 *
 * RUNDIR_LEFTOVERS says that a script has ended, and has left processes that go on:
 *   cairn-leftovers 1 launch L status S streams BITS[ retry] */
#ifndef CAIRN_RUNDIR_ENDING_H
#define CAIRN_RUNDIR_ENDING_H

#include <cairn/status.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

typedef struct cairn_ending {
    int status;  /* 0 to 255 */
    bool is_own; /* the program's doing, and no failure of Cairn's */
    char text[700];
} cairn_ending;

/* The text of an ending has these words if the program has crashed, and has not exited. */
#define CAIRN_ENDING_CRASHED      "at the same place as before the rollback"
#define CAIRN_ENDING_CRASHED_ONCE "in a run with --own-restart"
/* And these if the whole job has reached its launcher's timeout. */
#define CAIRN_ENDING_OVERDUE ", which a resume does not extend"

cairn_status cairn_ending_clear(const char *dir, cairn_error *error);
/* Keeps an ending that this launch has already. Of simultaneous ones, any one stays. */
cairn_status cairn_ending_write(const char *dir, uint32_t launch, const cairn_ending *ending, cairn_error *error);
/* Returns false if this launch has none. */
bool cairn_ending_read(const char *dir, uint32_t launch, cairn_ending *ending);
/* Whether the last of so many launches has ended with a crash that had recurred, and of which
 * rank. */
bool cairn_ending_is_crash(const char *dir, uint32_t launches, uint32_t *rank);

typedef struct cairn_leftovers {
    bool exist;
    uint32_t launch;
    int status;       /* the script's */
    uint32_t streams; /* the descriptors that they may still have open (os/given_end.h) */
    bool can_retry;   /* the script has failed, and a snapshot from before that is kept */
} cairn_leftovers;

bool cairn_leftovers_write(const char *dir, const cairn_leftovers *leftovers);
/* The file lasts until the next start in DIR, and so may be that of a run which has ended. */
cairn_leftovers cairn_leftovers_read(const char *dir);

/* The text "" means that there is no obstacle. A failure costs only the warning of `cairn
 * status`. */
void cairn_obstacle_write(const char *dir, uint32_t launch, const char *text);
void cairn_obstacle_read(const char *dir, uint32_t launch, char *text, size_t capacity);

/* It is part of an obstacle's text if that is `cairn hold`. */
#define CAIRN_OBSTACLE_HELD "keeps snapshots away"

/* The end of the first warning of an obstacle. */
#define CAIRN_OBSTACLE_ADVICE ". If the program continues from its own restart files, add --own-restart"

/* Parts of the texts of obstacles that do not prevent a last snapshot. */
#define CAIRN_OBSTACLE_CONNECTION "A stop saves it as closed, and a resume or a restart needs --close-connections"
#define CAIRN_OBSTACLE_HOOK       "its hook acts only at the last snapshot of a stop"
bool cairn_obstacle_prevents_stop(const char *text);

#endif
