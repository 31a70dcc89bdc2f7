/* A run with named state has no companion whose journal would save the originals of its files
 * (foundation/rundir/originals.h). So the rehearsal keeps a journal itself, and starts `cairn run`
 * under its filter. That covers wrappers, and all that a program does before MPI_Init. This journal
 * is never rolled back. Ranks on other hosts watch themselves (transparent/undo_files/files.c). */
#include "command/cli/rehearse/rehearse.h"

#include "command/cli/run/linked.h"
#include "command/supervisor/companion.h"
#include "command/supervisor/undo_files.h"
#include "foundation/os/dir.h"
#include "transparent/journal/journal.h"

#include <errno.h>

#define SHARED_MEMORY "/dev/shm/"

struct file_watch {
    cairn_journal *journal;
    char directory[CAIRN_PATH_BYTES];
    _Atomic uint64_t clock;
};

#if CAIRN_HAVE_TRANSPARENT
/* There is one rank, whose values are the maxima. */
static cairn_status maximum(void *context, [[maybe_unused]] uint64_t values[], size_t count, cairn_error *error)
{
    (void)context, (void)count, (void)error;
    return CAIRN_OK;
}

/* Its warnings are about a rollback. */
static void ignore_warning(void *context, const char *text)
{
    (void)context, (void)text;
}

/* These are the files of Cairn and of MPI (supervisor/launcher/scratch.c). */
static bool is_exempt(void *session, const char *path)
{
    return cairn_path_is_within(path, session) || strstr(path, "/cairn-mpi-") != NULL ||
           (cairn_starts_with(path, SHARED_MEMORY) && strchr(path + strlen(SHARED_MEMORY), '/') == NULL);
}

static cairn_status open_journal(file_watch *watch, const rehearsal *r, cairn_child *child, cairn_error *error)
{
    char companion[CAIRN_PATH_BYTES] = "";
    char tools[CAIRN_PATH_BYTES];
    char journal[CAIRN_PATH_BYTES];

    (void)cairn_path_join(watch->directory, r->session, "watch");
    (void)cairn_companion_find(companion, NULL); /* only a host without a seccomp listener needs a tool */
    const cairn_journal_options options = {.directory = cairn_path_join(journal, watch->directory, "journal"),
                                           .tools = cairn_path_parent(tools, companion),
                                           .ranks = 1,
                                           .clock = &watch->clock,
                                           .maximum = maximum,
                                           .warn = ignore_warning,
                                           .is_exempt = is_exempt,
                                           .context = (void *)(uintptr_t)r->session};

    if (cairn_journal_open(&watch->journal, &options, error) != CAIRN_OK ||
        cairn_journal_undo(watch->journal, (cairn_journal_position){0}, error) != CAIRN_OK) {
        return error->status;
    }
    child->before_exec = cairn_journal_attach;
    child->context = watch->journal;
    return cairn_journal_watch(watch->journal, error);
}
#endif

/* Of Cairn's own jobs, only these write files. */
static bool may_write_files(const rehearse_settings *settings)
{
    const char *const name = settings->run.run.job[0];
    char path[CAIRN_PATH_BYTES];

    if (!run_find_program(name, path) || !cairn_is_own_job(path)) {
        return true;
    }
    return strcmp(cairn_path_base(name), "scan") == 0 || strcmp(cairn_path_base(name), "stations") == 0;
}

cairn_status file_watch_begin(const rehearsal *r, [[maybe_unused]] cairn_child *child, file_watch **out,
                              cairn_error *error)
{
    const char *const lack = cairn_undo_files_find_lack();

    *out = NULL;
    if (!may_write_files(r->settings) || (lack != NULL && r->settings->run.run.undo_files == CAIRN_UNDO_NO)) {
        return CAIRN_OK;
    }
    if (lack != NULL) {
        return cairn_fail(error, CAIRN_E_STATE,
                          "the job's files could not be put back: %s. To let it overwrite them, give --no-undo-files",
                          lack);
    }
#if CAIRN_HAVE_TRANSPARENT
    file_watch *const watch = calloc(1, sizeof *watch);

    if (watch == NULL) {
        return cairn_fail_errno(error, ENOMEM, "the journal", "open");
    }
    if (open_journal(watch, r, child, error) != CAIRN_OK) {
        file_watch_end(watch);
        return error->status;
    }
    *out = watch;
#endif
    return CAIRN_OK;
}

cairn_status file_watch_check([[maybe_unused]] const file_watch *watch, [[maybe_unused]] cairn_error *error)
{
#if CAIRN_HAVE_TRANSPARENT
    if (watch != NULL) {
        return cairn_journal_check(watch->journal, error);
    }
#endif
    return CAIRN_OK;
}

void file_watch_end(file_watch *watch)
{
    if (watch == NULL) {
        return;
    }
#if CAIRN_HAVE_TRANSPARENT
    cairn_journal_close(watch->journal);
#endif
    (void)cairn_remove_tree(watch->directory, NULL);
    free(watch);
}
