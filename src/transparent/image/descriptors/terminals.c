/* Pseudo-terminals whose two ends are in the tree, or closed. The content of a master is
 *
 *     text settings (struct termios2), text size (struct winsize), text output,
 *     text unfinished input, and a text for each line of input
 *
 * A terminal has no peek. So its queues are read out and put back, in the way in which a restore
 * fills them. That is done only while they are short enough to fit for certain. */
#include "foundation/base/fail.h"
#include "foundation/os/file.h"
#include "foundation/os/proc.h"
#include "transparent/image/descriptors/kinds.h"
#include "transparent/image/standin.h"

#include <asm/termbits.h>
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#define SLAVE_MAJOR 136
#define QUEUE_BYTES 4095 /* of the line discipline; FIONREAD does not count what waits before it */
#define ECHO_MS     5000
#define MAX_SKIPPED 256

enum { QUOTE = 0x16, END = 0x04, ERASE = 0x7f };

typedef struct terminal {
    struct termios2 settings;
    struct winsize size;
    const uint8_t *output, *unfinished;
    size_t output_bytes, unfinished_bytes;
    cairn_unpack lines;
} terminal;

static bool decode(const fd_object *object, terminal *t)
{
    cairn_unpack in = {.data = object->content.data, .bytes = object->content.bytes};
    size_t bytes[2] = {0};
    const uint8_t *settings = cairn_unpack_text(&in, &bytes[0]);
    const uint8_t *size = cairn_unpack_text(&in, &bytes[1]);

    if (bytes[0] != sizeof t->settings || bytes[1] != sizeof t->size) {
        return false;
    }
    memcpy(&t->settings, settings, sizeof t->settings);
    memcpy(&t->size, size, sizeof t->size);
    t->output = cairn_unpack_text(&in, &t->output_bytes);
    t->unfinished = cairn_unpack_text(&in, &t->unfinished_bytes);
    t->lines = in;
    while (cairn_unpack_left(&in) > 0) {
        (void)cairn_unpack_text(&in, &bytes[0]);
    }
    return !in.bad;
}

static int events_of(int fd, short events, int ms)
{
    struct pollfd state = {.fd = fd, .events = events};

    return TEMP_FAILURE_RETRY(poll(&state, 1, ms)) == 1 ? state.revents : 0;
}

static int open_slave(int master)
{
    return ioctl(master, TIOCGPTPEER, O_RDWR | O_NOCTTY | O_NONBLOCK | O_CLOEXEC);
}

/* ---------------------------------------------------------------- filling the queues */

/* The kernel takes input in the background. Its echo shows when it has done so. */
static bool type(int master, const uint8_t *keys, size_t bytes, size_t echoed)
{
    uint8_t echo[2];
    bool ok = (events_of(master, POLLOUT, ECHO_MS) & POLLOUT) != 0 && write(master, keys, bytes) == (ssize_t)bytes;

    for (; ok && echoed > 0; echoed--) {
        errno = ETIMEDOUT;
        ok = (events_of(master, POLLIN, ECHO_MS) & POLLIN) != 0 && read(master, echo, 1) == 1;
    }
    return ok;
}

static bool type_text(int master, const uint8_t *text, size_t bytes, bool quoted)
{
    bool ok = true;

    for (size_t i = 0; i < bytes && ok; i++) {
        ok = type(master, (const uint8_t[]){QUOTE, text[i]} + !quoted, 1 + quoted, 1);
    }
    return ok;
}

static bool type_lines(int master, terminal t)
{
    bool ok = true;

    for (size_t bytes = 0; ok && cairn_unpack_left(&t.lines) > 0;) {
        const uint8_t *line = cairn_unpack_text(&t.lines, &bytes);
        const bool has_newline = bytes > 0 && line[bytes - 1] == '\n';

        /* END has no echo, so a character is typed and erased after it. */
        ok = type_text(master, line, bytes - has_newline, true) &&
             (has_newline ? type(master, &line[bytes - 1], 1, 1)
                          : type(master, (const uint8_t[]){END, ' ', ERASE}, 3, 2));
    }
    return ok;
}

