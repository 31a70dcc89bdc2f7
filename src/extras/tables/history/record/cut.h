/* A writer that is killed may leave a part of a line. The next writer ends it with this mark. */
#ifndef CAIRN_HISTORY_CUT_H
#define CAIRN_HISTORY_CUT_H

#define HISTORY_CUT "\t#cut\n"

/* The member "format" of each line; a line without it is of version 1. */
#define HISTORY_FORMAT 1

#endif
