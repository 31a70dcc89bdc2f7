/* An offer is a symbolic link in RUNDIR_OFFERS. It leads to a path, or has a port as /proc prints it. */
#include "foundation/rundir/steps/offers.h"

#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/path.h"
#include "foundation/os/proc.h"
#include "foundation/rundir/paths.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define OWN_CALL 0 /* the key of that note */

static const char *link_of(char path[CAIRN_PATH_BYTES], const char *dir, uint64_t key)
{
    (void)cairn_rundir_path(path, dir, RUNDIR_OFFERS, NULL);
    (void)cairn_path_format(path, NULL, "%s/%" PRIx64, path, key);
    return path;
}

static void add(const char *dir, uint64_t key, const char *text)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(path, dir, RUNDIR_OFFERS, NULL);
    (void)mkdir(path, 0700);
    (void)!symlink(text, link_of(path, dir, key));
}

void cairn_offer_path(const char *dir, uint64_t key, const char *path)
{
    if (!cairn_starts_with(cairn_path_base(path), "GMfifo")) { /* the job server of make */
        add(dir, key, path);
    }
}

void cairn_offer_port(const char *dir, uint16_t port)
{
    char text[8];

    (void)snprintf(text, sizeof text, ":%04X", port);
    add(dir, port, text);
}

void cairn_offers_note_own_call(const char *dir)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_make_directories_unsynced(link_of(path, dir, OWN_CALL), &(unsigned){0}, NULL);
}

/* A listener has a peer of zeros, and the state 0A with TCP, or 07 with UDP. */
static bool is_listened_on(const char *port)
{
    static const struct {
        const char *name;
        int digits;
        unsigned state;
    } tables[] = {{"net/tcp", 8, 0x0A}, {"net/tcp6", 32, 0x0A}, {"net/udp", 8, 0x07}, {"net/udp6", 32, 0x07}};
    char wanted[64];
    bool is_found = false;

    for (size_t i = 0; i < CAIRN_COUNT_OF(tables) && !is_found; i++) {
        char *const text = cairn_proc_read(getpid(), tables[i].name, NULL);

        (void)snprintf(wanted, sizeof wanted, "%.5s %0*d:0000 %02X", port, tables[i].digits, 0, tables[i].state);
        is_found = text != NULL && strstr(text, wanted) != NULL;
        free(text);
    }
    return is_found;
}

static bool is_open(int directory, const char *name, bool counts_sockets)
{
    char start[8] = "";
    struct stat about;

    if (readlinkat(directory, name, start, sizeof start - 1) > 0 && start[0] == ':') {
        return counts_sockets && is_listened_on(start);
    }
    return fstatat(directory, name, &about, 0) == 0 &&
           (S_ISFIFO(about.st_mode) || (counts_sockets && S_ISSOCK(about.st_mode)));
}

bool cairn_offers_are_open(const char *dir)
{
    char path[CAIRN_PATH_BYTES];
    const bool counts_sockets = access(link_of(path, dir, OWN_CALL), F_OK) != 0;

    (void)cairn_rundir_path(path, dir, RUNDIR_OFFERS, NULL);
    CAIRN_DIR_EACH(entry, path) {
        if (is_open(entry.fd, entry.name, counts_sockets)) {
            return true;
        }
    }
    return false;
}
