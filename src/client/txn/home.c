/* cairn kv txn: what records say of who leads, and the logs of coordinators.
 *
 * DIR/transactions has a log for each coordinator that is at work, and a lock beside it that is held
 * for as long. A log is about one transaction:
 *
 *   begin ID ORIGIN
 *   commit ID          durable before anybody is told
 *
 * It is empty when there is none. One that is not empty, and whose lock is free, was left by somebody
 * who died: nobody writes there again before that transaction has ended. */
#include "cli/kv/txn.h"

#include "base/format.h"
#include "os/durable.h"
#include "os/lock.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define FOLDER   "transactions"
#define LOGS_MAX 4096u
#define PATIENCE 4.0 /* of the lock, where another host's lease has to be watched */

static const cairn_directory_format FORMAT = {"transactions", 1};

struct txn_log {
    cairn_lock *lock;
    int fd;
    uint64_t bytes;
    bool other; /* it is about another transaction, and not to be ended with this one */
    char path[CAIRN_PATH_BYTES];
};

/* ---------------------------------------------------------------- the origin */

void txn_origin_write(const txn_origin *origin, char text[TXN_ORIGIN_MAX])
{
    int at = snprintf(text, TXN_ORIGIN_MAX, "%s %" PRIu32 " %" PRIu64 " %" PRIu32,
                      origin->way == TXN_2PC ? "2pc" : "paxos", origin->log, origin->began, origin->writers);

    for (uint32_t i = 0; i < origin->writers + origin->readers; i++) {
        at += snprintf(text + at, (size_t)(TXN_ORIGIN_MAX - at), " %s", origin->names[i]);
    }
}

bool txn_origin_read(const char *text, size_t bytes, txn_origin *origin)
{
    char copy[TXN_ORIGIN_MAX];
    char way[8];
    char *rest = NULL;
    uint32_t count = 0;
    int at = 0;

    if (bytes >= sizeof copy) {
        return false;
    }
    memcpy(copy, text, bytes);
    copy[bytes] = '\0';
    *origin = (txn_origin){0};
    if (sscanf(copy, "%7s %" SCNu32 " %" SCNu64 " %" SCNu32 "%n", way, &origin->log, &origin->began, &origin->writers,
               &at) != 4) {
        return false;
    }
    origin->way = strcmp(way, "2pc") == 0 ? TXN_2PC : strcmp(way, "paxos") == 0 ? TXN_PAXOS : (txn_way)0;
    for (char *name = strtok_r(copy + at, " ", &rest); name != NULL; name = strtok_r(NULL, " ", &rest)) {
        if (count == CM_PARTICIPANTS_MAX || !tb_name_is_good(name)) {
            return false;
        }
        (void)snprintf(origin->names[count++], TB_NAME_MAX + 1, "%s", name);
    }
    origin->readers = count - origin->writers;
    return origin->way != 0 && origin->writers > 0 && origin->writers <= count;
}

/* ---------------------------------------------------------------- logs */

static bool path_of(char path[CAIRN_PATH_BYTES], const char *dir, uint32_t number, const char *kind)
{
    return snprintf(path, CAIRN_PATH_BYTES, "%s/" FOLDER "/%" PRIu32 ".%s", dir, number, kind) < CAIRN_PATH_BYTES;
}

/* With its lock. */
static cairn_status open_log(txn_log **out, const char *dir, uint32_t number, int how, cairn_error *error)
{
    char lock[CAIRN_PATH_BYTES];
    char folder[CAIRN_PATH_BYTES];
    txn_log *log = calloc(1, sizeof *log);
    cairn_status status;

    *out = NULL;
    if (log == NULL || !path_of(lock, dir, number, "lock") || !path_of(log->path, dir, number, "log")) {
        free(log);
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: a log", dir);
    }
    log->fd = -1;
    cairn_folder_of(folder, sizeof folder, lock);
    status = cairn_format_check_directory(folder, FORMAT, error);
    status = status == CAIRN_OK ? cairn_lock_take(&log->lock, lock, PATIENCE, error) : status;
    if (status == CAIRN_OK) {
        log->fd = open(log->path, O_RDWR | O_CLOEXEC | how, 0666);
        if (log->fd < 0) {
            status = errno == ENOENT ? CAIRN_E_NOT_FOUND : cairn_fail_errno(error, errno, log->path, "open");
        }
    }
    if (status != CAIRN_OK) {
        txn_log_close(log);
        return status;
    }
    log->bytes = (uint64_t)lseek(log->fd, 0, SEEK_END);
    *out = log;
    return CAIRN_OK;
}

