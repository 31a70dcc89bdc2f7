#include "foundation/os/rank/symbols.h"

#include <string.h>

/* The header of DT_GNU_HASH, which a Bloom filter, the buckets and the chains follow. */
enum { GNU_BUCKETS, GNU_FIRST_SYMBOL, GNU_FILTER_WORDS, GNU_HEADER = 4 };

static void read_dynamic(const ElfW(Dyn) * item, cairn_symbols *symbols)
{
    const ElfW(Addr) base = symbols->object.dlpi_addr;
    const ElfW(Dyn) *soname = NULL;

    for (; item->d_tag != DT_NULL; item++) {
        void *address = (void *)(item->d_un.d_ptr < base ? base + item->d_un.d_ptr : item->d_un.d_ptr);

        if (item->d_tag == DT_SYMTAB) {
            symbols->table = address;
        } else if (item->d_tag == DT_STRTAB) {
            symbols->names = address;
        } else if (item->d_tag == DT_GNU_HASH) {
            symbols->gnu_hash = address;
        } else if (item->d_tag == DT_HASH) {
            symbols->hash = address;
        } else if (item->d_tag == DT_SONAME) {
            soname = item;
        }
    }
    if (soname != NULL && symbols->names != NULL) {
        symbols->soname = symbols->names + soname->d_un.d_val;
    }
}

cairn_symbols cairn_symbols_of(const struct dl_phdr_info *object)
{
    cairn_symbols symbols = {.object = {.dlpi_addr = object->dlpi_addr,
                                        .dlpi_name = object->dlpi_name,
                                        .dlpi_phdr = object->dlpi_phdr,
                                        .dlpi_phnum = object->dlpi_phnum},
                             .soname = ""};

    for (size_t i = 0; i < object->dlpi_phnum; i++) {
        if (object->dlpi_phdr[i].p_type == PT_DYNAMIC) {
            read_dynamic((const void *)(object->dlpi_addr + object->dlpi_phdr[i].p_vaddr), &symbols);
        }
    }
    return symbols;
}

const ElfW(Phdr) * cairn_symbols_segment(const cairn_symbols *symbols, uintptr_t address)
{
    for (size_t i = 0; i < symbols->object.dlpi_phnum; i++) {
        const ElfW(Phdr) *segment = &symbols->object.dlpi_phdr[i];

        if (segment->p_type == PT_LOAD && address - symbols->object.dlpi_addr - segment->p_vaddr < segment->p_memsz) {
            return segment;
        }
    }
    return NULL;
}

typedef struct search {
    uintptr_t address;
    cairn_symbols *found;
} search;

static int take_if_contains(struct dl_phdr_info *object, size_t size, void *context)
{
    const search *wanted = context;

    (void)size;
    if (cairn_symbols_segment(&(cairn_symbols){.object = *object}, wanted->address) == NULL) {
        return 0;
    }
    *wanted->found = cairn_symbols_of(object);
    return 1;
}

bool cairn_symbols_at(const void *address, cairn_symbols *symbols)
{
    return dl_iterate_phdr(take_if_contains, &(search){.address = (uintptr_t)address, .found = symbols}) != 0;
}

static const uint32_t *buckets_of(const uint32_t *gnu_hash)
{
    return gnu_hash + GNU_HEADER + (gnu_hash[GNU_FILTER_WORDS] * (sizeof(ElfW(Addr)) / sizeof *gnu_hash));
}

/* A symbol's hash, whose lowest bit is set if the symbol is the last of its bucket. */
static uint32_t link_of(const uint32_t *gnu_hash, uint32_t index)
{
    return buckets_of(gnu_hash)[gnu_hash[GNU_BUCKETS] + index - gnu_hash[GNU_FIRST_SYMBOL]];
}

/* DT_GNU_HASH has no count: the last symbol ends the chain of the highest bucket. */
size_t cairn_symbols_count(const cairn_symbols *symbols)
{
    const uint32_t *gnu_hash = symbols->gnu_hash;
    uint32_t last = 0;

    if (gnu_hash == NULL) {
        return symbols->hash != NULL ? symbols->hash[1] : 0;
    }
    for (uint32_t i = 0; i < gnu_hash[GNU_BUCKETS]; i++) {
        last = buckets_of(gnu_hash)[i] > last ? buckets_of(gnu_hash)[i] : last;
    }
    while (last != 0 && (link_of(gnu_hash, last) & 1) == 0) {
        last++;
    }
    return (size_t)last + 1;
}

static bool defines(const cairn_symbols *symbols, uint32_t index, const char *name)
{
    const ElfW(Sym) *symbol = &symbols->table[index];

    return symbol->st_shndx != SHN_UNDEF && strcmp(symbols->names + symbol->st_name, name) == 0;
}

static uint32_t find_by_gnu_hash(const cairn_symbols *symbols, const char *name)
{
    const uint32_t *table = symbols->gnu_hash;
    uint32_t hash = 5381;

    for (const char *at = name; *at != '\0'; at++) {
        hash = (hash * 33) + (unsigned char)*at;
    }
    uint32_t index = table[GNU_BUCKETS] > 0 ? buckets_of(table)[hash % table[GNU_BUCKETS]] : 0;

    while (index != 0 && ((link_of(table, index) | 1) != (hash | 1) || !defines(symbols, index, name))) {
        index = (link_of(table, index) & 1) == 0 ? index + 1 : 0;
    }
    return index;
}

static uint32_t find_by_hash(const cairn_symbols *symbols, const char *name)
{
    const uint32_t buckets = symbols->hash[0];
    uint32_t hash = 0;

    for (const char *at = name; *at != '\0'; at++) {
        hash = (hash << 4) + (unsigned char)*at;
        hash = (hash ^ ((hash >> 24) & 0xf0)) & 0x0fffffff;
    }
    uint32_t index = buckets > 0 ? symbols->hash[2 + (hash % buckets)] : 0;

    while (index != 0 && !defines(symbols, index, name)) {
        index = symbols->hash[2 + buckets + index];
    }
    return index;
}

const ElfW(Sym) * cairn_symbols_find(const cairn_symbols *symbols, const char *name)
{
    uint32_t index = 0;

    if (symbols->gnu_hash != NULL) {
        index = find_by_gnu_hash(symbols, name);
    } else if (symbols->hash != NULL) {
        index = find_by_hash(symbols, name);
    }
    return index != 0 ? &symbols->table[index] : NULL;
}

void *cairn_symbols_address(const cairn_symbols *symbols, const char *name)
{
    const ElfW(Sym) *symbol = cairn_symbols_find(symbols, name);

    return symbol != NULL ? (void *)(symbols->object.dlpi_addr + symbol->st_value) : NULL;
}
