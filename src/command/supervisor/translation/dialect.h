/* A dialect is all that is known of one launcher's command line. Another launcher needs another
 * table, and a line in cairn_dialect_of. */
#ifndef CAIRN_SUPERVISOR_TRANSLATION_DIALECT_H
#define CAIRN_SUPERVISOR_TRANSLATION_DIALECT_H

#include "foundation/rundir/steps/step.h"

/* What becomes of an option. The survey (survey.h) gets all before OPTION_IMPLIED. */
typedef enum cairn_option_role {
    OPTION_SURVEYED,  /* the survey shows or has all its effect */
    OPTION_NAME,      /* of srun's job step */
    OPTION_CARRIED,   /* the mpirun that starts the companions gets it too */
    OPTION_PARAMETER, /* the same, as a variable with the prefix `note` */
    OPTION_VARIABLE,  /* sets one, as "NAME VALUE" or "NAME=VALUE" */
    OPTION_EXCLUDE,   /* hosts to avoid */

    /* These place ranks, and are dropped if the placement must be relaxed. */
    OPTION_PLACE,
    OPTION_COUNT,
    OPTION_PER_NODE, /* the number of ranks on each host; 1 if it has no value */
    OPTION_PER_PART, /* that number follows from the host's hardware */
    OPTION_NODES,
    OPTION_MAP, /* may imply one of those two, or name a file */
    OPTION_HOSTS,
    OPTION_HOSTFILE,

    /* Cairn does these itself. */
    OPTION_IMPLIED, /* it does so in any case */
    OPTION_APP,
    OPTION_MULTI,
    OPTION_PATH,
    OPTION_INPUT,
    OPTION_OUTPUT,
    OPTION_ERRORS,
    OPTION_OPEN_MODE,
    OPTION_ONE_RANK, /* whose output is shown */
    OPTION_LABEL,
    OPTION_MERGE,
    OPTION_STYLE, /* a list that may ask for those two */
    OPTION_TIME,
    OPTION_KILL,
    OPTION_WAIT,
    OPTION_MPI,

    OPTION_INFORMS, /* the launcher starts nothing, so it is simply run */
    OPTION_REFUSED  /* `note` says why */
} cairn_option_role;

#define VALUE_OPTIONAL (-1)

typedef struct cairn_option_row {
    cairn_option_role role;
    int values;
    const char *names; /* without dashes, each between two spaces */
    const char *note;
} cairn_option_row;

/* A variable that stands for an option which Cairn does itself, or refuses. */
typedef struct cairn_option_variable {
    const char *name, *option;
} cairn_option_variable;

/* All lists end with a NULL name. */
typedef struct cairn_dialect {
    const char *name;
    const cairn_option_row *options;
    const struct cairn_dialect *base; /* has the options that this one lacks; or NULL */
    const cairn_option_variable *variables;
    const char *const *placing;                /* prefixes of the variables that place ranks */
    const char *rank_variable, *size_variable; /* of a task */
    const char *name_variable;                 /* that OPTION_NAME sets */
    const char *count_option, *path_option;
    const char *hosts_option;                   /* stands for its variable that names hosts, if it has one */
    const char *default_input;                  /* the tasks that get standard input */
    const char *for_root;                       /* an option that lets root run it, or NULL */
    const char *const *always, *const *relaxed; /* more options for each survey, and for a relaxed one */
    const char *survey_variable;                /* "NAME=VALUE" for each survey, and not for its tasks; or NULL */
    /* The same as a list, or NULL. A script that sets one of these itself gets none of them. */
    const char *const *survey_defaults;
    /* It follows getopt_long: "-n4", "-lu" and abbreviations. Otherwise any name has one dash or
     * two. */
    bool uses_getopt;
    bool passes_unknown; /* the survey gets the long options that the table lacks */
    bool ignores_case;   /* of the names of options */
    /* The tasks of all its programs are one job step, which waits for resources and holds them. */
    bool starts_job_step;
    /* These select the code for what is peculiar to one launcher: how it counts tasks, reads its files,
     * labels output and ends. */
    bool is_srun, is_hydra;
} cairn_dialect;

extern const cairn_dialect cairn_dialect_mpirun, cairn_dialect_srun, cairn_dialect_hydra, cairn_dialect_intel;

const cairn_dialect *cairn_dialect_of(const cairn_step_request *request);
/* The row of a name without dashes, or NULL. */
const cairn_option_row *cairn_dialect_find(const cairn_dialect *dialect, const char *name);
const cairn_option_row *cairn_dialect_find_abbreviated(const cairn_dialect *dialect, const char *start);
/* Whether "NAME=VALUE" is one of the variables that place ranks. */
bool cairn_dialect_places(const cairn_dialect *dialect, const char *variable);

static inline bool cairn_option_places(cairn_option_role role)
{
    return role >= OPTION_PLACE && role < OPTION_IMPLIED;
}

#endif
