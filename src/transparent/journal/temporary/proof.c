/* Stores facts about temporary nodes, and concludes from them whose a node is. proof.h says what a
 * fact is and why it is needed.
 *
 * A fact is the digest of four numbers: its kind, its subject, and up to two details. To ask about
 * a node, this file computes the digest that the fact would have for the node as it is now, and
 * looks that up. Suppose that the job creates /tmp/a and writes 100 bytes:
 *
 *   at the creation  JN_FACT_MADE of the node
 *   at the next cut  STATE of its inode, with the size 100 and its modification time
 *
 * If a resume finds both, the file is the run's and may be removed. If another job has appended a
 * line meanwhile, no STATE matches, and the file may at most be set aside. If another job has
 * replaced the file, not even JN_FACT_MADE matches.
 *
 * A node has two identities. Its `key` is a digest of its inode and its time of birth, and lists
 * store it. `node` adds the file handle, which also tells apart nodes that were born in one clock
 * tick. */
#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/os/path.h"
#include "transparent/journal/state.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <unistd.h>

#define HANDLE_TO_COMPARE 0x200 /* AT_HANDLE_FID of Linux 6.5, which overlays have too */
#define FACTS             "made-"
#define SECOND            UINT64_C(1000000000)
#define TICK_NS           20000000 /* by which the time of a file may lag behind the clock */

/* Further kinds of facts, beyond those of jn_fact. All these numbers are part of stored digests. */
enum {
    /* These three describe a file at a moment when all its bytes were the run's. */
    STATE = 16, /* an inode had this size and time */
    WRITING,    /* it was being written in this second (0: mapped), and had or got this size */
    LENGTH,     /* a node had this size */
    /* Of these three, the one that was stored last holds. */
    CREATING = 20,    /* the run is about to make a node with this name in this directory */
    NOT_CREATING,     /* that creation has ended */
    CREATING_NOTHING, /* all creations have ended */
    /* The rest are independent of each other. */
    NAMED,       /* the run has given a node this name in this directory */
    HERITABLE,   /* the run has made or brought in the node with this key, or made its copy */
    REMADE = 28, /* an undo has made this node to replace the omitted file with this key */
    LAUNCHED     /* this part of a job script has been rolled back, and its program may run */
};

/* ---------------------------------------------------------------- nodes */

/* A file handle contains the inode's generation, which changes when the inode is reused. Returns 0
 * if the file system gives no handle. */
static uint64_t digest_of_handle(const cairn_journal *journal, const char *path, int flags)
{
    union {
        struct file_handle head;
        char space[sizeof(struct file_handle) + MAX_HANDLE_SZ];
    } handle = {.head = {.handle_bytes = MAX_HANDLE_SZ}};
    int mount;

    if (name_to_handle_at(AT_FDCWD, path, &handle.head, &mount, flags) != 0) {
        return 0;
    }
    return journal->disk.files.digest(handle.space, sizeof handle.head + handle.head.handle_bytes);
}

int jn_identify(const cairn_journal *journal, const char *path, struct statx *about, uint64_t *key)
{
    if (statx(AT_FDCWD, path, AT_SYMLINK_NOFOLLOW, STATX_BASIC_STATS | STATX_BTIME, about) != 0) {
        return errno;
    }
    uint64_t words[3] = {about->stx_ino};

    if ((about->stx_mask & STATX_BTIME) != 0) {
        words[1] = (uint64_t)about->stx_btime.tv_sec;
        words[2] = about->stx_btime.tv_nsec;
    } else { /* older forms of XFS and ext4 reuse inodes, and have no times of birth */
        words[1] = cairn_place_host();
        words[2] = digest_of_handle(journal, path, 0) ^ about->stx_dev_minor;
    }
    *key = journal->disk.files.digest(words, sizeof words);
    return 0;
}

int jn_find_node(const cairn_journal *journal, const char *path, jn_found *found)
{
    *found = (jn_found){.path = path};
    const int failure = jn_identify(journal, path, &found->about, &found->key);

    if (failure == 0) {
        const uint64_t handle = digest_of_handle(journal, path, 0);

        found->node = found->key + (handle != 0 ? handle : digest_of_handle(journal, path, HANDLE_TO_COMPARE));
    }
    return failure;
}

/* ---------------------------------------------------------------- facts */

static uint64_t digest_of(const cairn_journal *journal, uint64_t kind, uint64_t subject, uint64_t a, uint64_t b)
{
    const uint64_t words[] = {kind, subject, a, b};

    return journal->disk.files.digest(words, sizeof words);
}

