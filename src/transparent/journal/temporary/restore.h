/* A *restoration* makes a host's disks match a set of saved temporary paths, as far as other jobs'
 * files allow it (neighbours.h). It has two passes. The check comes before the undo changes any
 * file, so that a refusal leaves all as it was. The restoration proper comes after the undo. Both
 * can be repeated after a kill. They fail with CAIRN_E_BUSY if the files cannot be restored on this
 * host, and with CAIRN_E_CORRUPT if a copy is damaged. */
#ifndef CAIRN_JOURNAL_TEMPORARY_RESTORE_H
#define CAIRN_JOURNAL_TEMPORARY_RESTORE_H

#include "transparent/journal/temporary/neighbours.h"

typedef struct jn_restoration {
    cairn_journal *journal;
    jn_scratch_items *set;           /* what the disks must have; it gets sorted */
    const char *store;               /* of the copies; NULL: that of each item's rank */
    const jn_scratch_items *parents; /* directories to clear of the run's other nodes, or NULL */
    const struct jn_forecast *steps; /* for the undos of steps that follow the check, or NULL */
    bool was_here;                   /* the files have not been on another host meanwhile */
    bool force;                      /* the user has given --force */
    cairn_error *error;
} jn_restoration;

/* Changes no file. `plan` is a checked undo that will be applied in between, or NULL. */
cairn_status jn_check_restoration(jn_restoration task, const jn_plan *plan);
cairn_status jn_restore(jn_restoration task);
/* After jn_plan_apply: the nodes that it has made anew get the owners of the removed ones. */
void jn_pass_on_ownership(cairn_journal *journal, const jn_plan *plan);

/* Creates the missing directories above a path. Even one that the run did not create may be
 * missing, such as the batch system's TMPDIR. These two functions return 0 or an errno, and the
 * second only predicts the result of the first. */
int jn_make_parents(char *path);
int jn_check_parents(const char *path);
/* Refuses the resume with this reason. With `force`, it only warns and returns CAIRN_OK. */
cairn_status jn_scratch_object(const cairn_journal *journal, bool force, cairn_error *error, const char *format, ...)
    CAIRN_PRINTF(4, 5);

/* forecast.c predicts what a path will hold when a checked plan has been applied. */
typedef struct jn_forecast {
    const jn_plan *plan;
    jn_table slots;                 /* the slots that it restores, by their paths at the snapshot */
    jn_table files;                 /* the files whose contents it restores, by device and inode */
    const struct jn_forecast *next; /* of another plan that is applied too, or NULL */
} jn_forecast;

typedef enum jn_outlook {
    JN_OUTLOOK_EMPTY,    /* the plan leaves nothing at the path */
    JN_OUTLOOK_RESTORED, /* the plan has checked the node, and restores it from the entries */
    JN_OUTLOOK_UNTOUCHED /* the path will have what is now at `present`, if anything */
} jn_outlook;

/* Returns false if there is no memory. Free it in any case. The plan may be NULL. */
bool jn_forecast_begin(jn_forecast *forecast, const jn_plan *plan);
void jn_forecast_free(jn_forecast *forecast);
jn_outlook jn_forecast_path(const jn_forecast *forecast, const char *path, char present[static CAIRN_PATH_BYTES]);

/* Whether the saved file also had a name outside the temporary directories. */
bool jn_item_spans(cairn_journal *journal, const jn_scratch_item *item);

#endif
