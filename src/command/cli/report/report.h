/* `cairn report`: one text file from which a maintainer can explain a run. It works from lists of
 * what may be included, so a file or a field that is added to DIR stays out until it is named here.
 *
 *   command.c   the options, the list of contents, and the file
 *   document.c  sections, and how they are cut to their size
 *   redact.c    removes the user's arguments and variables from commands and messages
 *   host.c      this Cairn, the host, and DIR's file system
 *   run.c       a run, a step or a task of an array
 *   logs.c      the events, the messages and the debug log
 *   listing.c   the names and sizes of DIR's files */
#ifndef CAIRN_CLI_REPORT_REPORT_H
#define CAIRN_CLI_REPORT_REPORT_H

#include "foundation/base/string_list.h"
#include "foundation/base/text.h"
#include "foundation/rundir/paths.h"

#include <jansson.h>

#define REPORT_KIB(count) ((size_t)(count) << 10)

/* It begins as zeros. A section is written to `section`, and then closed by report_end_section. */
typedef struct report_document {
    cairn_pack section;
    cairn_pack body;     /* the closed sections */
    cairn_pack contents; /* their titles, a line for each subject */
    char subject[80];    /* such as "the run" or "task 3, step 2" */
    char listed[80];     /* the subject of the last line of `contents` */
    unsigned depth;      /* 0 for the run, 1 for its steps or tasks, and 2 for the steps of a task */
    bool is_cut;         /* something is missing from the open section for its size */
    bool has_debug_log;
} report_document;

/* --- document.c --- */
#define REPORT_PRINT(document, ...) cairn_pack_printf(&(document)->section, __VA_ARGS__)
/* Prints the members of an object, a line each, and frees it. */
void report_print_members(report_document *document, json_t *object);
/* Prints what a command writes, or why it has not ended within so many seconds. */
void report_print_output(report_document *document, const char *program, const char *const *argv, double seconds);
/* Redacts the open section, cuts it to about `bytes`, and adds it to the body unless it is empty.
 * Each level of depth gets a quarter of the bytes. */
void report_end_section(report_document *document, const char *title, size_t bytes);

/* --- redact.c --- */
/* Adds the words of a launcher's options that may be shown, up to the name of the `program`, which
 * may be NULL. The words end with NULL. */
void report_redact_launcher(cairn_strings *shown, const char *const *words, const char *program);
/* The same for words in a text. It appends them to `line`, each after a space. */
void report_redact_launcher_text(cairn_pack *line, const char *text, const char *program);
/* The same for a whole command, which may be a launcher's or any other. */
void report_redact_command(cairn_strings *shown, const char *const *words, const char *program);
/* Appends an option of `cairn run`, which is given as "NAME" or "NAME=VALUE". */
void report_redact_option(cairn_pack *line, const char *option);
/* Appends a message of Cairn's without the commands and the values of variables that it quotes. */
void report_redact_message(cairn_pack *line, const char *message);

/* --- logs.c --- */
/* These print into the open section. A file that does not exist adds nothing. */
void report_print_file(report_document *document, const char *path);
void report_print_events(report_document *document, const char *dir);
void report_print_messages(report_document *document, const char *path, const char *program);
void report_print_batch_log(report_document *document, const char *dir);
void report_print_debug_log(report_document *document, const char *dir);

/* --- listing.c --- */
void report_print_listing(report_document *document, const char *dir);

/* --- host.c and run.c add whole sections. --- */
void report_add_host(report_document *document, const char *dir);
void report_add_run(report_document *document, const char *dir);

#endif
