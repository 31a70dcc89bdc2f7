/* Stores the facts of a job script (proof.h) in the file `made-HOST`. They describe the nodes on a
 * real host's disks, so they are kept by real host and not by logical host. All parts on that host
 * append to the file, and no other host does, so appending is atomic even on NFS.
 *
 * A record is the 8 bytes of a fact's digest, and a path with a NUL. The path is usually empty. If
 * the run makes a node, it is the node's directory, unless this process's last such record has
 * named that already. A digest cannot be turned back into a path, so these directories tell a
 * rebuild where to look for nodes that the run has made after its snapshot. */
#include "foundation/base/invariant.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/path.h"
#include "foundation/rundir/disks.h"
#include "transparent/journal/state.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

static const char *path_of(char path[static CAIRN_PATH_BYTES], const cairn_journal *journal, uint64_t host)
{
    (void)cairn_path_format(path, NULL, "%s/made-%016" PRIx64, journal->temporary.scratch.root, host);
    return path;
}

void jn_scratch_store_facts(cairn_journal *journal, const void *digests, size_t bytes, const char *made)
{
    char *last = journal->temporary.scratch.last_parent;
    char parent[CAIRN_PATH_BYTES] = "";
    char path[CAIRN_PATH_BYTES];
    cairn_pack records = {0};

    CAIRN_ASSERT(bytes % sizeof(uint64_t) == 0);
    if (made != NULL && strcmp(cairn_path_parent(path, made), last) != 0) {
        (void)cairn_path_parent(last, made);
        (void)cairn_path_parent(parent, made);
    }
    for (size_t at = 0; at < bytes; at += sizeof(uint64_t)) {
        cairn_pack_bytes(&records, (const char *)digests + at, sizeof(uint64_t));
        cairn_pack_bytes(&records, parent, strlen(parent) + 1);
        parent[0] = '\0';
    }
    int fd = open(path_of(path, journal, journal->disk.files.host), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);

    (void)(fd >= 0 && cairn_pack_ok(&records) && cairn_write_all(fd, records.data, records.bytes));
    cairn_close(&fd);
    free(records.data);
}

cairn_status jn_scratch_read_made(const cairn_journal *journal, jn_facts *facts, jn_scratch_items *parents,
                                  cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char *data = NULL;
    size_t bytes = 0;
    const cairn_status status =
        cairn_file_read(path_of(path, journal, journal->disk.files.host), SIZE_MAX, &data, &bytes, error);
    bool ok = true;

    for (size_t at = 0; status == CAIRN_OK && ok && at + sizeof(uint64_t) < bytes;) {
        const char *parent = data + at + sizeof(uint64_t);
        uint64_t digest;

        memcpy(&digest, data + at, sizeof digest);
        ok = facts == NULL || jn_remember_fact(facts, digest);
        if (ok && parents != NULL && parent[0] == '/') {
            ok = jn_items_put(parents, &(jn_scratch_item){0}, cairn_journal_present_path(journal, parent, path), "");
        }
        at += sizeof digest + strlen(parent) + 1;
    }
    free(data);
    if (!ok) {
        return jn_scratch_no_memory(error);
    }
    return status == CAIRN_E_NOT_FOUND ? CAIRN_OK : status;
}

/* Whether a directory in the records of `host` is on a disk that this host has now. */
static bool has_nodes_here(const cairn_journal *journal, uint64_t host, const char *records, size_t bytes)
{
    for (size_t at = sizeof(uint64_t); at < bytes; at += strlen(records + at) + 1 + sizeof(uint64_t)) {
        if (records[at] == '/' &&
            cairn_disk_compare(journal->disk.run_journal, host, records + at) == CAIRN_DISK_SAME) {
            return true;
        }
    }
    return false;
}

/* All facts are copied. Each describes one node, so those about the other disks of that host match
 * nothing here, and do no harm. */
cairn_status jn_scratch_inherit_facts(const cairn_journal *journal, uint64_t host, cairn_error *error)
{
    char own[CAIRN_PATH_BYTES];
    char former[CAIRN_PATH_BYTES];
    char *data = NULL;
    size_t bytes = 0;

    if (access(path_of(own, journal, journal->disk.files.host), F_OK) == 0 ||
        access(path_of(former, journal, host), F_OK) != 0) {
        return CAIRN_OK;
    }
    cairn_status status = cairn_file_read(former, SIZE_MAX, &data, &bytes, error);

    if (status == CAIRN_OK && has_nodes_here(journal, host, data, bytes)) {
        status = cairn_replace_file(own, data, bytes, error);
    }
    free(data);
    return status;
}
