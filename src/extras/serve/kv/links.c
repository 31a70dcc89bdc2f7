#include "extras/serve/kv/links.h"

#include <math.h>

#define LINKS_MAX 64

typedef struct job_link {
    char *dir; /* NULL: the entry is free */
    uint64_t last_use;
    serve_link link;
    serve_mirror mirror;
} job_link;

struct serve_links {
    uint64_t uses;
    size_t count; /* entries from here on have never been used */
    job_link entries[LINKS_MAX];
};

serve_links *serve_links_new(void)
{
    return calloc(1, sizeof(serve_links));
}

static void close_entry(job_link *entry)
{
    if (entry->dir != NULL) {
        serve_link_close(&entry->link);
        free(entry->dir);
        entry->dir = NULL;
        entry->last_use = 0;
    }
}

/* No client waits for it. The mirror's own call does not count. */
static bool is_idle(const job_link *entry)
{
    const serve_link *link = &entry->link;

    return !link->progressing && link->parked == NULL && link->call_count == (entry->mirror.call.slot != 0);
}

/* Returns the entry that has `dir`, or else the best one to reuse, or NULL. */
static job_link *find_entry(serve_links *links, const char *dir)
{
    job_link *oldest = NULL;

    for (job_link *entry = links->entries; entry < links->entries + links->count; entry++) {
        if (entry->dir != NULL && strcmp(entry->dir, dir) == 0) {
            return entry;
        }
        if (is_idle(entry) && (oldest == NULL || entry->last_use < oldest->last_use)) {
            oldest = entry;
        }
    }
    return links->count < LINKS_MAX && (oldest == NULL || oldest->dir != NULL) ? &links->entries[links->count++]
                                                                               : oldest;
}

static job_link *open_entry(serve_server *server, const char *dir, serve_call_failure *failure)
{
    job_link *entry = server->stopping ? NULL : find_entry(server->links, dir);

    if (entry == NULL) {
        *failure = server->stopping ? SERVE_CALL_SHUTDOWN : SERVE_CALL_NO_SLOT;
        return NULL;
    }
    if (entry->dir == NULL || strcmp(entry->dir, dir) != 0) {
        close_entry(entry);
        entry->dir = strdup(dir);
        if (entry->dir == NULL || serve_link_open(&entry->link, server, dir) != CAIRN_OK) {
            *failure = entry->dir == NULL ? SERVE_CALL_NO_MEMORY : SERVE_CALL_NO_JOB;
            close_entry(entry);
            return NULL;
        }
    }
    entry->last_use = ++server->links->uses;
    return entry;
}

void serve_links_submit(serve_server *server, const char *dir, serve_call *call)
{
    serve_call_failure failure = SERVE_CALL_NO_JOB;
    job_link *entry = open_entry(server, dir, &failure);

    if (entry == NULL) {
        call->on_failure(call, failure);
    } else {
        serve_link_submit(&entry->link, call);
    }
}

bool serve_links_read_mirror(serve_server *server, const char *dir, const char *key, uint64_t min_revision,
                             serve_mirrored *result)
{
    serve_call_failure failure;
    job_link *entry = open_entry(server, dir, &failure);

    return entry != NULL &&
           serve_mirror_read(&entry->mirror, &entry->link, server->options->timeout, key, min_revision, result);
}

void serve_links_progress(serve_links *links, double now)
{
    for (size_t i = 0; i < links->count; i++) {
        serve_link *link = &links->entries[i].link;

        if (link->connection != NULL && (link->ready || now >= link->due)) {
            serve_link_progress(link, now);
        }
    }
}

double serve_links_due(const serve_links *links)
{
    double due = INFINITY;

    for (size_t i = 0; i < links->count; i++) {
        const serve_link *link = &links->entries[i].link;

        due = link->connection != NULL ? fmin(due, link->due) : due;
    }
    return due;
}

void serve_links_close(serve_links *links)
{
    for (size_t i = 0; i < links->count; i++) {
        close_entry(&links->entries[i]);
    }
}
