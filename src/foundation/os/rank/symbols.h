/* The dynamic symbols of an object that this process has loaded. Unlike dlsym, these functions
 * allocate nothing, and work before the object is initialised. */
#ifndef CAIRN_OS_RANK_SYMBOLS_H
#define CAIRN_OS_RANK_SYMBOLS_H

#include <link.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

typedef struct cairn_symbols {
    struct dl_phdr_info object; /* its address, name and segments */
    ElfW(Sym) * table;
    const char *names;
    const char *soname; /* or "" */
    const uint32_t *gnu_hash, *hash;
    const ElfW(Half) * versions; /* of each symbol, or NULL */
    const ElfW(Verdef) * version_list;
} cairn_symbols;

cairn_symbols cairn_symbols_of(const struct dl_phdr_info *object);
/* Those of the loaded object that contains the address. Returns false if there is none. */
bool cairn_symbols_at(const void *address, cairn_symbols *symbols);
/* The length of the table. */
size_t cairn_symbols_count(const cairn_symbols *symbols);
/* The object's own definition of a name, or NULL. */
const ElfW(Sym) * cairn_symbols_find(const cairn_symbols *symbols, const char *name);
/* The address of that definition, or NULL. */
void *cairn_symbols_address(const cairn_symbols *symbols, const char *name);
/* The object's loaded segment that contains the address, or NULL. */
const ElfW(Phdr) * cairn_symbols_segment(const cairn_symbols *symbols, uintptr_t address);

/* As dlsym, or dlvsym if `version` is not NULL, but it never allocates. It searches the objects that
 * were loaded after the one whose dynamic section is `after`, or all if that is NULL. None may be
 * unloaded meanwhile, so this serves the start of a process. */
void *cairn_symbols_search(const ElfW(Dyn) * after, const char *name, const char *version);

#endif
