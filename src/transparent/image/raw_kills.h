/* A static program calls kill without an agent, so the tree's owner records that for it (sent.h).
 * The journal's thread reports such calls, even while a tree is being started or freed. */
#ifndef CAIRN_IMAGE_RAW_KILLS_H
#define CAIRN_IMAGE_RAW_KILLS_H

#include <sys/types.h>

struct cairn_tree_control;

/* Names the owner's current tree, or none by NULL. */
void cairn_raw_kills_record_in(struct cairn_tree_control *control);
/* `sender` is an id in the owner's namespace. The others are the arguments of the call. Returns
 * `target`, or the kernel's id if that is the emulated id of a process. */
pid_t cairn_raw_kills_note(pid_t sender, pid_t target, int signal);

#endif