static uint64_t digest_of_fact(const cairn_journal *journal, const jn_found *found, jn_fact fact)
{
    if (fact >= JN_FACT_SPANS) { /* these are asked of saved items too, which have only the key */
        return digest_of(journal, fact, found->key, 0, 0);
    }
    return digest_of(journal, fact, found->node, fact == JN_FACT_MODE ? found->about.stx_mode : 0, 0);
}

static void put(cairn_pack *facts, uint64_t digest)
{
    cairn_pack_bytes(facts, &digest, sizeof digest);
}

static void remember(cairn_journal *journal, const void *data, size_t bytes)
{
    uint64_t digest;

    for (size_t at = 0; at + sizeof digest <= bytes; at += sizeof digest) {
        memcpy(&digest, (const char *)data + at, sizeof digest);
        (void)jn_remember_fact(&journal->temporary.facts, digest);
    }
}

static const char *own_file(char path[static CAIRN_PATH_BYTES], const cairn_journal *journal)
{
    (void)cairn_path_format(path, NULL, "%s/" FACTS "%" PRIu32, journal->directory, journal->options.rank);
    return path;
}

/* Appends digests to the stored facts. `made` is the path of the new node that they are about, or
 * NULL. A failure is ignored, since a missing fact only makes a resume more cautious. */
static void store(cairn_journal *journal, const void *data, size_t bytes, const char *made)
{
    char path[CAIRN_PATH_BYTES];

    if (journal->temporary.facts.is_loaded) {
        remember(journal, data, bytes);
    }
    if (journal->temporary.is_dry) {
        return;
    }
    if (journal->temporary.scratch.is_on) {
        jn_scratch_store_facts(journal, data, bytes, made);
        return;
    }
    int fd = jn_open(own_file(path, journal), O_WRONLY | O_CREAT);
    const off_t end = fd < 0 ? -1 : lseek(fd, 0, SEEK_END);

    if (end >= 0) { /* this overwrites a digest that a kill has left incomplete */
        (void)!pwrite(fd, data, bytes, end - (end % (off_t)sizeof(uint64_t)));
    }
    cairn_close(&fd);
}

void jn_store_facts(cairn_journal *journal, const cairn_pack *facts)
{
    if (facts->bytes > 0 && cairn_pack_ok(facts)) {
        store(journal, facts->data, facts->bytes, NULL);
    }
}

void jn_add_fact(cairn_journal *journal, const jn_found *found, jn_fact fact)
{
    const uint64_t digest = digest_of_fact(journal, found, fact);

    store(journal, &digest, sizeof digest, NULL);
}

/* Identifies a name in a directory, even after that was renamed. Returns 0 if there is no such
 * directory, and outside a job script. */
static uint64_t slot_of(const cairn_journal *journal, const char *path)
{
    const char *name = cairn_path_base(path);
    char parent[CAIRN_PATH_BYTES];
    struct statx about;
    uint64_t key = 0;

    if (!journal->temporary.scratch.is_on || jn_identify(journal, cairn_path_parent(parent, path), &about, &key) != 0) {
        return 0;
    }
    return key + journal->disk.files.digest(name, strlen(name));
}

static void store_creation(cairn_journal *journal, const char *path, uint64_t kind)
{
    const uint64_t slot = slot_of(journal, path);
    const uint64_t digest = digest_of(journal, kind, slot, 0, 0);

    if (slot != 0) {
        store(journal, &digest, sizeof digest, kind == CREATING ? path : NULL);
    }
}

void jn_begin_creation(cairn_journal *journal, const char *path)
{
    store_creation(journal, path, CREATING);
}

void jn_end_creation(cairn_journal *journal, const char *path)
{
    store_creation(journal, path, NOT_CREATING);
}

void jn_end_all_creations(cairn_journal *journal)
{
    const uint64_t digest = digest_of(journal, CREATING_NOTHING, 0, 0, 0);

    store(journal, &digest, sizeof digest, NULL);
}

void jn_add_made(cairn_journal *journal, const char *path, bool is_appended)
{
    jn_found found;

    if (jn_find_node(journal, path, &found) != 0) {
        jn_end_creation(journal, path);
        return;
    }
    const bool is_directory = S_ISDIR(found.about.stx_mode);
    const uint64_t slot = slot_of(journal, path);
    uint64_t digests[4] = {digest_of_fact(journal, &found, JN_FACT_MADE),
                           digest_of(journal, HERITABLE, found.key, 0, 0)};
    size_t count = 2;

    if (is_directory || is_appended) {
        digests[count++] = digest_of_fact(journal, &found, is_directory ? JN_FACT_MODE : JN_FACT_APPENDED);
    }
    if (slot != 0) {
        digests[count++] = digest_of(journal, NOT_CREATING, slot, 0, 0);
    }
    store(journal, digests, count * sizeof *digests, path);
}

