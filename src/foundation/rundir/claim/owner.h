/* Whose the run in DIR is. It belongs to the user who owns its record, so a copy belongs to whoever
 * has made it, and no name or id is stored. */
#ifndef CAIRN_RUNDIR_CLAIM_OWNER_H
#define CAIRN_RUNDIR_CLAIM_OWNER_H

#include <cairn/status.h>
#include <stdbool.h>
#include <sys/types.h>

#define CAIRN_USER_NAME_BYTES 64

/* CAIRN_E_ACCESS: the run in DIR is another user's, whom the message names. That also holds for
 * root, whose files would make the run unusable for its owner. A DIR without a run passes. */
cairn_status cairn_rundir_check_owner(const char *dir, cairn_error *error);
/* The same for a request that the run carries out itself, which root may make too. The files
 * that root creates from then on are not private, since the run must read them. */
cairn_status cairn_rundir_check_requester(const char *dir, cairn_error *error);
/* CAIRN_E_ACCESS: the modes do not let this user read the run's record. */
cairn_status cairn_rundir_check_reader(const char *dir, cairn_error *error);
/* Adds to a CAIRN_E_ACCESS who owns `path`, or the nearest directory above it that can be examined,
 * if that is another user. Returns the error's status. */
cairn_status cairn_rundir_name_owner(const char *path, cairn_error *error);

/* Whether both paths lead to one DIR. */
bool cairn_rundir_is_same(const char *dir, const char *other);

/* Creates DIR, with the mode of base/modes.h. Missing parents follow the umask, since they may be
 * meant for the runs of others too. DIR is not synced into its parent. */
cairn_status cairn_rundir_make(const char *dir, cairn_error *error);

/* Writes and returns a user's login name, or else the id. */
const char *cairn_user_name(char name[CAIRN_USER_NAME_BYTES], uid_t user);

#endif
