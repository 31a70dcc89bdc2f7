#include "foundation/os/host/accounts.h"

#include "foundation/os/path.h"

#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define FIRST_ORDINARY_USER 1000
#define NOBODY              65534
#define ENTRY_BYTES         4096
#define GROUPS_MAX          256

static bool can_log_in(const struct passwd *account)
{
    const char *const shell = cairn_path_base(account->pw_shell != NULL ? account->pw_shell : "");

    return account->pw_uid >= FIRST_ORDINARY_USER && account->pw_uid != NOBODY && strcmp(shell, "nologin") != 0 &&
           strcmp(shell, "false") != 0;
}

static bool may_be_member(const struct passwd *account, gid_t group)
{
    gid_t groups[GROUPS_MAX];
    int count = GROUPS_MAX;

    if (group == CAIRN_ANY_GROUP || getgrouplist(account->pw_name, account->pw_gid, groups, &count) < 0) {
        return true;
    }
    for (int i = 0; i < count; i++) {
        if (groups[i] == group) {
            return true;
        }
    }
    return false;
}

static bool may_have_name(uid_t user)
{
    char strings[ENTRY_BYTES];
    struct passwd entry;
    struct passwd *found = NULL;
    const int failure = getpwuid_r(user, &entry, strings, sizeof strings, &found);

    return found != NULL || (failure != 0 && failure != ENOENT);
}

static bool find_in(FILE *accounts, gid_t group, char who[static CAIRN_ACCOUNT_TEXT_BYTES])
{
    const bool is_pod = getenv("KUBERNETES_SERVICE_HOST") != NULL; /* nobody uses its image's accounts */
    char strings[ENTRY_BYTES];
    struct passwd entry;
    struct passwd *found = NULL;
    bool lists_me = false;
    int failure;

    while ((failure = fgetpwent_r(accounts, &entry, strings, sizeof strings, &found)) == 0) {
        if (entry.pw_uid == geteuid()) {
            lists_me = true;
        } else if (!is_pod && can_log_in(&entry) && may_be_member(&entry, group)) {
            (void)snprintf(who, CAIRN_ACCOUNT_TEXT_BYTES, "the user %.64s", entry.pw_name);
            return true;
        }
    }
    /* A name that the file lacks is from a directory service, which need not list its users. */
    return failure != ENOENT || (!lists_me && may_have_name(geteuid()));
}

bool cairn_accounts_find_other(gid_t group, char who[static CAIRN_ACCOUNT_TEXT_BYTES])
{
    (void)snprintf(who, CAIRN_ACCOUNT_TEXT_BYTES, "other users");
    if (access("/.singularity.d", F_OK) == 0) { /* Apptainer hides the other accounts of its host */
        return true;
    }
    FILE *const accounts = fopen("/etc/passwd", "re");
    if (accounts == NULL) {
        return errno != ENOENT;
    }
    const bool is_found = find_in(accounts, group, who);

    (void)fclose(accounts);
    return is_found;
}
