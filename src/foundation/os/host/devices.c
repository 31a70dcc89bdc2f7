#include "foundation/os/host/devices.h"

#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/os/path.h"

#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PROCESSORS_MAX 8192U

static const char *sysfs(void)
{
    const char *const path = getenv("SYSFS_PATH");

    return path != NULL ? path : "/sys";
}

/* Whether the file DIRECTORY/ENTRY/NAME begins with the text. */
static bool reads(const char *directory, const char *entry, const char *name, const char *text)
{
    char path[CAIRN_PATH_BYTES];
    char line[64];

    return cairn_path_format(path, NULL, "%s/%s/%s", directory, entry, name) == CAIRN_OK &&
           cairn_file_read_line(path, line, sizeof line) && cairn_starts_with(line, text);
}

/* ---------------------------------------------------------------- network cards */

/* The card's processors are listed as in "0-15,32-47". */
static bool is_near(const char *card)
{
    cpu_set_t own[PROCESSORS_MAX / CPU_SETSIZE];
    char path[CAIRN_PATH_BYTES];
    char list[4096];
    const char *at = list;
    uint32_t first = 0;

    if (sched_getaffinity(0, sizeof own, own) != 0 ||
        !cairn_file_read_line(cairn_path_join(path, card, "device/local_cpulist"), list, sizeof list)) {
        return true;
    }
    while (cairn_take_u32(&at, &first)) {
        uint32_t last = first;

        (void)(cairn_take_text(&at, "-") && cairn_take_u32(&at, &last));
        for (uint32_t i = first; i <= last && i < PROCESSORS_MAX; i++) {
            if (CPU_ISSET_S(i, sizeof own, own)) {
                return true;
            }
        }
        (void)cairn_take_text(&at, ",");
    }
    return at == list;
}

/* Slingshot shows the state of its link in that of its Ethernet interface, if it has one. */
static bool describe_slingshot(const char *card, cairn_card *found)
{
    char interfaces[CAIRN_PATH_BYTES];

    *found = (cairn_card){.kind = CAIRN_CARD_SLINGSHOT, .network = "Slingshot"};
    CAIRN_DIR_EACH(entry, cairn_path_join(interfaces, card, "device/net")) {
        if (!reads(interfaces, entry.name, "operstate", "up") &&
            !reads(interfaces, entry.name, "operstate", "unknown")) {
            return false;
        }
    }
    return true;
}

static bool describe_rdma(const char *card, cairn_card *found)
{
    char path[CAIRN_PATH_BYTES];
    char target[CAIRN_PATH_BYTES];
    const bool has_driver = realpath(cairn_path_join(path, card, "device/driver"), target) != NULL;
    const char *const driver = has_driver ? cairn_path_base(target) : "";

    CAIRN_DIR_EACH(port, cairn_path_join(path, card, "ports")) {
        if (!reads(path, port.name, "state", "4: ACTIVE")) {
            continue;
        }
        if (strcmp(driver, "efa") == 0) {
            *found = (cairn_card){.kind = CAIRN_CARD_EFA, .network = "EFA"};
        } else if (cairn_starts_with(driver, "hfi")) {
            *found = (cairn_card){.kind = CAIRN_CARD_OMNI_PATH, .network = "Omni-Path"};
        } else {
            const bool is_ethernet = reads(path, port.name, "link_layer", "Ethernet");

            *found = (cairn_card){.kind = CAIRN_CARD_VERBS, .network = is_ethernet ? "RoCE or iWARP" : "InfiniBand"};
        }
        return true;
    }
    return false;
}

static void find_in(cairn_cards *cards, const char *class, bool (*describe)(const char *card, cairn_card *found))
{
    char directory[CAIRN_PATH_BYTES];
    char card[CAIRN_PATH_BYTES];
    cairn_names list;

    (void)cairn_dir_list(cairn_path_join(directory, sysfs(), class), NULL, &list, NULL);
    for (size_t i = 0; i < list.count && cards->count < CAIRN_CARDS_MAX; i++) {
        cairn_card *const found = &cards->items[cards->count];

        if (describe(cairn_path_join(card, directory, list.names[i]), found)) {
            (void)snprintf(found->name, sizeof found->name, "%s", list.names[i]);
            found->is_near = is_near(card);
            cards->count++;
        }
    }
    cairn_names_free(&list);
}

void cairn_cards_find(cairn_cards *cards)
{
    cards->count = 0;
    find_in(cards, "class/cxi", describe_slingshot);
    find_in(cards, "class/infiniband", describe_rdma);
}

/* ---------------------------------------------------------------- GPUs */

uint32_t cairn_gpus_count(const char **vendor)
{
    /* Intel's drivers also serve the graphics of a processor, whose class is 0x0300. */
    static const struct {
        const char *driver, *class, *vendor;
    } kinds[] = {
        {"nvidia", "0x03", "NVIDIA"}, {"amdgpu", "0x", "AMD"}, {"i915", "0x0380", "Intel"}, {"xe", "0x0380", "Intel"}};
    char directory[CAIRN_PATH_BYTES];
    uint32_t count = 0;

    for (size_t i = 0; i < CAIRN_COUNT_OF(kinds) && count == 0; i++) {
        (void)cairn_path_format(directory, NULL, "%s/bus/pci/drivers/%s", sysfs(), kinds[i].driver);
        CAIRN_DIR_EACH(entry, directory) {
            if (reads(directory, entry.name, "class", kinds[i].class)) {
                *vendor = kinds[i].vendor;
                count++;
            }
        }
    }
    return count;
}
