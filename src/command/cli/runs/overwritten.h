/* Two runs of a program may write the same files. No rollback looks at a file that a run had closed
 * before its snapshot, so the run would continue with the other one's contents. */
#ifndef CAIRN_CLI_RUNS_OVERWRITTEN_H
#define CAIRN_CLI_RUNS_OVERWRITTEN_H

#include "foundation/os/path.h"

/* Notes the files of the unfinished transparent run in DIR, once until its next start. */
void runs_watch_files(const char *dir);
/* Finds a noted file that has changed, other than by growing. Call it in the run's working directory. */
bool runs_find_overwritten(const char *dir, const char *run, char name[CAIRN_PATH_BYTES]);
/* Keeps the transparent run in DIR from overwriting the files of the stopped run in `other`, which
 * is in the working directory. With NULL, it may overwrite any file again. */
cairn_status runs_protect_files(const char *dir, const char *run, const char *other, cairn_error *error);

#endif
