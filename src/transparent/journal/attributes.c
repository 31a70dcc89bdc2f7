/* Records the calls that change an attribute of a node: an extended attribute or an access control
 * list, the owner, the flags, or the time of anything but a regular file
 * (foundation/os/host/attributes.h).
 *
 * This file finds out which attribute a call means, and names.c has its old value saved. So an undo
 * touches only the attributes that the job has set. For example, `chgrp` saves the owner and the
 * mode, and leaves an extended attribute alone that the user sets afterwards.
 *
 * Some changes cannot be taken back by the user who has made them. These go unrecorded. */
#include "foundation/os/host/attributes.h"
#include "foundation/os/file.h"
#include "transparent/journal/changes.h"
#include "transparent/journal/intercept/memory.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

/* The flags that make a node immutable or append-only, in the two sets of flags. */
#define LOCKING_FLAGS  0x30U
#define LOCKING_XFLAGS 0x18U

/* Returns false if the node is gone, so that the call fails. */
static bool examine(jn_request *request, const jn_location *location, struct statx *about)
{
    int fd = location->link[0] != '\0' ? jn_open(location->link, O_PATH) : jn_open(location->path, O_PATH | O_NOFOLLOW);
    const int failure = fd < 0 || statx(fd, "", AT_EMPTY_PATH, STATX_UID | STATX_GID, about) != 0 ? errno : 0;

    cairn_close(&fd);
    return jn_succeeds(request, failure) && failure == 0;
}

static void change_extended(jn_request *request, const jn_location *location, uint64_t name_address)
{
    char name[CAIRN_PATH_BYTES];

    if (jn_succeeds(request, jn_peek_string(&request->journal->channel, request->call->thread, name_address, name))) {
        jn_mark_location(request, location, name);
    }
}

/* Whether no snapshot has the file, so that it is removed and not restored. */
static bool is_born(const jn_request *request, const jn_location *location)
{
    const jn_known *known = jn_know(&request->journal->recorder, NULL, &location->state, (jn_id){0}, 0);

    return known != NULL && known->is_born;
}

/* Programs such as cp and tar mostly set the owner that a node has already. That changes nothing,
 * unless it clears a bit of the mode. */
static void change_owner(jn_request *request, const jn_location *location, uint32_t user, uint32_t group)
{
    struct statx about = {0};

    if (!examine(request, location, &about)) {
        return;
    }
    const bool keeps_user = user == UINT32_MAX || user == about.stx_uid;
    const bool keeps_group = group == UINT32_MAX || group == about.stx_gid;
    const bool clears_bit = S_ISREG(location->state.mode) && (location->state.mode & (S_ISUID | S_ISGID)) != 0;
    const bool may_succeed = geteuid() == 0 || geteuid() == about.stx_uid;
    const bool may_return = geteuid() == 0 || about.stx_gid == getegid() || group_member(about.stx_gid) != 0;

    if (!may_succeed || (keeps_user && keeps_group && !clears_bit)) {
        return;
    }
    if (!keeps_group && !may_return && !is_born(request, location)) {
        jn_leave_undecoded(request, "taking it out of a group that you are not in");
        return;
    }
    jn_mark_location(request, location, CAIRN_ATTRIBUTE_OWNER);
}

/* The undo could not change a node that is immutable or append-only. Only root sets or clears these
 * flags. `locking` has their bits in the caller's word at `address`. */
static void change_flags(jn_request *request, const jn_location *location, uint64_t address, uint32_t locking)
{
    struct statx about = {0};
    uint32_t flags = 0;

    if (!jn_succeeds(request,
                     jn_peek(&request->journal->channel, request->call->thread, address, &flags, sizeof flags)) ||
        !examine(request, location, &about)) {
        return;
    }
    const bool is_locked = (about.stx_attributes & (STATX_ATTR_IMMUTABLE | STATX_ATTR_APPEND)) != 0;

    if (geteuid() == 0 && (is_locked || (flags & locking) != 0)) {
        jn_leave_undecoded(request, "the flags for immutable and append-only files");
    } else if (!S_ISREG(location->state.mode) && !S_ISDIR(location->state.mode)) {
        jn_leave_undecoded(request, "the flags of a special file");
    } else {
        jn_mark_location(request, location, CAIRN_ATTRIBUTE_FLAGS);
    }
}

void jn_change_attribute(jn_request *request, const jn_location *location, const jn_operation *operation)
{
    if (location->state.mode == 0 || !jn_rolls_back(request->journal, location)) {
        return;
    }
    if (operation->kind == JN_OP_SET_ATTRIBUTE) {
        change_extended(request, location, operation->address);
    } else if (operation->kind == JN_OP_SET_OWNER) {
        change_owner(request, location, operation->user, operation->group);
    } else if (operation->kind == JN_OP_SET_TIME) {
        jn_mark_location(request, location, CAIRN_ATTRIBUTE_TIME);
    } else {
        change_flags(request, location, operation->address,
                     operation->kind == JN_OP_SET_FLAGS ? LOCKING_FLAGS : LOCKING_XFLAGS);
    }
}
