/* A writer that is killed may leave a part of a line. The next writer ends it with this mark. */
#ifndef CAIRN_HISTORY_CUT_H
#define CAIRN_HISTORY_CUT_H

#define HISTORY_CUT "\t#cut\n"

#endif
