#include "command/symbols/object.h"

#include "foundation/os/elf.h"
#include "foundation/os/rank/site.h"

#include <stdlib.h>
#include <string.h>

#ifdef CAIRN_HAVE_DW
#include <dwarf.h>
#include <elfutils/libdwfl.h>
#endif

struct symbols_object {
    cairn_elf elf;
#ifdef CAIRN_HAVE_DW
    Dwfl *session;
    Dwfl_Module *module; /* NULL: libdw cannot read the file */
#endif
};

#ifdef CAIRN_HAVE_DW

/* Finds separate debug information on this host. libdw would also ask the servers of a variable,
 * and a report must not wait for a network. */
static int find_debug_file(Dwfl_Module *module, void **user, const char *name, Dwarf_Addr base, const char *path,
                           const char *link, GElf_Word checksum, char **found)
{
    const char *const servers = getenv("DEBUGINFOD_URLS");
    char *const saved = servers == NULL ? NULL : strdup(servers);

    (void)unsetenv("DEBUGINFOD_URLS");
    const int fd = dwfl_standard_find_debuginfo(module, user, name, base, path, link, checksum, found);
    if (saved != NULL) {
        (void)setenv("DEBUGINFOD_URLS", saved, 1);
    }
    free(saved);
    return fd;
}

static void open_dwarf(symbols_object *object, const char *path)
{
    static const Dwfl_Callbacks callbacks = {.find_debuginfo = find_debug_file};

    object->session = dwfl_begin(&callbacks);
    if (object->session != NULL) {
        object->module = dwfl_report_elf(object->session, path, path, -1, 0, true);
        (void)dwfl_report_end(object->session, NULL, NULL);
    }
}

/* clang writes no index of addresses, without which libdw does not find the unit. */
static Dwarf_Die *find_unit(Dwfl_Module *module, uint64_t address, Dwarf_Addr *bias)
{
    Dwarf_Die *unit = dwfl_module_addrdie(module, address, bias);

    if (unit == NULL || dwarf_haspc(unit, address - *bias) <= 0) {
        unit = NULL;
        do {
            unit = dwfl_module_nextcu(module, unit, bias);
        } while (unit != NULL && dwarf_haspc(unit, address - *bias) <= 0);
    }
    return unit;
}

/* The innermost scope around an address is the last of the chain. dwarf_getscopes would not look
 * into C++ namespaces or Fortran's modules and contained procedures. */
static size_t find_scopes(Dwarf_Die *parent, uint64_t address, Dwarf_Die *chain, size_t max, unsigned depth)
{
    Dwarf_Die child;

    for (int end = depth == 0 || max == 0 ? 1 : dwarf_child(parent, &child); end == 0;
         end = dwarf_siblingof(&child, &child)) {
        const int tag = dwarf_tag(&child);
        const bool is_function = tag == DW_TAG_subprogram || tag == DW_TAG_inlined_subroutine;

        if (is_function && dwarf_haspc(&child, address) > 0) {
            chain[0] = child;
            return 1 + find_scopes(&child, address, chain + 1, max - 1, depth - 1);
        }
        const size_t count = tag == DW_TAG_inlined_subroutine ? 0 : find_scopes(&child, address, chain, max, depth - 1);
        if (count > 0) {
            return count;
        }
    }
    return 0;
}

static Dwarf_Word number_of(Dwarf_Die *entry, unsigned name)
{
    Dwarf_Attribute attribute;
    Dwarf_Word number;

    return dwarf_formudata(dwarf_attr(entry, name, &attribute), &number) == 0 ? number : 0;
}

static const char *name_of(Dwarf_Die *function)
{
    Dwarf_Attribute attribute;
    const char *const mangled = dwarf_formstring(dwarf_attr_integrate(function, DW_AT_linkage_name, &attribute));

    return mangled != NULL && strncmp(mangled, "_Z", 2) == 0 ? mangled : dwarf_diename(function);
}

static size_t find_in_dwarf(Dwfl_Module *module, uint64_t address, symbols_place *places, size_t max)
{
    enum { SCOPES_MAX = 64 };
    Dwarf_Die scopes[SCOPES_MAX];
    Dwarf_Addr bias = 0;
    Dwarf_Files *files = NULL;
    Dwarf_Die *const unit = find_unit(module, address, &bias);
    Dwarf_Line *const line = unit == NULL ? NULL : dwarf_getsrc_die(unit, address - bias);
    size_t count = 0;

    if (line == NULL || dwarf_lineno(line, &places[0].line) != 0 || dwarf_getsrcfiles(unit, &files, NULL) != 0) {
        return 1;
    }
    places[0].file = dwarf_linesrc(line, NULL, NULL);
    for (size_t i = find_scopes(unit, address - bias, scopes, SCOPES_MAX, SCOPES_MAX); i > 0; i--) {
        Dwarf_Die *const scope = &scopes[i - 1];

        places[count].function = name_of(scope) != NULL ? name_of(scope) : places[count].function;
        if (dwarf_tag(scope) == DW_TAG_subprogram || count + 1 == max) {
            break;
        }
        places[++count] = (symbols_place){.file = dwarf_filesrc(files, number_of(scope, DW_AT_call_file), NULL, NULL),
                                          .line = (int)number_of(scope, DW_AT_call_line)};
    }
    return count + 1;
}

#endif

symbols_object *symbols_object_open(const char *path)
{
    symbols_object *const object = calloc(1, sizeof *object);

    if (object == NULL || !cairn_elf_open(&object->elf, path)) {
        free(object);
        return NULL;
    }
#ifdef CAIRN_HAVE_DW
    open_dwarf(object, path);
#endif
    return object;
}

void symbols_object_close(symbols_object *object)
{
    if (object != NULL) {
#ifdef CAIRN_HAVE_DW
        dwfl_end(object->session);
#endif
        cairn_elf_close(&object->elf);
        free(object);
    }
}

bool symbols_object_is_build(const symbols_object *object, uint64_t build)
{
    const unsigned char *const id = cairn_elf_build_id(&object->elf, CAIRN_SITE_BUILD_BYTES);
    uint64_t start = 0;

    for (size_t i = 0; id != NULL && i < CAIRN_SITE_BUILD_BYTES; i++) {
        start = (start << 8U) | id[i];
    }
    return id != NULL && start == build;
}

const char *symbols_object_symbol(const symbols_object *object, uint64_t address)
{
    const char *const name = cairn_elf_function_at(&object->elf, address);

#ifdef CAIRN_HAVE_DW
    GElf_Sym symbol;
    GElf_Off offset;

    if (name == NULL && object->module != NULL) { /* a separate file may have the table */
        const char *const near = dwfl_module_addrinfo(object->module, address, &offset, &symbol, NULL, NULL, NULL);

        return near != NULL && offset < symbol.st_size ? near : NULL;
    }
#endif
    return name;
}

size_t symbols_object_find(symbols_object *object, uint64_t address, symbols_place *places, size_t max)
{
    places[0] = (symbols_place){.function = symbols_object_symbol(object, address)};
#ifdef CAIRN_HAVE_DW
    if (object->module != NULL) {
        return find_in_dwarf(object->module, address, places, max);
    }
#endif
    (void)max;
    return 1;
}
