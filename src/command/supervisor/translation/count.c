/* A step must have the ranks that it would have had without the loss of a host, and the launcher
 * cannot be asked about a host that is gone. So this file knows the launchers' plainer rules. */
#include "command/supervisor/translation/parts.h"

#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/cpu/cores.h"

#include <strings.h>

#define SPACES " \t\r"

/* "a:2,b", or a list of Slurm's. */
static bool add_listed(const char *text, cairn_allocation *hosts)
{
    cairn_pack expanded = {0};

    cairn_present_rename(&(cairn_present){0}, text, &expanded);
    for (char *rest = cairn_pack_string(&expanded), *name; (name = strsep(&rest, ", \r\n")) != NULL;) {
        char *count = name;

        (void)strsep(&count, ":*");
        const uint32_t slots = (uint32_t)cairn_leading_u64(count, 1);

        expanded.failed |= name[0] != '\0' && slots > 0 && !cairn_allocation_add(hosts, name, slots);
    }
    free(expanded.data);
    return !expanded.failed;
}

/* Each line is "rank N=HOST slot=CORES". */
static bool add_ranked(const char *text, cairn_allocation *hosts)
{
    char name[CAIRN_HOST_NAME_BYTES];
    bool is_done = true;

    for (; *text != '\0'; text += strcspn(text, "\n"), text += *text == '\n') {
        const char *at = text + strspn(text, SPACES);

        if (cairn_take_text(&at, "rank") && cairn_take_spaces(&at) && cairn_take_u32(&at, &(uint32_t){0})) {
            at += strspn(at, SPACES "=");
            (void)snprintf(name, sizeof name, "%.*s", (int)strcspn(at, SPACES "\n"), at);
            is_done &= cairn_allocation_add(hosts, name, 1);
        }
    }
    return is_done;
}

/* A host without "slots=" has its cores, or what the allocation gives it. */
static bool add_from_hostfile(const cairn_present *present, const char *text, cairn_allocation *hosts)
{
    const bool is_done = cairn_allocation_parse_hostfile(hosts, text, 0);
    const uint32_t cores = cairn_cpu_cores();

    for (uint32_t i = 0; i < hosts->nodes.count; i++) {
        const uint32_t allotted = cairn_present_slots(present, cairn_present_host(present, hosts->nodes.names[i]));

        hosts->tasks[i] = hosts->tasks[i] > 0 ? hosts->tasks[i] : allotted > 0 ? allotted : cores;
    }
    return is_done;
}

/* Each line of Hydra's file begins with "HOST" or "HOST:SLOTS". */
static bool add_machines(const char *text, cairn_allocation *hosts)
{
    char word[CAIRN_HOST_NAME_BYTES];
    bool is_done = true;

    for (; *text != '\0'; text += strcspn(text, "\n"), text += *text == '\n') {
        text += strspn(text, SPACES);
        (void)snprintf(word, sizeof word, "%.*s", (int)strcspn(text, SPACES "#\n"), text);
        is_done &= add_listed(word, hosts);
    }
    return is_done;
}

bool translation_hosts_in_file(const cairn_translation *t, const char *text, cairn_allocation *hosts)
{
    if (t->call.dialect->is_hydra) {
        return add_machines(text, hosts);
    }
    return add_ranked(text, hosts) && (hosts->nodes.count > 0 || add_from_hostfile(&t->present, text, hosts));
}

bool translation_named_hosts(const cairn_translation *t, uint32_t program, cairn_allocation *hosts)
{
    const bool is_hydra = t->call.dialect->is_hydra;
    const cairn_call_option *option = cairn_call_find(&t->call, OPTION_HOSTS, program);

    if (is_hydra && option == NULL) {
        program = CAIRN_ANY_PROGRAM;
        option = cairn_call_find(&t->call, OPTION_HOSTS, program);
    }
    if (option != NULL) {
        return add_listed(option->file != NULL ? option->file : option->values[0], hosts);
    }
    option = cairn_call_find(&t->call, OPTION_HOSTFILE, program);
    option = option != NULL ? option : cairn_call_find(&t->call, OPTION_MAP, program);
    return option == NULL || option->file == NULL || translation_hosts_in_file(t, option->file, hosts);
}

bool translation_avoids(const cairn_translation *t, const char *name)
{
    const bool is_lost = cairn_present_is_lost(&t->present, name);

    for (uint32_t i = 0; is_lost && i < t->given.nodes.count; i++) {
        if (!cairn_present_is_lost(&t->present, t->given.nodes.names[i])) {
            return true;
        }
    }
    return false;
}

static uint32_t number_of(const cairn_translation *t, cairn_option_role role, uint32_t program)
{
    const cairn_call_option *const option = cairn_call_find(&t->call, role, program);

    return option != NULL ? (uint32_t)cairn_leading_u64(option->values[0], 1) : 0;
}

