/* The stored temporary files of a job script, and of a rank. */
#include "foundation/os/file.h"
#include "support/unit.h"
#include "transparent/journal/state.h"

#include <unistd.h>

static cairn_journal journal;
static char data[JN_PAYLOAD_BYTES];

/* Extracts the file with this last component, and returns its contents, or NULL. */
static const char *extract(const jn_scratch_log *log, const jn_scratch_items *set, const char *name, uint64_t shift)
{
    static char text[64];
    char path[CAIRN_PATH_BYTES];
    cairn_status status = CAIRN_E_NOT_FOUND;

    cairn_path_join(path, getenv("TMPDIR") != NULL ? getenv("TMPDIR") : "/tmp", "cairn-XXXXXX");
    int fd = mkstemp(path);

    for (size_t i = 0; fd >= 0 && i < set->count; i++) {
        jn_scratch_item item = set->items[i];

        if (strcmp(cairn_path_base(item.path), name) == 0) {
            item.offset += shift;
            status = jn_pack_extract(&journal.disk.files, log->directory, &item, path, NULL);
        }
    }
    jn_disk_forget(&journal.disk);
    (void)cairn_file_read_start(path, text, sizeof text);
    (void)unlink(path);
    cairn_close(&fd);
    return status == CAIRN_OK ? text : NULL;
}

static void reads_the_sample(void)
{
    jn_list_name name = {.number = 3, .attempt = 3};
    const jn_scratch_log log = {.journal = &journal, .directory = CAIRN_SAMPLES "/scratch", .lists = &name, .count = 1};
    jn_scratch_items set = {0};

    journal.data = data;
    jn_disk_init(&journal.disk, 0);
    CU_ASSERT_EQUAL_FATAL(jn_log_read(&log, true, &set, NULL), CAIRN_OK);
    CU_ASSERT_EQUAL(set.count, 3);
    const char *text = extract(&log, &set, "left", 0);
    CU_ASSERT(text != NULL && strcmp(text, "killed\n") == 0);
    text = extract(&log, &set, "outside", 0);
    CU_ASSERT(text != NULL && strcmp(text, "outside\n") == 0);
    CU_ASSERT_PTR_NULL(extract(&log, &set, "outside", 1)); /* other bytes are damage */
    jn_items_free(&set);
}

/* Attempt 1 is a list with a pack, and attempt 2 has the form of a segment. */
static void reads_those_of_ranks(void)
{
    jn_disk_init(&journal.disk, 0);
    for (uint64_t attempt = 1; attempt <= 2; attempt++) {
        const jn_name name = {"temporary", 1, attempt, 0};
        jn_scratch_items set = {0};
        jn_scratch_log log = {0};

        (void)jn_path(log.directory, CAIRN_SAMPLES "/temporary", name);
        CU_ASSERT_EQUAL(jn_temporary_read(NULL, CAIRN_SAMPLES "/temporary", name, &set, NULL), CAIRN_OK);
        const char *text = extract(&log, &set, "scratch", 0);

        CU_ASSERT_STRING_EQUAL(text != NULL ? text : "", "temporary\n");
        CU_ASSERT_PTR_NULL(extract(&log, &set, "scratch", 1));
        jn_items_free(&set);
    }
}

UNIT_MAIN("journal_scratch", {"reads those of ranks", reads_those_of_ranks}, {"reads the sample", reads_the_sample})
