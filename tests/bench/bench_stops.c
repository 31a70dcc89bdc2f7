/* bench_stops COMMAND...: the least that a journal in another process costs. The command runs under
 * the journal's filter, and each stopped call is resumed without a look. Only a new directory
 * first waits until 256 more bytes of the file "stops" are synced. */
#include "transparent/journal/intercept/channel.h"

#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

static bool resume_all(jn_channel *channel)
{
    static const char record[256];
    const int log = open("stops", O_WRONLY | O_CREAT | O_TRUNC | O_DSYNC | O_CLOEXEC, 0600);

    while (channel->listener >= 0) {
        struct pollfd event = {.fd = channel->listener, .events = POLLIN};
        jn_call call;

        if (poll(&event, 1, 100) == 0) { /* older kernels report the end only after a wait */
            siginfo_t ended = {0};

            if (waitid(P_ALL, 0, &ended, WEXITED | WNOHANG | WNOWAIT) != 0 || ended.si_pid != 0) {
                break;
            }
        }
        if (!jn_channel_receive(channel, event.revents, &call)) {
            continue;
        }
        if (call.number == SYS_mkdirat && write(log, record, sizeof record) < 0) {
            return false;
        }
        (void)jn_channel_resume(channel, &call);
    }
    return true;
}

int main(int argc, char **argv)
{
    jn_channel channel;
    int32_t reply = 0;
    int status = 1;

    if (argc < 2 || jn_channel_open(&channel, "", NULL) != CAIRN_OK) {
        (void)fputs("usage: bench_stops COMMAND...\n", stderr);
        return 2;
    }
    const pid_t child = fork();

    if (child == 0) {
        if (jn_channel_attach(&channel) == 0) {
            (void)execvp(argv[1], argv + 1);
        }
        _exit(127);
    }
    if (child < 0) {
        return 1;
    }
    (void)jn_channel_greet(&channel, &reply, NULL);
    jn_channel_reply(&channel, reply);
    if (channel.listener < 0 || !resume_all(&channel)) {
        (void)fputs("bench_stops: this host has no seccomp listener, or the log cannot be written\n", stderr);
        (void)kill(child, SIGKILL);
    }
    (void)waitpid(child, &status, 0);
    return status != 0;
}
