/* Finds the journals of the steps that are yet to roll back. */
#include "foundation/os/dir.h"
#include "foundation/rundir/paths.h"
#include "transparent/journal/state.h"

void jn_each_unfinished_step(const cairn_journal *journal, void (*visit)(void *context, uint64_t step), void *context)
{
    const jn_scratch *scratch = &journal->temporary.scratch;
    char path[CAIRN_PATH_BYTES];
    uint64_t *numbers = NULL;
    size_t count = 0;

    (void)cairn_rundir_path(path, scratch->dir, RUNDIR_STEPS, NULL);
    (void)cairn_rundir_list(path, RUNDIR_STEP, &numbers, &count, NULL);
    for (size_t i = 0; i < count; i++) {
        if (!jn_has_result(scratch, numbers[i])) {
            visit(context, numbers[i]);
        }
    }
    free(numbers);
}

/* The generation of the newest finished undo. Only the log of rank 0 has that mark. */
static uint64_t last_finished(const char *directory, const jn_listing *listing)
{
    uint64_t generation = 0;
    jn_header header;

    for (size_t i = 0; i < listing->count; i++) {
        const jn_name name = listing->names[i];

        if (!jn_is(name, "undo") || name.rank != 0 || name.generation <= generation) {
            continue;
        }
        if (jn_read_header(directory, name, &header, &(int64_t){0}, NULL) == CAIRN_OK &&
            (header.flags & JN_FINISHED) != 0) {
            generation = name.generation;
        }
    }
    return generation;
}

/* The step's own undo reports a source that is damaged. */
static bool is_of_host(const jn_files *files, const char *directory, jn_name name, jn_header *header)
{
    return jn_read_header(directory, name, header, &(int64_t){0}, NULL) == CAIRN_OK &&
           files->digest(header->host, strlen(header->host)) == files->host;
}

void jn_each_source_of_step(const cairn_journal *journal, uint64_t step, jn_source_visitor *visit, void *context)
{
    const jn_scratch *scratch = &journal->temporary.scratch;
    const uint64_t snapshot = jn_snapshot_of(scratch, step);
    char dir[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_numbered(dir, scratch->dir, RUNDIR_STEP, step, NULL);
    (void)cairn_rundir_path(path, dir, RUNDIR_TRANSPARENT, NULL);
    CAIRN_DIR_EACH(run, path) {
        char directory[CAIRN_PATH_BYTES];
        jn_listing listing = {0};
        jn_header header;

        if (cairn_rundir_of_run(directory, dir, run.name, RUNDIR_JOURNAL, NULL) == CAIRN_OK) {
            (void)jn_list(directory, &listing, NULL);
        }
        const uint64_t finished = last_finished(directory, &listing);

        for (size_t i = 0; i < listing.count; i++) {
            const jn_name name = listing.names[i];
            const bool is_pending = jn_is(name, "segment") || (jn_is(name, "undo") && name.generation > finished);

            if (is_pending && name.attempt >= snapshot && is_of_host(&journal->disk.files, directory, name, &header)) {
                visit(context, directory, name, &header);
            }
        }
        free(listing.names);
    }
}
