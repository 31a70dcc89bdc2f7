/* A listing of a directory is a counted read (repeats.h). Its row is named like the directory with a
 * slash at the end, and its copy has the names of the entries, except for the rank's own. */
#ifndef CAIRN_RUNDIR_INPUT_FILES_LISTINGS_H
#define CAIRN_RUNDIR_INPUT_FILES_LISTINGS_H

#include "foundation/base/string_list.h"
#include "foundation/rundir/input_files/notes.h"

#define CAIRN_LISTING_OF_WORKDIR "./"

/* The name of the rows of the directory with this real path, which ends with a slash. */
const char *cairn_listing_name(const cairn_input_notes *notes, const char *path, char buffer[static CAIRN_PATH_BYTES]);
/* The name that an entry of that directory has in the manifest. Returns `buffer`. */
const char *cairn_listing_name_in(const char *listing, const char *entry, char buffer[static CAIRN_PATH_BYTES]);

/* All lists of entries here are in the order of strcmp. */
bool cairn_listing_has(const cairn_strings *entries, const char *entry);
/* Sets the row's facts, and keeps its copy if that fits. */
void cairn_listing_keep(const cairn_input_notes *notes, cairn_input_note *row, const cairn_strings *entries);
/* Returns false if the row has no intact copy. Free the entries in any case. */
bool cairn_listing_recall(const cairn_input_notes *notes, const cairn_input_note *row, cairn_strings *entries);

/* Whether the name has the suffix of a script or a library. */
bool cairn_listing_is_code(const char *name);
/* Looks for a file that the directory at `path` has gained since this listing, and that is like the
 * data which the job has read there afterwards. Returns its entry, which the caller frees, or NULL.
 * Without `notes` there is no copy of the listing. */
char *cairn_listing_find_new_input(const cairn_input_notes *notes, const cairn_input_list *list,
                                   const cairn_input_note *row, const char *path);

#endif
