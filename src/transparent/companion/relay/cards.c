/* Chooses one provider of libfabric for the job, since ranks with different ones cannot reach each
 * other. The first rank of each host tries its cards with cairn-fabric as a process of its own,
 * which may crash or hang. If any host cannot use the card that the others use, all take TCP, and
 * rank 0 says why. */
#include "transparent/companion/relay/parts.h"

#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/os/child.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "foundation/os/notify.h"
#include "foundation/os/proc.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/paths.h"
#include "foundation/scheduler/scheduler.h"
#include "mpi/route.h"
#include "transparent/fabric/endpoint.h"
#include "transparent/fabric/serve.h"

#include <sys/resource.h>

#define TRIAL_SECONDS 30.0 /* as for the start of a guest */
#define WARNING_BYTES 1024U
#define VNI_CURE                                                                                                       \
    "start the program with srun, whose step has one VNI on all hosts, or else ask your site for a default VNI"

/* In the order of preference. */
static const struct {
    cairn_card_kind kind;
    const char *provider;
} ways[] = {{CAIRN_CARD_SLINGSHOT, "cxi"},
            {CAIRN_CARD_EFA, "efa"},
            {CAIRN_CARD_OMNI_PATH, "opx"},
            {CAIRN_CARD_VERBS, "verbs"},
            {CAIRN_CARD_OMNI_PATH, "verbs"}};

typedef struct finding {
    char host[CAIRN_HOST_NAME_BYTES];
    char card[CAIRN_CARD_NAME_BYTES + 32]; /* the fastest; "": the host has none */
    char provider[RELAY_PROVIDER_BYTES];   /* that opens; "": none */
    char vni[8];                           /* Slingshot's virtual network */
    char cause[ENDPOINT_TEXT_BYTES];       /* why that is not the first choice; "": it is */
    char cure[400];
    bool lacks_library;
} finding;

/* ---------------------------------------------------------------- this host */

static bool lists(const char *list, const char *name)
{
    for (const char *at = list; *at != '\0'; at += strspn(at, ",;^")) {
        const size_t length = strcspn(at, ",;^");

        if (length == strlen(name) && strncasecmp(at, name, length) == 0) {
            return true;
        }
        at += length;
    }
    return false;
}

/* An FI_PROVIDER that names none of Cairn's providers is meant for the program's own MPI. */
static bool is_excluded(const char *filter, const char *provider)
{
    bool applies = lists(filter, "tcp") || lists(filter, "net");

    for (size_t i = 0; i < CAIRN_COUNT_OF(ways); i++) {
        applies = applies || lists(filter, ways[i].provider);
    }
    return applies && lists(filter, provider) == (filter[0] == '^');
}

static const char *find_endpoint(char path[static CAIRN_PATH_BYTES])
{
    char self[CAIRN_PATH_BYTES];
    char tools[CAIRN_PATH_BYTES];

    return cairn_proc_program(0, self) ? cairn_path_join(path, cairn_path_parent(tools, self), ENDPOINT_PROGRAM)
                                       : ENDPOINT_PROGRAM;
}

/* Returns its exit status or -1, and the last line of its output in `text`. */
static int run_endpoint(const cairn_relay *relay, const cairn_pack *settings, const char *provider,
                        char text[static ENDPOINT_TEXT_BYTES])
{
    const char **const changes = (const char **)calloc(settings->bytes + 3, sizeof *changes);
    char program[CAIRN_PATH_BYTES];
    char choice[64];
    char ranks[16];
    char *output = NULL;
    cairn_error error = {.text = ENDPOINT_PROGRAM " cannot be started"};
    int status = -1;

    if (changes != NULL) {
        const cairn_child child = {
            .argv = CAIRN_ARGV(find_endpoint(program), ranks), .env = changes, .close_others = true};
        size_t count = 0;

        (void)snprintf(ranks, sizeof ranks, "%u", relay->count);
        (void)snprintf(choice, sizeof choice, "%s=%s", cairn_config_name(CONFIG_FABRIC), provider);
        changes[count++] = "*";
        changes[count++] = choice;
        for (size_t at = 0; at < settings->bytes; at += strlen(changes[count++]) + 1) {
            changes[count] = (const char *)settings->data + at;
        }
        status = cairn_child_run(&child, true, TRIAL_SECONDS, &output, &error);
    }
    const char *last = status < 0 ? error.text : ENDPOINT_PROGRAM " has crashed";

    for (char *rest = output, *line; (line = strsep(&rest, "\n")) != NULL;) {
        last = line[0] != '\0' ? line : last;
    }
    (void)snprintf(text, ENDPOINT_TEXT_BYTES, "%.*s", (int)ENDPOINT_TEXT_BYTES - 1, last);
    free(output);
    free((void *)changes);
    return status;
}

