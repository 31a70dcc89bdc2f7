/* Goal: the rules of semaphores and monitors that state.h and coord.h tell, also after the state went through bytes.
 * Method: each rule by a few commands; then thousands of random ones, after which nobody waits for what is free, and
 * nobody has what he may not have. */
#include "protocols/coord/state/state.h"
#include "support/unit.h"

#define SEMAPHORE "cairn/semaphore/s"
#define LOCK      "cairn/lock/m"
#define SESSIONS  8

static cairn_state_machine *s;
static cairn_applied a;
static cairn_response r;
static uint64_t sequence;

static cairn_status apply(cairn_request_op op, uint64_t session, const char *key, uint64_t number, const char *value)
{
    const uint64_t next = ++sequence;
    const cairn_question command = {.op = (uint8_t)op,
                                    .session = session,
                                    .sequence = next,
                                    .key = key,
                                    .number = number,
                                    .value = value,
                                    .bytes = value == NULL ? 0 : strlen(value),
                                    .ttl = 5,
                                    .nonce = next};

    CU_ASSERT_FATAL(cairn_state_apply(s, &command, &a) == CAIRN_OK);
    r = a.response;
    return r.status;
}

static void begin(uint64_t *sessions, int count)
{
    s = cairn_state_new();
    CU_ASSERT_FATAL(s != NULL);
    for (int i = 0; i < count; i++) {
        CU_ASSERT_FATAL(apply(CAIRN_OP_OPEN, 0, NULL, 0, NULL) == CAIRN_OK);
        sessions[i] = r.number;
    }
}

/* The state goes on as what was read back of it. */
static void through_bytes(const char *head)
{
    cairn_pack pack = {0};
    cairn_pack again = {0};
    cairn_state_machine *loaded = NULL;
    cairn_error error = {.text = ""};

    CU_ASSERT_FATAL(cairn_state_save(s, &pack) == CAIRN_OK);
    CU_ASSERT(head == NULL || memcmp(pack.data, head, strlen(head)) == 0);
    if (cairn_state_load(pack.data, pack.bytes, &loaded, &error) != CAIRN_OK) {
        fprintf(stderr, "%s\n", error.text);
        CU_FAIL_FATAL("load");
    }
    CU_ASSERT_FATAL(cairn_state_save(loaded, &again) == CAIRN_OK);
    CU_ASSERT(pack.bytes == again.bytes && memcmp(pack.data, again.data, pack.bytes) == 0);
    free(pack.data);
    free(again.data);
    cairn_state_free(s);
    s = loaded;
}

static bool exists(const char *key)
{
    const cairn_question request = {.op = CAIRN_OP_READ, .key = key};
    cairn_response found;

    CU_ASSERT_FATAL(cairn_state_read(s, &request, &found) == CAIRN_OK);
    return found.status == CAIRN_OK;
}

static void semaphores(void)
{
    uint64_t who[4];

    begin(who, 4);
    CU_ASSERT(apply(CAIRN_OP_SEMAPHORE, who[0], SEMAPHORE, 2, NULL) == CAIRN_OK && !r.waiting);
    const uint64_t first = r.number;
    CU_ASSERT(first == cairn_state_revision(s) && exists(SEMAPHORE "/0"));
    CU_ASSERT(apply(CAIRN_OP_SEMAPHORE, who[0], SEMAPHORE, 2, NULL) == CAIRN_E_STATE);
    CU_ASSERT(apply(CAIRN_OP_SEMAPHORE, who[1], SEMAPHORE, 3, NULL) == CAIRN_E_MISMATCH);
    CU_ASSERT(apply(CAIRN_OP_SEMAPHORE, who[1], SEMAPHORE, 2, NULL) == CAIRN_OK && !r.waiting && r.number > first);
    CU_ASSERT(apply(CAIRN_OP_SEMAPHORE, who[2], SEMAPHORE, 2, NULL) == CAIRN_OK && r.waiting);
    const uint64_t waits = sequence;
    CU_ASSERT(apply(CAIRN_OP_SEMAPHORE, who[3], SEMAPHORE, 2, NULL) == CAIRN_OK && r.waiting);
    through_bytes("cairn state 2\n");
    CU_ASSERT(apply(CAIRN_OP_UNLOCK, who[3], SEMAPHORE, 0, NULL) == CAIRN_OK && a.completion_count == 1);
    CU_ASSERT(a.completions[0].response.status == CAIRN_E_TIMEOUT);
    CU_ASSERT(apply(CAIRN_OP_UNLOCK, who[1], SEMAPHORE, first, NULL) == CAIRN_E_MISMATCH);
    CU_ASSERT(apply(CAIRN_OP_UNLOCK, who[0], SEMAPHORE, first, NULL) == CAIRN_OK && a.completion_count == 1);
    CU_ASSERT(a.completions[0].session == who[2] && a.completions[0].sequence == waits);
    CU_ASSERT(a.completions[0].response.number > first);
    CU_ASSERT(apply(CAIRN_OP_SEMAPHORE, who[3], SEMAPHORE, 2, NULL) == CAIRN_OK && r.waiting);
    CU_ASSERT(apply(CAIRN_OP_CLOSE, who[1], NULL, 0, NULL) == CAIRN_OK && a.completion_count == 1); /* who ends */
    CU_ASSERT(a.completions[0].session == who[3]);
    CU_ASSERT(apply(CAIRN_OP_CLOSE, who[2], NULL, 0, NULL) == CAIRN_OK);
    CU_ASSERT(apply(CAIRN_OP_CLOSE, who[3], NULL, 0, NULL) == CAIRN_OK && !exists(SEMAPHORE "/0"));
    CU_ASSERT(apply(CAIRN_OP_SEMAPHORE, who[0], SEMAPHORE, 7, NULL) == CAIRN_OK && !r.waiting); /* it is forgotten */
    cairn_state_free(s);
}

