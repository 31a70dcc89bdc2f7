/* The request for a container. A command of the tree sends it to the owner, and so does a restore.
 *
 * It is one message on a SOCK_SEQPACKET connection. Its text is the program that the holder is to
 * look for, with a NUL. Its descriptors are the memfds below. A message without descriptors is a
 * warning for the user instead. The holder replies with its mount and user namespaces, and waits
 * until the connection is closed. If there is no holder, the connection ends without a reply. */
#ifndef CAIRN_IMAGE_CONTAINER_REQUEST_H
#define CAIRN_IMAGE_CONTAINER_REQUEST_H

#include "foundation/base/string_list.h"

#include <stdbool.h>
#include <stddef.h>

enum {
    /* Strings that each end with a NUL: the working directory, the runtime's executable, the number
     * of its arguments before the command, those from argv[0] on, and the environment. Images store
     * it. */
    CAIRN_REQUEST_RECIPE,
    /* The runtime's standard output. The holder appends a NUL, and these strings with theirs: its
     * umask, its working directory, the path of the program, and its environment. */
    CAIRN_REQUEST_OUTPUT,
    CAIRN_REQUEST_ERRORS, /* the runtime's standard error */
    CAIRN_REQUEST_FILES
};

enum { CAIRN_RECIPE_WORKDIR, CAIRN_RECIPE_EXECUTABLE, CAIRN_RECIPE_COUNT, CAIRN_RECIPE_ARGUMENTS };
enum { CAIRN_REPORT_OUTPUT, CAIRN_REPORT_UMASK, CAIRN_REPORT_WORKDIR, CAIRN_REPORT_PROGRAM, CAIRN_REPORT_VARIABLES };

typedef struct cairn_container_request {
    int connection;
    int files[CAIRN_REQUEST_FILES];
    int mounts, users; /* from the reply */
} cairn_container_request;

#define CAIRN_CONTAINER_REQUEST_NONE ((cairn_container_request){-1, {-1, -1, -1}, -1, -1})

/* Sends the request on request->connection, and waits for the container to start. Close the request
 * after a failure too, and otherwise only once a process has joined the container. CAIRN_E_STATE:
 * it has not started, and the error has the last line that the runtime or the holder has
 * printed. */
cairn_status cairn_container_ask(cairn_container_request *request, const void *recipe, size_t bytes,
                                 const char *program, cairn_error *error);
void cairn_container_request_close(cairn_container_request *request);

/* Appends the strings of one of the files. A NUL may be missing at the end. */
void cairn_container_read_strings(int fd, cairn_strings *strings);

#endif
