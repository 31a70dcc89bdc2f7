/* The environment of the program's guest cairn-fabric. It is that of the present launch, whereas
 * the program's own may come from a snapshot of another allocation. */
#include "transparent/companion/relay/parts.h"

#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/rundir/config.h"
#include "transparent/fabric/network/network.h"

#include <errno.h>
#include <sys/mman.h>
#include <unistd.h>

/* What libfabric and the libraries below it read. */
static const char *const passed[] = {"FI_", "OFI_", "RDMAV_",     "RDMACM_",   "IBV_", "VERBS_", "MLX",        "EFA_",
                                     "CXI", "PSM",  "SLINGSHOT_", "SLURM_JOB", "HFI_", "IPATH_", "SYSFS_PATH="};
static const char *const search_paths[] = {"LD_LIBRARY_PATH", "FI_PROVIDER_PATH"};

typedef struct verdict {
    network_choice choice;
    bool is_off;
} verdict;

/* Rank 0 decides, so that the others receive only the result. A rank that is switched off sends
 * nothing. */
static cairn_status agree(cairn_relay *relay, const network_host *own, verdict *agreed)
{
    const bool is_root = relay->rank == 0;
    const size_t bytes = cairn_config_equals(CONFIG_FABRIC, "off") ? 0 : sizeof *own;
    uint64_t *sizes = is_root ? calloc(relay->count, sizeof *sizes) : NULL;
    void *hosts = NULL;

    if (is_root && sizes == NULL) {
        return RELAY_FAIL(relay, CAIRN_E_NOMEM, "no memory for the networks of %u ranks", relay->count);
    }
    const cairn_status status = cairn_gather(relay->process, 0, own, bytes, is_root ? &hosts : NULL, sizes);

    if (status == CAIRN_OK && is_root) {
        for (uint32_t i = 0; i < relay->count; i++) {
            agreed->is_off |= sizes[i] != sizeof *own;
        }
        if (!agreed->is_off) {
            agreed->choice = network_choose(hosts, relay->count);
        }
    }
    free(sizes);
    free(hosts);
    return status == CAIRN_OK ? cairn_broadcast(relay->process, 0, agreed, sizeof *agreed) : status;
}

static void add_setting(cairn_pack *text, cairn_config variable, const char *value)
{
    if (value != NULL) {
        cairn_pack_printf(text, "%s=%s", cairn_config_name(variable), value);
        cairn_pack_u8(text, 0);
    }
}

/* The libfabric that the program would load knows the network, so its directories come first. The
 * companion does not get those that a job script sets for another MPI than Cairn's. */
static void add_search_path(cairn_pack *text, const cairn_step_task *task, const char *name)
{
    const char *const lists[] = {cairn_task_getenv(task, name), getenv(name)};
    bool is_first = true;

    for (size_t i = 0; i < CAIRN_COUNT_OF(lists); i++) {
        if (lists[i] != NULL && lists[i][0] != '\0' && (is_first || strcmp(lists[i], lists[0]) != 0)) {
            cairn_pack_printf(text, "%s%s%s", is_first ? name : "", is_first ? "=" : ":", lists[i]);
            is_first = false;
        }
    }
    if (!is_first) {
        cairn_pack_u8(text, 0);
    }
}

static void add_passed(cairn_pack *text, const cairn_step_task *task)
{
    for (size_t i = 0; i < CAIRN_COUNT_OF(search_paths); i++) {
        add_search_path(text, task, search_paths[i]);
    }
    for (char **at = environ; *at != NULL; at++) {
        for (size_t i = 0; i < CAIRN_COUNT_OF(passed); i++) {
            if (cairn_starts_with(*at, passed[i]) && !cairn_starts_with(*at, "FI_PROVIDER_PATH=")) {
                cairn_pack_bytes(text, *at, strlen(*at) + 1);
            }
        }
    }
}

static void add_cards(cairn_pack *text, const cairn_cards *cards, uint32_t turn)
{
    cairn_pack_printf(text, "%s=", cairn_config_name(CONFIG_FABRIC_NEAR));
    for (uint32_t i = 0; i < cards->count; i++) {
        if (cards->items[i].is_near) {
            cairn_pack_printf(text, "%s,", cards->items[i].name);
        }
    }
    cairn_pack_u8(text, 0);
    cairn_pack_printf(text, "%s=%u", cairn_config_name(CONFIG_FABRIC_TURN), turn);
    cairn_pack_u8(text, 0);
}

cairn_status relay_fabric_settings(cairn_relay *relay, const cairn_cards *cards, int *fd)
{
    network_host own;
    verdict agreed = {0};
    char address[INET6_ADDRSTRLEN];
    char provider[RELAY_PROVIDER_BYTES] = "";
    cairn_pack text = {0};

    network_describe(&own, getenv("OMPI_MCA_btl_tcp_if_include"), getenv("OMPI_MCA_btl_tcp_if_exclude"));
    cairn_status status = agree(relay, &own, &agreed);

    *fd = -1;
    if (status != CAIRN_OK || agreed.is_off) {
        return status;
    }
    network_address(&own, &agreed.choice, address);
    add_setting(&text, CONFIG_FABRIC_ADDRESS, address);
    add_cards(&text, cards, relay->card_turn);
    add_passed(&text, relay->task);
    if (relay->local_count < relay->count && cairn_pack_ok(&text)) {
        status = relay_choose_provider(relay, cards, &text, provider);
    }
    if (status != CAIRN_OK) {
        free(text.data);
        return status;
    }
    add_setting(&text, CONFIG_FABRIC, provider[0] != '\0' ? provider : cairn_config_text(CONFIG_FABRIC));
    *fd = memfd_create("cairn-fabric", MFD_CLOEXEC);
    if (*fd < 0 || !cairn_pack_ok(&text) || !cairn_write_all(*fd, text.data, text.bytes)) {
        status = RELAY_FAIL(relay, CAIRN_E_IO, "cannot write the settings for libfabric: %s", strerror(errno));
        cairn_close(fd);
    }
    free(text.data);
    return status;
}
