/* Moves temporary files along with the ranks of a step that are on another logical host than in its
 * last launch, as after the loss of a host. The files that these ranks have written move with them.
 * Nothing shows which others they only read, so they get copies of all, except those that the
 * step's other ranks have written. A host that lacks a file which its ranks used to see has it in
 * doubt (doubts.h).
 *
 * Suppose that a rank has moved from logical host 3 to 2. The move has two halves:
 *
 *   1. jn_scratch_take_over restores the files of log 3 on host 2, and lists them in log 2.
 *   2. When all hosts have done that, jn_scratch_hand_over lists the rank's files in log 3 as
 *      removed.
 *
 * So a kill leaves each file in at least one log, and both halves can be repeated. undo/scratch.c
 * calls them, after the two checks that can refuse a move before any file has moved. */
#include "transparent/journal/doubts.h"
#include "transparent/journal/finding.h"
#include "transparent/journal/state.h"

#include <inttypes.h>

/* Whether the item is that of a node which exists and is not another job's. It may be NULL. */
static bool is_of_run(const jn_scratch_item *item)
{
    return item != NULL && item->mode != 0 && (item->flags & JN_ITEM_FOREIGN) == 0;
}

/* Returns the present logical host of the rank of this step that has written the file last, or
 * 0. */
static uint64_t host_of_writer(const cairn_journal *journal, const jn_scratch_item *item)
{
    const jn_scratch *scratch = &journal->temporary.scratch;
    const bool is_of_step = item->part == scratch->part && item->rank < journal->options.ranks;

    if (!is_of_step || !is_of_run(item) || S_ISDIR(item->mode)) {
        return 0;
    }
    return scratch->logical_hosts[item->rank];
}

static bool is_same(const jn_scratch_item *a, const jn_scratch_item *b)
{
    const bool has_same_contents = a->size == b->size && a->digest == b->digest;

    return (a->mode & S_IFMT) == (b->mode & S_IFMT) && has_same_contents &&
           (!S_ISLNK(a->mode) || strcmp(jn_item_target(a), jn_item_target(b)) == 0);
}

/* Chooses the items of another log that this host gets and does not have yet. It refuses if this
 * host has a different file under one of their names. */
static cairn_status choose(cairn_journal *journal, const jn_scratch_items *theirs, jn_scratch_items *chosen, bool force,
                           cairn_error *error)
{
    char host[CAIRN_HOST_NAME_BYTES];
    cairn_status status = CAIRN_OK;

    for (const jn_scratch_item *item = theirs->items; status == CAIRN_OK && item < theirs->items + theirs->count;
         item++) {
        const jn_scratch_item *own = jn_items_find(&journal->temporary.scratch.current, item->path, strlen(item->path));
        const uint64_t writer = host_of_writer(journal, item);
        const bool goes_elsewhere = writer != 0 && writer != journal->temporary.scratch.logical_host;

        if (!is_of_run(item) || goes_elsewhere) {
            continue;
        }
        if (!is_of_run(own)) {
            status =
                jn_items_put(chosen, item, item->path, jn_item_target(item)) ? CAIRN_OK : jn_scratch_no_memory(error);
        } else if (!is_same(own, item)) {
            status = jn_scratch_object(journal, force, error,
                                       "ranks that had different files %.200s on their hosts' own disks are on %.40s "
                                       "together now. Resume with as many hosts as before",
                                       item->path, cairn_host_name(host));
        }
    }
    return status;
}

/* Close the log after a failure too. */
static cairn_status open_and_read(jn_scratch_log *log, cairn_journal *journal, uint64_t logical_host,
                                  jn_scratch_items *set, cairn_error *error)
{
    const cairn_status status = jn_log_open(log, journal, logical_host, error);

    if (status != CAIRN_OK) {
        return status;
    }
    return jn_log_read(log, false, set, error);
}

/* Opens the log of `from`, and chooses what this host gets of it. Close the log in any case. */
static cairn_status find_arrivals(jn_scratch_log *log, cairn_journal *journal, uint64_t from, jn_scratch_items *chosen,
                                  bool force, cairn_error *error)
{
    jn_scratch_items theirs = {0};

    (void)jn_scratch_find(journal, "/"); /* this loads `current`, before another log is locked */
    cairn_status status = open_and_read(log, journal, from, &theirs, error);

    if (status == CAIRN_OK) {
        status = choose(journal, &theirs, chosen, force, error);
    }
    jn_items_free(&theirs);
    return status;
}

/* Refuses what jn_scratch_take_over would refuse after `plan`, and changes no file. The files are
 * added to `current`, this host's set in memory, so that the next check sees conflicts with
 * them. */
