#include "command/site/local.h"

#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/dir.h"
#include "foundation/os/host/features.h"
#include "foundation/os/host/reserve.h"
#include "foundation/os/memory/available.h"
#include "foundation/os/path.h"
#include "foundation/rundir/config.h"
#include "foundation/scheduler/scheduler.h"

#include <errno.h>
#include <gnu/libc-version.h>
#include <mntent.h>
#include <stdio.h>
#include <sys/resource.h>
#include <sys/utsname.h>

#define MIB          (UINT64_C(1) << 20)
#define MEMORY_SMALL (128 * MIB) /* a few ranks with Open MPI and HDF5 need that without any state */
#define SPACE_SMALL  (4 * MIB)   /* for the logs of consensus, and two tiny snapshots */
#define LOCKED_SMALL (64 * MIB)
#define FILES_FEW    100

/* ---------------------------------------------------------------- the kernel */

/* Adds one result for all modes that a lack affects alike. */
static void judge_feature(json_t *results, uint32_t lacking, cairn_feature feature, unsigned modes)
{
    static const cairn_feature_mode counterparts[] = {CAIRN_FOR_NAMED_STATE, CAIRN_FOR_UNDO_FILES,
                                                      CAIRN_FOR_TRANSPARENT};
    cairn_feature_verdict verdicts[SITE_MODE_COUNT];

    for (cairn_probe_mode mode = 0; mode < SITE_MODE_COUNT; mode++) {
        verdicts[mode] = cairn_feature_judge(lacking, feature, counterparts[mode]);
    }
    for (cairn_probe_mode mode = 0; mode < SITE_MODE_COUNT; mode++) {
        const cairn_feature_verdict *const verdict = &verdicts[mode];
        cairn_probe_result result = {"kernel", verdict->level == CAIRN_FEATURE_WEAKER ? SITE_WEAKER : SITE_IMPOSSIBLE,
                                     verdict->cure, 0};

        if ((modes & SITE_BIT(mode)) == 0 || verdict->level == CAIRN_FEATURE_OK) {
            continue;
        }
        for (cairn_probe_mode other = mode; other < SITE_MODE_COUNT; other++) {
            result.modes |= strcmp(verdicts[other].text, verdict->text) == 0 ? modes & SITE_BIT(other) : 0;
        }
        modes &= ~result.modes;
        cairn_probe_add(results, result, "%s", verdict->text);
    }
}

void cairn_probe_judge_kernel(json_t *results, uint32_t lacking, unsigned modes)
{
    const size_t before = json_array_size(results);

    for (cairn_feature feature = 0; feature < CAIRN_FEATURES; feature++) {
        judge_feature(results, lacking, feature, modes);
    }
    if (json_array_size(results) == before) {
        SITE_ADD_OK(results, "kernel", "has all the features that %s",
                    modes == SITE_BIT(SITE_NAMED) ? "named state needs" : "Cairn uses to save processes and files");
    }
}

json_t *cairn_probe_describe_features(uint32_t lacking)
{
    json_t *const features = json_object();

    for (cairn_feature feature = 0; feature < CAIRN_FEATURES; feature++) {
        const cairn_feature_verdict verdict = cairn_feature_judge(lacking, feature, CAIRN_FOR_NAMED_STATE);

        (void)json_object_set_new(features, verdict.name, json_boolean(!verdict.is_lacking));
    }
    return features;
}

/* ---------------------------------------------------------------- memory */

typedef struct memory_limit {
    uint64_t bytes;
    const char *source, *cure;
} memory_limit;

