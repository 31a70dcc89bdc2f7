/* cairn lab partition: what is left after healing, and the report. */
#include "extras/tables/cli/lab/lab.h"

#include "command/cli/common.h"
#include "foundation/base/parse.h"
#include "foundation/rundir/config.h"

enum { REQUEST_SECONDS_MAX = 3, SETTLE_SECONDS = 60, TEXT_BYTES = 32 };

/* --- Convergence --- */

/* Whether the rows "RANK\tROLE\tKEYS\tDIGEST\t..." of `table status` have one digest for all ranks. */
static bool has_converged(const lab_plan *plan, unsigned table, const char *timeout, char **output)
{
    const char *digest = "";
    unsigned replicas = 0;
    bool equal =
        lab_kv(plan, LAB_ALL, output, CAIRN_ARGV("--timeout", timeout, "table", "status", lab_names[table])) == 0;

    for (const char *at = *output; equal && *at != '\0'; at += strcspn(at, "\n"), at += *at == '\n') {
        uint32_t rank;

        if (cairn_take_u32(&at, &rank) && cairn_take_text(&at, "\t")) {
            for (int skipped = 0; skipped < 2; skipped++) {
                at += strcspn(at, "\t");
                at += *at == '\t';
            }
            digest = replicas++ == 0 ? at : digest;
            equal = *at != '-' && strncmp(at, digest, strcspn(at, "\t") + 1) == 0;
        }
    }
    return equal && replicas == plan->ranks;
}

void lab_await_convergence(const lab_plan *plan, double healed_at, double equal_after[LAB_TABLES])
{
    const double began = cairn_monotonic();
    char *output = NULL;

    for (unsigned table = 0; table < LAB_TABLES; table++) {
        equal_after[table] = table == LAB_STORE ? 0.0 : -1.0;
    }
    for (unsigned left = LAB_STORE; left > 0 && cairn_monotonic() < began + SETTLE_SECONDS; cairn_sleep(0.02)) {
        /* On a very busy machine five replicas do not respond in 2 s. */
        const char *timeout = cairn_monotonic() < began + SETTLE_SECONDS / 4.0 ? "2" : "10";

        for (unsigned table = LAB_STORE; table-- > 0;) {
            if (equal_after[table] < 0.0 && has_converged(plan, table, timeout, &output)) {
                equal_after[table] = cairn_monotonic() - healed_at;
                left--;
            }
        }
    }
    free(output);
}

/* --- Losses --- */

static bool has_field(const char *text, const char *field)
{
    const size_t bytes = strlen(field);

    for (const char *at = text; at != NULL && (at = strstr(at, field)) != NULL; at += bytes) {
        if ((at == text || at[-1] == '\n' || at[-1] == '\t') && (at[bytes] == '\t' || at[bytes] == '\n')) {
            return true;
        }
    }
    return false;
}

static uint32_t count_in(const char *text, const char *part)
{
    uint32_t count = 0;

    for (const char *at = text; at != NULL && (at = strstr(at, part)) != NULL; at++) {
        count++;
    }
    return count;
}

static void count_losses(const lab_plan *plan, lab_result *result, unsigned table)
{
    char *keys = NULL, *lost = NULL;

    if (table == LAB_STORE) {
        (void)lab_kv(plan, LAB_ALL, &keys, CAIRN_ARGV("list", "lab/"));
    } else {
        (void)lab_kv(plan, LAB_ALL, &keys, CAIRN_ARGV("--table", lab_names[table], "list", "--level", "weak"));
        (void)lab_kv(plan, LAB_ALL, &lost, CAIRN_ARGV("lost", lab_names[table]));
    }
    for (unsigned side = 0; side < plan->sides; side++) {
        for (uint32_t i = table == LAB_LAZY_ANY ? 1 : 0; i < LAB_WRITES; i++) {
            const bool acknowledged = result->cells[table][side][LAB_WRITE].acknowledged[i];
            char key[32];

            result->written[table] += acknowledged;
            if (acknowledged && !has_field(keys, lab_key(key, table, side, i))) {
                result->missing[table]++;
                result->reported[table] += has_field(lost, key);
            }
        }
    }
    if (table == LAB_LAZY_ANY) {
        const uint32_t written = atomic_load(&result->keys), found = count_in(keys, "many-");

        result->written[table] += written;
        result->missing[table] += written > found ? written - found : 0;
        (void)lab_kv(plan, LAB_ALL, &keys, CAIRN_ARGV("--table", lab_names[table], "get", "both", "--level", "weak"));
        result->siblings = count_in(keys, "-0\n"); /* each is SIDE-0 */
    }
    free(keys);
    free(lost);
}

