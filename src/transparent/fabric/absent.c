/* Takes the place of endpoint.c in a build without the headers of libfabric. */
#include "transparent/fabric/endpoint.h"
#include "transparent/fabric/serve.h"

#include <stdio.h>

void endpoint_serve(void *argument)
{
    endpoint_request *request = argument;
    request->outcome = request->operation == ENDPOINT_CLOSE ? ENDPOINT_DONE : ENDPOINT_FAILED;
    if (request->outcome == ENDPOINT_FAILED)
        (void)snprintf(request->text, ENDPOINT_TEXT_BYTES, "Cairn was built without libfabric");
}
