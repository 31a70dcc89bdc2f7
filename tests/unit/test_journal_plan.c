/* Plans from made-up entries about real files: each invariant stops a plan that violates it, and the
 * work grows in proportion to the journal. The core is compiled with a call in each basic block, so
 * the work is counted and not timed. */
#include "foundation/base/array.h"
#include "support/journal_bed.h"
#include "transparent/journal/core/plan.h"
#include "transparent/journal/store/disk.h"

#define SMALL  250U
#define FACTOR 8U

static uint64_t operations;

// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl*,readability-identifier-naming): given names
void __sanitizer_cov_trace_pc(void);
void *__real_memmove(void *to, const void *from, size_t bytes);
void *__wrap_memmove(void *to, const void *from, size_t bytes);

void __sanitizer_cov_trace_pc(void)
{
    operations++;
}

void *__wrap_memmove(void *to, const void *from, size_t bytes)
{
    operations += bytes;
    return __real_memmove(to, from, bytes);
}
// NOLINTEND(bugprone-reserved-identifier,cert-dcl*,readability-identifier-naming)

static char top[64];
static jn_disk disk;
static jn_files files;
static jn_source sources[SMALL * FACTOR];
static jn_plan plan;
static uint32_t writer; /* the source of the next entries */
static unsigned logged;
static double reached; /* the phase, and its fraction */

/* Every old byte is an "o". */
static int read_payload(void *context, const jn_item *item, void *data)
{
    (void)context;
    memset(data, 'o', item->entry.length);
    return 0;
}

static jn_reach reach(void *context, const jn_entry *root)
{
    return (void)context, (void)root, JN_HERE;
}

static void progress(void *context, jn_phase phase, double fraction)
{
    (void)context;
    MUST((double)phase + fraction > reached && fraction <= 1);
    reached = (double)phase + fraction;
}

/* The kernel passes over all of the data to find its end. */
static int find_data(void *context, const char *path, uint64_t offset, jn_range *data)
{
    const int failure = disk.files.find_data(context, path, offset, data);

    operations += data->to - data->from;
    return failure;
}

static int no_sync(void *context, const char *path)
{
    return (void)context, (void)path, 0;
}

static uint64_t stamp(void *context)
{
    return (void)context, 0;
}

static uint64_t put(void *context, const jn_entry *entry, const void *payload, uint64_t place)
{
    return (void)context, (void)entry, (void)payload, (void)place, ++logged;
}

static int commit(void *context, bool sync)
{
    return (void)context, (void)sync, 0;
}

static const jn_log undo_log = {.stamp = stamp, .put = put, .commit = commit};

static jn_id id_of(const char *path)
{
    struct stat about;

    MUST(lstat(path, &about) == 0);
    return (jn_id){16 | (about.st_mode >> 12), about.st_ino};
}

static void add(jn_entry entry, const char *text)
{
    entry.stamp = plan.item_count;
    entry.payload_bytes = (uint32_t)strlen(text);
    sources[writer].rank = writer;
    sources[writer].generation = 1;
    sources[writer].mtime = INT64_MAX;
    plan.source_count = jn_max(plan.source_count, writer + 1);
    MUST(jn_plan_add(&plan, writer, &entry, text, plan.item_count));
}

static void add_slot(jn_kind kind, uint32_t flags, const char *name, jn_id node)
{
    add((jn_entry){.kind = kind, .flags = flags, .node = node, .parent = id_of(".")}, name);
}

static void begin(void)
{
    (void)snprintf(top, sizeof top, "%s/cairn-plan-XXXXXX", access("/dev/shm", W_OK) == 0 ? "/dev/shm" : "/tmp");
    MUST(mkdtemp(top) != NULL && chdir(top) == 0);
    jn_disk_init(&disk, 0);
    files = disk.files;
    files.sync = no_sync;
    files.find_data = find_data;
    memset(sources, 0, sizeof sources);
    plan = (jn_plan){.files = &files,
                     .sample = 4096,
                     .generation = 2,
                     .sources = sources,
                     .read_payload = read_payload,
                     .reach = reach,
                     .progress = progress};
    writer = logged = 0;
    reached = 0;
    add((jn_entry){.kind = JN_ROOT, .node = id_of(".")}, top);
}

static void end(void)
{
    jn_plan_free(&plan);
    jn_disk_forget(&disk);
    MUST(chdir("/") == 0);
    (void)cairn_remove_tree(top, NULL);
}

/* Every present byte is an "n". */
static jn_id make_file(const char *name, uint32_t bytes)
{
    FILE *file = fopen(name, "we");

    MUST(file != NULL);
    for (uint32_t i = 0; i < bytes; i++) {
        (void)fputc('n', file);
    }
    MUST(fclose(file) == 0);
    return id_of(name);
}

