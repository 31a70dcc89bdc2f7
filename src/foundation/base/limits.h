/* Sizes and modes that all modules share. */
#ifndef CAIRN_BASE_LIMITS_H
#define CAIRN_BASE_LIMITS_H

#include "foundation/base/modes.h"

#define CAIRN_PATH_BYTES 4096
#define CAIRN_DIR_BYTES  3072 /* the path of a run directory, below which there are further names */
#define CAIRN_RUN_BYTES  17   /* the id of a run: 16 hex digits and the terminator */

#endif