/* Its name is durable before the first transaction, so that a log that is missing says nothing. */
cairn_status txn_log_open(txn_log **out, const char *dir, uint32_t *number, cairn_error *error)
{
    char folder[CAIRN_PATH_BYTES];
    cairn_status status = CAIRN_E_BUSY;

    if (snprintf(folder, sizeof folder, "%s/" FOLDER, dir) >= CAIRN_PATH_BYTES) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s: the path is too long", dir);
    }
    if (access(folder, F_OK) != 0 && cairn_make_folders(folder, error) != CAIRN_OK) {
        return error->status;
    }
    if (cairn_format_claim_directory(folder, FORMAT, error) != CAIRN_OK) {
        return error->status;
    }
    for (*number = 0; *number < LOGS_MAX; ++*number) {
        char path[CAIRN_PATH_BYTES];
        bool fresh = path_of(path, dir, *number, "log") && access(path, F_OK) != 0;

        status = open_log(out, dir, *number, O_CREAT, error);
        if (status == CAIRN_OK && (*out)->bytes == 0) {
            return fresh ? cairn_sync_folder(folder, error) : CAIRN_OK;
        }
        if (status != CAIRN_OK && status != CAIRN_E_BUSY && status != CAIRN_E_AGAIN) {
            return status;
        }
        txn_log_close(*out);
        *out = NULL;
    }
    return cairn_fail(error, CAIRN_E_BUSY, "%s: %u coordinators are at work, or were and left transactions", folder,
                      LOGS_MAX);
}

static cairn_status append(txn_log *log, const char *word, const char *id, const char *more, cairn_error *error)
{
    char line[TXN_ORIGIN_MAX + 64];
    int length = snprintf(line, sizeof line, "%s %s%s%s\n", word, id, more[0] == '\0' ? "" : " ", more);
    cairn_status status = cairn_write_at(log->fd, line, (size_t)length, log->bytes, log->path, error);

    log->bytes += status == CAIRN_OK ? (uint64_t)length : 0;
    return status;
}

cairn_status txn_log_begin(txn_log *log, const char *id, const char *origin, cairn_error *error)
{
    return append(log, "begin", id, origin, error);
}

cairn_status txn_log_commit(txn_log *log, const char *id, cairn_error *error)
{
    cairn_status status = append(log, "commit", id, "", error);

    return status == CAIRN_OK && fdatasync(log->fd) != 0 ? cairn_fail_errno(error, errno, log->path, "sync") : status;
}

void txn_log_end(txn_log *log)
{
    if (log != NULL && !log->other && ftruncate(log->fd, 0) == 0) { /* else it is ended once more by whoever finds it */
        log->bytes = 0;
    }
}

void txn_log_close(txn_log *log)
{
    if (log != NULL) {
        if (log->fd >= 0) {
            (void)close(log->fd);
        }
        cairn_lock_release(log->lock);
        free(log);
    }
}

/* ---------------------------------------------------------------- logs of the dead */

static cairn_status read_log(const txn_log *log, char text[TXN_ORIGIN_MAX + 128], cairn_error *error)
{
    size_t room = TXN_ORIGIN_MAX + 127;
    size_t bytes = log->bytes < room ? (size_t)log->bytes : room;
    cairn_status status = cairn_read_at(log->fd, text, bytes, 0, log->path, error);

    text[status == CAIRN_OK ? bytes : 0] = '\0';
    return status;
}

/* A line that was cut off is none: its write was not durable. */
static bool says_commit(const char *text, const char *id)
{
    char line[64];

    (void)snprintf(line, sizeof line, "\ncommit %s\n", id);
    return strstr(text, line) != NULL;
}

cairn_status txn_log_inherit(txn_log **out, const char *dir, uint32_t number, const char *id, bool *committed,
                             cairn_error *error)
{
    char text[TXN_ORIGIN_MAX + 128];
    cairn_status status = open_log(out, dir, number, 0, error);

    status = status == CAIRN_OK ? read_log(*out, text, error) : status;
    if (status == CAIRN_OK) {
        char line[TXN_ID_BYTES + 16];

        (void)snprintf(line, sizeof line, "begin %s ", id);
        (*out)->other = strncmp(text, line, strlen(line)) != 0;
        *committed = says_commit(text, id);
    }
    if (status != CAIRN_OK) {
        txn_log_close(*out);
        *out = NULL;
    }
    return status;
}

bool txn_log_orphan(const char *dir, uint32_t number, char id[TXN_ID_BYTES], txn_origin *origin)
{
    char text[TXN_ORIGIN_MAX + 128];
    char path[CAIRN_PATH_BYTES];
    struct stat about;
    cairn_error error;
    txn_log *log;
    int at = 0;
    bool found = false;

    /* Most are empty: the lock is not touched for these. */
    if (!path_of(path, dir, number, "log") || stat(path, &about) != 0 || about.st_size == 0 ||
        open_log(&log, dir, number, 0, &error) != CAIRN_OK || log == NULL) {
        return false;
    }
    if (log->bytes > 0 && read_log(log, text, &error) == CAIRN_OK) {
        size_t line = strcspn(text, "\n");

        found = text[line] == '\n' && sscanf(text, "begin %16s %n", id, &at) == 1 && at > 0 &&
                txn_origin_read(text + at, line - (size_t)at, origin);
        if (!found) {
            txn_log_end(log); /* it died before it had asked anybody */
        }
    }
    txn_log_close(log);
    return found;
}

/* Numbers are taken from 0 on, and logs stay. */
bool txn_log_is_there(const char *dir, uint32_t number)
{
    char path[CAIRN_PATH_BYTES];

    return number < LOGS_MAX && path_of(path, dir, number, "log") && access(path, F_OK) == 0;
}

bool txn_any_orphan(const char *dir)
{
    char id[TXN_ID_BYTES];
    txn_origin origin;

    for (uint32_t i = 0; txn_log_is_there(dir, i); i++) {
        if (txn_log_orphan(dir, i, id, &origin)) {
            return true;
        }
    }
    return false;
}
