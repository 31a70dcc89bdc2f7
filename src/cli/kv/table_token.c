/* cairn kv --session FILE: what this client has seen of each table, so that a later command sees
 * that, too. One JSON object: "TABLE": {"created": R, "epoch": E, "seen": [...]}. */
#include "cli/kv/table.h"

#include "os/durable.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static int say_bad(const kv *k, const char *why)
{
    fprintf(stderr, "cairn: kv: --session %s: %s\n", k->options->session, why);
    return CAIRN_EXIT_FAILURE;
}

/* NULL: there is no such file yet, or *code says what is wrong. */
static json_t *read_file(const kv *k, int *code)
{
    json_error_t why;
    json_t *file;

    *code = -1;
    if (access(k->options->session, F_OK) != 0 && errno == ENOENT) {
        return NULL;
    }
    file = json_load_file(k->options->session, 0, &why);
    if (!json_is_object(file)) {
        json_decref(file);
        *code = say_bad(k, file == NULL ? why.text : "it is no file of a session");
        return NULL;
    }
    return file;
}

/* The process that is asked knows it, so this works in a cut network, too. *created stays 0 if
 * there is no such table, which the request itself will say. */
static int ask_created(kv *k, uint64_t *created)
{
    tb_question question = {.topic = TB_TOPIC_STATUS, .at = TB_NOBODY};
    tb_answer answer;
    int code = kv_table_call(k, k->options->table, &question, &answer, k->options->table);

    if (code < 0 && answer.status == CAIRN_OK && answer.value_count == 1) {
        char text[24];

        (void)snprintf(text, sizeof text, "%.*s", (int)answer.values[0].bytes, (const char *)answer.values[0].value);
        *created = strtoull(text, NULL, 10);
    }
    return code;
}

int kv_token_read(kv *k, tb_token *token, uint64_t *created)
{
    const json_t *seen;
    const json_t *value;
    json_t *file;
    uint64_t noted;
    size_t i;
    int code;

    *token = (tb_token){0};
    *created = 0;
    if (k->options->session == NULL) {
        return -1;
    }
    file = read_file(k, &code);
    value = json_object_get(file, k->options->table);
    seen = json_object_get(value, "seen");
    if (value != NULL && (!json_is_integer(json_object_get(value, "epoch")) || !json_is_array(seen) ||
                          json_array_size(seen) > TB_REPLICAS_MAX)) {
        code = say_bad(k, "it is no file of a session");
    }
    code = code < 0 ? ask_created(k, created) : code;
    noted = (uint64_t)json_integer_value(json_object_get(value, "created"));
    /* A token of a table that was dropped means nothing to a later one of that name. */
    if (value != NULL && code < 0 && (noted == 0 || noted >= *created)) {
        token->epoch = (uint64_t)json_integer_value(json_object_get(value, "epoch"));
        token->count = (uint32_t)json_array_size(seen);
        json_array_foreach(seen, i, value)
        {
            token->seen[i] = (uint64_t)json_integer_value(value);
        }
    }
    json_decref(file);
    return code;
}

int kv_token_write(const kv *k, const tb_token *token, uint64_t created)
{
    json_t *seen = json_array();
    json_t *file;
    char *text;
    cairn_error error;
    int code;

    if (k->options->session == NULL) {
        json_decref(seen);
        return -1;
    }
    file = read_file(k, &code);
    file = file == NULL ? json_object() : file;
    for (uint32_t i = 0; i < token->count; i++) {
        (void)json_array_append_new(seen, json_integer((json_int_t)token->seen[i]));
    }
    (void)json_object_set_new(
        file, k->options->table,
        json_pack("{s:I, s:I, s:o}", "created", (json_int_t)created, "epoch", (json_int_t)token->epoch, "seen", seen));
    text = json_dumps(file, JSON_INDENT(1));
    json_decref(file);
    if (text == NULL) {
        return code < 0 ? say_bad(k, "out of memory") : code;
    }
    if (code < 0 && cairn_replace_file(k->options->session, text, strlen(text), &error) != CAIRN_OK) {
        code = cairn_cli_fail("kv", &error);
    }
    free(text);
    return code;
}
