/* Finds out how the C library lays out what the agent has to read. No offset is compiled in. */
#include "cairn/status.h"
#include "foundation/os/rank/symbols.h"
#include "transparent/image/agent/parts.h"

#include <gnu/libc-version.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>

/* Before glibc 2.34 no symbol has the size of a thread's structure. Those releases have 2304 bytes,
 * and the functions that get a copy read only this many. */
#define OLD_THREAD_BYTES 2048
#define UNUSED_ID        (CAIRN_ID_LIMIT + 1)
#define RSEQ_BYTES       32

/* glibc has these from 2.35 on. */
extern const ptrdiff_t __rseq_offset __attribute__((weak)); // NOLINT(readability-identifier-naming): glibc's
extern const unsigned __rseq_size __attribute__((weak));    // NOLINT(readability-identifier-naming): glibc's

static size_t thread_bytes, id_offset;

bool cairn_library_is_at_least(const char *release)
{
    return strverscmp(gnu_get_libc_version(), release) >= 0;
}

/* ---------------------------------------------------------------- the structure of a thread */

size_t cairn_library_thread_bytes(void)
{
    return thread_bytes;
}

int32_t cairn_library_thread_id(pthread_t thread)
{
    return *(const volatile int32_t *)(thread + id_offset);
}

/* Before glibc 2.43, a detached thread has a pointer to itself. */
pthread_t cairn_library_copy_thread(pthread_t thread, int32_t id, void *space)
{
    uintptr_t *words = memcpy(space, (const void *)thread, thread_bytes);

    for (size_t i = 0; i < thread_bytes / sizeof *words; i++) {
        words[i] = words[i] == thread ? (uintptr_t)space : words[i];
    }
    memcpy((char *)space + id_offset, &id, sizeof id);
    return (pthread_t)space;
}

/* glibc exports the size for debuggers. */
static bool find_thread_bytes(void)
{
    const uint32_t *exported = cairn_symbols_search(_DYNAMIC, "_thread_db_sizeof_pthread", NULL);

    thread_bytes = exported != NULL ? *exported : cairn_library_is_at_least("2.34") ? 0 : OLD_THREAD_BYTES;
    return thread_bytes > 0 && cairn_is_readable((const void *)pthread_self(), thread_bytes);
}

/* The id of a thread's clock is computed from the thread's id. So the id's place is the word that
 * changes the clock of a copy. This also shows that glibc accepts such a copy. */
static bool find_thread_id(void)
{
    const pthread_t self = pthread_self();
    const int32_t id = (int32_t)CAIRN_SYSTEM_CALL(SYS_gettid);
    void *space = CAIRN_SPACE_FOR_THREAD();
    clockid_t clock = 0;

    for (id_offset = 0; id_offset + sizeof id <= thread_bytes; id_offset += sizeof id) {
        if (cairn_library_thread_id(self) == id &&
            CAIRN_NEXT(pthread_getcpuclockid)(cairn_library_copy_thread(self, UNUSED_ID, space), &clock) == 0 &&
            ~(clock >> 3) == UNUSED_ID) {
            return true;
        }
    }
    return false;
}

/* The kernel clears this word when the thread exits. Up to glibc 2.42 it is the id itself, and
 * later a state. */
static bool shows_exits(void)
{
    const int32_t *word = NULL;

    (void)CAIRN_SYSTEM_CALL(SYS_prctl, PR_GET_TID_ADDRESS, &word);
    return word == NULL || *word > 0;
}

/* ---------------------------------------------------------------- restartable sequences */

/* The second word has the number of the processor while the area is registered. */
cairn_rseq cairn_library_rseq(void)
{
    if (&__rseq_size == NULL || __rseq_size == 0) {
        return (cairn_rseq){0};
    }
    const uint64_t area = cairn_arch_thread_pointer() + (uint64_t)__rseq_offset;
    return (cairn_rseq){((const int32_t *)area)[1] >= 0 ? area : 0, __rseq_size < RSEQ_BYTES ? RSEQ_BYTES : __rseq_size,
                        CAIRN_ARCH_RSEQ_SIGNATURE};
}

