#include "foundation/os/long_wait.h"

#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/notify.h"
#include "foundation/os/path.h"
#include "foundation/os/time.h"

#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define FILE_SECONDS    2.0
#define MESSAGE_SECONDS 30.0

static int messages = STDERR_FILENO;
static char file[CAIRN_PATH_BYTES];
static atomic_flag is_file_used = ATOMIC_FLAG_INIT;

void cairn_long_wait_report_to(int fd, const char *path)
{
    messages = fd;
    (void)cairn_path_format(file, NULL, "%s", path);
    (void)unlink(file); /* a process that was killed may have left it */
}

/* Nothing depends on the file, so it is not synced, and a failure is ignored. */
static void write_file(const char *text)
{
    char parent[CAIRN_PATH_BYTES];

    (void)cairn_make_directories_unsynced(cairn_path_parent(parent, file), &(unsigned){0}, &(cairn_error){0});
    int fd = open(file, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);

    (void)(fd >= 0 && cairn_write_all(fd, text, strlen(text)));
    cairn_close(&fd);
}

void cairn_long_wait_tick(cairn_long_wait *wait, const char *program, pid_t pid, const char *purpose)
{
    const double now = cairn_monotonic();
    char text[CAIRN_LONG_WAIT_BYTES];

    wait->since = wait->since > 0 ? wait->since : now;
    if (now - wait->since < FILE_SECONDS) {
        return;
    }
    (void)snprintf(text, sizeof text, "waiting for %s (pid %d) %s", cairn_path_base(program), (int)pid, purpose);
    if (file[0] != '\0' && !atomic_flag_test_and_set(&is_file_used)) {
        wait->is_in_file = true;
        write_file(text);
    }
    if (!wait->is_quiet && !wait->is_printed && now - wait->since >= MESSAGE_SECONDS) {
        wait->is_printed = true;
        cairn_notify_to(messages, CAIRN_NOTE, "after %.0f s, Cairn is still %s", now - wait->since, text);
    }
}

void cairn_long_wait_end(cairn_long_wait *wait)
{
    if (wait->is_in_file) {
        (void)unlink(file);
        atomic_flag_clear(&is_file_used);
    }
    *wait = (cairn_long_wait){.is_quiet = wait->is_quiet};
}
