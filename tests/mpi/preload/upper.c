/* Libraries that leave the upper halves of vector registers in use, as some do: here the C
 * library's memory, and MPI. */
#include <mpi.h>
#include <stdlib.h>

// NOLINTBEGIN(readability-identifier-naming): as the C library calls them
extern void *__libc_malloc(size_t bytes);
extern void *__libc_calloc(size_t count, size_t bytes);
extern void *__libc_realloc(void *old, size_t bytes);
extern void __libc_free(void *memory);
// NOLINTEND(readability-identifier-naming)

static void use_upper_halves(void)
{
#ifdef __x86_64__
    if (__builtin_cpu_supports("avx2")) {
        __asm__ volatile("vpcmpeqd %%ymm15, %%ymm15, %%ymm15" ::: "xmm15");
    }
#endif
}

void *malloc(size_t bytes)
{
    void *memory = __libc_malloc(bytes);

    use_upper_halves();
    return memory;
}

void *calloc(size_t count, size_t bytes)
{
    void *memory = __libc_calloc(count, bytes);

    use_upper_halves();
    return memory;
}

void *realloc(void *old, size_t bytes)
{
    void *memory = __libc_realloc(old, bytes);

    use_upper_halves();
    return memory;
}

void free(void *memory)
{
    __libc_free(memory);
    use_upper_halves();
}

int MPI_Test(MPI_Request *request, int *flag, MPI_Status *status)
{
    int code = PMPI_Test(request, flag, status);

    use_upper_halves();
    return code;
}

int MPI_Start(MPI_Request *request)
{
    int code = PMPI_Start(request);

    use_upper_halves();
    return code;
}

int MPI_Send(const void *data, int count, MPI_Datatype type, int to, int tag, MPI_Comm comm)
{
    int code = PMPI_Send(data, count, type, to, tag, comm);

    use_upper_halves();
    return code;
}
