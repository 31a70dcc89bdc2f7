/* Who may have written a file. The accounts, and a volume that imposes its modes, are made up here
 * in place of the C library's functions. */
#include "foundation/os/durable.h"
#include "foundation/os/path.h"
#include "foundation/rundir/claim/author.h"
#include "foundation/rundir/config.h"
#include "support/unit.h"

#include <fcntl.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define GROUP     54321
#define SERVICE   "daemon:x:1:54321::/:/bin/sh\nslurm:x:64030:54321::/:/usr/sbin/nologin\n"
#define COLLEAGUE "colleague:x:54322:54321::/:/bin/sh\n"
#define STRANGER  "stranger:x:54323:54323::/:/bin/sh\n"

static char accounts[512];
static mode_t imposed;
static cairn_error error;

FILE *open_accounts(const char *path, const char *mode) __asm__("fopen");
int make_temporary(char *pattern, int flags) __asm__("mkostemp");

FILE *open_accounts(const char *path, const char *mode)
{
    return strcmp(path, "/etc/passwd") == 0 && accounts[0] != '\0' ? fmemopen(accounts, strlen(accounts), "r")
                                                                   : fopen64(path, mode);
}

int make_temporary(char *pattern, int flags)
{
    const int fd = mkostemps(pattern, 0, flags);

    (void)fchmod(fd, 0600 | imposed);
    return fd;
}

static void list_me_and(const char *others)
{
    (void)unsetenv("KUBERNETES_SERVICE_HOST");
    (void)snprintf(accounts, sizeof accounts, "me:x:%u:%d::/:/bin/sh\n%s", (unsigned)geteuid(), GROUP, others);
}

static bool is_trusted(mode_t mode, mode_t of_volume)
{
    char dir[] = "/tmp/cairn-author-XXXXXX";
    char path[CAIRN_PATH_BYTES];
    struct stat file = {0};

    CU_ASSERT_PTR_NOT_NULL_FATAL(mkdtemp(dir));
    CU_ASSERT_EQUAL(cairn_replace_file(cairn_path_join(path, dir, "command"), "", 0, NULL), CAIRN_OK);
    CU_ASSERT(chmod(path, mode) == 0 && stat(path, &file) == 0);
    file.st_gid = GROUP;
    imposed = of_volume;
    const cairn_status status = cairn_author_check(path, &file, &error);

    CU_ASSERT(unlink(path) == 0 && rmdir(dir) == 0); /* nothing else is left */
    return status == CAIRN_OK;
}

static void chosen_modes(void)
{
    list_me_and("");
    CU_ASSERT(is_trusted(0644, 0));
    CU_ASSERT_FALSE(is_trusted(0660, 0));
    CU_ASSERT_FALSE(is_trusted(0606, 0));
    CU_ASSERT_FALSE(is_trusted(0666, 0770));
    cairn_config_set(CONFIG_PRIVATE_VOLUME, "1");
    CU_ASSERT(is_trusted(0666, 0));
    cairn_config_set(CONFIG_PRIVATE_VOLUME, "0");
}

static void imposed_modes(void)
{
    if (access("/.singularity.d", F_OK) == 0) {
        (void)puts("SKIPPED: author: Apptainer hides the accounts");
        return;
    }
    list_me_and(SERVICE);
    CU_ASSERT(is_trusted(0777, 0777));
    list_me_and(STRANGER);
    CU_ASSERT(is_trusted(0770, 0770));
    CU_ASSERT_FALSE(is_trusted(0777, 0777));
    CU_ASSERT_PTR_NOT_NULL(strstr(error.text, "the user stranger can write"));
    list_me_and(COLLEAGUE);
    CU_ASSERT_FALSE(is_trusted(0770, 0770));
    (void)setenv("KUBERNETES_SERVICE_HOST", "pod", 1);
    CU_ASSERT(is_trusted(0770, 0770));
    CU_ASSERT_FALSE(is_trusted(0770, 0));

    /* A name that the file lacks is from a directory service. */
    (void)snprintf(accounts, sizeof accounts, SERVICE);
    CU_ASSERT_EQUAL(is_trusted(0777, 0777), getpwuid(geteuid()) == NULL);
}

UNIT_MAIN("author", {"modes that somebody has chosen", chosen_modes}, {"modes that a volume imposes", imposed_modes})
