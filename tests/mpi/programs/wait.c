/* A job in which process 0 waits for a message that process 1 never sends: how long, --wait-timeout
 * says. */
#include <cairn/cairn.h>
#include <unistd.h>

int main(int argc, char **argv)
{
    cairn_process *process;
    cairn_message message;
    char byte;
    cairn_status status = cairn_init(&process, &argc, &argv);

    if (status != CAIRN_OK) {
        return cairn_exit_code(status);
    }
    while (cairn_id(process) != 0) {
        (void)pause(); /* the driver thread answers for it */
    }
    status = cairn_recv(process, 1, &byte, sizeof byte, &message);
    return cairn_leave(process, status, "waiting for nothing");
}
