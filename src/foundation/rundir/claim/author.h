/* Whether a stored command or process image may be executed. The rule is that it belongs to this
 * user, and that no other user can write it.
 *
 * Usually the mode says who can. But a volume may impose write permission on all of its files, as
 * WSL's /mnt/c and Kubernetes' fsGroup do. Such a permission counts only if this system has another
 * user whom it lets in. */
#ifndef CAIRN_RUNDIR_CLAIM_AUTHOR_H
#define CAIRN_RUNDIR_CLAIM_AUTHOR_H

#include <cairn/status.h>
#include <stdbool.h>
#include <sys/stat.h>

/* `file` is the status of `path`. CAIRN_E_ACCESS: another user may have written it. */
cairn_status cairn_author_check(const char *path, const struct stat *file, cairn_error *error);

/* Gets the status of a new file of mode 0600 in `dir`, and removes that. Only such a file tells
 * which owner and mode a file system gives to this process: NFS with root_squash, sshfs and CIFS
 * show other ids than the host has. Returns false with errno set. */
bool cairn_author_sample(const char *dir, struct stat *sample);

#endif
