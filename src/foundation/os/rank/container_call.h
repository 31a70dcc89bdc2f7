/* The command lines of the container runtimes whose commands can be saved. */
#ifndef CAIRN_OS_RANK_CONTAINER_CALL_H
#define CAIRN_OS_RANK_CONTAINER_CALL_H

#include "foundation/base/string_list.h"

/* As a program, this stands for what `apptainer run` would execute. */
#define CAIRN_CONTAINER_RUNSCRIPT "(runscript)"

typedef enum cairn_container_verdict {
    CAIRN_CALL_IS_HELD,
    CAIRN_CALL_IS_UNSAVED,    /* it runs as it is, with a warning */
    CAIRN_CALL_STARTS_NOTHING /* such as `apptainer pull` */
} cairn_container_verdict;

typedef struct cairn_container_call {
    cairn_container_verdict verdict;
    char obstacle[200];   /* why it is CAIRN_CALL_IS_UNSAVED */
    size_t subcommand;    /* the index of Apptainer's, if that starts a container; or 0 */
    size_t options_end;   /* the index behind the options of that subcommand */
    size_t prefix;        /* the number of words that describe the container */
    size_t command;       /* the index of the first word that is the container's */
    const char *program;  /* what is executed with the words from `command` on, if not the first of them */
    const char *image;    /* or NULL */
    bool needs_init;      /* it has --pid, which Cairn provides in place of the runtime */
    bool needs_unpacking; /* FUSE would hide the container's files from the host's processes */
} cairn_container_call;

/* `executable` is a path or a name. The other functions take only one for which this holds. */
bool cairn_container_is_known(const char *executable);
cairn_container_call cairn_container_parse(const char *executable, char *const *argv);
/* Appends the words, from argv[0] on, that precede a command which needs the directory `tools`.
 * `prefix` has the `count` words that describe the container. A restore omits the files of
 * variables, which its processes have already, and a temporary directory that is gone. */
void cairn_container_add_prefix(cairn_strings *words, const char *executable, char *const *prefix, size_t count,
                                const char *tools, bool is_restore);
/* Appends the runtime's environment, with the same omissions. */
void cairn_container_add_variables(cairn_strings *variables, char *const *given, bool is_restore);
/* Appends the words of a call that is to run as it is, under the journal's filter. */
void cairn_container_add_unsaved(cairn_strings *words, const cairn_container_call *call, char *const *argv);

#endif
