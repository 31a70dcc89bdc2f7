/* libcairnmpi preloaded into a program that does not know it (`cairn run --mpi`).
 *
 * With --mpi=yes `cairn run` cannot see what a script starts. A job with its own libcairn would call
 * the front's MPI_Init_thread, which joins the job too, and the two would wait for each other. */
#include "mpi/back/parts.h"

#include "foundation/rundir/config.h"
#include "foundation/rundir/paths.h"
#include "rank/channel/launched.h"

#include <link.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

typedef struct search {
    uintptr_t caller, layer;
    bool is_cairn;
} search;

/* AddressSanitizer calls this before it has set itself up. See supervisor/launcher/environment.c for the reason. */
/* NOLINTBEGIN(*-reserved-identifier,cert-dcl*,*-identifier-naming): the sanitizer's name */
__attribute__((visibility("default"), no_sanitize_address)) const char *__asan_default_options(void);
const char *__asan_default_options(void)
{
    return "verify_asan_link_order=0";
}
/* NOLINTEND(*-reserved-identifier,cert-dcl*,*-identifier-naming) */

bool is_preloaded(void)
{
    const char *libraries = getenv("LD_PRELOAD");

    return libraries != NULL && strstr(libraries, "libcairnmpi") != NULL;
}

static bool has_address(const struct dl_phdr_info *file, uintptr_t address)
{
    for (size_t i = 0; i < file->dlpi_phnum; i++) {
        const ElfW(Phdr) *segment = &file->dlpi_phdr[i];

        if (segment->p_type == PT_LOAD && address - file->dlpi_addr - segment->p_vaddr < segment->p_memsz) {
            return true;
        }
    }
    return false;
}

/* A static libcairn leaves no symbol behind, but the names of its environment. */
static bool holds_cairn(const struct dl_phdr_info *file)
{
    for (size_t i = 0; i < file->dlpi_phnum; i++) {
        const ElfW(Phdr) *segment = &file->dlpi_phdr[i];

        if (segment->p_type == PT_LOAD && (segment->p_flags & (PF_R | PF_W)) == PF_R &&
            memmem((const void *)(file->dlpi_addr + segment->p_vaddr), segment->p_filesz, CAIRN_CONFIG_MARKER,
                   sizeof CAIRN_CONFIG_MARKER) != NULL) {
            return true;
        }
    }
    return false;
}

static int visit(struct dl_phdr_info *file, size_t size, void *into)
{
    search *s = into;

    (void)size;
    if (!has_address(file, s->caller)) {
        return 0;
    }
    s->is_cairn = !has_address(file, s->layer) && holds_cairn(file);
    return 1;
}

void back_report_missing(const char *name)
{
    const char *dir = cairn_config_text(CONFIG_DIR);
    char path[CAIRN_PATH_BYTES];
    FILE *file = NULL;

    if (dir != NULL && cairn_rundir_path(path, dir, RUNDIR_LACKS, NULL) == CAIRN_OK) {
        file = fopen(path, "we");
    }
    if (file != NULL) {
        (void)fputs(name, file);
        (void)fclose(file);
    }
}

void refuse_preloaded_job(const void *caller)
{
    search s = {.caller = (uintptr_t)caller, .layer = (uintptr_t)visit};

    if (!is_preloaded()) {
        return;
    }
    (void)dl_iterate_phdr(visit, &s);
    if (!s.is_cairn) {
        return;
    }
    if (cairn_launched_read().rank > 0) { /* the first one speaks for all */
        cairn_sleep(1);
        exit(CAIRN_EXIT_JOB_USAGE);
    }
    back_abort(CAIRN_EXIT_JOB_USAGE,
               "this job uses Cairn itself, but --mpi has preloaded libcairnmpi: start it without --mpi");
}
