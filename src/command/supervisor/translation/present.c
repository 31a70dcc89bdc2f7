#include "command/supervisor/translation/present.h"

#include "command/supervisor/steps/lost.h"
#include "command/supervisor/translation/call.h"
#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/rundir/steps/allocations.h"
#include "foundation/rundir/steps/renewal.h"
#include "foundation/scheduler/scheduler.h"

#include <ctype.h>
#include <unistd.h>

static bool has_host(const cairn_strings *hosts, const char *name)
{
    return cairn_host_index(hosts, name) < hosts->count;
}

/* ---------------------------------------------------------------- lost hosts */

static void replace(cairn_strings *variables, const char *name, cairn_pack *value)
{
    const char *const text = cairn_pack_string(value);

    variables->has_failed |= text == NULL;
    if (text != NULL && cairn_strings_find(variables, name) != NULL) {
        cairn_strings_remove(variables, name);
        cairn_strings_add(variables, "%s=%s", name, text);
    }
}

/* For a variable such as "2(x3),1". */
static void drop_lost_counts(cairn_present *present, const char *name)
{
    const cairn_nodelist *const nodes = &present->whole.nodes;
    uint32_t *const counts = calloc(nodes->count, sizeof *counts);
    cairn_pack list = {0};

    if (counts != NULL && getenv(name) != NULL &&
        cairn_tasks_parse(counts, nodes->count, getenv(name), NULL) == CAIRN_OK) {
        for (uint32_t i = 0; i < nodes->count; i++) {
            if (has_host(&present->hosts, nodes->names[i])) {
                cairn_pack_printf(&list, "%s%u", list.bytes > 0 ? "," : "", counts[i]);
            }
        }
        replace(&present->variables, name, &list);
    }
    free(counts);
    free(list.data);
}

/* SCHEDULER_TASKS stays, since it is the number of ranks that the launcher is to start. */
static void drop_lost_from_variables(cairn_present *present)
{
    const cairn_scheduler *const system = cairn_scheduler_current();
    cairn_pack names = {0};
    cairn_pack count = {0};

    for (size_t i = 0; i < present->hosts.count; i++) {
        cairn_pack_printf(&names, "%s%s", i > 0 ? "," : "", present->hosts.items[i]);
    }
    cairn_pack_printf(&count, "%zu", present->hosts.count);
    for (const char *const *name = system->host_lists; *name != NULL; name++) {
        replace(&present->variables, *name, &names);
    }
    for (const char *const *name = system->host_counts; *name != NULL; name++) {
        replace(&present->variables, *name, &count);
    }
    for (const char *const *name = system->slot_lists; *name != NULL; name++) {
        drop_lost_counts(present, *name);
    }
    free(names.data);
    free(count.data);
}

static void list_left(cairn_present *present)
{
    const cairn_allocation *const whole = &present->whole;

    cairn_strings_free(&present->hosts);
    present->slots = 0;
    for (uint32_t i = 0; i < whole->nodes.count; i++) {
        if (!has_host(&present->lost, whole->nodes.names[i])) {
            cairn_strings_add(&present->hosts, "%s", whole->nodes.names[i]);
            present->slots += whole->tasks[i];
        }
    }
}

static void add_lost(cairn_present *present, const char *name)
{
    if (name[0] != '\0' && !has_host(&present->lost, name)) {
        cairn_strings_add(&present->lost, "%s", name);
    }
}

bool cairn_present_is_lost(const cairn_present *present, const char *name)
{
    return has_host(&present->lost, name);
}

bool cairn_present_find_lost(cairn_present *present, const char *dir, bool asks_system)
{
    const size_t known = present->lost.count;
    cairn_hosts failed = {.hostfile = ""};

    if (!present->are_hosts_tried) {
        cairn_steps_read_lost(dir, &present->lost);
    }
    if (asks_system && present->is_allocated && present->whole.nodes.count > 1) {
        (void)cairn_allocation_find_lost(&present->whole, &failed, &(cairn_console){.out = -1, .err = -1});
    }
    for (uint32_t i = 0; i < failed.lost.count; i++) {
        add_lost(present, failed.lost.names[i]);
    }
    cairn_nodelist_free(&failed.lost);
    list_left(present);
    if (present->hosts.count == 0 && present->whole.nodes.count > 0) { /* they may be back */
        cairn_strings_free(&present->lost);
        list_left(present);
    }
    if (present->is_allocated && present->lost.count > 0) {
        drop_lost_from_variables(present);
    }
    return present->lost.count > known;
}

