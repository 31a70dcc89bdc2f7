/* The limits of restored processes, and the affinities of their threads. One that this host refuses
 * is no reason to give up the program's work. */
#include "foundation/base/array.h"
#include "foundation/os/proc.h"
#include "transparent/image/restore/parts.h"

#include <inttypes.h>
#include <sched.h>
#include <stdio.h>
#include <sys/resource.h>
#include <unistd.h>

/* ---------------------------------------------------------------- limits */

static rlim_t lower(rlim_t a, rlim_t b)
{
    return a < b ? a : b;
}

void cairn_restore_limit(pid_t pid, unsigned resource, const uint64_t wanted[2])
{
    struct rlimit limit;

    if (prlimit(pid, resource, NULL, &limit) == 0) {
        limit.rlim_max = lower(wanted[1], limit.rlim_max);
        limit.rlim_cur = lower(wanted[0], limit.rlim_max);
        (void)prlimit(pid, resource, &limit, NULL);
    }
}

/* The limits that a program needs for its work. Others differ between hosts anyway, or are the
 * batch system's. */
static const struct needed_limit {
    unsigned resource;
    char option; /* of ulimit */
    const char *name;
} needed_limits[] = {{RLIMIT_STACK, 's', "stack size"},
                     {RLIMIT_NOFILE, 'n', "open files"},
                     {RLIMIT_AS, 'v', "virtual memory"},
                     {RLIMIT_DATA, 'd', "data size"},
                     {RLIMIT_FSIZE, 'f', "file size"}};

static const char *show_limit(char text[static 32], const struct needed_limit *needed, uint64_t value)
{
    if (value == RLIM_INFINITY) {
        return "unlimited";
    }
    const bool is_count = needed->resource == RLIMIT_NOFILE;
    (void)snprintf(text, 32, "%" PRIu64 "%s", is_count ? value : value / 1024, is_count ? "" : " KiB");
    return text;
}

static void warn_if_lower(const cairn_image_restore *restore, const struct needed_limit *needed)
{
    for (size_t i = 0; i < restore->image.process_count; i++) {
        const uint64_t before = restore->image.processes[i].limits[needed->resource][0];
        char texts[2][32];
        struct rlimit now;

        if (prlimit(restore->processes[i].pid, needed->resource, NULL, &now) == 0 && now.rlim_cur < before) {
            cairn_restore_warn(restore,
                               "the limit on %s (ulimit -%c) is %s here, and was %s in the snapshot. If the program "
                               "fails, resume it with the earlier limit",
                               needed->name, needed->option, show_limit(texts[0], needed, now.rlim_cur),
                               show_limit(texts[1], needed, before));
            return;
        }
    }
}

static void set_limits(const cairn_image_restore *restore)
{
    for (size_t i = 0; i < restore->image.process_count; i++) {
        const cairn_image_process *saved = &restore->image.processes[i];

        for (unsigned resource = 0; resource < CAIRN_IMAGE_LIMITS; resource++) {
            if ((saved->own_limits >> resource & 1) != 0) {
                cairn_restore_limit(restore->processes[i].pid, resource, saved->limits[resource]);
            }
        }
    }
    for (size_t i = 0; i < CAIRN_COUNT_OF(needed_limits); i++) {
        warn_if_lower(restore, &needed_limits[i]);
    }
}

/* ---------------------------------------------------------------- affinities */

#define PROCESSORS (8 * sizeof(cairn_image_affinity))

static bool has(const cairn_image_affinity *set, size_t processor)
{
    return (set->words[processor / 64] >> (processor % 64) & 1) != 0;
}

/* The next processor of a set that is not empty, beginning again after its last. */
static size_t next_in(const cairn_image_affinity *set, size_t processor)
{
    do {
        processor = (processor + 1) % PROCESSORS;
    } while (!has(set, processor));
    return processor;
}

/* A thread on the n-th processor of the old allocation gets the n-th of the new one. One that had
 * left its allocation has chosen for itself, and keeps its choice. */
void cairn_affinity_translate(const cairn_image_affinity *own, const cairn_image_affinity *before,
                              const cairn_image_affinity *now, cairn_image_affinity *result)
{
    size_t counterpart = PROCESSORS - 1;

    *result = (cairn_image_affinity){0};
    for (size_t processor = 0; processor < PROCESSORS; processor++) {
        if (has(before, processor)) {
            counterpart = next_in(now, counterpart);
            result->words[counterpart / 64] |= (uint64_t)has(own, processor) << (counterpart % 64);
        } else if (has(own, processor)) {
            *result = *own;
            return;
        }
    }
}

static bool read_affinity(pid_t id, cairn_image_affinity *set)
{
    *set = (cairn_image_affinity){0};
    return sched_getaffinity(id, sizeof *set, (cpu_set_t *)(void *)set) == 0;
}

static void set_affinity(pid_t id, const cairn_image_affinity *set)
{
    (void)sched_setaffinity(id, sizeof *set, (const cpu_set_t *)(const void *)set);
}

static int count_of(const cairn_image_affinity *set)
{
    return CPU_COUNT_S(sizeof *set, (const cpu_set_t *)(const void *)set);
}

/* The release that wrote images of version 1 left a few ranks unbound, and their programs have
 * started threads for all processors. Such a tree gets those of the launcher again, the owner's
 * parent. */
static bool unbind(const cairn_image_restore *restore, cairn_image_affinity *allowed)
{
    cairn_image_affinity wider;

    if (!restore->tree->has_old_agents || count_of(&restore->image.affinities[0]) <= count_of(allowed) ||
        !read_affinity(getppid(), &wider) || count_of(&wider) <= count_of(allowed)) {
        return false;
    }
    *allowed = wider;
    set_affinity(restore->tree->keeper, allowed);
    return true;
}

static void bind_threads(const cairn_image_restore *restore, size_t index, const cairn_image_affinity *allowed)
{
    const cairn_image *image = &restore->image;
    const size_t first = restore->processes[index].first_thread;
    cairn_dir threads = cairn_proc_threads(restore->processes[index].pid);
    cairn_image_affinity own;

    for (pid_t id; (id = cairn_proc_next(&threads)) > 0;) {
        const pid_t inner = cairn_tree_inner(restore->tree, id);

        own = *allowed;
        for (size_t i = first; i < first + image->processes[index].thread_count; i++) {
            if (restore->tree->control->ids[i].real == inner && image->threads[i].affinity != 0) {
                cairn_affinity_translate(&image->affinities[image->threads[i].affinity], &image->affinities[0], allowed,
                                         &own);
            }
        }
        set_affinity(id, &own);
    }
    cairn_dir_close(&threads);
}

void cairn_restore_attributes(const cairn_image_restore *restore)
{
    cairn_image_affinity allowed;

    set_limits(restore);
    if (read_affinity(restore->tree->keeper, &allowed) &&
        (unbind(restore, &allowed) || restore->image.affinity_count > 1)) {
        for (size_t i = 0; i < restore->image.process_count; i++) {
            bind_threads(restore, i, &allowed);
        }
    }
}
