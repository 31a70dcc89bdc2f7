#include "command/cli/run/carrier.h"

#include "command/supervisor/launcher/carrier.h"
#include "foundation/base/fail.h"
#include "foundation/base/text.h"
#include "foundation/os/shell.h"
#include "foundation/rundir/config.h"

typedef struct change {
    cairn_invocation *stored;
    const cairn_strings *given;
    cairn_pack *note;
} change;

/* Returns "" for a flag, and NULL if the option is not remembered or is given anew. */
static const char *remembered(const change *c, const char *name)
{
    const char *const item = cairn_strings_find(&c->stored->options, name);

    return item == NULL || cairn_strings_find(c->given, name) != NULL
               ? NULL
               : item + strlen(name) + (item[strlen(name)] == '=');
}

static void drop(const change *c, const char *name, const char *reason)
{
    const char *const value = remembered(c, name);

    if (value != NULL) {
        cairn_pack_printf(c->note, "; --%s%s", name, value[0] != '\0' ? " " : "");
        cairn_shell_join(c->note, CAIRN_ARGV(value[0] != '\0' ? value : NULL));
        cairn_pack_printf(c->note, " is dropped, %s", reason);
        cairn_strings_remove(&c->stored->options, name);
    }
}

/* Removes the items that begin with `prefix` from the list in the "NAME=VALUE" of `list`. */
static void drop_items(const change *c, cairn_strings *list, const char *name, const char *separator,
                       const char *prefix)
{
    const char *const item = cairn_strings_find(list, name);
    char *const value = item != NULL && strstr(item, prefix) != NULL ? strdup(item + strlen(name) + 1) : NULL;
    cairn_pack kept = {0};

    if (value == NULL || cairn_strings_find(c->given, name) != NULL) {
        free(value);
        return;
    }
    bool takes_next = false;

    for (char *rest = value, *word; (word = strsep(&rest, separator)) != NULL;) {
        if (takes_next || cairn_starts_with(word, prefix)) {
            cairn_pack_printf(c->note, takes_next ? " %s" : "; %s", word);
            takes_next = strchr(word, '=') == NULL && !takes_next;
            if (!takes_next) {
                cairn_pack_printf(c->note, " is dropped from %s%s", list == &c->stored->options ? "--" : "", name);
            }
        } else {
            cairn_pack_printf(&kept, "%s%s", kept.bytes > 0 ? separator : "", word);
        }
    }
    cairn_strings_remove(list, name);
    if (kept.bytes > 0 && cairn_pack_string(&kept) != NULL) {
        cairn_strings_add(list, "%s=%s", name, (const char *)kept.data);
    }
    free(kept.data);
    free(value);
}

static void drop_failure_tolerance(const change *c)
{
    cairn_strings *const environment = &c->stored->environment;

    drop(c, "spares", "so a failure causes a relaunch");
    drop(c, "survive", "so a failure causes a relaunch");
    drop(c, "copies", "since it needs spares");
    drop_items(c, &c->stored->options, "interval", ",", "memory=");
    drop_items(c, environment, cairn_config_name(CONFIG_INTERVAL), ",", "memory=");
    cairn_strings_remove(environment, cairn_config_name(CONFIG_COPIES));
}

bool resume_may_name_hosts(const char *arguments)
{
    return strstr(arguments, "host") != NULL || strstr(arguments, "-H") != NULL || strstr(arguments, "file") != NULL ||
           strstr(arguments, "-f ") != NULL;
}

cairn_status resume_change_carrier(cairn_invocation *stored, const cairn_strings *given, cairn_pack *note,
                                   cairn_error *error)
{
    const change c = {stored, given, note};
    const char *const earlier = stored->carrier != NULL ? stored->carrier : CAIRN_CARRIER_OPEN_MPI;
    const char *const arguments = remembered(&c, "mpirun-args");
    const char *const spares = remembered(&c, "spares");

    if (strcmp(earlier, cairn_carrier.family) == 0) {
        /* Up to release 0.5.0, a run could have copies with --spares 0. */
        if (spares != NULL && strcmp(spares, "0") == 0 && remembered(&c, "copies") != NULL) {
            cairn_pack_printf(note, "the run has no spares");
            drop_failure_tolerance(&c);
        }
        return CAIRN_OK;
    }
    /* Without them all ranks would run on this host. */
    if (arguments != NULL && resume_may_name_hosts(arguments) && cairn_strings_find(given, "hostfile") == NULL) {
        return cairn_fail(error, CAIRN_E_INVALID,
                          "--mpirun-args '%s' is for the mpirun of %s and may name hosts, but this Cairn has %s: give "
                          "it anew, or --hostfile, or --without mpirun-args",
                          arguments, earlier, cairn_carrier.family);
    }
    cairn_pack_printf(note, "%s has carried the run's messages, and from here on %s does", earlier,
                      cairn_carrier.family);
    drop(&c, "mpirun-args", "since it is for another mpirun");
    drop_items(&c, &stored->options, "srun-args", " ", "--mpi");
    if (cairn_default_launcher() == &cairn_srun && remembered(&c, "launcher") != NULL &&
        strcmp(remembered(&c, "launcher"), cairn_srun.name) != 0) {
        drop(&c, "launcher", "since this MPI has only srun");
    }
    if (!cairn_carrier.tolerates_failures) {
        drop_failure_tolerance(&c);
    }
    return CAIRN_OK;
}
