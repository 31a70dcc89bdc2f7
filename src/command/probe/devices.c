/* What a host has: the versions of its software, its fast network cards and its GPUs. */
#include "command/probe/probe.h"

#include "foundation/base/text.h"
#include "foundation/os/child.h"
#include "foundation/os/host/devices.h"

#include <cairn/version.h>

void probe_find_libfabric(probe *p, const char *program)
{
    char *output = NULL;

    if (cairn_child_run(&(cairn_child){.argv = CAIRN_ARGV(program, "--version")}, false, p->timeout, &output, NULL) ==
        CAIRN_EXIT_OK) {
        (void)snprintf(p->libfabric, sizeof p->libfabric, "%.*s", (int)strcspn(output, "\n"), output);
    }
    free(output);
}

static void describe_software(probe *p)
{
    json_t *const host = cairn_probe_describe_host();
    const char *const release = strchr(p->libfabric, ' ');

    SITE_ADD_OK(p->results, "software", "Cairn %s, Linux %s, glibc %s, %s", cairn_version(),
                cairn_probe_text(host, "kernel"), cairn_probe_text(host, "libc"),
                release != NULL ? p->libfabric : "no libfabric");
    (void)json_object_set_new(p->facts, "libfabric", release != NULL ? cairn_probe_string(release + 1) : json_null());
    json_decref(host);
}

static void describe_cards(probe *p)
{
    json_t *const list = json_array();
    char text[400] = "";
    cairn_cards cards;

    cairn_cards_find(&cards);
    for (uint32_t i = 0; i < cards.count; i++) {
        const cairn_card *const card = &cards.items[i];

        (void)cairn_text_append(text, sizeof text, "%s%s (%s)", i > 0 ? ", " : "", card->name, card->network);
        (void)json_array_append_new(
            list, json_pack("{s:o, s:s}", "name", cairn_probe_string(card->name), "network", card->network));
    }
    SITE_ADD_OK(p->results, "devices", "%s%s", cards.count > 0 ? "fast network cards: " : "no fast network card is up",
                text);
    (void)json_object_set_new(p->facts, "cards", list);
}

static void describe_gpus(probe *p)
{
    const char *vendor = NULL;
    const uint32_t count = cairn_gpus_count(&vendor);

    if (count > 0) {
        SITE_ADD_OK(p->results, "devices", "%u GPU%s of %s: Cairn cannot save an unchanged program that uses a GPU",
                    count, cairn_plural(count), vendor);
    }
    (void)json_object_set_new(p->facts, "gpus", json_pack("{s:i, s:s?}", "count", (int)count, "vendor", vendor));
}

void probe_devices(probe *p)
{
    probe_step(p, "devices");
    describe_software(p);
    describe_cards(p);
    describe_gpus(p);
    (void)probe_agree(p, true);
}
