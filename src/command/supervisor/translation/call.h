/* A call of a launcher, parsed into its programs and their options. */
#ifndef CAIRN_SUPERVISOR_TRANSLATION_CALL_H
#define CAIRN_SUPERVISOR_TRANSLATION_CALL_H

#include "command/supervisor/translation/dialect.h"
#include "foundation/rundir/workdir.h"

#define CAIRN_ANY_PROGRAM UINT32_MAX

typedef struct cairn_call_option {
    const cairn_option_row *row;
    const char *name;      /* with its dashes */
    const char *values[2]; /* NULL: it has none */
    const char *file;      /* the contents of the file that it names, or NULL */
    const char *path;      /* of that file */
    uint32_t program;
} cairn_call_option;

typedef struct cairn_call {
    const cairn_dialect *dialect;
    cairn_call_option *options; /* in their order, after those that variables stand for */
    size_t option_count, option_capacity;
    cairn_strings *programs; /* each with its arguments */
    uint32_t program_count, program_capacity;
    const char *configuration; /* of --multi-prog, whose only program is that file; or NULL */
    bool informs;              /* the launcher would start nothing */
    bool is_unsupported;       /* Cairn has refused an option that the launcher may know */

    const cairn_step_request *request;
    const char *step; /* NULL in a preview */
    const cairn_workdir *workdir;
    const char *directory; /* from which the script has called */
    const char *temporary; /* its TMPDIR, or NULL */
    uint32_t files;        /* that have been read */
    cairn_strings texts;   /* to which all of this points */
} cairn_call;

/* The files that options name are copied to the step's directory, and a later call for the same
 * step reads those copies. CAIRN_E_INVALID: an option is refused. Free the call in any case. */
cairn_status cairn_call_parse(cairn_call *call, const cairn_step_request *request, const char *step,
                              const cairn_workdir *workdir, cairn_error *error);
/* Parses the words after a launcher's name before there is a step, so it reads no file and asks no
 * launcher. CAIRN_E_INVALID: an option is refused. CAIRN_E_NOT_FOUND: the dialect has no such
 * call. Free the call in any case. */
cairn_status cairn_call_preview(cairn_call *call, const cairn_dialect *dialect, char *const *words, cairn_error *error);
/* For a run that was moved: the path under which this process finds what the script means. Returns
 * `path` or `buffer`. */
const char *cairn_call_outside(const cairn_call *call, const char *path, char buffer[CAIRN_PATH_BYTES]);
void cairn_call_free(cairn_call *call);

/* The last option with this role, or NULL. */
const cairn_call_option *cairn_call_find(const cairn_call *call, cairn_option_role role, uint32_t program);
/* Its first value, or NULL. */
const char *cairn_call_value(const cairn_call *call, cairn_option_role role, uint32_t program);
/* Whether any option names hosts, or a file of them. */
bool cairn_call_names_hosts(const cairn_call *call);
/* Where the value of an OPTION_MAP names a file, or NULL. The path ends at a colon. */
const char *cairn_map_file(const char *value);
/* The value of "NAME" in a list of "NAME=VALUE", or NULL. */
const char *cairn_value_in(const cairn_strings *variables, const char *name);

#endif