/* ---------------------------------------------------------------- the allocations */

/* How well an allocation explains the script's variables. The script may have started in any one:
 * it starts anew until it has a snapshot. */
static size_t agreement(const cairn_strings *variables, const cairn_strings *environment)
{
    size_t count = 0;

    for (size_t i = 0; i < variables->count; i++) {
        const char *const own = cairn_strings_find(environment, variables->items[i]);

        count += own != NULL && strcmp(own, variables->items[i]) == 0;
    }
    return count;
}

/* A hostfile may have a line for each slot. */
static void list_hosts(const cairn_step_task *allocation, cairn_strings *hosts)
{
    cairn_strings lines = {0};

    cairn_task_list(allocation, TASK_NODE, &lines);
    for (size_t i = 0; i < lines.count; i++) {
        if (!has_host(hosts, lines.items[i])) {
            cairn_strings_add(hosts, "%s", lines.items[i]);
        }
    }
    cairn_strings_free(&lines);
}

static cairn_status read_earlier(cairn_present *present, const char *dir, const cairn_strings *environment,
                                 cairn_error *error)
{
    const uint32_t count = cairn_allocations_count(dir);
    cairn_status status = CAIRN_OK;
    size_t best = 0;

    if ((present->earlier = calloc((size_t)count + 1, sizeof *present->earlier)) == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory for the allocations");
    }
    present->earlier_count = count + 1;
    for (uint32_t i = 0; i < count && status == CAIRN_OK; i++) {
        cairn_strings variables = {0};
        cairn_step_task allocation = {0};

        status = cairn_allocations_read(dir, i, &allocation, error);
        list_hosts(&allocation, &present->earlier[count - i]);
        cairn_task_list(&allocation, TASK_VARIABLE, &variables);
        const size_t score = agreement(&variables, environment);

        if (i == 0 || score > best) {
            best = score;
            cairn_strings_free(&present->known);
            cairn_strings_free(&present->earlier[0]);
            cairn_task_list(&allocation, TASK_VARIABLE, &present->known);
            list_hosts(&allocation, &present->earlier[0]);
        }
        cairn_strings_free(&variables);
        cairn_strings_free(&allocation);
    }
    return status;
}

cairn_status cairn_present_open(cairn_present *present, const char *dir, const char *hostfile,
                                const cairn_strings *environment, cairn_error *error)
{
    *present = (cairn_present){0};
    cairn_status status = hostfile != NULL ? cairn_allocation_read_hostfile(&present->whole, hostfile, 1, error)
                                           : cairn_allocation_read(&present->whole, error);

    present->is_allocated = hostfile == NULL && present->whole.nodes.count > 0;
    for (char **at = environ; *at != NULL; at++) {
        if (cairn_scheduler_is_of_job(*at)) {
            cairn_strings_add(&present->variables, "%s", *at);
        }
    }
    list_left(present);
    status = status == CAIRN_OK ? cairn_renewal_read(dir, &present->renewals, error) : status;
    if (status == CAIRN_OK) {
        status = read_earlier(present, dir, environment, error);
    }
    for (size_t i = 0; status == CAIRN_OK && hostfile != NULL && i < present->hosts.count; i++) {
        present->has_moved |= !has_host(&present->earlier[present->earlier_count - 1], present->hosts.items[i]);
    }
    return status;
}

bool cairn_present_take_over(cairn_present *present, const cairn_nodelist *named)
{
    if (!present->has_moved) {
        return true;
    }
    if (!CAIRN_RESIZE(present->earlier, present->earlier_count + 1)) {
        return false;
    }
    cairn_strings *const names = &present->earlier[present->earlier_count++];

    *names = (cairn_strings){0};
    for (uint32_t i = 0; i < named->count; i++) {
        cairn_strings_add(names, "%s", named->names[i]);
    }
    present->is_short |= present->hosts.count < named->count;
    return !names->has_failed;
}

