/* What a participant writes into its table, and what it makes of records that are damaged. */
#include "extras/tables/replication/txn/participant.h"
#include "support/unit.h"

#include <string.h>

#define ORIGIN "2pc 0 1 2 a b"

static cm_record example(void)
{
    cm_record record = {.state = CM_IN_DOUBT, .origin = ORIGIN, .origin_bytes = strlen(ORIGIN), .count = 3};

    record.keys[0] = (cm_key){.lock = CM_LOCKS "x", .lock_bytes = 12, .write = TB_PUT, .value = "17", .bytes = 2};
    record.keys[1] = (cm_key){.lock = CM_LOCKS "y", .lock_bytes = 12, .write = TB_DELETE};
    record.keys[2] = (cm_key){.lock = CM_LOCKS "z", .lock_bytes = 12};
    return record;
}

static void a_record_comes_back(void)
{
    cm_record before = example(), after;
    cairn_pack pack = {0};

    cm_record_pack(&pack, &before);
    CU_ASSERT_TRUE_FATAL(cm_record_read(pack.data, pack.bytes, &after));
    CU_ASSERT_EQUAL(after.state, CM_IN_DOUBT);
    CU_ASSERT_EQUAL(after.count, 3);
    CU_ASSERT_EQUAL(after.origin_bytes, strlen(ORIGIN));
    CU_ASSERT_EQUAL(memcmp(after.keys[0].value, "17", 2), 0);
    CU_ASSERT_EQUAL(after.keys[1].write, TB_DELETE);
    CU_ASSERT_EQUAL(after.keys[2].write, 0);
    free(pack.data);
}

/* Each record that is cut off is refused, and no changed byte leads out of it. */
static void damage_is_refused(void)
{
    cm_record before = example(), after;
    cairn_pack pack = {0};

    cm_record_pack(&pack, &before);
    for (size_t bytes = 0; bytes < pack.bytes; bytes++) {
        CU_ASSERT_FALSE(cm_record_read(pack.data, bytes, &after));
    }
    for (size_t i = 0; i < pack.bytes * 8; i++) {
        pack.data[i / 8] ^= (uint8_t)(1u << i % 8);
        if (cm_record_read(pack.data, pack.bytes, &after)) {
            for (uint32_t k = 0; k < after.count; k++) {
                CU_ASSERT_TRUE(after.keys[k].lock_bytes > sizeof CM_LOCKS - 1);
                CU_ASSERT_TRUE((const uint8_t *)after.keys[k].lock + after.keys[k].lock_bytes <=
                               pack.data + pack.bytes);
            }
        }
        pack.data[i / 8] ^= (uint8_t)(1u << i % 8);
    }
    free(pack.data);
}

/* All keys that a transaction may have fit into one request. */
static void requests_are_large_enough(void)
{
    static tb_write writes[TB_WRITES_MAX];
    static cm_record record;
    cairn_pack pack = {0};

    record.count = CM_KEYS_MAX;
    for (uint32_t i = 0; i < CM_KEYS_MAX; i++) {
        record.keys[i] = (cm_key){.lock = CM_LOCKS "x", .lock_bytes = 12, .seen = true, .write = TB_PUT, .value = ""};
    }
    CU_ASSERT_TRUE(cm_participant_writes(CM_LOCK, CM_RECORDS "1", (tb_version){0}, &record, &pack, writes) <
                   TB_WRITES_MAX);
    CU_ASSERT_TRUE(cm_participant_writes(CM_APPLY, CM_RECORDS "1", (tb_version){0}, &record, NULL, writes) <
                   TB_WRITES_MAX);
    CU_ASSERT_TRUE(cm_check_writes(record.keys, record.count, writes) < TB_WRITES_MAX);
}

UNIT_MAIN("commit_record", {"a record comes back", a_record_comes_back}, {"damage is refused", damage_is_refused},
          {"requests are large enough", requests_are_large_enough})