static uint32_t count_for_srun(const cairn_translation *t, uint32_t program, uint32_t hosts)
{
    const cairn_strings *const environment = &t->request->environment;
    const uint32_t tasks = (uint32_t)cairn_leading_u64(cairn_value_in(environment, "SLURM_NTASKS"), 0);
    const uint32_t nodes = number_of(t, OPTION_NODES, program);
    uint32_t per_node = number_of(t, OPTION_PER_NODE, program);

    if (tasks > 0 && per_node == 0) {
        return tasks;
    }
    if (t->call.configuration != NULL) {
        return translation_configured(t->call.configuration, UINT32_MAX, NULL);
    }
    per_node =
        per_node > 0 ? per_node : (uint32_t)cairn_leading_u64(cairn_value_in(environment, "SLURM_NTASKS_PER_NODE"), 1);
    const uint32_t placed = per_node * (nodes > 0 ? nodes : hosts);

    return cairn_call_find(&t->call, OPTION_PER_PART, program) != NULL ? 0
           : tasks > 0 && tasks < placed                               ? tasks
                                                                       : placed;
}

static uint32_t count_for_mpirun(const cairn_translation *t, uint32_t program, uint32_t hosts, uint32_t slots)
{
    const char *const map = cairn_call_value(&t->call, OPTION_MAP, CAIRN_ANY_PROGRAM);
    const char *at = map;
    uint32_t per_node = number_of(t, OPTION_PER_NODE, CAIRN_ANY_PROGRAM);

    if (per_node > 0 ||
        (cairn_take_text(&at, "ppr:") && cairn_take_u32(&at, &per_node) && strncasecmp(at, ":node", 5) == 0)) {
        return per_node * hosts;
    }
    return cairn_call_find(&t->call, OPTION_PER_PART, program) != NULL ||
                   (map != NULL && (strcasestr(map, "ppr:") != NULL || strcasestr(map, "pe=") != NULL))
               ? 0
               : slots;
}

uint32_t translation_count(const cairn_translation *t, uint32_t program)
{
    const uint32_t given = number_of(t, OPTION_COUNT, program);
    cairn_allocation named = {0};
    const cairn_allocation *const list =
        translation_named_hosts(t, program, &named) && named.nodes.count > 0 ? &named : &t->present.whole;
    const uint32_t hosts = list->nodes.count;
    uint32_t slots = 0;

    for (uint32_t i = 0; i < hosts; i++) {
        slots += list->tasks[i];
    }
    cairn_allocation_free(&named);
    if (given > 0 || t->call.dialect == &cairn_dialect_intel) { /* whose default follows from the hardware */
        return given;
    }
    return t->call.dialect->is_srun ? count_for_srun(t, program, hosts) : count_for_mpirun(t, program, hosts, slots);
}

/* ---------------------------------------------------------------- --multi-prog */

/* Reads "0,2-4" or "*". Returns whether it has the task, and sets its position there. */
static bool take_tasks(const char **at, uint32_t task, uint32_t *offset, uint32_t *count)
{
    bool is_found = cairn_take_text(at, "*");
    uint32_t before = 0;
    uint32_t first = 0;

    *offset = task;
    while (cairn_take_u32(at, &first)) {
        uint32_t last = first;

        (void)(cairn_take_text(at, "-") && cairn_take_u32(at, &last));
        if (!is_found && task >= first && task <= last) {
            is_found = true;
            *offset = before + task - first;
        }
        before += last - first + 1;
        *count = last >= *count ? last + 1 : *count;
        (void)cairn_take_text(at, ",");
    }
    return is_found;
}

/* Single quotes and backslashes protect spaces and "%". */
static void take_word(const char **at, uint32_t task, uint32_t offset, cairn_strings *words)
{
    cairn_pack word = {0};

    for (bool is_quoted = false; **at != '\0' && **at != '\n' && (is_quoted || strchr(SPACES, **at) == NULL);) {
        if (cairn_take_text(at, "'")) {
            is_quoted = !is_quoted;
        } else if (!is_quoted && (cairn_take_text(at, "%t") || cairn_take_text(at, "%o"))) {
            cairn_pack_printf(&word, "%u", (*at)[-1] == 't' ? task : offset);
        } else {
            *at += !is_quoted && **at == '\\' && (*at)[1] != '\0';
            cairn_pack_u8(&word, (uint8_t) * (*at)++);
        }
    }
    cairn_strings_take(words, &word);
}

uint32_t translation_configured(const char *configuration, uint32_t task, cairn_strings *words)
{
    uint32_t count = 0;
    uint32_t offset = 0;

    for (const char *at = configuration; *at != '\0'; at += strcspn(at, "\n"), at += *at == '\n') {
        at += strspn(at, SPACES);
        if (!take_tasks(&at, task, &offset, &count) || words == NULL || words->count > 0) {
            continue;
        }
        for (at += strspn(at, SPACES); strchr("#\n", *at) == NULL; at += strspn(at, SPACES)) {
            if (!cairn_take_text(&at, "\\\n")) { /* the line is continued */
                take_word(&at, task, offset, words);
            }
        }
    }
    return count;
}
