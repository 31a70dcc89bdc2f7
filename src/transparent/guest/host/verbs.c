/* The RDMA driver returns the descriptors of its event queues within the response to a command.
 * They are adopted, and the response gets their new numbers. */
#include "transparent/guest/host/parts.h"

#include <errno.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

/* Of the kernel's rdma/ib_user_verbs.h and rdma/ib_user_ioctl_cmds.h; Linux 4.18 lacks some. */
enum { UVERBS_MAJOR = 231, COMMAND_GET_CONTEXT = 0, COMMAND_CREATE_COMP_CHANNEL = 17 };
enum { OBJECT_DEVICE = 0, METHOD_INVOKE_WRITE = 0, ATTRIBUTE_CORE_OUT = 1, ATTRIBUTE_WRITE_COMMAND = 2 };
enum { OBJECT_ASYNC_EVENT = 16, METHOD_ASYNC_EVENT_ALLOC = 0, ATTRIBUTE_EVENT_DESCRIPTOR = 0 };

typedef struct verbs_command {
    uint32_t command;
    uint16_t in_words, out_words;
    uint64_t response;
} verbs_command;

typedef struct verbs_attribute {
    uint16_t id, bytes, flags, reserved;
    uint64_t data;
} verbs_attribute;

typedef struct verbs_ioctl {
    uint16_t bytes, object, method, attribute_count;
    uint64_t reserved[2];
    verbs_attribute attributes[];
} verbs_ioctl;

#define VERBS_IOCTL _IOWR(0x1b, 1, verbs_ioctl)

/* Both responses begin with the descriptor. */
static bool returns_descriptor(uint64_t command)
{
    return command == COMMAND_GET_CONTEXT || command == COMMAND_CREATE_COMP_CHANNEL;
}

static void adopt_at(void *number)
{
    int32_t fd = 0;

    memcpy(&fd, number, sizeof fd);
    fd = (int32_t)guest_adopt_descriptor(fd);
    memcpy(number, &fd, sizeof fd);
}

void guest_verbs_after_write(int fd, const void *data, size_t bytes)
{
    verbs_command command;
    struct stat about = {0};

    if (bytes < sizeof command) {
        return;
    }
    memcpy(&command, data, sizeof command);
    if (returns_descriptor(command.command) && GUEST_KERNEL(SYS_fstat, fd, &about) == 0 && S_ISCHR(about.st_mode) &&
        major(about.st_rdev) == UVERBS_MAJOR) {
        adopt_at((void *)command.response);
    }
}

static verbs_attribute *find(verbs_ioctl *call, uint16_t id)
{
    for (uint16_t i = 0; i < call->attribute_count; i++) {
        if (call->attributes[i].id == id) {
            return &call->attributes[i];
        }
    }
    return NULL;
}

void guest_verbs_after_ioctl(unsigned request, void *argument)
{
    verbs_ioctl *call = argument;

    if (request != VERBS_IOCTL) {
        return;
    }
    if (call->object == OBJECT_DEVICE && call->method == METHOD_INVOKE_WRITE) {
        const verbs_attribute *command = find(call, ATTRIBUTE_WRITE_COMMAND);
        const verbs_attribute *response = find(call, ATTRIBUTE_CORE_OUT);

        if (command != NULL && response != NULL && returns_descriptor(command->data)) {
            adopt_at((void *)response->data);
        }
    } else if (call->object == OBJECT_ASYNC_EVENT && call->method == METHOD_ASYNC_EVENT_ALLOC) {
        verbs_attribute *descriptor = find(call, ATTRIBUTE_EVENT_DESCRIPTOR);

        if (descriptor != NULL) {
            adopt_at(&descriptor->data);
        }
    }
}
