/* cairn kv table create, drop, list, status and redo, and cairn kv lost. */
#include "extras/tables/cli/kv/kv.h"

#include "extras/tables/client/lost.h"
#include "extras/tables/client/replay.h"
#include "extras/tables/replication/redo/lost.h"
#include "foundation/base/array.h"

#include <unistd.h>

/* --- create, drop --- */

/* A single word that is no program in PATH is taken for a misspelled rule. */
static bool is_plausible_command(const char *text)
{
    const char *path = getenv("PATH");

    if (text[0] == '\0' || strlen(text) > TB_COMMAND_MAX) {
        return false;
    }
    bool found = strpbrk(text, " \t\n/$") != NULL;

    for (const char *at = path == NULL ? "/bin:/usr/bin" : path; *at != '\0' && !found; at += strspn(at, ":")) {
        const size_t length = strcspn(at, ":");
        char program[CAIRN_PATH_BYTES];

        found = cairn_path_format(program, NULL, "%.*s/%s", (int)length, at, text) == CAIRN_OK &&
                access(program, X_OK) == 0;
        at += length;
    }
    return found;
}

/* also_fine: a status that counts as success. */
static int change_table(kv *k, const tb_question *request, cairn_status also_fine)
{
    const char *name = k->options.operands[0];
    tb_answer result;

    if (cairn_client_table_call(&k->client, name, request, &result, &k->error) != CAIRN_OK) {
        return kv_fail(k, name);
    }
    if (result.status == CAIRN_OK || result.status == also_fine) {
        return CAIRN_EXIT_OK;
    }
    (void)cairn_client_table_refusal(&result, &k->error);
    return kv_fail(k, name);
}

int kv_create_table(kv *k)
{
    const kv_options *o = &k->options;
    const tb_merge rule = o->merge == NULL ? TB_SIBLINGS : (tb_merge)kv_word_index(o->merge, KV_MERGE_RULES);
    const tb_question request = {.topic = TB_TOPIC_CREATE,
                                 .at = TB_NOBODY,
                                 .mode = o->primary ? (o->eager ? TB_PRIMARY_EAGER : TB_PRIMARY_LAZY)
                                                    : (o->eager ? TB_ANY_EAGER : TB_ANY_LAZY),
                                 .merge = rule != 0 ? rule : TB_SIBLINGS,
                                 .command = rule != 0 ? NULL : o->merge,
                                 .copies = o->copies};

    if (o->eager == o->lazy || o->primary == o->any) {
        return cairn_cli_usage_error("kv",
                                     "table create needs either --eager or --lazy, and either --primary or --any");
    }
    if (o->merge != NULL && request.mode != TB_ANY_LAZY) {
        return cairn_cli_usage_error("kv", "--merge: only tables with --lazy --any have values to merge");
    }
    if (request.command != NULL && !is_plausible_command(request.command)) {
        return cairn_cli_usage_error(
            "kv", "--merge '%.60s': must be siblings, last, counter, set, or a command of at most %d bytes", o->merge,
            TB_COMMAND_MAX);
    }
    return change_table(k, &request, CAIRN_OK);
}

/* The table is looked up first. After that, "no such table" means that a repeated request has dropped it. */
int kv_drop_table(kv *k)
{
    tb_record record;

    if (cairn_client_table_describe(&k->client, k->options.operands[0], &record, &k->error) != CAIRN_OK) {
        return kv_fail(k, k->options.operands[0]);
    }
    return change_table(k, &(tb_question){.topic = TB_TOPIC_DROP, .at = TB_NOBODY}, CAIRN_E_NOT_FOUND);
}

/* --- list, status --- */

static const char *merge_of(const tb_record *record)
{
    return record->command[0] != '\0' ? record->command : tb_merge_name(record->merge);
}

static uint32_t primary_of(const tb_record *record)
{
    return record->mode <= TB_PRIMARY_LAZY ? record->view.primary : TB_NOBODY;
}

static json_t *table_json(const char *name, const tb_record *record)
{
    json_t *object = json_pack("{s:s, s:s}", "table", name, "mode", tb_mode_name(record->mode));
    json_t *ranks = json_array();

    if (record->mode == TB_ANY_LAZY) {
        kv_json_text(object, "merge", merge_of(record));
    }
    kv_json_number(object, "epoch", record->view.epoch);
    if (primary_of(record) != TB_NOBODY) {
        kv_json_number(object, "primary", primary_of(record));
    }
    for (uint32_t i = 0; i < record->view.count; i++) {
        (void)json_array_append_new(ranks, json_integer(record->view.members[i].id));
    }
    (void)json_object_set_new(object, "processes", ranks);
    return object;
}

