/* The hosts that the user has given to a call: those of the allocation, or else those of Cairn's
 * hostfile and those that the call names. Outside an allocation the files are read at each launch,
 * since they say where the job runs and not what it computes. */
#include "command/supervisor/translation/parts.h"

#include "command/supervisor/launcher/reach.h"
#include "foundation/base/fail.h"
#include "foundation/os/cpu/cores.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/file.h"
#include "foundation/os/notify.h"
#include "foundation/rundir/input_files/notes.h"
#include "foundation/rundir/steps/allocations.h"

#include <sys/stat.h>

#define FILE_BYTES_MAX (64 << 20)

static bool can_be_read_again(const char *path)
{
    struct stat about;

    return stat(path, &about) == 0 && S_ISREG(about.st_mode);
}

/* ---------------------------------------------------------------- the call's files */

/* A script that writes a hostfile may write it again for another step while this one runs. */
static bool is_written_by_script(const cairn_translation *t, const char *path)
{
    char absolute[CAIRN_PATH_BYTES];
    char buffers[2][CAIRN_PATH_BYTES];
    cairn_input_notes notes;
    cairn_input_note file = {0};
    cairn_input_list list = {0};
    const bool is_known = cairn_input_notes_open(&notes, t->dir, NULL, false, NULL) == CAIRN_OK &&
                          cairn_path_absolute(absolute, path, NULL) == CAIRN_OK &&
                          cairn_input_locate(&notes, absolute, buffers, &file) &&
                          cairn_input_list_read(t->dir, notes.run, &list, NULL) == CAIRN_OK;
    bool is_written = !is_known;

    for (size_t i = 0; !is_written && i < list.count; i++) {
        const cairn_input_note *const note = &list.items[i];

        is_written =
            (note->kind == CAIRN_NOTED_MARK || note->kind == CAIRN_NOTED_CLOSED || note->kind == CAIRN_NOTED_WRITTEN) &&
            (strcmp(note->name, file.name) == 0 || (file.target != NULL && strcmp(note->name, file.target) == 0));
    }
    cairn_input_list_free(&list);
    cairn_input_notes_close(&notes);
    return is_written;
}

/* A launcher that is given no host would use this one. */
static bool is_usable(const cairn_translation *t, const cairn_call_option *option, const char *text)
{
    cairn_allocation hosts = {0};

    if (option->row->role != OPTION_HOSTFILE && option->row->role != OPTION_MAP) {
        return text[0] != '\0';
    }
    const bool has_host = translation_hosts_in_file(t, text, &hosts) && hosts.nodes.count > 0;

    cairn_allocation_free(&hosts);
    return has_host;
}

/* Returns false if the file is gone or names no host. It may just be being rewritten, so the call
 * keeps what it has. */
static bool read_again(cairn_translation *t, cairn_call_option *option)
{
    char *text = NULL;
    const bool is_read =
        can_be_read_again(option->path) && cairn_file_read(option->path, FILE_BYTES_MAX, &text, NULL, NULL) == CAIRN_OK;
    const bool is_same = is_read && strcmp(text, option->file) == 0;
    const bool is_new = is_read && !is_same && is_usable(t, option, text);

    if (is_new && !(t->caller.step != 0 && is_written_by_script(t, option->path))) {
        cairn_strings_add(&t->call.texts, "%s", text);
        option->file = t->call.texts.has_failed ? option->file : t->call.texts.items[t->call.texts.count - 1];
    }
    free(text);
    return is_same || is_new;
}

/* Returns the path of a file that is of no use now, or NULL. A step in an allocation has its names
 * translated instead (present.h). */
static const char *read_files_again(cairn_translation *t)
{
    const char *useless = NULL;

    for (size_t i = 0; i < t->call.option_count && !(t->caller.step != 0 && t->present.is_allocated); i++) {
        cairn_call_option *const option = &t->call.options[i];

        if (option->path != NULL && option->row->role != OPTION_APP && !read_again(t, option)) {
            useless = option->path;
        }
    }
    return useless;
}

/* ---------------------------------------------------------------- the given hosts */

/* Several programs may name the same host. */
static bool add_missing(cairn_allocation *hosts, const char *name, uint32_t slots)
{
    return cairn_allocation_find(hosts, name) < hosts->nodes.count || cairn_allocation_add(hosts, name, slots);
}

static bool list_named(const cairn_translation *t, cairn_allocation *named)
{
    const char *const by_default = cairn_value_in(&t->request->environment, "OMPI_MCA_orte_default_hostfile");
    bool is_done = true;

    for (uint32_t program = 0; program < t->call.program_count; program++) {
        cairn_allocation own = {0};

        is_done &= translation_named_hosts(t, program, &own);
        for (uint32_t i = 0; i < own.nodes.count; i++) {
            is_done &= add_missing(named, own.nodes.names[i], own.tasks[i]);
        }
        cairn_allocation_free(&own);
    }
    if (named->nodes.count == 0 && by_default != NULL && t->present.whole.nodes.count == 0 &&
        t->call.dialect == &cairn_dialect_mpirun) {
        (void)cairn_allocation_read_hostfile(named, by_default, cairn_cpu_cores(), NULL);
    }
    return is_done;
}