/* The queues must be empty. A change of ICANON would join the lines, so that flag stays. */
static bool fill(int master, int slave, const terminal *t)
{
    const bool has_lines = (t->settings.c_lflag & ICANON) != 0;
    struct termios2 plain = t->settings;

    plain.c_iflag = plain.c_oflag = 0;
    plain.c_lflag = ECHO | (has_lines ? ICANON | IEXTEN : 0);
    memset(plain.c_cc, 0, sizeof plain.c_cc);
    plain.c_cc[VLNEXT] = QUOTE;
    plain.c_cc[VEOF] = END;
    plain.c_cc[VERASE] = ERASE;
    return ioctl(slave, TCSETS2, &plain) == 0 && type_lines(master, *t) &&
           type_text(master, t->unfinished, t->unfinished_bytes, has_lines) &&
           (t->output_bytes == 0 || write(slave, t->output, t->output_bytes) == (ssize_t)t->output_bytes) &&
           ioctl(slave, TCSETS2, &t->settings) == 0;
}

/* ---------------------------------------------------------------- a capture */

/* The poll also waits until the kernel has taken what was written to the other end. */
static void take_all(int fd, cairn_pack *into, bool by_lines)
{
    uint8_t data[QUEUE_BYTES + 1];

    for (ssize_t got = 0; (events_of(fd, POLLIN, 0) & POLLIN) != 0 && (got = read(fd, data, sizeof data)) >= 0;) {
        if (by_lines) {
            cairn_pack_u32(into, (uint32_t)got);
        }
        cairn_pack_bytes(into, data, (size_t)got);
    }
}

static bool is_short(int fd, int limit)
{
    int bytes = 0;

    return (events_of(fd, POLLIN | POLLOUT, 0) & POLLOUT) != 0 && ioctl(fd, FIONREAD, &bytes) == 0 && bytes < limit;
}

static cairn_status save_queues(const fd_entry *entry, fd_object *object, int slave, cairn_error *error)
{
    cairn_pack parts[3] = {{0}}; /* output, unfinished input, lines */
    terminal t;

    if (ioctl(slave, TCGETS2, &t.settings) != 0 || ioctl(slave, TIOCGWINSZ, &t.size) != 0) {
        return cairn_fd_fail(entry, "read its settings", error);
    }
    if ((t.settings.c_lflag & EXTPROC) != 0 || t.settings.c_line != 0) {
        return cairn_fd_refuse(entry, error, "a pseudo-terminal with another line discipline; use the default one");
    }
    if (!is_short(object->fd, QUEUE_BYTES) || !is_short(slave, QUEUE_BYTES / 2)) {
        return cairn_fd_defer(
            entry, error, "a pseudo-terminal that is stopped, or holds much unread data; read its data, or use a pipe");
    }
    struct termios2 by_bytes = t.settings;

    by_bytes.c_lflag &= ~(tcflag_t)ICANON;
    by_bytes.c_cc[VMIN] = 1;
    if ((t.settings.c_lflag & ICANON) != 0) {
        take_all(slave, &parts[2], true);
    }
    (void)ioctl(slave, TCSETS2, &by_bytes);
    take_all(slave, &parts[1], false);
    take_all(object->fd, &parts[0], false);
    cairn_pack_text(&object->content, &t.settings, sizeof t.settings);
    cairn_pack_text(&object->content, &t.size, sizeof t.size);
    cairn_pack_text(&object->content, parts[0].data, parts[0].bytes);
    cairn_pack_text(&object->content, parts[1].data, parts[1].bytes);
    cairn_pack_bytes(&object->content, parts[2].data, parts[2].bytes);
    bool ok = cairn_pack_ok(&object->content);
    for (size_t i = 0; i < 3; i++) {
        ok = ok && cairn_pack_ok(&parts[i]);
        free(parts[i].data);
    }
    if (ok && decode(object, &t) && fill(object->fd, slave, &t)) {
        return CAIRN_OK;
    }
    /* The program must not continue without its data. Its death takes the rank to a snapshot. */
    const cairn_status status = cairn_fd_fail(entry, "put its contents back", error);
    (void)kill(entry->pid, SIGKILL);
    return status;
}

static cairn_status describe_session(const fd_scan *scan, const fd_entry *entry, fd_object *object, cairn_error *error)
{
    pid_t session = 0;
    pid_t group = 0;

    object->master.leader = object->master.foreground = FD_NONE;
    if (ioctl(object->fd, TIOCGSID, &session) != 0) {
        return CAIRN_OK;
    }
    object->master.leader = cairn_fd_find_process(scan, session, false);
    if (ioctl(object->fd, TIOCGPGRP, &group) == 0) {
        object->master.foreground = cairn_fd_find_process(scan, group, false);
    }
    if (object->master.leader == FD_NONE) {
        return cairn_fd_refuse(entry, error,
                               "the terminal of the session %d outside the program; start that session within the job",
                               (int)session);
    }
    return object->master.foreground != FD_NONE
               ? CAIRN_OK
               : cairn_fd_defer(
                     entry, error,
                     "a pseudo-terminal whose foreground group has lost its leader; give it another foreground group");
}

