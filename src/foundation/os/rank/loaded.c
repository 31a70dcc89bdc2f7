#include "foundation/os/rank/loaded.h"

#include <dlfcn.h>
#include <link.h>
#include <stddef.h>

void *cairn_loaded_symbol(const char *name)
{
    void *program = dlopen(NULL, RTLD_LAZY);
    void *address = dlsym(program, name);
    struct link_map *map = NULL;

    (void)dlinfo(program, RTLD_DI_LINKMAP, (void *)&map);
    for (; address == NULL && map != NULL; map = map->l_next) {
        void *object = map->l_name[0] == '\0' ? NULL : dlopen(map->l_name, RTLD_LAZY | RTLD_NOLOAD);

        if (object != NULL) {
            address = dlsym(object, name);
            (void)dlclose(object);
        }
    }
    (void)dlclose(program);
    (void)dlerror(); /* the program must not see a failure of these calls */
    return address;
}
