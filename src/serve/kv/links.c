/* A link for each job that is asked for. One that nobody uses gives its place to another. */
#include "serve/parts.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#define LINKS_MAX 64

struct serve_links {
    pthread_mutex_t mutex;
    bool ended;
    struct {
        char *folder;
        serve_link *link;
        serve_mirror *mirror;
    } all[LINKS_MAX];
};

serve_links *serve_links_new(void)
{
    serve_links *links = calloc(1, sizeof *links);

    if (links != NULL) {
        (void)pthread_mutex_init(&links->mutex, NULL);
    }
    return links;
}

/* Where the link of this folder is or may be; LINKS_MAX: all are in use. */
static size_t place_of(const serve_links *links, const char *folder)
{
    size_t place = LINKS_MAX;

    for (size_t i = 0; i < LINKS_MAX; i++) {
        if (links->all[i].folder == NULL) {
            place = place == LINKS_MAX || links->all[place].folder != NULL ? i : place;
        } else if (strcmp(links->all[i].folder, folder) == 0) {
            return i;
        } else if (place == LINKS_MAX && serve_link_rests(links->all[i].link)) {
            place = i;
        }
    }
    return place;
}

static void drop(serve_links *links, size_t place)
{
    serve_link_stop(links->all[place].link);
    serve_link_close(links->all[place].link);
    serve_mirror_free(links->all[place].mirror);
    free(links->all[place].folder);
    links->all[place].folder = NULL;
    links->all[place].mirror = NULL;
    links->all[place].link = NULL;
}

/* The place of this folder's link, which is opened if there is none; LINKS_MAX: that is not possible. */
static size_t open_place(serve_links *links, const char *folder, cairn_error *error)
{
    size_t place = links->ended ? LINKS_MAX : place_of(links, folder);

    if (place < LINKS_MAX && links->all[place].folder != NULL && strcmp(links->all[place].folder, folder) != 0) {
        drop(links, place);
    }
    if (place < LINKS_MAX && links->all[place].link == NULL) {
        links->all[place].folder = strdup(folder);
        links->all[place].mirror = serve_mirror_new();
        if (links->all[place].folder == NULL || links->all[place].mirror == NULL ||
            serve_link_open(&links->all[place].link, folder, error) != CAIRN_OK) {
            serve_mirror_free(links->all[place].mirror);
            free(links->all[place].folder);
            links->all[place].folder = NULL;
            links->all[place].mirror = NULL;
            place = LINKS_MAX;
        }
    }
    return place;
}

void serve_links_take(serve_request *r)
{
    serve_links *links = r->server->links;
    cairn_error error = {.text = ""};

    (void)pthread_mutex_lock(&links->mutex);
    size_t place = open_place(links, r->folder, &error);
    if (place < LINKS_MAX) {
        r->link = links->all[place].link;
        serve_link_take(r->link, r);
    }
    (void)pthread_mutex_unlock(&links->mutex);
    if (place == LINKS_MAX) {
        r->after = NULL;
        serve_refuse(r, error.text[0] != '\0' ? "no-job" : "too-many", NULL, "the job cannot be asked now");
        r->resume(r);
    }
}

bool serve_links_known(serve_request *r, const char *key, serve_after *answer)
{
    serve_links *links = r->server->links;
    bool there = false;

    (void)pthread_mutex_lock(&links->mutex);
    size_t place = open_place(links, r->folder, NULL);
    if (place < LINKS_MAX) {
        there = serve_mirror_get(links->all[place].mirror, links->all[place].link, r, key, answer);
    }
    (void)pthread_mutex_unlock(&links->mutex);
    return there;
}

void serve_links_stop(serve_links *links)
{
    (void)pthread_mutex_lock(&links->mutex);
    links->ended = true;
    (void)pthread_mutex_unlock(&links->mutex);
    for (size_t i = 0; i < LINKS_MAX; i++) {
        if (links->all[i].link != NULL) {
            serve_link_stop(links->all[i].link);
        }
    }
}

void serve_links_free(serve_links *links)
{
    for (size_t i = 0; i < LINKS_MAX; i++) {
        if (links->all[i].link != NULL) {
            serve_link_close(links->all[i].link);
        }
        serve_mirror_free(links->all[i].mirror);
        free(links->all[i].folder);
    }
    (void)pthread_mutex_destroy(&links->mutex);
    free(links);
}
