/* Ranks of a step that have another place than in its last launch, as after the loss of a host. The
 * files that they have written move with them. Nothing shows which others they only read, so they
 * get copies of all, except those of the step's other ranks. Both halves can be repeated. */
#include "transparent/journal/state.h"

#include <stdio.h>

/* The present place of the rank of this step that has written the file last, or 0. */
static uint64_t place_of_writer(const cairn_journal *journal, const jn_scratch_item *item)
{
    const jn_scratch *scratch = &journal->temporary.scratch;

    return item->part == scratch->part && item->mode != 0 && !S_ISDIR(item->mode) &&
                   (item->flags & JN_ITEM_FOREIGN) == 0 && item->rank < journal->options.ranks
               ? scratch->logical_hosts[item->rank]
               : 0;
}

static bool is_same(const jn_scratch_item *a, const jn_scratch_item *b)
{
    return (a->mode & S_IFMT) == (b->mode & S_IFMT) && a->size == b->size && a->digest == b->digest &&
           strcmp(jn_item_target(a), jn_item_target(b)) == 0;
}

static cairn_status choose(cairn_journal *journal, const jn_scratch_items *theirs, jn_scratch_items *chosen, bool force,
                           cairn_error *error)
{
    char host[CAIRN_HOST_NAME_BYTES];
    cairn_status status = CAIRN_OK;

    for (const jn_scratch_item *item = theirs->items; status == CAIRN_OK && item < theirs->items + theirs->count;
         item++) {
        const jn_scratch_item *own = jn_items_find(&journal->temporary.scratch.current, item->path, strlen(item->path));
        const uint64_t logical_host = place_of_writer(journal, item);

        if (item->mode == 0 || (item->flags & JN_ITEM_FOREIGN) != 0 ||
            (logical_host != 0 && logical_host != journal->temporary.scratch.logical_host)) {
            continue;
        }
        if (own == NULL || own->mode == 0 || (own->flags & JN_ITEM_FOREIGN) != 0) {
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

static cairn_status find_arrivals(jn_scratch_log *log, cairn_journal *journal, uint64_t from, jn_scratch_items *chosen,
                                  bool force, cairn_error *error)
{
    jn_scratch_items theirs = {0};

    (void)jn_scratch_find(journal, "/"); /* loads the view, before another log is locked */
    cairn_status status = open_and_read(log, journal, from, &theirs, error);

    if (status == CAIRN_OK) {
        status = choose(journal, &theirs, chosen, force, error);
    }
    jn_items_free(&theirs);
    return status;
}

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

cairn_status jn_scratch_take_over(cairn_journal *journal, uint64_t from, bool force, cairn_error *error)
{
    jn_scratch *scratch = &journal->temporary.scratch;
    char host[CAIRN_HOST_NAME_BYTES];
    char text[600];
    jn_scratch_items chosen = {0};
    jn_scratch_log log;

    jn_scratch_forget(scratch);
    cairn_status status = find_arrivals(&log, journal, from, &chosen, force, error);

    if (status == CAIRN_OK) {
        status = jn_scratch_supply(&log, &chosen, force, error);
    }
    jn_log_close(&log);
    if (status == CAIRN_OK && chosen.count > 0) {
        (void)snprintf(text, sizeof text,
                       "ranks of this step have moved to %s, with temporary files such as %.300s; the script and "
                       "later steps find what these ranks write only on that host",
                       cairn_host_name(host), chosen.items[chosen.count - 1].path);
        journal->options.warn(journal->options.context, text);
        status = jn_log_open(&log, journal, scratch->logical_host, error);
        if (status == CAIRN_OK) {
            status = jn_scratch_record(&log, &chosen, error);
        }
        jn_log_close(&log);
    }
    jn_items_free(&chosen);
    return status;
}

static cairn_status find_departures(jn_scratch_log *log, cairn_journal *journal, uint64_t from, jn_scratch_items *gone,
                                    cairn_error *error)
{
    const jn_scratch_item removed = {.part = journal->temporary.scratch.part};
    jn_scratch_items all = {0};
    cairn_status status = open_and_read(log, journal, from, &all, error);

    for (const jn_scratch_item *item = all.items; status == CAIRN_OK && item < all.items + all.count; item++) {
        const uint64_t logical_host = place_of_writer(journal, item);

        if (logical_host != 0 && logical_host != from && !jn_items_put(gone, &removed, item->path, "")) {
            status = jn_scratch_no_memory(error);
        }
    }
    jn_items_free(&all);
    return status;
}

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

    if (status == CAIRN_OK && from == scratch->logical_host) {
        status = jn_scratch_supply(&log, &gone, false, error);
    }
    if (status == CAIRN_OK) {
        status = jn_log_append(&log, scratch->part, 0, &gone, error);
    }
    jn_log_close(&log);
    jn_items_free(&gone);
    return status;
}
