/* Reading and setting the CAIRN_* environment variables, which config.def lists. */
#ifndef CAIRN_RUNDIR_CONFIG_H
#define CAIRN_RUNDIR_CONFIG_H

#include <cairn/status.h>
#include <stdbool.h>
#include <stdint.h>

typedef enum cairn_config {
#define SETTING(id, name, type, help)  id,
#define INTERNAL(id, name, type, help) id,
#define CLIENT(id, name, type, help)   id,
#include "foundation/rundir/config.def"
#undef SETTING
#undef INTERNAL
#undef CLIENT
    CONFIG_COUNT
} cairn_config;

/* An executable that contains this string is linked with a static libcairn, of whatever version. */
#define CAIRN_CONFIG_MARKER "CAIRN_LAUNCH"
/* For the chooser, which links no part of this module. */
#define CAIRN_CONFIG_NATIVE      "CAIRN_NATIVE"
#define CAIRN_CONFIG_JOINED_PORT "CAIRN_JOINED_PORT"

#define CAIRN_KEEP_DEFAULT         2
#define CAIRN_WAIT_TIMEOUT_DEFAULT 600.0

const char *cairn_config_name(cairn_config variable);
/* Whether the launcher is to pass the variable on to ranks on other hosts. */
bool cairn_config_is_forwarded(cairn_config variable);

/* Returns the value, or NULL if the variable is not set. */
const char *cairn_config_text(cairn_config variable);
bool cairn_config_is_set(cairn_config variable);
bool cairn_config_equals(cairn_config variable, const char *value);
/* Whether the variable is set, and neither empty nor "0". */
bool cairn_config_flag(cairn_config variable);

/* For variables of type REAL, TIME and INTEGER. All have any form of a real: 1e9 is an integer.
 * Returns the value, or `fallback` if the variable is not set or is invalid. */
double cairn_config_number(cairn_config variable, double fallback);
/* Sets *value if the variable is set. An invalid value is CAIRN_E_INVALID. */
cairn_status cairn_config_read(cairn_config variable, double *value, cairn_error *error);
/* Returns CAIRN_E_INVALID if a numeric setting that has an effect is invalid. */
cairn_status cairn_config_check(cairn_error *error);

/* When the allocation ends, in seconds since 1970: CAIRN_END_TIME, or else Slurm's variable, or
 * 0. */
double cairn_config_end_time(void);

/* These change the environment of this process. A value of NULL removes the variable. */
void cairn_config_set(cairn_config variable, const char *value);
void cairn_config_set_number(cairn_config variable, uint64_t value);
/* Sets the variable unless it is set. */
void cairn_config_set_default(cairn_config variable, const char *value);

/* Turns on CAIRN_CHECK_CORE (base/invariant.h) if CAIRN_CHECK is 1. Call it before running a
 * protocol core; cairn_init does. */
void cairn_choose_checks(void);

/* Parses a value of CAIRN_COPIES or --copies other than "none": "partner", for which *group_size
 * is 0, "xor" or "xor=SIZE". */
#define CAIRN_COPIES_GROUP     4
#define CAIRN_COPIES_GROUP_MAX 16
bool cairn_copies_kind(const char *text, uint32_t *group_size);

/* A value of CAIRN_WATCH or --watch is a list of words, separated by commas. */
#define CAIRN_WATCH_EXPECTED "`deadlock`, `deadlock,keys`, `mpi` or `mpi,keys`"

typedef struct cairn_watched {
    bool deadlock; /* `mpi` implies it */
    bool keys;     /* waits for keys and conditions count as well */
    bool mpi;      /* libcairnmpi checks how the program uses MPI */
} cairn_watched;

/* Nothing is set if the list is NULL or invalid. Every valid list sets `deadlock`. */
cairn_watched cairn_watch_parse(const char *list);

#endif