void jn_add_link(cairn_journal *journal, const char *from, const char *to, bool spans)
{
    const uint64_t slot = slot_of(journal, to);
    jn_found found;

    if ((slot == 0 && !spans) || jn_find_node(journal, from, &found) != 0) {
        return;
    }
    const uint64_t digests[] = {digest_of(journal, NAMED, found.node, slot, 0),
                                digest_of_fact(journal, &found, JN_FACT_SPANS)};

    store(journal, digests, spans ? sizeof digests : sizeof *digests, to);
}

static void load_file(cairn_journal *journal, const char *path)
{
    char *data = NULL;
    size_t bytes = 0;

    if (cairn_file_read(path, SIZE_MAX, &data, &bytes, NULL) == CAIRN_OK) {
        remember(journal, data, bytes);
        free(data);
    }
}

/* Does nothing if any facts are loaded. In a job script, all ranks of a host share one file. */
static void load(cairn_journal *journal, bool of_all_ranks)
{
    jn_facts *facts = &journal->temporary.facts;
    char path[CAIRN_PATH_BYTES];

    if (facts->is_loaded) {
        return;
    }
    facts->is_loaded = true;
    if (journal->temporary.scratch.is_on) {
        (void)jn_scratch_read_made(journal, facts, NULL, NULL);
    } else if (!of_all_ranks) {
        load_file(journal, own_file(path, journal));
    } else {
        CAIRN_DIR_EACH(entry, journal->directory) {
            if (cairn_starts_with(entry.name, FACTS)) {
                load_file(journal, cairn_path_join(path, journal->directory, entry.name));
            }
        }
    }
}

/* Returns 0 if the fact has no record. */
static uint32_t last_record(cairn_journal *journal, uint64_t digest)
{
    load(journal, true);
    return jn_table_get(&journal->temporary.facts.digests, digest, 0);
}

static bool has(cairn_journal *journal, uint64_t digest)
{
    return last_record(journal, digest) != 0;
}

void jn_make_heritable(cairn_journal *journal, uint64_t key)
{
    const uint64_t digest = digest_of(journal, HERITABLE, key, 0, 0);

    store(journal, &digest, sizeof digest, NULL);
}

bool jn_is_heritable(cairn_journal *journal, uint64_t key)
{
    return has(journal, digest_of(journal, HERITABLE, key, 0, 0));
}

void jn_add_remade(cairn_journal *journal, const jn_found *found, uint64_t key)
{
    const uint64_t digest = digest_of(journal, REMADE, found->node, key, 0);

    store(journal, &digest, sizeof digest, NULL);
}

bool jn_is_remade(cairn_journal *journal, const jn_found *found, uint64_t key)
{
    return has(journal, digest_of(journal, REMADE, found->node, key, 0));
}

void jn_forget_facts(jn_facts *facts)
{
    free(facts->digests.cells);
    *facts = (jn_facts){0};
}

/* ---------------------------------------------------------------- the contents of files */

void jn_vouch(cairn_journal *journal, const char *path)
{
    jn_found found;

    if (jn_find_node(journal, path, &found) != 0) {
        return;
    }
    const struct statx *about = &found.about;
    const uint64_t digests[] = {digest_of(journal, STATE, about->stx_ino, about->stx_size, JN_NS(about->stx_mtime)),
                                digest_of(journal, LENGTH, found.node, about->stx_size, 0),
                                digest_of(journal, HERITABLE, found.key, 0, 0)};

    if (S_ISDIR(about->stx_mode)) {
        jn_add_fact(journal, &found, JN_FACT_MODE);
    } else {
        store(journal, digests, sizeof digests, NULL);
    }
}

/* A rank that overwrites a file treats it as the job's. Appending to it, or setting its time
 * (JN_UNTIMED), does not say whose the other bytes are. */
static bool rewrites(const jn_entry *change)
{
    return (change->flags & (JN_APPEND | JN_UNTIMED)) == 0;
}

static uint64_t size_after(const jn_entry *change)
{
    if ((change->flags & JN_RESIZE) != 0) {
        return change->offset;
    }
    if ((change->flags & JN_WRITE) != 0) {
        return jn_max(change->size, jn_range_of(change).to);
    }
    return change->size;
}

