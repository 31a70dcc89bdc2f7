/* The page, and its parts: a viewer for each kind of resource, which the page loads when it meets
 * one. */
#include "serve/page.h"

#include "serve/parts.h"

#include <string.h>

static void give(serve_request *r, const char *name)
{
    const serve_page_file *file = serve_page_files;

    while (file->name != NULL && strcmp(file->name, name) != 0) {
        file++;
    }
    if (file->name == NULL) {
        serve_refuse(r, "not-found", NULL, "the page has no such part");
        return;
    }
    r->page = true;
    serve_tag(r, file->tag);
    serve_bytes(r, 200, file->type, file->text, file->bytes);
}

void serve_page(serve_request *r)
{
    give(r, "index.html");
}

void serve_page_part(serve_request *r)
{
    give(r, r->name[0].text);
}
