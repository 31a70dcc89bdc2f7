#include "extras/tables/client/token_file.h"

#include "extras/tables/client/core/table.h"
#include "foundation/base/parse.h"
#include "foundation/os/durable.h"

#include <errno.h>
#include <jansson.h>
#include <stdio.h>
#include <unistd.h>

/* A missing file is an empty object. */
static cairn_status read_file(const char *path, json_t **file, cairn_error *error)
{
    json_error_t why = {.text = "out of memory"};

    *file = access(path, F_OK) != 0 && errno == ENOENT ? json_object() : json_load_file(path, 0, &why);
    if (!json_is_object(*file)) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s: not a session file: %s", path,
                          *file == NULL ? why.text : "a JSON object is expected");
    }
    return CAIRN_OK;
}

/* Any rank knows it, so this works in a network partition too. A missing table is left for the
 * caller's own request to report. */
static cairn_status request_created(cairn_client *client, const char *table, uint64_t *created, cairn_error *error)
{
    const tb_question request = {.topic = TB_TOPIC_STATUS, .at = TB_NOBODY};
    tb_answer result;
    const cairn_status status = cairn_client_table_call(client, table, &request, &result, error);

    if (result.status == CAIRN_OK && result.value_count == 1) {
        char text[24];

        (void)snprintf(text, sizeof text, "%.*s", (int)result.values[0].bytes, (const char *)result.values[0].value);
        *created = cairn_leading_u64(text, 0);
    }
    return status;
}

cairn_status cairn_token_file_load(cairn_client *client, const char *path, const char *table, cairn_saved_token *saved,
                                   cairn_error *error)
{
    json_t *file;
    cairn_status status = read_file(path, &file, error);
    const json_t *entry = json_object_get(file, table);
    const json_t *epoch = json_object_get(entry, "epoch");
    const json_t *seen = json_object_get(entry, "seen");
    const uint64_t created = (uint64_t)json_integer_value(json_object_get(entry, "created"));

    *saved = (cairn_saved_token){0};
    if (entry != NULL && (!json_is_integer(epoch) || !json_is_array(seen) || json_array_size(seen) > TB_REPLICAS_MAX)) {
        status = cairn_fail(error, CAIRN_E_INVALID, "%s: not a session file: the entry of %s is damaged", path, table);
    }
    status = status == CAIRN_OK ? request_created(client, table, &saved->created, error) : status;
    if (status == CAIRN_OK && (created == 0 || created >= saved->created)) {
        saved->token.epoch = (uint64_t)json_integer_value(epoch);
        saved->token.count = (uint32_t)json_array_size(seen);
        for (uint32_t i = 0; i < saved->token.count; i++) {
            saved->token.seen[i] = (uint64_t)json_integer_value(json_array_get(seen, i));
        }
    }
    json_decref(file);
    return status;
}

cairn_status cairn_token_file_save(const char *path, const char *table, const cairn_saved_token *saved,
                                   cairn_error *error)
{
    json_t *file;
    cairn_status status = read_file(path, &file, error);

    if (status == CAIRN_OK) {
        json_t *seen = json_array();

        for (uint32_t i = 0; i < saved->token.count; i++) {
            (void)json_array_append_new(seen, json_integer((json_int_t)saved->token.seen[i]));
        }
        const bool complete = json_array_size(seen) == saved->token.count;
        json_t *entry = json_pack("{s:I, s:I, s:o}", "created", (json_int_t)saved->created, "epoch",
                                  (json_int_t)saved->token.epoch, "seen", seen);
        char *text = json_object_set_new(file, table, entry) == 0 && complete ? json_dumps(file, JSON_INDENT(1)) : NULL;

        status = text != NULL ? cairn_replace_file(path, text, strlen(text), error)
                              : cairn_fail(error, CAIRN_E_NOMEM, "out of memory");
        free(text);
    }
    json_decref(file);
    return status;
}
