/* cairn lab partition: what is left after the healing, and the table of it all. */
#include "cli/lab/lab.h"

#include "base/parse.h"
#include "cli/common.h"
#include "rundir/config.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { LAST_WORD = 3, SETTLE_SECONDS = 60, NAME = 160, AGE_UNKNOWN = 1000000000 };

/* --- after the healing ---------------------------------------------------------------------------- */

/* "PROCESS\tROLE\tKEYS\tDIGEST\t...", a line for each copy: all are there, and alike. */
static bool are_equal(const lab_plan *plan, const char *name, const char *timeout)
{
    char *output = NULL, *rest = NULL;
    const char *digest = "";
    unsigned copies = 0;
    bool equal = lab_kv(plan, LAB_ALL, &output, CAIRN_ARGV("--timeout", timeout, "table", "status", name)) == 0;

    for (char *line = equal ? strtok_r(output, "\n", &rest) : NULL; line != NULL; line = strtok_r(NULL, "\n", &rest)) {
        const char *at = line;
        uint32_t rank;

        if (cairn_take_u32(&at, &rank) && cairn_take_text(&at, "\t")) {
            for (int skipped = 0; skipped < 2; skipped++) {
                at += strcspn(at, "\t");
                at += *at == '\t';
            }
            digest = copies++ == 0 ? at : digest;
            equal = equal && *at != '-' && strncmp(at, digest, strcspn(at, "\t") + 1) == 0;
        }
    }
    free(output);
    return equal && copies == plan->processes;
}

/* Which copy is behind, or does not answer, cannot be asked later: the tables are dropped. */
static void show_copies(const lab_plan *plan, const char *name)
{
    char *output = NULL;

    (void)lab_kv(plan, LAB_ALL, &output, CAIRN_ARGV("--timeout", "10", "table", "status", name));
    fprintf(stderr, "cairn: lab: the replicas of %s still differ after %d s:\n%s", name, SETTLE_SECONDS,
            output == NULL || output[0] == '\0' ? "the job does not respond\n" : output);
    free(output);
}

static bool has_line(const char *text, const char *key)
{
    size_t bytes = strlen(key);

    for (const char *at = text; (at = strstr(at, key)) != NULL; at += bytes) {
        if ((at == text || at[-1] == '\n' || at[-1] == '\t') && (at[bytes] == '\t' || at[bytes] == '\n')) {
            return true;
        }
    }
    return false;
}

/* Those of --keys. */
static void count_many(const lab_plan *plan, lab_result *result, const char *there)
{
    uint32_t written = 0, found = 0;

    for (unsigned side = 0; side < plan->sides; side++) {
        written += atomic_load(&result->keys[side]);
    }
    for (const char *at = there; at != NULL && (at = strstr(at, "many-")) != NULL; at++) {
        found++;
    }
    result->written[LAB_MERGED] += written;
    result->missing[LAB_MERGED] += written > found ? written - found : 0;
}

static void count_lost(const lab_plan *plan, lab_result *result, unsigned table)
{
    char *there = NULL, *lost = NULL;

    if (table == LAB_STORE) {
        (void)lab_kv(plan, LAB_ALL, &there, CAIRN_ARGV("list", "lab/"));
    } else {
        (void)lab_kv(plan, LAB_ALL, &there, CAIRN_ARGV("--table", lab_names[table], "list", "--level", "weak"));
        (void)lab_kv(plan, LAB_ALL, &lost, CAIRN_ARGV("lost", lab_names[table]));
    }
    for (unsigned side = 0; side < plan->sides; side++) {
        for (uint32_t i = table == LAB_MERGED ? 1 : 0; i < LAB_WRITES; i++) {
            char key[40];

            if (result->cells[table][side][LAB_WRITE].acknowledged[i]) {
                (void)snprintf(key, sizeof key, "%s%u-%" PRIu32, table == LAB_STORE ? "lab/" : "", side, i);
                result->written[table]++;
                if (there == NULL || !has_line(there, key)) {
                    result->missing[table]++;
                    result->reported[table] += lost != NULL && has_line(lost, key) ? 1 : 0;
                }
            }
        }
    }
    if (table == LAB_MERGED) {
        count_many(plan, result, there);
    }
    free(there);
    free(lost);
}

static uint32_t count_siblings(const lab_plan *plan)
{
    char *output = NULL;
    uint32_t count = 0;

    (void)lab_kv(plan, LAB_ALL, &output,
                 CAIRN_ARGV("--table", lab_names[LAB_MERGED], "get", "both", "--level", "weak"));
    for (const char *at = output; at != NULL && *at != '\0'; at++) {
        count += strncmp(at, "-0\n", 3) == 0 ? 1 : 0; /* SIDE-0 */
    }
    free(output);
    return count;
}

