#include "foundation/os/given.h"

#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"

#include <fcntl.h>
#include <sys/socket.h>
#include <unistd.h>

#define STANDARD_STREAMS 3

static cairn_given_list list = {.bell = -1};

static bool add(cairn_given given)
{
    cairn_given *const added = CAIRN_APPEND(list.items, list.count, list.capacity);

    if (added != NULL) {
        *added = given;
    }
    return added != NULL;
}

bool cairn_given_note(void)
{
    bool is_noted = true;

    list.signals = cairn_signal_state_now();
    for (int fd = 0; fd < STANDARD_STREAMS && is_noted; fd++) {
        is_noted = add((cairn_given){.number = fd, .fd = fcntl(fd, F_GETFD) >= 0 ? fd : CAIRN_CHILD_CLOSED});
    }
    CAIRN_DIR_EACH(entry, "/proc/self/fd") {
        const int fd = (int)cairn_leading_u64(entry.name, 0);

        /* No process can be given a number beyond its limit. */
        if (fd >= STANDARD_STREAMS && fd < sysconf(_SC_OPEN_MAX) && fcntl(fd, F_GETFD) == 0) {
            is_noted = is_noted && add((cairn_given){.number = fd, .fd = fd});
        }
    }
    return is_noted;
}

cairn_given_list *cairn_given_all(void)
{
    return &list;
}

cairn_given *cairn_given_find(int number)
{
    for (size_t i = 0; i < list.count; i++) {
        if (list.items[i].number == number) {
            return &list.items[i];
        }
    }
    return NULL;
}

int cairn_given_fd(int number)
{
    const cairn_given *const given = cairn_given_find(number);

    return given != NULL ? given->fd : CAIRN_CHILD_CLOSED;
}

/* ---------------------------------------------------------------- passing the list on */

bool cairn_given_begin_passing(cairn_given_passing *passing)
{
    int bell[2];

    *passing = (cairn_given_passing){0};
    cairn_close(&list.bell);
    if (socketpair(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, bell) != 0) {
        return false;
    }
    list.bell = bell[0];
    list.unused = 0;
    passing->fds[STANDARD_STREAMS] = (cairn_child_fd){bell[1], bell[1]};
    cairn_pack_printf(&passing->text, "%d,%d,%d,", bell[1], list.is_resume, (int)list.ended);
    for (size_t i = 0; i < list.count; i++) {
        const cairn_given *const given = &list.items[i];
        int fd = given->fd;

        if (fd >= 0 && given->number < STANDARD_STREAMS) {
            if ((fd = fcntl(fd, F_DUPFD_CLOEXEC, STANDARD_STREAMS)) < 0) {
                return false;
            }
            passing->fds[given->number] = (cairn_child_fd){fd, fd};
        }
        cairn_pack_printf(&passing->text, "%d,%d,%d,%d,%d,", given->number, fd, (int)given->kind, given->original,
                          given->is_named);
    }
    return cairn_pack_string(&passing->text) != NULL;
}

void cairn_given_end_passing(cairn_given_passing *passing)
{
    for (size_t i = 0; i < CAIRN_COUNT_OF(passing->fds); i++) {
        if (passing->fds[i].parent > 0) {
            cairn_close(&passing->fds[i].parent);
        }
    }
    free(passing->text.data);
}

static bool take_numbers(const char **text, int *numbers, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        int64_t number = 0;

        if (!cairn_take_i64(text, &number) || !cairn_take_text(text, ",")) {
            return false;
        }
        numbers[i] = (int)number;
    }
    return true;
}

static bool keep_from_children(int fd)
{
    return fd == CAIRN_CHILD_CLOSED || fcntl(fd, F_SETFD, FD_CLOEXEC) == 0;
}

bool cairn_given_adopt(const char *text)
{
    int fields[5];

    if (!take_numbers(&text, fields, 3) || !keep_from_children(fields[0])) {
        return false;
    }
    list.bell = fields[0];
    list.is_resume = fields[1] != 0;
    list.ended = (uint32_t)fields[2];
    while (take_numbers(&text, fields, CAIRN_COUNT_OF(fields))) {
        const cairn_given given = {fields[0], fields[1], (cairn_given_kind)fields[2], fields[3], fields[4] != 0};

        if (!keep_from_children(given.fd) || !add(given)) {
            return false;
        }
    }
    return true;
}

/* ---------------------------------------------------------------- the bell */

bool cairn_given_ring(cairn_given_subject subject, uint64_t value)
{
    const uint64_t words[] = {subject, value};

    return send(list.bell, words, sizeof words, MSG_NOSIGNAL) == sizeof words;
}

bool cairn_given_listen(cairn_given_message *message)
{
    uint64_t words[2];

    if (recv(list.bell, words, sizeof words, 0) != sizeof words) {
        return false;
    }
    *message = (cairn_given_message){(cairn_given_subject)words[0], words[1]};
    return true;
}
