/* cairn kv table: tables that are replicated in one of four modes. */
#include "cli/kv/table.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* ---------------------------------------------------------------- create, drop */

/* A single word that is no program here is a rule with a slip of the pen. */
static bool can_be_command(const char *text)
{
    const char *path = getenv("PATH");
    size_t length = strlen(text);

    if (length == 0 || length > TB_COMMAND_MAX || text[strcspn(text, " \t\n/$")] != '\0') {
        return length > 0 && length <= TB_COMMAND_MAX;
    }
    for (const char *at = path == NULL ? "/bin:/usr/bin" : path; *at != '\0';) {
        char program[CAIRN_PATH_BYTES];
        size_t folder = strcspn(at, ":");

        (void)snprintf(program, sizeof program, "%.*s/%s", (int)folder, at, text);
        if (access(program, X_OK) == 0) {
            return true;
        }
        at += folder + (at[folder] == ':' ? 1 : 0);
    }
    return false;
}

static int create(kv *k, const char *name)
{
    const kv_options *o = k->options;
    tb_question question = {.topic = TB_TOPIC_CREATE, .at = TB_NOBODY, .copies = (uint32_t)o->copies};
    tb_answer answer;
    int code;

    if (o->eager == o->lazy || o->primary == o->any) {
        return cairn_cli_usage_error("kv", "table create: one of --eager and --lazy is needed, and one of --primary "
                                           "and --any");
    }
    question.mode =
        o->primary ? (o->eager ? TB_PRIMARY_EAGER : TB_PRIMARY_LAZY) : (o->eager ? TB_ANY_EAGER : TB_ANY_LAZY);
    question.merge = o->merge == 0 ? TB_SIBLINGS : o->merge;
    question.command = o->merging;
    if ((o->merge != 0 || o->merging != NULL) && question.mode != TB_ANY_LAZY) {
        return cairn_cli_usage_error("kv", "--merge: only tables with --lazy --any have values to merge");
    }
    if (o->merging != NULL && !can_be_command(o->merging)) {
        return cairn_cli_usage_error("kv",
                                     "--merge '%.60s': siblings, last, counter, set, or a command of at most %d bytes",
                                     o->merging, TB_COMMAND_MAX);
    }
    code = kv_table_call(k, name, &question, &answer, name);
    return code >= 0 ? code : answer.status == CAIRN_OK ? CAIRN_EXIT_OK : kv_table_refused(&answer, name);
}

/* There is one, so "there is no such table" says that an earlier try has dropped it, whose answer was
 * late. */
static int drop(kv *k, const char *name)
{
    tb_question question = {.topic = TB_TOPIC_DROP, .at = TB_NOBODY};
    tb_record record;
    tb_answer answer;
    int code = kv_table_record(k, name, &record);

    code = code < 0 ? kv_table_call(k, name, &question, &answer, name) : code;
    if (code >= 0) {
        return code;
    }
    return answer.status == CAIRN_OK || answer.status == CAIRN_E_NOT_FOUND ? CAIRN_EXIT_OK
                                                                           : kv_table_refused(&answer, name);
}

/* ---------------------------------------------------------------- list, status */

static json_t *json_of(const char *name, const tb_record *record)
{
    json_t *object = json_object();
    json_t *members = json_array();

    (void)json_object_set_new(object, "table", json_string(name));
    (void)json_object_set_new(object, "mode", json_string(tb_mode_name(record->mode)));
    if (record->mode == TB_ANY_LAZY) {
        (void)json_object_set_new(
            object, "merge", json_string(record->command[0] == '\0' ? tb_merge_name(record->merge) : record->command));
    }
    kv_json_number(object, "epoch", record->view.epoch);
    if (record->view.primary != TB_NOBODY && record->mode <= TB_PRIMARY_LAZY) {
        kv_json_number(object, "primary", record->view.primary);
    }
    for (uint32_t i = 0; i < record->view.count; i++) {
        (void)json_array_append_new(members, json_integer(record->view.members[i].id));
    }
    (void)json_object_set_new(object, "processes", members);
    return object;
}

static void print_record(const char *name, const tb_record *record)
{
    printf("%s\t%s", name, tb_mode_name(record->mode));
    if (record->mode == TB_ANY_LAZY) {
        printf(", %s", record->command[0] == '\0' ? tb_merge_name(record->merge) : record->command);
    }
    (void)putchar('\t');
    for (uint32_t i = 0; i < record->view.count; i++) {
        printf("%s%" PRIu32, i == 0 ? "" : " ", record->view.members[i].id);
    }
    (void)putchar('\n');
}

static int list(kv *k)
{
    cairn_question request = {.op = CAIRN_OP_READ, .flags = CAIRN_REQUEST_PREFIX, .key = TB_RECORDS};
    cairn_response response;
    int code = kv_call(k, &request, &response, "table list");

    if (code >= 0) {
        return code;
    }
    if (response.status != CAIRN_OK) {
        return kv_refused(&response, "table list");
    }
    for (size_t i = 0; i < response.kv_count; i++) {
        const char *name = response.kvs[i].key + sizeof TB_RECORDS - 1;
        tb_record record;

        if (!tb_record_decode(response.kvs[i].value, response.kvs[i].bytes, &record)) {
            fprintf(stderr, "cairn: kv: table %s: its record is of another version\n", name);
            return CAIRN_EXIT_FAILURE;
        }
        if (k->options->json) {
            (void)kv_print_json(json_of(name, &record), CAIRN_EXIT_OK);
        } else {
            print_record(name, &record);
        }
    }
    return kv_flush(CAIRN_EXIT_OK);
}

