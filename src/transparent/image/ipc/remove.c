/* Removes the objects of a tree that has gone. The keeper links this file.
 *
 * The record is a line "cairn-system-v 1 KEY", and a line "KIND ID own" or "KIND ID foreign" for
 * each object. It matters only until the host restarts, so it is not synced. */
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/os/notify.h"
#include "foundation/os/proc.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/inexact.h"
#include "transparent/image/ipc/parts.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define PREFIX "cairn-system-v 1 "

/* The keeper writes no record: its calls on files would wait for the journal. */
static bool is_owner;

static bool is_left(uint64_t word)
{
    return (word & (CAIRN_IPC_OWN | CAIRN_IPC_REMOVED)) == CAIRN_IPC_OWN;
}

/* The calls that an earlier tree has made on an object of someone else will be made again. */
static void record_foreign(cairn_ipc_kind kind, int id)
{
    cairn_ipc_status status;

    if (cairn_ipc_control(kind, id, IPC_STAT, &status) == 0 || errno == EACCES) {
        cairn_inexact_record(&(cairn_inexact){.dir = cairn_config_text(CONFIG_DIR)},
                             "the program has used %s (id %d) that its rank has not created, and that is not "
                             "rolled back; its results may be wrong",
                             cairn_ipc_name(kind), id);
    }
}

static void follow_record(const char *at, uint64_t key)
{
    uint64_t recorded = 0;
    uint32_t kind = 0;
    uint32_t id = 0;

    if (!cairn_take_text(&at, PREFIX) || !cairn_take_hex(&at, &recorded) || !cairn_take_text(&at, "\n") ||
        recorded != key) {
        return;
    }
    while (cairn_take_u32(&at, &kind) && kind < CAIRN_IPC_KINDS && cairn_take_text(&at, " ") &&
           cairn_take_u32(&at, &id)) {
        if (cairn_take_text(&at, " own\n")) {
            (void)cairn_ipc_control(kind, (int)id, IPC_RMID, NULL);
        } else if (cairn_take_text(&at, " foreign\n")) {
            record_foreign(kind, (int)id);
        }
    }
}

/* Each new IPC namespace counts its ids from 0, and may get the number of one that has ended. So
 * the start of a container's first process counts too. */
static uint64_t key_of_namespace(void)
{
    char path[CAIRN_PATH_BYTES];
    cairn_proc_stat first;
    struct stat about;
    const uint64_t number = stat(cairn_proc_path(path, getpid(), "ns/ipc"), &about) == 0 ? about.st_ino : 0;

    return (number << 32) ^ (cairn_proc_read_stat(1, 1, &first) == CAIRN_OK ? first.started : 0);
}

void cairn_ipc_begin(cairn_tree_control *control, const char *record, uint64_t key)
{
    char *text = NULL;

    if (record == NULL || strlen(record) >= sizeof control->ipc.record) {
        return;
    }
    (void)snprintf(control->ipc.record, sizeof control->ipc.record, "%s", record);
    control->ipc.record_key = key ^ key_of_namespace();
    is_owner = true;
    if (cairn_file_read(record, SIZE_MAX / 2, &text, NULL, NULL) == CAIRN_OK) {
        follow_record(text, control->ipc.record_key);
        (void)unlink(record);
    }
    free(text);
}

void cairn_ipc_record(cairn_ipc_table *table)
{
    cairn_pack text = {0};

    if (!is_owner || table->record[0] == '\0') {
        return;
    }
    cairn_pack_printf(&text, PREFIX "%016" PRIx64 "\n", table->record_key);
    const size_t empty = text.bytes;
    for (cairn_ipc_kind kind = 0; kind < CAIRN_IPC_KINDS; kind++) {
        for (uint32_t slot = 0; slot < table->limits[kind]; slot++) {
            const uint64_t word = table->entries[kind][slot].word;

            if ((word & (CAIRN_IPC_USED | CAIRN_IPC_REMOVED)) == CAIRN_IPC_USED) {
                cairn_pack_printf(&text, "%u %d %s\n", (unsigned)kind, (int)cairn_ipc_id_in(word),
                                  is_left(word) ? "own" : "foreign");
            }
        }
    }
    if (text.bytes > empty) {
        int fd = open(table->record, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);

        (void)(fd >= 0 && cairn_write_all(fd, text.data, text.bytes));
        cairn_close(&fd);
    } else if (table->has_record) {
        (void)unlink(table->record);
    }
    table->has_record = text.bytes > empty;
    free(text.data);
}

void cairn_ipc_remove(cairn_tree_control *control)
{
    cairn_ipc_table *table = &control->ipc;
    const int wait_status = control->wait_status;
    const bool has_exited = control->has_ended && WIFEXITED(wait_status) && !table->is_restoring;

    for (cairn_ipc_kind kind = 0; !has_exited && kind < CAIRN_IPC_KINDS; kind++) {
        for (uint32_t slot = 0; slot < table->limits[kind]; slot++) {
            cairn_ipc_entry *entry = &table->entries[kind][slot];

            if (is_left(entry->word)) {
                (void)cairn_ipc_control(kind, cairn_ipc_id_in(entry->word), IPC_RMID, NULL);
                entry->word |= CAIRN_IPC_REMOVED;
            }
        }
    }
    cairn_ipc_record(table);
}
