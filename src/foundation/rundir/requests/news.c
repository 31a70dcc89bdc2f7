#include "foundation/rundir/requests/news.h"

#include "foundation/os/host/bell.h"
#include "foundation/os/path.h"
#include "foundation/os/time.h"
#include "foundation/rundir/paths.h"

#include <fcntl.h>
#include <math.h>
#include <sys/stat.h>

#define ROLE            "news"
#define SLOWING_SECONDS 40.0 /* the pause is the square of the age, divided by this */

static _Atomic uint64_t rings;
static _Atomic double trust_ends;

bool cairn_news_ring(const char *dir)
{
    const cairn_bell_address address = cairn_bell_address_of(dir, ROLE);

    return cairn_bell_send(-1, &address, "", 1);
}

static void touch_requests(const char *dir)
{
    char path[CAIRN_PATH_BYTES];

    if (cairn_rundir_path(path, dir, RUNDIR_SNAPSHOT_REQUESTS, NULL) == CAIRN_OK) {
        (void)utimensat(AT_FDCWD, path, NULL, 0);
    }
}

void cairn_news_send(const char *dir)
{
    char path[CAIRN_PATH_BYTES];

    if (!cairn_news_ring(dir)) {
        touch_requests(cairn_rundir_has(dir, RUNDIR_STEP_REQUEST) ? cairn_path_join(path, dir, "../..") : dir);
    }
}

int cairn_news_bell(const char *dir)
{
    static int bell = -1;

    if (bell < 0) {
        const cairn_bell_address address = cairn_bell_address_of(dir, ROLE);

        bell = cairn_bell_open(&address);
    }
    return bell;
}

uint64_t cairn_news_count(void)
{
    return rings;
}

void cairn_news_set(uint64_t count, double trusted_until)
{
    rings = count;
    trust_ends = trusted_until;
}

bool cairn_news_is_trusted(void)
{
    return cairn_monotonic() < trust_ends;
}

static bool take_look(cairn_look *look, double now, double pause)
{
    if (look->first > 0 && now - look->last < pause) {
        return false;
    }
    look->first = look->first > 0 ? look->first : now;
    look->last = now;
    return true;
}

bool cairn_look_is_due_among(cairn_look *look, double longest, double pollers)
{
    const double age = look->last - look->first;

    return take_look(look, cairn_monotonic(), fmax(pollers, 1) * fmin(age * age / SLOWING_SECONDS, longest));
}

bool cairn_look_is_due(cairn_look *look, double longest)
{
    return cairn_look_is_due_among(look, longest, 1);
}

bool cairn_news_is_due(cairn_look *look, double longest)
{
    const double now = cairn_monotonic();
    const uint64_t count = rings;

    if (count != look->count) {
        look->count = count;
        return take_look(look, now, 0);
    }
    return cairn_news_is_trusted() ? take_look(look, now, INFINITY) : cairn_look_is_due(look, longest);
}
