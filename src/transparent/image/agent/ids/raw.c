/* Warns of a new program that is given a translated id and may bypass the wrappers.
 * restore/identity.c warns of the programs that were running already. */
#include "transparent/image/agent/parts.h"

#include <link.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#define DIGITS "0123456789"

static bool has_translated_id(const char *word)
{
    for (const char *at = word; (at = strpbrk(at, DIGITS)) != NULL; at += strspn(at, DIGITS)) {
        const uint64_t id = cairn_agent_number(at, 10);

        if (id < CAIRN_ID_LIMIT && cairn_ids_real((int32_t)id) != (int32_t)id) {
            return true;
        }
    }
    return false;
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
    return holds(program, "rustix") || holds(program, "runtime.goexit") ? 1 : -1;
}

static void warn(void)
{
    char text[300];

    (void)snprintf(text, sizeof text,
                   "%.64s is given a process id from before the resume, which Cairn emulates. It may make system calls "
                   "without the C library, most of which do not find that process",
                   program_invocation_short_name);
    cairn_agent_defer();
    const int connection = cairn_agent_connect_for_container();

    (void)CAIRN_SYSTEM_CALL(SYS_sendto, connection, text, strlen(text), MSG_NOSIGNAL, NULL, 0);
    (void)CAIRN_SYSTEM_CALL(SYS_close, connection);
    cairn_agent_allow();
}

__attribute__((constructor)) static void examine_arguments(int argc, char **argv)
{
    const cairn_tree_control *const control = cairn_agent_attach();
    bool is_given = false;

    for (int i = 1; control != NULL && control->id_count > 0 && i < argc && !is_given; i++) {
        is_given = has_translated_id(argv[i]);
    }
    if (is_given && dl_iterate_phdr(makes_raw_calls, NULL) > 0) {
        warn();
    }
}
