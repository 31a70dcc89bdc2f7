/* Stored journals still roll their files back. A sample has `journal`, the files in `mount`, and in
 * `wanted` those of the snapshot. */
#include "foundation/base/checksum.h"
#include "foundation/os/file.h"
#include "foundation/os/path.h"
#include "support/journal_bed.h"
#include "transparent/journal/state.h"

#include <stdlib.h>
#include <sys/xattr.h>

static char mount_point[CAIRN_PATH_BYTES];
static jn_sources sources;
static uint32_t root_flags; /* of the volume that is in `mount` */
static jn_table old_inodes; /* by the present ones */

static int read_payload(void *context, const jn_item *item, void *data)
{
    (void)context;
    return jn_read_payload(sources.directory, sources.origins[item->source].name, item->log_offset, &item->entry, data);
}

static jn_reach reach(void *context, const jn_entry *root)
{
    (void)context;
    return (root->flags & JN_BY_PATH) == root_flags ? JN_HERE : JN_ELSEWHERE;
}

/* The files are now at another mount point. The last source of the plan is being read. */
static cairn_status add(void *context, const jn_entry *stored, const char *payload, uint64_t log_offset,
                        cairn_error *error)
{
    jn_plan *plan = context;
    jn_entry entry = *stored;

    (void)error;
    if (entry.kind == JN_ROOT && (entry.flags & JN_BY_PATH) == root_flags) {
        CU_ASSERT_NOT_EQUAL(entry.size, 0);
        payload = mount_point;
        entry.payload_bytes = (uint32_t)strlen(mount_point);
    }
    return jn_plan_add(plan, (uint32_t)plan->source_count - 1, &entry, payload, log_offset) ? CAIRN_OK : CAIRN_E_NOMEM;
}

/* A line of the file `inodes` has the old number of a path in `mount`. */
static void read_inodes(void)
{
    FILE *file = fopen("inodes", "re");
    char line[200];

    while (file != NULL && fgets(line, sizeof line, file) != NULL) {
        char path[CAIRN_PATH_BYTES];
        char *name;
        const uint32_t inode = (uint32_t)strtoul(line, &name, 10);
        jn_state state;

        name[strcspn(name, "\n")] = '\0';
        MUST(jn_look(cairn_path_join(path, mount_point, name + 1), &state) == 0 &&
             jn_table_set(&old_inodes, state.inode, 0, inode));
    }
    MUST(file == NULL || fclose(file) == 0);
}

/* A node that the undo makes must not pass for one that the sample's host has freed. */
static int look_as_before(void *context, const char *path, bool fresh, jn_state *state)
{
    const int failure = ((jn_disk *)context)->files.look(context, path, fresh, state);
    const uint32_t old = jn_table_get(&old_inodes, state->inode, 0);

    state->inode = old != 0 ? old : ~state->inode;
    return failure;
}

/* `is_lost`: the host has failed, and only the synced entries are left. */
static void roll_back(const char *unpack, uint64_t attempt, bool is_lost, const char *compare)
{
    char top[] = "/tmp/cairn-sample-XXXXXX";
    char directory[CAIRN_PATH_BYTES];
    _Atomic uint64_t clock = 0;
    jn_disk disk;

    MUST(mkdtemp(top) != NULL && chdir(top) == 0);
    USER(unpack);
    (void)cairn_path_join(mount_point, top, "mount");
    read_inodes();
    sources = (jn_sources){.directory = cairn_path_join(directory, top, "journal"),
                           .position = {.attempt = attempt, .generation = 1},
                           .generation = 2};
    MUST(jn_find_sources(&sources, NULL) == CAIRN_OK);
    jn_disk_init(&disk, 0);
    jn_files files = disk.files;

    files.look = look_as_before;
    jn_plan plan = {.files = &files,
                    .sample = jn_default_limits.sample,
                    .generation = 2,
                    .attempt = attempt,
                    .sources = sources.items,
                    .read_payload = read_payload,
                    .reach = reach};

    for (size_t i = 0; i < sources.count; i++) {
        plan.source_count = i + 1;
        sources.items[i].is_distant = is_lost && !sources.items[i].is_undo;
        CU_ASSERT_NOT_EQUAL(sources.headers[i].mount, 0);
        CU_ASSERT_EQUAL(jn_read_source(&sources, i, add, &plan, NULL), CAIRN_OK);
    }
    jn_writer *log = jn_writer_new(directory, (jn_name){"undo", 2, attempt, 0}, &clock, &disk.files);

    CU_ASSERT_TRUE(log != NULL && jn_plan_check(&plan) && jn_plan_apply(&plan, &log->log));
    USER(compare);
    jn_writer_end(log);
    jn_disk_forget(&disk);
    jn_plan_free(&plan);
    jn_free_sources(&sources);
    free(old_inodes.cells);
    old_inodes = (jn_table){0};
    MUST(chdir("/") == 0);
    (void)cairn_remove_tree(top, NULL);
}

