/* Reads of primary_eager.
 *
 * Only committed writes are in the table, so a read at any level sees nothing that could be taken
 * back. What the levels ask for:
 *
 *   strong   at the primary its lease, and no message. Elsewhere the primary is asked what is
 *            committed, and the read waits until the table has that
 *   session  the table has the number of the token
 *   weak     nothing. The age comes from the newest message of this replica that the primary had
 *            heard of when it said what is committed */
#include "extras/tables/replication/primary_eager/primary_eager.h"

#include <string.h>

/* Times of waiting in units of options.again, after which a read is refused. */
enum { PATIENCE = 20 };

void pe_see(tb_token *token, const tb_replica *r, const tb_token *seen, uint64_t number)
{
    token->epoch = r->own.epoch;
    token->count = 1;
    token->seen[0] = number;
    if (seen != NULL && seen->epoch > token->epoch) {
        token->epoch = seen->epoch;
    }
    if (seen != NULL && seen->epoch > 0 && seen->count > 0 && seen->seen[0] > number) {
        token->seen[0] = seen->seen[0];
    }
}

void pe_refuse(const tb_replica *r, const tb_request *request, cairn_status status, const char *text)
{
    tb_answer answer = {.status = status, .text = text, .elsewhere = TB_NOBODY};

    if ((status == CAIRN_E_AGAIN || status == CAIRN_E_PEER) && r->role != PE_PRIMARY) {
        answer.elsewhere = r->view.epoch == 0 ? TB_NOBODY : r->view.primary;
    }
    pe_see(&answer.token, r, request->token, 0);
    r->host.answer(r->host.context, request->tag, &answer);
}

/* How long ago everything that had been answered was in the table. */
static uint64_t age(const tb_replica *r, uint64_t now)
{
    if (pe_leads(r, now)) {
        return 0;
    }
    if (pe_settled(r) && r->lease > 0) { /* until then nobody else was the primary */
        return now - r->lease + 1;
    }
    return r->fresh == 0 ? UINT64_MAX : now + r->ahead + 1 - r->fresh;
}

static bool answer_read(tb_replica *r, const tb_request *request, uint64_t now)
{
    tb_answer answer;

    tb_answer_begin(&answer);
    pe_see(&answer.token, r, request->token, r->table.number);
    answer.age = request->level == TB_STRONG ? 0 : age(r, now);
    r->stats.reads++;
    return tb_ordered_read(&r->table, request, &answer, &r->host);
}

static char *keep_text(char **room, const char *text, size_t bytes)
{
    char *kept = *room;

    if (text == NULL) {
        return NULL;
    }
    memcpy(kept, text, bytes);
    *room += bytes;
    return kept;
}

static pe_read *wait_for(tb_replica *r, const tb_request *request, uint64_t now)
{
    size_t after = request->after == NULL ? 0 : request->after_bytes;
    pe_read *read = calloc(1, sizeof *read + request->key_bytes + after);
    char *room = (char *)(read + 1);

    if (read == NULL) {
        return NULL;
    }
    read->request = *request;
    read->request.key = keep_text(&room, request->key, request->key_bytes);
    read->request.after = keep_text(&room, request->after, after);
    read->request.token = NULL;
    if (request->token != NULL) {
        read->token = *request->token;
        read->request.token = &read->token;
    }
    read->since = now;
    *r->reads_end = read;
    r->reads_end = &read->next;
    return read;
}

/* The first read behind `link` leaves the queue. */
static void drop(tb_replica *r, pe_read **link)
{
    pe_read *read = *link;

    *link = read->next;
    if (r->reads_end == &read->next) {
        r->reads_end = link;
    }
    free(read);
}

static bool ask_strong(tb_replica *r, const tb_request *request, uint64_t now)
{
    pe_read *read;

    if (r->role == PE_NONE || (r->role == PE_PRIMARY && now >= r->lease)) {
        pe_refuse(r, request, CAIRN_E_AGAIN, "this replica has no lease of the table");
        return true;
    }
    if (pe_leads(r, now)) {
        return answer_read(r, request, now);
    }
    read = wait_for(r, request, now);
    if (read == NULL) {
        return false;
    }
    read->stamp = r->stamp + 1;
    if (r->role == PE_BACKUP) {
        pe_say_have(r, 0, true, now);
    }
    return true;
}

static bool ask_session(tb_replica *r, const tb_request *request, uint64_t now)
{
    uint64_t seen = request->token == NULL || request->token->epoch == 0 ? 0 : request->token->seen[0];
    pe_read *read;

    if (seen <= r->table.number) {
        return answer_read(r, request, now);
    }
    if (pe_leads(r, now)) {
        pe_refuse(r, request, CAIRN_E_ROLLBACK, "the table was lost and does not have what the token has seen");
        return true;
    }
    if (r->role == PE_NONE) {
        pe_refuse(r, request, CAIRN_E_AGAIN, "this replica has no part in the table, and is behind");
        return true;
    }
    read = wait_for(r, request, now);
    if (read == NULL) {
        return false;
    }
    read->number = seen;
    return true;
}

bool pe_ask_read(tb_replica *r, const tb_request *request, uint64_t now)
{
    if (request->level == TB_STRONG) {
        return ask_strong(r, request, now);
    }
    if (request->level == TB_SESSION) {
        return ask_session(r, request, now);
    }
    if (r->role == PE_BACKUP && age(r, now) > PATIENCE * r->options.again &&
        now >= r->asked_at + PATIENCE * r->options.again) {
        pe_say_have(r, 0, true, now); /* the next one gets a better answer */
    }
    return answer_read(r, request, now);
}

/* Whether a read that waits can be answered with the table as it is. */
static bool is_ready(const tb_replica *r, const pe_read *read, uint64_t now)
{
    if (read->request.level == TB_STRONG && read->stamp > 0) {
        return pe_leads(r, now);
    }
    return r->table.number >= read->number;
}

bool pe_look_at_reads(tb_replica *r, uint64_t now)
{
    pe_read **link = &r->reads;

    while (*link != NULL) {
        pe_read *read = *link;

        if (is_ready(r, read, now)) {
            if (!answer_read(r, &read->request, now)) {
                return false;
            }
        } else if (now >= read->since + PATIENCE * r->options.again) {
            pe_refuse(r, &read->request, CAIRN_E_AGAIN, "this replica is behind, and does not hear of the primary");
        } else {
            link = &read->next;
            continue;
        }
        drop(r, link);
    }
    return true;
}

void pe_news(tb_replica *r, uint64_t stamp, uint64_t committed)
{
    for (pe_read *read = r->reads; read != NULL; read = read->next) {
        if (read->stamp > 0 && stamp >= read->stamp) {
            read->stamp = 0;
            read->number = committed;
        }
    }
    if (r->fresh == r->fresh_next && stamp > r->fresh) {
        r->fresh_next = stamp;
        r->fresh_number = committed;
    }
    if (r->table.number >= r->fresh_number) {
        r->fresh = r->fresh_next;
    }
}

uint64_t pe_reads_due(const tb_replica *r)
{
    return r->reads == NULL ? UINT64_MAX : r->reads->since + PATIENCE * r->options.again;
}

bool pe_forget_read(tb_replica *r, uint64_t tag)
{
    for (pe_read **link = &r->reads; *link != NULL; link = &(*link)->next) {
        if ((*link)->request.tag == tag) {
            drop(r, link);
            return true;
        }
    }
    return false;
}

void pe_drop_reads(tb_replica *r)
{
    while (r->reads != NULL) {
        drop(r, &r->reads);
    }
}