static bool has_flag(int fd, unsigned long request)
{
    int flag = 0;

    return ioctl(fd, request, &flag) == 0 && flag != 0;
}

static cairn_status describe_master(const fd_scan *scan, const fd_entry *entry, uint32_t index, cairn_error *error)
{
    const cairn_descriptors *model = scan->model;
    fd_object *object = &model->objects[index];
    bool has_slave = false;
    struct stat about = {0};

    for (uint32_t i = 0; i < model->object_count; i++) {
        has_slave |= model->objects[i].kind == FD_SLAVE && model->objects[i].slave.master == index;
    }
    if (entry->process == FD_IN_TRANSIT || (!has_slave && (events_of(object->fd, 0, 0) & POLLHUP) == 0)) {
        return cairn_fd_defer(
            entry, error,
            "a pseudo-terminal whose other end is not open in the program; open that end, or close this one");
    }
    if (has_flag(object->fd, TIOCGPKT) || has_flag(object->fd, TIOCGPTLCK)) {
        return cairn_fd_refuse(
            entry, error,
            "a pseudo-terminal that is locked or in packet mode (TIOCPKT); unlock it, and leave that mode");
    }
    int slave = open_slave(object->fd);
    cairn_status status = slave >= 0 && fstat(slave, &about) == 0 ? describe_session(scan, entry, object, error)
                                                                  : cairn_fd_fail(entry, "open its other end", error);

    if (status == CAIRN_OK && has_flag(slave, TIOCGEXCL)) {
        status = cairn_fd_refuse(entry, error, "a pseudo-terminal in exclusive mode (TIOCEXCL); leave that mode");
    }
    if (status == CAIRN_OK) {
        object->master.mode = about.st_mode & ACCESSPERMS;
        status = save_queues(entry, object, slave, error);
    }
    cairn_close(&slave);
    return status;
}

static bool is_master(const fd_entry *entry)
{
    return entry->special == makedev(5, 2);
}

bool cairn_fd_is_terminal(const fd_entry *entry)
{
    return S_ISCHR(entry->mode) && (entry->flags & O_PATH) == 0 &&
           (is_master(entry) || entry->special == makedev(5, 0) || major(entry->special) == SLAVE_MAJOR);
}

cairn_status cairn_fd_add_terminal(fd_scan *scan, const fd_entry *entry, cairn_error *error)
{
    fd_object *object = cairn_fd_add_object(scan->model, is_master(entry) ? FD_MASTER : FD_SLAVE, "", 0);
    unsigned number = 0;

    if (object == NULL) {
        return cairn_fd_no_memory(error);
    }
    object->fd = cairn_fd_borrow(scan, entry);
    if (object->fd < 0 || (is_master(entry) && ioctl(object->fd, TIOCGPTN, &number) != 0)) {
        return cairn_fd_fail(entry, "examine it", error);
    }
    object->master.number = number;
    return cairn_fd_check_no_owner(entry, object->fd, error);
}

static cairn_status find_master(const cairn_descriptors *model, const fd_entry *entry, fd_object *object,
                                cairn_error *error)
{
    unsigned device = 0;

    object->slave.master = FD_NONE;
    if (ioctl(object->fd, TIOCGDEV, &device) != 0 && errno == EIO) {
        return CAIRN_OK; /* it is hung up */
    }
    for (uint32_t i = 0; i < model->object_count && major(device) == SLAVE_MAJOR; i++) {
        if (model->objects[i].kind == FD_MASTER && model->objects[i].master.number == minor(device)) {
            object->slave.master = i;
            return CAIRN_OK;
        }
    }
    return cairn_fd_refuse(
        entry, error, "the terminal %s whose other end is outside the program; close it between uses", entry->link);
}

cairn_status cairn_fd_describe_terminals(fd_scan *scan, const fd_entry *const *entries, cairn_error *error)
{
    cairn_descriptors *model = scan->model;
    cairn_status status = CAIRN_OK;

    for (uint32_t i = 0; i < model->object_count && status == CAIRN_OK; i++) {
        status =
            model->objects[i].kind == FD_SLAVE ? find_master(model, entries[i], &model->objects[i], error) : status;
    }
    for (uint32_t i = 0; i < model->object_count && status == CAIRN_OK; i++) {
        status = model->objects[i].kind == FD_MASTER ? describe_master(scan, entries[i], i, error) : status;
    }
    return status;
}

