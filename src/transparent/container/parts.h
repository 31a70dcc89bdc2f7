/* cairn-container runs a command in a container so that it can be saved. It has three uses
 * (docs/internals/containers.md):
 *
 *   cairn-container replace EXECUTABLE ARGV0 ARGUMENT...      replace.c
 *       The agent executes it in place of a runtime. It asks the owner for the container, joins
 *       that, and executes the command.
 *   cairn-container start MEMBER                              start.c
 *       The owner starts it to answer a request. It runs the user's runtime.
 *   cairn-container hold PROGRAM IDENTITY                     hold.c
 *       The runtime starts it in place of the command. It is the container's holder.
 *
 * It is linked with the agent, and otherwise only with the C library. So it starts in exactly those
 * images whose programs can load the agent. call.c knows the command lines of the runtimes. */
#ifndef CAIRN_CONTAINER_PARTS_H
#define CAIRN_CONTAINER_PARTS_H

#include "foundation/base/string_list.h"
#include "transparent/image/container/holder.h"
#include "transparent/image/container/request.h"

typedef enum container_verdict {
    CALL_IS_HELD,
    CALL_IS_UNSAVED,    /* it runs as it is, with a warning */
    CALL_STARTS_NOTHING /* such as `apptainer pull` */
} container_verdict;

typedef struct container_call {
    container_verdict verdict;
    char obstacle[200];  /* why it is CALL_IS_UNSAVED */
    size_t subcommand;   /* the index of Apptainer's, if that starts a container; or 0 */
    size_t prefix;       /* the number of words that describe the container */
    size_t command;      /* the index of the first word that is the container's */
    const char *program; /* what is executed with the words from `command` on, if not the first of them */
    const char *image;   /* or NULL */
} container_call;

/* --- call.c --- */
bool call_is_runtime(const char *executable);
container_call call_parse(const char *executable, char *const *argv);
/* Appends argv[0] and the arguments of a runtime that shows the directory `tools`, up to the command.
 * `prefix` has `count` words, as in container_call. */
void call_with_tools(const char *executable, char *const *prefix, size_t count, const char *tools,
                     cairn_strings *words);
/* Appends the words of a call that runs within the tree. */
void call_within_tree(const container_call *call, char *const *argv, cairn_strings *words);

/* --- hold.c --- */
/* Appends what the holder must have in common with the tree: a word for each property. */
void hold_describe_identity(cairn_pack *text);

/* Each returns the exit status. */
int replace_main(const char *executable, char **argv);
int start_main(const char *member);
int hold_main(const char *program, const char *identity);

#endif
