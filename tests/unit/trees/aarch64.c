/* Programs with the state that only aarch64 has. One that this processor cannot run ends before its
 * gate. */
#include "../subject/subject.h"

#include <sched.h>
#include <setjmp.h>
#include <sys/auxv.h>
#include <sys/prctl.h>
#include <sys/socket.h>

#define MOST_VECTOR_BYTES 256
#define SVE_REGISTERS     32
#define PREDICATES        16

static void needs(bool is_there)
{
    if (!is_there) {
        _exit(0);
    }
}

/* ---------------------------------------------------------------- SVE */

typedef struct vectors {
    unsigned char z[SVE_REGISTERS * MOST_VECTOR_BYTES], p[PREDICATES * MOST_VECTOR_BYTES / 8];
} vectors;

static _Atomic int holding;
static _Atomic int is_over;
static _Atomic int handled;

/* The kernel discards most of these registers in a system call, so the thread makes none. */
void hold_vectors(const vectors *from, vectors *to, _Atomic int *count, _Atomic int *flag);
__asm__(
    ".pushsection .text\n.arch_extension sve\n.balign 4\nhold_vectors:\n"
    "stp d8, d9, [sp, -64]!; stp d10, d11, [sp, 16]; stp d12, d13, [sp, 32]; stp d14, d15, [sp, 48]\n"
    "add x4, x0, 8192; add x5, x1, 8192\n"
    ".irp n,0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15\nldr z\\n, [x0, \\n, mul vl]; ldr p\\n, [x4, \\n, mul vl]\n.endr\n"
    ".irp n,16,17,18,19,20,21,22,23,24,25,26,27,28,29,30,31\nldr z\\n, [x0, \\n, mul vl]\n.endr\n"
    "1: ldaxr w6, [x2]; add w6, w6, 1; stlxr w7, w6, [x2]; cbnz w7, 1b\n"
    "2: ldar w6, [x3]; cbz w6, 2b\n"
    ".irp n,0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15\nstr z\\n, [x1, \\n, mul vl]; str p\\n, [x5, \\n, mul vl]\n.endr\n"
    ".irp n,16,17,18,19,20,21,22,23,24,25,26,27,28,29,30,31\nstr z\\n, [x1, \\n, mul vl]\n.endr\n"
    "ldp d10, d11, [sp, 16]; ldp d12, d13, [sp, 32]; ldp d14, d15, [sp, 48]; ldp d8, d9, [sp], 64\n"
    "ret\n.popsection\n");

static void *keep_vectors(void *wanted)
{
    const int setting = wanted != NULL ? prctl(PR_SVE_SET_VL, wanted) : prctl(PR_SVE_GET_VL);
    const size_t bytes = (size_t)setting & PR_SVE_VL_LEN_MASK;
    vectors before;
    vectors after;

    for (size_t i = 0; i < sizeof before; i++) {
        ((unsigned char *)&before)[i] = (unsigned char)((i % 251) + bytes);
    }
    hold_vectors(&before, &after, &holding, &is_over);
    CHECK(setting > 0 && prctl(PR_SVE_GET_VL) == setting);
    CHECK(memcmp(before.z, after.z, SVE_REGISTERS * bytes) == 0 &&
          memcmp(before.p, after.p, PREDICATES * bytes / 8) == 0);
    return NULL;
}

static void count_signal(int signal)
{
    (void)signal;
    handled++;
}

/* The longest vectors do not fit into the context, and the agent moves the frames of handlers. */
static void sve(void)
{
    void *const lengths[] = {NULL, (void *)16, (void *)(MOST_VECTOR_BYTES | PR_SVE_VL_INHERIT)};
    pthread_t threads[3];

    needs((getauxval(AT_HWCAP) & HWCAP_SVE) != 0);
    CHECK(sigaction(SIGHUP, &(struct sigaction){.sa_handler = count_signal, .sa_flags = SA_ONSTACK}, NULL) == 0);
    for (size_t i = 0; i < 3; i++) {
        threads[i] = start_thread(keep_vectors, lengths[i]);
    }
    while (holding < 3) {
        (void)sched_yield();
    }
    gate();
    for (int i = 0; i < 3; i++) {
        CHECK(pthread_kill(threads[i], SIGHUP) == 0);
    }
    while (handled < 3) {
        (void)sched_yield();
    }
    is_over = true;
    for (size_t i = 0; i < 3; i++) {
        (void)join_thread(threads[i]);
    }
}

/* ---------------------------------------------------------------- pointer authentication */

/* With both keys for code: pacia1716 and pacib1716. */
static uint64_t signatures(void)
{
    uint64_t sum = 0;

    for (uint64_t i = 0; i < 8; i++) {
        register uint64_t x17 __asm__("x17") = 0;
        register uint64_t x16 __asm__("x16") = i;

        __asm__ volatile("tbz x16, 0, 1f; hint 8; b 2f; 1: hint 10; 2:" : "+r"(x17) : "r"(x16));
        sum = (sum << 8U) ^ (x17 >> 48U);
    }
    return sum;
}

// NOLINTNEXTLINE(misc-no-recursion): each level has a signed return address
__attribute__((noinline, target("branch-protection=pac-ret"))) static int descend(int depth)
{
    volatile int kept = depth;

    if (depth == 0) {
        gate();
    }
    return depth == 0 ? 0 : descend(depth - 1) + kept;
}

