#include "foundation/os/rank/symbols.h"

#include <sys/auxv.h>

#define OLDER_VERSION 0x8000 /* in a symbol's version: it is not the default */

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
        } else if (item->d_tag == DT_VERSYM) {
            symbols->versions = address;
        } else if (item->d_tag == DT_VERDEF) {
            symbols->version_list = address;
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

/* A sanitizer has its own strcmp, which does not work until the sanitizer has started. */
static bool is_same(const char *one, const char *other)
{
    for (; *one != '\0' && *one == *other; one++) {
        other++;
    }
    return *one == *other;
}

/* The version NULL stands for the default one, and "" for any. */
static bool has_version(const cairn_symbols *symbols, uint32_t index, const char *version)
{
    if (symbols->versions == NULL || (version != NULL && version[0] == '\0')) {
        return true;
    }
    if (version == NULL) {
        return (symbols->versions[index] & OLDER_VERSION) == 0;
    }
    const ElfW(Verdef) *item = symbols->version_list;

    while (item != NULL && item->vd_ndx != (symbols->versions[index] & ~OLDER_VERSION)) {
        item = item->vd_next != 0 ? (const ElfW(Verdef) *)((uintptr_t)item + item->vd_next) : NULL;
    }
    return item != NULL &&
           is_same(symbols->names + ((const ElfW(Verdaux) *)((uintptr_t)item + item->vd_aux))->vda_name, version);
}

static bool defines(const cairn_symbols *symbols, uint32_t index, const char *name, const char *version)
{
    const ElfW(Sym) *symbol = &symbols->table[index];

    return symbol->st_shndx != SHN_UNDEF && is_same(symbols->names + symbol->st_name, name) &&
           has_version(symbols, index, version);
}

static uint32_t find_by_gnu_hash(const cairn_symbols *symbols, const char *name, const char *version)
{
    const uint32_t *table = symbols->gnu_hash;
    uint32_t hash = 5381;

    for (const char *at = name; *at != '\0'; at++) {
        hash = (hash * 33) + (unsigned char)*at;
    }
    uint32_t index = table[GNU_BUCKETS] > 0 ? buckets_of(table)[hash % table[GNU_BUCKETS]] : 0;

    while (index != 0 && ((link_of(table, index) | 1) != (hash | 1) || !defines(symbols, index, name, version))) {
        index = (link_of(table, index) & 1) == 0 ? index + 1 : 0;
    }
    return index;
}

static uint32_t find_by_hash(const cairn_symbols *symbols, const char *name, const char *version)
{
    const uint32_t buckets = symbols->hash[0];
    uint32_t hash = 0;

    for (const char *at = name; *at != '\0'; at++) {
        hash = (hash << 4) + (unsigned char)*at;
        hash = (hash ^ ((hash >> 24) & 0xf0)) & 0x0fffffff;
    }
    uint32_t index = buckets > 0 ? symbols->hash[2 + (hash % buckets)] : 0;

    while (index != 0 && !defines(symbols, index, name, version)) {
        index = symbols->hash[2 + buckets + index];
    }
    return index;
}

static const ElfW(Sym) * find(const cairn_symbols *symbols, const char *name, const char *version)
{
    uint32_t index = 0;

    if (symbols->table == NULL || symbols->names == NULL) {
        return NULL;
    }
    if (symbols->gnu_hash != NULL) {
        index = find_by_gnu_hash(symbols, name, version);
    } else if (symbols->hash != NULL) {
        index = find_by_hash(symbols, name, version);
    }
    return index != 0 ? &symbols->table[index] : NULL;
}

const ElfW(Sym) * cairn_symbols_find(const cairn_symbols *symbols, const char *name)
{
    return find(symbols, name, "");
}

void *cairn_symbols_address(const cairn_symbols *symbols, const char *name)
{
    const ElfW(Sym) *symbol = cairn_symbols_find(symbols, name);

    return symbol != NULL ? (void *)(symbols->object.dlpi_addr + symbol->st_value) : NULL;
}

void *cairn_symbols_search(const ElfW(Dyn) * after, const char *name, const char *version)
{
    for (const struct link_map *map = _r_debug.r_map; map != NULL; map = map->l_next) {
        cairn_symbols symbols = {.object.dlpi_addr = map->l_addr};

        if (after != NULL || map->l_ld == NULL) {
            after = map->l_ld == after ? NULL : after;
            continue;
        }
        read_dynamic(map->l_ld, &symbols);
        const ElfW(Sym) *const symbol = find(&symbols, name, version);

        if (symbol != NULL && ELF64_ST_TYPE(symbol->st_info) == STT_GNU_IFUNC) {
            return ((void *(*)(unsigned long))(map->l_addr + symbol->st_value))(getauxval(AT_HWCAP));
        }
        if (symbol != NULL) {
            return (void *)(map->l_addr + symbol->st_value);
        }
    }
    return NULL;
}
