/* An undo over any entries that pass their checksums, on a file system that answers anything: never
 * a fault, never a hang, and no path that leaves its mount point. tests/unit/test_journal_undo.c
 * flips the bits of a real segment.
 *
 * The input is a byte that decides the file system's answers, and entries of ten bytes each. */
#include "foundation/base/checksum.h"
#include "transparent/journal/core/plan.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define SAMPLE 16

static uint8_t seed;

static uint64_t digest(const void *data, size_t bytes)
{
    return cairn_digest_of(data, bytes).low;
}

/* Ids 1 to 3 are directories, 4 to 6 files, and 7 is a link. */
static jn_id id_of(uint64_t number)
{
    const uint32_t type = number % 8 == 7 ? S_IFLNK : number % 8 > 3 ? S_IFREG : S_IFDIR;

    return number % 8 == 0 ? (jn_id){0} : (jn_id){16 | (type >> 12), number % 8};
}

static int use(void *context, const char *path)
{
    (void)context;
    if ((strncmp(path, "/root", 5) != 0 && strncmp(path, "/kept/", 6) != 0) || strstr(path, "/../") != NULL) {
        fprintf(stderr, "fuzz_journal: the undo uses %s\n", path);
        abort();
    }
    return 0;
}

static int look(void *context, const char *path, bool fresh, jn_state *state)
{
    const uint64_t answer = digest(path, strlen(path)) >> (seed % 48);
    const jn_id id = id_of(strcmp(path, "/root") == 0 ? 1 : answer);

    (void)fresh;
    *state = (jn_state){1, id.inode, answer / 8 % 32, 0, 0, id.inode == 0 ? 0 : jn_type(id) | 0500, 1, false};
    return use(context, path);
}

static int read_file(void *context, const char *path, uint64_t offset, void *data, size_t bytes, size_t *got)
{
    memset(data, (int)offset, *got = bytes);
    return use(context, path);
}

static int list(void *context, const char *path, bool (*each)(void *argument, const char *name), void *argument)
{
    (void)(seed % 2 == 0 && each(argument, "a"));
    return use(context, path);
}

static int write_file(void *context, const char *path, uint64_t offset, const void *data, size_t bytes)
{
    (void)offset, (void)digest(data, bytes);
    return use(context, path);
}

static int clear(void *context, const char *path, jn_range range)
{
    return (void)range, use(context, path);
}

static int resize(void *context, const char *path, uint64_t size)
{
    return (void)size, use(context, path);
}

static int cut_back(void *context, const char *path, const jn_state *state, uint64_t size)
{
    return (void)size, state->size % 2 == 0 ? EAGAIN : use(context, path);
}

static int set_mode(void *context, const char *path, uint32_t mode)
{
    return (void)mode, use(context, path);
}

static int set_time(void *context, const char *path, int64_t mtime)
{
    return (void)mtime, use(context, path);
}

static int make(void *context, const char *path, uint32_t mode, const char *target)
{
    (void)(S_ISLNK(mode) && digest(target, strlen(target)));
    return use(context, path);
}

static int move(void *context, const char *from, const char *to)
{
    return use(context, from) | use(context, to);
}

static int find_data(void *context, const char *path, uint64_t offset, jn_range *data)
{
    *data = (jn_range){offset, jn_max(offset, 32)};
    return use(context, path);
}

static int read_payload(void *context, const jn_item *item, void *data)
{
    memset(data, 1, item->entry.payload_bytes);
    return (void)context, 0;
}

static jn_reach reach(void *context, const jn_entry *root)
{
    return (void)context, (void)root, seed == 255 ? JN_NOWHERE : JN_HERE;
}

static uint64_t stamp(void *context)
{
    return (void)context, 0;
}

static uint64_t put(void *context, const jn_entry *entry, const void *payload, uint64_t place)
{
    return (void)context, (void)entry, (void)payload, place;
}

static int commit(void *context, bool sync)
{
    return (void)context, (void)sync, 0;
}

static void add(jn_plan *plan, const uint8_t *in, uint64_t place)
{
    static const char *const names[] = {"a", "b", "c", "..", "a/b"};
    static const char bytes[256] = "target";
    const uint32_t flags = in[1] | (uint32_t)in[2] << 8 | (uint32_t)in[3] << 16 | (uint32_t)(in[0] >> 7) << 24;
    jn_entry entry = {.kind = in[0] % 16 % JN_TEMPORARY, /* the kinds of a segment */
                      .flags = flags | (in[4] >= 192 ? JN_ZEROS | JN_HOLE : 0) | (seed % 4 == 3 ? JN_BY_PATH : 0),
                      .stamp = in[9] == 255 ? UINT64_MAX : in[9],
                      .node = id_of(in[4]),
                      .parent = id_of(in[4] / 8),
                      .offset = in[5] == 255 ? JN_END : in[5] % 32,
                      .length = in[6] == 255 ? JN_END - in[5] : in[6] % 32,
                      .size = in[7] == 255 ? JN_END : in[7] % 32,
                      .mtime = in[8] > 250   ? INT64_MAX
                               : in[8] > 240 ? INT64_MIN
                                             : 0,
                      .mode = in[8]};
    const char *payload = entry.kind == JN_ROOT ? "/root" : entry.kind <= JN_NAME ? names[in[8] % 5] : bytes;

    if (entry.kind == 0) {
        entry.kind = JN_RESERVED;
        entry.node = (jn_id){0};
    }
    entry.payload_bytes = (uint32_t)(payload != bytes                        ? strlen(payload)
                                     : entry.kind == JN_BYTES && in[4] < 192 ? entry.length % 32
                                                                             : 0);
    if (jn_entry_is_valid(&entry, payload)) {
        (void)jn_plan_add(plan, in[0] / 16 % 4, &entry, payload, place);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const jn_files files = {.digest = digest,
                                   .look = look,
                                   .read = read_file,
                                   .find_data = find_data,
                                   .list = list,
                                   .write = write_file,
                                   .clear = clear,
                                   .resize = resize,
                                   .cut_back = cut_back,
                                   .set_mode = set_mode,
                                   .set_time = set_time,
                                   .make = make,
                                   .link = move,
                                   .rename = move,
                                   .replace = move,
                                   .remove = use,
                                   .sync = use};
    static const jn_log log = {.stamp = stamp, .put = put, .commit = commit};
    char kept[] = "/kept";
    jn_source sources[] = {{.generation = 1, .kept = kept},
                           {.generation = 1, .rank = 1, .is_distant = true, .kept = kept},
                           {.generation = 2, .is_undo = true, .kept = kept},
                           {.generation = 2, .is_ended = true, .kept = kept}};
    jn_plan plan = {.files = &files,
                    .sample = SAMPLE,
                    .generation = 3,
                    .force = true,
                    .sources = sources,
                    .source_count = 4,
                    .read_payload = read_payload,
                    .reach = reach};

    seed = size > 0 ? data[0] : 0;
    for (size_t at = 1; at + 10 <= size && at < 2000; at += 10) {
        add(&plan, data + at, at);
    }
    if (jn_plan_check(&plan)) {
        (void)jn_plan_apply(&plan, &log);
    }
    if (plan.fault.invariant != 0) {
        fprintf(stderr, "fuzz_journal: invariant %u is violated: %s\n", plan.fault.invariant, plan.fault.why);
        abort();
    }
    jn_plan_free(&plan);
    return 0;
}
