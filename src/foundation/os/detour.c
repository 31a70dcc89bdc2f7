#include "foundation/os/detour.h"

#include "foundation/base/array.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/os/path.h"
#include "foundation/os/time.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define WAIT_SECONDS 30.0 /* for the leader, which may be busy with a slow reader of its output */
#define LOOK_SECONDS 0.005
#define ATTEMPTS     10

typedef struct held_file {
    char *path;
    int fd;
} held_file;

static struct {
    char directory[CAIRN_PATH_BYTES]; /* "": there is no plan */
    char sign[CAIRN_PATH_BYTES], base[CAIRN_PATH_BYTES], substitute[CAIRN_PATH_BYTES];
    bool (*build)(void *context, const char *substitute);
    void *context;
    bool holds_nothing;
    atomic_bool is_taken;
    held_file *held;
    size_t held_count, held_capacity;
} detour;

static pthread_mutex_t holding = PTHREAD_MUTEX_INITIALIZER;
static pthread_mutex_t building = PTHREAD_MUTEX_INITIALIZER;

void cairn_detour_prepare(const cairn_detour_plan *plan)
{
    detour.is_taken = false;
    detour.directory[0] = '\0';
    if (plan == NULL) {
        return;
    }
    (void)cairn_path_format(detour.directory, NULL, "%s", plan->directory);
    (void)cairn_path_format(detour.sign, NULL, "%s", plan->sign);
    (void)cairn_path_format(detour.base, NULL, "%s", plan->base);
    (void)cairn_path_join(detour.substitute, plan->base, "dir");
    detour.holds_nothing = plan->holds_nothing;
    detour.build = plan->build;
    detour.context = plan->context;
}

bool cairn_detour_is_taken(void)
{
    return detour.is_taken;
}

/* ---------------------------------------------------------------- noticing the loss */

/* Anybody can write to the parent of the base. */
static bool has_base(void)
{
    struct stat base;

    return lstat(detour.base, &base) == 0 && S_ISDIR(base.st_mode) && base.st_uid == geteuid();
}

static void build_substitute(void)
{
    char draft[CAIRN_PATH_BYTES];

    (void)cairn_path_join(draft, detour.base, "draft");
    (void)pthread_mutex_lock(&building);
    if (!detour.is_taken && mkdir(draft, S_IRWXU) == 0) {
        detour.is_taken = detour.build(detour.context, draft) && rename(draft, detour.substitute) == 0;
    }
    (void)pthread_mutex_unlock(&building);
}

bool cairn_detour_poll(void)
{
    if (detour.is_taken || detour.directory[0] == '\0' || !has_base()) {
        return detour.is_taken;
    }
    if (detour.build != NULL) {
        build_substitute();
    } else if (access(detour.substitute, F_OK) == 0) {
        detour.is_taken = true;
    }
    return detour.is_taken;
}

static bool is_missing(const char *path)
{
    return path != NULL && access(path, F_OK) != 0 && (errno == ENOENT || errno == ENOTDIR);
}

/* Returns a lock on the base, or -1. Until it is locked, another run may remove it as abandoned. */
static int create_base(void)
{
    int lock = -1;

    for (int i = 0; i < ATTEMPTS && lock < 0; i++) {
        (void)mkdir(detour.base, S_IRWXU);
        lock = cairn_dir_lock_own(detour.base, LOCK_SH);
    }
    return lock;
}

bool cairn_detour_check(const char *needed)
{
    if (detour.directory[0] == '\0' || cairn_detour_poll() || !(is_missing(detour.sign) || is_missing(needed))) {
        return detour.is_taken;
    }
    const double deadline = cairn_monotonic() + WAIT_SECONDS;
    int lock = create_base();

    while (!cairn_detour_poll() && detour.build == NULL && has_base() && cairn_monotonic() < deadline) {
        cairn_sleep(LOOK_SECONDS);
    }
    cairn_close(&lock);
    return detour.is_taken;
}

/* ---------------------------------------------------------------- paths */

static bool is_in_directory(const char *path)
{
    return detour.directory[0] != '\0' && cairn_path_is_within(path, detour.directory);
}

/* The substitute has only the files that were open, and so lacks most directories. */
static void make_parents(char *path)
{
    for (char *slash = path + strlen(detour.substitute); (slash = strchr(slash + 1, '/')) != NULL; *slash = '/') {
        *slash = '\0';
        (void)mkdir(path, S_IRWXU);
    }
}

void cairn_detour_follow(char path[static CAIRN_PATH_BYTES])
{
    char inside[CAIRN_PATH_BYTES];

    if (!detour.is_taken) {
        return;
    }
    const int saved = errno;

    if (is_in_directory(path)) {
        (void)cairn_path_format(inside, NULL, "%s", path + strlen(detour.directory));
        (void)cairn_path_format(path, NULL, "%s%s", detour.substitute, inside);
    }
    if (cairn_path_is_within(path, detour.substitute) && strcmp(path, detour.substitute) != 0) {
        make_parents(path);
    }
    errno = saved;
}

void cairn_detour_before_making(char path[static CAIRN_PATH_BYTES])
{
    if (is_in_directory(path) && cairn_detour_check(NULL)) {
        cairn_detour_follow(path);
    }
}

/* Call it under the mutex. Returns NULL without memory. */
static held_file *find_held(const char *path)
{
    for (size_t i = 0; i < detour.held_count; i++) {
        if (strcmp(detour.held[i].path, path) == 0) {
            return &detour.held[i];
        }
    }
    char *const copy = strdup(path);
    held_file *const added = copy == NULL ? NULL : CAIRN_APPEND(detour.held, detour.held_count, detour.held_capacity);

    if (added == NULL) {
        free(copy);
        return NULL;
    }
    *added = (held_file){.path = copy, .fd = -1};
    return added;
}

void cairn_detour_hold(const char *path)
{
    if (detour.holds_nothing || !is_in_directory(path)) {
        return;
    }
    (void)pthread_mutex_lock(&holding);
    held_file *const held = find_held(path);
    struct stat file;

    if (held != NULL && (held->fd < 0 || fstat(held->fd, &file) != 0 || file.st_nlink == 0)) {
        cairn_close(&held->fd);
        held->fd = open(path, O_PATH | O_CLOEXEC);
    }
    (void)pthread_mutex_unlock(&holding);
}

int cairn_detour_open(const char *path, int flags, mode_t mode)
{
    const bool was_taken = detour.is_taken;
    char present[CAIRN_PATH_BYTES];
    char parent[CAIRN_PATH_BYTES];

    if (!is_in_directory(path)) {
        return open(path, flags, mode);
    }
    (void)cairn_path_format(present, NULL, "%s", path);
    cairn_detour_follow(present);
    const int fd = open(present, flags, mode);

    if (fd >= 0 || errno != ENOENT || was_taken) {
        return fd;
    }
    if (!cairn_detour_check(cairn_path_parent(parent, path))) {
        errno = ENOENT;
        return -1;
    }
    cairn_detour_follow(present);
    return open(present, flags, mode);
}
