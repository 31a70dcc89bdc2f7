#include "command/supervisor/restart/own_restart.h"

#include "command/supervisor/identity.h"
#include "foundation/os/given.h"

#include <fcntl.h>
#include <unistd.h>

/* Cairn cannot see the program's progress, and assumes some after this time. */
#define PROGRESS_SECONDS 1800.0

bool cairn_own_restart_follows(const cairn_run_options *options, const cairn_run_record *record)
{
    if (!options->own_restart || options->kind.is_step || record == NULL || record->finished || options->start_over) {
        return false;
    }
    return cairn_identity_same_arguments(&(cairn_identity){.job = options->job}, record);
}

uint32_t cairn_own_restart_failures(const cairn_attempts *attempts, double seconds)
{
    return seconds < PROGRESS_SECONDS ? attempts->failures : 0;
}

static bool is_spent(const cairn_given *given)
{
    if (given->kind != CAIRN_GIVEN_FILE) {
        return given->kind == CAIRN_GIVEN_SOURCE;
    }
    return (fcntl(given->fd, F_GETFL) & O_ACCMODE) != O_WRONLY && lseek(given->fd, 0, SEEK_CUR) > 0;
}

int cairn_own_restart_find_spent_input(const cairn_run_options *options)
{
    const cairn_given_list *const all = cairn_given_all();

    if (!options->kind.is_script || all->is_resume) {
        return -1;
    }
    for (size_t i = 0; i < all->count; i++) {
        if (all->items[i].number > STDERR_FILENO && is_spent(&all->items[i])) {
            return all->items[i].number;
        }
    }
    return -1;
}
