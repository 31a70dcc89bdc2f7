/* A stored journal with ids by path still rolls its files back. The sample is from the job of
 * tests/sites/sshfs.sh at its second gate: `journal`, the files in `mount`, and in `wanted` those
 * of the snapshot. */
#include "foundation/os/path.h"
#include "support/journal_bed.h"
#include "transparent/journal/state.h"

#include <stdlib.h>

static char mount_point[CAIRN_PATH_BYTES];
static jn_sources sources;

static int read_payload(void *context, const jn_item *item, void *data)
{
    (void)context;
    return jn_read_payload(sources.directory, jn_name_of(&sources.items[item->source]), item->place, &item->entry,
                           data);
}

static jn_reach reach(void *context, const jn_entry *root)
{
    (void)context;
    return (root->flags & JN_BY_PATH) != 0 ? JN_HERE : JN_ELSEWHERE;
}

/* The files are now at another mount point. The last source of the plan is being read. */
static cairn_status add(void *context, const jn_entry *stored, const char *payload, uint64_t place, cairn_error *error)
{
    jn_plan *plan = context;
    jn_entry entry = *stored;

    (void)error;
    if (entry.kind == JN_ROOT && (entry.flags & JN_BY_PATH) != 0) {
        CU_ASSERT_NOT_EQUAL(entry.size, 0);
        payload = mount_point;
        entry.payload_bytes = (uint32_t)strlen(mount_point);
    }
    return jn_plan_add(plan, (uint32_t)plan->source_count - 1, &entry, payload, place) ? CAIRN_OK : CAIRN_E_NOMEM;
}

static void ids_by_path(void)
{
    char top[] = "/tmp/cairn-sample-XXXXXX";
    char directory[CAIRN_PATH_BYTES];
    _Atomic uint64_t clock = 0;
    jn_disk disk;

    MUST(mkdtemp(top) != NULL && chdir(top) == 0);
    USER("zstd -dqc '" CAIRN_SAMPLES "/journal-by-path.tar.zst' | tar -x --no-same-owner");
    (void)cairn_path_join(mount_point, top, "mount");
    sources =
        (jn_sources){.directory = cairn_path_join(directory, top, "journal"), .position = {1, 1}, .generation = 2};
    MUST(jn_find_sources(&sources, NULL, 0, NULL) == CAIRN_OK);
    jn_disk_init(&disk, 0);
    jn_plan plan = {.files = &disk.files,
                    .sample = jn_default_limits.sample,
                    .generation = 2,
                    .attempt = 1,
                    .sources = sources.items,
                    .read_payload = read_payload,
                    .reach = reach};

    for (size_t i = 0; i < sources.count; i++) {
        plan.source_count = i + 1;
        sources.items[i].is_distant = false; /* so that no difference is excused */
        CU_ASSERT_NOT_EQUAL(sources.headers[i].mount, 0);
        CU_ASSERT_EQUAL(jn_read_source(&sources, i, add, &plan, NULL), CAIRN_OK);
    }
    jn_writer *log = jn_writer_new(directory, (jn_name){"undo", 2, 1, 0}, &clock, &disk.files);

    CU_ASSERT_TRUE(log != NULL && jn_plan_check(&plan) && jn_plan_apply(&plan, &log->log));
    USER("diff -r wanted mount/out");
    jn_writer_end(log);
    jn_disk_forget(&disk);
    jn_plan_free(&plan);
    jn_free_sources(&sources);
    MUST(chdir("/") == 0);
    (void)cairn_remove_tree(top, NULL);
}

UNIT_MAIN("journal_sample", {"ids by path", ids_by_path})
