/* With --transparent the launcher starts the companion, which runs the program
 * (src/transparent/companion). */
#ifndef CAIRN_SUPERVISOR_COMPANION_H
#define CAIRN_SUPERVISOR_COMPANION_H

#include "command/supervisor/launcher/inspect.h"
#include "command/supervisor/launcher/program.h"

/* Whether this build and installation have --transparent; the error says why not. */
cairn_status cairn_companion_find(char path[CAIRN_PATH_BYTES], cairn_error *error);

/* NULL, unless this is a static program that cannot run under a companion. Then what to do. */
const char *cairn_companion_static_cure(const cairn_inspection *found);

/* Inspects the program, and makes it CAIRN_PROGRAM_TRANSPARENT unless it can only run without
 * snapshots, which is printed. program->companion is set. CAIRN_E_INVALID: it cannot run this
 * way. */
cairn_status cairn_companion_choose(cairn_program *program, const cairn_run_options *options, cairn_console *console,
                                    cairn_error *error);

/* For a run that resumes images: sets what the launch needs to know, without refusing anything. */
void cairn_companion_recall(cairn_program *program, const cairn_run_options *options);

#endif