static uint64_t resource_limit(unsigned resource)
{
    struct rlimit limit;

    return getrlimit(resource, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY ? limit.rlim_cur : UINT64_MAX;
}

/* The batch system may enforce this by polling, without a control group. 0 is all of the node. */
static uint64_t job_limit(void)
{
    const uint64_t bytes = cairn_scheduler_host_memory();

    return bytes > 0 ? bytes : UINT64_MAX;
}

static memory_limit lowest_limit(void)
{
    const uint64_t installed = cairn_memory_installed("");
    const memory_limit limits[] = {
        {installed > 0 ? installed : UINT64_MAX, "all of the host", "use more hosts"},
        {job_limit(), "Slurm's limit", "ask Slurm for more with --mem"},
        {cairn_memory_group_limit(""), "the control group's limit", "raise the limit of the job or the container"},
    };
    memory_limit lowest = limits[0];

    for (size_t i = 1; i < CAIRN_COUNT_OF(limits); i++) {
        lowest = limits[i].bytes < lowest.bytes ? limits[i] : lowest;
    }
    return lowest;
}

/* How a job divides its memory among its ranks is unknown, so this limit is only shown. */
static void describe_process_limit(char *text, size_t capacity, uint64_t host_limit)
{
    const uint64_t addresses = resource_limit(RLIMIT_AS);
    const uint64_t data = resource_limit(RLIMIT_DATA);
    const uint64_t limit = addresses < data ? addresses : data;
    char size[CAIRN_SIZE_TEXT_BYTES];

    if (limit < host_limit) {
        (void)cairn_text_append(text, capacity, "; ulimit -%c allows a process %s", addresses < data ? 'v' : 'd',
                                cairn_format_bytes(size, limit));
    }
}

uint64_t cairn_probe_try_memory(json_t *results, uint64_t wanted)
{
    const memory_limit limit = lowest_limit();
    char size[CAIRN_SIZE_TEXT_BYTES];
    char text[160];

    if (limit.bytes == UINT64_MAX) {
        SITE_ADD_WEAKER(results, "memory", "mount /proc", "the size of the memory cannot be read");
        return 0;
    }
    (void)snprintf(text, sizeof text, "%s (%s", cairn_format_bytes(size, limit.bytes), limit.source);
    describe_process_limit(text, sizeof text, limit.bytes);
    if (wanted > limit.bytes) {
        SITE_ADD_IMPOSSIBLE(results, "memory", limit.cure, "%s) is less than the job's %s", text,
                            cairn_format_bytes(size, wanted));
    } else if (wanted > limit.bytes / 2) {
        SITE_ADD_WEAKER(results, "memory", limit.cure,
                        "%s) does not hold the job's %s and a copy, so ranks wait for the disk", text,
                        cairn_format_bytes(size, wanted));
    } else if (limit.bytes < MEMORY_SMALL) {
        SITE_ADD_WEAKER(results, "memory", limit.cure, "%s) leaves little for the program", text);
    } else {
        SITE_ADD_OK(results, "memory", "%s) holds %s and a snapshot's copy of it", text,
                    cairn_format_bytes(size, wanted > 0 ? wanted : limit.bytes / 2));
    }
    return limit.bytes;
}

void cairn_probe_try_locked_memory(json_t *results)
{
    const uint64_t limit = resource_limit(RLIMIT_MEMLOCK);
    cairn_dir devices = cairn_dir_open("/sys/class/infiniband");
    char size[CAIRN_SIZE_TEXT_BYTES];

    if (cairn_dir_next(&devices) && limit < LOCKED_SMALL) {
        SITE_ADD_WEAKER(results, "mpi", "set ulimit -l unlimited for the ranks",
                        "RDMA may lock only %s of memory, with which UCX can hang", cairn_format_bytes(size, limit));
    }
    cairn_dir_close(&devices);
}

/* ---------------------------------------------------------------- space */

static void judge_space(json_t *results, const char *text, uint64_t usable, uint64_t snapshot)
{
    static const char cure[] = "free some space, or choose another DIR";
    const uint64_t copies = (uint64_t)cairn_config_number(CONFIG_KEEP, CAIRN_KEEP_DEFAULT) + 1;
    char size[CAIRN_SIZE_TEXT_BYTES];

    if (usable < SPACE_SMALL) {
        SITE_ADD_IMPOSSIBLE(results, "space", cure, "%s: too little for snapshots", text);
    } else if (snapshot <= usable / copies) {
        SITE_ADD_OK(results, "space", "%s: enough for snapshots of %s", text,
                    usable > CAIRN_SPACE_UNLIMITED / 2 ? "any size, as far as is known"
                                                       : cairn_format_bytes(size, usable / copies));
    } else if (snapshot <= usable / 2) {
        SITE_ADD_WEAKER(results, "space", "run with --keep 1, or choose another DIR",
                        "%s: not enough for %u snapshots of %s", text, (unsigned)copies,
                        cairn_format_bytes(size, snapshot));
    } else {
        SITE_ADD_IMPOSSIBLE(results, "space", cure, "%s: not enough for a snapshot of %s and the next one", text,
                            cairn_format_bytes(size, snapshot));
    }
}

uint64_t cairn_probe_try_space(json_t *results, const char *dir, uint64_t snapshot)
{
    const uint64_t largest_file = resource_limit(RLIMIT_FSIZE);
    char size[CAIRN_SIZE_TEXT_BYTES];
    char text[200] = "the file system reports no size";
    cairn_disk_space space;

    if (!cairn_space_read(dir, &space)) {
        (void)snprintf(text, sizeof text, "the free space cannot be read: %s", strerror(errno));
    } else if (space.bytes.free != CAIRN_SPACE_UNLIMITED) {
        (void)snprintf(text, sizeof text, "%s free %s %s%s", cairn_format_bytes(size, space.bytes.free),
                       space.bytes.limit == CAIRN_SPACE_DISK ? "on" : "in", cairn_space_limit_name(space.bytes.limit),
                       space.may_hide_quotas ? " (a quota may allow less)" : "");
    }
    const cairn_reserve reserve = {.setting = cairn_config_number(CONFIG_DISK_RESERVE, CAIRN_RESERVE_DEFAULT),
                                   .snapshot_bytes = snapshot};
    const uint64_t reserved = cairn_reserve_bytes(&reserve, &space);
    const uint64_t usable = space.bytes.free > reserved ? space.bytes.free - reserved : 0;

    if (reserved > 0 && space.bytes.free != CAIRN_SPACE_UNLIMITED) {
        (void)cairn_text_append(text, sizeof text, ", less a reserve of %s", cairn_format_bytes(size, reserved));
    }
    if (space.files.free < FILES_FEW) {
        SITE_ADD_IMPOSSIBLE(results, "space", "remove files, or choose another DIR",
                            "only %u more files can be created (%s)", (unsigned)space.files.free,
                            cairn_space_limit_name(space.files.limit));
        return 0;
    }
    judge_space(results, text, usable, snapshot);
    if (largest_file < snapshot) {
        SITE_ADD_WEAKER(results, "space", "raise ulimit -f", "a file may have only %s, which a snapshot's may exceed",
                        cairn_format_bytes(size, largest_file));
    }
    return usable < largest_file ? usable : largest_file;
}

/* ---------------------------------------------------------------- descriptions */

json_t *cairn_probe_describe_host(void)
{
    struct utsname system = {0};

    (void)uname(&system);
    return json_pack("{s:o, s:o, s:s}", "kernel", cairn_probe_string(system.release), "machine",
                     cairn_probe_string(system.machine), "libc", gnu_get_libc_version());
}

static json_t *describe_options(char *options)
{
    static const char *const secrets[] = {"pass", "secret", "token", "key", "cred", "auth"};
    char kept[1024] = "";

    for (const char *option; (option = strsep(&options, ",")) != NULL;) {
        bool is_secret = false;

        for (size_t i = 0; i < CAIRN_COUNT_OF(secrets); i++) {
            is_secret = is_secret || strcasestr(option, secrets[i]) != NULL;
        }
        if (!is_secret) {
            (void)cairn_text_append(kept, sizeof kept, "%s%s", kept[0] != '\0' ? "," : "", option);
        }
    }
    return cairn_probe_string(kept);
}

/* A source such as a URL may have "USER:PASSWORD@" in it. Lustre's "ADDRESS@NETWORK" has no slash
 * before the sign. */
static const char *without_credentials(const char *source)
{
    const char *const sign = strrchr(source, '@');

    return sign != NULL && strstr(source, "://") != NULL ? sign + 1 : source;
}

json_t *cairn_probe_describe_mount(const char *path)
{
    char real[CAIRN_PATH_BYTES];
    char line[2 * CAIRN_PATH_BYTES];
    FILE *const mounts = realpath(path, real) != NULL ? setmntent("/proc/self/mounts", "re") : NULL;
    json_t *found = json_null();
    struct mntent entry;

    /* A later mount hides an earlier one. */
    while (mounts != NULL && getmntent_r(mounts, &entry, line, sizeof line) != NULL) {
        const bool is_root = strcmp(entry.mnt_dir, "/") == 0;

        if (is_root ? strlen(cairn_probe_text(found, "path")) <= 1 : cairn_path_is_within(real, entry.mnt_dir)) {
            json_decref(found);
            found = json_pack("{s:o, s:o, s:o, s:o}", "path", cairn_probe_string(entry.mnt_dir), "type",
                              cairn_probe_string(entry.mnt_type), "source",
                              cairn_probe_string(without_credentials(entry.mnt_fsname)), "options",
                              describe_options(entry.mnt_opts));
        }
    }
    if (mounts != NULL) {
        (void)endmntent(mounts);
    }
    return found;
}
