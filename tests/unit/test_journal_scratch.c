/* The stored log of a job script's temporary files. */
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
            item.path = path;
            item.offset += shift;
            status = jn_pack_extract(log, &item, NULL);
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

UNIT_MAIN("journal_scratch", {"reads the sample", reads_the_sample})
