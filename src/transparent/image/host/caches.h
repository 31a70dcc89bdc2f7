/* The C library's connections to the name services and the system log, and the caches that they
 * share with it. They belong to a host, and the library replaces them when it finds them dead. */
#ifndef CAIRN_IMAGE_HOST_CACHES_H
#define CAIRN_IMAGE_HOST_CACHES_H

#include <stdbool.h>

/* Whether this is the address of nscd, sssd, nslcd, winbind or the system log. */
bool cairn_is_name_service(const char *address);
/* Whether it is that of any helper of the system or the user's session, which keeps no results. An
 * abstract name begins with '@'. */
bool cairn_is_system_socket(const char *address);
/* Whether this is the path of a cache of nscd or sssd, which their daemon changes in place. */
bool cairn_is_name_cache(const char *path);

#endif
