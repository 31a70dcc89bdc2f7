/* The environment as a part of a run's command. Only names and short checksums are kept.
 *
 * The variables that shells and batch systems change by themselves are left out. Any other may be a
 * parameter of the program. A session is a login, a terminal, a container or one start of a batch
 * job: what has been set since it began is the user's, and what it has inherited may be anyone's. */
#ifndef CAIRN_CLI_RUNS_VARIABLES_H
#define CAIRN_CLI_RUNS_VARIABLES_H

#include "command/start/decision.h"
#include "foundation/base/string_list.h"

typedef struct runs_difference {
    cairn_likeness likeness;
    bool is_by_user; /* it is more than PATH and the like, or what only one session has inherited */
    char text[200];  /* completes "differs in"; "": there is nothing to tell the user */
} runs_difference;

typedef struct runs_variables {
    cairn_strings list;  /* "NAME=" and what variables.c says about the value; sorted */
    uint64_t session;    /* identifies it */
    uint64_t job;        /* identifies the batch job, through all its starts; 0: there is none */
    uint64_t has_script; /* 1: the session has begun with that job's script */
    uint64_t has_all;    /* 0: the list has no variables of logins, no locale and no credentials */
} runs_variables;

/* Describes this process. The caller frees the list, and checks whether it has failed. */
runs_variables runs_variables_describe(void);
/* Equal environments have the same, whatever their order and their session. */
uint64_t runs_variables_hash(const runs_variables *variables);
runs_difference runs_variables_compare(const runs_variables *stored, const runs_variables *present);
/* The same only for the parameters that the user had set for the stored run, and that a resume does not
 * restore. */
runs_difference runs_variables_find_lost(const runs_variables *stored, const runs_variables *present);

/* Reads RUNDIR_VARIABLES. CAIRN_E_NOT_FOUND: there are none of the run with this id. The caller
 * frees the list in any case. */
cairn_status runs_variables_read(const char *dir, const char *run, runs_variables *variables, cairn_error *error);
/* The caller syncs DIR. */
cairn_status runs_variables_write(const char *dir, const char *run, const runs_variables *variables,
                                  cairn_error *error);

#endif
