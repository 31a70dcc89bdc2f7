/* Drops the rows of a manifest that no comparison and no rollback depends on. */
#ifndef CAIRN_RUNDIR_INPUT_FILES_COMPACT_H
#define CAIRN_RUNDIR_INPUT_FILES_COMPACT_H

/* Replaces the files of all hosts by one, if that saves enough. No rank of the run may be running,
 * and the files of a stopped run (RUNDIR_LEFT_INPUT_NOTES) must be gone. A failure or a crash loses
 * no row that is needed, and a damaged manifest is left as it is. */
void cairn_manifest_compact(const char *dir, const char *run_id);

#endif
