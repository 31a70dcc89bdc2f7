/* Goal: questions about tables, their answers and the records of tables come back as they were; bytes
 * that are cut or changed do no harm.
 * Method: one of each with every field; all of its beginnings; random changes, 20,000 of each. */
#include "extras/tables/replication/common/bytes.h"
#include "support/unit.h"

#include <stdlib.h>

static uint64_t rng_state = 0x9e3779b97f4a7c15u;
static uint64_t rng(void)
{
    rng_state ^= rng_state << 13;
    rng_state ^= rng_state >> 7;
    rng_state ^= rng_state << 17;
    return rng_state;
}

typedef bool (*decoder)(const void *data, size_t bytes);

static tb_question question;
static tb_parts parts;
static tb_answer answer;
static tb_values values;
static tb_record record;

static bool decode_question(const void *data, size_t bytes)
{
    return tb_question_decode(data, bytes, &question, &parts);
}

static bool decode_answer(const void *data, size_t bytes)
{
    return tb_answer_decode(data, bytes, &answer, &values);
}

static bool decode_record(const void *data, size_t bytes)
{
    return tb_record_decode(data, bytes, &record);
}

/* Each copy has its own memory, so that a reader that goes too far is noticed. */
static bool decode_copy(decoder decode, const uint8_t *data, size_t bytes)
{
    uint8_t *copy = malloc(bytes + (bytes == 0));
    bool good;

    memcpy(copy, data, bytes);
    good = decode(copy, bytes);
    free(copy);
    return good;
}

static void abuse(decoder decode, cairn_pack *pack)
{
    for (size_t i = 0; i < pack->bytes; i++) {
        CU_ASSERT(!decode_copy(decode, pack->data, i));
    }
    for (int i = 0; i < 20000; i++) {
        uint8_t *at = pack->data + rng() % pack->bytes;
        uint8_t old = *at;

        *at = (uint8_t)(rng() % 3 == 0 ? 0xff : rng());
        (void)decode_copy(decode, pack->data, pack->bytes);
        *at = old;
    }
    CU_ASSERT(decode(pack->data, pack->bytes));
    cairn_pack_u8(pack, 0);
    CU_ASSERT(!decode_copy(decode, pack->data, pack->bytes));
}

static void questions(void)
{
    const tb_write writes[] = {
        {.kind = TB_CAS, .key = "a", .key_bytes = 1, .value = "one", .bytes = 3, .expected = {5, 6}},
        {.kind = TB_PUT, .key = "b", .key_bytes = 1, .value = "", .context = "seen", .context_bytes = 4}};
    const tb_token token = {.epoch = 3, .count = 2, .seen = {8, 9}};
    tb_question in = {.topic = TB_TOPIC_DATA, .table = "one", .at = TB_NOBODY, .patience = 400};
    cairn_pack pack = {0};

    in.request =
        (tb_request){.client = 1, .sequence = 2, .writes = true, .write_count = 2, .write = writes, .token = &token};
    tb_question_encode(&pack, &in);
    CU_ASSERT_FATAL(decode_question(pack.data, pack.bytes));
    CU_ASSERT(question.request.write_count == 2 && question.request.sequence == 2 && question.patience == 400);
    CU_ASSERT(question.request.write[0].expected.number == 5 && question.request.write[0].expected.replica == 6);
    CU_ASSERT(question.request.write[0].context == NULL && question.request.write[1].context_bytes == 4);
    CU_ASSERT(question.request.token->epoch == 3 && question.request.token->seen[1] == 9);
    abuse(decode_question, &pack);

    pack.bytes = 0;
    in.request = (tb_request){.level = TB_WEAK, .prefix = true, .key = "", .after = "k", .after_bytes = 1, .limit = 7};
    tb_question_encode(&pack, &in);
    CU_ASSERT_FATAL(decode_question(pack.data, pack.bytes));
    CU_ASSERT(question.request.prefix && question.request.limit == 7 && question.request.after[0] == 'k');
    abuse(decode_question, &pack);

    pack.bytes = 0;
    in = (tb_question){
        .topic = TB_TOPIC_CREATE, .table = "one", .mode = TB_ANY_LAZY, .merge = TB_SIBLINGS, .command = "sort -u"};
    tb_question_encode(&pack, &in);
    CU_ASSERT_FATAL(decode_question(pack.data, pack.bytes));
    CU_ASSERT(question.mode == TB_ANY_LAZY && strcmp(question.command, "sort -u") == 0);
    abuse(decode_question, &pack);
    free(pack.data);
}

static void answers(void)
{
    const tb_value found[] = {{.key = "a", .key_bytes = 1, .value = "one", .bytes = 3, .version = {7, 1}},
                              {.key = "a", .key_bytes = 1, .value = "two", .bytes = 3, .version = {7, 2}}};
    const tb_answer in = {.status = CAIRN_E_MISMATCH,
                          .text = "why",
                          .elsewhere = 2,
                          .values = found,
                          .value_count = 2,
                          .more = true,
                          .context = "c",
                          .context_bytes = 1,
                          .age = 12,
                          .token = {.epoch = 1, .count = 1, .seen = {7}}};
    cairn_pack pack = {0};

    tb_answer_encode(&pack, &in);
    CU_ASSERT_FATAL(decode_answer(pack.data, pack.bytes));
    CU_ASSERT(answer.status == CAIRN_E_MISMATCH && strcmp(answer.text, "why") == 0 && answer.elsewhere == 2);
    CU_ASSERT(answer.value_count == 2 && answer.values[1].version.replica == 2 && answer.more && answer.age == 12);
    CU_ASSERT(memcmp(answer.values[1].value, "two", 3) == 0 && answer.token.seen[0] == 7);
    abuse(decode_answer, &pack);
    free(pack.data);
    free(values.list);
}

static void records(void)
{
    const tb_record in = {
        .mode = TB_ANY_EAGER,
        .merge = TB_SIBLINGS,
        .copies = 2,
        .view = {.epoch = 4, .primary = TB_NOBODY, .count = 2, .members = {{0, 1, false}, {3, 9, true}}}};
    const tb_record merged = {.mode = TB_ANY_LAZY, .merge = TB_SIBLINGS, .command = "sort -u"};
    cairn_pack pack = {0};

    tb_record_encode(&pack, &in);
    CU_ASSERT_FATAL(decode_record(pack.data, pack.bytes));
    CU_ASSERT(record.mode == TB_ANY_EAGER && record.copies == 2 && record.view.epoch == 4 && record.view.count == 2);
    CU_ASSERT(record.view.members[1].id == 3 && record.view.members[1].generation == 9 &&
              record.view.members[1].joining);
    abuse(decode_record, &pack);
    pack.bytes = 0;
    tb_record_encode(&pack, &merged);
    CU_ASSERT_FATAL(decode_record(pack.data, pack.bytes));
    CU_ASSERT(strcmp(record.command, "sort -u") == 0);
    abuse(decode_record, &pack);
    free(pack.data);
}

static void names(void)
{
    CU_ASSERT(tb_name_is_good("a") && tb_name_is_good("Prices-2.eu_1"));
    CU_ASSERT(!tb_name_is_good("") && !tb_name_is_good("..") && !tb_name_is_good("a/b") && !tb_name_is_good("a b"));
}

UNIT_MAIN("table_bytes", {"questions", questions}, {"answers", answers}, {"records", records}, {"names", names})
