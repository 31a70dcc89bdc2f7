/* The steps that make the rest of an interrupted system call. */
#include "foundation/arch/arch.h"

#include <string.h>

#define NO_NUMBER (-1)

_Static_assert(offsetof(cairn_arch_rest, done) == 72 && offsetof(cairn_arch_rest, stack) == 104,
               "the assembly has these offsets");

extern const char cairn_continue_step[], cairn_continue_result[];

/* RBX points to the cairn_arch_rest. The two escapes tell an unwinder that the return address and
 * RBX are at its start, so a thread that waits here can be cancelled. */
__asm__(".pushsection .text\n"
        ".globl cairn_continue_step, cairn_continue_result\n"
        ".hidden cairn_continue_step, cairn_continue_result\n"
        "cairn_continue_step:\n"
        "    .cfi_startproc\n"
        "    .cfi_def_cfa %rsp, 0\n"
        "    .cfi_escape 0x10, 16, 2, 0x73, 0\n"
        "    .cfi_escape 0x10, 3, 2, 0x73, 8\n"
        "    syscall\n"
        "cairn_continue_result:\n"
        "    test %rax, %rax; jle 1f\n"
        "    add %rax, 72(%rbx)\n"
        "    cmp %rax, 80(%rbx); jne 1f\n"
        "    movq $0, 80(%rbx)\n"
        "    mov 64(%rbx), %rax; mov 88(%rbx), %rsi; mov 96(%rbx), %rdx\n"
        "    jmp cairn_continue_step\n"
        "1:  cmpq $0, 72(%rbx); cmovne 72(%rbx), %rax\n"
        "    mov 16(%rbx), %rdi; mov 24(%rbx), %rsi; mov 32(%rbx), %rdx\n"
        "    mov 40(%rbx), %r10; mov 48(%rbx), %r8; mov 56(%rbx), %r9\n"
        "    mov (%rbx), %r11; .cfi_register %rip, %r11\n"
        "    mov %rbx, %rcx\n"
        "    mov 8(%rbx), %rbx; .cfi_same_value %rbx\n"
        "    movq $0, 104(%rcx)\n"
        "    jmp *%r11\n"
        "    .cfi_endproc\n"
        ".popsection\n");

/* RCX has the address behind the instruction. */
cairn_arch_rest cairn_arch_begin_rest(const ucontext_t *context, const cairn_arch_call *call)
{
    const greg_t *registers = context->uc_mcontext.gregs;
    cairn_arch_rest rest = {.return_address = registers[REG_RCX],
                            .kept = registers[REG_RBX],
                            .number = call->number,
                            .stack = registers[REG_RSP]};

    memcpy(rest.arguments, call->arguments, sizeof rest.arguments);
    return rest;
}

static void set_arguments(greg_t *registers, const long arguments[static 6])
{
    static const int argument_registers[6] = {REG_RDI, REG_RSI, REG_RDX, REG_R10, REG_R8, REG_R9};

    for (int i = 0; i < 6; i++) {
        registers[argument_registers[i]] = arguments[i];
    }
}

void cairn_arch_take_step(ucontext_t *context, cairn_arch_rest *rest, const long arguments[static 6])
{
    greg_t *registers = context->uc_mcontext.gregs;

    set_arguments(registers, arguments);
    registers[REG_RAX] = rest->number;
    registers[REG_RBX] = (greg_t)rest;
    registers[REG_RIP] = (greg_t)cairn_continue_step;
    registers[REG_RCX] = (greg_t)cairn_continue_result;
    registers[REG_R11] = registers[REG_EFL];
}

void cairn_arch_forget_call(ucontext_t *context)
{
    context->uc_mcontext.gregs[REG_RCX] = 0;
}

void cairn_arch_end_rest(ucontext_t *context, cairn_arch_rest *rest, long result)
{
    greg_t *registers = context->uc_mcontext.gregs;

    set_arguments(registers, rest->arguments);
    registers[REG_RAX] = rest->done > 0 ? rest->done : result;
    registers[REG_RIP] = rest->return_address;
    registers[REG_RBX] = rest->kept;
    cairn_arch_forget_call(context); /* or a later cut would take the result for its own doing */
    rest->stack = 0;
}

static cairn_arch_rest *rest_at(const ucontext_t *context, const char *label)
{
    const greg_t *registers = context->uc_mcontext.gregs;

    return registers[REG_RIP] == (greg_t)label ? (cairn_arch_rest *)registers[REG_RBX] : NULL;
}

cairn_arch_rest *cairn_arch_rest_before_step(const ucontext_t *context)
{
    return rest_at(context, cairn_continue_step);
}

cairn_arch_rest *cairn_arch_rest_after_step(const ucontext_t *context)
{
    return rest_at(context, cairn_continue_result);
}

/* ---------------------------------------------------------------- the number of a call */

/* Of `mov $N, %eax` or `xor %eax, %eax` that ends here. With a prefix the same bytes set R8. */
static long number_loaded_before(const unsigned char *end, const greg_t *registers)
{
    uint32_t number = 0;

    memcpy(&number, end - 4, sizeof number);
    if (end[-5] == 0xb8 && number < 1024 && (end[-6] != 0x41 || registers[REG_R8] != number)) {
        return number;
    }
    return end[-2] == 0x31 && end[-1] == 0xc0 && end[-3] != 0x45 ? 0 : NO_NUMBER;
}

/* The C library loads the number last, or before one argument that it has kept on the stack. */
long cairn_arch_find_number(const ucontext_t *context, bool (*is_readable)(const void *data, size_t bytes))
{
    const greg_t *registers = context->uc_mcontext.gregs;
    const unsigned char *end = (const unsigned char *)registers[REG_RIP] - X86_SYSCALL_BYTES;

    if (!is_readable(end - 11, 11 + X86_SYSCALL_BYTES) || end[0] != 0x0f || end[1] != 0x05) {
        return NO_NUMBER;
    }
    if (end[-4] == 0x8b && (end[-3] == 0x7c || end[-3] == 0x74) && end[-2] == 0x24) { /* into RDI or RSI */
        end -= end[-5] == 0x48 ? 5 : 4;
    }
    return number_loaded_before(end, registers);
}
