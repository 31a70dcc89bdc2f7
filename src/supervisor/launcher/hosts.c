#include "supervisor/launcher/hosts.h"

#include "base/array.h"
#include "base/parse.h"
#include "rundir/paths.h"

#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define SEPARATORS " \t\r\n:" /* around the name in a line of a hostfile */

bool cairn_hosts_is_lost(const cairn_hosts *hosts, const char *name)
{
    for (uint32_t i = 0; i < hosts->lost.count; i++) {
        const char *rest = name;

        /* mpirun reports a host without its domain. */
        if (cairn_take_text(&rest, hosts->lost.names[i]) && (*rest == '\0' || *rest == '.')) {
            return true;
        }
    }
    return false;
}

void cairn_hosts_mark_lost(cairn_hosts *hosts, const char *name)
{
    if (hosts->hostfile != NULL && name[0] != '\0' && !cairn_hosts_is_lost(hosts, name)) {
        (void)cairn_nodelist_add(&hosts->lost, name);
    }
}

/* Places ranks on the hosts of the hostfile that are not lost, and copies their lines to `copy`
 * unless that is NULL. A host without "slots=" has one slot. */
static void read_hostfile(const cairn_hosts *hosts, cairn_placement *placement, FILE *copy)
{
    FILE *const file = fopen(hosts->hostfile, "re");
    char line[1024];

    while (file != NULL && fgets(line, sizeof line, file) != NULL) {
        const char *const start = line + strspn(line, SEPARATORS);
        char name[256];

        (void)snprintf(name, sizeof name, "%.*s", (int)strcspn(start, SEPARATORS), start);
        if (name[0] == '\0' || name[0] == '#' || cairn_hosts_is_lost(hosts, name)) {
            continue;
        }
        const char *slots = strstr(line, "slots");
        slots = slots == NULL ? NULL : strchr(slots, '=');
        placement->slots += slots == NULL ? 1 : (uint32_t)cairn_leading_u64(slots + 1, 0);
        (void)cairn_nodelist_add(&placement->hosts, name);
        if (copy != NULL) {
            (void)fputs(line, copy);
        }
    }
    if (file != NULL) {
        (void)fclose(file);
    }
}

/* Writes a hostfile without the lost hosts. Returns false if that fails or no host is left. */
static bool place_on_remaining(const cairn_hosts *hosts, const char *dir, cairn_placement *placement)
{
    (void)cairn_rundir_path(placement->hostfile, dir, RUNDIR_HOSTS_LEFT, NULL);
    FILE *const copy = fopen(placement->hostfile, "we");

    if (copy == NULL) {
        return false;
    }
    read_hostfile(hosts, placement, copy);
    return fclose(copy) == 0 && placement->hosts.count > 0;
}

void cairn_hosts_place(const cairn_hosts *hosts, const char *dir, uint32_t cores, cairn_placement *placement)
{
    *placement = (cairn_placement){0};
    if (hosts->hostfile == NULL) {
        placement->slots = cairn_in_batch_job() ? (uint32_t)cairn_leading_u64(getenv("SLURM_NTASKS"), cores) : cores;
    } else if (hosts->lost.count == 0 || !place_on_remaining(hosts, dir, placement)) {
        /* When all hosts are lost, all are tried again: they may be back. */
        placement->hosts.count = 0;
        placement->slots = 0;
        (void)cairn_path_format(placement->hostfile, NULL, "%s", hosts->hostfile);
        read_hostfile(&(cairn_hosts){.hostfile = hosts->hostfile}, placement, NULL);
    }
}

bool cairn_in_batch_job(void)
{
    static const char *const variables[] = {"SLURM_JOB_ID", "SLURM_JOBID", "PBS_JOBID", "LSB_JOBID", "PE_HOSTFILE"};

    for (size_t i = 0; i < CAIRN_COUNT_OF(variables); i++) {
        if (getenv(variables[i]) != NULL) {
            return true;
        }
    }
    return false;
}

cairn_status cairn_hostfile_check(const char *path, cairn_error *error)
{
    cairn_placement placement = {0};
    struct stat file;

    if (access(path, R_OK) != 0 || stat(path, &file) != 0) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s: cannot be read: %s", path, strerror(errno));
    }
    if (S_ISDIR(file.st_mode)) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s: is a directory", path);
    }
    if (!S_ISREG(file.st_mode)) {
        return CAIRN_OK; /* reading a pipe would empty it */
    }
    read_hostfile(&(cairn_hosts){.hostfile = path}, &placement, NULL);
    const bool has_hosts = placement.hosts.count > 0;
    cairn_nodelist_free(&placement.hosts);
    return has_hosts ? CAIRN_OK : cairn_fail(error, CAIRN_E_INVALID, "%s: names no host", path);
}