static int print_table(const kv *k, const char *name, const tb_record *record)
{
    const bool merges = record->mode == TB_ANY_LAZY;

    if (k->options.json) {
        return kv_print_json(table_json(name, record), CAIRN_EXIT_OK);
    }
    printf("%s\t%s%s%s\t", name, tb_mode_name(record->mode), merges ? ", " : "", merges ? merge_of(record) : "");
    for (uint32_t i = 0; i < record->view.count; i++) {
        printf("%s%" PRIu32, i == 0 ? "" : " ", record->view.members[i].id);
    }
    (void)putchar('\n');
    return kv_flush(CAIRN_EXIT_OK);
}

int kv_list_tables(kv *k)
{
    cairn_table_info *tables;
    size_t count;
    int code = cairn_client_tables(&k->client, &tables, &count, &k->error) == CAIRN_OK ? CAIRN_EXIT_OK
                                                                                       : kv_fail(k, "table list");

    for (size_t i = 0; i < count && code == CAIRN_EXIT_OK; i++) {
        code = print_table(k, tables[i].name, &tables[i].record);
    }
    free(tables);
    return code;
}

/* result: of TB_TOPIC_STATUS, which has pairs of names and texts. */
static json_t *replica_json(const tb_record *record, const tb_member *member, const tb_answer *result)
{
    const char *role = member->id == primary_of(record) ? "primary" : member->joining ? "joining" : "copy";
    json_t *row = json_pack("{s:I, s:s}", "process", (json_int_t)member->id, "role",
                            result->status == CAIRN_OK ? role : "silent");

    if (result->status != CAIRN_OK && result->text[0] != '\0') {
        kv_json_text(row, "why", result->text);
    }
    for (uint32_t i = 0; result->status == CAIRN_OK && i < result->value_count; i++) {
        const tb_value *pair = &result->values[i];
        char name[32];

        (void)snprintf(name, sizeof name, "%.*s", (int)pair->key_bytes, pair->key);
        if (strcmp(name, "digest") == 0) { /* hex, also if it happens to have no letter */
            cairn_json_bytes(row, name, pair->value, pair->bytes);
        } else {
            kv_json_guess(row, name, pair->value, pair->bytes);
        }
    }
    return row;
}

static void print_replica(const json_t *row)
{
    static const char *const columns[] = {"role", "keys", "digest", "behind", "lost"};
    const uint64_t rank = redo_number(row, "process");
    const char *silence = json_string_value(json_object_get(row, "why"));
    const char *merge_error = json_string_value(json_object_get(row, "merge_error"));

    printf("%" PRIu64, rank);
    for (size_t i = 0; i < CAIRN_COUNT_OF(columns); i++) {
        const json_t *cell = json_object_get(row, columns[i]);

        if (json_is_integer(cell)) {
            printf("\t%" JSON_INTEGER_FORMAT, json_integer_value(cell));
        } else {
            printf("\t%s", json_is_string(cell) ? json_string_value(cell) : "-");
        }
    }
    (void)putchar('\n');
    (void)fflush(stdout);
    if (silence != NULL) {
        (void)kv_report(0, "the replica of rank %" PRIu64 " is not available: %s", rank, silence);
    }
    if (merge_error != NULL && merge_error[0] != '\0') {
        (void)kv_report(0, "rank %" PRIu64 " cannot merge siblings: %s", rank, merge_error);
    }
}

/* A replica that does not respond has a row too. */
int kv_table_status(kv *k)
{
    const char *name = k->options.operands[0];
    tb_record record;

    if (cairn_client_table_describe(&k->client, name, &record, &k->error) != CAIRN_OK) {
        return kv_fail(k, name);
    }
    json_t *object = table_json(name, &record);
    json_t *rows = json_array();

    for (const tb_member *member = record.view.members; member < record.view.members + record.view.count; member++) {
        const tb_question request = {.topic = TB_TOPIC_STATUS, .at = member->id};
        tb_answer result;

        if (cairn_client_table_call(&k->client, name, &request, &result, &k->error) != CAIRN_OK) {
            json_decref(rows);
            json_decref(object);
            return kv_fail(k, name);
        }
        (void)json_array_append_new(rows, replica_json(&record, member, &result));
    }
    if (json_object_set_new(object, "copies", rows) != 0) {
        json_decref(object);
        return kv_report(CAIRN_EXIT_FAILURE, "out of memory");
    }
    if (k->options.json) {
        return kv_print_json(object, CAIRN_EXIT_OK);
    }
    printf("%s: %s, epoch %" PRIu64 "\nprocess\trole\tkeys\tdigest\tbehind\tlost\n", name, tb_mode_name(record.mode),
           record.view.epoch);
    for (size_t i = 0; i < json_array_size(rows); i++) {
        print_replica(json_array_get(rows, i));
    }
    json_decref(object);
    return kv_flush(CAIRN_EXIT_OK);
}