/* The kernel answers EBUSY only if it has the same address, size and signature. */
static bool knows_rseq(void)
{
    const cairn_rseq rseq = cairn_library_rseq();

    return rseq.area == 0 || CAIRN_SYSTEM_CALL(CAIRN_SYS_RSEQ, rseq.area, rseq.bytes, 0, rseq.signature) == -EBUSY;
}

/* ---------------------------------------------------------------- condition variables */

/* Returns the index of a byte times 256, plus the bit in it that marks CLOCK_MONOTONIC. Returns 0
 * unless two new variables with different clocks differ in just one bit. Another library's
 * constructor may wait on a variable before the agent has started. */
static size_t clock_bit(void)
{
    static _Atomic size_t known;

    if (known == 0) {
        const __typeof__(&pthread_cond_init) initialize =
            CAIRN_NEXT_VERSION(pthread_cond_init, CAIRN_ARCH_GLIBC("2.3.2"));
        union {
            pthread_cond_t condition;
            unsigned char bytes[sizeof(pthread_cond_t)];
        } plain = {0}, monotonic = {0};
        pthread_condattr_t attributes;
        size_t found = 0;
        int count = 0;

        (void)pthread_condattr_init(&attributes);
        (void)initialize(&plain.condition, &attributes);
        (void)pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
        (void)initialize(&monotonic.condition, &attributes);
        for (size_t i = 0; i < sizeof plain.bytes; i++) {
            const unsigned bits = (unsigned)monotonic.bytes[i] & ~(unsigned)plain.bytes[i];

            count += __builtin_popcount(plain.bytes[i] ^ monotonic.bytes[i]);
            found = bits != 0 ? (i * 256) + bits : found;
        }
        known = count == 1 ? found : 0;
    }
    return known;
}

clockid_t cairn_library_clock_of(const pthread_cond_t *condition)
{
    const size_t bit = clock_bit();

    return (((const volatile unsigned char *)condition)[bit / 256] & bit) != 0 ? CLOCK_MONOTONIC : CLOCK_REALTIME;
}

/* ---------------------------------------------------------------- the verdict */

/* The library leaves its own signals out of a full set, so that no program blocks them. */
static bool reserves_signals(void)
{
    const uint64_t own = CAIRN_SIGNAL_BIT(CAIRN_CUT_SIGNAL) | CAIRN_SIGNAL_BIT(CAIRN_CANCEL_SIGNAL);
    sigset_t all;

    return CAIRN_NEXT(sigfillset)(&all) == 0 && (all.__val[0] & own) == 0;
}

static const char *find_obstacle(void)
{
    if (!find_thread_bytes() || !find_thread_id()) {
        return "Cairn cannot find where it keeps the id of a thread";
    }
    if (!shows_exits()) {
        return "Cairn cannot tell whether one of its threads has exited";
    }
    if (!reserves_signals()) {
        return "it does not reserve the signals 32 and 33";
    }
    if (!knows_rseq()) {
        return "Cairn cannot find how it has registered restartable sequences (rseq)";
    }
    if (!cairn_linker_examine()) {
        return "Cairn cannot find where it keeps the inode of a loaded library";
    }
    return clock_bit() == 0 ? "Cairn cannot find where it keeps the clock of a condition variable" : NULL;
}

void cairn_library_verify(void)
{
    const char *obstacle = find_obstacle();
    char text[sizeof cairn_self.control->refusal.text];

    if (obstacle != NULL) {
        (void)snprintf(text, sizeof text,
                       "%.100s cannot be saved with its C library, glibc %s: %s. Use a newer release of Cairn, or "
                       "another C library",
                       program_invocation_short_name, gnu_get_libc_version(), obstacle);
        cairn_agent_end_run(CAIRN_EXIT_USAGE, text);
    }
}