static const char *name_of(uint32_t number)
{
    static char name[16];

    (void)snprintf(name, sizeof name, "%u", number);
    return name;
}

static void add_write(jn_id file, uint32_t flags, uint64_t offset, uint64_t size)
{
    add((jn_entry){.kind = JN_CHANGE,
                   .flags = JN_WRITE | JN_DONE | JN_DIGEST | flags,
                   .node = file,
                   .offset = offset,
                   .length = 1,
                   .size = size,
                   .digest = files.digest("n", 1)},
        "");
}

static jn_id add_old_file(const char *name, uint32_t old_size, uint32_t size, uint32_t flags)
{
    const jn_id file = make_file(name, size);

    add_slot(JN_SEEN, 0, name, file);
    add((jn_entry){.kind = JN_FILE, .flags = flags, .node = file, .size = old_size}, "");
    return file;
}

static void add_new(const char *name)
{
    add_slot(JN_NAME, JN_CREATES, name, (jn_id){0});
    add_slot(JN_SEEN, JN_CREATES, name, id_of(name));
}

/* ---------------------------------------------------------------- journals of any length */

static void scatter(uint32_t count, uint32_t ranks)
{
    const jn_id file = add_old_file("table", 4 * count, 4 * count, 0);

    for (uint64_t i = 0; i < 2 * (uint64_t)count; i++) {
        const uint64_t block = i * 7919 % count * 4;

        writer = (uint32_t)(i % ranks);
        if (i < count) {
            add((jn_entry){.kind = JN_BYTES, .node = file, .offset = block, .length = 4}, "");
        }
        add_write(file, 0, block + (i / count * 2), 4 * (uint64_t)count);
    }
}

static void scattered_writes(uint32_t count)
{
    scatter(count, 1);
}

static void writes_of_many_ranks(uint32_t count)
{
    scatter(count, count);
}

static void writes_of_a_lost_host(uint32_t count)
{
    scatter(count, 1);
    sources[0].is_distant = true;
}

static void new_files(uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        const jn_id file = make_file(name_of(i), 1);

        add_new(name_of(i));
        add((jn_entry){.kind = JN_CHANGE, .flags = JN_CREATES | JN_SETTLED | JN_BORN, .node = file}, "");
        add_write(file, 0, 0, 0);
    }
}

static void removed_files(uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        const jn_id file = {16 | (S_IFREG >> 12), JN_END - i};

        add((jn_entry){.kind = JN_MODE, .flags = JN_REMOVES, .node = file, .mode = 0644}, "");
        add((jn_entry){.kind = JN_FILE, .node = file, .size = 3}, "");
        add((jn_entry){.kind = JN_BYTES, .node = file, .length = 3}, "");
        add((jn_entry){.kind = JN_CHANGE, .flags = JN_REMOVES | JN_SHRINKS, .node = file, .length = JN_END}, "");
        add_slot(JN_NAME, JN_REMOVES | JN_FREES, name_of(SMALL + i), file);
    }
}

static void a_directory_for_each_rank(uint32_t count)
{
    MUST(mkdir("out", 0700) == 0);
    add_new("out");
    for (writer = 0; writer < count; writer++) {
        add_slot(JN_SEEN, 0, "out", id_of("out"));
        MUST(chdir("out") == 0 && mkdir(name_of(writer), 0700) == 0);
        add_new(name_of(writer));
        MUST(chdir("..") == 0);
    }
}

/* Each file costs as much as its path is long, so their number stays the same. */
static void a_deep_tree(uint32_t count)
{
    for (uint32_t depth = 0; depth < count / 25; depth++) {
        MUST(mkdir("d", 0700) == 0);
        add_new("d");
        MUST(chdir("d") == 0);
    }
    new_files(SMALL);
}

/* Another job has appended every second byte. */
static void appends_of_many_ranks(uint32_t count)
{
    const jn_id file = add_old_file("log", 0, (2 * count) + 1, JN_APPEND);

    for (writer = 0; writer < count; writer++) {
        add_write(file, JN_APPEND | JN_SETTLED, 2 * (uint64_t)writer, (2 * (uint64_t)writer) + 1);
    }
}

static void shared_logs(uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        add_write(add_old_file(name_of(i), 0, 2, JN_APPEND), JN_APPEND, 0, 0);
    }
}