/* after: seconds from the healing until the copies of each table were equal; below 0: never. */
static void await_equal(const lab_plan *plan, double healed, double after[LAB_STORE])
{
    unsigned open = LAB_STORE;

    for (unsigned i = 0; i < LAB_STORE; i++) {
        after[i] = plan->absent[i] ? 0.0 : -1.0;
        open -= plan->absent[i] ? 1 : 0;
    }
    for (const double begin = cairn_monotonic(); open > 0 && cairn_monotonic() < begin + SETTLE_SECONDS;) {
        /* On a very busy machine five copies do not answer in 2 s. */
        const char *timeout = cairn_monotonic() < begin + SETTLE_SECONDS / 4.0 ? "2" : "10";

        for (unsigned i = LAB_STORE; i-- > 0;) {
            if (after[i] < 0.0 && are_equal(plan, lab_names[i], timeout)) {
                after[i] = cairn_monotonic() - healed;
                open--;
            }
        }
        cairn_sleep(0.02);
    }
}

void lab_time_healing(const lab_plan *plan, lab_result *result)
{
    await_equal(plan, cairn_monotonic(), result->equal_after);
}

void lab_count_losses(const lab_plan *plan, lab_result *result)
{
    double again[LAB_STORE];

    await_equal(plan, result->cut_at + result->seconds, again); /* the clients' last writes may have come since */
    for (unsigned i = 0; i < LAB_STORE; i++) {
        result->equal_after[i] = again[i] < 0.0 || result->equal_after[i] < 0.0 ? again[i] : result->equal_after[i];
    }
    for (unsigned i = 0; i < LAB_TABLES; i++) {
        if (i < LAB_STORE && result->equal_after[i] < 0.0) {
            show_copies(plan, lab_names[i]);
        }
        if (!plan->absent[i]) {
            count_lost(plan, result, i);
        }
    }
    result->siblings = count_siblings(plan);
}

/* Only the lazy primary copy may lose what it had answered, and it says so. */
bool lab_guarantees_held(const lab_result *result)
{
    bool kept = true;

    for (unsigned i = 0; i < LAB_TABLES; i++) {
        bool may_lose = i == 1;

        kept = kept && (i == LAB_STORE || result->equal_after[i] >= 0.0) &&
               result->missing[i] == (may_lose ? result->reported[i] : 0);
    }
    return kept;
}

/* In a job of the drill with up to five processes, more than half of them have a majority of the
 * votes. Of other jobs only the store can tell. */
static bool has_majority(const lab_plan *plan, const lab_result *result, unsigned side)
{
    unsigned count = 0;

    for (unsigned i = 0; i < plan->processes; i++) {
        count += plan->side_of[i] == side ? 1 : 0;
    }
    return result->cells[LAB_STORE][side][LAB_WRITE].done > 0 ||
           (plan->cut == NULL && plan->processes <= 5 && !cairn_config_is_set(CONFIG_ACCEPTORS) &&
            2 * count > plan->processes);
}

unsigned lab_stalled(const lab_plan *plan, const lab_result *result)
{
    for (unsigned side = 0; side < plan->sides; side++) {
        for (unsigned i = 0; i < LAB_TABLES && has_majority(plan, result, side); i++) {
            if (!plan->absent[i] && result->cells[i][side][LAB_WRITE].done == 0) {
                return i;
            }
        }
    }
    return LAB_TABLES;
}

/* --- the table ------------------------------------------------------------------------------------ */

/* seconds: of the cut. A request that is under way when it ends has no answer in it, so the last one that
 * counts may be as old as a request can be. */
static void format_cell(const lab_cell *cell, double seconds, char text[32])
{
    bool to_the_end = cell->last_done > seconds - LAST_WORD;
    bool was_refused = cell->refused > 0;

    if (cell->done == 0) {
        (void)snprintf(text, 32, was_refused ? "no" : "-");
    } else if (!was_refused && to_the_end) {
        (void)snprintf(text, 32, "yes");
    } else if (!was_refused || cell->last_done < cell->first_refused) {
        (void)snprintf(text, 32, "until %.1f s", cell->last_done);
    } else if (cell->last_refused < cell->first_done) {
        (void)snprintf(text, 32, "from %.1f s", cell->first_done);
    } else {
        (void)snprintf(text, 32, "%" PRIu32 " of %" PRIu32, cell->done, cell->done + cell->refused);
    }
}

