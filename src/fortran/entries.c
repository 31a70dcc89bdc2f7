/* Errors, and the states that Fortran has protected, by name. */
#include "binding.h"

#include <sys/mman.h>
#include <unistd.h>

static void *entries; /* a tree of search.h */
static bool has_new_entries;
static cairn_error failure;

/* ---------------------------------------------------------------- errors */

cairn_process *cairn_f_process(void)
{
    cairn_process *p = cairn_mpi_process();

    if (p == NULL) {
        cairn_mpi_exit(CAIRN_E_STATE, "the Fortran module was called before MPI_Init or after MPI_Finalize");
    }
    return p;
}

static void report(cairn_status status, int *stat)
{
    if (stat != NULL) {
        *stat = (int)status;
    } else if (status != CAIRN_OK) {
        cairn_mpi_exit(status, failure.text);
    }
}

void cairn_f_finish(cairn_status status, const char *procedure, int *stat)
{
    if (status != CAIRN_OK) {
        (void)cairn_fail(&failure, status, "%s: %s%s", procedure,
                         status == CAIRN_E_STOPPED ? cairn_status_text(status) : cairn_error_text(cairn_f_process()),
                         status == CAIRN_E_MISMATCH ? " (shapes are in the reverse of Fortran's order)" : "");
    }
    report(status, stat);
}

void cairn_f_refuse(cairn_status status, const char *procedure, const char *subject, const char *why, int *stat)
{
    (void)cairn_fail(&failure, status, "%s: %s %s", procedure, subject, why);
    report(status, stat);
}

void cairn_fortran_error_text(const CFI_cdesc_t *text)
{
    set_string(text, failure.text);
}

void cairn_fortran_leave(int status)
{
    cairn_mpi_exit((cairn_status)status, (int)failure.status == status ? failure.text : NULL);
}

/* ---------------------------------------------------------------- entries */

static int compare_names(const void *a, const void *b)
{
    return strcmp(a, b);
}

entry *cairn_f_entry_named(const CFI_cdesc_t *name, const char *procedure, int *stat)
{
    const state_name key = name_of(name);
    entry **found = (entry **)tfind(&key, &entries, compare_names);

    (void)cairn_f_process();
    if (found == NULL) {
        cairn_f_refuse(CAIRN_E_NOT_FOUND, procedure, key.text, "is not protected", stat);
    }
    return found == NULL ? NULL : *found;
}

entry *cairn_f_entry_new(const CFI_cdesc_t *name, const char *procedure, int *stat)
{
    const state_name key = name_of(name);

    if (tfind(&key, &entries, compare_names) != NULL) {
        cairn_f_refuse(CAIRN_E_INVALID, procedure, key.text, "is protected already", stat);
        return NULL;
    }
    entry *e = calloc(1, sizeof *e);

    if (e != NULL) {
        e->name = key;
    }
    if (e == NULL || tsearch(e, &entries, compare_names) == NULL) {
        free(e);
        cairn_f_refuse(CAIRN_E_NOMEM, procedure, key.text, "cannot be recorded", stat);
        return NULL;
    }
    has_new_entries = true;
    return e;
}

static void entry_free(entry *e)
{
    if (e->region != NULL) {
        cairn_region_drop(e->region);
    }
    if (e->bounds_region != NULL) {
        cairn_region_drop(e->bounds_region);
    }
    cairn_f_watch(e, NULL);
    (void)tdelete(e, &entries, compare_names);
    free(e);
}

void cairn_f_finish_entry(entry *e, cairn_status status, const char *procedure, int *stat)
{
    cairn_f_finish(status, procedure, stat);
    if (status != CAIRN_OK) {
        entry_free(e);
    }
}

void cairn_fortran_drop(const CFI_cdesc_t *name, int *stat)
{
    entry *e = cairn_f_entry_named(name, "cairn_drop", stat);

    if (e != NULL) {
        entry_free(e);
        cairn_f_finish(CAIRN_OK, NULL, stat);
    }
}

void cairn_fortran_optional(const CFI_cdesc_t *name, int *stat)
{
    entry *e = cairn_f_entry_named(name, "cairn_optional", stat);

    if (e != NULL) {
        cairn_region_optional(e->region);
        cairn_f_finish(CAIRN_OK, NULL, stat);
    }
}

/* A descriptor does not tell whether a derived type has allocatable or pointer components. A word
 * that is the address of mapped memory shows them; a small one may as well be a count. */
static void warn_of_addresses(const void *node, VISIT visit, int depth)
{
    entry *e = *(entry *const *)node;
    const uintptr_t page = (uintptr_t)sysconf(_SC_PAGESIZE);
    uintptr_t word;

    (void)depth;
    (void)visit;
    if (!e->may_hold_addresses) {
        return;
    }
    e->may_hold_addresses = false;
    for (size_t at = 0; at + sizeof word <= e->element_bytes; at += sizeof word) {
        memcpy(&word, (const char *)e->data + at, sizeof word);
        if (word > UINT32_MAX && word >> 48 == 0 && msync((void *)(word - word % page), 1, MS_ASYNC) == 0) {
            fprintf(stderr,
                    "cairn: state %s seems to have an allocatable or pointer component, which a restart cannot "
                    "restore: protect the components one by one\n",
                    e->name.text);
            return;
        }
    }
}

void cairn_f_check_entries(void)
{
    if (has_new_entries && cairn_id(cairn_f_process()) == 0) {
        twalk(entries, warn_of_addresses);
    }
    has_new_entries = false;
}
