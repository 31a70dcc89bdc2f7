/* Ids that a call takes or returns behind a pointer, or only with some of its commands. */
#include "transparent/image/agent/parts.h"
#include "transparent/image/agent/reads/reads.h"

#include <linux/capability.h>
#include <stdarg.h>

/* ---------------------------------------------------------------- the owner of a descriptor */

/* The owner gets the descriptor's SIGIO and SIGURG. F_GETOWN cannot tell a group from an error, so
 * it is answered by F_GETOWN_EX, as in the C library. */
static int control_owner(int fd, int command, void *argument)
{
    struct f_owner_ex owner = {0};
    struct f_owner_ex *given = command == F_GETOWN ? &owner : argument;
    long result = -EFAULT;

    cairn_agent_defer();
    if (command == F_SETOWN) {
        result = CAIRN_SYSTEM_CALL(SYS_fcntl, fd, command, cairn_ids_real((int32_t)(intptr_t)argument));
    } else if (command != F_SETOWN_EX) {
        result = CAIRN_SYSTEM_CALL(SYS_fcntl, fd, F_GETOWN_EX, given);
        if (result == 0) {
            given->pid = cairn_ids_stable(given->pid);
        }
    } else if (cairn_is_readable(given, sizeof *given)) {
        owner = (struct f_owner_ex){given->type, cairn_ids_real(given->pid)};
        result = CAIRN_SYSTEM_CALL(SYS_fcntl, fd, command, &owner);
    }
    cairn_agent_allow();
    if (command == F_GETOWN && result == 0) {
        return owner.type == F_OWNER_PGRP ? -owner.pid : owner.pid;
    }
    return (int)cairn_agent_result(result);
}

#define WRAP_CONTROL(name)                                                                                             \
    CAIRN_WRAPPER int cairn_wrap_##name(int fd, int command, ...) __asm__(#name);                                      \
    int cairn_wrap_##name(int fd, int command, ...)                                                                    \
    {                                                                                                                  \
        va_list rest;                                                                                                  \
        va_start(rest, command);                                                                                       \
        void *const argument = va_arg(rest, void *);                                                                   \
        va_end(rest);                                                                                                  \
        return command == F_SETOWN || command == F_GETOWN || command == F_SETOWN_EX || command == F_GETOWN_EX          \
                   ? control_owner(fd, command, argument)                                                              \
                   : cairn_opens_control(CAIRN_NEXT(name), fd, command, argument);                                     \
    }

WRAP_CONTROL(fcntl)
WRAP_CONTROL(fcntl64)

/* ---------------------------------------------------------------- capabilities */

/* The kernel answers an unknown version by writing its own into the header. */
static int call_with_header(long number, struct __user_cap_header_struct *given, const void *sets)
{
    struct __user_cap_header_struct header = {0};

    if (!cairn_is_readable(given, sizeof *given)) {
        return (int)cairn_agent_result(-EFAULT);
    }
    cairn_agent_defer();
    header = (struct __user_cap_header_struct){given->version, cairn_ids_real(given->pid)};
    const long result = CAIRN_SYSTEM_CALL(number, &header, sets);
    cairn_agent_allow();
    if (header.version != given->version) {
        given->version = header.version;
    }
    return (int)cairn_agent_result(result);
}

/* No header of glibc declares them. */
CAIRN_WRAPPER int capget(struct __user_cap_header_struct *header, struct __user_cap_data_struct *sets);
CAIRN_WRAPPER int capset(struct __user_cap_header_struct *header, const struct __user_cap_data_struct *sets);

int capget(struct __user_cap_header_struct *header, struct __user_cap_data_struct *sets)
{
    return call_with_header(SYS_capget, header, sets);
}

int capset(struct __user_cap_header_struct *header, const struct __user_cap_data_struct *sets)
{
    return call_with_header(SYS_capset, header, sets);
}
