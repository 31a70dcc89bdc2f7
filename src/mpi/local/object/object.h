/* What communicators, windows and files have in common: an error handler and hints. */
#ifndef CAIRN_MPI_LOCAL_OBJECT_H
#define CAIRN_MPI_LOCAL_OBJECT_H

#include "mpi/local/local.h"

#include <stdbool.h>

/* The values are those of local_handler_proxy. */
typedef enum object_kind { OBJECT_COMMUNICATOR, OBJECT_FILE, OBJECT_WINDOW } object_kind;

typedef struct info_entry {
    char *key, *value;
} info_entry;

/* Zeros are an empty list. */
typedef struct info_list {
    info_entry *entries; /* the oldest first */
    size_t count, capacity;
} info_list;

typedef struct object {
    object_kind kind;
    MPI_Errhandler handler; /* holds a reference */
    info_list hints;        /* those that the program has set */
} object;

/* ---------------------------------------------------------------- environment.c */

/* One lock guards the objects, handlers, info objects and error codes. No callback runs under
 * it. */
void object_lock(void);
void object_unlock(void);
/* Releases the lock, and calls local_error unless the code is MPI_SUCCESS. */
int object_finish(int code, const char *call);

/* Copies a string as MPI_T and MPI_Info_get_string do: *length is the capacity of `out`, and
 * becomes the size of the whole string with its terminator. */
void object_return_string(const char *text, char *out, int *length);

/* ---------------------------------------------------------------- handler.c */

/* Calls the handler of the object, and returns the code. `handle` is the address of its handle. */
int object_error(const object *owner, void *handle, int code, const char *call);
/* These two return an error code, and call no handler. */
int object_set_handler(object *owner, MPI_Errhandler handler);
int object_get_handler(const object *owner, MPI_Errhandler *out);
/* Releases the handler and the hints. */
void object_clear(object *owner);

/* ---------------------------------------------------------------- info.c */

/* These need the lock. info_of returns NULL for MPI_INFO_NULL, and for a freed handle or
 * garbage. */
info_list *info_of(MPI_Info handle);
const char *info_find(const info_list *list, const char *key);
/* Returns false without memory. */
bool info_put(info_list *list, const char *key, const char *value);
/* Makes an info object with a copy of the list. Returns an error code. */
int info_create(const info_list *model, MPI_Info *out);

void info_clear(info_list *list);

/* ---------------------------------------------------------------- hints.c */

/* These return an error code, and call no handler. MPI_INFO_NULL changes no hint. */
int object_set_hints(object *owner, MPI_Info info);
int object_get_hints(const object *owner, MPI_Info *out);

/* ---------------------------------------------------------------- codes.c */

/* The value of MPI_LASTUSEDCODE. */
extern int codes_last_class;
/* Writes the text of any number. */
void codes_describe(int code, char text[static MPI_MAX_ERROR_STRING]);

#endif
