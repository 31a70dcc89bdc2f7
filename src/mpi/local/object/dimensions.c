/* MPI_Dims_create. The standard leaves much open, but a program's results may depend on its grid.
 * So the choice is MPICH's: a prime factor above the square root gets a dimension of its own, and
 * the rest has the least difference between its largest and smallest dimension. */
#include "mpi/local/local.h"

#include <limits.h>
#include <string.h>

#define MAX_FACTORS  31  /* of an int; further dimensions are 1 */
#define MAX_DIVISORS 800 /* of an int, up to its square root */

typedef struct search {
    int divisors[MAX_DIVISORS]; /* in rising order */
    int divisor_count;
    int count;                                 /* of dimensions */
    int trial[MAX_FACTORS], best[MAX_FACTORS]; /* in rising order */
    int spread;                                /* of the best */
} search;

/* Returns the number of prime factors, which are written in rising order. */
static int factorize(int number, int *primes)
{
    int count = 0;

    for (int prime = 2; prime <= number / prime; prime++) {
        for (; number % prime == 0; number /= prime) {
            primes[count++] = prime;
        }
    }
    if (number > 1) {
        primes[count++] = number;
    }
    return count;
}

static void list_divisors(search *state, int number)
{
    int count = 0;

    for (int divisor = 1; divisor <= number / divisor; divisor++) {
        if (number % divisor == 0) {
            state->divisors[count++] = divisor;
        }
    }
    state->divisor_count = count; /* only the last dimension can be larger */
}

/* Tries the ways to spread `rest` over the dimensions from `index` on. Of equals the last one wins,
 * which has the largest small dimensions. */
// NOLINTNEXTLINE(misc-no-recursion): at most MAX_FACTORS deep
static void spread(search *state, int index, int rest, int first_divisor)
{
    if (index == state->count - 1) {
        state->trial[index] = rest;
        if (rest - state->trial[0] <= state->spread) {
            state->spread = rest - state->trial[0];
            memcpy(state->best, state->trial, sizeof state->best);
        }
        return;
    }
    for (int i = first_divisor; i < state->divisor_count; i++) {
        const int divisor = state->divisors[i];
        int left = rest;

        for (int later = index; later < state->count; later++) {
            left /= divisor;
        }
        if (left == 0) {
            return;
        }
        if (rest % divisor == 0) {
            state->trial[index] = divisor;
            spread(state, index + 1, rest / divisor, i);
        }
    }
}

/* Writes at most `wanted` factors of the number in falling order, and returns how many. */
static int choose(int number, int wanted, int *chosen)
{
    int primes[MAX_FACTORS];
    int prime_count = factorize(number, primes);
    int count = 0;

    while (prime_count > 0 && count < wanted - 1 &&
           (prime_count <= wanted - count || primes[prime_count - 1] > number / primes[prime_count - 1])) {
        chosen[count] = primes[--prime_count];
        number /= chosen[count++];
    }
    if (prime_count > 0) {
        search state = {.count = wanted - count, .spread = INT_MAX};

        list_divisors(&state, number);
        spread(&state, 0, number, 0);
        while (state.count > 0) {
            chosen[count++] = state.best[--state.count];
        }
    }
    return count;
}

LOCAL(Dims_create, int processes, int count, int dimensions[])
{
    int chosen[MAX_FACTORS];
    int wanted = 0;

    if (processes < 0 || count < 0 || (count > 0 && dimensions == NULL)) {
        return local_error(count < 0 ? MPI_ERR_DIMS : MPI_ERR_ARG, LOCAL_CALL);
    }
    for (int i = 0; i < count; i++) {
        if (dimensions[i] < 0 || (dimensions[i] > 0 && processes % dimensions[i] != 0)) {
            return local_error(MPI_ERR_DIMS, LOCAL_CALL);
        }
        wanted += dimensions[i] == 0;
        processes /= dimensions[i] > 0 ? dimensions[i] : 1;
    }
    if (wanted == 0 || processes == 0) {
        return processes == 1 || (processes > 0 && count > 0) ? MPI_SUCCESS : local_error(MPI_ERR_DIMS, LOCAL_CALL);
    }
    const int factors = choose(processes, wanted, chosen);

    for (int i = 0, next = 0; i < count; i++) {
        if (dimensions[i] == 0) {
            dimensions[i] = next < factors ? chosen[next++] : 1;
        }
    }
    return MPI_SUCCESS;
}