/* In a simulated job of up to five ranks, all are acceptors. Of other jobs only the store can tell. */
static bool has_majority(const lab_plan *plan, const lab_result *result, unsigned side)
{
    unsigned count = 0;

    for (unsigned i = 0; i < plan->ranks; i++) {
        count += plan->side_of[i] == side;
    }
    return result->cells[LAB_STORE][side][LAB_WRITE].done > 0 ||
           (plan->cut == NULL && plan->ranks <= 5 && !cairn_config_is_set(CONFIG_ACCEPTORS) && 2 * count > plan->ranks);
}

unsigned lab_stalled(const lab_plan *plan, const lab_result *result)
{
    for (unsigned side = 0; side < plan->sides; side++) {
        for (unsigned table = 0; table < LAB_TABLES && has_majority(plan, result, side); table++) {
            if (result->cells[table][side][LAB_WRITE].done == 0) {
                return table;
            }
        }
    }
    return LAB_TABLES;
}

/* --- The report --- */

/* seconds: of the partition. A request in flight at its end does not count, so the last one that does
 * may be as old as a request can be. */
static const char *format_cell(char text[TEXT_BYTES], const lab_cell *cell, double seconds)
{
    if (cell->done == 0) {
        return cell->refused > 0 ? "no" : "-";
    }
    if (cell->refused == 0 && cell->last_done > seconds - REQUEST_SECONDS_MAX) {
        return "yes";
    }
    if (cell->refused == 0 || cell->last_done < cell->first_refused) {
        (void)snprintf(text, TEXT_BYTES, "until %.1f s", cell->last_done);
    } else if (cell->last_refused < cell->first_done) {
        (void)snprintf(text, TEXT_BYTES, "from %.1f s", cell->first_done);
    } else {
        (void)snprintf(text, TEXT_BYTES, "%u of %u", cell->done, cell->done + cell->refused);
    }
    return text;
}

static const char *format_side(char text[TEXT_BYTES], const lab_plan *plan, unsigned side)
{
    text[0] = '\0';
    for (unsigned i = 0; i < plan->ranks; i++) {
        if (plan->side_of[i] == side) {
            (void)cairn_text_append(text, TEXT_BYTES, "%s%u", text[0] == '\0' ? "" : " ", i);
        }
    }
    return text;
}

static void print_text(const lab_plan *plan, const lab_result *result)
{
    char text[TEXT_BYTES];

    printf("during partition  ranks       write         strong read   session read  weak read\n");
    for (unsigned table = 0; table < LAB_TABLES; table++) {
        for (unsigned side = 0; side < plan->sides; side++) {
            const lab_cell *cells = result->cells[table][side];

            printf("%-17s %-11s", side == 0 ? lab_titles[table] : "", format_side(text, plan, side));
            for (unsigned kind = 0; kind < LAB_KINDS; kind++) {
                printf(" %-*s", kind == LAB_WEAK ? 0 : 13, format_cell(text, &cells[kind], result->seconds));
            }
            printf(cells[LAB_WEAK].age > 0.0 ? ", up to %.1f s old\n" : "\n", cells[LAB_WEAK].age);
        }
    }
    printf("\nafter healing     acknowledged  lost     reported  replicas\n");
    for (unsigned table = 0; table < LAB_TABLES; table++) {
        const double after = result->equal_after[table];

        printf("%-17s %-13u %-8u %-9u ", lab_titles[table], result->written[table], result->missing[table],
               result->reported[table]);
        printf(table == LAB_STORE ? "one log\n" : after < 0.0 ? "differ\n" : "equal after %.1f s\n", after);
    }
    if (result->siblings > 1) {
        printf("A key that all sides wrote has %u values in the table \"lazy, any\".\n", result->siblings);
    }
}

