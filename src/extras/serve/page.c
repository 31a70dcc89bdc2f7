/* Serves the web UI. It has a viewer script for each kind of resource, and loads each when a
 * response first links to it. */
#include "extras/serve/page.h"

#include "extras/serve/http/conditional.h"
#include "extras/serve/http/response.h"
#include "extras/serve/routes.h"
#include "extras/viewers/export/page.h"

/* The UI runs only its own scripts, and the inline one of the diagram that it shows in a frame. */
#define POLICY                                                                                                         \
    "default-src 'self'; img-src blob: data:; frame-src blob:; base-uri 'none'; form-action 'none'; "                  \
    "frame-ancestors 'none'; "

void serve_page_get(serve_request *r)
{
    const char *name = serve_path_parameter(r, "file");

    for (const serve_page_file *file = serve_page_files; file->name != NULL; file++) {
        if (strcmp(file->name, name == NULL ? "index.html" : name) == 0) {
            serve_set_etag(r, file->tag);
            serve_set_header(r, "Content-Security-Policy", POLICY "%s", cairn_trace_page_sources);
            serve_set_header(r, "Referrer-Policy", "no-referrer");
            serve_respond(r, 200, file->type, file->text, file->bytes);
            return;
        }
    }
    serve_fail(r, SERVE_NOT_FOUND, "the web UI has no such file");
}
