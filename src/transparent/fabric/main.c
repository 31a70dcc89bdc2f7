/* cairn-fabric: the guest that gives a transparent program an endpoint of libfabric. As a process
 * of its own, it prints which provider and device this host offers (serve.h).
 *
 * Debian's libfabric is linked with the libraries of PSM, whose constructors slow each start down.
 * They calibrate the cycle counter against the real clock, so shorter sleeps would not help. */
#include "foundation/base/parse.h"
#include "transparent/fabric/endpoint.h"
#include "transparent/fabric/serve.h"
#include "transparent/guest/guest.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* Whatever the provider, libfabric searches the kernel's symbols for drivers of GPUs as it starts.
 * That takes 0.1 s, and no buffer here is on a GPU. */
__attribute__((visibility("default"))) FILE *fopen(const char *path, const char *mode)
{
    if (strcmp(path, "/proc/kallsyms") == 0) {
        errno = ENOENT;
        return NULL;
    }
    return fopen64(path, mode);
}

/* It leaves without the destructors of libfabric, as a guest does. */
static _Noreturn void try_endpoint(uint32_t ranks)
{
    char text[ENDPOINT_TEXT_BYTES];
    endpoint_address address;
    endpoint_request request = {
        .version = ENDPOINT_VERSION, .operation = ENDPOINT_OPEN, .rank = ranks, .data = &address, .text = text};

    endpoint_serve(&request);
    (void)puts(text);
    (void)fflush(stdout);
    endpoint_serve(&(endpoint_request){.version = ENDPOINT_VERSION, .operation = ENDPOINT_CLOSE, .text = text});
    _exit(request.outcome == ENDPOINT_DONE ? CAIRN_EXIT_OK : CAIRN_EXIT_FAILURE);
}

int main(int argc, char **argv)
{
    cairn_error error;
    uint32_t ranks = 1;

    if (endpoint_load(&error) != CAIRN_OK) {
        (void)fprintf(stderr, "%s\n", error.text);
        return ENDPOINT_EXIT_NO_LIBRARY;
    }
    if (guest_is_hosted()) {
        guest_serve(endpoint_serve);
    }
    if (argc == 2 && strcmp(argv[1], "--version") == 0) {
        return puts(endpoint_library()) < 0;
    }
    if (argc > 2 || (argc == 2 && !cairn_parse_u32(argv[1], 1, UINT32_MAX, &ranks))) {
        (void)fputs("usage: " ENDPOINT_PROGRAM " [RANKS | --version]\n", stderr);
        return CAIRN_EXIT_USAGE;
    }
    try_endpoint(ranks);
}
