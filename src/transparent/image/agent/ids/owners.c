/* A user namespace shows all other users and groups as "nobody", and refuses to give a file to one
 * of them. Programs in a project's directory do both, so the broker does it for them. */
#include "transparent/image/agent/parts.h"
#include "transparent/image/keeper/broker.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#define UNMAPPED_ID 65534

static bool is_confined(void)
{
    const cairn_tree_control *control = cairn_agent_attach();

    return control != NULL && control->namespace.has_user_namespace;
}

/* Closing a descriptor of O_PATH releases no lock. */
static long ask_about(int directory, const char *path, int flags, cairn_broker_message *body)
{
    const bool is_descriptor = directory >= 0 && (path == NULL || path[0] == '\0');
    const int open_flags = O_PATH | O_CLOEXEC | ((flags & AT_SYMLINK_NOFOLLOW) != 0 ? O_NOFOLLOW : 0);

    cairn_agent_defer();
    const long fd = is_descriptor ? directory
                                  : CAIRN_SYSTEM_CALL(SYS_openat, directory,
                                                      path != NULL && path[0] != '\0' ? path : ".", open_flags);
    long result = fd;
    if (fd >= 0) {
        result = is_confined() ? cairn_broker_ask(body, (int)fd) : -EINVAL; /* it may have been restored again */
    }
    if (fd >= 0 && !is_descriptor) {
        (void)CAIRN_SYSTEM_CALL(SYS_close, fd);
    }
    cairn_agent_allow();
    return result;
}

void cairn_owners_correct(int directory, const char *path, int flags, uint32_t *user, uint32_t *group)
{
    cairn_broker_message body = {.code = CAIRN_BROKER_GET_OWNER};

    if ((*user == UNMAPPED_ID || *group == UNMAPPED_ID) && is_confined() &&
        ask_about(directory, path, flags, &body) == 0) {
        *user = (uint32_t)body.values[0];
        *group = (uint32_t)body.values[1];
    }
}

static int set_owner(long result, int directory, const char *path, uid_t user, gid_t group, int flags)
{
    cairn_broker_message body = {CAIRN_BROKER_SET_OWNER, {(int32_t)user, (int32_t)group}};

    if (result == -EINVAL && (flags & ~(AT_SYMLINK_NOFOLLOW | AT_EMPTY_PATH)) == 0 && is_confined()) {
        result = ask_about(directory, path, flags, &body);
    }
    return (int)cairn_agent_result(result);
}

CAIRN_WRAPPER int fchownat(int directory, const char *path, uid_t user, gid_t group, int flags)
{
    const long result = CAIRN_SYSTEM_CALL(SYS_fchownat, directory, path, user, group, flags);

    return set_owner(result, directory, path, user, group, flags);
}

CAIRN_WRAPPER int fchown(int fd, uid_t user, gid_t group)
{
    return set_owner(CAIRN_SYSTEM_CALL(SYS_fchown, fd, user, group), fd, "", user, group, 0);
}

CAIRN_WRAPPER int chown(const char *path, uid_t user, gid_t group)
{
    return fchownat(AT_FDCWD, path, user, group, 0);
}

CAIRN_WRAPPER int lchown(const char *path, uid_t user, gid_t group)
{
    return fchownat(AT_FDCWD, path, user, group, AT_SYMLINK_NOFOLLOW);
}

/* The list cannot change in a user namespace. */
CAIRN_WRAPPER int getgroups(int capacity, gid_t groups[])
{
    cairn_agent_defer();
    const long count = CAIRN_SYSTEM_CALL(SYS_getgroups, capacity, groups);
    if (capacity > 0 && count > 0 && is_confined()) {
        memcpy(groups, cairn_self.control->namespace.groups, (size_t)count * sizeof *groups);
    }
    cairn_agent_allow();
    return (int)cairn_agent_result(count);
}
