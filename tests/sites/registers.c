/* Keeps values in all registers of AVX, the x87 stack and MXCSR while it moves between processors.
 *
 *   registers GATES STAGES [raw]
 *
 * Each stage prints "stage N", and waits for the file GATES/N in a signal handler that has
 * interrupted the stage before. So the stack has a frame from each processor. A second thread waits
 * with full registers outside any handler. After each gate the program calls a function that the
 * dynamic linker has not bound yet. With "raw" a system call sets the handler. */
#include <math.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#ifdef __x86_64__
typedef struct registers {
    unsigned char vectors[16][32];
    int64_t x87;
    uint32_t mxcsr, usual_mxcsr;
} registers;

static const struct timespec nap = {.tv_nsec = 50000000};
static const char *gates;
static int stage, stages;
static _Atomic int is_over, faults;

#define EACH_VECTOR(text) ".irp n,0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15\n" text "\n.endr\n"

/* Makes the system call with full registers until *until is set, and compares them afterwards. */
static void call_with_registers(int seed, long number, long a, long b, long c, const _Atomic int *until)
{
    registers in = {.x87 = 1234567890123 + seed, .mxcsr = 0x1f80U | (unsigned)(seed % 3 + 1) << 13};
    registers out = {0};

    for (size_t i = 0; i < sizeof in.vectors; i++) {
        in.vectors[i / 32][i % 32] = (unsigned char)(1 + ((i * 7 + (size_t)seed) % 251));
    }
    __asm__ volatile("stmxcsr 524(%0); ldmxcsr 520(%0); fildq 512(%0)\n" EACH_VECTOR(
                         "vmovdqu 32*\\n(%0), %%ymm\\n") "1: mov %2, %%rax; syscall; cmpl $0, (%3); je "
                                                         "1b\n" EACH_VECTOR("vmovdqu %%ymm\\n, 32*\\n(%1)") "fistpq "
                                                                                                            "512(%1); "
                                                                                                            "stmxcsr "
                                                                                                            "520(%1); "
                                                                                                            "ldmxcsr "
                                                                                                            "524(%0); "
                                                                                                            "vzeroupper"
                     :
                     : "r"(&in), "r"(&out), "r"(number), "r"(until), "D"(a), "S"(b), "d"(c)
                     : "rax", "rcx", "r11", "memory", "cc", "xmm0", "xmm1", "xmm2", "xmm3", "xmm4", "xmm5", "xmm6",
                       "xmm7", "xmm8", "xmm9", "xmm10", "xmm11", "xmm12", "xmm13", "xmm14", "xmm15");
    if (memcmp(in.vectors, out.vectors, sizeof in.vectors) != 0 || in.x87 != out.x87 || in.mxcsr != out.mxcsr) {
        printf("wrong registers of %d\n", seed);
        faults++;
    }
}

static void *wait_with_registers(void *unused)
{
    call_with_registers(100, SYS_nanosleep, (long)&nap, 0, 0, &is_over);
    return unused;
}

static void enter_next_stage(void)
{
    static const _Atomic int once = 1;

    call_with_registers(stage, SYS_tgkill, getpid(), syscall(SYS_gettid), SIGUSR1, &once);
}

static double call_new_function(int number)
{
    static volatile double three = 3;

    switch (number) {
    case 1:
        return hypot(three, 4);
    case 2:
        return fdim(8, three);
    default:
        return scalbln(three - 0.5, 1);
    }
}

static bool is_open(int number)
{
    char gate[4096];

    (void)snprintf(gate, sizeof gate, "%s/%d", gates, number);
    return access(gate, F_OK) == 0;
}

static void run_stage(int signal)
{
    const int own = ++stage;

    (void)signal;
    printf("stage %d\n", own);
    while (!is_open(own)) {
        (void)nanosleep(&nap, NULL);
    }
    if (fabs(call_new_function(own) - 5) > 0) {
        printf("wrong result in stage %d\n", own);
        faults++;
    }
    if (own < stages) {
        enter_next_stage();
    }
}

/* Replaces the handler in the action that the kernel has. */
static void set_raw_handler(void)
{
    uint64_t action[4] = {0};

    for (int pass = 0; pass < 2; pass++) {
        register long bytes __asm__("r10") = sizeof(uint64_t);
        long result = SYS_rt_sigaction;

        __asm__ volatile("syscall"
                         : "+a"(result)
                         : "D"(SIGUSR1), "S"(pass == 0 ? NULL : action), "d"(pass == 0 ? action : NULL), "r"(bytes)
                         : "rcx", "r11", "memory");
        action[0] = (uint64_t)run_stage;
    }
}

int main(int count, char **words)
{
    const struct sigaction action = {.sa_handler = run_stage, .sa_flags = SA_NODEFER};
    pthread_t thread;

    if (count < 3 || setvbuf(stdout, NULL, _IOLBF, 0) != 0 || sigaction(SIGUSR1, &action, NULL) != 0 ||
        pthread_create(&thread, NULL, wait_with_registers, NULL) != 0) {
        return 2;
    }
    if (count > 3) {
        set_raw_handler();
    }
    gates = words[1];
    if (is_open(1)) {
        return 3; /* a run that starts over must not pass for a resumed one */
    }
    stages = (int)strtol(words[2], NULL, 10);
    enter_next_stage();
    is_over = 1;
    (void)pthread_join(thread, NULL);
    printf("%d stages, %d faults\n", stage, faults);
    return faults != 0;
}
#else
int main(void)
{
    return 2;
}
#endif
