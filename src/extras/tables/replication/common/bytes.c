#include "extras/tables/replication/common/bytes.h"

#include "foundation/base/array.h"

#include <string.h>

enum { ENCODING = 1 };

/* ---------------------------------------------------------------- names */

const char *tb_mode_name(tb_mode mode)
{
    static const char *const names[] = {"?", "eager primary", "lazy primary", "eager any", "lazy any"};

    return names[mode >= TB_PRIMARY_EAGER && mode <= TB_ANY_LAZY ? mode : 0];
}

const char *tb_merge_name(tb_merge merge)
{
    static const char *const names[] = {"?", "siblings", "last", "counter", "set"};

    return names[merge >= TB_SIBLINGS && merge <= TB_SET ? merge : 0];
}

bool tb_name_is_good(const char *name)
{
    static const char good[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";
    size_t length = strnlen(name, TB_NAME_MAX + 1);

    return length > 0 && length <= TB_NAME_MAX && strspn(name, good) == length && strspn(name, ".") < length;
}

/* ---------------------------------------------------------------- parts */

static void put_version(cairn_pack *pack, tb_version version)
{
    cairn_pack_u64(pack, version.number);
    cairn_pack_u32(pack, version.replica);
}

static tb_version get_version(cairn_unpack *from)
{
    uint64_t number = cairn_unpack_u64(from);

    return (tb_version){.number = number, .replica = cairn_unpack_u32(from)};
}

static void put_token(cairn_pack *pack, const tb_token *token)
{
    uint32_t count = token == NULL ? 0 : token->count;

    cairn_pack_u64(pack, token == NULL ? 0 : token->epoch);
    cairn_pack_u32(pack, count);
    for (uint32_t i = 0; i < count; i++) {
        cairn_pack_u64(pack, token->seen[i]);
    }
}

static void get_token(cairn_unpack *from, tb_token *token)
{
    *token = (tb_token){.epoch = cairn_unpack_u64(from)};
    token->count = cairn_unpack_u32(from);
    if (token->count > TB_REPLICAS_MAX) {
        from->bad = true;
        token->count = 0;
    }
    for (uint32_t i = 0; i < token->count; i++) {
        token->seen[i] = cairn_unpack_u64(from);
    }
}

/* With its NUL: a decoded one points into the bytes. */
static void put_command(cairn_pack *pack, const char *command)
{
    const char *text = command == NULL ? "" : command;

    cairn_pack_text(pack, text, strlen(text) + 1);
}

static const char *get_command(cairn_unpack *from, tb_mode mode, tb_merge merge)
{
    size_t length;
    const char *command = (const char *)cairn_unpack_text(from, &length);

    if (command == NULL || length == 0 || length > TB_COMMAND_MAX + 1 || strnlen(command, length) != length - 1 ||
        (length > 1 && (mode != TB_ANY_LAZY || merge != TB_SIBLINGS))) {
        from->bad = true;
        return "";
    }
    return command;
}

/* ---------------------------------------------------------------- records */

void tb_record_encode(cairn_pack *pack, const tb_record *record)
{
    const tb_view *view = &record->view;

    cairn_pack_u8(pack, ENCODING);
    cairn_pack_u8(pack, (uint8_t)record->mode);
    cairn_pack_u8(pack, (uint8_t)record->merge);
    cairn_pack_u32(pack, record->copies);
    cairn_pack_u64(pack, view->epoch);
    cairn_pack_u32(pack, view->primary);
    cairn_pack_u32(pack, view->count);
    for (uint32_t i = 0; i < view->count; i++) {
        cairn_pack_u32(pack, view->members[i].id);
        cairn_pack_u32(pack, view->members[i].generation);
        cairn_pack_u8(pack, view->members[i].joining ? 1 : 0);
    }
    put_command(pack, record->command);
}

bool tb_record_decode(const void *data, size_t bytes, tb_record *record)
{
    cairn_unpack from = {.data = data, .bytes = bytes};
    bool known = cairn_unpack_u8(&from) == ENCODING;
    tb_view *view = &record->view;
    const char *command;

    *record = (tb_record){.mode = (tb_mode)cairn_unpack_u8(&from)};
    record->merge = (tb_merge)cairn_unpack_u8(&from);
    record->copies = cairn_unpack_u32(&from);
    view->epoch = cairn_unpack_u64(&from);
    view->primary = cairn_unpack_u32(&from);
    view->count = cairn_unpack_u32(&from);
    if (!known || from.bad || view->count > TB_REPLICAS_MAX) {
        return false;
    }
    for (uint32_t i = 0; i < view->count; i++) {
        view->members[i].id = cairn_unpack_u32(&from);
        view->members[i].generation = cairn_unpack_u32(&from);
        view->members[i].joining = cairn_unpack_u8(&from) != 0;
        if (i > 0 && view->members[i].id <= view->members[i - 1].id) {
            return false;
        }
    }
    command = get_command(&from, record->mode, record->merge);
    memcpy(record->command, command, strlen(command) + 1);
    return !from.bad && from.at == from.bytes && record->mode >= TB_PRIMARY_EAGER && record->mode <= TB_ANY_LAZY;
}

/* ---------------------------------------------------------------- questions */

static void put_write(cairn_pack *pack, const tb_write *write)
{
    cairn_pack_u8(pack, (uint8_t)write->kind);
    cairn_pack_text(pack, write->key, write->key_bytes);
    cairn_pack_text(pack, write->value, write->bytes);
    put_version(pack, write->expected);
    cairn_pack_text(pack, write->context, write->context_bytes);
}

static void get_write(cairn_unpack *from, tb_write *write)
{
    *write = (tb_write){.kind = (tb_write_kind)cairn_unpack_u8(from)};
    write->key = (const char *)cairn_unpack_text(from, &write->key_bytes);
    write->value = cairn_unpack_text(from, &write->bytes);
    write->expected = get_version(from);
    write->context = cairn_unpack_text(from, &write->context_bytes);
    write->context = write->context_bytes == 0 ? NULL : write->context;
    from->bad = from->bad || write->kind < TB_PUT || write->kind > TB_CHECK || write->key_bytes == 0 ||
                write->key_bytes > TB_KEY_MAX || write->bytes > TB_VALUE_MAX;
}

static void put_request(cairn_pack *pack, const tb_request *request)
{
    cairn_pack_u64(pack, request->client);
    cairn_pack_u64(pack, request->sequence);
    put_token(pack, request->token);
    cairn_pack_u8(pack, request->writes ? 1 : 0);
    if (request->writes) {
        cairn_pack_u32(pack, request->write_count);
        for (uint32_t i = 0; i < request->write_count; i++) {
            put_write(pack, &request->write[i]);
        }
        return;
    }
    cairn_pack_u8(pack, (uint8_t)request->level);
    cairn_pack_u8(pack, request->prefix ? 1 : 0);
    cairn_pack_u32(pack, request->limit);
    cairn_pack_text(pack, request->key, request->key_bytes);
    cairn_pack_u8(pack, request->after != NULL ? 1 : 0);
    cairn_pack_text(pack, request->after, request->after == NULL ? 0 : request->after_bytes);
}

static void get_read(cairn_unpack *from, tb_request *request)
{
    bool behind;

    request->level = (tb_level)cairn_unpack_u8(from);
    request->prefix = cairn_unpack_u8(from) != 0;
    request->limit = cairn_unpack_u32(from);
    request->key = (const char *)cairn_unpack_text(from, &request->key_bytes);
    behind = cairn_unpack_u8(from) != 0;
    request->after = (const char *)cairn_unpack_text(from, &request->after_bytes);
    from->bad = from->bad || request->level < TB_STRONG || request->level > TB_USUAL ||
                request->key_bytes > TB_KEY_MAX || request->after_bytes > TB_KEY_MAX ||
                (request->key_bytes == 0 && !request->prefix);
    request->after = behind ? request->after : NULL;
}

static void get_request(cairn_unpack *from, tb_request *request, tb_parts *parts)
{
    request->client = cairn_unpack_u64(from);
    request->sequence = cairn_unpack_u64(from);
    get_token(from, &parts->token);
    request->token = &parts->token;
    request->writes = cairn_unpack_u8(from) != 0;
    if (!request->writes) {
        get_read(from, request);
        return;
    }
    request->write = parts->writes;
    request->write_count = cairn_unpack_u32(from);
    if (request->write_count == 0 || request->write_count > TB_WRITES_MAX) {
        from->bad = true;
        request->write_count = 0;
    }
    for (uint32_t i = 0; i < request->write_count; i++) {
        get_write(from, &parts->writes[i]);
    }
}

void tb_question_encode(cairn_pack *pack, const tb_question *question)
{
    cairn_pack_u8(pack, ENCODING);
    cairn_pack_u8(pack, (uint8_t)question->topic);
    cairn_pack_text(pack, question->table, strlen(question->table));
    cairn_pack_u32(pack, question->at);
    cairn_pack_u32(pack, question->patience);
    if (question->topic == TB_TOPIC_CREATE) {
        cairn_pack_u8(pack, (uint8_t)question->mode);
        cairn_pack_u8(pack, (uint8_t)question->merge);
        cairn_pack_u32(pack, question->copies);
        put_command(pack, question->command);
    } else if (question->topic == TB_TOPIC_DATA) {
        put_request(pack, &question->request);
    }
}

bool tb_question_decode(const void *data, size_t bytes, tb_question *question, tb_parts *parts)
{
    cairn_unpack from = {.data = data, .bytes = bytes};
    bool known = cairn_unpack_u8(&from) == ENCODING;
    const uint8_t *name;
    size_t length;

    memset(question, 0, sizeof *question);
    question->topic = (tb_topic)cairn_unpack_u8(&from);
    name = cairn_unpack_text(&from, &length);
    if (!known || name == NULL || length > TB_NAME_MAX) {
        return false;
    }
    memcpy(question->table, name, length);
    question->at = cairn_unpack_u32(&from);
    question->patience = cairn_unpack_u32(&from);
    if (question->topic == TB_TOPIC_CREATE) {
        question->mode = (tb_mode)cairn_unpack_u8(&from);
        question->merge = (tb_merge)cairn_unpack_u8(&from);
        question->copies = cairn_unpack_u32(&from);
        question->command = get_command(&from, question->mode, question->merge);
        from.bad = from.bad || question->mode < TB_PRIMARY_EAGER || question->mode > TB_ANY_LAZY ||
                   question->merge < TB_SIBLINGS || question->merge > TB_SET;
    } else if (question->topic == TB_TOPIC_DATA) {
        get_request(&from, &question->request, parts);
    }
    return !from.bad && from.at == from.bytes && question->topic >= TB_TOPIC_DATA &&
           question->topic <= TB_TOPIC_STATUS && tb_name_is_good(question->table);
}

/* ---------------------------------------------------------------- answers */

void tb_answer_encode(cairn_pack *pack, const tb_answer *answer)
{
    const char *text = answer->text == NULL ? "" : answer->text;

    cairn_pack_u8(pack, ENCODING);
    cairn_pack_u8(pack, (uint8_t)answer->status);
    cairn_pack_text(pack, text, strlen(text) + 1);
    cairn_pack_u32(pack, answer->elsewhere);
    cairn_pack_u32(pack, answer->value_count);
    for (uint32_t i = 0; i < answer->value_count; i++) {
        const tb_value *value = &answer->values[i];

        cairn_pack_text(pack, value->key, value->key_bytes);
        cairn_pack_text(pack, value->value, value->bytes);
        put_version(pack, value->version);
    }
    cairn_pack_u8(pack, answer->more ? 1 : 0);
    cairn_pack_text(pack, answer->context, answer->context_bytes);
    cairn_pack_u8(pack, (uint8_t)answer->level);
    cairn_pack_u64(pack, answer->age);
    put_token(pack, &answer->token);
}

bool tb_answer_decode(const void *data, size_t bytes, tb_answer *answer, tb_values *values)
{
    enum { VALUE_LEAST = 20 }; /* bytes of an empty one */
    cairn_unpack from = {.data = data, .bytes = bytes};
    bool known = cairn_unpack_u8(&from) == ENCODING;
    size_t length;

    *answer = (tb_answer){.status = (cairn_status)cairn_unpack_u8(&from)};
    answer->text = (const char *)cairn_unpack_text(&from, &length);
    answer->elsewhere = cairn_unpack_u32(&from);
    answer->value_count = cairn_unpack_u32(&from);
    if (!known || from.bad || length == 0 || answer->text[length - 1] != '\0' ||
        answer->value_count > cairn_unpack_left(&from) / VALUE_LEAST ||
        !CAIRN_RESERVE(values->list, values->room, answer->value_count)) {
        return false;
    }
    for (uint32_t i = 0; i < answer->value_count; i++) {
        tb_value *value = &values->list[i];

        value->key = (const char *)cairn_unpack_text(&from, &value->key_bytes);
        value->value = cairn_unpack_text(&from, &value->bytes);
        value->version = get_version(&from);
    }
    answer->values = values->list;
    answer->more = cairn_unpack_u8(&from) != 0;
    answer->context = cairn_unpack_text(&from, &answer->context_bytes);
    answer->level = (tb_level)cairn_unpack_u8(&from);
    answer->age = cairn_unpack_u64(&from);
    get_token(&from, &answer->token);
    return !from.bad && from.at == from.bytes && answer->status <= CAIRN_E_ROLLBACK && answer->level <= TB_WEAK;
}
