/* Two runs of a program may write the same files. These functions tell their manifests so. */
#ifndef CAIRN_CLI_RUNS_CONTESTED_H
#define CAIRN_CLI_RUNS_CONTESTED_H

#include "foundation/os/path.h"

/* Declares the outputs of the stopped transparent run in DIR contested, until its next start. */
void runs_contest_files(const char *dir);
/* Finds a contested file that was overwritten. Call it in the run's working directory. */
bool runs_find_overwritten(const char *dir, const char *run, char name[CAIRN_PATH_BYTES]);
/* Keeps the transparent run in DIR from overwriting the files of the stopped run in `other`, which
 * has the same working directory, unless `may_overwrite`. In any case it warns when it appends to
 * one. With NULL, it forgets all such files. */
cairn_status runs_protect_files(const char *dir, const char *run, const char *other, bool may_overwrite,
                                cairn_error *error);

#endif
