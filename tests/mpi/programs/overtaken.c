/* Each process puts many keys at once, and the leader loses one request of another process, as at a
 * change of leaders. It is sent again much later. All puts must succeed, though the store remembers
 * only so many answers behind the oldest one that is missing.
 *
 * Linked with --wrap=ask_on_request. */
#include "protocols/coord/replica/core.h"

#include <cairn/coord.h>
#include <stdio.h>
#include <stdlib.h>

enum { PUTS = 20000, OUTSTANDING = 256, LOST_REQUEST = 1000 };

/* The linker's --wrap asks for these symbols. */
__typeof__(ask_on_request) take_request __asm__("__real_ask_on_request");
__typeof__(ask_on_request) take_or_lose __asm__("__wrap_ask_on_request");

void take_or_lose(cairn_replica *replica, uint32_t from, cairn_unpack *request)
{
    static unsigned requests;

    if (++requests == LOST_REQUEST) {
        (void)fputs("a request is lost\n", stderr);
    } else {
        take_request(replica, from, request);
    }
}

static void note_failure(void *context, cairn_status status, const cairn_kv *kv, uint64_t revision)
{
    (void)kv;
    (void)revision;
    if (status != CAIRN_OK) {
        *(cairn_status *)context = status;
    }
}

static cairn_status put_all(cairn_coord *coord)
{
    cairn_status failure = CAIRN_OK;
    cairn_status status = CAIRN_OK;

    for (int i = 1; i <= PUTS && status == CAIRN_OK; i++) {
        status = cairn_coord_begin_put(coord, "key", &i, sizeof i, note_failure, &failure);
        if (status == CAIRN_OK) {
            status = cairn_coord_flush(coord, i == PUTS ? 0 : OUTSTANDING);
        }
    }
    return status == CAIRN_OK ? failure : status;
}

int main(int argc, char **argv)
{
    cairn_process *process;
    cairn_coord *coord;
    cairn_status status = cairn_init(&process, &argc, &argv);

    if (status != CAIRN_OK) {
        return cairn_exit_code(status);
    }
    status = cairn_coord_open(process, 60.0, &coord);
    status = status == CAIRN_OK ? put_all(coord) : status;
    status = status == CAIRN_OK ? cairn_coord_close(coord) : status;
    return cairn_leave(process, status, "putting");
}
