/* rereads GATES: a program with named state, whose result depends on the files that it reads.
 *
 * Its setup reads `case` as C does, and opens `deck` and `result` for writing too, as Fortran does. It
 * reads `count` and replaces it, and checks that a lock on that survives a second open by a thread with
 * a small stack. Its first step reads `table`.
 *
 * In a later step the last rank reads `late-N` when the file GATES/N appears, for N = 1 and 2, and then
 * creates GATES/read-N. GATES/3 ends the loop. */
#include <cairn/cairn.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

static void require(bool holds, const char *what)
{
    if (!holds) {
        perror(what);
        exit(3);
    }
}

static uint64_t read_number(const char *path)
{
    char text[32] = "";
    FILE *const file = fopen(path, "re");

    require(file != NULL && fgets(text, sizeof text, file) != NULL && fclose(file) == 0, path);
    return strtoull(text, NULL, 10);
}

static void write_number(const char *path, uint64_t number)
{
    FILE *const file = fopen(path, "we");

    require(file != NULL && fprintf(file, "%" PRIu64 "\n", number) > 0 && fclose(file) == 0, path);
}

static const char *path_of(const char *directory, const char *name, uint64_t number)
{
    static char path[4096];

    (void)snprintf(path, sizeof path, "%s/%s%" PRIu64, directory, name, number);
    return path;
}

/* Returns whether the loop is to end. */
static bool follow_gates(const char *gates, uint64_t late[2])
{
    if (access(path_of(gates, "", late[0] + 1), F_OK) != 0) {
        return false;
    }
    if (late[0] == 2) {
        return true;
    }
    late[1] += read_number(path_of(".", "late-", ++late[0]));
    write_number(path_of(gates, "read-", late[0]), 0);
    return false;
}

static void *open_count(void *unused)
{
    require(open("../study/count", O_RDONLY | O_CLOEXEC) >= 0, "a second open");
    return unused;
}

static void keep_lock(void)
{
    struct flock lock = {.l_type = F_WRLCK};
    const int fd = open("count", O_RDWR | O_CLOEXEC);
    pthread_attr_t small;
    pthread_t thread;
    int status = -1;

    require(fcntl(fd, F_SETLK, &lock) == 0, "the lock");
    require(pthread_attr_init(&small) == 0 && pthread_attr_setstacksize(&small, (size_t)PTHREAD_STACK_MIN) == 0,
            "stack");
    require(pthread_create(&thread, &small, open_count, NULL) == 0 && pthread_join(thread, NULL) == 0, "the thread");
    if (fork() == 0) {
        _exit(fcntl(fd, F_SETLK, &lock) == 0);
    }
    require(wait(&status) > 0 && status == 0, "the lock was released");
}

int main(int argc, char **argv)
{
    cairn_process *process = NULL;
    char deck[32] = "";
    uint64_t step = 0;
    uint64_t late[2] = {0}; /* the number of late files that were read, and their sum */

    require(cairn_init(&process, &argc, &argv) == CAIRN_OK && argc == 2, "usage");
    const bool is_last = cairn_id(process) + 1 == cairn_count(process);
    const uint64_t base = read_number("case");
    const int result = open("result", O_RDWR | O_CREAT | O_CLOEXEC, 0666);

    require(result >= 0 && read(open("deck", O_RDWR | O_CLOEXEC), deck, sizeof deck - 1) > 0, "deck");
    if (is_last) {
        write_number("count.new", read_number("count") + 1);
        require(rename("count.new", "count") == 0, "count");
        keep_lock();
    }
    require(cairn_protect_replicated(process, "step", CAIRN_U64, 0, NULL, &step, NULL) == CAIRN_OK, "step");
    require(cairn_protect_array(process, "late", CAIRN_U64, 1, &(uint64_t){2}, late, NULL) == CAIRN_OK, "late");
    require(cairn_restore(process, NULL) == CAIRN_OK, "restore");
    for (uint64_t is_over = 0, passed = 0; !is_over; passed++) {
        cairn_status status = cairn_safepoint(process, step);

        if (passed == 0) {
            (void)read_number("table");
        }
        if (status == CAIRN_OK && is_last && passed > 0) {
            is_over = follow_gates(argv[1], late);
            require(pwrite(result, &step, sizeof step, 0) == sizeof step, "result");
        }
        if (status == CAIRN_OK) {
            status = cairn_allreduce(process, &is_over, &is_over, 1, CAIRN_U64, CAIRN_MAX);
            step++;
        }
        if (status == CAIRN_E_ROLLBACK) {
            is_over = 0;
            status = cairn_recover(process, NULL);
        }
        if (status != CAIRN_OK) {
            return status == CAIRN_E_STOPPED && cairn_finalize(process) == CAIRN_OK ? CAIRN_EXIT_STOPPED : 3;
        }
        (void)usleep(5000);
    }
    if (is_last) {
        printf("sum %" PRIu64 "\n", base + (uint64_t)strtoull(deck, NULL, 10) + late[1]);
    }
    return cairn_finalize(process) == CAIRN_OK ? 0 : 3;
}
