/* What is known of a file's contents, and the one function that compares that with the disk. The
 * manifest and the process images both use it. */
#ifndef CAIRN_RUNDIR_INPUT_FILES_COMPARE_H
#define CAIRN_RUNDIR_INPUT_FILES_COMPARE_H

#include "foundation/base/checksum.h"

#include <sys/stat.h>

typedef enum cairn_facts_type { CAIRN_FACTS_FILE, CAIRN_FACTS_SYMLINK, CAIRN_FACTS_DIRECTORY } cairn_facts_type;

typedef struct cairn_file_facts {
    uint64_t size, modified_ns;
    uint64_t changed_ns;   /* 0: it was so recent that another change might not show in it */
    cairn_digest digest;   /* of the first `size` bytes; zeros: there is none */
    bool is_sampled;       /* the digest covers only some blocks, which are spread over them */
    cairn_facts_type type; /* only a regular file has the other facts */
    uint64_t identity;     /* a digest of the inode and the change time, even a recent one; 0: unknown */
} cairn_file_facts;

static inline bool cairn_facts_have_digest(const cairn_file_facts *facts)
{
    return !cairn_digest_equal(facts->digest, (cairn_digest){0});
}

/* Whether a comparison relies on the identity. A small file with a digest is always read again. */
bool cairn_facts_need_identity(const cairn_file_facts *facts);

static inline bool cairn_facts_differ_in_identity(const cairn_file_facts *a, const cairn_file_facts *b)
{
    return a->identity != 0 && b->identity != 0 && a->identity != b->identity;
}

/* Whether the size and the times prove that nothing has changed. No program can set the time of a
 * change back. */
static inline bool cairn_facts_are_untouched(const cairn_file_facts *then, const cairn_file_facts *now)
{
    return then->changed_ns != 0 && now->changed_ns == then->changed_ns && now->modified_ns == then->modified_ns &&
           now->size == then->size && !cairn_facts_differ_in_identity(then, now);
}

/* The size and the times. Take them before you read the contents. */
cairn_file_facts cairn_facts_of(const struct stat *about);

typedef struct cairn_measuring {
    uint64_t digest_bytes; /* a larger file is not read as a whole, */
    bool samples;          /* but may be sampled */
    uint64_t end;          /* what follows is left out; 0: nothing */
    bool is_input;         /* another rank of this host may know its digest */
} cairn_measuring;

/* Returns 0 or an errno; what is no regular file counts as ENOENT. EAGAIN: the file has changed
 * meanwhile, and not by growing. */
int cairn_facts_measure(const char *path, cairn_measuring how, cairn_file_facts *facts);

/* The facts of a symbolic link's text. Returns 0 or an errno, which is EINVAL for anything else. */
int cairn_facts_measure_link(const char *path, cairn_file_facts *facts);

typedef enum cairn_difference {
    CAIRN_FILE_SAME,
    CAIRN_FILE_GROWN,   /* it begins with what it had */
    CAIRN_FILE_LONGER,  /* no digest tells whether it does */
    CAIRN_FILE_RETIMED, /* only its time is known to differ, and not all bytes can be compared */
    CAIRN_FILE_TOUCHED, /* only its identity is, and no byte can be compared */
    CAIRN_FILE_CHANGED,
    CAIRN_FILE_GONE,
    CAIRN_FILE_UNREADABLE,
    CAIRN_FILE_DIFFERENCES
} cairn_difference;

/* A file as it is now. It is read only if a comparison requires that, and once for equal ones. */
typedef struct cairn_present_file {
    const char *path;
    int failure;
    cairn_file_facts now;
    cairn_file_facts read; /* what was digested last */
} cairn_present_file;

cairn_present_file cairn_file_look_at(const char *path);
cairn_difference cairn_file_compare(const cairn_file_facts *expected, cairn_present_file *file);
/* The same for the text of a symbolic link. */
cairn_difference cairn_link_compare(const cairn_file_facts *expected, const char *path);
/* The same for a descriptor, which may have any flags. Unless `failure` is NULL, it gets the errno
 * that explains CAIRN_FILE_UNREADABLE. */
cairn_difference cairn_file_compare_open(const cairn_file_facts *expected, int fd, int *failure);

#endif