static bool is_member(const tb_view *view, uint32_t id)
{
    for (uint32_t i = 0; i < view->count; i++) {
        if (view->members[i].id == id) {
            return !view->members[i].joining;
        }
    }
    return false;
}

static const char *role_of(const tb_record *record, uint32_t id)
{
    if (record->mode <= TB_PRIMARY_LAZY && record->view.primary == id) {
        return "primary";
    }
    return is_member(&record->view, id) ? "copy" : "joining";
}

/* NAME VALUE pairs of the answer, as numbers where they are some. */
static void add_rows(json_t *object, const tb_answer *answer)
{
    for (uint32_t i = 0; i < answer->value_count; i++) {
        char name[32];
        char text[256];

        (void)snprintf(name, sizeof name, "%.*s", (int)answer->values[i].key_bytes, answer->values[i].key);
        (void)snprintf(text, sizeof text, "%.*s", (int)answer->values[i].bytes, (const char *)answer->values[i].value);
        if (strcmp(name, "digest") != 0 && text[0] != '\0' && strspn(text, "0123456789") == strlen(text)) {
            kv_json_number(object, name, strtoull(text, NULL, 10));
        } else {
            (void)json_object_set_new(object, name, json_string(text));
        }
    }
}

static void print_cell(const json_t *object, const char *name)
{
    const json_t *value = json_object_get(object, name);

    if (json_is_integer(value)) {
        printf("\t%" JSON_INTEGER_FORMAT, json_integer_value(value));
    } else {
        printf("\t%s", json_is_string(value) ? json_string_value(value) : "-");
    }
}

static void print_row(const json_t *object)
{
    static const char *const columns[] = {"role", "keys", "digest", "behind", "lost"};
    const char *why = json_string_value(json_object_get(object, "merge_error"));
    const char *silent = json_string_value(json_object_get(object, "why"));

    printf("%" JSON_INTEGER_FORMAT, json_integer_value(json_object_get(object, "process")));
    for (size_t i = 0; i < sizeof columns / sizeof columns[0]; i++) {
        print_cell(object, columns[i]);
    }
    (void)putchar('\n');
    (void)fflush(stdout);
    if (silent != NULL) {
        fprintf(stderr, "cairn: kv: process %" JSON_INTEGER_FORMAT " has no copy: %s\n",
                json_integer_value(json_object_get(object, "process")), silent);
    }
    if (why != NULL && why[0] != '\0') {
        fprintf(stderr, "cairn: kv: process %" JSON_INTEGER_FORMAT " cannot merge siblings: %s\n",
                json_integer_value(json_object_get(object, "process")), why);
    }
}

/* Each copy is asked in turn: one that does not answer is a row, too. */
static int status(kv *k, const char *name)
{
    tb_record record = {.copies = 0};
    int code = kv_table_record(k, name, &record);
    json_t *rows = json_array();

    for (uint32_t i = 0; code < 0 && i < record.view.count; i++) {
        uint32_t id = record.view.members[i].id;
        tb_question question = {.topic = TB_TOPIC_STATUS, .at = id, .patience = KV_TABLE_ASK_MS};
        json_t *row = json_object();
        cairn_question request = {.op = CAIRN_OP_TABLE};
        cairn_pack pack = {0};
        tb_answer answer = {.status = CAIRN_E_AGAIN};

        (void)snprintf(question.table, sizeof question.table, "%s", name);
        tb_question_encode(&pack, &question);
        request.value = pack.data;
        request.bytes = pack.bytes;
        code = kv_table_ask_once(k, &request, &answer, name);
        free(pack.data);
        kv_json_number(row, "process", id);
        (void)json_object_set_new(row, "role",
                                  json_string(answer.status == CAIRN_OK ? role_of(&record, id) : "silent"));
        if (answer.status == CAIRN_OK) {
            add_rows(row, &answer);
        } else if (answer.text != NULL && answer.text[0] != '\0') {
            (void)json_object_set_new(row, "why", json_string(answer.text));
        }
        (void)json_array_append_new(rows, row);
    }
    if (code < 0 && k->options->json) {
        json_t *object = json_of(name, &record);

        (void)json_object_set(object, "copies", rows);
        code = kv_print_json(object, CAIRN_EXIT_OK);
    } else if (code < 0) {
        size_t i;
        const json_t *row;

        printf("%s: %s, epoch %" PRIu64 "\nprocess\trole\tkeys\tdigest\tbehind\tlost\n", name,
               tb_mode_name(record.mode), record.view.epoch);
        json_array_foreach(rows, i, row)
        {
            print_row(row);
        }
        code = kv_flush(CAIRN_EXIT_OK);
    }
    json_decref(rows);
    return code;
}

int kv_table(kv *k)
{
    static const struct {
        const char *name;
        int (*run)(kv *k, const char *name);
    } commands[] = {{"create", create}, {"status", status}, {"drop", drop}};
    const char *verb = k->options->words[0];
    const char *name = k->options->word_count > 1 ? k->options->words[1] : NULL;

    if (strcmp(verb, "redo") == 0) {
        return kv_table_redo(k);
    }
    if (strcmp(verb, "check-merge") == 0) {
        return kv_table_check_merge(k);
    }
    if (strcmp(verb, "list") == 0) {
        return list(k);
    }
    for (size_t i = 0; i < sizeof commands / sizeof commands[0]; i++) {
        if (strcmp(commands[i].name, verb) == 0) {
            return commands[i].run(k, name);
        }
    }
    return CAIRN_EXIT_USAGE; /* kv.c has looked */
}
