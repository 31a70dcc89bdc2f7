/* How the hosts fit together: their processors, and the ports of failure detection. */
#include "command/probe/probe.h"

#include "foundation/base/json.h"
#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/os/time.h"
#include "foundation/rundir/config.h"
#include "protocols/detector/tether.h"
#if CAIRN_HAVE_TRANSPARENT
#include "transparent/image/format.h"
#endif

#include <errno.h>

/* ---------------------------------------------------------------- processors */

static const char *read_model(char *text, size_t capacity)
{
    (void)cairn_file_read_start("/proc/cpuinfo", text, capacity);
    char *const line = strstr(text, "model name");
    char *const colon = line != NULL ? strstr(line, ": ") : NULL;
    char *const part = strstr(text, "CPU part\t: "); /* ARM's kernels give only a number */

    if (colon == NULL && part != NULL) {
        part[strlen("CPU part")] = ' ';
        part[strcspn(part, "\n")] = '\0';
        return part;
    }
    if (colon == NULL) {
        return "unknown model";
    }
    colon[strcspn(colon, "\n")] = '\0';
    return colon + 2;
}

#if CAIRN_HAVE_TRANSPARENT
/* Applies the test of a restore to an image from each other host. Returns whether all pass. */
static bool accepts_all_images(probe *p)
{
    const cairn_image_machine machine = cairn_image_this_machine();
    json_t *const own = json_pack("{s:o, s:i, s:i}", "host", cairn_probe_string(p->name), "architecture",
                                  machine.architecture, "page_shift", machine.page_shift);
    cairn_pack section = {0};
    cairn_error error;
    bool accepts = true;

    cairn_cpu_pack(&section);
    cairn_json_bytes(own, "section", section.data, section.bytes);
    free(section.data);
    json_t *const all = probe_exchange(p, own);

    for (size_t i = 0; accepts && i < json_array_size(all); i++) {
        const json_t *const host = json_array_get(all, i);
        const cairn_image_machine its = {(uint16_t)json_integer_value(json_object_get(host, "architecture")),
                                         (uint16_t)json_integer_value(json_object_get(host, "page_shift"))};
        size_t bytes = 0;
        char *const other = cairn_json_bytes_of(host, "section", &bytes);

        accepts = cairn_image_check_machine(its, &error) == CAIRN_OK &&
                  cairn_cpu_check(other, bytes, CAIRN_CPU_CONVERTS, &error) == CAIRN_OK;
        if (!accepts) {
            const cairn_probe_result result = {"processors", SITE_WEAKER,
                                               "run on hosts of one kind, as with Slurm's --constraint",
                                               SITE_BIT(SITE_TRANSPARENT)};

            cairn_probe_add(p->results, result, "a process from %s cannot be restored here: %s",
                            cairn_probe_text(host, "host"), error.text);
        }
        free(other);
    }
    json_decref(all);
    return accepts;
}
#else
static bool accepts_all_images(probe *p)
{
    (void)p;
    return true;
}
#endif

void probe_processors(probe *p)
{
    const bool compares = p->count > 1 && (p->modes & SITE_BIT(SITE_TRANSPARENT)) != 0;
    char text[1024];
    const char *const model = read_model(text, sizeof text);

    probe_step(p, "processors");
    (void)json_object_set_new(p->facts, "processor", cairn_probe_string(model));
    if (!compares || accepts_all_images(p)) {
        SITE_ADD_OK(p->results, "processors", "%s%s", model,
                    compares ? "; runs the processes of every other host" : "");
    }
    (void)probe_agree(p, true);
}

/* ---------------------------------------------------------------- ports */

#define ALL_PAIRS_HOSTS 17 /* beyond that, a host tries those at distances 1, 2, 4 and so on */
#define PEERS_MAX       32
#define SLOW_RANK       "a slow rank may be taken for dead, and a dead one is noticed later"

enum { BY_TCP = 1, BY_UDP = 2, BY_BOTH = BY_TCP | BY_UDP };

typedef struct peer {
    int host;
    unsigned reached;
} peer;

/* Returns NULL after reporting why. */
static cairn_tether *open_sockets(probe *p)
{
    const char *const ports = cairn_config_text(CONFIG_LIVENESS_PORTS);
    cairn_tether_options options = {.interface = cairn_config_text(CONFIG_LIVENESS_INTERFACE),
                                    .loopback = p->count == 1};
    cairn_tether *tether = NULL;
    char cure[200];

    (void)snprintf(cure, sizeof cure,
                   "set %s to a range of free ports such as 50000-50099, with one for each rank of a host",
                   cairn_config_name(CONFIG_LIVENESS_PORTS));
    if (ports != NULL && !cairn_tether_parse_ports(ports, &options)) {
        SITE_ADD_IMPOSSIBLE(p->results, "ports", cure, "%s is not a range of ports", ports);
    } else if (cairn_tether_open(&tether, PEERS_MAX, &options) != CAIRN_OK) {
        const int error = errno;

        if (error == ENODEV) {
            (void)snprintf(cure, sizeof cure, "set %s to an interface with an IPv4 address",
                           cairn_config_name(CONFIG_LIVENESS_INTERFACE));
        }
        SITE_ADD_WEAKER(p->results, "ports", cure, "no port for failure detection can be opened (%s): " SLOW_RANK,
                        strerror(error));
    }
    return tether;
}

