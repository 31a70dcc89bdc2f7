/* What the folder of a job says of it, whether the job is there or not. */
#ifndef CAIRN_SERVE_FOLDER_H
#define CAIRN_SERVE_FOLDER_H

#include "base/format.h"
#include "os/durable.h"
#include "serve/parts.h"
#include "snapshot/store/store.h"

/* Files of a job that a server has started. */
#define SERVE_KEEPER     "keeper"                             /* see launch.c */
#define SERVE_WAS_READY  "ready"                              /* its start has succeeded */
#define SERVE_JOB_FORMAT ((cairn_directory_format){"job", 1}) /* of all these files */

typedef enum serve_state {
    SERVE_STARTING,    /* it has been told to, and its processes are not ready */
    SERVE_RUNNING,     /* all processes are past cairn_init */
    SERVE_FINISHED,    /* the run is done */
    SERVE_STOPPED,     /* on request, after a last snapshot */
    SERVE_FAILED,      /* it ended with another status */
    SERVE_INTERRUPTED, /* nobody runs it, and nobody has said why */
    SERVE_NEWER,       /* a newer Cairn wrote its files; only lists have such jobs */
} serve_state;

extern const char *const serve_state_names[];

typedef struct serve_folder {
    cairn_run_record *record; /* NULL: there was no run yet */
    serve_state state;
    bool runs;            /* see serve_folder_runs */
    bool leaves;          /* it runs, and a process is on its way out */
    int exit;             /* -1: not known */
    uint64_t done, total; /* of the process that is furthest behind, while it runs; total 0: it does not say */
} serve_folder;

/* false: it cannot be read, which was refused. */
bool serve_folder_look(serve_request *r, const char *path, serve_folder *folder);
/* The same, but a job of a newer format is SERVE_NEWER and is not refused. */
bool serve_folder_look_listed(serve_request *r, const char *path, serve_folder *folder);
void serve_folder_end(serve_folder *folder);
/* `cairn run` is at work there, or is being started. */
bool serve_folder_runs(const char *path);
/* The path of a file in the folder; returns `path`. */
const char *serve_folder_file(char path[CAIRN_PATH_BYTES], const char *folder, const char *name);
bool serve_folder_has(const char *folder, const char *name);
/* An array: what each process of the newest launch has said of itself. */
json_t *serve_folder_processes(const char *path, const cairn_run_record *record);

/* The folder of a job that this server started. */
void serve_folder_of(char path[CAIRN_PATH_BYTES], const serve_server *server, const char *id);
/* Its last name: the id of that job. */
const char *serve_folder_name(const char *path);

/* Take the folders of the server out of a text: where they are on its disk is nobody's business. */
void serve_folder_hide(const serve_server *server, char *text);

/* 200 with an ETag that is a checksum of the answer; or 304. Frees. */
void serve_json_made(serve_request *r, json_t *value);
/* An error of the file system is for the server's log, not for clients. */
void serve_folder_failed(serve_request *r, const cairn_error *error);

#endif