/* ---------------------------------------------------------------- a restore */

bool cairn_fd_is_valid_terminal(const cairn_descriptors *model, const fd_object *object)
{
    terminal t;

    if (object->kind == FD_SLAVE) {
        return object->slave.master == FD_NONE ||
               (object->slave.master < model->object_count && model->objects[object->slave.master].kind == FD_MASTER);
    }
    return decode(object, &t) && object->master.mode <= ACCESSPERMS &&
           (object->master.leader == FD_NONE || object->master.leader < model->process_count) &&
           (object->master.foreground == FD_NONE || object->master.foreground < model->process_count);
}

/* The kernel gives the lowest free number, so lower ones are held until the wanted one comes. If
 * that is taken, the terminal gets another name. */
static int open_master(uint64_t wanted)
{
    int skipped[MAX_SKIPPED];
    size_t count = 0;
    unsigned number = 0;
    int fd = -1;

    while ((fd = cairn_fd_open("/dev/ptmx", O_RDWR)) >= 0 && ioctl(fd, TIOCGPTN, &number) == 0 && number < wanted &&
           count < MAX_SKIPPED) {
        skipped[count++] = fd;
    }
    while (count > 0) {
        cairn_close(&skipped[--count]);
    }
    if (fd >= 0 && ioctl(fd, TIOCSPTLCK, &(int){0}) != 0) {
        cairn_close(&fd);
    }
    return fd;
}

static bool make_master(cairn_descriptors *model, fd_object *object)
{
    unsigned number = 0;
    terminal t;

    object->fd = open_master(object->master.number);
    if (object->fd >= 0 && ioctl(object->fd, TIOCGPTN, &number) == 0 && number != object->master.number &&
        object->master.mode != CAIRN_STANDIN_TERMINAL_MODE) {
        (void)cairn_fail(&model->warnings[CAIRN_DESCRIPTORS_TERMINAL_NAME], CAIRN_E_MISMATCH,
                         "the program's terminal /dev/pts/%u is /dev/pts/%u now; its descriptors work, but the old "
                         "name may lead to another terminal",
                         (unsigned)object->master.number, number);
    }
    object->other_fd = object->fd < 0 ? -1 : open_slave(object->fd);
    return object->other_fd >= 0 && decode(object, &t) && fchmod(object->other_fd, (mode_t)object->master.mode) == 0 &&
           ioctl(object->other_fd, TIOCSWINSZ, &t.size) == 0 && fill(object->fd, object->other_fd, &t);
}

/* If TIOCGPTPEER got O_CLOEXEC, /proc would show that flag for the program's copies too, and the next
 * restore would set it. */
static int open_for_program(int master, const fd_description *description)
{
    const int fd = ioctl(master, TIOCGPTPEER, (int)(description->flags & O_ACCMODE) | O_NOCTTY);

    if (fd >= 0) {
        (void)fcntl(fd, F_SETFD, FD_CLOEXEC);
    }
    return fd;
}

cairn_status cairn_fd_open_terminal(cairn_descriptors *model, fd_description *description, cairn_error *error)
{
    const fd_object *object = &model->objects[description->object];
    const uint64_t index = object->kind == FD_MASTER ? description->object : object->slave.master;

    if (index == FD_NONE) {
        int master = open_master(0);

        description->fd = master < 0 ? -1 : open_for_program(master, description);
        cairn_close(&master);
    } else if (model->objects[index].fd >= 0 || make_master(model, &model->objects[index])) {
        const int master = model->objects[index].fd;

        description->fd =
            object->kind == FD_MASTER ? fcntl(master, F_DUPFD_CLOEXEC, 0) : open_for_program(master, description);
    }
    return description->fd >= 0 ? CAIRN_OK
                                : cairn_fail_errno(error, errno, "a pseudo-terminal of the program", "restore");
}

int cairn_descriptors_terminal(const cairn_descriptors *descriptors, size_t process)
{
    for (uint32_t i = 0; i < descriptors->object_count; i++) {
        if (descriptors->objects[i].kind == FD_MASTER && descriptors->objects[i].master.leader == process) {
            return descriptors->objects[i].other_fd;
        }
    }
    return -1;
}
