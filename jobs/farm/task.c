/* A task: to count the primes of a part of the numbers. */
#include "farm.h"

static bool is_prime(uint64_t n)
{
    if (n < 4) {
        return n > 1;
    }
    if (n % 2 == 0 || n % 3 == 0) {
        return false;
    }
    for (uint64_t d = 5; d * d <= n; d += 6) { /* all others are multiples of 2 or 3 */
        if (n % d == 0 || n % (d + 2) == 0) {
            return false;
        }
    }
    return true;
}

answer farm_do(const farm *f, uint64_t task)
{
    uint64_t first = task * f->plan[PLAN_TASK];
    uint64_t end = f->plan[PLAN_BELOW] - first > f->plan[PLAN_TASK] ? first + f->plan[PLAN_TASK] : f->plan[PLAN_BELOW];
    answer found = {.task = task};

    job_work(f->work);
    for (uint64_t n = first; n < end; n++) {
        if (is_prime(n)) {
            found.primes++;
            found.sum += n;
        }
    }
    return found;
}
