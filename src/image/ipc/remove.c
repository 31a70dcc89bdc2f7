/* Removes the objects of a tree that has gone. The keeper links this file.
 *
 * The record is a line "cairn-system-v 1 KEY", and a line "KIND ID" for each object. It matters
 * only until the host restarts, so it is not synced. */
#include "base/parse.h"
#include "base/text.h"
#include "image/ipc/parts.h"
#include "os/file.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#define PREFIX "cairn-system-v 1 "

static bool is_left(uint64_t word)
{
    return (word & (CAIRN_IPC_OWN | CAIRN_IPC_REMOVED)) == CAIRN_IPC_OWN;
}

void cairn_ipc_begin(cairn_control *control, const char *record, uint64_t key)
{
    char *text = NULL;
    uint64_t recorded = 0;
    uint32_t kind = 0;
    uint32_t id = 0;

    if (record == NULL || strlen(record) >= sizeof control->ipc.record) {
        return;
    }
    (void)snprintf(control->ipc.record, sizeof control->ipc.record, "%s", record);
    control->ipc.record_key = key;
    if (cairn_file_read(record, SIZE_MAX / 2, &text, NULL, NULL) != CAIRN_OK) {
        return;
    }
    const char *at = text;
    if (cairn_take_text(&at, PREFIX) && cairn_take_hex(&at, &recorded) && cairn_take_text(&at, "\n") &&
        recorded == key) {
        while (cairn_take_u32(&at, &kind) && kind < CAIRN_IPC_KINDS && cairn_take_text(&at, " ") &&
               cairn_take_u32(&at, &id) && cairn_take_text(&at, "\n")) {
            (void)cairn_ipc_control(kind, (int)id, IPC_RMID, NULL);
        }
    }
    free(text);
    (void)unlink(record);
}

void cairn_ipc_record(cairn_ipc_table *table)
{
    cairn_pack text = {0};
    bool has_used = false;

    if (table->record[0] == '\0') {
        return;
    }
    cairn_pack_printf(&text, PREFIX "%016" PRIx64 "\n", table->record_key);
    const size_t empty = text.bytes;
    for (cairn_ipc_kind kind = 0; kind < CAIRN_IPC_KINDS; kind++) {
        for (uint32_t slot = 0; slot < table->limits[kind]; slot++) {
            const uint64_t word = table->entries[kind][slot].word;

            has_used = true;
            if (is_left(word)) {
                cairn_pack_printf(&text, "%u %d\n", (unsigned)kind, (int)cairn_ipc_id_in(word));
            }
        }
    }
    if (text.bytes > empty) {
        int fd = open(table->record, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);

        (void)(fd >= 0 && cairn_write_all(fd, text.data, text.bytes));
        cairn_close(&fd);
    } else if (has_used) {
        (void)unlink(table->record);
    }
    free(text.data);
}

void cairn_ipc_remove(cairn_control *control)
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