static void *sign_later(void *release)
{
    CHECK(read(*(int *)release, &(char){0}, 1) == 0);
    return (void *)signatures();
}

static void signs(bool is_on)
{
    const uint64_t before = signatures();
    int release[2];

    CHECK((before != 0) == is_on && pipe(release) == 0);
    const pthread_t thread = start_thread(sign_later, release);
    CHECK(descend(8) == 36 && signatures() == before);
    CHECK(close(release[1]) == 0 && (uint64_t)join_thread(thread) == before);
}

static void keys(void)
{
    needs((getauxval(AT_HWCAP) & HWCAP_PACA) != 0);
    signs(true);
}

/* For a process that its owner cannot trace. */
static void keys_off(void)
{
    needs((getauxval(AT_HWCAP) & HWCAP_PACA) != 0);
    signs(false);
}

static void *reset_keys(void *unused)
{
    CHECK(prctl(PR_PAC_RESET_KEYS, PR_PAC_APIBKEY, 0L, 0L, 0L) == 0);
    gate();
    return unused;
}

static void own_keys(void)
{
    needs((getauxval(AT_HWCAP) & HWCAP_PACA) != 0);
    (void)join_thread(start_thread(reset_keys, NULL));
}

/* ---------------------------------------------------------------- code and memory */

static sigjmp_buf refused;

static void on_illegal(int signal)
{
    siglongjmp(refused, signal);
}

/* The code is `bti c; mov w0, 7; ret`. Its second instruction is no landing pad. */
static void landing_pads(void)
{
    static const uint32_t instructions[] = {0xd503245f, 0x528000e0, 0xd65f03c0};

    needs((getauxval(AT_HWCAP2) & HWCAP2_BTI) != 0);
    char *code = mmap(NULL, PAGE, PROT_READ | PROT_WRITE | PROT_EXEC | PROT_BTI, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

    CHECK(code != MAP_FAILED && signal(SIGILL, on_illegal) != SIG_ERR);
    memcpy(code, instructions, sizeof instructions);
    __builtin___clear_cache(code, code + sizeof instructions);
    gate();
    CHECK(((int (*)(void))code)() == 7);
    if (sigsetjmp(refused, 1) == 0) {
        CHECK(((int (*)(void))(code + 4))() != 7);
    }
}

static void tagged_addresses(void)
{
    needs(prctl(PR_SET_TAGGED_ADDR_CTRL, PR_TAGGED_ADDR_ENABLE, 0L, 0L, 0L) == 0);
    gate();
    CHECK(access((const char *)((uintptr_t) "." | UINT64_C(1) << 60U), F_OK) == 0);
}

static void tagged_memory(void)
{
    needs((getauxval(AT_HWCAP2) & HWCAP2_MTE) != 0);
    CHECK(mmap(NULL, PAGE, PROT_READ | PROT_WRITE | PROT_MTE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0) != MAP_FAILED);
    gate();
}

/* A kernel with 52 bits maps above 48 only on request. */
static void high_addresses(void)
{
    char *high = mmap((void *)(UINT64_C(1) << 51U), PAGE, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

    needs((uintptr_t)high >> 48U == 8);
    *high = 7;
    gate();
    CHECK(*high == 7);
}

/* ---------------------------------------------------------------- the program's own instruction */

static void *write_raw(void *ends)
{
    static char text[1 << 20];
    register long x8 __asm__("x8") = SYS_write;
    register long x0 __asm__("x0") = *(int *)ends;
    register long x1 __asm__("x1") = (long)text;
    register long x2 __asm__("x2") = sizeof text;
    register long x16 __asm__("x16") = 16;
    register long x17 __asm__("x17") = 17;

    __asm__ volatile("svc 0" : "+r"(x0), "+r"(x1), "+r"(x2), "+r"(x8), "+r"(x16), "+r"(x17) : : "memory");
    CHECK(x1 == (long)text && x2 == sizeof text && x8 == SYS_write && x16 == 16 && x17 == 17);
    return (void *)x0;
}

/* It returns what it has written, and no register changes. */
static void raw_write(void)
{
    static char got[1 << 20];
    int ends[2];

    CHECK(socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0);
    const pthread_t thread = start_thread(write_raw, ends);
    CHECK(recv(ends[1], got, 1, MSG_PEEK) == 1);
    gate();
    const long written = (long)join_thread(thread);
    CHECK(written > 0 && close(ends[0]) == 0 && recv(ends[1], got, sizeof got, MSG_WAITALL) == written);
}

int main(int argc, char **argv)
{
    static const struct {
        const char *name;
        void (*run)(void);
    } cases[] = {{"SVE", sve},
                 {"keys", keys},
                 {"keys off", keys_off},
                 {"own keys", own_keys},
                 {"BTI", landing_pads},
                 {"tagged addresses", tagged_addresses},
                 {"MTE", tagged_memory},
                 {"52 bits", high_addresses},
                 {"raw write", raw_write}};

    for (size_t i = 0; argc == 2 && i < sizeof cases / sizeof *cases; i++) {
        if (strcmp(argv[1], cases[i].name) == 0) {
            cases[i].run();
            return 0;
        }
    }
    return 2;
}
