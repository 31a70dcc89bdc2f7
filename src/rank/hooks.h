/* The one table of hooks: what each module is told by those below it (runtime/hooks.h). */
#ifndef CAIRN_PROCESS_HOOK_TABLE_H
#define CAIRN_PROCESS_HOOK_TABLE_H

#include "rank/runtime/hooks.h"

extern const cairn_hooks cairn_hook_table;

#endif
