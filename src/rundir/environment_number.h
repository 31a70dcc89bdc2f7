/* Numeric environment variables that are read in several places. One parser both validates and
 * reads them, so a value that is accepted is the value that is used: 1e9 is 1000000000. */
#ifndef CAIRN_BASE_ENVIRONMENT_NUMBER_H
#define CAIRN_BASE_ENVIRONMENT_NUMBER_H

#include <cairn/status.h>

/* Returns the value of a variable of the table in environment_number.c, or `fallback` if it is not
 * set or is invalid. */
double cairn_environment_number(const char *name, double fallback);
/* Returns CAIRN_E_INVALID, and names the variable, if one of them has an invalid value. */
cairn_status cairn_environment_check_numbers(cairn_error *error);

#endif
