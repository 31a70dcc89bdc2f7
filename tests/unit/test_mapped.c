/* Goal: a file that is cut off while it is mapped ends no process; it is told, also when only a part of a page is gone, and signals
 * that are not about mapped files go where they went before.
 * Method: files of a few pages; processes of their own for what ends them. */
#include "foundation/os/memory/mapped.h"
#include "support/unit.h"

#include <setjmp.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

enum { PAGES = 5 };

static size_t page;
static sigjmp_buf before_that;

static int make_file(void)
{
    char name[] = "mapped-XXXXXX";
    int fd = mkstemp(name);

    page = (size_t)sysconf(_SC_PAGESIZE);
    CU_ASSERT_FATAL(fd >= 0 && unlink(name) == 0);
    for (size_t i = 0; i < PAGES * page; i++) {
        CU_ASSERT_FATAL(i % page != 0 || lseek(fd, (off_t)i, SEEK_SET) == (off_t)i);
        if (i % page == 0) {
            char *full = malloc(page);

            memset(full, 'a' + (int)(i / page), page);
            CU_ASSERT_FATAL(write(fd, full, page) == (ssize_t)page);
            free(full);
        }
    }
    return fd;
}

static char at(const cairn_mapped *m, size_t where)
{
    return *(const volatile char *)(cairn_mapped_data(m) + where);
}

static void a_whole_file(void)
{
    int fd = make_file();
    cairn_mapped *m = cairn_mapped_open(fd, PAGES * page);

    CU_ASSERT_FATAL(m != NULL);
    CU_ASSERT(at(m, 0) == 'a' && at(m, PAGES * page - 1) == 'e');
    CU_ASSERT(cairn_mapped_is_whole(m, fd));
    cairn_mapped_close(m);
    CU_ASSERT(cairn_mapped_open(fd, 0) == NULL);
    (void)close(fd);
}

static void cut_off(void)
{
    int fd = make_file(), other = make_file();
    cairn_mapped *m = cairn_mapped_open(fd, PAGES * page), *whole = cairn_mapped_open(other, PAGES * page);

    CU_ASSERT_FATAL(m != NULL && whole != NULL);
    CU_ASSERT(at(m, 4 * page) == 'e');
    CU_ASSERT_FATAL(ftruncate(fd, (off_t)(2 * page)) == 0);
    CU_ASSERT(at(m, 3 * page + 7) == 0);
    CU_ASSERT(at(m, 4 * page) == 0);
    CU_ASSERT(at(m, 2 * page) == 0);
    CU_ASSERT(at(m, 2 * page - 1) == 'b');
    CU_ASSERT_FATAL(ftruncate(fd, (off_t)(PAGES * page)) == 0); /* its size is as before: the signal is remembered */
    CU_ASSERT(!cairn_mapped_is_whole(m, fd));
    CU_ASSERT(at(whole, 4 * page) == 'e' && cairn_mapped_is_whole(whole, other));
    cairn_mapped_close(m);
    cairn_mapped_close(whole);
    m = cairn_mapped_open(other, PAGES * page); /* the place is as new */
    CU_ASSERT(m != NULL && cairn_mapped_is_whole(m, other));
    cairn_mapped_close(m);
    (void)close(fd);
    (void)close(other);
}

static void cut_off_in_a_page(void)
{
    int fd = make_file();
    cairn_mapped *m = cairn_mapped_open(fd, PAGES * page);

    CU_ASSERT_FATAL(m != NULL && ftruncate(fd, (off_t)(PAGES * page - 100)) == 0);
    CU_ASSERT(at(m, PAGES * page - 1) == 0); /* no signal */
    CU_ASSERT(!cairn_mapped_is_whole(m, fd));
    cairn_mapped_close(m);
    (void)close(fd);
}

static void more_than_there_are_places(void)
{
    cairn_mapped *m[40];
    int fd = make_file();
    size_t count = 0;

    while (count < 40 && (m[count] = cairn_mapped_open(fd, PAGES * page)) != NULL) {
        count++;
    }
    CU_ASSERT(count >= 8 && count < 40);
    while (count > 0) {
        cairn_mapped_close(m[--count]);
    }
    (void)close(fd);
}

/* A mapping that is none of ours, cut off and read; what the process ends with. */
static int read_another(void (*handler)(int))
{
    int fd = make_file(), status = 0;
    pid_t child = fork();

    if (child == 0) {
        char *data = mmap(NULL, PAGES * page, PROT_READ, MAP_SHARED, fd, 0);

        (void)signal(SIGBUS, handler);
        (void)cairn_mapped_open(fd, PAGES * page);
        if (data == MAP_FAILED || ftruncate(fd, 0) != 0) {
            _exit(1);
        }
        if (sigsetjmp(before_that, 1) != 0) {
            _exit(42);
        }
        _exit(*(volatile char *)data == 0 ? 2 : 3);
    }
    CU_ASSERT_FATAL(child > 0 && waitpid(child, &status, 0) == child);
    (void)close(fd);
    return status;
}

static void jump(int signal_number)
{
    (void)signal_number;
    siglongjmp(before_that, 1);
}

/* First of all, as the signal is taken once in a process. */
static void signals_of_others(void)
{
    int status = read_another(SIG_DFL);

    CU_ASSERT(WIFSIGNALED(status) && WTERMSIG(status) == SIGBUS);
    status = read_another(jump);
    CU_ASSERT(WIFEXITED(status) && WEXITSTATUS(status) == 42);
}

UNIT_MAIN("mapped", {"signals of others", signals_of_others}, {"a whole file", a_whole_file}, {"cut off", cut_off},
          {"cut off in a page", cut_off_in_a_page}, {"more than there are places", more_than_there_are_places})
