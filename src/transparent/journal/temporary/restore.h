/* Makes a host's disks match a set of temporary paths, as far as other jobs' files allow it
 * (neighbours.h). The check comes before the undo changes any file, and the restoration after it.
 * Both can be repeated. CAIRN_E_BUSY: it is not possible on this host. */
#ifndef CAIRN_JOURNAL_TEMPORARY_RESTORE_H
#define CAIRN_JOURNAL_TEMPORARY_RESTORE_H

#include "transparent/journal/temporary/neighbours.h"

typedef struct jn_restoration {
    cairn_journal *journal;
    jn_scratch_items *set;
    const char *store;               /* NULL: each item is from the list of its rank at the snapshot */
    const jn_scratch_items *parents; /* the run's nodes in them go if the set lacks them; may be NULL */
    const struct jn_forecast *steps; /* of the undos of steps that follow the check, or NULL */
    bool was_here;                   /* the files have not been on another host meanwhile */
    bool force;
    cairn_error *error;
} jn_restoration;

/* Changes no file. `plan` is a checked undo that will be applied in between, or NULL. */
cairn_status jn_check_restoration(jn_restoration task, const jn_plan *plan);
cairn_status jn_restore(jn_restoration task);
/* After jn_plan_apply: the nodes that it has made anew get the owners of the removed ones. */
void jn_pass_on_ownership(cairn_journal *journal, const jn_plan *plan);

/* Those that the run did not create may be missing too, such as the batch system's TMPDIR. These
 * two return 0 or an errno, and the second only predicts it. */
int jn_make_parents(char *path);
int jn_check_parents(const char *path);
/* Refuses, or with `force` warns. */
cairn_status jn_scratch_object(const cairn_journal *journal, bool force, cairn_error *error, const char *format, ...)
    CAIRN_PRINTF(4, 5);

/* forecast.c */
typedef struct jn_forecast {
    const jn_plan *plan;
    jn_table slots;                 /* those that the plan restores, by the digests of their paths at the snapshot */
    jn_table files;                 /* those whose contents it restores, under any name, by device and inode */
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
