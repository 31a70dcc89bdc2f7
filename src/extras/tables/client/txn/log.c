#include "extras/tables/client/txn/log.h"

#include "foundation/base/format.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/line_log.h"
#include "foundation/os/lock.h"
#include "foundation/os/time.h"
#include "foundation/rundir/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define LOGS_MAX  4096u
#define LOG_BYTES (TXN_ORIGIN_BYTES + 128)

static const cairn_directory_format FORMAT = {"transactions", 1};

struct txn_log {
    cairn_lock *lock;
    int fd;
    uint64_t bytes;  /* when it was opened */
    bool keeps_text; /* it is inherited, but describes another transaction */
    char path[CAIRN_PATH_BYTES];
};

/* --- Origins --- */

const char *txn_protocol_name(txn_protocol protocol)
{
    return protocol == TXN_2PC ? "2pc" : "paxos";
}

void txn_origin_format(const txn_origin *origin, char text[TXN_ORIGIN_BYTES])
{
    (void)snprintf(text, TXN_ORIGIN_BYTES, "%s %" PRIu32 " %" PRIu64 " %" PRIu32, txn_protocol_name(origin->protocol),
                   origin->log, origin->began, origin->writers);
    for (uint32_t i = 0; i < origin->count; i++) {
        (void)cairn_text_append(text, TXN_ORIGIN_BYTES, " %s", origin->tables[i]);
    }
}

/* Takes a space and the word after it, which must fit `capacity`. */
static bool take_word(const char **at, char *word, size_t capacity)
{
    const size_t length = cairn_take_text(at, " ") ? strcspn(*at, " \n") : 0;

    if (length == 0 || length >= capacity) {
        return false;
    }
    memcpy(word, *at, length);
    word[length] = '\0';
    *at += length;
    return true;
}

bool txn_origin_parse(const char *text, size_t bytes, txn_origin *origin)
{
    char copy[TXN_ORIGIN_BYTES];
    const char *at = copy;

    if (bytes >= sizeof copy) {
        return false;
    }
    memcpy(copy, text, bytes);
    copy[bytes] = '\0';
    *origin = (txn_origin){.protocol = cairn_starts_with(at, "2pc") ? TXN_2PC : TXN_PAXOS};
    if (!(cairn_take_text(&at, txn_protocol_name(origin->protocol)) && cairn_take_text(&at, " ") &&
          cairn_take_u32(&at, &origin->log) && cairn_take_text(&at, " ") && cairn_take_u64(&at, &origin->began) &&
          cairn_take_text(&at, " ") && cairn_take_u32(&at, &origin->writers))) {
        return false;
    }
    for (; *at != '\0'; origin->count++) {
        if (origin->count == CM_PARTICIPANTS_MAX || !take_word(&at, origin->tables[origin->count], TB_NAME_MAX + 1) ||
            !tb_name_is_good(origin->tables[origin->count])) {
            return false;
        }
    }
    return origin->writers > 0 && origin->writers <= origin->count;
}

double txn_origin_age(const txn_origin *origin)
{
    return (double)cairn_wall_ns() * 1e-9 - (double)origin->began * 1e-3;
}

/* --- The coordinator's own log --- */

/* Returns the size of a log, or -1 if it does not exist. Logs are numbered from 0 and never removed. */
static off_t size_of(const char *dir, uint32_t number)
{
    char path[CAIRN_PATH_BYTES];
    struct stat file;

    (void)cairn_rundir_numbered(path, dir, RUNDIR_TRANSACTION_LOG, number, NULL);
    return stat(path, &file) == 0 ? file.st_size : -1;
}

/* A coordinator that was taken for dead must not commit what its heir has found uncommitted. */
static cairn_status detach_log(cairn_lock *lock, void *context, cairn_error *error)
{
    const txn_log *log = context;
    char directory[CAIRN_PATH_BYTES];
    const cairn_status status = cairn_lock_detach_file(lock, log->path, error);

    return status == CAIRN_OK ? cairn_sync_directory(cairn_path_parent(directory, log->path), error) : status;
}

static cairn_status lock_and_open(txn_log **out, const char *dir, uint32_t number, int flags, cairn_error *error)
{
    char lock[CAIRN_PATH_BYTES];
    char directory[CAIRN_PATH_BYTES];
    txn_log *log = calloc(1, sizeof *log);

    *out = NULL;
    if (log == NULL) {
        (void)cairn_fail(error, CAIRN_E_NOMEM, "out of memory");
        return CAIRN_E_NOMEM;
    }
    log->fd = -1;
    const cairn_lock_options options = {.timeout = CAIRN_LOCK_LOG_TIMEOUT, .fence = detach_log, .context = log};
    cairn_status status = cairn_rundir_numbered(lock, dir, RUNDIR_TRANSACTION_LOCK, number, error);

    (void)cairn_rundir_numbered(log->path, dir, RUNDIR_TRANSACTION_LOG, number, NULL); /* it is shorter */
    status =
        status == CAIRN_OK ? cairn_format_check_directory(cairn_path_parent(directory, lock), FORMAT, error) : status;
    status = status == CAIRN_OK ? cairn_lock_take_with(&log->lock, lock, &options, error) : status;
    if (status == CAIRN_OK && (log->fd = open(log->path, O_RDWR | O_APPEND | O_CLOEXEC | flags, CAIRN_FILE_MODE)) < 0) {
        status = cairn_fail_errno(error, errno, log->path, "open");
    }
    status = status == CAIRN_OK ? cairn_lock_verify(log->lock, error) : status; /* or it may be a taker's copy */
    if (status != CAIRN_OK) {
        txn_log_close(log);
        return status;
    }
    log->bytes = (uint64_t)lseek(log->fd, 0, SEEK_END);
    *out = log;
    return CAIRN_OK;
}

