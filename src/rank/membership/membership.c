/* Begin and end of the module, and the key of the view. */
#include "rank/membership/membership_parts.h"
#include "rank/membership/stacks.h"

#include "foundation/rundir/config.h"

#include <stdlib.h>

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

static cairn_status read_sockets(cairn_process *p, cairn_tether_options *sockets)
{
    const char *ports = cairn_config_text(CONFIG_LIVENESS_PORTS);

    sockets->interface = cairn_config_text(CONFIG_LIVENESS_INTERFACE);
    sockets->loopback = cairn_link_is_one_host(p->link);
    if (ports != NULL && !cairn_tether_parse_ports(ports, sockets)) {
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
    return own->lost == NULL || !cairn_attendance_open(p) ? CAIRN_E_NOMEM : read_sockets(p, &own->sockets);
}

void cairn_membership_free(cairn_process *p)
{
    membership *own = p->membership;

    free(own->kills);
    own->kills = NULL;
    own->kill_count = 0;
    free(own->lost);
    free(own->losses);
    own->lost = NULL;
    own->losses = NULL;
    cairn_attendance_close(p);
    cairn_stacks_end();
}