/* Adds the states in which a rank's last change may have left a file. `was_own` says that all its
 * bytes were the run's before the rank's first change. Returns false, and adds nothing, if some
 * bytes may now be another job's. An entry with JN_SETTLED has the size and time after its call. */
static bool put_states(const cairn_journal *journal, const jn_entry *last, bool was_own, cairn_pack *facts)
{
    const uint64_t inode = last->node.inode;
    const uint64_t second = (jn_max(last->stamp, (uint64_t)last->mtime) - TICK_NS) / SECOND;
    const uint64_t sizes[] = {last->size, size_after(last)};

    if (!rewrites(last) && (!was_own || (last->flags & JN_RESIZED_BY_OTHER) != 0)) {
        return false;
    }
    if ((last->flags & JN_MAPPED) != 0) {
        put(facts, digest_of(journal, WRITING, inode, last->size, 0));
    }
    if ((last->flags & JN_SETTLED) != 0) {
        put(facts, digest_of(journal, STATE, inode, last->size, (uint64_t)last->mtime));
        return true;
    }
    /* The entry was written before the call, and its result was never read. So the file has the
     * size from before or after the call, and a time from about then. */
    for (size_t i = 0; i < CAIRN_COUNT_OF(sizes); i++) {
        put(facts, digest_of(journal, WRITING, inode, sizes[i], second));
        put(facts, digest_of(journal, WRITING, inode, sizes[i], second + 1));
    }
    return true;
}

/* Whether the run has left the inode with this size and time. An empty file has nobody's bytes. */
static bool has_state(cairn_journal *journal, uint64_t inode, uint64_t size, uint64_t mtime)
{
    if (size == 0) {
        return true;
    }
    return has(journal, digest_of(journal, STATE, inode, size, mtime)) ||
           has(journal, digest_of(journal, WRITING, inode, size, mtime / SECOND)) ||
           has(journal, digest_of(journal, WRITING, inode, size, 0));
}

/* Adds to `facts` what this segment proves about a node that the rank has changed. `known` is the
 * recorder's record of it, with its last entry, and its size and time before the first change. */
void jn_vouch_known(cairn_journal *journal, const jn_known *known, bool is_cut, cairn_pack *facts)
{
    const jn_entry *last = &known->last;
    jn_found found;
    const bool is_there = jn_find_node(journal, known->path, &found) == 0 && found.about.stx_ino == known->inode;
    bool was_own = known->old_size == 0; /* none of its bytes are older than this segment */

    if (last->kind != JN_CHANGE) { /* only the mode has changed */
        if (is_there && S_ISDIR(found.about.stx_mode)) {
            put(facts, digest_of_fact(journal, &found, JN_FACT_MODE));
        }
        return;
    }
    /* The rank has not overwritten the file, so earlier facts must account for the older bytes. All
     * ranks come here at each cut, so each then reads only its own facts. */
    if (!was_own && !rewrites(last)) {
        load(journal, !is_cut);
        was_own = has_state(journal, known->inode, known->old_size, (uint64_t)known->old_mtime) ||
                  (is_there && has(journal, digest_of(journal, LENGTH, found.node, known->old_size, 0)));
    }
    if (put_states(journal, last, was_own, facts) && is_there && (last->flags & JN_SETTLED) != 0) {
        put(facts, digest_of(journal, LENGTH, found.node, last->size, 0));
    }
}

/* ---------------------------------------------------------------- questions */

bool jn_has_fact(cairn_journal *journal, const jn_found *found, jn_fact fact)
{
    const uint64_t digest = digest_of_fact(journal, found, fact);

    if (has(journal, digest)) {
        return true;
    }
    /* Release 0.2.0-2 stored the bare key. */
    return fact == JN_FACT_MADE && has(journal, found->key);
}

void jn_add_launch(cairn_journal *journal)
{
    const uint64_t digest = digest_of(journal, LAUNCHED, journal->temporary.scratch.part, 0, 0);

    store(journal, &digest, sizeof digest, NULL);
}

bool jn_is_restored_since_launch(cairn_journal *journal, const jn_found *found)
{
    const uint32_t launch = last_record(journal, digest_of(journal, LAUNCHED, journal->temporary.scratch.part, 0, 0));

    return last_record(journal, digest_of_fact(journal, found, JN_FACT_RESTORED)) > launch;
}

/* Whether the run had begun to create a node of this name, and has recorded no end of that. */
static bool is_being_created(cairn_journal *journal, const jn_found *found)
{
    const struct statx *about = &found->about;
    const uint64_t slot = about->stx_uid == geteuid() ? slot_of(journal, found->path) : 0;
    const uint32_t begun = last_record(journal, digest_of(journal, CREATING, slot, 0, 0));

    return begun > last_record(journal, digest_of(journal, NOT_CREATING, slot, 0, 0)) &&
           begun > last_record(journal, digest_of(journal, CREATING_NOTHING, 0, 0, 0));
}

