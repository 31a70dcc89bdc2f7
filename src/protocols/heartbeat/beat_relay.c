#include "protocols/heartbeat/beat_relay.h"

#include <stddef.h>

#define TIMEOUT_TICKS_MAX 50U
#define HANG_SHARE        0.25

uint32_t beat_timeout_ticks(double hang_timeout)
{
    const double ticks = HANG_SHARE * hang_timeout * 1000 / BEAT_TICK_MS;

    if (hang_timeout <= 0 || ticks >= TIMEOUT_TICKS_MAX) {
        return TIMEOUT_TICKS_MAX;
    }
    return ticks > BEAT_PUBLISHINGS ? (uint32_t)ticks : BEAT_PUBLISHINGS;
}

/* ---------------------------------------------------------------- sources */

/* A silent rank stands for itself alone: the ranks below it have moved on, or are silent too. */
void beat_source_add(beat_summary *into, const beat_source *source, uint32_t timeout_ticks, uint64_t now_ms)
{
    const beat_report *const report = &source->report;
    const bool is_silent = source->missed_ticks > timeout_ticks;
    beat_summary known = is_silent ? report->own : report->all;

    if (is_silent) {
        known.silent = 1;
        known.hidden = report->all.hidden + report->all.ranks - 1;
        known.slowest[0].is_silent = 1;
        known.first_silent = known.slowest[0];
        known.transfer = (beat_transfer){0};
    }
    known.idle_ms = report->all.idle_ms + (now_ms - source->heard_ms);
    beat_summary_merge(into, &known);
}

beat_summary beat_sum_published(const beat_source *root, const beat_source *detached, uint32_t detached_count,
                                uint32_t timeout_ticks, uint64_t now_ms)
{
    beat_summary sum = {0};

    /* If no rank has detached from a silent root, its last report is still the best knowledge. */
    beat_source_add(&sum, root, detached_count > 0 ? timeout_ticks : UINT32_MAX, now_ms);
    for (uint32_t i = 0; i < detached_count; i++) {
        beat_source_add(&sum, &detached[i], timeout_ticks, now_ms);
    }
    return sum;
}

/* ---------------------------------------------------------------- the tree */

static beat_source *find_child(const beat_relay *relay, uint32_t process)
{
    for (uint32_t i = 0; i < relay->child_count; i++) {
        if (relay->children[i].process == process) {
            return &relay->children[i];
        }
    }
    return NULL;
}

uint32_t beat_relay_children(const spanning_tree *tree, uint32_t self)
{
    uint32_t count = 0;

    for (uint32_t child = self; (child = spanning_next_child(tree, self, child)) != SPANNING_NONE;) {
        count++;
    }
    return count;
}

void beat_relay_place(beat_relay *relay, const spanning_tree *tree, beat_source *children)
{
    const uint32_t parent = spanning_parent(tree, relay->self);
    uint32_t count = 0;

    for (uint32_t child = relay->self; (child = spanning_next_child(tree, relay->self, child)) != SPANNING_NONE;) {
        const beat_source *const known = find_child(relay, child);

        children[count++] = known != NULL ? *known : (beat_source){.process = child};
    }
    relay->children = children;
    relay->child_count = count;
    relay->unanswered = parent == relay->parent ? relay->unanswered : 0;
    relay->parent = parent;
}

/* ---------------------------------------------------------------- events */

bool beat_relay_is_detached(const beat_relay *relay)
{
    return relay->unanswered > relay->timeout_ticks;
}

/* The turns of all rounds go through the ranks in order, again and again. */
static bool take_turn(beat_relay *relay)
{
    const uint64_t next = relay->served * BEAT_TURNS % relay->count;
    const uint64_t turns = relay->round > relay->served ? (relay->round - relay->served) * BEAT_TURNS : 0;

    relay->served = relay->round;
    return ((uint64_t)relay->self + relay->count - next) % relay->count < turns;
}

beat_actions beat_relay_tick(beat_relay *relay)
{
    beat_actions actions = {.publish = relay->parent == SPANNING_NONE};

    for (uint32_t i = 0; i < relay->child_count; i++) {
        relay->children[i].missed_ticks += relay->children[i].missed_ticks <= TIMEOUT_TICKS_MAX;
    }
    if (relay->parent != SPANNING_NONE) {
        const uint32_t waited = relay->unanswered++;

        /* A report is lost if the parent is being replaced, so it is repeated. */
        actions.send = (waited & (waited - 1)) == 0 || waited % BEAT_RETRY_TICKS == 0;
        actions.publish = beat_relay_is_detached(relay) &&
                          (waited - relay->timeout_ticks) % (relay->timeout_ticks / BEAT_PUBLISHINGS) == 0;
    }
    relay->round += actions.publish;
    actions.renew = take_turn(relay);
    return actions;
}

beat_report beat_relay_report(const beat_relay *relay, const beat_summary *own, uint64_t now_ms)
{
    beat_report report = {.own = *own, .all = *own};

    for (uint32_t i = 0; i < relay->child_count; i++) {
        beat_source_add(&report.all, &relay->children[i], relay->timeout_ticks, now_ms);
    }
    return report;
}

bool beat_relay_take_report(beat_relay *relay, uint32_t from, const beat_report *report, uint64_t now_ms)
{
    beat_source *const child = find_child(relay, from);

    if (child != NULL) {
        *child = (beat_source){.process = from, .heard_ms = now_ms, .report = *report};
    }
    return child != NULL;
}

bool beat_relay_take_reply(beat_relay *relay, uint32_t from, uint64_t round)
{
    if (from != relay->parent) {
        return false;
    }
    relay->unanswered = 0;
    relay->round = round;
    return true;
}
