/* Takes the place of endpoint.c and provider.c in a build without the headers of libfabric. */
#include "transparent/fabric/endpoint.h"
#include "transparent/fabric/serve.h"

cairn_status endpoint_load(cairn_error *error)
{
    return cairn_fail(error, CAIRN_E_NOT_FOUND, "Cairn was built without libfabric");
}

const char *endpoint_library(void)
{
    return "";
}

void endpoint_serve(void *argument)
{
    ((endpoint_request *)argument)->outcome = ENDPOINT_FAILED;
}
