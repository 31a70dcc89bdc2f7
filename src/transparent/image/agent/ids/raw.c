/* Go bypasses the wrappers, so a new program in Go does not find a process whose translated id it is
 * given. That makes the run inexact. The journal sees the raw kill of any other program, and
 * restore/identity.c examines those that were running already. */
#include "transparent/image/agent/parts.h"

#include "foundation/rundir/inexact.h"

#include <link.h>
#include <stdio.h>
#include <string.h>

#define DIGITS "0123456789"

/* As in `4711` or `--pid=4711`. */
static bool has_translated_id(const char *word)
{
    const char *const equals = strrchr(word, '=');
    const char *const value = equals != NULL ? equals + 1 : word;

    if (value[0] == '\0' || value[strspn(value, DIGITS)] != '\0') {
        return false;
    }
    const uint64_t id = cairn_agent_number(value, 10);

    return id < CAIRN_ID_LIMIT && cairn_ids_real((int32_t)id) != (int32_t)id;
}

static bool holds(const struct dl_phdr_info *program, const char *text)
{
    for (const Elf64_Phdr *part = program->dlpi_phdr; part < program->dlpi_phdr + program->dlpi_phnum; part++) {
        if (part->p_type == PT_LOAD && (part->p_flags & (PF_R | PF_W)) == PF_R &&
            memmem((const void *)(program->dlpi_addr + part->p_vaddr), part->p_filesz, text, strlen(text)) != NULL) {
            return true;
        }
    }
    return false;
}

/* The first object is the program. Any result but 0 ends the iteration. */
static int makes_raw_calls(struct dl_phdr_info *program, size_t bytes, void *unused)
{
    (void)bytes, (void)unused;
    return holds(program, "runtime.goexit") ? 1 : -1;
}

static void report(void)
{
    char text[300];

    (void)snprintf(text, sizeof text,
                   CAIRN_INEXACT_LABEL "%.64s was given a process id from before a resume, which Cairn emulates. It is "
                                       "written in Go, and so does not find that process",
                   program_invocation_short_name);
    cairn_agent_warn(text);
}

__attribute__((constructor)) static void examine_arguments(int argc, char **argv)
{
    const cairn_tree_control *const control = cairn_agent_attach();
    bool is_given = false;

    for (int i = 1; control != NULL && control->id_count > 0 && i < argc && !is_given; i++) {
        is_given = has_translated_id(argv[i]);
    }
    if (is_given && dl_iterate_phdr(makes_raw_calls, NULL) > 0) {
        report();
    }
}
