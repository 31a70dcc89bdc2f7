/* The other people who use this system. */
#ifndef CAIRN_OS_HOST_ACCOUNTS_H
#define CAIRN_OS_HOST_ACCOUNTS_H

#include <stdbool.h>
#include <sys/types.h>

#define CAIRN_ACCOUNT_TEXT_BYTES 80
#define CAIRN_ANY_GROUP          ((gid_t)-1)

/* Whether another ordinary user who can log in is, or may be, a member of `group`. If so, `who`
 * gets "the user NAME", or "other users" where the accounts cannot be listed. */
bool cairn_accounts_find_other(gid_t group, char who[static CAIRN_ACCOUNT_TEXT_BYTES]);

#endif
