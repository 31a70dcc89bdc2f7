/* A record is the file "outside-ATTEMPT" in the journal's directory, and holds the peer's name.
 * Only its existence counts, so it works on a disk that has no block left. */
#include "foundation/rundir/conversations.h"

#include "foundation/base/parse.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/path.h"
#include "foundation/rundir/closed.h"
#include "foundation/rundir/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define PREFIX "outside-"

static const char *journal_of(char journal[static CAIRN_PATH_BYTES], const char *dir, const char *run)
{
    (void)cairn_rundir_of_run(journal, dir, run, RUNDIR_JOURNAL, NULL);
    return journal;
}

static const char *record_path(char path[static CAIRN_PATH_BYTES], const char *journal, uint64_t attempt)
{
    (void)cairn_path_format(path, NULL, "%s/" PREFIX "%" PRIu64, journal, attempt);
    return path;
}

static bool parse_name(const char *name, uint64_t *attempt)
{
    return cairn_take_text(&name, PREFIX) && cairn_parse_u64(name, 0, UINT64_MAX, attempt);
}

cairn_status cairn_conversation_record(const char *dir, const char *run, uint64_t attempt, const char *server,
                                       cairn_error *error)
{
    char journal[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    int fd = cairn_fs_create(record_path(path, journal_of(journal, dir, run), attempt), O_WRONLY, CAIRN_FILE_MODE);

    if (fd < 0) {
        return cairn_fail_errno(error, errno, path, "record a connection");
    }
    if (lseek(fd, 0, SEEK_END) == 0) {
        char line[CAIRN_SERVER_NAME_BYTES + 1];

        (void)snprintf(line, sizeof line, "%.*s\n", CAIRN_SERVER_NAME_BYTES - 1, server);
        (void)cairn_write_at(fd, line, strlen(line), 0, path, NULL);
        (void)cairn_sync_descriptor(fd);
    }
    cairn_close(&fd);
    return cairn_sync_directory(journal, error);
}

void cairn_conversation_forget(const char *dir, const char *run, uint64_t attempt)
{
    char journal[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];

    (void)unlink(record_path(path, journal_of(journal, dir, run), attempt));
}

/* Another host may have made a record since this one last listed them. */
static bool find_newest(const char *journal, uint64_t *newest)
{
    bool is_found = false;
    uint64_t attempt = 0;

    cairn_fs_refresh(AT_FDCWD, journal);
    CAIRN_DIR_EACH(entry, journal) {
        if (parse_name(entry.name, &attempt) && (!is_found || attempt > *newest)) {
            *newest = attempt;
            is_found = true;
        }
    }
    return is_found;
}

bool cairn_conversation_find(const char *dir, const char *run, uint64_t snapshot,
                             char server[static CAIRN_SERVER_NAME_BYTES])
{
    char journal[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    uint64_t newest = 0;
    const bool is_recorded = find_newest(journal_of(journal, dir, run), &newest) && newest >= snapshot;

    if (!is_recorded || !cairn_file_read_line(record_path(path, journal, newest), server, CAIRN_SERVER_NAME_BYTES) ||
        server[0] == '\0') {
        (void)snprintf(server, CAIRN_SERVER_NAME_BYTES, "the outside");
    }
    return is_recorded || cairn_closed_had_connections(dir, run, snapshot);
}

cairn_status cairn_conversations_check(const char *dir, const char *run, uint64_t snapshot, const char *who,
                                       cairn_error *error)
{
    char server[CAIRN_SERVER_NAME_BYTES];
    char when[48] = "since its start";

    if (!cairn_conversation_find(dir, run, snapshot, server)) {
        return CAIRN_OK;
    }
    if (snapshot > 0) {
        (void)snprintf(when, sizeof when, "at or after snapshot %" PRIu64, snapshot);
    }
    return cairn_fail(error, CAIRN_E_MISMATCH,
                      "%s has had a connection to %s %s, and going on would repeat or cut that conversation. No file "
                      "was touched. Add --close-connections if that does no harm, or --start-over to begin anew",
                      who, server, when);
}

void cairn_conversations_rewind(const char *dir, const char *run, uint64_t snapshot)
{
    char journal[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    uint64_t attempt = 0;

    (void)record_path(path, journal_of(journal, dir, run), snapshot);
    CAIRN_DIR_EACH(entry, journal) {
        if (parse_name(entry.name, &attempt) && attempt > snapshot) {
            (void)renameat(entry.fd, entry.name, AT_FDCWD, path);
        }
    }
}
