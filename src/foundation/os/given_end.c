#include "foundation/os/given_end.h"

#include "foundation/base/parse.h"
#include "foundation/os/file.h"
#include "foundation/os/given.h"
#include "foundation/os/proc.h"

#include <fcntl.h>
#include <linux/kcmp.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define LAST_BIT 31

static bool refers_to(int fd, const struct stat *file)
{
    struct stat about;

    return fstat(fd, &about) == 0 && about.st_dev == file->st_dev && about.st_ino == file->st_ino;
}

static void replace(int fd, int other)
{
    (void)dup3(other, fd, fcntl(fd, F_GETFD) == FD_CLOEXEC ? O_CLOEXEC : 0);
}

static void let_go(const struct stat *file, int access)
{
    char path[CAIRN_PATH_BYTES];
    int null = open("/dev/null", access | O_CLOEXEC);

    CAIRN_DIR_EACH(entry, cairn_proc_path(path, getpid(), "fd")) {
        const int fd = (int)cairn_leading_i64(entry.name, -1);

        if (refers_to(fd, file)) {
            replace(fd, null);
        }
    }
    cairn_close(&null);
}

/* A lock lasts as long as its open file, which the caller may still need, and so cannot be unlocked.
 * Each descriptor that holds one gets another open file at the same position instead. */
static void let_locks_go(const struct stat *file)
{
    char path[CAIRN_PATH_BYTES];

    CAIRN_DIR_EACH(entry, cairn_proc_path(path, getpid(), "fd")) {
        const int fd = (int)cairn_leading_i64(entry.name, -1);
        char name[CAIRN_PATH_BYTES];
        char *const info =
            refers_to(fd, file) ? cairn_proc_read(getpid(), cairn_path_join(name, "fdinfo", entry.name), NULL) : NULL;

        if (info != NULL && strstr(info, "\nlock:") != NULL) {
            int other = openat(entry.fd, entry.name, (fcntl(fd, F_GETFL) & (O_ACCMODE | O_APPEND)) | O_CLOEXEC);

            (void)lseek(other, lseek(fd, 0, SEEK_CUR), SEEK_SET);
            replace(fd, other);
            cairn_close(&other);
        }
        free(info);
    }
}

uint32_t cairn_given_bit(int number)
{
    const cairn_given *const given = cairn_given_find(number);

    if (given == NULL) {
        return 0;
    }
    const size_t index = (size_t)(given - cairn_given_all()->items);

    return 1U << (index < LAST_BIT ? index : LAST_BIT);
}

bool cairn_given_has_ended(int number)
{
    return (cairn_given_all()->ended & cairn_given_bit(number)) != 0;
}

/* A lock belongs to one open file. Where kcmp is forbidden, any descriptor of the file counts. */
bool cairn_given_is_held_by(pid_t pid, int fd)
{
    char path[CAIRN_PATH_BYTES];
    struct stat own;
    struct stat its;

    if (fstat(fd, &own) != 0) {
        return false;
    }
    const bool can_lock = !S_ISFIFO(own.st_mode) && !S_ISSOCK(own.st_mode);

    CAIRN_DIR_EACH(entry, cairn_proc_path(path, pid, "fd")) {
        if (fstatat(entry.fd, entry.name, &its, 0) == 0 && its.st_dev == own.st_dev && its.st_ino == own.st_ino &&
            (!can_lock || syscall(SYS_kcmp, getpid(), pid, KCMP_FILE, fd, cairn_leading_i64(entry.name, -1)) <= 0)) {
            return true;
        }
    }
    return false;
}

static bool is_used(const struct stat *file, uint32_t used)
{
    const cairn_given_list *const all = cairn_given_all();

    for (size_t i = 0; i < all->count; i++) {
        if ((used & cairn_given_bit(all->items[i].number)) != 0 && refers_to(all->items[i].fd, file)) {
            return true;
        }
    }
    return false;
}

void cairn_given_end_unused(uint32_t used)
{
    const cairn_given_list *const all = cairn_given_all();
    struct stat file;

    for (size_t i = 0; i < all->count; i++) {
        if (fstat(all->items[i].fd, &file) != 0 || is_used(&file, used)) {
            continue;
        }
        if (S_ISFIFO(file.st_mode) || S_ISSOCK(file.st_mode)) {
            let_go(&file, O_RDONLY);
        } else {
            let_locks_go(&file);
        }
    }
}

void cairn_given_end_hung_up(void)
{
    for (int fd = STDOUT_FILENO; fd <= STDERR_FILENO; fd++) {
        struct pollfd terminal = {.fd = fd};
        struct stat file;

        if (fstat(fd, &file) == 0 && S_ISCHR(file.st_mode) && poll(&terminal, 1, 0) > 0) {
            let_go(&file, O_RDWR);
        }
    }
}