/* --- redo --- */

static int print_summary(const kv *k, const cairn_replica_summary *s)
{
    char digest[17];

    (void)snprintf(digest, sizeof digest, "%016" PRIx64, s->digest);
    if (k->options.json) {
        json_t *object = json_object();

        kv_json_number(object, "process", s->rank);
        kv_json_number(object, "image_slot", s->image_slot);
        kv_json_number(object, "image_bytes", s->image_bytes);
        kv_json_number(object, "image_keys", s->image_keys);
        kv_json_number(object, "records", s->records);
        kv_json_number(object, "record_bytes", s->record_bytes);
        kv_json_number(object, "keys", s->keys);
        kv_json_text(object, "digest", digest);
        return kv_print_json(object, CAIRN_EXIT_OK);
    }
    printf("process %" PRIu32 "\n", s->rank);
    if (s->has_image) {
        printf("  image    %" PRIu64 " key%s, %" PRIu64 " bytes: all up to slot %" PRIu64 " of the log\n",
               s->image_keys, cairn_plural(s->image_keys), s->image_bytes, s->image_slot);
    } else {
        printf("  image    none\n");
    }
    printf("  log      %" PRIu64 " record%s after it, %" PRIu64 " bytes, replayed in order\n", s->records,
           cairn_plural(s->records), s->record_bytes);
    printf("  settled  %" PRIu64 " key%s, digest %s\n", s->keys, cairn_plural(s->keys), digest);
    return kv_flush(CAIRN_EXIT_OK);
}

int kv_redo(kv *k)
{
    const kv_options *o = &k->options;
    cairn_replica_summary *list;
    size_t count;
    const cairn_status status = cairn_replay_summaries(o->target, o->operands[0], &list, &count, &k->error);
    int code = CAIRN_EXIT_OK;

    for (size_t i = 0; i < count && code == CAIRN_EXIT_OK; i++) {
        code = print_summary(k, &list[i]);
    }
    free(list);
    if (status != CAIRN_OK) {
        return cairn_cli_fail("kv", &k->error);
    }
    return count > 0 ? code
                     : kv_report(CAIRN_EXIT_FAILURE, "%s: no rank has a replica of table %s on disk", o->target,
                                 o->operands[0]);
}

/* --- lost --- */

static void print_member(const json_t *object, const char *name)
{
    size_t bytes = 0;
    char *data = cairn_json_bytes_of(object, name, &bytes);

    (void)putchar('\t');
    kv_print_bytes(data, data != NULL ? bytes : 0);
    free(data);
}

static int print_losses(const kv *k, const cairn_losses *losses)
{
    const char *table = k->options.operands[0];
    const size_t count = json_array_size(losses->writes);
    int code = CAIRN_EXIT_OK;

    for (size_t i = 0; i < count && !k->options.json; i++) {
        const json_t *write = json_array_get(losses->writes, i);

        printf("%" PRIu64, redo_number(write, "number"));
        print_member(write, "why");
        print_member(write, "key");
        if (json_object_get(write, "deleted") == NULL) {
            print_member(write, "value");
        }
        (void)putchar('\n');
    }
    for (size_t i = 0; i < json_array_size(losses->gaps); i++) {
        const json_t *gap = json_array_get(losses->gaps, i);
        const bool later = json_is_true(json_object_get(gap, "later"));

        code = later && code != CAIRN_EXIT_FAILURE ? CAIRN_EXIT_AGAIN : CAIRN_EXIT_FAILURE;
        if (!k->options.json) {
            (void)kv_report(0, "%s: what was lost with rank %" PRIu64 " %s: %s", table, redo_number(gap, "process"),
                            later ? "is not accounted for yet" : "cannot be known",
                            json_string_value(json_object_get(gap, "why")));
        }
    }
    if (k->options.json) {
        return kv_print_json(json_pack("{s:s, s:I, s:b, s:O, s:O}", "table", table, "lost", (json_int_t)count,
                                       "complete", code == CAIRN_EXIT_OK, "unaccounted", losses->gaps, "writes",
                                       losses->writes),
                             code);
    }
    return kv_flush(kv_report(code, "%s: %zu acknowledged %s lost%s", table, count,
                              cairn_plural_of(count, "write was", "writes were"),
                              code == CAIRN_EXIT_OK ? "" : " for certain, and there may be more"));
}

int kv_lost(kv *k)
{
    cairn_losses losses;
    const int code = cairn_losses_read(k->options.target, k->options.operands[0], &losses, &k->error) == CAIRN_OK
                         ? print_losses(k, &losses)
                         : cairn_cli_fail("kv", &k->error);

    json_decref(losses.writes);
    json_decref(losses.gaps);
    return code;
}
