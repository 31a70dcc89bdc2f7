/* Clients that wait: any_lazy.c and primary_lazy.c say for what. */
#include "extras/tables/replication/common/waiting.h"

struct tb_reader {
    tb_reader *next;
    tb_request request;
    tb_token token;
    char text[]; /* key and after */
};

static bool keep(tb_waiting *w, const tb_request *request)
{
    size_t after_bytes = request->after == NULL ? 0 : request->after_bytes;
    tb_reader *reader = malloc(sizeof(tb_reader) + request->key_bytes + after_bytes + 1);

    if (reader == NULL) {
        return false;
    }
    reader->request = *request;
    reader->token = *request->token;
    memcpy(reader->text, request->key, request->key_bytes);
    if (request->after != NULL) {
        reader->request.after = reader->text + request->key_bytes;
        memcpy(reader->text + request->key_bytes, request->after, after_bytes);
    }
    reader->request.key = reader->text;
    reader->request.token = &reader->token;
    reader->next = w->readers;
    w->readers = reader;
    return true;
}

bool tb_read_session(tb_waiting *w, const tb_session *how, tb_replica *r, const tb_request *request)
{
    switch (how->look_up(r, request->token)) {
    case TB_SEEN_LOST:
        how->refuse_lost(r, request->tag);
        return true;
    case TB_SEEN_LATER:
        return keep(w, request);
    case TB_SEEN_HERE:
        break;
    }
    return how->read(r, request);
}

bool tb_answer_readers(tb_waiting *w, const tb_session *how, tb_replica *r)
{
    tb_reader **at = &w->readers;
    bool good = true;

    while (good && *at != NULL) {
        tb_reader *reader = *at;
        tb_seen has = how->look_up(r, &reader->token);

        if (has == TB_SEEN_LATER) {
            at = &reader->next;
            continue;
        }
        *at = reader->next;
        if (has == TB_SEEN_LOST) {
            how->refuse_lost(r, reader->request.tag);
        } else {
            good = how->read(r, &reader->request);
        }
        free(reader);
    }
    return good;
}

void tb_waiting_forget(tb_waiting *w, uint64_t tag)
{
    tb_reader **at = &w->readers;

    for (size_t i = 0; i < w->writers.count; i++) {
        tb_writer *writer = tb_queue_at(&w->writers, i, sizeof(tb_writer));

        writer->forgotten = writer->forgotten || writer->tag == tag;
    }
    while (*at != NULL && (*at)->request.tag != tag) {
        at = &(*at)->next;
    }
    if (*at != NULL) {
        tb_reader *reader = *at;

        *at = reader->next;
        free(reader);
    }
}

void tb_waiting_free(tb_waiting *w)
{
    while (w->readers != NULL) {
        tb_reader *reader = w->readers;

        w->readers = reader->next;
        free(reader);
    }
    for (; w->writers.count > 0; tb_queue_drop(&w->writers)) {
        free(((tb_writer *)tb_queue_at(&w->writers, 0, sizeof(tb_writer)))->token);
    }
    free(w->writers.items);
    *w = (tb_waiting){0};
}