static json_t *table_json(const lab_plan *plan, const lab_result *result, unsigned table)
{
    json_t *sides = json_array();
    char text[TEXT_BYTES];

    for (unsigned side = 0; side < plan->sides; side++) {
        json_t *object = json_pack("{s:s}", "processes", format_side(text, plan, side));

        for (unsigned kind = 0; kind < LAB_KINDS; kind++) {
            const lab_cell *cell = &result->cells[table][side][kind];

            (void)json_object_set_new(object, lab_kinds[kind],
                                      json_pack("{s:i, s:i, s:f, s:f, s:f}", "done", (int)cell->done, "refused",
                                                (int)cell->refused, "first_done", cell->first_done, "last_done",
                                                cell->last_done, "age", cell->age));
        }
        (void)json_array_append_new(sides, object);
    }
    return json_pack("{s:s, s:o, s:i, s:i, s:i, s:b, s:f}", "table", lab_titles[table], "sides", sides, "acknowledged",
                     (int)result->written[table], "lost", (int)result->missing[table], "told",
                     (int)result->reported[table], "equal", result->equal_after[table] >= 0.0, "equal_after",
                     result->equal_after[table]);
}

/* Returns whether the table has met its guarantee. Only a lazy primary may lose acknowledged writes,
 * and it must report them. last_check: `equal_after` with the clients' last writes. */
static bool evaluate_table(const lab_plan *plan, lab_result *result, unsigned table, double last_check)
{
    char *output = NULL;

    if (last_check < 0.0 || result->equal_after[table] < 0.0) {
        result->equal_after[table] = last_check;
    }
    if (last_check < 0.0) { /* the user cannot look later: the tables are dropped */
        (void)has_converged(plan, table, "10", &output);
        fprintf(stderr, "cairn: lab: the replicas of %s still differ after %d s:\n%s", lab_names[table], SETTLE_SECONDS,
                output == NULL || output[0] == '\0' ? "the job does not respond\n" : output);
        free(output);
    }
    count_losses(plan, result, table);
    return last_check >= 0.0 && result->missing[table] == (table == LAB_LAZY_PRIMARY ? result->reported[table] : 0);
}

int lab_evaluate(const lab_plan *plan, lab_result *result)
{
    const unsigned stalled = lab_stalled(plan, result);
    json_t *tables = plan->json ? json_array() : NULL;
    double last_check[LAB_TABLES];
    bool guaranteed = true;
    int code = CAIRN_EXIT_OK;

    lab_await_convergence(plan, result->cut_at + result->seconds, last_check);
    for (unsigned table = 0; table < LAB_TABLES; table++) {
        guaranteed = evaluate_table(plan, result, table, last_check[table]) && guaranteed;
        if (plan->json) {
            (void)json_array_append_new(tables, table_json(plan, result, table));
        }
    }
    if (plan->json) {
        code = cairn_cli_print_json("lab", tables);
    } else {
        print_text(plan, result);
    }
    if (code == CAIRN_EXIT_OK && stalled != LAB_TABLES) {
        fprintf(stderr,
                "cairn: lab: %s: the majority did not get to write within %.1f s. Try a longer --for, or a larger %s "
                "for the job if its hosts are busy\n",
                lab_titles[stalled], result->seconds, cairn_config_name(CONFIG_ELECTION));
        code = CAIRN_EXIT_AGAIN;
    }
    return guaranteed ? code : CAIRN_EXIT_FAILURE;
}