static void find_cure(finding *own, const char *provider)
{
    struct rlimit limit;
    char program[CAIRN_PATH_BYTES];
    char size[CAIRN_SIZE_TEXT_BYTES];

    if (own->lacks_library) {
        (void)snprintf(own->cure, sizeof own->cure,
                       "build Cairn with libfabric, and have the site's libfabric.so.1 in LD_LIBRARY_PATH");
    } else if (strstr(own->cause, ENDPOINT_NO_PROVIDER) != NULL) {
        (void)snprintf(own->cure, sizeof own->cure,
                       "have a libfabric in LD_LIBRARY_PATH for which `fi_info -p %s` lists the card%s", provider,
                       strcmp(provider, "verbs") == 0 ? ", which needs an IP address" : "");
    } else if (strcmp(provider, "cxi") == 0 && own->vni[0] == '\0') {
        (void)snprintf(own->cure, sizeof own->cure, VNI_CURE);
    } else {
        if (getrlimit(RLIMIT_MEMLOCK, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY) {
            (void)snprintf(own->cure, sizeof own->cure,
                           "set ulimit -l unlimited for the ranks, which may pin only %s, or ",
                           cairn_format_bytes(size, limit.rlim_cur));
        }
        (void)cairn_text_append(own->cure, sizeof own->cure,
                                "run `FI_LOG_LEVEL=warn %s` on that host to see the provider's reason",
                                find_endpoint(program));
    }
}

/* Only the first failure is kept. */
static bool try_provider(const cairn_relay *relay, const cairn_pack *settings, const char *provider, finding *own)
{
    const char *const filter = getenv("FI_PROVIDER");
    const bool is_first = own->cause[0] == '\0';
    char text[ENDPOINT_TEXT_BYTES];

    if (filter != NULL && is_excluded(filter, provider)) {
        if (is_first) {
            (void)snprintf(own->cause, sizeof own->cause, "FI_PROVIDER=%s excludes %s", filter, provider);
            (void)snprintf(own->cure, sizeof own->cure, "set CAIRN_FABRIC to %s, which overrides it", provider);
        }
        return false;
    }
    const int status = run_endpoint(relay, settings, provider, text);

    if (status != CAIRN_EXIT_OK && is_first) {
        memcpy(own->cause, text, sizeof text);
        own->lacks_library = status == ENDPOINT_EXIT_NO_LIBRARY;
        find_cure(own, provider);
    }
    return status == CAIRN_EXIT_OK;
}

static void try_cards(const cairn_relay *relay, const cairn_cards *cards, const cairn_pack *settings, finding *own)
{
    const char *const vnis = getenv("SLINGSHOT_VNIS");

    (void)cairn_host_name(own->host);
    if (vnis != NULL) { /* cxi uses the first */
        (void)snprintf(own->vni, sizeof own->vni, "%.*s", (int)strcspn(vnis, ","), vnis);
    }
    for (size_t i = 0; i < CAIRN_COUNT_OF(ways) && own->provider[0] == '\0'; i++) {
        const cairn_card *card = NULL;

        for (uint32_t k = 0; k < cards->count && card == NULL; k++) {
            card = cards->items[k].kind == ways[i].kind ? &cards->items[k] : NULL;
        }
        if (card != NULL && own->card[0] == '\0') {
            (void)snprintf(own->card, sizeof own->card, "%s card %s", card->network, card->name);
        }
        if (card != NULL && try_provider(relay, settings, ways[i].provider, own)) {
            (void)snprintf(own->provider, sizeof own->provider, "%s", ways[i].provider);
        }
    }
}

/* ---------------------------------------------------------------- all hosts */

/* Relaunches and the steps of a script would repeat the warning, so DIR has a note of it. */
static void warn_once(const cairn_relay *relay, const finding *blamed, const char *provider)
{
    const char *const job = cairn_scheduler_getenv(SCHEDULER_JOB_ID);
    char dir[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    char note[WARNING_BYTES];
    char earlier[WARNING_BYTES];

    (void)snprintf(note, sizeof note,
                   "%s\n" ROUTE_UNUSED "host %s has the %s, but messages between hosts go %s%s: %s" ROUTE_CURE "%s",
                   job != NULL ? job : "", blamed->host, blamed->card,
                   blamed->lacks_library ? "through the companions" : "by ", blamed->lacks_library ? "" : provider,
                   blamed->cause, blamed->cure);
    (void)snprintf(dir, sizeof dir, "%s%s", relay->process->dir, cairn_config_is_set(CONFIG_STEP) ? "/../.." : "");
    const bool has_path = cairn_rundir_path(path, dir, RUNDIR_UNUSED_CARD, NULL) == CAIRN_OK;

    if (has_path && cairn_file_read_start(path, earlier, sizeof earlier) > 0 && strcmp(earlier, note) == 0) {
        return;
    }
    cairn_notify(CAIRN_WARNING, "%s", strchr(note, '\n') + 1);
    if (has_path) {
        (void)cairn_replace_file(path, note, strlen(note), NULL);
    }
}

/* Returns whether `other` cannot reach `model`, whose provider opens, and then notes why in it. */
static bool is_apart(finding *model, const finding *other)
{
    if (strcmp(model->provider, other->provider) != 0) {
        (void)snprintf(model->cause, sizeof model->cause, "host %s has no such card with a port that is up",
                       other->host);
        (void)snprintf(model->cure, sizeof model->cure, "run on hosts of one kind, or set CAIRN_FABRIC to tcp");
        return true;
    }
    if (strcmp(model->provider, "cxi") == 0 && strcmp(model->vni, other->vni) != 0) {
        (void)snprintf(model->cause, sizeof model->cause, "host %s is in another virtual network (SLINGSHOT_VNIS)",
                       other->host);
        (void)snprintf(model->cure, sizeof model->cure, VNI_CURE);
        return true;
    }
    return false;
}

static void decide(const cairn_relay *relay, const finding *hosts, size_t count, char *provider)
{
    const finding *failed = NULL;
    finding model = {0};
    bool is_divided = false;

    for (size_t i = 0; i < count; i++) {
        failed = failed == NULL && hosts[i].cause[0] != '\0' ? &hosts[i] : failed;
        model = model.provider[0] == '\0' ? hosts[i] : model;
    }
    if (failed == NULL && model.provider[0] == '\0') {
        return;
    }
    for (size_t i = 0; i < count && !is_divided; i++) {
        is_divided = model.provider[0] == '\0' || is_apart(&model, &hosts[i]);
    }
    (void)snprintf(provider, RELAY_PROVIDER_BYTES, "%s", is_divided ? "tcp" : model.provider);
    if (failed != NULL || is_divided) {
        warn_once(relay, failed != NULL ? failed : &model, provider);
    }
}

cairn_status relay_choose_provider(cairn_relay *relay, const cairn_cards *cards, const cairn_pack *settings,
                                   char provider[static RELAY_PROVIDER_BYTES])
{
    static finding own; /* a recovery does not try again */
    const bool is_named = cairn_config_is_set(CONFIG_FABRIC) && !cairn_config_equals(CONFIG_FABRIC, "auto") &&
                          !cairn_config_equals(CONFIG_FABRIC, "");
    const bool reports = relay->local_rank == 0 && !is_named;
    uint64_t *sizes = relay->rank == 0 ? calloc(relay->count, sizeof *sizes) : NULL;
    void *hosts = NULL;
    size_t count = 0;

    if (relay->rank == 0 && sizes == NULL) {
        return RELAY_FAIL(relay, CAIRN_E_NOMEM, "no memory for the network cards of %u ranks", relay->count);
    }
    if (reports && own.host[0] == '\0') {
        try_cards(relay, cards, settings, &own);
    }
    const cairn_status status =
        cairn_gather(relay->process, 0, &own, reports ? sizeof own : 0, sizes != NULL ? &hosts : NULL, sizes);

    memset(provider, 0, RELAY_PROVIDER_BYTES);
    if (status == CAIRN_OK && sizes != NULL) {
        for (uint32_t i = 0; i < relay->count; i++) {
            count += sizes[i] == sizeof own;
        }
        decide(relay, hosts, count, provider);
    }
    free(sizes);
    free(hosts);
    return status == CAIRN_OK ? cairn_broadcast(relay->process, 0, provider, RELAY_PROVIDER_BYTES) : status;
}
