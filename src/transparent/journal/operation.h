/* Linux has many system calls for one purpose: rename, renameat and renameat2 differ only in their
 * arguments. operation.c therefore decodes each call that names a file into an *operation*.
 * lookups.c hides files from that, and paths.c then records it, so neither step decodes arguments.
 *
 * For example, rmdir("out") becomes JN_OP_RMDIR, with a `path` that begins in AT_FDCWD and whose
 * last symbolic link is not followed. All addresses are in the memory of the caller. */
#ifndef CAIRN_JOURNAL_OPERATION_H
#define CAIRN_JOURNAL_OPERATION_H

#include <stdbool.h>
#include <stdint.h>

/* A path as the caller has given it, which is not yet read or resolved. */
typedef struct jn_given_path {
    int directory;    /* the descriptor at which a relative path begins, or AT_FDCWD */
    uint64_t address; /* of its text; 0 if the call is about the descriptor itself */
    int at_flags;     /* only AT_SYMLINK_NOFOLLOW and AT_EMPTY_PATH count */
} jn_given_path;

/* clang-format off */
typedef enum jn_operation_kind {
    JN_OP_OTHER,
    /* These change no file. */
    JN_OP_LOOK_UP, JN_OP_LIST, JN_OP_READ, JN_OP_EXECUTE, JN_OP_WATCH, JN_OP_KILL, JN_OP_LISTEN, JN_OP_CONNECT,
    /* These may change names. */
    JN_OP_OPEN, JN_OP_MKNOD, JN_OP_SYMLINK, JN_OP_MKDIR, JN_OP_BIND, JN_OP_UNLINK, JN_OP_RMDIR,
    JN_OP_RENAME, JN_OP_LINK,
    /* These change what a name leads to. Those that set an attribute come last. */
    JN_OP_TRUNCATE, JN_OP_SET_MODE, JN_OP_SET_TIME, JN_OP_SET_ATTRIBUTE, JN_OP_SET_OWNER,
    JN_OP_SET_FLAGS, JN_OP_SET_XFLAGS
} jn_operation_kind;
/* clang-format on */

typedef struct jn_operation {
    jn_operation_kind kind;
    jn_given_path path, new_path; /* the second is that of RENAME and LINK */
    uint64_t flags;               /* O_* of READ and OPEN, RENAME_* of RENAME, IN_* of WATCH */
    int fd;                       /* LIST, BIND, LISTEN, CONNECT */
    uint64_t address;             /* of LIST's buffer, a socket's address, a name or new flags */
    uint32_t bytes;               /* of that buffer or that socket's address */
    uint32_t name_offset;         /* LIST: where the name begins in a directory entry */
    uint64_t size, mode;          /* TRUNCATE, SET_MODE */
    uint32_t user, group;         /* SET_OWNER */
    int backlog;                  /* LISTEN */
    int target, signal;           /* KILL */
    bool is_in_root;              /* OPEN: by openat2 with RESOLVE_IN_ROOT */
    int read_failure;             /* OPEN: the errno if the flags of openat2 could not be read */
} jn_operation;

#endif
