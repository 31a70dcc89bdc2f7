/* The rules of match.h. Posted receives are in a list for each sender, and one for those from
 * anybody; the order of posting decides between the two. Kept messages are in the list of their
 * sender, and in one of all. A peer's lists are made at its first use. */
#include "mpi/match/match.h"

#include <string.h>

typedef struct receives {
    match_receive *first, *last;
} receives;

typedef struct messages {
    match_message *first, *last;
} messages;

typedef struct peer {
    receives posted;
    messages kept;
    match_send *sends, *last_send; /* the oldest first, as most answers come */
    uint32_t process;
} peer;

struct match {
    uint32_t count;
    uint32_t used;       /* peers */
    uint32_t open;       /* posted receives */
    uint32_t unanswered; /* synchronous sends */
    uint64_t order;
    uint64_t answer;
    receives from_any;
    messages kept;
    uint32_t *place_of; /* [count] in `peers`; 0: none yet */
    peer peers[];       /* [1 + count]: one that stays empty, then those that are used */
};

size_t match_bytes(uint32_t count)
{
    return sizeof(match) + (((size_t)count + 1) * sizeof(peer)) + (count * sizeof(uint32_t));
}

match *match_init(void *memory, uint32_t count)
{
    match *m = memory;

    memset(m, 0, sizeof *m + sizeof(peer));
    m->count = count;
    m->answer = 1; /* 0: no answer is needed */
    m->place_of = (uint32_t *)(void *)&m->peers[(size_t)count + 1];
    memset(m->place_of, 0, count * sizeof *m->place_of);
    return m;
}

static const peer *find_peer(const match *m, uint32_t process)
{
    return &m->peers[m->place_of[process]];
}

static inline peer *use_peer(match *m, uint32_t process)
{
    if (m->place_of[process] == 0) {
        m->place_of[process] = ++m->used;
        m->peers[m->used] = (peer){.process = process};
    }
    return &m->peers[m->place_of[process]];
}

static bool differ_in_stamp(uint32_t wanted, uint32_t tag)
{
    return (wanted & MATCH_STAMPED) != 0 && ((wanted ^ tag) & ~MATCH_STAMP) == 0;
}

static bool fits(const match_envelope *envelope, const match_head *head)
{
    return envelope->context == head->context &&
           (envelope->tag == MATCH_ANY || envelope->tag == head->tag || differ_in_stamp(envelope->tag, head->tag)) &&
           (envelope->from == MATCH_ANY || envelope->from == head->from);
}

bool match_fits(const match_envelope *envelope, const match_head *head)
{
    return fits(envelope, head);
}

/* ---------------------------------------------------------------- posted receives */

static receives *list_of(match *m, const match_receive *r)
{
    return r->envelope.from == MATCH_ANY ? &m->from_any : &use_peer(m, r->envelope.from)->posted;
}

static void unpost(match *m, match_receive *r)
{
    receives *list = list_of(m, r);

    *(r->before != NULL ? &r->before->next : &list->first) = r->next;
    *(r->next != NULL ? &r->next->before : &list->last) = r->before;
    r->next = r->before = NULL;
    r->posted = false;
    m->open--;
}

static match_receive *first_fit(const receives *list, const match_head *head)
{
    match_receive *r = list->first;

    while (r != NULL && !fits(&r->envelope, head)) {
        r = r->next;
    }
    return r;
}

match_receive *match_arrive(match *m, const match_head *head)
{
    match_receive *one = first_fit(&find_peer(m, head->from)->posted, head);
    match_receive *any = first_fit(&m->from_any, head);

    if (one == NULL || (any != NULL && any->order < one->order)) {
        one = any;
    }
    if (one != NULL) {
        unpost(m, one);
    }
    return one;
}

bool match_cancel(match *m, match_receive *receive)
{
    if (!receive->posted) {
        return false;
    }
    unpost(m, receive);
    return true;
}

/* ---------------------------------------------------------------- kept messages */

void match_keep(match *m, match_message *message)
{
    messages *of = &use_peer(m, message->head.from)->kept;

    message->order = ++m->order;
    message->next = message->next_of = NULL;
    message->before = m->kept.last;
    message->before_of = of->last;
    *(m->kept.last != NULL ? &m->kept.last->next : &m->kept.first) = message;
    *(of->last != NULL ? &of->last->next_of : &of->first) = message;
    m->kept.last = of->last = message;
}

void match_take(match *m, match_message *message)
{
    messages *of = &use_peer(m, message->head.from)->kept;

    *(message->before != NULL ? &message->before->next : &m->kept.first) = message->next;
    *(message->next != NULL ? &message->next->before : &m->kept.last) = message->before;
    *(message->before_of != NULL ? &message->before_of->next_of : &of->first) = message->next_of;
    *(message->next_of != NULL ? &message->next_of->before_of : &of->last) = message->before_of;
    message->next = message->before = message->next_of = message->before_of = NULL;
}

