/* cairn kv get, list, put, cas, del, add and remove, with --table. */
#include "extras/tables/cli/kv/kv.h"

#include "extras/tables/client/token_file.h"
#include "foundation/base/parse.h"

/* --- --session --- */

static int load_token(kv *k, cairn_saved_token *saved)
{
    const kv_options *o = &k->options;

    *saved = (cairn_saved_token){0};
    return o->session == NULL || cairn_token_file_load(&k->client, o->session, o->table, saved, &k->error) == CAIRN_OK
               ? CAIRN_EXIT_OK
               : kv_fail(k, "--session");
}

static int save_token(kv *k, cairn_saved_token *saved, const tb_token *token)
{
    const kv_options *o = &k->options;

    saved->token = *token;
    return o->session == NULL || cairn_token_file_save(o->session, o->table, saved, &k->error) == CAIRN_OK
               ? CAIRN_EXIT_OK
               : cairn_cli_fail("kv", &k->error);
}

/* --- Printing --- */

/* N, or N.REPLICA: replicas that write at the same time may both take N. */
static void print_version(tb_version version, char after)
{
    printf("%" PRIu64, version.number);
    if (version.replica != 0) {
        printf(".%" PRIu32, version.replica);
    }
    (void)putchar(after);
}

static void print_value(const kv *k, const tb_value *value)
{
    if (k->options.revision) {
        print_version(value->version, '\t');
    }
    kv_print_bytes(value->value, value->bytes);
    (void)putchar('\n');
}

static void add_version(json_t *object, tb_version version)
{
    kv_json_number(object, "modified", version.number);
    if (version.replica != 0) {
        kv_json_number(object, "replica", version.replica);
    }
}

static json_t *value_json(const tb_value *value)
{
    json_t *object = json_object();

    cairn_json_bytes(object, "key", value->key, value->key_bytes);
    cairn_json_bytes(object, "value", value->value, value->bytes);
    add_version(object, value->version);
    return object;
}

static json_t *read_json(const kv *k, const char *key, const tb_answer *result)
{
    static const char *const levels[] = {"?", [TB_STRONG] = "strong", [TB_SESSION] = "session", [TB_WEAK] = "weak"};
    const tb_level level = k->options.level;
    json_t *object = result->value_count > 0 ? value_json(&result->values[0]) : json_object();
    cairn_pack hex = {0};

    kv_json_bool(object, "found", result->value_count > 0);
    if (result->value_count == 0) {
        kv_json_text(object, "key", key);
    } else if (result->value_count > 1) {
        json_t *siblings = json_array();

        for (uint32_t i = 0; i < result->value_count; i++) {
            (void)json_array_append_new(siblings, value_json(&result->values[i]));
        }
        (void)json_object_set_new(object, "siblings", siblings);
    }
    kv_json_text(object, "level", levels[level == TB_USUAL ? result->level : level]);
    if (level == TB_WEAK) {
        (void)json_object_set_new(object, "age",
                                  result->age == UINT64_MAX ? json_null() : json_real((double)result->age * 1e-6));
    }
    for (size_t i = 0; i < result->context_bytes; i++) {
        cairn_pack_printf(&hex, "%02x", ((const uint8_t *)result->context)[i]);
    }
    if (hex.bytes > 0) {
        (void)json_object_set_new(object, "context", json_string(cairn_pack_string(&hex)));
    }
    free(hex.data);
    return object;
}

/* `cairn lab` reads this. */
static void report_age(const kv *k, const tb_answer *result)
{
    if (k->options.level != TB_WEAK || k->options.json) {
        return;
    }
    if (result->age == UINT64_MAX) {
        (void)kv_report(0, "the age of this result is unknown");
    } else {
        (void)kv_report(0, "this may be %.3f s old", (double)result->age * 1e-6);
    }
}

static int print_read(const kv *k, const char *key, const tb_answer *result)
{
    const int code = result->value_count > 0 ? CAIRN_EXIT_OK : CAIRN_EXIT_FAILURE;

    if (k->options.json) {
        return kv_print_json(read_json(k, key, result), code);
    }
    report_age(k, result);
    for (uint32_t i = 0; i < result->value_count; i++) {
        print_value(k, &result->values[i]);
    }
    if (result->value_count == 0) {
        (void)kv_report(0, "%s: no such key", key);
    } else if (result->value_count > 1) {
        (void)kv_report(0,
                        "%s: %" PRIu32 " values were written concurrently; to replace them, pass the context "
                        "from get --json to put --context",
                        key, result->value_count);
    }
    return kv_flush(code);
}

/* field: the name of the outcome in JSON. */
static int print_written(const kv *k, const char *key, const char *field, const tb_answer *result)
{
    const bool done = result->status == CAIRN_OK;
    const int code = done ? CAIRN_EXIT_OK : CAIRN_EXIT_FAILURE;
    tb_version version = {0}; /* for a later cas; not every mode has one */

    if (done && result->token.count == 1) {
        version = result->value_count > 0 ? result->values[0].version : (tb_version){.number = result->token.seen[0]};
    }
    if (k->options.json) {
        json_t *object = json_object();

        kv_json_text(object, "key", key);
        kv_json_bool(object, field, done);
        if (version.number != 0) {
            add_version(object, version);
        }
        return kv_print_json(object, code);
    }
    if (version.number != 0) {
        print_version(version, '\n');
    } else if (!done) {
        (void)kv_report(0, "%s: %s", key,
                        result->status == CAIRN_E_MISMATCH ? "was changed since, or is not as expected"
                                                           : "no such key");
    }
    return kv_flush(code);
}

/* --- Reading --- */

