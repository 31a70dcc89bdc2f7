/* Requests to the keeper outside the namespaces (keeper/broker.h), and to the owner. */
#include "transparent/image/keeper/broker.h"
#include "foundation/os/host/passing.h"
#include "transparent/image/agent/parts.h"

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/un.h>

#define REPEAT(call)                                                                                                   \
    __extension__({                                                                                                    \
        long result_;                                                                                                  \
        while ((result_ = (call)) == -EINTR) {                                                                         \
        }                                                                                                              \
        result_;                                                                                                       \
    })

static long exchange(long socket, cairn_broker_message *body, int fd)
{
    struct msghdr request = CAIRN_PASS_MESSAGE(body, sizeof *body, CAIRN_PASS_FDS(1));
    struct msghdr reply = CAIRN_PASS_MESSAGE(body, sizeof *body, CAIRN_PASS_FDS(1));
    const bool gets_descriptor = body->code == CAIRN_BROKER_OPEN_MEMFD;
    long result =
        REPEAT(CAIRN_SYSTEM_CALL(SYS_sendmsg, socket, cairn_pass_attach(&request, &fd, fd >= 0), MSG_NOSIGNAL));

    result = result >= 0 ? REPEAT(CAIRN_SYSTEM_CALL(SYS_recvmsg, socket, &reply, MSG_CMSG_CLOEXEC)) : result;
    if (result < 0 || body->code != 0 || !gets_descriptor) {
        return result < 0 ? result : -body->code;
    }
    return cairn_pass_take(&reply, &fd, 1) == 1 ? fd : -EMFILE;
}

long cairn_broker_ask(cairn_broker_message *body, int fd)
{
    const cairn_tree_control_namespace *shared = &cairn_self.control->namespace;
    const long socket = CAIRN_SYSTEM_CALL(SYS_socket, AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    struct sockaddr_un address = {.sun_family = AF_UNIX};

    if (socket < 0) {
        return socket;
    }
    memcpy(address.sun_path, shared->broker, sizeof shared->broker);
    long result = REPEAT(CAIRN_SYSTEM_CALL(SYS_bind, socket, &address, sizeof address.sun_family)); /* to any address */
    if (result >= 0) {
        result = CAIRN_SYSTEM_CALL(SYS_connect, socket, &address, sizeof address.sun_family + shared->broker_bytes);
    }
    result = result >= 0 ? exchange(socket, body, fd) : result;
    (void)CAIRN_SYSTEM_CALL(SYS_close, socket);
    return result;
}

int cairn_agent_open_memfd(pid_t pid, int fd)
{
    const cairn_tree_control *control = cairn_agent_attach();
    char path[48];
    const bool is_in_namespace = control != NULL && control->namespace.is_active;
    long result = -EACCES;

    (void)cairn_agent_proc_path(path, pid, "/fd/");
    *cairn_agent_digits(path + strlen(path), fd) = '\0';
    if (!is_in_namespace) {
        result = REPEAT(CAIRN_SYSTEM_CALL(SYS_openat, cairn_marked(CAIRN_MARK_AGENT, AT_FDCWD), path,
                                          O_RDWR | O_CLOEXEC | O_NOCTTY | O_NONBLOCK));
    }
    if (result == -EACCES && control != NULL) { /* also in the user namespace of a container */
        result = cairn_broker_ask(&(cairn_broker_message){CAIRN_BROKER_OPEN_MEMFD, {pid, fd}}, -1);
    }
    return (int)cairn_agent_result(result);
}

int cairn_agent_connect_for_container(void)
{
    const cairn_tree_control *const control = cairn_agent_attach();
    struct sockaddr_un address = {.sun_family = AF_UNIX};

    if (control == NULL || control->containers.address_bytes == 0) {
        return (int)cairn_agent_result(-ENOTCONN);
    }
    memcpy(address.sun_path, control->containers.address, sizeof control->containers.address);
    const long socket = CAIRN_SYSTEM_CALL(SYS_socket, AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
    const size_t bytes = sizeof address.sun_family + control->containers.address_bytes;
    const long result = socket >= 0 ? REPEAT(CAIRN_SYSTEM_CALL(SYS_connect, socket, &address, bytes)) : socket;

    if (result < 0) {
        (void)CAIRN_SYSTEM_CALL(SYS_close, socket);
    }
    return (int)cairn_agent_result(result < 0 ? result : socket);
}

/* The owner passes on what its socket for containers gets as text, and then closes the connection. */
void cairn_agent_warn(const char *text)
{
    char end = 0;

    cairn_agent_defer();
    const int connection = cairn_agent_connect_for_container();

    if (REPEAT(CAIRN_SYSTEM_CALL(SYS_sendto, connection, text, strlen(text), MSG_NOSIGNAL, NULL, 0)) > 0) {
        (void)REPEAT(CAIRN_SYSTEM_CALL(SYS_read, connection, &end, sizeof end));
    }
    (void)CAIRN_SYSTEM_CALL(SYS_close, connection);
    cairn_agent_allow();
}

/* Returns the owner's descriptor, or -1. */
static int find_external(const cairn_tree_control *control, uint64_t id)
{
    for (uint32_t i = 0; control != NULL && i < control->external_count; i++) {
        if (control->externals[i].id == id) {
            return control->externals[i].fd;
        }
    }
    return -1;
}

int cairn_agent_open_external(uint64_t id)
{
    const cairn_tree_control *control = cairn_agent_attach();
    const int external = find_external(control, id);

    return external >= 0 ? cairn_agent_open_memfd(control->owner, external) : (int)cairn_agent_result(-ENOENT);
}

bool cairn_agent_is_external(uint64_t id, int fd)
{
    const cairn_tree_control *control = cairn_agent_attach();
    const int external = find_external(control, id);
    char path[48];
    struct stat theirs = {0};
    struct stat given = {0};

    if (external < 0) {
        return false;
    }
    (void)cairn_agent_proc_path(path, control->owner, "/fd/");
    *cairn_agent_digits(path + strlen(path), external) = '\0';
    if (control->namespace.is_active || CAIRN_SYSTEM_CALL(SYS_newfstatat, AT_FDCWD, path, &theirs, 0) != 0) {
        return cairn_broker_ask(&(cairn_broker_message){CAIRN_BROKER_COMPARE, {control->owner, external}}, fd) == 0;
    }
    return CAIRN_SYSTEM_CALL(SYS_fstat, fd, &given) == 0 && theirs.st_dev == given.st_dev &&
           theirs.st_ino == given.st_ino;
}