cairn_status txn_log_open(txn_log **out, const char *dir, uint32_t *number, cairn_error *error)
{
    char directory[CAIRN_PATH_BYTES];
    cairn_status status = cairn_rundir_path(directory, dir, RUNDIR_TRANSACTIONS, error);

    *out = NULL;
    status = status == CAIRN_OK && access(directory, F_OK) != 0 ? cairn_make_directories(directory, error) : status;
    status = status == CAIRN_OK ? cairn_format_claim_directory(directory, FORMAT, error) : status;
    if (status != CAIRN_OK) {
        return status;
    }
    for (*number = 0; *number < LOGS_MAX; ++*number) {
        const bool is_new = size_of(dir, *number) < 0;

        status = lock_and_open(out, dir, *number, O_CREAT, error);
        if (status == CAIRN_OK && (*out)->bytes == 0) { /* a commit is durable only if the log's name is */
            return is_new ? cairn_sync_directory(directory, error) : CAIRN_OK;
        }
        if (status != CAIRN_OK && status != CAIRN_E_BUSY && status != CAIRN_E_AGAIN) {
            return status;
        }
        txn_log_close(*out);
        *out = NULL;
    }
    return cairn_fail(error, CAIRN_E_BUSY, "%s: all %u logs are in use or hold unfinished transactions", directory,
                      LOGS_MAX);
}

static cairn_status append(txn_log *log, const char *line, cairn_error *error)
{
    return cairn_line_log_append(log->fd, NULL, line, strlen(line))
               ? CAIRN_OK
               : cairn_fail_errno(error, errno, log->path, "write");
}

cairn_status txn_log_begin(txn_log *log, const char *id, const char *origin, cairn_error *error)
{
    char line[LOG_BYTES];

    (void)snprintf(line, sizeof line, "begin %s %s\n", id, origin);
    return append(log, line, error);
}

cairn_status txn_log_commit(txn_log *log, const char *id, cairn_error *error)
{
    char line[sizeof "commit \n" + TXN_ID_BYTES];

    (void)snprintf(line, sizeof line, "commit %s\n", id);
    const cairn_status status = append(log, line, error);

    if (status == CAIRN_OK && fdatasync(log->fd) != 0) {
        return cairn_fail_errno(error, errno, log->path, "sync");
    }
    return status == CAIRN_OK ? cairn_lock_verify(log->lock, error) : status;
}

void txn_log_end(txn_log *log)
{
    if (log != NULL && !log->keeps_text) {
        (void)!ftruncate(log->fd, 0); /* if this fails, it is ended again later */
    }
}

void txn_log_close(txn_log *log)
{
    if (log != NULL) {
        cairn_close(&log->fd);
        cairn_lock_release(log->lock);
        free(log);
    }
}

/* --- Logs of dead coordinators --- */

static cairn_status lock_and_read(txn_log **out, const char *dir, uint32_t number, char text[LOG_BYTES],
                                  cairn_error *error)
{
    cairn_status status = lock_and_open(out, dir, number, 0, error);

    if (status == CAIRN_OK) {
        const size_t bytes = (*out)->bytes < LOG_BYTES ? (size_t)(*out)->bytes : LOG_BYTES - 1;

        status = cairn_read_at((*out)->fd, text, bytes, 0, (*out)->path, error);
        text[bytes] = '\0';
    }
    if (status != CAIRN_OK) {
        txn_log_close(*out);
        *out = NULL;
    }
    return status;
}

cairn_status txn_log_inherit(txn_log **out, const char *dir, uint32_t number, const char *id, bool *committed,
                             cairn_error *error)
{
    char text[LOG_BYTES];
    char line[sizeof "\ncommit \n" + TXN_ID_BYTES];
    const cairn_status status = lock_and_read(out, dir, number, text, error);

    if (status == CAIRN_OK) {
        (void)snprintf(line, sizeof line, "begin %s ", id);
        (*out)->keeps_text = !cairn_starts_with(text, line);
        (void)snprintf(line, sizeof line, "\ncommit %s\n", id); /* a torn line was never durable */
        *committed = strstr(text, line) != NULL;
    }
    return status;
}

static bool read_orphan(const char *dir, uint32_t number, char id[TXN_ID_BYTES], txn_origin *origin)
{
    char text[LOG_BYTES];
    const char *at = text;
    cairn_error error;
    txn_log *log;

    if (lock_and_read(&log, dir, number, text, &error) != CAIRN_OK) {
        return false;
    }
    const bool found = strchr(text, '\n') != NULL && cairn_take_text(&at, "begin") &&
                       take_word(&at, id, TXN_ID_BYTES) && cairn_take_text(&at, " ") &&
                       txn_origin_parse(at, strcspn(at, "\n"), origin);

    if (!found) {
        txn_log_end(log); /* the coordinator died before its first request */
    }
    txn_log_close(log);
    return found;
}

bool txn_log_next_orphan(const char *dir, uint32_t *number, char id[TXN_ID_BYTES], txn_origin *origin)
{
    for (off_t size; *number < LOGS_MAX && (size = size_of(dir, *number)) >= 0;) {
        const uint32_t candidate = (*number)++;

        if (size > 0 && read_orphan(dir, candidate, id, origin)) { /* most are empty, and need no lock */
            return true;
        }
    }
    return false;
}

bool cairn_txn_has_orphans(const char *dir)
{
    char id[TXN_ID_BYTES];
    txn_origin origin;
    uint32_t number = 0;

    return txn_log_next_orphan(dir, &number, id, &origin);
}