static void format_side(const lab_plan *plan, unsigned side, char text[NAME])
{
    text[0] = '\0';
    for (unsigned i = 0; i < plan->processes; i++) {
        if (plan->side_of[i] == side) {
            (void)cairn_text_append(text, NAME, "%s%u", text[0] == '\0' ? "" : " ", i);
        }
    }
}

static void print_cut(const lab_plan *plan, const lab_result *result)
{
    printf("%-17s %-11s %-13s %-13s %-13s %s\n", "during partition", "ranks", "write", "strong read", "session read",
           "weak read");
    for (unsigned table = 0; table < LAB_TABLES; table++) {
        for (unsigned side = 0; side < plan->sides && !plan->absent[table]; side++) {
            char name[NAME], cells[LAB_WHATS][32];

            format_side(plan, side, name);
            for (lab_what what = LAB_WRITE; what < LAB_WHATS; what++) {
                format_cell(&result->cells[table][side][what], result->seconds, cells[what]);
            }
            printf("%-17s %-11s %-13s %-13s %-13s %s", side == 0 ? lab_titles[table] : "", name, cells[LAB_WRITE],
                   cells[LAB_STRONG], cells[LAB_SESSION], cells[LAB_WEAK]);
            if (result->cells[table][side][LAB_WEAK].age > AGE_UNKNOWN) {
                printf(", of unknown age");
            } else if (result->cells[table][side][LAB_WEAK].age > 0.0) {
                printf(", up to %.1f s old", result->cells[table][side][LAB_WEAK].age);
            }
            printf("\n");
        }
    }
}

static void print_after(const lab_plan *plan, const lab_result *result)
{
    printf("\n%-17s %-13s %-8s %-9s %s\n", "after healing", "acknowledged", "lost", "reported", "replicas");
    for (unsigned i = 0; i < LAB_TABLES; i++) {
        if (plan->absent[i]) {
            continue;
        }
        printf("%-17s %-13" PRIu32 " %-8" PRIu32 " %-9" PRIu32 " ", lab_titles[i], result->written[i],
               result->missing[i], result->reported[i]);
        if (i == LAB_STORE) {
            printf("one log\n");
        } else if (result->equal_after[i] < 0.0) {
            printf("differ\n");
        } else {
            printf("equal after %.1f s\n", result->equal_after[i]);
        }
    }
    if (result->siblings > 1) {
        printf("A key that all sides wrote has %" PRIu32 " values in the table \"lazy, any\".\n", result->siblings);
    }
}

static json_t *json_cell(const lab_cell *cell)
{
    return json_pack("{s:I,s:I,s:f,s:f,s:f}", "done", (json_int_t)cell->done, "refused", (json_int_t)cell->refused,
                     "first_done", cell->first_done, "last_done", cell->last_done, "age", cell->age);
}

static int print_json(const lab_plan *plan, const lab_result *result)
{
    static const char *const whats[LAB_WHATS] = {"write", "strong", "session", "weak"};
    json_t *all = json_array();

    for (unsigned table = 0; table < LAB_TABLES; table++) {
        json_t *sides = plan->absent[table] ? NULL : json_array();

        if (sides == NULL) {
            continue;
        }
        for (unsigned side = 0; side < plan->sides; side++) {
            json_t *one = json_object();
            char name[NAME];

            format_side(plan, side, name);
            (void)json_object_set_new(one, "processes", json_string(name));
            for (lab_what what = LAB_WRITE; what < LAB_WHATS; what++) {
                (void)json_object_set_new(one, whats[what], json_cell(&result->cells[table][side][what]));
            }
            (void)json_array_append_new(sides, one);
        }
        (void)json_array_append_new(
            all, json_pack("{s:s,s:o,s:I,s:I,s:I,s:b,s:f}", "table", lab_titles[table], "sides", sides, "acknowledged",
                           (json_int_t)result->written[table], "lost", (json_int_t)result->missing[table], "told",
                           (json_int_t)result->reported[table], "equal",
                           table == LAB_STORE || result->equal_after[table] >= 0.0, "equal_after",
                           table == LAB_STORE ? 0.0 : result->equal_after[table]));
    }
    return cairn_cli_print_json("lab", all);
}

int lab_print(const lab_plan *plan, const lab_result *result)
{
    if (plan->json) {
        return print_json(plan, result);
    }
    print_cut(plan, result);
    print_after(plan, result);
    return CAIRN_EXIT_OK;
}