static uint64_t work_of(void (*record)(uint32_t count), uint32_t count)
{
    begin();
    record(count);
    operations = 0;
    CU_ASSERT_TRUE(jn_plan_check(&plan));
    CU_ASSERT_TRUE(jn_plan_apply(&plan, &undo_log));
    CU_ASSERT_TRUE(reached > (double)JN_APPLYING + 0.5);
    end();
    return operations;
}

/* Sorting and searching may add a logarithm. */
static void expect_linear(const char *name, void (*record)(uint32_t count))
{
    const uint64_t small = work_of(record, SMALL);
    const uint64_t large = work_of(record, SMALL * FACTOR);

    printf("\n    %s: %" PRIu64 " and %" PRIu64 " operations ", name, small, large);
    CU_ASSERT_TRUE(small > SMALL);
    CU_ASSERT_TRUE(large < small * FACTOR * 3 / 2);
}

#define EXPECT_LINEAR(record) expect_linear(#record, record)

static void test_growth(void)
{
    EXPECT_LINEAR(scattered_writes);
    EXPECT_LINEAR(writes_of_many_ranks);
    EXPECT_LINEAR(writes_of_a_lost_host);
    EXPECT_LINEAR(new_files);
    EXPECT_LINEAR(removed_files);
    EXPECT_LINEAR(a_directory_for_each_rank);
    EXPECT_LINEAR(a_deep_tree);
    EXPECT_LINEAR(appends_of_many_ranks);
    EXPECT_LINEAR(shared_logs);
}

/* ---------------------------------------------------------------- invariants */

/* Does to a checked plan what a bug might. */
static void violate(uint32_t invariant)
{
    jn_node *table = &plan.nodes[2];
    jn_node *created = &plan.nodes[3];
    jn_node *removed = &plan.nodes[4];

    switch (invariant) {
    case 1:
        table->verdict = JN_NODE_FOREIGN;
        break;
    case 2:
        created->id = table->id;
        break;
    case 3:
        plan.items[table->last_item].entry.stamp = 0;
        break;
    case 4:
        table->slot = created->slot;
        break;
    case 5:
        plan.slots[table->slot].is_changed = true;
        break;
    case 6:
        plan.order_count--;
        break;
    case 7:
        created->is_born = false;
        break;
    case 8:
        removed->has_mode = false;
        break;
    case 9:
        removed->pieces[0].item = table->pieces[0].item;
        break;
    case 10:
        removed->pieces[0].range.to--;
        break;
    case 11:
        created->sharing = JN_SHARING_STAYS;
        break;
    default:
        break;
    }
}

static void check_mixed_plan(void)
{
    begin();
    scattered_writes(2);
    new_files(1);
    removed_files(1);
    MUST(jn_plan_check(&plan));
}

static void test_invariants(void)
{
    for (uint32_t invariant = 1; jn_invariant_text(invariant) != NULL; invariant++) {
        check_mixed_plan();
        char *before = bed_picture();

        violate(invariant);
        CU_ASSERT_FALSE(jn_plan_apply(&plan, &undo_log));
        CU_ASSERT_EQUAL(plan.fault.invariant, invariant);
        CU_ASSERT_EQUAL(logged, 0);
        CU_ASSERT_TRUE(bed_shows(before));
        free(before);
        end();
    }
    check_mixed_plan();
    CU_ASSERT_TRUE(jn_plan_apply(&plan, &undo_log));
    USER("[ $(cat *) = oooonononon ]");
    CU_ASSERT_FALSE(jn_plan_apply(&plan, &undo_log));
    CU_ASSERT_EQUAL(plan.fault.invariant, 1);
    end();
}

/* ---------------------------------------------------------------- sets of ranges */

static void compare_with_array(bool has_labels)
{
    uint32_t labels[300] = {0};
    jn_ranges set = {0};

    for (uint32_t round = 1; round < 2000; round++) {
        const uint64_t random = cairn_digest_of(&round, sizeof round).low;
        const jn_range range = {random % 280, (random % 280) + ((random >> 20) % 12)};
        const uint32_t label = (uint32_t)(random >> 63) * (has_labels ? round : 1);
        size_t count = 0;

        if (label == 0) {
            MUST(jn_ranges_remove(&set, range));
        } else {
            MUST(has_labels ? jn_ranges_label(&set, range, label) : jn_ranges_add(&set, range));
        }
        for (uint64_t at = 0; at < CAIRN_COUNT_OF(labels); at++) {
            jn_range next = {0};
            const uint32_t found = jn_ranges_next(&set, at, &next);

            labels[at] = range.from <= at && at < range.to ? label : labels[at];
            MUST(labels[at] == (next.from <= at ? found : 0));
            count += labels[at] != 0 && (at == 0 || labels[at - 1] != labels[at]);
        }
        CU_ASSERT_EQUAL(set.count, count);
    }
    free(set.items);
}