#define UNPACK(sample) "zstd -dqc '" CAIRN_SAMPLES "/" sample ".tar.zst' | tar -x --no-same-owner"

/* The sample is from the job of tests/sites/sshfs.sh at its second gate. */
static void ids_by_path(void)
{
    root_flags = JN_BY_PATH;
    roll_back(UNPACK("journal-by-path"), 1, false, "diff -r wanted mount/out");
}

/* The job has filled a new directory and begun a series, of which the segment says nothing. Those
 * files stay. The directory has the inode of a removed one. */
static void unsynced_names(void)
{
    root_flags = 0;
    roll_back(UNPACK("journal-2"), 0, true,
              "cd mount/tmp/sample/out && rm cell-40 cell-50 new/one && rmdir new/deep new && "
              "diff -r ../../../../wanted .");
}

/* A killed shell has appended, overwritten, copied, moved and removed, and its last call has failed. */
static void results_of_calls(void)
{
    root_flags = 0;
    roll_back(UNPACK("journal-3"), 0, false, "diff -r wanted mount/tmp/sample3/out");
}

/* A killed program has appended to a file with reserved blocks, changed its attribute, and removed a
 * directory that had one. */
static void attributes(void)
{
    char probe[] = "/tmp/cairn-sample-XXXXXX";
    const int fd = mkstemp(probe);
    const bool has_both = fsetxattr(fd, "user.state", "", 0, 0) == 0 && fallocate(fd, FALLOC_FL_KEEP_SIZE, 0, 1) == 0;

    MUST(close(fd) == 0 && unlink(probe) == 0);
    if (!has_both) {
        printf("SKIPPED: /tmp lacks extended attributes or reserved blocks\n");
        return;
    }
    root_flags = 0;
    roll_back(UNPACK("journal-4"), 0, false,
              "cd mount/tmp/sample4/out && diff -r ../../../../wanted . && test $(stat -c %b log) -ge 2048 && "
              "test \"$(tar -c --xattrs log gone | grep -ac 'user.state=old')\" = 2");
}

static cairn_status keep_last(void *last, const jn_entry *entry, const char *payload, uint64_t log_offset,
                              cairn_error *error)
{
    (void)payload, (void)log_offset, (void)error;
    *(jn_entry *)last = *entry;
    return CAIRN_OK;
}

/* The sample is from "plain_writes log", which was killed while a tally counted its writes to
 * `log`. */
static void tallies(void)
{
    const jn_name name = {"segment", 1, 0, 0};
    char top[] = "/tmp/cairn-sample-XXXXXX";
    char *log = NULL;
    size_t bytes = 0;
    jn_entry last = {0};
    jn_header header;
    int64_t mtime;

    MUST(mkdtemp(top) != NULL && chdir(top) == 0);
    USER(UNPACK("journal-tallies"));
    MUST(cairn_file_read("log", SIZE_MAX, &log, &bytes, NULL) == CAIRN_OK &&
         jn_read_header(top, name, &header, &mtime, NULL) == CAIRN_OK);
    CU_ASSERT_EQUAL(jn_read_completed(top, name, &header, false, keep_last, &last, NULL), CAIRN_OK);
    MUST(last.offset + last.length == bytes);
    CU_ASSERT_EQUAL(last.digest, cairn_digest_of(log + last.offset, last.length).low);

    USER("truncate -s 4000 tallies-1-0-0"); /* as a power cut may leave it */
    CU_ASSERT_EQUAL(jn_read_completed(top, name, &header, true, keep_last, &last, NULL), CAIRN_OK);
    CU_ASSERT_TRUE(last.offset + last.length < bytes);
    free(log);
    MUST(chdir("/") == 0);
    (void)cairn_remove_tree(top, NULL);
}

