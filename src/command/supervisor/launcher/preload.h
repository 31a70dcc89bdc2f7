/* Examines the program of a run that saves no processes. One that shows no MPI gets the guard
 * preloaded, which refuses another MPI than Cairn's. One that may name its state gets the library
 * that notes its files. */
#ifndef CAIRN_SUPERVISOR_LAUNCHER_PRELOAD_H
#define CAIRN_SUPERVISOR_LAUNCHER_PRELOAD_H

#include "command/supervisor/launcher/program.h"
#include "foundation/base/string_list.h"

/* Inspects the program, completes `program`, and tells the user what an unmodified program gets.
 * CAIRN_E_INVALID: the options cannot work with this program. */
cairn_status cairn_preload_choose(cairn_program *program, const cairn_run_options *options, cairn_console *console,
                                  cairn_error *error);

/* Before a launch: creates the file for the guard's refusal. On NFS a new name would be seen
 * late. */
void cairn_guard_prepare(const char *dir);
/* Reads the refusal, or "". */
void cairn_guard_read(const char *dir, char *text, size_t capacity);

/* Appends the user's arguments for the launcher. Those that set LD_PRELOAD would replace the
 * guard, so they get the whole list. */
void cairn_preload_add_arguments(const cairn_program *program, char *const *words, cairn_strings *arguments);

#endif
