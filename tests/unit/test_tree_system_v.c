/* System V objects roll back with their tree, or are refused by name. */
#include "foundation/base/array.h"
#include "support/tree_bed.h"
#include "transparent/image/ipc/parts.h"
#include "transparent/image/tree_parts.h"

/* No other test that runs now has it. */
static key_t own_key(void)
{
    return 0x43000000 + getpid();
}

static void start(tree_bed *bed, const char *name)
{
    char key[16];

    (void)snprintf(key, sizeof key, "%d", (int)own_key());
    bed_start(bed, CAIRN_ARGV("./image_subject", name, key));
}

/* Removes the objects that have the key, and returns their number. */
static int remove_keyed(void)
{
    return (shmctl(shmget(own_key(), 0, 0), IPC_RMID, NULL) == 0) +
           (msgctl(msgget(own_key(), 0), IPC_RMID, NULL) == 0) + (semctl(semget(own_key(), 0, 0), 0, IPC_RMID) == 0);
}

static void save_at_gate(tree_bed *bed, const char *name)
{
    start(bed, name);
    CU_ASSERT_FATAL(bed_await_gate(bed));
    BED_OK(bed, bed_save(bed));
    cairn_tree_resume(bed->tree);
}

static void restores(void)
{
    static const char *const names[] = {"segments", "messages", "semaphores", "waits"};
    tree_bed bed;

    for (size_t i = 0; i < CAIRN_COUNT_OF(names); i++) {
        for (int translates = 0; translates < 2; translates++) {
            start(&bed, names[i]);
            bed.options.translates_ids = translates;
            bed_cycle(&bed);
            CU_ASSERT(bed.bytes < (size_t)100 << 20); /* the segment of 1 GiB has one page */
            CU_ASSERT_EQUAL(bed_finish(&bed), 0);
        }
        save_at_gate(&bed, names[i]);
        CU_ASSERT_EQUAL(bed_finish(&bed), 0);
    }
    CU_ASSERT_EQUAL(remove_keyed(), 0);
}

static void busy_calls(void)
{
    tree_bed bed;

    save_at_gate(&bed, "busy_calls");
    for (int i = 0; i < 20; i++) {
        BED_OK(&bed, bed_save(&bed));
        bed_restore(&bed);
    }
    CU_ASSERT_EQUAL(bed_finish(&bed), 0);
}

/* Another host may give any ids, also the stable ones of other objects. */
static void ids_are_a_permutation(void)
{
    static cairn_ipc_table table;
    static const cairn_ipc_id ids[] = {{0, 1, 2}, {0, 2, 3}, {0, 4, 4}, {0, 5, 6}, {0, 6, 5}, {1, 7, 8}};

    memcpy(table.ids, ids, sizeof ids);
    table.id_count = CAIRN_COUNT_OF(ids);
    for (int32_t id = -1; id < 10; id++) {
        CU_ASSERT_EQUAL(cairn_ipc_translate(&table, 0, cairn_ipc_translate(&table, 0, id, true), false), id);
    }
    CU_ASSERT(cairn_ipc_translate(&table, 0, 1, true) == 3 && cairn_ipc_translate(&table, 0, 7, true) == 7);
}

static void creation_and_removal(void)
{
    tree_bed bed;

    save_at_gate(&bed, "replace");
    for (int i = 0; i < 2; i++) {
        bed_open_gate(&bed);
        CU_ASSERT_FATAL(bed_await_gate(&bed));
        bed_restore(&bed);
    }
    bed_open_gate(&bed);
    CU_ASSERT_FATAL(bed_await_gate(&bed));
    CU_ASSERT_EQUAL(bed_finish(&bed), 0);
    CU_ASSERT_EQUAL(remove_keyed(), 2);

    for (int kills_keeper = 0; kills_keeper < 2; kills_keeper++) {
        save_at_gate(&bed, "segment");
        CU_ASSERT(kill(kills_keeper ? cairn_tree_keeper(bed.tree) : cairn_tree_pid(bed.tree), SIGKILL) == 0);
        CU_ASSERT(!bed_await_gate(&bed));
        bed_free(&bed);
        CU_ASSERT_EQUAL(remove_keyed(), 0);
    }
}

/* A rank may have ended before another one fails. */
static void rollback_after_the_end(void)
{
    static cairn_tree_control next;
    tree_bed bed;

    for (uint64_t key = 1; key <= 2; key++) {
        save_at_gate(&bed, "queue");
        cairn_ipc_begin(bed.tree->control, "record", 1);
        CU_ASSERT_EQUAL(bed_finish(&bed), 0);
        CU_ASSERT(msgget(own_key(), 0) >= 0);
        cairn_ipc_begin(&next, "record", key);
        CU_ASSERT_EQUAL(remove_keyed(), key != 1);
    }
}

