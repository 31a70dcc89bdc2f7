/* The links to the jobs that clients address, each with its mirror. They are opened on demand. At
 * the limit, the least recently used idle one is closed. */
#ifndef CAIRN_SERVE_KV_LINKS_H
#define CAIRN_SERVE_KV_LINKS_H

#include "extras/serve/kv/mirror.h"

typedef struct serve_links serve_links;

serve_links *serve_links_new(void); /* returns NULL if there is no memory; free() it once it is closed */
/* Fails all calls. Set server->stopping first, so that no link is opened again. */
void serve_links_close(serve_links *links);
void serve_links_progress(serve_links *links, double now);
/* The time by which they must be progressed again; may be infinite. */
double serve_links_due(const serve_links *links);

/* serve_link_submit and serve_mirror_read for the job in `dir`. */
void serve_links_submit(serve_server *server, const char *dir, serve_call *call);
bool serve_links_read_mirror(serve_server *server, const char *dir, const char *key, uint64_t min_revision,
                             serve_mirrored *result);

#endif
