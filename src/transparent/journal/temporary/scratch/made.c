/* A record is the key of a node, and the path of its directory with a NUL. That path is empty if it
 * is the one of this process's last record. The file is not synced: a node that it lacks is taken
 * for foreign, which is safe. Only one host appends to it, so appending is atomic. */
#include "foundation/os/file.h"
#include "foundation/os/path.h"
#include "transparent/journal/state.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>

static const char *path_of(char path[static CAIRN_PATH_BYTES], const cairn_journal *journal)
{
    (void)cairn_path_format(path, NULL, "%s/made-%016" PRIx64, journal->temporary.scratch.root,
                            journal->disk.files.host);
    return path;
}

void jn_scratch_own(cairn_journal *journal, const char *path)
{
    char *last = journal->temporary.scratch.last_parent;
    char list[CAIRN_PATH_BYTES];
    struct statx about;
    struct {
        uint64_t key;
        char parent[CAIRN_PATH_BYTES];
    } record;

    if (jn_identify(journal, path, &about, &record.key) != 0) {
        return;
    }
    if (strcmp(cairn_path_parent(record.parent, path), last) == 0) {
        record.parent[0] = '\0';
    } else {
        (void)cairn_path_parent(last, path);
    }
    int fd = open(path_of(list, journal), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);

    (void)(fd >= 0 && cairn_write_all(fd, &record, sizeof record.key + strlen(record.parent) + 1));
    cairn_close(&fd);
}

cairn_status jn_scratch_read_made(const cairn_journal *journal, jn_table *keys, jn_scratch_items *parents,
                                  cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char *data = NULL;
    size_t bytes = 0;
    const cairn_status status = cairn_file_read(path_of(path, journal), SIZE_MAX, &data, &bytes, error);
    bool ok = true;

    for (size_t at = 0; status == CAIRN_OK && ok && at + sizeof(uint64_t) < bytes;) {
        const char *parent = data + at + sizeof(uint64_t);
        uint64_t key;

        memcpy(&key, data + at, sizeof key);
        ok = jn_table_set(keys, key, 0, 1) &&
             (parents == NULL || parent[0] != '/' ||
              jn_items_put(parents, &(jn_scratch_item){0}, cairn_journal_present_path(journal, parent, path), ""));
        at += sizeof key + strlen(parent) + 1;
    }
    free(data);
    return !ok ? jn_scratch_no_memory(error) : status == CAIRN_E_NOT_FOUND ? CAIRN_OK : status;
}
