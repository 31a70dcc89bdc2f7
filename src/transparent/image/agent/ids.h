/* Process ids and thread ids over a restore, and the paths that contain them. */
#ifndef CAIRN_IMAGE_AGENT_IDS_H
#define CAIRN_IMAGE_AGENT_IDS_H

#include "transparent/image/control.h"

#include <dirent.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/stat.h>

/* paths.c: the link /proc/self/exe of a restored process may name the loader. */
void cairn_paths_save(void);
void cairn_paths_restore(void);
/* The program's executable if that is so, and otherwise NULL. */
const char *cairn_paths_lost_executable(void);
#define CAIRN_PROC_PATH_BYTES 256
/* Returns `path`, or what it means now. */
const char *cairn_paths_translate(const char *path, char buffer[static CAIRN_PROC_PATH_BYTES]);

/* proc.c: `fd` has just been opened for reading by this path of the program's. If it would show new
 * ids or start times, it is replaced by a copy with the old ones. */
void cairn_proc_correct(int fd, const char *path);
/* Returns the entry, which may be NULL, or a copy with the old id until the next call. */
struct dirent64 *cairn_proc_correct_entry(DIR *directory, struct dirent64 *entry);

/* broker.c: replaces a request by its reply. `fd` goes with it, unless that is -1. Returns the
 * reply's descriptor, 0 or a negative errno. No stop must be possible meanwhile. */
struct cairn_broker_message;
long cairn_broker_ask(struct cairn_broker_message *body, int fd);

/* owners.c: corrects the ids that fstatat has just returned for these arguments. */
void cairn_owners_correct(int directory, const char *path, int flags, uint32_t *user, uint32_t *group);

/* links.c: the number of a file's links without those of Cairn. fstatat has given `status`, of
 * which the mode, the links, the device, the inode and the ctime are needed. */
uint64_t cairn_links_correct(int directory, const char *path, const struct stat *status);
/* inodes.c: the numbers that the program is to see for the kernel's. They are void if the process has
 * been restored since it asked the kernel. */
uint64_t cairn_inodes_show_device(uint64_t device);
uint64_t cairn_inodes_show(uint64_t shown_device, uint64_t inode);
/* Whether the program may see this number as it is, whatever its device. */
bool cairn_inodes_pass(uint64_t inode);
void cairn_inodes_restore(void);
/* ctimes.c: corrects a status that has the shown numbers, and that the kernel gave after this many
 * restores. `fd` is -1 if a path has named the file. */
struct stat;
void cairn_ctimes_show(int fd, struct stat *status, uint32_t restores);
void cairn_ctimes_restore(void);
/* tail.c: the size of an open regular file, as the program is to see it. */
int64_t cairn_tail_correct_size(int fd, uint64_t inode, int64_t size);
/* paths.c: for syscall(2), by which libuv makes this call. */
int cairn_paths_statx(const long arguments[6]);

/* ids.c: these keep the sign, which stands for a process group. Call them while no stop is
 * possible. */
int32_t cairn_ids_real(int32_t stable);
int32_t cairn_ids_stable(int32_t real);
int32_t cairn_ids_session(int32_t real);
/* The kernel's id of the process that a pidfd refers to, or 0. */
int32_t cairn_ids_of_descriptor(int fd);

/* The process is about to send itself this signal. A death by it is then the program's own
 * business. */
void cairn_ids_note_own_signal(int signal);
/* The process of this id of the kernel's may be dying of a kill that nobody has waited for yet.
 * Records that. `group` is as for cairn_tree_control_note_death. */
void cairn_ids_note_dying(cairn_tree_control *control, int32_t pid, int32_t group);

/* tether.c: the process is about to ask for this parent-death signal, or for none with 0. */
void cairn_tether_note(int signal);
/* Precedes cairn_tree_control_note_death. If the process's parent has ended, its parent-death
 * signal counts as one that the tree has sent. */
void cairn_tether_judge(cairn_tree_control *control, int32_t pid);

/* clone.c: a restore creates a process's further threads between these two, also if there are
 * none. */
void cairn_ids_begin_clones(bool are_any);
void cairn_ids_end_clones(bool were_any);
/* The next thread is the one that had the id `previous`. If its new id is not usable, it must exit,
 * and is created again. */
void cairn_ids_before_clone(int32_t previous);
bool cairn_ids_is_usable(int32_t real);

#endif