static void taken_key(void)
{
    tree_bed bed;

    save_at_gate(&bed, "queue");
    cairn_tree_free(bed.tree);
    bed.tree = NULL;
    CU_ASSERT(msgget(own_key(), IPC_CREAT | IPC_EXCL | 0600) >= 0);
    CU_ASSERT(bed_is(&bed, cairn_tree_restore(&bed.tree, &bed.options, MEMORY_SOURCE(bed.image), bed.bytes, &bed.error),
                     CAIRN_E_MISMATCH, "ipcrm -Q 0x43"));
    CU_ASSERT_EQUAL(remove_keyed(), 1);
    bed_free(&bed);
}

static void end_refused(tree_bed *bed, const char *text)
{
    const cairn_status status = bed_save(bed);

    CU_ASSERT(bed_is(bed, status, CAIRN_E_STATE, text));
    if (status == CAIRN_OK) {
        cairn_tree_resume(bed->tree);
    }
    CU_ASSERT_EQUAL(bed_finish(bed), 0);
    CU_ASSERT_EQUAL(remove_keyed(), 1);
}

static void check_refusal(const char *name, const char *text)
{
    tree_bed bed;

    start(&bed, name);
    CU_ASSERT_FATAL(bed_await_gate(&bed));
    end_refused(&bed, text);
}

static void refusals(void)
{
    const key_t key = own_key();
    tree_bed bed;

    check_refusal("part", "in a mapping of another size");
    check_refusal("raw_attach", "calls that Cairn has not seen");
    check_refusal("raw_queue", "calls that Cairn has not seen");
    check_refusal("raw_set", "calls that Cairn has not seen");

    CU_ASSERT(msgget(key, IPC_CREAT | IPC_EXCL | 0600) >= 0);
    start(&bed, "queue");
    CU_ASSERT_FATAL(bed_await_gate(&bed));
    CU_ASSERT(bed_is(&bed, bed_save(&bed), CAIRN_E_STATE, "that its rank has not created"));
    bed_free(&bed);
    CU_ASSERT_EQUAL(remove_keyed(), 1); /* it is not the killed tree's */

    save_at_gate(&bed, "segment");
    const void *memory = shmat(shmget(key, 0, 0), NULL, 0);
    end_refused(&bed, "outside its rank");
    CU_ASSERT(shmdt(memory) == 0);

    for (int is_set = 0; is_set < 2; is_set++) {
        start(&bed, is_set ? "set" : "queue");
        bed_cycle(&bed);
        const pid_t other = fork();
        if (other == 0) {
            _exit(is_set ? semop(semget(key, 0, 0), &(struct sembuf){0, 1, 0}, 1)
                         : msgsnd(msgget(key, 0), &(long){1}, 0, 0));
        }
        CU_ASSERT_EQUAL(cairn_child_wait(other), 0);
        end_refused(&bed, "outside its rank");
    }
}

/* Each byte of the section is changed in turn. */
static void damage(void)
{
    static const char *const names[] = {"segment", "messages", "semaphores"};
    tree_bed bed;

    for (size_t i = 0; i < CAIRN_COUNT_OF(names); i++) {
        cairn_image_header header;
        uint64_t offsets[CAIRN_SECTIONS];
        size_t rejected = 0;

        save_at_gate(&bed, names[i]);
        memcpy(&header, bed.image, sizeof header);
        CU_ASSERT_FATAL(cairn_image_layout(&header, offsets) == bed.bytes);
        for (size_t at = 0; at < header.bytes[CAIRN_SECTION_SYSTEM_V]; at++) {
            bed.image[offsets[CAIRN_SECTION_SYSTEM_V] + at] ^= 0x80;
            const cairn_status status = cairn_tree_check(&bed.options, MEMORY_SOURCE(bed.image), bed.bytes, &bed.error);
            CU_ASSERT(status == CAIRN_OK || status == CAIRN_E_CORRUPT);
            rejected += status == CAIRN_E_CORRUPT;
            bed.image[offsets[CAIRN_SECTION_SYSTEM_V] + at] ^= 0x80;
        }
        CU_ASSERT(rejected >= 20);
        bed_free(&bed);
    }
}

UNIT_MAIN("System V objects", {"restores", restores}, {"busy calls", busy_calls},
          {"ids are a permutation", ids_are_a_permutation}, {"creation and removal", creation_and_removal},
          {"a rollback after the end", rollback_after_the_end}, {"a taken key", taken_key}, {"refusals", refusals},
          {"damage", damage})