void cairn_present_free(cairn_present *present)
{
    for (uint32_t i = 0; i < present->earlier_count; i++) {
        cairn_strings_free(&present->earlier[i]);
    }
    free(present->earlier);
    cairn_allocation_free(&present->whole);
    cairn_strings_free(&present->lost);
    cairn_strings_free(&present->hosts);
    cairn_strings_free(&present->variables);
    cairn_strings_free(&present->known);
    cairn_strings_free(&present->renewals);
    *present = (cairn_present){0};
}

static bool has_changed(const cairn_present *present, const char *name)
{
    const char *const then = cairn_value_in(&present->known, name);
    const char *const now = cairn_value_in(&present->variables, name);

    return then != NULL && (now == NULL || strcmp(then, now) != 0);
}

bool cairn_present_is_smaller(const cairn_present *present)
{
    for (const char *const *name = cairn_scheduler_current()->slot_lists; *name != NULL; name++) {
        if (has_changed(present, *name)) {
            return true;
        }
    }
    return present->lost.count > 0 || present->is_short || present->hosts.count < present->earlier[0].count;
}

uint32_t cairn_present_slots(const cairn_present *present, const char *name)
{
    const uint32_t index = cairn_allocation_find(&present->whole, name);

    return index < present->whole.nodes.count ? present->whole.tasks[index] : 0;
}

/* ---------------------------------------------------------------- what the script remembers */

const char *cairn_present_host(const cairn_present *present, const char *name)
{
    const char *successor = has_host(&present->hosts, name) ? name : NULL;

    for (uint32_t i = 0; successor == NULL && i < present->earlier_count; i++) {
        successor = cairn_host_successor(&present->earlier[i], &present->hosts, name);
    }
    return successor != NULL ? successor : name;
}

/* The length of the name, or of the names with brackets, at the start of the text. */
static size_t name_length(const char *text)
{
    size_t length = 0;

    for (;;) {
        const size_t inner = text[length] == '[' ? strspn(text + length + 1, "0123456789,-") : 0;

        if (inner > 0 && text[length + inner + 1] == ']') {
            length += inner + 2;
        } else if (isalnum((unsigned char)text[length]) || (text[length] != '\0' && strchr("._-", text[length]))) {
            length++;
        } else {
            return length;
        }
    }
}

void cairn_present_rename(const cairn_present *present, const char *text, cairn_pack *result)
{
    while (*text != '\0') {
        const size_t length = name_length(text);
        char *const word = strndup(text, length > 0 ? length : 1);
        cairn_nodelist names = {0};

        result->failed |= word == NULL;
        if (word != NULL && (length == 0 || cairn_nodelist_parse(&names, word, NULL) != CAIRN_OK)) {
            cairn_pack_printf(result, "%s", word);
        }
        for (uint32_t i = 0; i < names.count; i++) {
            cairn_pack_printf(result, "%s%s", i > 0 ? "," : "", cairn_present_host(present, names.names[i]));
        }
        cairn_nodelist_free(&names);
        free(word);
        text += length > 0 ? length : 1;
    }
}

void cairn_present_environment(const cairn_present *present, const cairn_strings *of_script, cairn_strings *result)
{
    for (size_t i = 0; i < of_script->count; i++) {
        const char *variable = of_script->items[i];
        const char *const then = cairn_strings_find(&present->known, variable);
        cairn_pack text = {0};

        if (then != NULL && strcmp(then, variable) == 0) {
            variable = cairn_strings_find(&present->variables, variable);
        } else if (cairn_scheduler_lists(cairn_scheduler_current()->host_lists, variable)) {
            cairn_present_rename(present, variable, &text);
            cairn_strings_take(result, &text);
            variable = NULL;
        }
        if (variable != NULL) {
            cairn_strings_add(result, "%s", variable);
        }
    }
    for (size_t i = 0; i < present->variables.count; i++) {
        const char *const variable = present->variables.items[i];

        if (cairn_strings_find(&present->known, variable) == NULL && cairn_strings_find(of_script, variable) == NULL) {
            cairn_strings_add(result, "%s", variable);
        }
    }
    cairn_renewal_apply(&present->renewals, result);
}
