/* Whether libcairnmpi is preloaded into the program: only if --mpi or an option that needs the
 * library asks for it, and never into a program that is linked with Cairn. A program that shows no
 * MPI gets the guard too. */
#ifndef CAIRN_SUPERVISOR_LAUNCHER_PRELOAD_H
#define CAIRN_SUPERVISOR_LAUNCHER_PRELOAD_H

#include "command/supervisor/launcher/program.h"
#include "foundation/base/string_list.h"

/* Inspects the program, completes `program`, and tells the user what an unmodified program gets.
 * CAIRN_E_INVALID: the options cannot work with this program. */
cairn_status cairn_preload_choose(cairn_program *program, const cairn_run_options *options, cairn_console *console,
                                  cairn_error *error);

/* Reads the name of the function that a rank of the last launch has called and that libcairnmpi
 * lacks. Returns false if there is none. */
bool cairn_preload_read_missing(const char *dir, char *function, size_t capacity);

/* After a failed launch: if the library was the cause and the run can do without it, stops
 * preloading, prints why and returns true. `load_error` says why a host cannot load it, or is
 * NULL. */
bool cairn_preload_drop(cairn_program *program, const cairn_run_options *options, const char *load_error,
                        cairn_console *console);

/* Before a launch: creates the file for the guard's refusal. On NFS a new name would be seen
 * late. */
void cairn_guard_prepare(const char *dir);
/* Reads the refusal, or "". */
void cairn_guard_read(const char *dir, char *text, size_t capacity);

/* Appends the user's arguments for the launcher. Those that set LD_PRELOAD would replace Cairn's
 * libraries, so they get the whole list. */
void cairn_preload_add_arguments(const cairn_program *program, char *const *words, cairn_strings *arguments);

#endif