static uint32_t meet_peers(const probe *p, cairn_tether *tether, const json_t *addresses, peer peers[PEERS_MAX])
{
    uint32_t count = 0;

    for (int distance = 1; distance < p->count; distance += p->count <= ALL_PAIRS_HOSTS ? 1 : distance) {
        const int host = (p->self + distance) % p->count;
        size_t bytes = 0;
        void *const address = cairn_json_bytes_of(json_array_get(addresses, (size_t)host), "address", &bytes);

        if (address != NULL && bytes == sizeof(cairn_tether_address) &&
            cairn_tether_meet(tether, count, address) == CAIRN_OK) {
            cairn_tether_hold(tether, count);
            peers[count++] = (peer){.host = host};
        }
        free(address);
    }
    return count;
}

/* Returns whether all peers have been reached in both ways. */
static bool try_peers(cairn_tether *tether, peer *peers, uint32_t count)
{
    const uint64_t now = cairn_monotonic_ns() / 1000;
    bool is_complete = true;

    (void)cairn_tether_poll(tether, now);
    for (uint32_t i = 0; i < count; i++) {
        peers[i].reached |= cairn_tether_holds(tether, i) ? BY_TCP : 0U;
        peers[i].reached |= (peers[i].reached & BY_UDP) == 0 && cairn_tether_probe(tether, i, now) != 0 ? BY_UDP : 0U;
        is_complete = is_complete && peers[i].reached == BY_BOTH;
    }
    return is_complete;
}

/* The fault is reported by the host that cannot be reached, which usually has the firewall.
 * `attempts` has a list of [host, reached] from each host. */
static void judge_ports(probe *p, const json_t *attempts)
{
    static const char *const protocols[] = {[BY_TCP] = "TCP", [BY_UDP] = "UDP", [BY_BOTH] = "TCP and UDP"};
    const char *const range = cairn_config_text(CONFIG_LIVENESS_PORTS);
    unsigned missed = 0;
    bool is_ever_reached = false;
    char cure[300];

    for (size_t from = 0; from < json_array_size(attempts); from++) {
        for (size_t i = 0; i < json_array_size(json_array_get(attempts, from)); i++) {
            const json_t *const attempt = json_array_get(json_array_get(attempts, from), i);
            const unsigned reached = (unsigned)json_integer_value(json_array_get(attempt, 1));

            if (json_integer_value(json_array_get(attempt, 0)) == p->self) {
                missed |= ~reached & BY_BOTH;
                is_ever_reached = is_ever_reached || reached == BY_BOTH;
            }
        }
    }
    if (missed == 0) {
        SITE_ADD_OK(p->results, "ports", "TCP and UDP for failure detection %s (%s)",
                    p->count > 1 ? "pass between the hosts" : "can be opened", range != NULL ? range : "any port");
        return;
    }
    (void)snprintf(cure, sizeof cure,
                   "open a range for TCP and UDP between the hosts, and set %s=FIRST-LAST; %s chooses "
                   "the network",
                   cairn_config_name(CONFIG_LIVENESS_PORTS), cairn_config_name(CONFIG_LIVENESS_INTERFACE));
    SITE_ADD_WEAKER(p->results, "ports", cure, "not reached by %s from %s hosts (%s): " SLOW_RANK, protocols[missed],
                    is_ever_reached ? "some" : "the other", range != NULL ? range : "any port");
}

void probe_ports(probe *p)
{
    probe_step(p, "ports");
    cairn_tether *const tether = open_sockets(p);
    json_t *const own = json_object();
    json_t *const attempts = json_array();
    peer peers[PEERS_MAX];

    if (tether != NULL) {
        cairn_json_bytes(own, "address", cairn_tether_own_address(tether), sizeof(cairn_tether_address));
    }
    json_t *const addresses = probe_exchange(p, own);
    const uint32_t count = tether != NULL ? meet_peers(p, tether, addresses, peers) : 0;
    const double deadline = cairn_monotonic() + p->timeout;

    /* A host that is done must still accept the connections of the others. */
    for (bool is_done = false; !is_done;) {
        is_done = probe_agree(p, tether == NULL || try_peers(tether, peers, count) || cairn_monotonic() > deadline);
        cairn_sleep(is_done ? 0 : 10 * PROBE_POLL_SECONDS);
    }
    for (uint32_t i = 0; i < count; i++) {
        (void)json_array_append_new(attempts, json_pack("[i, i]", peers[i].host, (int)peers[i].reached));
    }
    json_t *const all = probe_exchange(p, attempts);

    if (tether != NULL) {
        judge_ports(p, all);
    }
    (void)probe_agree(p, true);
    cairn_tether_close(tether);
    json_decref(all);
    json_decref(addresses);
}