cairn_status jn_scratch_check_arrival(cairn_journal *journal, uint64_t from, const jn_plan *plan, cairn_error *error)
{
    jn_scratch_items chosen = {0};
    jn_scratch_log log;
    const jn_restoration r = {
        .journal = journal, .set = &chosen, .store = log.directory, .was_here = true, .error = error};
    cairn_status status = find_arrivals(&log, journal, from, &chosen, false, error);

    if (status == CAIRN_OK) {
        status = jn_check_restoration(r, plan);
    }
    for (const jn_scratch_item *item = chosen.items; status == CAIRN_OK && item < chosen.items + chosen.count; item++) {
        if (!jn_items_put(&journal->temporary.scratch.current, item, item->path, jn_item_target(item))) {
            status = jn_scratch_no_memory(error);
        }
    }
    jn_log_close(&log);
    jn_items_free(&chosen);
    return status;
}

/* Of `items`, the files whose writers in this step are now elsewhere than on that logical host. */
static void doubt_absent(const cairn_journal *journal, const jn_scratch_items *items, uint64_t logical_host)
{
    cairn_pack paths = {0};

    for (const jn_scratch_item *item = items->items; item < items->items + items->count; item++) {
        const uint64_t writer = host_of_writer(journal, item);

        if (writer != 0 && writer != logical_host) {
            cairn_pack_bytes(&paths, item->path, strlen(item->path) + 1);
        }
    }
    jn_doubt_paths(journal, &logical_host, 1, &paths);
    free(paths.data);
}

cairn_status jn_scratch_take_over(cairn_journal *journal, uint64_t from, bool force, cairn_error *error)
{
    jn_scratch *scratch = &journal->temporary.scratch;
    jn_scratch_items theirs = {0};
    jn_scratch_items chosen = {0};
    jn_scratch_log log;

    jn_scratch_forget(scratch);
    cairn_status status = find_arrivals(&log, journal, from, &chosen, force, error);

    if (status == CAIRN_OK) {
        status = jn_scratch_supply(&log, &chosen, force, error);
    }
    if (status == CAIRN_OK && !force && (status = jn_log_read(&log, false, &theirs, error)) == CAIRN_OK) {
        doubt_absent(journal, &theirs, scratch->logical_host);
        doubt_absent(journal, &theirs, from);
    }
    jn_items_free(&theirs);
    jn_log_close(&log);
    if (status == CAIRN_OK && chosen.count > 0) {
        status = jn_log_open(&log, journal, scratch->logical_host, error);
        if (status == CAIRN_OK) {
            status = jn_scratch_record(&log, &chosen, error);
        }
        jn_log_close(&log);
    }
    jn_items_free(&chosen);
    return status;
}

/* Puts a removal into `gone` for each file in the log of `from` whose writer has left that host. */
static cairn_status find_departures(jn_scratch_log *log, cairn_journal *journal, uint64_t from, jn_scratch_items *gone,
                                    cairn_error *error)
{
    const jn_scratch_item removed = {.part = journal->temporary.scratch.part};
    jn_scratch_items all = {0};
    cairn_status status = open_and_read(log, journal, from, &all, error);

    for (const jn_scratch_item *item = all.items; status == CAIRN_OK && item < all.items + all.count; item++) {
        const uint64_t writer = host_of_writer(journal, item);

        if (writer != 0 && writer != from && !jn_items_put(gone, &removed, item->path, "")) {
            status = jn_scratch_no_memory(error);
        }
    }
    jn_items_free(&all);
    return status;
}

/* Refuses to take files away from the script's host if the step has no rank left there. */
cairn_status jn_scratch_check_departure(cairn_journal *journal, uint64_t from, cairn_error *error)
{
    jn_scratch_items gone = {0};
    jn_scratch_log log;

    if (from != JN_SCRIPT_HOST || from == journal->temporary.scratch.logical_host) {
        return CAIRN_OK;
    }
    cairn_status status = find_departures(&log, journal, from, &gone, error);

    if (status == CAIRN_OK && gone.count > 0) {
        status = cairn_fail(error, CAIRN_E_BUSY,
                            "the step has written %.200s on the own disk of the script's host, and has no rank there "
                            "now. Place its ranks as before",
                            gone.items[0].path);
    }
    jn_log_close(&log);
    jn_items_free(&gone);
    return status;
}

cairn_status jn_scratch_hand_over(cairn_journal *journal, uint64_t from, cairn_error *error)
{
    const jn_scratch *scratch = &journal->temporary.scratch;
    jn_scratch_items gone = {0};
    jn_scratch_log log;
    cairn_status status = find_departures(&log, journal, from, &gone, error);

    /* The script is running already, and reads no new doubts. */
    if (status == CAIRN_OK && from == JN_SCRIPT_HOST && gone.count > 0 && !journal->is_forced) {
        const cairn_inexact finding = jn_finding_of(&journal->options, gone.items[0].path);

        cairn_inexact_record(&finding, "%s has left the script's host with the rank of step %" PRIu64 " that wrote it",
                             gone.items[0].path, scratch->part);
    }
    /* The files are on this host's disks, and supplying their removals takes them away. */
    if (status == CAIRN_OK && from == scratch->logical_host) {
        status = jn_scratch_supply(&log, &gone, false, error);
    }
    if (status == CAIRN_OK) {
        /* No rollback drops a list of attempt 0. */
        status = jn_log_append(&log, scratch->part, 0, &gone, error);
    }
    jn_log_close(&log);
    jn_items_free(&gone);
    return status;
}
