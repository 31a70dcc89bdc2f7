#include "transparent/image/container/request.h"

#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/os/file.h"
#include "foundation/os/host/passing.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

/* It leaves the position alone, which the writers share. */
void cairn_container_read_strings(int fd, cairn_strings *strings)
{
    struct stat about;
    char *const text = fstat(fd, &about) == 0 ? calloc((size_t)about.st_size + 1, 1) : NULL;
    const ssize_t bytes = text != NULL ? cairn_pread_all(fd, text, (size_t)about.st_size, 0) : -1;

    strings->has_failed |= bytes < 0;
    for (ssize_t at = 0; at < bytes; at += (ssize_t)strlen(text + at) + 1) {
        cairn_strings_add(strings, "%s", text + at);
    }
    free(text);
}

static cairn_status fail_with_last_line(int errors, cairn_error *error)
{
    cairn_strings printed = {0};

    cairn_container_read_strings(errors, &printed);
    const char *last = "the runtime has ended without a message";

    for (char *line, *rest = printed.count > 0 ? printed.items[0] : NULL; (line = strsep(&rest, "\n")) != NULL;) {
        last = line[0] != '\0' ? line : last;
    }
    (void)cairn_fail(error, CAIRN_E_STATE, "%s", last);
    cairn_strings_free(&printed);
    return CAIRN_E_STATE;
}

cairn_status cairn_container_ask(cairn_container_request *request, const void *recipe, size_t bytes,
                                 const char *program, cairn_error *error)
{
    struct msghdr message =
        CAIRN_PASS_MESSAGE((uintptr_t)program, strlen(program) + 1, CAIRN_PASS_FDS(CAIRN_REQUEST_FILES));
    struct msghdr reply = CAIRN_PASS_MESSAGE(&(char){0}, 1, CAIRN_PASS_FDS(2));
    int namespaces[2] = {-1, -1};

    for (size_t i = 0; i < CAIRN_REQUEST_FILES; i++) {
        request->files[i] = memfd_create("cairn-container", MFD_CLOEXEC);
        if (request->files[i] < 0) {
            return cairn_fail_errno(error, errno, "the request for a container", "create");
        }
    }
    if (!cairn_write_all(request->files[CAIRN_REQUEST_RECIPE], recipe, bytes)) {
        return cairn_fail_errno(error, errno, "the request for a container", "write");
    }
    (void)cairn_pass_attach(&message, request->files, CAIRN_REQUEST_FILES);
    if (TEMP_FAILURE_RETRY(sendmsg(request->connection, &message, MSG_NOSIGNAL)) < 0) {
        return cairn_fail_errno(error, errno, "the request for a container", "send");
    }
    if (TEMP_FAILURE_RETRY(recvmsg(request->connection, &reply, MSG_CMSG_CLOEXEC)) > 0) {
        (void)cairn_pass_take(&reply, namespaces, CAIRN_COUNT_OF(namespaces));
    }
    request->mounts = namespaces[0];
    request->users = namespaces[1];
    return request->users >= 0 ? CAIRN_OK : fail_with_last_line(request->files[CAIRN_REQUEST_ERRORS], error);
}

void cairn_container_request_close(cairn_container_request *request)
{
    for (size_t i = 0; i < CAIRN_REQUEST_FILES; i++) {
        cairn_close(&request->files[i]);
    }
    cairn_close(&request->mounts);
    cairn_close(&request->users);
    cairn_close(&request->connection);
}
