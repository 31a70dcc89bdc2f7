/* The dynamic linker finds the executable's $ORIGIN by /proc/self/exe when it first needs it, and
 * so would find the loader's directory where a restore has lost that link. */
#include "transparent/image/agent/parts.h"

#include <link.h>
#include <stdio.h>
#include <string.h>

typedef struct dlopen_call {
    const char *name;
    void *function;
} dlopen_call;

/* The wrapper of dlopen is in assembly, and jumps to what this returns (arch/arch.h). */
dlopen_call cairn_prepare_dlopen(const char *name, const void *caller);

static bool is_in_executable(const void *address)
{
    struct link_map *map = NULL;
    Dl_info info;

    return dladdr1(address, &info, (void **)&map, RTLD_DL_LINKMAP) == 0 || map->l_name[0] == '\0';
}

/* The expanded name is never freed. */
dlopen_call cairn_prepare_dlopen(const char *name, const void *caller)
{
    static const char *const tokens[] = {"$ORIGIN/", "${ORIGIN}/"};
    const char *executable = cairn_paths_lost_executable();
    dlopen_call call = {name, (void *)CAIRN_NEXT(dlopen)};
    char *expanded = NULL;

    for (size_t i = 0; i < 2 && name != NULL && executable != NULL && executable[0] == '/'; i++) {
        if (strncmp(name, tokens[i], strlen(tokens[i])) == 0 && is_in_executable(caller) &&
            asprintf(&expanded, "%.*s/%s", (int)(strrchr(executable, '/') - executable), executable,
                     name + strlen(tokens[i])) > 0) {
            call.name = expanded;
        }
    }
    cairn_linker_settle();
    return call;
}