/* The sample is from "plain_writes scatter", which was killed in its write to record 1000. */
static void grants(void)
{
    const jn_name name = {"segment", 1, 1, 0};
    char top[] = "/tmp/cairn-sample-XXXXXX";
    jn_entry last = {0};
    jn_header header;

    MUST(mkdtemp(top) != NULL && chdir(top) == 0);
    USER(UNPACK("journal-grants"));
    MUST(jn_read_header(top, name, &header, &(int64_t){0}, NULL) == CAIRN_OK);
    CU_ASSERT_EQUAL(jn_read_completed(top, name, &header, false, keep_last, &last, NULL), CAIRN_OK);
    CU_ASSERT_TRUE(jn_is_pending(&last));
    CU_ASSERT_EQUAL(last.offset, UINT64_C(1000) * 2048);
    MUST(chdir("/") == 0);
    (void)cairn_remove_tree(top, NULL);
}

static cairn_status add_ahead(void *ahead, const jn_entry *entry, const char *payload, uint64_t log_offset,
                              cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    (void)log_offset, (void)error;
    (void)snprintf(path, sizeof path, "%.*s", (int)entry->payload_bytes, entry->payload_bytes > 0 ? payload : "");
    MUST(entry->kind != JN_AHEAD || jn_ahead_load(ahead, path, entry->mode, entry));
    return CAIRN_OK;
}

/* The job has made `results` and appended "own" to a file there, and so has another job. */
static void what_is_ahead(void)
{
    const jn_name segment = {"segment", 1, 0, 0};
    const jn_name log = {"undo", 2, 0, 0};
    char top[] = "/tmp/cairn-sample-XXXXXX";
    jn_ahead ahead = {0};
    jn_entry last = {0};
    jn_header header;
    int64_t mtime;

    MUST(mkdtemp(top) != NULL && chdir(top) == 0);
    USER(UNPACK("journal-ahead"));
    MUST(jn_read_header(top, segment, &header, &mtime, NULL) == CAIRN_OK &&
         jn_read_entries(top, segment, &header, false, keep_last, &last, NULL) == CAIRN_OK);
    CU_ASSERT_TRUE((header.flags & JN_SYNCS_NAMES) != 0 && (last.flags & JN_PROMISES) != 0);
    MUST(jn_read_header(top, log, &header, &mtime, NULL) == CAIRN_OK &&
         jn_read_entries(top, log, &header, false, add_ahead, &ahead, NULL) == CAIRN_OK);
    const jn_ahead_node *directory = jn_ahead_find(&ahead, "/tmp/sample/results", 0);
    const jn_ahead_node *file = jn_ahead_find(&ahead, "/tmp/sample/results/summary", 0);

    CU_ASSERT_TRUE(directory != NULL && directory->left == JN_LEFT_DIRECTORY);
    CU_ASSERT_TRUE(file != NULL && file->bytes.count == 1 && jn_ranges_hull(&file->bytes).to == 4);
    jn_ahead_free(&ahead);
    MUST(chdir("/") == 0);
    (void)cairn_remove_tree(top, NULL);
}

UNIT_MAIN("journal_sample", {"tallies", tallies}, {"grants", grants}, {"what is ahead", what_is_ahead},
          {"ids by path", ids_by_path}, {"unsynced names", unsynced_names}, {"results of calls", results_of_calls},
          {"attributes", attributes})
