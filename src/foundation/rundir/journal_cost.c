#include "foundation/rundir/journal_cost.h"

#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "foundation/os/line_log.h"
#include "foundation/os/path.h"
#include "foundation/os/time.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define PREFIX "cost-"

enum { TIME_MS, STEP, RANK, MICROSECONDS, BYTES, FIELDS };

typedef struct row {
    uint64_t of[FIELDS];
} row;

typedef struct rows {
    row *items;
    size_t count, capacity;
} rows;

void cairn_journal_cost_add(const char *journal, uint32_t step, uint32_t rank, cairn_journal_cost cost)
{
    char path[CAIRN_PATH_BYTES];
    char line[128];
    const int bytes = snprintf(line, sizeof line, "%" PRIu64 " %" PRIu32 " %" PRIu32 " %" PRIu64 " %" PRIu64 "\n",
                               (uint64_t)cairn_wall_ms(), step, rank, (uint64_t)(cost.seconds * 1e6), cost.bytes);

    if (cairn_path_format(path, NULL, "%s/" PREFIX "%016" PRIx64, journal, cairn_place_host()) != CAIRN_OK) {
        return;
    }
    int fd = open(path, O_RDWR | O_CREAT | O_APPEND | O_CLOEXEC, 0600);

    if (fd >= 0) {
        (void)cairn_line_log_append(fd, "?", line, (size_t)bytes);
    }
    cairn_close(&fd);
}

static bool parse(const char *at, row *found)
{
    for (int i = 0; i < FIELDS; i++) {
        if (!cairn_take_u64(&at, &found->of[i]) || !cairn_take_text(&at, i + 1 < FIELDS ? " " : "\n")) {
            return false;
        }
    }
    return true;
}

static void add_file(rows *all, const char *path, double since)
{
    cairn_lines lines = {0};
    row found;

    if (cairn_file_read(path, SIZE_MAX, &lines.data, &lines.bytes, NULL) != CAIRN_OK) {
        return;
    }
    while (cairn_lines_next(&lines)) {
        const bool counts = parse(lines.data + lines.begin, &found) && (double)found.of[TIME_MS] >= since * 1e3;

        if (counts && CAIRN_RESERVE(all->items, all->capacity, all->count + 1)) {
            all->items[all->count++] = found;
        }
    }
    free(lines.data);
}

static int by_step_and_rank(const void *left, const void *right)
{
    const uint64_t *a = ((const row *)left)->of;
    const uint64_t *b = ((const row *)right)->of;
    const int field = a[STEP] != b[STEP] ? STEP : RANK;

    return (a[field] > b[field]) - (a[field] < b[field]);
}

cairn_journal_cost cairn_journal_cost_read(const char *journal, double since)
{
    char path[CAIRN_PATH_BYTES];
    cairn_journal_cost sum = {0};
    uint64_t of_rank = 0;
    uint64_t of_step = 0;
    rows all = {0};

    CAIRN_DIR_EACH(entry, journal) {
        if (cairn_starts_with(entry.name, PREFIX)) {
            add_file(&all, cairn_path_join(path, journal, entry.name), since);
        }
    }
    if (all.count > 0) {
        qsort(all.items, all.count, sizeof *all.items, by_step_and_rank);
    }
    for (size_t i = 0; i < all.count; i++) {
        const row *now = &all.items[i];

        sum.bytes += now->of[BYTES];
        of_rank += now->of[MICROSECONDS];
        of_step = of_rank > of_step ? of_rank : of_step;
        if (i + 1 == all.count || now[1].of[STEP] != now->of[STEP]) {
            sum.seconds += (double)of_step / 1e6;
            of_step = of_rank = 0;
        } else if (now[1].of[RANK] != now->of[RANK]) {
            of_rank = 0;
        }
    }
    free(all.items);
    return sum;
}
