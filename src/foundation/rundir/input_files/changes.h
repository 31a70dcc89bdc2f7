/* Which files differ from a run's manifest (notes.h), and what follows. Nothing here writes. */
#ifndef CAIRN_RUNDIR_INPUT_FILES_CHANGES_H
#define CAIRN_RUNDIR_INPUT_FILES_CHANGES_H

#include "foundation/rundir/input_files/notes.h"

/* Why the saved run relies on a file. */
typedef enum cairn_file_use {
    CAIRN_USE_NONE,
    CAIRN_USE_STANDARD, /* as its standard input */
    CAIRN_USE_INPUT,
    CAIRN_USE_TEMPORARY, /* an input in a place that is cleaned */
    CAIRN_USE_OVERTAKEN, /* an input that has changed between its open and its row */
    CAIRN_USE_ARGUMENT,  /* the command names it, and the job may have written it unseen */
    CAIRN_USE_LISTING,   /* a directory that the job has listed */
    CAIRN_USE_FOLLOWED,  /* a symbolic link that it has read */
    CAIRN_USE_END,       /* an open input whose end it has met; these two count only for repeated work */
    CAIRN_USE_RENAMED,   /* a file that it has renamed, and so may have read under any name */
    CAIRN_USE_OUTPUT,
    CAIRN_USE_SYMLINK,   /* an output that only has to exist */
    CAIRN_USE_DIRECTORY, /* the same, but it was empty, so that other jobs may remove it */
    CAIRN_USE_LINKED,    /* an output that the job may have written under another name */
    CAIRN_USE_CONTESTED, /* an output that another run of the program may write too */
    CAIRN_USE_LISTED,    /* a cache, or an output of which release 1576480a has kept only the name */
    CAIRN_USES
} cairn_file_use;

/* Where a repeated command asks, `cairn resume` and a requeued job warn, unless they would repeat a
 * read of the file (repeats.h). ALONE: the command of a task of an array does not ask, since the other
 * tasks may append to the file. */
typedef enum cairn_consequence {
    CAIRN_RESUME_GOES_ON,
    CAIRN_RESUME_WARNS_ALONE,
    CAIRN_RESUME_WARNS,
    CAIRN_RESUME_ASKS_ALONE,
    CAIRN_RESUME_ASKS
} cairn_consequence;

typedef struct cairn_input_change {
    const char *name;
    const char *noun, *what; /* stand around the name in a sentence: "the input file", "is gone" */
    cairn_file_use use;
    cairn_consequence consequence;
    bool may_be_own; /* the job itself may have caused it */
    const char *key; /* the name of its rows */
} cairn_input_change;

typedef struct cairn_input_changes {
    cairn_input_change *items; /* sorted by name */
    size_t count, capacity;
    cairn_input_list notes; /* has the names */
} cairn_input_changes;

/* Compares the manifest of the run in `dir` with the files in `workdir`. It does not matter whether
 * the run has a snapshot, and the job may be running. After an error, such as CAIRN_E_CORRUPT for
 * damaged rows, the result has what could be found; `cairn run` then refuses as for a change, and
 * `cairn resume` warns. Free the result in any case. */
cairn_status cairn_inputs_compare(const char *dir, const char *workdir, cairn_input_changes *changes,
                                  cairn_error *error);
/* The same for the rows of inputs that `includes` chooses, and for no output. */
typedef struct cairn_row_choice {
    bool (*includes)(const void *context, const cairn_input_list *notes, const cairn_input_note *row);
    const void *context;
} cairn_row_choice;

cairn_status cairn_inputs_compare_some(const char *dir, const char *workdir, cairn_row_choice choice,
                                       cairn_input_changes *changes, cairn_error *error);
void cairn_input_changes_free(cairn_input_changes *changes);

/* cairn_file_compare for a row of `notes`. A new identity is no difference if it has a harmless reason. */
cairn_difference cairn_input_compare(const cairn_input_list *notes, const char *workdir, const cairn_input_note *row,
                                     cairn_present_file *file);
/* Whether the manifest proves that the file at `path` has the contents that the job has read under
 * `name`. */
bool cairn_input_is_intact(const cairn_input_list *notes, const char *name, const char *path);

#endif
