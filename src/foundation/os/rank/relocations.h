/* Changing what the symbols of a loaded library refer to.
 *
 * A library reaches functions and variables through tables of addresses that the dynamic loader has
 * filled. Its relocations say which entry belongs to which symbol. */
#ifndef CAIRN_OS_RELOCATIONS_H
#define CAIRN_OS_RELOCATIONS_H

#include <link.h>
#include <stdint.h>

/* The new address of a symbol, or NULL to keep the present one. That is in `entry`, unless the
 * symbol is a variable that was copied there. */
typedef void *cairn_relocations_choice(const char *name, const ElfW(Sym) * symbol, const uintptr_t *entry,
                                       void *context);

/* Calls `choose` for each reference of the library to a symbol, except for thread-local ones. */
void cairn_relocations_rebind(const struct dl_phdr_info *library, cairn_relocations_choice *choose, void *context);
/* Changes one entry, even if the loader has made it read-only. */
void cairn_relocations_set(const struct dl_phdr_info *library, uintptr_t at, uintptr_t address);

#endif
