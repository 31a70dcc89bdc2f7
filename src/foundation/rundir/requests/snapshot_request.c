#include "foundation/rundir/requests/snapshot_request.h"

#include "foundation/base/checksum.h"
#include "foundation/base/parse.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/requests/news.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define LINE_BYTES 512
#define BODY_START CAIRN_DIGEST_TEXT_BYTES /* after the checksum and a space */
#define BODY_BYTES (LINE_BYTES - BODY_START)

cairn_status cairn_snapshot_reply_write(const char *path, const cairn_snapshot_reply *reply, bool creates,
                                        cairn_error *error)
{
    char line[LINE_BYTES];
    const int length =
        snprintf(line + BODY_START, BODY_BYTES,
                 "cairn-reply 1 launch %" PRIu32 " requests %" PRIu32 " result %d snapshot %" PRIu64 " %s\n",
                 reply->launch, reply->requests, (int)reply->result, reply->snapshot, reply->text);

    memset(line + BODY_START + length, ' ', BODY_BYTES - (size_t)length);
    cairn_digest_print(cairn_digest_of(line + BODY_START, BODY_BYTES), line);
    line[BODY_START - 1] = ' ';
    const int fd =
        open(path, O_WRONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK | (creates ? O_CREAT : 0), CAIRN_FILE_MODE);
    if (fd < 0) {
        return cairn_fail_errno(error, errno, path, "open");
    }
    const cairn_status status = cairn_write_at(fd, line, LINE_BYTES, 0, path, error);
    return close(fd) != 0 && status == CAIRN_OK ? cairn_fail_errno(error, errno, path, "close") : status;
}

bool cairn_snapshot_reply_read(const char *path, cairn_snapshot_reply *reply)
{
    char line[LINE_BYTES + 2];
    const char *at = line + BODY_START;
    cairn_snapshot_reply found = {0};
    cairn_digest checksum;
    uint32_t result;

    if (cairn_file_read_start(path, line, sizeof line) != LINE_BYTES || !cairn_digest_parse(line, &checksum) ||
        !cairn_digest_equal(checksum, cairn_digest_of(at, BODY_BYTES)) ||
        !cairn_take_text(&at, "cairn-reply 1 launch ") || !cairn_take_u32(&at, &found.launch) ||
        !cairn_take_text(&at, " requests ") || !cairn_take_u32(&at, &found.requests) ||
        !cairn_take_text(&at, " result ") || !cairn_take_u32(&at, &result) || result > CAIRN_REPLY_ENDED ||
        !cairn_take_text(&at, " snapshot ") || !cairn_take_u64(&at, &found.snapshot) || !cairn_take_text(&at, " ")) {
        return false;
    }
    found.result = (cairn_reply_result)result;
    (void)snprintf(found.text, sizeof found.text, "%.*s", (int)strcspn(at, "\n"), at);
    *reply = found;
    return true;
}

/* The supervisor writes the reply, and could not if the file were root's. */
static void create_for_owner(const char *dir, const char *reply)
{
    struct stat about;

    if (geteuid() == 0 && stat(dir, &about) == 0 && about.st_uid != 0) {
        int fd = open(reply, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, CAIRN_FILE_MODE);

        (void)!fchown(fd, about.st_uid, about.st_gid);
        cairn_close(&fd);
    }
}

cairn_status cairn_snapshot_request_make(const char *dir, char reply[CAIRN_PATH_BYTES], cairn_error *error)
{
    static const cairn_snapshot_reply unread = {.text = "`cairn run` has not read the request"};
    char path[CAIRN_PATH_BYTES];
    uint64_t id = 0;
    cairn_status status = cairn_random(&id, sizeof id, error);

    if (status != CAIRN_OK) {
        return status;
    }
    if (reply != NULL) {
        (void)cairn_rundir_numbered(reply, dir, RUNDIR_SNAPSHOT_REPLY, id, NULL);
        create_for_owner(dir, reply);
        status = cairn_snapshot_reply_write(reply, &unread, true, error);
    }
    (void)cairn_rundir_numbered(path, dir, RUNDIR_SNAPSHOT_REQUEST, id, NULL);
    if (status == CAIRN_OK) {
        int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, CAIRN_FILE_MODE);

        status = fd >= 0 ? CAIRN_OK : cairn_fail_errno(error, errno, path, "create");
        cairn_close(&fd);
    }
    if (status == CAIRN_OK) {
        cairn_news_send(dir);
    } else if (reply != NULL) {
        (void)unlink(reply);
    }
    return status;
}
