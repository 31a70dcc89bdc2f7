/* The rules, by mode. A full member is one that is not joining.
 *
 * All          A replica that is wanted and lives joins. It is a full member when it has caught up.
 *              One that lost its disk joins anew, with its new generation.
 *              The last full member stays, dead or alive: nobody else has everything. If no full
 *              member lives the view stays as it is, until one is back.
 * Eager modes  Who is dead is left out, since all would wait for it. Who is left has all writes.
 * PRIMARY_*    The primary stays while it lives. Else it is:
 *   eager      any full member that lives: the one with the lowest id
 *   lazy       nobody at first, and then the one that has lost the least (tb_sign.position), when
 *              all that live have said how far they are
 * ANY_LAZY     The dead stay: they may have writes that nobody else has, and deletes must wait for
 *              them. Only who is not wanted is left out. */
#include "extras/tables/replication/steward.h"

#include <string.h>

static bool contains(const uint32_t *ids, uint32_t count, uint32_t id)
{
    for (uint32_t i = 0; i < count; i++) {
        if (ids[i] == id) {
            return true;
        }
    }
    return false;
}

static const tb_sign *sign_of(const tb_signs *signs, uint32_t id)
{
    for (uint32_t i = 0; i < signs->alive_count; i++) {
        if (signs->alive[i].id == id) {
            return &signs->alive[i];
        }
    }
    return NULL;
}

static const tb_member *member_of(const tb_view *view, uint32_t id)
{
    for (uint32_t i = 0; i < view->count; i++) {
        if (view->members[i].id == id) {
            return &view->members[i];
        }
    }
    return NULL;
}

/* Does this member live, with the disk that it had? */
static bool lives(const tb_member *m, const tb_signs *signs)
{
    const tb_sign *sign = m == NULL ? NULL : sign_of(signs, m->id);

    return sign != NULL && sign->generation == m->generation;
}

static bool lives_full(const tb_member *m, const tb_signs *signs)
{
    return lives(m, signs) && !m->joining;
}

static bool lost_its_disk(const tb_member *m, const tb_signs *signs)
{
    const tb_sign *sign = sign_of(signs, m->id);

    return sign != NULL && sign->generation > m->generation;
}

/* In rising order of id. */
static void add(tb_view *next, tb_member m)
{
    uint32_t at = next->count;

    if (next->count == TB_REPLICAS_MAX) {
        return;
    }
    while (at > 0 && next->members[at - 1].id > m.id) {
        next->members[at] = next->members[at - 1];
        at--;
    }
    next->members[at] = m;
    next->count++;
}

/* Is it in the next view with what it has? A primary that is not wanted goes when it ends. */
static bool stays(tb_mode mode, const tb_view *view, const tb_member *m, const tb_signs *signs)
{
    bool wanted = contains(signs->wanted, signs->wanted_count, m->id) || m->id == view->primary;

    if (lost_its_disk(m, signs)) {
        return false;
    }
    return wanted && (mode == TB_ANY_LAZY || lives(m, signs));
}

/* Who has everything, and who is about to. false: nobody would have. */
static bool choose_members(tb_mode mode, const tb_view *view, const tb_signs *signs, tb_view *next)
{
    uint32_t full = 0;

    for (uint32_t i = 0; i < view->count; i++) {
        tb_member m = view->members[i];

        if (stays(mode, view, &m, signs)) {
            m.joining = m.joining && !(lives(&m, signs) && contains(signs->caught_up, signs->caught_up_count, m.id));
            full += m.joining ? 0 : 1;
            add(next, m);
        }
    }
    /* Nobody that is wanted has everything: who has it stays until another one does. */
    for (uint32_t i = 0; i < view->count && full == 0; i++) {
        if (lives_full(&view->members[i], signs)) {
            add(next, view->members[i]);
            full++;
        }
    }
    for (uint32_t i = 0; i < signs->alive_count && full > 0; i++) {
        const tb_sign *sign = &signs->alive[i];
        const tb_member *before = member_of(view, sign->id);

        if (contains(signs->wanted, signs->wanted_count, sign->id) && member_of(next, sign->id) == NULL &&
            (before == NULL || sign->generation >= before->generation)) {
            add(next, (tb_member){.id = sign->id, .generation = sign->generation, .joining = true});
        }
    }
    return full > 0;
}

/* The first view of a table: there is nothing yet that anybody could miss. */
static bool found(tb_mode mode, const tb_signs *signs, tb_view *next)
{
    for (uint32_t i = 0; i < signs->alive_count; i++) {
        const tb_sign *sign = &signs->alive[i];

        if (contains(signs->wanted, signs->wanted_count, sign->id) && member_of(next, sign->id) == NULL) {
            add(next, (tb_member){.id = sign->id, .generation = sign->generation});
        }
    }
    if (next->count > 0 && (mode == TB_PRIMARY_EAGER || mode == TB_PRIMARY_LAZY)) {
        next->primary = next->members[0].id;
    }
    return next->count > 0;
}

static uint32_t first_full(const tb_view *next, const tb_signs *signs)
{
    for (uint32_t i = 0; i < next->count; i++) {
        if (lives_full(&next->members[i], signs)) {
            return next->members[i].id;
        }
    }
    return TB_NOBODY;
}

/* TB_NOBODY: not all that live have said how far they are, in this view. */
static uint32_t most_advanced(const tb_view *view, const tb_signs *signs, const tb_view *next)
{
    uint32_t best = TB_NOBODY;
    uint64_t most = 0;

    for (uint32_t i = 0; i < next->count; i++) {
        const tb_member *m = member_of(view, next->members[i].id);

        if (lives_full(m, signs)) {
            const tb_sign *sign = sign_of(signs, m->id);

            if (sign->epoch != view->epoch) {
                return TB_NOBODY;
            }
            if (best == TB_NOBODY || sign->position > most) {
                best = m->id;
                most = sign->position;
            }
        }
    }
    return best;
}

static uint32_t choose_primary(tb_mode mode, const tb_view *view, const tb_signs *signs, const tb_view *next)
{
    if (mode != TB_PRIMARY_EAGER && mode != TB_PRIMARY_LAZY) {
        return TB_NOBODY;
    }
    if (view->primary != TB_NOBODY && lives_full(member_of(view, view->primary), signs)) {
        return view->primary;
    }
    if (mode == TB_PRIMARY_EAGER) {
        return first_full(next, signs);
    }
    return view->primary == TB_NOBODY ? most_advanced(view, signs, next) : TB_NOBODY;
}

static bool same(const tb_view *a, const tb_view *b)
{
    bool equal = a->primary == b->primary && a->count == b->count;

    for (uint32_t i = 0; i < a->count && equal; i++) {
        const tb_member *x = &a->members[i];
        const tb_member *y = &b->members[i];

        equal = x->id == y->id && x->generation == y->generation && x->joining == y->joining;
    }
    return equal;
}

bool tb_next_view(tb_mode mode, const tb_view *view, const tb_signs *signs, tb_view *next)
{
    memset(next, 0, sizeof *next);
    next->epoch = view->epoch + 1;
    next->primary = TB_NOBODY;
    if (view->epoch == 0) {
        return found(mode, signs, next);
    }
    if (!choose_members(mode, view, signs, next)) {
        return false;
    }
    next->primary = choose_primary(mode, view, signs, next);
    return !same(view, next);
}