match_message *match_probe(const match *m, const match_envelope *envelope)
{
    match_message *found;

    if (envelope->from == MATCH_ANY) {
        found = m->kept.first;
        while (found != NULL && !fits(envelope, &found->head)) {
            found = found->next;
        }
    } else {
        found = find_peer(m, envelope->from)->kept.first;
        while (found != NULL && !fits(envelope, &found->head)) {
            found = found->next_of;
        }
    }
    return found;
}

match_message *match_post(match *m, match_receive *receive)
{
    match_message *found = m->kept.first != NULL ? match_probe(m, &receive->envelope) : NULL;
    receives *list;

    receive->order = ++m->order;
    receive->posted = false;
    receive->next = receive->before = NULL;
    if (found != NULL) {
        match_take(m, found);
        return found;
    }
    list = list_of(m, receive);
    receive->posted = true;
    receive->before = list->last;
    *(list->last != NULL ? &list->last->next : &list->first) = receive;
    list->last = receive;
    m->open++;
    return NULL;
}

/* ---------------------------------------------------------------- synchronous sends */

uint64_t match_send_begins(match *m, match_send *send)
{
    peer *to = use_peer(m, send->to);

    send->answer = m->answer++;
    send->next = NULL;
    *(to->sends != NULL ? &to->last_send->next : &to->sends) = send;
    to->last_send = send;
    m->unanswered++;
    return send->answer;
}

uint64_t match_next_answer(const match *m)
{
    return m->answer;
}

void match_answers_from(match *m, uint64_t least)
{
    m->answer = m->answer < least ? least : m->answer;
}

match_send *match_answered(match *m, uint32_t from, uint64_t answer)
{
    peer *to = use_peer(m, from);
    match_send *before = NULL;
    match_send *found = to->sends;

    for (; found != NULL && found->answer != answer; found = found->next) {
        before = found;
    }
    if (found != NULL) {
        *(before != NULL ? &before->next : &to->sends) = found->next;
        to->last_send = to->last_send == found ? before : to->last_send;
        found->next = NULL;
        m->unanswered--;
    }
    return found;
}

/* ---------------------------------------------------------------- the rest */

match_message *match_first(const match *m)
{
    return m->kept.first;
}

match_receive *match_next_posted(const match *m, const match_receive *after)
{
    match_receive *found = after == NULL ? m->from_any.first : after->next;
    uint32_t place = after == NULL || after->envelope.from == MATCH_ANY ? 0 : m->place_of[after->envelope.from];

    while (found == NULL && place < m->used) {
        found = m->peers[++place].posted.first;
    }
    return found;
}

match_receive *match_any_posted(const match *m)
{
    return match_next_posted(m, NULL);
}

match_send *match_any_send(const match *m)
{
    match_send *found = NULL;

    for (uint32_t i = 1; found == NULL && i <= m->used; i++) {
        found = m->peers[i].sends;
    }
    return found;
}

uint32_t match_posted(const match *m)
{
    return m->open;
}

uint32_t match_unanswered(const match *m)
{
    return m->unanswered;
}

void match_forget(match *m)
{
    m->open = 0;
    m->unanswered = 0;
    m->from_any = (receives){NULL, NULL};
    m->kept = (messages){NULL, NULL};
    for (; m->used > 0; m->used--) {
        m->place_of[m->peers[m->used].process] = 0;
    }
}

/* Rising, of this sender if `from` is one, and nothing kept that fits. */
static bool check_posted(const match *m, const receives *list, uint32_t from, uint32_t *open, const char **broken)
{
    uint64_t order = 0;

    for (const match_receive *r = list->first; r != NULL; r = r->next) {
        ++*open;
        if (match_probe(m, &r->envelope) != NULL) {
            *broken = "I1: a posted receive fits a kept message";
            return false;
        }
        if (r->order <= order || r->envelope.from != from || !r->posted) {
            *broken = "I2: posted receives are out of order, or in the wrong list";
            return false;
        }
        order = r->order;
    }
    return true;
}

bool match_check(const match *m, const char **broken)
{
    uint64_t order = 0;
    uint32_t open = 0;
    int64_t kept = 0;

    if (!check_posted(m, &m->from_any, MATCH_ANY, &open, broken)) {
        return false;
    }
    for (const match_message *k = m->kept.first; k != NULL; k = k->next, kept++) {
        if (k->order <= order) {
            *broken = "I2: kept messages are out of order";
            return false;
        }
        order = k->order;
    }
    for (uint32_t i = 1; i <= m->used; i++) {
        order = 0;
        for (const match_message *k = m->peers[i].kept.first; k != NULL; k = k->next_of, kept--) {
            if (k->order <= order || k->head.from != m->peers[i].process) {
                *broken = "I2: a sender's kept messages are out of order, or another one's";
                return false;
            }
            order = k->order;
        }
        if (!check_posted(m, &m->peers[i].posted, m->peers[i].process, &open, broken)) {
            return false;
        }
    }
    if (kept != 0 || open != m->open) {
        *broken = "I2: a message or a receive is missing in a list";
        return false;
    }
    return true;
}
