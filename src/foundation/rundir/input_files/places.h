/* Whose a file is, by where it lies. The manifest has only the user's. */
#ifndef CAIRN_RUNDIR_INPUT_FILES_PLACES_H
#define CAIRN_RUNDIR_INPUT_FILES_PLACES_H

#include "foundation/os/path.h"

#define CAIRN_PYTHON_CACHE "/__pycache__/"

/* These take absolute paths. Nothing in the run's working directory is the system's or temporary. */

/* Whether the file belongs to the system's packages or to Cairn, or is the state of a service. */
bool cairn_place_is_system(const char *workdir, const char *path);
/* Whether it is no data, but what a tool keeps for itself: compiled code, credentials or a log. */
bool cairn_place_is_of_tool(const char *workdir, const char *path);
/* Whether it is that, or in a cache, which programs share, and fill again by themselves. */
bool cairn_place_is_cache(const char *workdir, const char *path);
/* Whether it is in a tree that a package manager has installed. */
bool cairn_place_is_package(const char *path);
/* Whether it is in /tmp, /var/tmp or /dev/shm. */
bool cairn_place_is_temporary(const char *workdir, const char *path);
/* Whether it is in Open MPI's session directory, in which nothing is an input or rolls back. */
bool cairn_place_is_in_session(const char *path);
/* Whether this part of a path is the name of that directory. */
bool cairn_place_names_session(const char *name, size_t length);
/* Python does not open a module whose compiled form is up to date. This returns the module
 * for such a form, and otherwise `path`. */
const char *cairn_place_source_of(const char *path, char source[static CAIRN_PATH_BYTES]);

#endif
