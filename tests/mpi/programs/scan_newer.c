/* Stands in for a later release. As its scan it stops with a snapshot whose state has format 11.
 * With the arguments "seal FILE" it gives a shard the next format number. */
#include "foundation/sealed/seal.h"

#include <cairn/cairn.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

static bool reseal(const char *path)
{
    char block[CAIRN_SEAL_BYTES];
    int fd = open(path, O_RDWR | O_CLOEXEC);
    char *line =
        fd >= 0 && pread(fd, block, sizeof block, 0) == sizeof block ? memchr(block, '\n', sizeof block) : NULL;

    if (line != NULL) {
        line[-1]++;
        cairn_seal_end(block);
    }
    return line != NULL && pwrite(fd, block, sizeof block, 0) == sizeof block && close(fd) == 0;
}

static cairn_status save(void *context, cairn_sink *sink)
{
    static const char state[] = "CSCB, and whatever that format has";

    (void)context;
    return cairn_sink_write(sink, state, sizeof state);
}

static cairn_status load(void *context, const void *data, size_t bytes, uint32_t old_process, uint32_t old_count)
{
    (void)context, (void)data, (void)bytes, (void)old_process, (void)old_count;
    return CAIRN_OK;
}

int main(int argc, char **argv)
{
    if (argc == 3 && strcmp(argv[1], "seal") == 0) {
        return reseal(argv[2]) ? 0 : 1;
    }
    cairn_process *process;
    cairn_restored restored;
    cairn_snapshot_stats stats = {0};
    cairn_status status = cairn_init(&process, &argc, &argv);

    if (status != CAIRN_OK) {
        return cairn_exit_code(status);
    }
    status = cairn_protect_callbacks(process, "scan", save, load, NULL, CAIRN_REDIVIDE, NULL);
    status = status == CAIRN_OK ? cairn_restore(process, &restored) : status;
    status = status == CAIRN_OK ? cairn_snapshot(process) : status;
    for (uint64_t step = 0; status == CAIRN_OK && stats.committed == 0; step++) {
        status = cairn_safepoint(process, step);
        cairn_snapshot_get_stats(process, &stats);
    }
    return cairn_leave(process, status == CAIRN_OK ? CAIRN_E_STOPPED : status, NULL);
}
