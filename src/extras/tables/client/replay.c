#include "extras/tables/client/replay.h"

#include "foundation/base/array.h"
#include "foundation/rundir/paths.h"

/* The host of a replica that is only read ignores all of its requests. */

static void ignore_send(void *context, uint32_t to, const void *data, size_t bytes)
{
    (void)context, (void)to, (void)data, (void)bytes;
}

static uint64_t ignore_log(void *context, const void *record, size_t bytes)
{
    (void)context, (void)record, (void)bytes;
    return 1;
}

static void ignore_result(void *context, uint64_t tag, const tb_answer *result)
{
    (void)context, (void)tag, (void)result;
}

static void ignore_loss(void *context, const tb_loss *loss)
{
    (void)context, (void)loss;
}

static void ignore_caught_up(void *context, uint32_t id)
{
    (void)context, (void)id;
}

cairn_status cairn_replay_open(redo **log, const char *dir, uint32_t rank, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char warning[500];
    const cairn_status status = cairn_rundir_numbered(path, dir, RUNDIR_REPLICA, rank, error);

    return status == CAIRN_OK ? redo_open(log, path, rank, true, warning, error) : status;
}

cairn_status cairn_replay_table(cairn_replay *replay, const redo_table *table, uint32_t rank)
{
    const tb_host host = {.context = replay->context,
                          .send = ignore_send,
                          .log = ignore_log,
                          .answer = ignore_result,
                          .lost = replay->lost != NULL ? replay->lost : ignore_loss,
                          .caught_up = ignore_caught_up};
    const tb_options options = {.self = rank, .generation = table->generation, .merge = table->merge};
    const tb_core *core = replay->core = tb_core_of(table->mode);
    cairn_unpack records = {.data = table->records.data, .bytes = table->records.bytes};
    cairn_status status = CAIRN_OK;
    tb_stats image = {0};

    if (core == NULL || (replay->replica = core->open(&options, &host)) == NULL) {
        return core == NULL ? CAIRN_E_VERSION : CAIRN_E_NOMEM;
    }
    if (table->image != NULL) {
        status = core->load(replay->replica, table->image, table->image_bytes);
        core->stats(replay->replica, &image);
    }
    replay->image_keys = image.keys;
    for (size_t i = 0; i < table->record_count && status == CAIRN_OK; i++) {
        size_t bytes;
        const uint8_t *record = cairn_unpack_text(&records, &bytes);

        status = core->redo(replay->replica, record, bytes);
    }
    if (status != CAIRN_OK) {
        core->close(replay->replica);
    }
    return status;
}

static cairn_status summarize(const redo *log, const redo_table *table, uint32_t rank, cairn_replica_summary *summary)
{
    cairn_replay replay = {0};
    tb_stats stats;
    const cairn_status status = cairn_replay_table(&replay, table, rank);

    if (status == CAIRN_OK) {
        replay.core->stats(replay.replica, &stats);
        *summary = (cairn_replica_summary){.rank = rank,
                                           .has_image = table->image != NULL,
                                           .image_slot = table->image != NULL ? redo_image_slot(log) : 0,
                                           .image_bytes = table->image_bytes,
                                           .image_keys = replay.image_keys,
                                           .records = table->record_count,
                                           .record_bytes = table->records.bytes,
                                           .keys = stats.keys,
                                           .digest = replay.core->digest(replay.replica)};
        replay.core->close(replay.replica);
    }
    return status;
}

cairn_status cairn_replay_summaries(const char *dir, const char *table, cairn_replica_summary **list, size_t *count,
                                    cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    uint64_t *ranks = NULL; /* highest first */
    size_t left = 0, capacity = 0;
    cairn_status status = cairn_rundir_path(path, dir, RUNDIR_TABLES, error);

    *list = NULL;
    *count = 0;
    status = status == CAIRN_OK ? cairn_rundir_list(path, RUNDIR_REPLICA, &ranks, &left, error) : status;
    while (status == CAIRN_OK && left > 0) {
        const uint32_t rank = (uint32_t)ranks[--left];
        size_t table_count;
        redo *log;

        status = cairn_replay_open(&log, dir, rank, error);
        if (status != CAIRN_OK) {
            break;
        }
        const redo_table *tables = redo_tables(log, &table_count);

        for (size_t i = 0; i < table_count && status == CAIRN_OK; i++) {
            if (!tables[i].dropped && strcmp(tables[i].name, table) == 0) {
                status = CAIRN_RESERVE(*list, capacity, *count + 1) ? summarize(log, &tables[i], rank, *list + *count)
                                                                    : CAIRN_E_NOMEM;
                *count += status == CAIRN_OK;
            }
        }
        if (status != CAIRN_OK) {
            (void)cairn_fail(error, status, "%s: table %s of rank %u: %s", path, table, rank,
                             cairn_status_text(status));
        }
        redo_close(log);
    }
    free(ranks);
    return status;
}
