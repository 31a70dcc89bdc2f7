/* The System V objects of this host, as /proc/sysvipc lists them. */
#include "foundation/base/parse.h"
#include "foundation/os/file.h"
#include "transparent/image/ipc/parts.h"

#define COLUMNS 16

char *cairn_ipc_list(cairn_ipc_kind kind)
{
    static const char *const paths[CAIRN_IPC_KINDS] = {"/proc/sysvipc/shm", "/proc/sysvipc/msg", "/proc/sysvipc/sem"};
    char *text = NULL;

    (void)cairn_file_read(paths[kind], SIZE_MAX / 2, &text, NULL, NULL);
    return text;
}

/* The mode is octal, and was read as a decimal number. */
static uint32_t mode_of(int64_t digits)
{
    uint32_t mode = 0;

    for (unsigned shift = 0; digits > 0 && shift < 30; digits /= 10, shift += 3) {
        mode |= (uint32_t)(digits % 10) << shift;
    }
    return mode;
}

bool cairn_ipc_next_row(const char **at, cairn_ipc_kind kind, cairn_ipc_row *row)
{
    const char *line = strchr(*at, '\n');
    int64_t column[COLUMNS] = {0};

    if (line == NULL || *++line == '\0') {
        return false;
    }
    *at = line;
    for (size_t i = 0; i < COLUMNS; i++) {
        line += strspn(line, " ");
        (void)cairn_take_i64(&line, &column[i]);
    }
    *row = (cairn_ipc_row){
        .key = (int32_t)column[0], .id = (int32_t)column[1], .mode = mode_of(column[2]), .size = (uint64_t)column[3]};
    if (kind == CAIRN_IPC_SET) {
        row->times[0] = column[8];
        row->times[2] = column[9];
        return true;
    }
    const int64_t *pids = &column[kind == CAIRN_IPC_QUEUE ? 5 : 4];
    row->count = (uint64_t)column[kind == CAIRN_IPC_QUEUE ? 4 : 6];
    row->pids[0] = (int32_t)pids[0];
    row->pids[1] = (int32_t)pids[1];
    memcpy(row->times, &column[11], sizeof row->times);
    row->resident = (uint64_t)column[14];
    row->swapped = (uint64_t)column[15];
    return true;
}
