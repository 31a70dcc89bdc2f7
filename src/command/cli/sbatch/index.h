/* From the id of a job to its DIR. A batch system forgets a job soon after its end, so each id is
 * also a symbolic link in $XDG_STATE_HOME/cairn/jobs/CLUSTER. The id of an array leads to a
 * directory that has a DIR for each task, named by its number.
 *
 * For `cairn ls --all`, each run has a link in the directory .runs beside those of the clusters. */
#ifndef CAIRN_CLI_SBATCH_INDEX_H
#define CAIRN_CLI_SBATCH_INDEX_H

#include "foundation/base/string_list.h"
#include "foundation/os/path.h"

/* Writes and returns the parent of the default DIRs in a job's working directory, which may be
 * `parent` itself. That is .cairn, or .cairn-USER for a user who cannot write a colleague's .cairn.
 * With `creates`, a missing one is made first, so that two users do not both count on it. */
const char *index_parent(char parent[CAIRN_PATH_BYTES], const char *workdir, bool creates);

/* Writes the directory that has the index of each cluster. Returns false if the user has no
 * home. */
bool index_root(char root[CAIRN_PATH_BYTES]);
/* A failure is ignored, since the run does not depend on it. `root` may be NULL. */
void index_add(const char *root, const char *id, const char *dir);
/* The same in any directory. */
void index_link(const char *directory, const char *id, const char *dir);
/* Looks in the working directory, in the index, and then in the job's own working directory. The id
 * may be in its system's notation. */
bool index_find(const char *given, char dir[CAIRN_PATH_BYTES]);

/* These take a real path, and ignore failures. */
void index_add_run(const char *dir);
void index_remove_run(const char *dir);
/* Adds the paths of all links, of jobs and of runs. */
void index_list(cairn_strings *links);

#endif
