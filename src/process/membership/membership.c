/* Who is ready, who has left, and which view holds. */
#include "process/membership/membership_parts.h"

#include "base/parse.h"
#include "rundir/config.h"

#include <stdlib.h>
#include <string.h>

/* ---------------------------------------------------------------- ready */

void cairn_send_ready(cairn_process *p, uint64_t view)
{
    ready_report report = {.view = view};

    p->hooks->report(p, &report);
    cairn_send_control_bytes(p, CAIRN_TO_ALL, CONTROL_READY, 0, &report, sizeof report);
}

void cairn_say_ready(cairn_process *p)
{
    if (p->survive && !p->membership->ready[p->self]) {
        p->membership->ready[p->self] = true;
        cairn_send_ready(p, 0);
        p->hooks->ready(p, p->self, &(ready_report){0});
    }
}

void cairn_ready_told(cairn_process *p, const cairn_frame *frame)
{
    ready_report report = {0};

    if (frame->envelope->bytes == sizeof report) {
        memcpy(&report, frame->payload, sizeof report);
    }
    p->membership->ready[frame->from] = true;
    p->hooks->ready(p, frame->from, &report);
}

void cairn_set_ready(cairn_process *p, uint32_t who)
{
    p->membership->ready[who] = true;
}

bool cairn_is_ready(const cairn_process *p, uint32_t who)
{
    return p->membership->ready[who];
}

bool cairn_all_ready(const cairn_process *p)
{
    for (uint32_t i = 0; i < p->count; i++) {
        if (!p->membership->ready[i]) {
            return false;
        }
    }
    return true;
}

/* ---------------------------------------------------------------- left */

void cairn_set_left(cairn_process *p, uint32_t who)
{
    p->membership->left[who] = true;
}

void cairn_set_all_left(cairn_process *p)
{
    p->membership->all_left = true;
}

bool cairn_has_left(const cairn_process *p, uint32_t who)
{
    return p->membership->all_left || p->membership->left[who];
}

/* Who does not come any more is lost, or was killed right after it came. */
bool cairn_others_have_left(const cairn_process *p, uint32_t *came)
{
    const membership *own = p->membership;
    uint32_t missing = 0;
    uint32_t here = 1;

    for (uint32_t i = 0; i < p->count; i++) {
        if (i != p->self) {
            here += own->left[i];
            missing += !own->left[i] && own->lost[i] == LOST_NOT;
        }
    }
    if (came != NULL) {
        *came = here;
    }
    return own->all_left || missing == 0;
}

/* ---------------------------------------------------------------- the view */

uint64_t cairn_view_key(const cairn_process *p, char key[CAIRN_LOST_KEY_BYTES])
{
    (void)snprintf(key, CAIRN_LOST_KEY_BYTES, "cairn/view/%s/%u", p->run, p->launch);
    return p->membership->view_revision;
}

void cairn_set_view_revision(cairn_process *p, uint64_t revision)
{
    p->membership->view_revision = revision;
}

/* ---------------------------------------------------------------- begin and end */

/* "FIRST-LAST". */
static bool parse_ports(const char *text, cairn_tether_options *sockets)
{
    uint32_t first = 0;
    uint32_t last = 0;
    const bool is_range = cairn_take_u32(&text, &first) && cairn_take_text(&text, "-") && cairn_take_u32(&text, &last);

    sockets->first_port = (uint16_t)first;
    sockets->last_port = (uint16_t)last;
    return is_range && *text == '\0' && first > 0 && first <= last && last <= UINT16_MAX;
}

static cairn_status read_sockets(cairn_process *p, cairn_tether_options *sockets)
{
    const char *ports = cairn_config_text(CONFIG_LIVENESS_PORTS);

    sockets->interface = cairn_config_text(CONFIG_LIVENESS_INTERFACE);
    sockets->loopback = cairn_link_is_one_host(p->link);
    if (ports != NULL && !parse_ports(ports, sockets)) {
        return cairn_fail(&p->error, CAIRN_E_INVALID, "%s: not a range of ports such as 50000-50099: %s",
                          cairn_config_name(CONFIG_LIVENESS_PORTS), ports);
    }
    return CAIRN_OK;
}

cairn_status cairn_membership_start(cairn_process *p)
{
    membership *own = calloc(1, sizeof *own);

    p->membership = own;
    if (own == NULL) {
        return CAIRN_E_NOMEM;
    }
    own->lost_after = cairn_config_number(CONFIG_LOST_AFTER, 0.0); /* 0: detector/accrual.h decides */
    own->lost = calloc(p->peers, sizeof *own->lost);
    own->left = calloc(p->peers, sizeof *own->left);
    own->ready = calloc(p->peers, sizeof *own->ready);
    return own->lost == NULL || own->left == NULL || own->ready == NULL ? CAIRN_E_NOMEM
                                                                        : read_sockets(p, &own->sockets);
}

void cairn_membership_free(cairn_process *p)
{
    membership *own = p->membership;

    free(own->kills);
    own->kills = NULL;
    own->kill_count = 0;
    free(own->lost);
    free(own->left);
    free(own->ready);
    own->lost = NULL;
    own->left = own->ready = NULL;
}