static void monitors(void)
{
    uint64_t who[4];
    uint64_t token;

    begin(who, 4);
    CU_ASSERT(apply(CAIRN_OP_LOCK, who[0], LOCK, 0, NULL) == CAIRN_OK);
    token = r.number;
    CU_ASSERT(apply(CAIRN_OP_AWAIT, who[1], LOCK, token, "full") == CAIRN_E_MISMATCH);
    CU_ASSERT(apply(CAIRN_OP_AWAIT, who[0], LOCK, token + 1, "full") == CAIRN_E_MISMATCH);
    CU_ASSERT(apply(CAIRN_OP_AWAIT, who[0], LOCK, token, "full") == CAIRN_OK && r.waiting && !exists(LOCK));
    const uint64_t waits = sequence;
    CU_ASSERT(apply(CAIRN_OP_LOCK, who[0], LOCK, 0, NULL) == CAIRN_E_STATE);
    CU_ASSERT(apply(CAIRN_OP_LOCK, who[1], LOCK, 0, NULL) == CAIRN_OK && !r.waiting);
    CU_ASSERT(apply(CAIRN_OP_AWAIT, who[1], LOCK, r.number, "full") == CAIRN_OK && r.waiting);
    CU_ASSERT(apply(CAIRN_OP_LOCK, who[2], LOCK, 0, NULL) == CAIRN_OK && !r.waiting);
    token = r.number;
    through_bytes("cairn state 2\n");
    CU_ASSERT(apply(CAIRN_OP_NOTIFY, who[3], LOCK, 0, "full") == CAIRN_E_MISMATCH);
    CU_ASSERT(apply(CAIRN_OP_NOTIFY, who[2], LOCK, 0, "empty") == CAIRN_OK && r.number == 0);
    CU_ASSERT(apply(CAIRN_OP_NOTIFY, who[2], LOCK, 1, "full") == CAIRN_OK && r.number == 1 && a.completion_count == 0);
    CU_ASSERT(apply(CAIRN_OP_UNLOCK, who[2], LOCK, token, NULL) == CAIRN_OK && a.completion_count == 1);
    CU_ASSERT(a.completions[0].session == who[0] && a.completions[0].sequence == waits);
    CU_ASSERT(a.completions[0].response.number > token);
    CU_ASSERT(apply(CAIRN_OP_UNLOCK, who[1], LOCK, 0, NULL) == CAIRN_OK && a.completion_count == 1); /* gives up */
    CU_ASSERT(a.completions[0].response.status == CAIRN_E_TIMEOUT);
    CU_ASSERT(apply(CAIRN_OP_NOTIFY, who[0], LOCK, 0, "full") == CAIRN_OK && r.number == 0);
    through_bytes("cairn state 1\n");
    cairn_state_free(s);
}

/* Every answer that waits comes once the others have left. */
static void random_runs(void)
{
    static const char *const conditions[] = {"a", "b"};
    uint64_t random = 88172645463325252u;

    for (int run = 0; run < 200; run++) {
        uint64_t who[SESSIONS];
        int open[SESSIONS] = {0};

        begin(who, SESSIONS);
        for (int i = 0; i < 100; i++) {
            random ^= random << 13;
            random ^= random >> 7;
            random ^= random << 17;
            const uint64_t session = random % SESSIONS;
            const uint64_t what = random / SESSIONS % 16;

            r.waiting = false;
            a.completion_count = 0;
            if (what < 4) {
                (void)apply(CAIRN_OP_SEMAPHORE, who[session], SEMAPHORE, 3, NULL);
            } else if (what < 8) {
                (void)apply(CAIRN_OP_LOCK, who[session], LOCK, 0, NULL);
            } else if (what < 10) {
                (void)apply(CAIRN_OP_UNLOCK, who[session], what == 8 ? SEMAPHORE : LOCK, 0, NULL);
            } else if (what < 13) {
                const cairn_question read = {.op = CAIRN_OP_READ, .key = LOCK};
                CU_ASSERT_FATAL(cairn_state_read(s, &read, &r) == CAIRN_OK);
                (void)apply(CAIRN_OP_AWAIT, who[session], LOCK, r.kv_count > 0 ? r.kvs->modified : 0,
                            conditions[what % 2]);
            } else if (what < 15) {
                (void)apply(CAIRN_OP_NOTIFY, who[session], LOCK, what % 2, conditions[random / 1000 % 2]);
            } else if (random % 5 == 0) {
                (void)apply(CAIRN_OP_CLOSE, who[session], NULL, 0, NULL);
            }
            open[session] += r.waiting;
            for (size_t j = 0; j < a.completion_count; j++) {
                for (int k = 0; k < SESSIONS; k++) {
                    open[k] -= who[k] == a.completions[j].session;
                }
            }
            if (i % 10 == 0) {
                through_bytes(NULL);
            }
        }
        for (int i = 0; i < SESSIONS; i++) {
            (void)apply(CAIRN_OP_CLOSE, who[i], NULL, 0, NULL);
            for (size_t j = 0; j < a.completion_count; j++) {
                for (int k = 0; k < SESSIONS; k++) {
                    open[k] -= who[k] == a.completions[j].session;
                }
            }
        }
        for (int i = 0; i < SESSIONS; i++) {
            CU_ASSERT(open[i] == 0);
        }
        CU_ASSERT(cairn_state_key_count(s) == 0);
        through_bytes("cairn state 1\n");
        cairn_state_free(s);
    }
}

UNIT_MAIN("state_places", {"semaphores", semaphores}, {"monitors", monitors}, {"random runs", random_runs})
