/* Goal: an acceptor never writes that it takes a promise or a vote back, and its log stays as it
 * was. Method: a log in a folder; a child opens it, appends a record that goes back, and writes. */
#include "protocols/paxos/log/log.h"
#include "support/broken.h"
#include "support/unit.h"

#include <stdlib.h>

static char folder[64];
static mp_record wrong;

typedef struct newest {
    px_ballot ballot;
    uint32_t generation;
    uint64_t records;
} newest;

static cairn_status look(void *context, const mp_record *record)
{
    newest *found = context;

    found->ballot = record->ballot > found->ballot ? record->ballot : found->ballot;
    found->generation = record->generation > found->generation ? record->generation : found->generation;
    found->records++;
    return CAIRN_OK;
}

static bool append(cairn_log *log, const mp_record *record)
{
    cairn_error error;
    uint64_t number = 0;

    if (cairn_log_append(log, record) != CAIRN_OK || !cairn_log_seal(log) || cairn_log_write(log, &error) != CAIRN_OK) {
        return false;
    }
    cairn_log_written(log, &number);
    return number == record->number;
}

/* Opens the log, or makes it, and appends these records. */
static newest go_on(const mp_record *records, size_t count)
{
    const cairn_log_options options = {.segment_bytes = 65536, .value_max = 1024};
    newest found = {0};
    cairn_log_found state;
    cairn_log *log = NULL;
    cairn_disk disk;
    uint64_t storage;
    cairn_error error = {CAIRN_OK, ""};
    bool well = cairn_disk_open(&disk, folder, &error) == CAIRN_OK &&
                cairn_log_open(&log, &disk, &options, look, &found, &state, &storage, &error) == CAIRN_OK;

    if (well && state == CAIRN_LOG_NONE) {
        well = cairn_log_create(&log, &disk, &options, 77, &error) == CAIRN_OK;
    }
    for (size_t i = 0; well && i < count; i++) {
        well = append(log, &records[i]);
    }
    if (!well) {
        fprintf(stderr, "%s\n", error.text);
        _exit(1);
    }
    cairn_log_close(log);
    cairn_disk_close(&disk);
    return found;
}

static void go_wrong(void)
{
    (void)go_on(&wrong, 1);
}

static void nothing_is_taken_back(void)
{
    const mp_record good[] = {
        {.number = 1, .kind = MP_RECORD_MEMBER, .generation = 2, .ballot = px_ballot_of(1, 0)},
        {.number = 2, .kind = MP_RECORD_PROMISE, .ballot = px_ballot_of(5, 1)},
        {.number = 3, .kind = MP_RECORD_VOTE, .ballot = px_ballot_of(5, 1), .slot = 1, .value.type = MP_NOOP},
        {.number = 4,
         .kind = MP_RECORD_VOTE,
         .ballot = px_ballot_of(5, 1),
         .slot = 2,
         .chosen = 1,
         .value.type = MP_NOOP}};
    const char *room = getenv("TMPDIR");
    char command[100];
    newest found;

    (void)snprintf(folder, sizeof folder, "%.40s/cairn-guard-XXXXXX", room != NULL ? room : "/tmp");
    CU_ASSERT_PTR_NOT_NULL_FATAL(mkdtemp(folder));
    (void)go_on(good, 4);
    wrong = (mp_record){.number = 1, .kind = MP_RECORD_PROMISE, .ballot = px_ballot_of(5, 0), .chosen = 1};
    CU_ASSERT_TRUE(is_broken(go_wrong, "a promise at ballot 5.0 after a promise of 5.1"));
    wrong = (mp_record){.number = 1, .kind = MP_RECORD_VOTE, .ballot = px_ballot_of(4, 2), .slot = 3, .chosen = 1};
    CU_ASSERT_TRUE(is_broken(go_wrong, "a vote at ballot 4.2 after a promise of 5.1"));
    wrong = (mp_record){.number = 1, .kind = MP_RECORD_VOTE, .ballot = px_ballot_of(6, 2), .slot = 1, .chosen = 1};
    CU_ASSERT_TRUE(is_broken(go_wrong, "a vote for slot 1, of which all up to 1 are chosen"));
    wrong = (mp_record){.number = 1, .kind = MP_RECORD_PROMISE, .ballot = px_ballot_of(6, 2)};
    CU_ASSERT_TRUE(is_broken(go_wrong, "slots up to 0 are chosen, after all up to 1 were"));
    wrong =
        (mp_record){.number = 1, .kind = MP_RECORD_MEMBER, .ballot = px_ballot_of(6, 2), .generation = 1, .chosen = 1};
    CU_ASSERT_TRUE(is_broken(go_wrong, "generation 1 after generation 2"));
    found = go_on(NULL, 0);
    CU_ASSERT(found.records == 4 && found.ballot == px_ballot_of(5, 1) && found.generation == 2);
    wrong = (mp_record){.number = 1, .kind = MP_RECORD_PROMISE, .ballot = px_ballot_of(6, 2), .chosen = 1};
    go_wrong(); /* this one is right */
    CU_ASSERT_EQUAL(go_on(NULL, 0).ballot, px_ballot_of(6, 2));
    (void)snprintf(command, sizeof command, "rm -r '%s'", folder);
    CU_ASSERT_EQUAL(system(command), 0); // NOLINT(cert-env33-c): the folder is this test's own
}

UNIT_MAIN("paxos_log_guard", {"nothing_is_taken_back", nothing_is_taken_back})
