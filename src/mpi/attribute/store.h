/* Keys and lists of attributes, shared by C, C++ and Fortran (MPI 3.1, 6.7 and 17.2.7). The front
 * has a store for communicators and windows, and the local half one for datatypes.
 *
 * This module knows no mpi.h, and has no lock: its user has one, and releases it in the callbacks.
 * The functions return an error code of MPI, and call no error handler. */
#ifndef CAIRN_MPI_ATTRIBUTE_STORE_H
#define CAIRN_MPI_ATTRIBUTE_STORE_H

#include <stdbool.h>
#include <stdint.h>

/* The type that a value has in the language that set it. The numbers are MPICH's. */
typedef enum attribute_type {
    ATTRIBUTE_POINTER = 0, /* C */
    ATTRIBUTE_ADDRESS = 1, /* Fortran: INTEGER(KIND=MPI_ADDRESS_KIND) */
    ATTRIBUTE_INTEGER = 3  /* Fortran's functions of MPI-1, such as MPI_ATTR_PUT */
} attribute_type;

typedef struct attribute_value {
    attribute_type type;
    union {
        void *pointer;
        intptr_t address;
        int integer;
    } as;
} attribute_value;

typedef void (*attribute_callback)(void);

/* In the standard ABI, MPI_COMM_DUP_FN and the like are no functions, but this address. */
#define ATTRIBUTE_DUP_FN 1

/* MPICH's bindings for Fortran and C++ call the callbacks of their keys with these. An integer is
 * passed in place of the pointer `value`. */
typedef int attribute_copy_proxy(attribute_callback copy, int handle, int key, void *extra, attribute_type type,
                                 void *value, void **out, int *wanted);
typedef int attribute_release_proxy(attribute_callback release, int handle, int key, attribute_type type, void *value,
                                    void *extra);

typedef struct attribute_key {
    int number;
    int kind;                         /* of the objects that it is for; the store's user defines them */
    attribute_callback copy, release; /* either may be NULL */
    attribute_value extra;            /* its type also says in which language the callbacks are */
    attribute_copy_proxy *copy_proxy; /* these two are NULL for C */
    attribute_release_proxy *release_proxy;
    /* store.c: */
    struct attribute_key *next;
    bool is_freed;  /* by the program; attributes may still use it */
    unsigned users; /* attributes, and the program until it frees the key */
} attribute_key;

typedef struct attribute_store {
    attribute_key *keys;
    int invalid_key, no_memory; /* error codes */
    int absent;                 /* the result of deleting an attribute that is not set */
    /* These call a callback of the key, which is not NULL. */
    int (*copy)(const void *owner, attribute_key *key, attribute_value *value, attribute_value *out, int *wanted);
    int (*release)(const void *owner, attribute_key *key, attribute_value *value);
    /* Nothing uses the number any longer. */
    void (*free_number)(int kind, int number);
} attribute_store;

/* The attributes of one object. */
typedef struct attribute_list {
    attribute_store *store;
    int kind;
    struct attribute **newest; /* a field of the object, which is NULL at first */
    const void *owner;         /* for the store's callbacks */
} attribute_list;

/* Adds a copy of the key, whose number the caller has allocated. */
int store_add_key(attribute_store *store, const attribute_key *key);
int store_free_key(attribute_store *store, int kind, int number);
/* Returns false if the store has no such key. */
bool store_set_proxy(attribute_store *store, int number, attribute_copy_proxy *copy, attribute_release_proxy *release);

int store_set(attribute_list list, int key, attribute_value value);
/* Writes the value to `out` as a `type`, if *found. */
int store_get(attribute_list list, int key, attribute_type type, void *out, int *found);
int store_delete(attribute_list list, int key);

/* Calls the copy callbacks, the oldest attribute first, until one fails. */
int store_copy_all(attribute_list from, attribute_list to);
/* Calls the delete callbacks, the newest attribute first. An attribute whose callback fails stays,
 * with all older ones, unless `force` is set. */
int store_delete_all(attribute_list list, bool force);

/* Writes a value to `out` as a `type`. C gets a pointer to an integer that Fortran has set, and
 * Fortran gets C's pointer as an integer. */
void attribute_convert(attribute_value *value, attribute_type type, void *out);
/* A value as MPICH's bindings pass it. */
attribute_value attribute_from_proxy(attribute_type type, void *value);

/* For the store's callbacks, if the key has proxies. `handle` is the object's number. */
int attribute_copy_by_proxy(int handle, const attribute_key *key, attribute_value *value, attribute_value *out,
                            int *wanted);
int attribute_release_by_proxy(int handle, const attribute_key *key, attribute_value *value);

#endif
