/* A function of the program's library that the front does not have would see one rank, or an MPI
 * that has not started. So its name gets a stub that ends the job. Which names those are is known
 * only at run time, so the stubs are numbered. */
#include "transparent/chooser/parts.h"

#include "transparent/chooser/front.h"

#define STUB_COUNT 2048 /* MPICH 5 has 1,500 names */
#define STUB_BYTES 16
#define QUOTE(x)   #x
#define TEXT(x)    QUOTE(x)

static const char *names[STUB_COUNT];
static size_t name_count;
static __typeof__(cairn_front_lacks) *report;

extern char chooser_stubs[] __attribute__((visibility("hidden")));
void chooser_stub_called(size_t number);

/* clang-format off */
__asm__(".pushsection .text\n"
        ".balign " TEXT(STUB_BYTES) "\n"
        "chooser_stubs:\n"
        ".set stub_number, 0\n"
        ".rept " TEXT(STUB_COUNT) "\n"
        "    endbr64\n"
        "    mov $stub_number, %edi\n"
        "    jmp chooser_stub_called\n"
        "    .balign " TEXT(STUB_BYTES) "\n"
        "    .set stub_number, stub_number + 1\n"
        ".endr\n"
        ".popsection\n");
/* clang-format on */

void chooser_stub_called(size_t number)
{
    report(names[number] != NULL ? names[number] : "a function of the program's MPI");
}

void *chooser_lacking(const chooser_binding *binding, const char *name)
{
    if (!cairn_mpi_needs_front(binding->family, name)) {
        return NULL;
    }
    *(void **)&report = cairn_symbols_address(&binding->front, "cairn_front_lacks");
    if (name_count == STUB_COUNT - 1) {
        return chooser_stubs + (name_count * STUB_BYTES);
    }
    names[name_count] = name + (name[0] == 'P');
    return chooser_stubs + (name_count++ * STUB_BYTES);
}