static void test_ranges(void)
{
    compare_with_array(false);
    compare_with_array(true);
}

/* ---------------------------------------------------------------- refusals */

static void expect_evidence(const char *change, const char *evidence)
{
    bed_begin(0, "echo 123456 >file; touch gone");
    bed_resume(START);
    SHELL("printf ab 1<>file; rm gone");
    (void)bed_snapshot();
    bed_kill();
    USER(change);
    CU_ASSERT_TRUE(bed_refuses(START, CAIRN_E_MISMATCH, evidence));
    CU_ASSERT_TRUE(strstr(bed.error.text, "segment-") == NULL && strstr(bed.error.text, "inode") == NULL);
    bed_end();
}

static void test_evidence(void)
{
    expect_evidence("echo 7 >>file", "(expected 7 bytes, found 9 bytes). No file");
    expect_evidence("printf xyz 1<>file", "has other contents than the job left, so something else has changed it. No");
    expect_evidence("touch -d 2100-01-02T03:04:05.5Z file", "Z, found 2100-01-02T03:04:05.500000000Z)");
    expect_evidence("rm file", "file was removed, moved or replaced by something other than the job. No");
    expect_evidence("echo mine >gone", "gone was created or replaced by something other than the job. No");
}

/* The job was killed in an append, and the file has those bytes only further on. */
static void append_that_may_be_anothers(void)
{
    begin();
    const jn_id file = add_old_file("log", 0, 0, JN_APPEND);

    USER("printf 'other\\nsame\\n' >>log");
    add((jn_entry){.kind = JN_CHANGE,
                   .flags = JN_WRITE | JN_APPEND | JN_DIGEST,
                   .node = file,
                   .length = 5,
                   .digest = files.digest("same\n", 5)},
        "");
    CU_ASSERT(jn_plan_check(&plan));
    CU_ASSERT_EQUAL(plan.unconfirmed.count, 1);
    end();
}

/* The job was killed before its second append, and another job's byte lies before that. */
static void append_that_was_never_made(void)
{
    const uint32_t pending = JN_WRITE | JN_APPEND | JN_RESIZED_BY_OTHER;
    struct stat about;

    begin();
    const jn_id file = add_old_file("log", 4, 6, JN_APPEND);

    add_write(file, JN_APPEND, 4, 4);
    add((jn_entry){.kind = JN_CHANGE, .flags = pending, .node = file, .offset = 6, .length = 1, .size = 6}, "");
    writer = 1; /* so the size alone does not show the other job */
    add((jn_entry){.kind = JN_FILE, .flags = JN_APPEND, .node = file, .size = 6}, "");
    CU_ASSERT_TRUE_FATAL(jn_plan_check(&plan));
    CU_ASSERT_TRUE(jn_plan_apply(&plan, &undo_log));
    MUST(stat("log", &about) == 0);
    CU_ASSERT_EQUAL(about.st_size, 6);
    end();
}

/* Rank 0 has saved two bytes. Its second write precedes the copy of rank 1, but has a later stamp. */
static void write_against_truncation(void)
{
    begin();
    const jn_id file = add_old_file("table", 3, 0, 0);

    add((jn_entry){.kind = JN_BYTES, .node = file, .length = 2}, "");
    add_write(file, 0, 0, 3);
    writer = 1;
    add((jn_entry){.kind = JN_BYTES, .node = file, .length = 3}, "");
    add((jn_entry){.kind = JN_CHANGE, .flags = JN_RESIZE | JN_SHRINKS, .node = file, .length = JN_END, .size = 3}, "");
    writer = 0;
    add_write(file, 0, 1, 3);
    add((jn_entry){.kind = JN_BYTES, .node = file, .offset = 2, .length = 1}, ""); /* after it was cut off */
    add_write(file, 0, 2, 3);
    CU_ASSERT_TRUE_FATAL(jn_plan_check(&plan));
    const jn_node *node = &plan.nodes[jn_table_get(&plan.by_id, file.volume, file.inode)];

    CU_ASSERT_EQUAL_FATAL(node->piece_count, 2);
    CU_ASSERT_EQUAL(node->pieces[0].range.to, 2);
    CU_ASSERT_EQUAL(plan.items[node->pieces[1].item].source, 1);
    end();
}

UNIT_MAIN("journal_plan", {"a write against a truncation", write_against_truncation},
          {"an append that was never made", append_that_was_never_made},
          {"an append that may be another job's", append_that_may_be_anothers}, {"ranges", test_ranges},
          {"invariants", test_invariants}, {"growth", test_growth}, {"evidence", test_evidence})