/* A missing table is reported under its own name. */
static int fail_request(const kv *k, const char *key, const tb_answer *result)
{
    return kv_fail(k, result->status == CAIRN_E_NOT_FOUND || key[0] == '\0' ? k->options.table : key);
}

int kv_table_get(kv *k)
{
    const char *key = k->options.operands[0];
    cairn_saved_token saved;
    tb_request read = {
        .level = k->options.level, .token = &saved.token, .key = key, .key_bytes = strlen(key), .limit = 1};
    tb_answer result;
    int code = load_token(k, &saved);

    code = code == CAIRN_EXIT_OK ? kv_record_table_begin(k, NULL) : code;
    if (code != CAIRN_EXIT_OK) {
        return code;
    }
    if (k->recorded_table.revisions && read.level == TB_WEAK) {
        read.token = NULL; /* a history needs the replica's own revision, not what this client has seen */
    }
    if (cairn_client_table_access(&k->client, k->options.table, &read, &result, &k->error) != CAIRN_OK) {
        return fail_request(k, key, &result);
    }
    code = kv_record_table_end(k, key, NULL, &result);
    if (code == CAIRN_EXIT_OK && (read.token != NULL || saved.token.epoch == 0)) {
        code = save_token(k, &saved, &result.token);
    }
    return code == CAIRN_EXIT_OK ? print_read(k, key, &result) : code;
}

int kv_table_list(kv *k)
{
    const kv_options *o = &k->options;
    cairn_scan scan = {.prefix = o->operand_count > 0 ? o->operands[0] : "", .limit = o->limit};
    cairn_saved_token saved;
    tb_answer page;
    int code = load_token(k, &saved);

    while (code == CAIRN_EXIT_OK) {
        if (cairn_client_table_scan(&k->client, o->table, o->level, &saved.token, &scan, &page, &k->error) !=
            CAIRN_OK) {
            return fail_request(k, scan.prefix, &page);
        }
        for (uint32_t i = 0; i < page.value_count && code == CAIRN_EXIT_OK; i++) {
            if (o->json) {
                code = kv_print_json(value_json(&page.values[i]), code);
            } else {
                kv_print_bytes(page.values[i].key, page.values[i].key_bytes);
                (void)putchar('\t');
                print_value(k, &page.values[i]);
            }
        }
        code = code == CAIRN_EXIT_OK ? kv_flush(code) : code;
        if (code == CAIRN_EXIT_OK && scan.done) {
            report_age(k, &page);
            return save_token(k, &saved, &page.token);
        }
        saved.token = page.token;
    }
    return code;
}

/* --- Writing --- */

/* --context is pairs of hex digits. */
static int parse_context(const char *text, cairn_pack *context)
{
    if (strlen(text) % 2 != 0 || text[strspn(text, "0123456789abcdef")] != '\0') {
        return cairn_cli_usage_error("kv", "--context %s: not a context that get --json has printed", text);
    }
    for (; *text != '\0'; text += 2) {
        const char pair[] = {text[0], text[1], '\0'};
        const char *at = pair;
        uint64_t byte = 0;

        (void)cairn_take_hex(&at, &byte);
        cairn_pack_u8(context, (uint8_t)byte);
    }
    return cairn_pack_ok(context) ? CAIRN_EXIT_OK : kv_report(CAIRN_EXIT_FAILURE, "out of memory");
}

static int submit_write(kv *k, const tb_write *write, const char *field)
{
    cairn_saved_token saved;
    const tb_request request = {.writes = true, .write = write, .write_count = 1, .token = &saved.token};
    tb_answer result;
    int noted = load_token(k, &saved);

    noted = noted == CAIRN_EXIT_OK ? kv_record_table_begin(k, write) : noted;
    if (noted != CAIRN_EXIT_OK) {
        return noted;
    }
    if (cairn_client_table_access(&k->client, k->options.table, &request, &result, &k->error) != CAIRN_OK) {
        return fail_request(k, write->key, &result);
    }
    noted = kv_record_table_end(k, write->key, write, &result);
    noted = noted == CAIRN_EXIT_OK && result.status == CAIRN_OK ? save_token(k, &saved, &result.token) : noted;
    const int code = print_written(k, write->key, field, &result); /* even if it cannot be noted */

    return noted != CAIRN_EXIT_OK ? noted : code;
}

static int write_key(kv *k, tb_write_kind kind, const char *value, size_t bytes, const char *field)
{
    const kv_options *o = &k->options;
    cairn_pack context = {0};
    int code = parse_context(o->context != NULL ? o->context : "", &context);
    const tb_write write = {.kind = kind,
                            .key = o->operands[0],
                            .key_bytes = strlen(o->operands[0]),
                            .value = value,
                            .bytes = bytes,
                            .expected = o->modified,
                            .context = context.data,
                            .context_bytes = context.bytes};

    code = code == CAIRN_EXIT_OK ? submit_write(k, &write, field) : code;
    free(context.data);
    return code;
}

/* Also cas. */
int kv_table_put(kv *k)
{
    const bool compares = k->options.absent || k->options.has_modified;
    const char *value;
    size_t bytes;
    const int code = kv_read_value(k, &value, &bytes);

    return code == CAIRN_EXIT_OK ? write_key(k, compares ? TB_CAS : TB_PUT, value, bytes, compares ? "held" : "put")
                                 : code;
}

int kv_table_delete(kv *k)
{
    return write_key(k, TB_DELETE, NULL, 0, "deleted");
}

int kv_add(kv *k)
{
    return write_key(k, TB_ADD, k->options.operands[1], strlen(k->options.operands[1]), "added");
}

int kv_remove(kv *k)
{
    return write_key(k, TB_REMOVE, k->options.operands[1], strlen(k->options.operands[1]), "removed");
}
