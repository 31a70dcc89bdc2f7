/* The symbols and the debug information of one executable or library. */
#ifndef CAIRN_SYMBOLS_OBJECT_H
#define CAIRN_SYMBOLS_OBJECT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

typedef struct symbols_object symbols_object;

/* The strings belong to the object. NULL and 0: unknown. */
typedef struct symbols_place {
    const char *function; /* it may be mangled */
    const char *file;
    int line;
} symbols_place;

symbols_object *symbols_object_open(const char *path); /* NULL: it cannot be read */
void symbols_object_close(symbols_object *object);     /* accepts NULL */
/* Whether its build id begins with the CAIRN_SITE_BUILD_BYTES of `build`, the first one highest. */
bool symbols_object_is_build(const symbols_object *object, uint64_t build);
/* The name that the symbol table has for the function at an address, or NULL. */
const char *symbols_object_symbol(const symbols_object *object, uint64_t address);
/* Writes the place of an address, and then those into which its function was inlined. Returns their
 * number, which is at least 1. */
size_t symbols_object_find(symbols_object *object, uint64_t address, symbols_place *places, size_t max);

#endif
