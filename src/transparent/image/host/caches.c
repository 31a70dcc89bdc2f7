#include "transparent/image/host/caches.h"

#include "foundation/base/array.h"

bool cairn_is_name_service(const char *address)
{
    static const char *const endings[] = {"/dev/log",       "/journal/dev-log", "/journal/socket", "/nscd/socket",
                                          "/sss/pipes/nss", "/nslcd/socket",    "/winbindd/pipe"};
    const size_t length = strlen(address);

    for (size_t i = 0; i < CAIRN_COUNT_OF(endings); i++) {
        if (length >= strlen(endings[i]) && strcmp(address + length - strlen(endings[i]), endings[i]) == 0) {
            return true;
        }
    }
    return false;
}

bool cairn_is_name_cache(const char *path)
{
    static const char *const directories[] = {"/var/lib/sss/mc/", "/var/cache/nscd/", "/var/db/nscd/", "/var/lib/nscd/",
                                              "/run/nscd/"};

    for (size_t i = 0; i < CAIRN_COUNT_OF(directories); i++) {
        if (strstr(path, directories[i]) != NULL) {
            return true;
        }
    }
    return false;
}