/* Whether the options keep the ranks off the launcher's own host. */
static bool spares_this_host(const cairn_translation *t)
{
    bool is_found = false;

    for (size_t i = 0; i < t->call.option_count; i++) {
        const cairn_call_option *const option = &t->call.options[i];

        is_found |= strstr(option->name, "-nolocal") != NULL ||
                    (option->row->role == OPTION_MAP && strcasestr(option->values[0], ":nolocal") != NULL);
    }
    return is_found;
}

static void leave_out_this_host(cairn_allocation *hosts)
{
    for (uint32_t i = hosts->nodes.count; i-- > 0;) {
        if (cairn_is_this_host(hosts->nodes.names[i])) {
            cairn_allocation_remove(hosts, i);
        }
    }
}

static bool list_given(const cairn_translation *t, cairn_allocation *given)
{
    const cairn_present *const present = &t->present;
    const bool reads_file = t->own_hostfile != NULL && can_be_read_again(t->own_hostfile);
    bool is_done =
        !reads_file || cairn_allocation_read_hostfile(given, t->own_hostfile, cairn_cpu_cores(), NULL) == CAIRN_OK;

    for (uint32_t i = 0; !reads_file && i < present->whole.nodes.count; i++) {
        is_done &= cairn_allocation_add(given, present->whole.nodes.names[i], present->whole.tasks[i]);
    }
    for (uint32_t i = 0; !present->is_allocated && i < t->named.nodes.count; i++) {
        const char *const name = t->named.nodes.names[i];

        /* Cairn's hostfile alone decides on a host that it has or has had. */
        if (cairn_present_slots(present, name) == 0 && strcmp(cairn_present_host(present, name), name) == 0) {
            is_done &= add_missing(given, name, t->named.tasks[i]);
        }
    }
    if (!present->is_allocated && spares_this_host(t)) {
        leave_out_this_host(given);
    }
    return is_done;
}

cairn_status translation_find_hosts(cairn_translation *t, cairn_error *error)
{
    const char *const useless = read_files_again(t);

    if (t->own_hostfile != NULL && t->present.whole.nodes.count == 0) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s names no host with a slot", t->own_hostfile);
    }
    /* Nothing runs yet, and the user may have given up the earlier hosts. */
    if (useless != NULL && t->caller.step == 0 && t->stored_count > 0 && t->present.whole.nodes.count == 0) {
        return cairn_fail(error, CAIRN_E_INVALID,
                          "%s is gone or names no host with a slot. Correct it, or give another with "
                          "`cairn resume --hostfile FILE`",
                          useless);
    }
    return list_named(t, &t->named) && cairn_present_take_over(&t->present, &t->named.nodes) && list_given(t, &t->given)
               ? CAIRN_OK
               : cairn_fail(error, CAIRN_E_STATE, "the list of hosts cannot be read");
}

static bool is_same_list(const cairn_allocation *one, const cairn_allocation *other)
{
    bool is_same = one->nodes.count == other->nodes.count;

    for (uint32_t i = 0; is_same && i < one->nodes.count; i++) {
        is_same = strcmp(one->nodes.names[i], other->nodes.names[i]) == 0 && one->tasks[i] == other->tasks[i];
    }
    return is_same;
}

bool translation_renew_hosts(cairn_translation *t)
{
    cairn_allocation given = {0};

    (void)read_files_again(t);
    cairn_allocation_free(&t->named);
    const bool has_changed = list_named(t, &t->named) && cairn_present_take_over(&t->present, &t->named.nodes) &&
                             list_given(t, &given) && given.nodes.count > 0 && !is_same_list(&given, &t->given);

    cairn_allocation_free(has_changed ? &t->given : &given);
    t->given = has_changed ? given : t->given;
    return has_changed;
}

/* ---------------------------------------------------------------- lost hosts */

/* Hosts that were lost before are tried too, since they may be all that is left. If no host
 * responds, the launcher is at fault. steps/lost.c tells of a step's losses. */
bool translation_find_silent(cairn_translation *t)
{
    const cairn_nodelist *const given = &t->given.nodes;
    cairn_command command = {0};
    cairn_nodelist silent = {0};
    bool is_new = false;

    t->is_relaxed = true;
    if (!t->present.is_allocated && given->count > 1 && translation_reach_command(t, &command) == CAIRN_OK) {
        cairn_reach_find_silent(t->request->launcher, &command, given, &silent);
    }
    for (uint32_t i = 0; silent.count < given->count && i < silent.count; i++) {
        is_new = is_new || !translation_avoids(t, silent.names[i]);
    }
    if (is_new) {
        cairn_strings_free(&t->present.lost);
        t->present.are_hosts_tried = true;
    }
    for (uint32_t i = 0; is_new && i < silent.count; i++) {
        CAIRN_DEBUG(DEBUG_FAILURE, "host %s is lost: the launcher cannot start a command there", silent.names[i]);
        cairn_strings_add(&t->present.lost, "%s", silent.names[i]);
        if (t->caller.step == 0) {
            cairn_strings_add(&t->layout.silent, "%s", silent.names[i]);
            cairn_notify(CAIRN_WARNING, "host %s does not respond, so the run continues without it", silent.names[i]);
        }
    }
    cairn_nodelist_free(&silent);
    cairn_command_free(&command);
    return is_new;
}
