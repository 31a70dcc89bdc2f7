#include "foundation/rundir/requests/stacks_request.h"

#include "foundation/base/checksum.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/rundir/claim/owner.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/requests/news.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

typedef struct reply_file {
    cairn_digest checksum;
    cairn_stack_reply reply;
} reply_file;

cairn_status cairn_stacks_request_make(const char *dir, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    if (cairn_rundir_check_requester(dir, error) != CAIRN_OK) {
        return CAIRN_E_ACCESS;
    }
    (void)cairn_rundir_path(path, dir, RUNDIR_STACKS_REQUEST, NULL);
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, CAIRN_FILE_MODE);
    if (fd < 0 && errno != EEXIST) {
        return cairn_fail_errno(error, errno, path, "create");
    }
    cairn_close(&fd);
    cairn_news_send(dir);
    return CAIRN_OK;
}

bool cairn_stacks_request_take(const char *dir)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(path, dir, RUNDIR_STACKS_REQUEST, NULL);
    return unlink(path) == 0;
}

void cairn_stack_reply_write(const char *dir, uint32_t rank, const cairn_stack_reply *reply)
{
    char path[CAIRN_PATH_BYTES];
    reply_file file = {0};

    file.reply = *reply;
    file.checksum = cairn_digest_of(&file.reply, sizeof file.reply);
    (void)cairn_rundir_numbered(path, dir, RUNDIR_STACK, rank, NULL);
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, CAIRN_FILE_MODE);
    if (fd >= 0) {
        (void)!cairn_write_at(fd, &file, sizeof file, 0, path, NULL);
    }
    cairn_close(&fd);
}

bool cairn_stack_reply_read(const char *dir, uint32_t rank, cairn_stack_reply *reply)
{
    char path[CAIRN_PATH_BYTES];
    reply_file file;

    (void)cairn_rundir_numbered(path, dir, RUNDIR_STACK, rank, NULL);
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    const bool is_intact = fd >= 0 && cairn_read_all(fd, &file, sizeof file) == (ssize_t)sizeof file &&
                           cairn_digest_equal(file.checksum, cairn_digest_of(&file.reply, sizeof file.reply)) &&
                           file.reply.activity <= ACTIVITY_ENDED;

    cairn_close(&fd);
    if (is_intact) {
        *reply = file.reply;
        reply->site[sizeof reply->site - 1] = '\0';
    }
    return is_intact;
}
