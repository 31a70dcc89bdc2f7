/* What job.h needs of a batch system beyond its row in foundation/scheduler/systems. A system may
 * have a file of the same name here, with cairn_NAME_driver. */
#ifndef CAIRN_SCHEDULER_DRIVER_H
#define CAIRN_SCHEDULER_DRIVER_H

#include "command/scheduler/job.h"

typedef enum cairn_requeue_reply {
    REQUEUE_DONE,
    REQUEUE_AT_EXIT, /* the job is requeued when it exits with `requeue_status` */
    REQUEUE_REFUSED,
    REQUEUE_FAILED /* another try may succeed */
} cairn_requeue_reply;

/* Any function may be NULL. `id` is that of a cairn_scheduler_start. A function that returns a bool
 * returns false if the system does not respond, and its outputs are empty when it is called. */
typedef struct cairn_scheduler_driver {
    const cairn_scheduler *system;
    /* "NAME=VALUE" sets a variable of that launcher, and "NAME" removes one. */
    cairn_scheduler_list for_launcher[SCHEDULER_LAUNCHER_COUNT];

    /* Fills `nodes` and `tasks`, in a job. A number of tasks that is unknown may be 0. It sets
     * `ranks` only if SCHEDULER_TASKS is wrong. The default reads SCHEDULER_HOST_FILE (host_file.h). */
    cairn_status (*read_hosts)(cairn_allocation *allocation, cairn_error *error);
    bool (*list_hosts)(const char *id, cairn_nodelist *allocated, cairn_strings *failed);
    bool (*read_seconds_left)(const char *id, double *seconds);

    bool (*read_job)(const char *id, cairn_scheduler_job *job);
    /* A quicker way than read_job to learn that a start is running. */
    bool (*is_running)(const cairn_scheduler_start *start);
    int requeue_status;
    cairn_requeue_reply (*requeue)(const char *id, bool holds);
    pid_t (*set_comment)(const char *id, const char *text);
} cairn_scheduler_driver;

/* The build lists them. Ends with NULL. */
extern const cairn_scheduler_driver *const cairn_scheduler_drivers[];

#endif
