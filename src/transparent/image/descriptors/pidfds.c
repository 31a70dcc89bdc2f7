/* Pidfds of processes of the tree. */
#include "foundation/base/parse.h"
#include "foundation/os/pid_handle.h"
#include "transparent/image/descriptors/kinds.h"

#include <errno.h>

cairn_status cairn_fd_describe_pidfd(fd_scan *scan, const fd_entry *entry, cairn_error *error)
{
    const char *field = cairn_fd_field(entry, "Pid");
    int64_t pid = 0;

    if (!cairn_take_i64(&field, &pid)) {
        errno = EPROTO;
        return cairn_fd_fail(entry, "read its state", error);
    }
    const uint32_t process = cairn_fd_find_process(scan, pid, true);

    if ((entry->flags & O_EXCL) != 0) { /* PIDFD_THREAD */
        return cairn_fd_refuse(entry, error, "a pidfd of a thread; close it between uses");
    }
    if (process == FD_NONE) {
        return pid < 0 ? cairn_fd_defer(entry, error, "a pidfd of a process that has been reaped; close it")
                       : cairn_fd_refuse(entry, error,
                                         "a pidfd of process %d outside the program; close it between uses", (int)pid);
    }
    fd_object *object = cairn_fd_add_object(scan->model, FD_PIDFD, "", 0);
    if (object == NULL) {
        return cairn_fd_no_memory(error);
    }
    object->pidfd.process = process;
    return CAIRN_OK;
}

cairn_status cairn_fd_open_pidfd(const cairn_descriptors *model, fd_description *description, const pid_t *pids,
                                 cairn_error *error)
{
    const uint64_t process = model->objects[description->object].pidfd.process;
    cairn_pid_handle handle;

    if (process >= model->process_count + model->zombie_count) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "the image has a pidfd of an unknown process");
    }
    if (cairn_pid_open(&handle, pids[process])) {
        description->fd = handle.fd;
    }
    return description->fd >= 0 ? CAIRN_OK
                                : cairn_fail(error, CAIRN_E_MISMATCH,
                                             "the program has a pidfd, which this host cannot make (Linux 5.3)");
}
