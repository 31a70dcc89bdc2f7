/* Preloaded into `cairn kv txn`: the coordinator dies at a chosen point, between two frames that it sends
 * to the job, or before or after it forces its log.
 *
 *   MORTAL_AT     dies before the so manieth of these events, from 1; or `synced`: its log has just been
 *                 forced
 *   MORTAL_STOPS  set: it is only stopped there */
#include <dlfcn.h>
#include <signal.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

static unsigned long events;

static void live_or_die(const char *where)
{
    const char *text = getenv("MORTAL_AT");

    events++;
    if (text != NULL && (events == strtoul(text, NULL, 10) || strcmp(text, where) == 0)) {
        (void)kill(getpid(), getenv("MORTAL_STOPS") != NULL ? SIGSTOP : SIGKILL);
    }
}

/* Frames begin with their length (coord/socket.h). Each goes out by itself. */
ssize_t send(int fd, const void *data, size_t bytes, int flags)
{
    ssize_t (*real)(int, const void *, size_t, int) =
        (ssize_t(*)(int, const void *, size_t, int))dlsym(RTLD_NEXT, "send");
    uint32_t length;

    if (bytes < sizeof length) {
        return real(fd, data, bytes, flags);
    }
    live_or_die("sends");
    memcpy(&length, data, sizeof length);
    return real(fd, data, length + sizeof length < bytes ? length + sizeof length : bytes, flags);
}

int fdatasync(int fd)
{
    int (*real)(int) = (int (*)(int))dlsym(RTLD_NEXT, "fdatasync");
    int result;

    live_or_die("syncs");
    result = real(fd);
    live_or_die("synced");
    return result;
}
