/* Names the calls that a cut may end before they have moved all their bytes, so that it can
 * continue them (continue.h). The writes are in writes/, and addresses.c has accept and connect.
 * Those that may read a file also pass their results to reads/ends.c. */
#include "transparent/image/agent/continue.h"
#include "transparent/image/agent/parts.h"
#include "transparent/image/agent/reads/reads.h"

#include <sys/random.h>
#include <sys/sendfile.h>
#include <unistd.h>

/* The parameters are called a, b and so on. */
#define WRAP(type, name, call, parameters, ...)                                                                        \
    type name parameters;                                                                                              \
    CAIRN_WRAPPER type name parameters                                                                                 \
    {                                                                                                                  \
        return CAIRN_NAMED(call, a, b, CAIRN_NEXT(name)(a, b, __VA_ARGS__));                                           \
    }
#define WRAP_READ(name, call, from, bytes, parameters, ...)                                                            \
    ssize_t name parameters;                                                                                           \
    CAIRN_WRAPPER ssize_t name parameters                                                                              \
    {                                                                                                                  \
        return cairn_ends_count(from, (size_t)(bytes), CAIRN_NAMED(call, a, b, CAIRN_NEXT(name)(a, b, __VA_ARGS__)));  \
    }
#define VECTOR                  int a, const struct iovec *b, int c
#define WRAP_VECTOR(name, call) WRAP(ssize_t, name, call, (VECTOR, off_t d), c, d)
#define WRAP_FLAGS(name, call)  WRAP(ssize_t, name, call, (VECTOR, off_t d, int e), c, d, e)
#define WRAP_COPY(name, call)                                                                                          \
    WRAP_READ(name, call, a, e, (int a, off64_t *b, int c, off64_t *d, size_t e, unsigned f), c, d, e, f)

/* clang-format off */
// NOLINTBEGIN(readability-identifier-naming,readability-redundant-declaration): the C library's
WRAP_READ(read, SYS_read, a, c, (int a, void *b, size_t c), c)
WRAP_READ(pread, SYS_pread64, a, c, (int a, void *b, size_t c, off_t d), c, d)
WRAP_READ(pread64, SYS_pread64, a, c, (int a, void *b, size_t c, off_t d), c, d)
WRAP_READ(readv, SYS_readv, a, c, (VECTOR), c)
WRAP_VECTOR(preadv, SYS_preadv)
WRAP_VECTOR(preadv64, SYS_preadv)
WRAP_FLAGS(preadv2, SYS_preadv2)
WRAP_FLAGS(preadv64v2, SYS_preadv2)
WRAP_FLAGS(pwritev2, SYS_pwritev2)
WRAP_FLAGS(pwritev64v2, SYS_pwritev2)
WRAP(ssize_t, getrandom, SYS_getrandom, (void *a, size_t b, unsigned c), c)

WRAP(ssize_t, recv, SYS_recvfrom, (int a, void *b, size_t c, int d), c, d)
WRAP(ssize_t, recvfrom, SYS_recvfrom, (int a, void *b, size_t c, int d, __SOCKADDR_ARG e, socklen_t *f), c, d, e, f)
WRAP(int, recvmmsg, SYS_recvmmsg, (int a, struct mmsghdr *b, unsigned c, int d, struct timespec *e), c, d, e)
WRAP(ssize_t, send, SYS_sendto, (int a, const void *b, size_t c, int d), c, d)
WRAP(ssize_t, sendmsg, SYS_sendmsg, (int a, const struct msghdr *b, int c), c)
WRAP(int, sendmmsg, SYS_sendmmsg, (int a, struct mmsghdr *b, unsigned c, int d), c, d)
WRAP(ssize_t, sendto, SYS_sendto, (int a, const void *b, size_t c, int d, __CONST_SOCKADDR_ARG e, socklen_t f),
     c, d, e, f)

WRAP_READ(sendfile, SYS_sendfile, b, d, (int a, int b, off_t *c, size_t d), c, d)
WRAP_READ(sendfile64, SYS_sendfile, b, d, (int a, int b, off64_t *c, size_t d), c, d)
WRAP_COPY(splice, SYS_splice)
WRAP_COPY(copy_file_range, SYS_copy_file_range)

/* With _FORTIFY_SOURCE programs call these, which would bypass the wrappers. */
WRAP_READ(__read_chk, SYS_read, a, c, (int a, void *b, size_t c, size_t d), c, d)
WRAP_READ(__pread_chk, SYS_pread64, a, c, (int a, void *b, size_t c, off_t d, size_t e), c, d, e)
WRAP_READ(__pread64_chk, SYS_pread64, a, c, (int a, void *b, size_t c, off_t d, size_t e), c, d, e)
WRAP(ssize_t, __recv_chk, SYS_recvfrom, (int a, void *b, size_t c, size_t d, int e), c, d, e)
WRAP(ssize_t, __recvfrom_chk, SYS_recvfrom, (int a, void *b, size_t c, size_t d, int e, __SOCKADDR_ARG f, socklen_t *g),
     c, d, e, f, g)
// NOLINTEND(readability-identifier-naming,readability-redundant-declaration)
/* clang-format on */
