/* The wrapper of dlopen never gets control back (dlopen.c). So the libraries that a call has
 * found are noted at the next occasion: another call, dlclose, a cut, or the exit.
 *
 * Each is noted only once, since a second note would claim that it was read again after a cut. The
 * linker appends to its list, so it is enough to count how many have been noted. */
#include "transparent/image/agent/reads/reads.h"

#include "transparent/image/agent/parts.h"

#include <link.h>
#include <sys/auxv.h>

/* Of the newest dlopen. */
static _Atomic uint64_t loaded_at;
static _Atomic uint32_t restores_at_load;

static _Atomic size_t noted;

/* A time from before a restore says nothing about the files that are here now. */
static void note_object(const char *name, size_t *count)
{
    if (++*count > noted && name != NULL) {
        cairn_reads_note(name, restores_at_load == cairn_self.restores ? loaded_at : 0);
    }
}

static int visit(struct dl_phdr_info *object, size_t bytes, void *context)
{
    (void)bytes;
    note_object(object->dlpi_name, context);
    return 0;
}

static void note_loaded(void)
{
    size_t count = 0;

    if (loaded_at != 0) {
        (void)dl_iterate_phdr(visit, &count);
        noted = count;
    }
}

void cairn_objects_loading(const char *name)
{
    note_loaded();
    cairn_reads_note_code(name);
    loaded_at = cairn_reads_now();
    restores_at_load = cairn_self.restores;
}

CAIRN_WRAPPER int dlclose(void *handle)
{
    note_loaded();
    const int result = CAIRN_NEXT(dlclose)(handle);

    note_loaded(); /* counts those that are left */
    return result;
}

/* This takes no lock: a stopped thread may hold the linker's, or in a child of fork one that is
 * gone. A thread that is changing the list has noted all that was in it before. */
__attribute__((destructor)) void cairn_objects_save(void)
{
    size_t count = 0;

    if (loaded_at != 0 && _r_debug.r_state == RT_CONSISTENT) {
        for (const struct link_map *map = _r_debug.r_map; map != NULL; map = map->l_next) {
            note_object(map->l_name, &count);
        }
        noted = count;
    }
}

/* The kernel names a script's interpreter in the first argument. */
__attribute__((constructor)) static void note_program(void)
{
    const int error_number = errno;

    cairn_reads_note_code((const char *)getauxval(AT_EXECFN));
    cairn_reads_note_code(program_invocation_name);
    loaded_at = cairn_reads_now();
    note_loaded();
    loaded_at = 0;
    errno = error_number;
}
