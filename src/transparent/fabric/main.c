/* cairn-fabric: the guest that gives a transparent program an endpoint of libfabric. As a process
 * of its own, it prints which provider and device this host offers. */
#include "transparent/fabric/endpoint.h"
#include "transparent/fabric/serve.h"
#include "transparent/guest/guest.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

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

int main(void)
{
    cairn_error error;

    if (endpoint_load(&error) != CAIRN_OK) {
        (void)fprintf(stderr, "%s\n", error.text);
        return CAIRN_EXIT_FAILURE;
    }
    if (guest_is_hosted()) {
        guest_serve(endpoint_serve);
    }
    char text[ENDPOINT_TEXT_BYTES];
    endpoint_address address;
    endpoint_request request = {
        .version = ENDPOINT_VERSION, .operation = ENDPOINT_OPEN, .rank = 1, .data = &address, .text = text};
    endpoint_serve(&request);
    (void)puts(text);
    return request.outcome != ENDPOINT_DONE;
}