/* Other jobs may have linked the same input, so only the names that this run has given count. */
static bool is_own_link(cairn_journal *journal, const jn_found *found)
{
    const uint64_t slot = jn_has_fact(journal, found, JN_FACT_SPANS) ? slot_of(journal, found->path) : 0;

    return slot != 0 && found->about.stx_uid == geteuid() &&
           has(journal, digest_of(journal, NAMED, found->node, slot, 0));
}

/* Gathers the input for the rule in core/owner.h, except `is_doubtful`, which is expensive. If it
 * finds that a creation was interrupted, it stores the missing facts. The proof for a directory
 * says nothing about the nodes in it. */
static jn_proof proof_of(cairn_journal *journal, const jn_found *found)
{
    jn_proof proof = {.is_made = jn_has_fact(journal, found, JN_FACT_MADE) || is_own_link(journal, found),
                      .is_appended = jn_has_fact(journal, found, JN_FACT_APPENDED)};

    proof.is_announced = !proof.is_made && is_being_created(journal, found);
    /* A file that an interrupted creation has left is empty, unless the run has appended to it. Any
     * other may have been put there by somebody else. */
    if (proof.is_announced && S_ISREG(found->about.stx_mode) && found->about.stx_size > 0) {
        proof.has_old_data = !proof.is_appended;
    }
    if (proof.is_announced && jn_owner_of(proof) == JN_OWNER_RUN) {
        jn_add_made(journal, found->path, false);
    }
    return proof;
}

bool jn_is_made(cairn_journal *journal, const jn_found *found)
{
    return jn_owner_of(proof_of(journal, found)) == JN_OWNER_RUN;
}

/* Whether this may be the user's file, and neither a link nor a saved copy has its data. */
static bool is_last_of_brought(cairn_journal *journal, const jn_found *found)
{
    const struct statx *about = &found->about;

    if (!S_ISREG(about->stx_mode) || about->stx_nlink > 1 || about->stx_size == 0) {
        return false;
    }
    return jn_has_fact(journal, found, JN_FACT_BROUGHT) && !jn_scratch_is_saved(journal, found->key);
}

/* Whether removing a node that the run has made might lose the data of somebody else. */
static bool is_doubtful(cairn_journal *journal, const jn_found *found, bool is_appended)
{
    const struct statx *about = &found->about;

    if (is_last_of_brought(journal, found)) {
        return true;
    }
    if (!S_ISREG(about->stx_mode) || jn_is_in_job_directory(journal, found->path)) {
        return false;
    }
    /* Logs and lock files are those that jobs have open together. */
    if ((about->stx_size == 0 || is_appended) && jn_is_used_by_others(journal, found->path)) {
        return true;
    }
    return !has_state(journal, about->stx_ino, about->stx_size, JN_NS(about->stx_mtime));
}

jn_owner jn_find_owner(cairn_journal *journal, const jn_found *found)
{
    jn_proof proof = proof_of(journal, found);

    proof.is_doubtful = jn_owner_of(proof) == JN_OWNER_RUN && is_doubtful(journal, found, proof.is_appended);
    return jn_owner_of(proof);
}

/* The batch system gives an id to one job only. So a directory is the job's if it is named by that
 * id, and the site or the run has made it. */
bool jn_is_in_job_directory(cairn_journal *journal, const char *path)
{
    const jn_scratch *scratch = &journal->temporary.scratch;
    const size_t digits = strlen(scratch->job);
    char directory[CAIRN_PATH_BYTES];
    jn_found found;

    /* This tries each directory above the path whose name has the id, not as part of a longer
     * number. */
    for (const char *at = path; digits > 0 && (at = strstr(at + 1, scratch->job)) != NULL;) {
        const char *slash = strchr(at, '/');

        if (slash == NULL || isdigit((unsigned char)at[-1]) || isdigit((unsigned char)at[digits])) {
            continue;
        }
        (void)cairn_path_format(directory, NULL, "%.*s", (int)(slash - path), path);
        for (size_t i = 0; i < scratch->site_directories.count; i++) {
            if (strcmp(scratch->site_directories.items[i], directory) == 0) {
                return true;
            }
        }
        if (jn_find_node(journal, directory, &found) == 0 && jn_is_made(journal, &found)) {
            return true;
        }
    }
    return false;
}
