/* What snapshots tell the journal (transparent/undo_files). In a run without one, checkpoint.files
 * is NULL. The caller holds the gate, unless a comment says otherwise. */
#ifndef CAIRN_PROCESS_SNAPSHOT_STORAGE_FILE_HOOKS_H
#define CAIRN_PROCESS_SNAPSHOT_STORAGE_FILE_HOOKS_H

#include "protocols/snapshot/part/file_state.h"

#include <cairn/process.h>

struct cut;

typedef struct cairn_file_hooks {
    /* A snapshot is being loaded. `part` is any one of its parts. */
    cairn_status (*load)(cairn_process *p, cairn_part *part);
    /* cairn_restore has succeeded in a new launch. Collective. */
    void (*restored)(cairn_process *p, const cairn_restored *restored);
    /* The job is at a safe point, or with CAIRN_NO_STEP in cairn_serve. The first call is collective. */
    void (*arrive)(cairn_process *p, uint64_t step);
    /* Adds a state of kind CAIRN_STATE_BYTES, after all others were saved. False: the attempt must
     * be abandoned, and the reason was printed. */
    bool (*record)(cairn_process *p, const cairn_part_head *head, cairn_state *state);
    /* Collective, at every safe point with --final-snapshot: adds the state to the tentative cut, which
     * may be NULL, or marks that as dead. */
    void (*record_tentative)(cairn_process *p, struct cut *c);
    /* Collective with `record_tentative` of the others: no further tentative cut has files. */
    void (*leave_steps)(const cairn_process *p);
    /* In any launch of the run. Changes of other ranks may show late. */
    bool (*has_changed_files)(void);
    /* From `record` until `release` the files must not change, so a loop stays at its safe point. */
    bool (*is_holding)(void);
    /* All ranks have recorded, or the attempt is over. */
    void (*release)(void);
    /* In the writer's thread, without the gate, before the rank's part counts. */
    cairn_status (*sync)(cairn_error *error);
    /* Rank 0 has given its writer the task of pruning snapshots. */
    void (*prune)(cairn_process *p);
    /* The job was stopped, or is leaving. It may be called more than once. */
    void (*finish)(cairn_process *p);
    /* Without the gate, at the end of cairn_finalize. Cairn has registered its exit handler. */
    void (*left)(cairn_process *p);
} cairn_file_hooks;

#endif
