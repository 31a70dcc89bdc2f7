/* Turns the call sites that ranks record (os/rank/site.h) into functions, files and lines. Lines need
 * a Cairn built with libdw and a program compiled with -g. Otherwise there are the names of the
 * file's symbol table, and for a stripped file the offsets, which addr2line takes. */
#ifndef CAIRN_SYMBOLS_SYMBOLS_H
#define CAIRN_SYMBOLS_SYMBOLS_H

#include "foundation/base/pack.h"

#include <jansson.h>

/* Keeps the files open and remembers the results, since many ranks have the same sites. */
typedef struct cairn_symbols cairn_symbols;

cairn_symbols *cairn_symbols_new(void);          /* NULL: no memory */
void cairn_symbols_free(cairn_symbols *symbols); /* accepts NULL */

/* Returns {"called": NAME, "frames": [{"function", "file", "line", "object", "offset", "changed"}]},
 * which lasts as long as `symbols`. What is not known is null. The frames are innermost first, with
 * one for each inlined function, and end with main. `changed`: the object has been rebuilt since the
 * rank loaded it. Text that is no site has no frames. */
const json_t *cairn_symbols_resolve(cairn_symbols *symbols, const char *site);

/* Appends "halo.c:17 in exchange, from main.c:40 in main", for at most `max` frames. */
void cairn_symbols_print(const json_t *frames, size_t max, cairn_pack *out);

#endif
