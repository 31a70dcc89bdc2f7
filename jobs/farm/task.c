/* The kinds of tasks. A task applies one kind to one range of numbers. */
#include "farm.h"

__extension__ typedef unsigned __int128 wide;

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

static bool is_palindrome(uint64_t n)
{
    uint64_t reversed = 0;

    for (uint64_t rest = n; rest > 0; rest /= 10) {
        reversed = 10 * reversed + rest % 10;
    }
    return n > 0 && reversed == n;
}

static inline result count_and_sum(uint64_t first, uint64_t end, bool (*counts)(uint64_t))
{
    result found = {{0, 0}};

    for (uint64_t n = first; n < end; n++) {
        if (counts(n)) {
            found.values[0]++;
            found.values[1] += n;
        }
    }
    return found;
}

static result find_primes(uint64_t first, uint64_t end)
{
    return count_and_sum(first, end, is_prime);
}

static result find_palindromes(uint64_t first, uint64_t end)
{
    return count_and_sum(first, end, is_palindrome);
}

static void add(uint64_t total[2], const result *found)
{
    total[0] += found->values[0];
    total[1] += found->values[1];
}

/* The values are a number of terms and its start. Of equally long sequences the lowest start wins. */
static void keep_longest(uint64_t total[2], const result *found)
{
    if (found->values[0] > total[0] || (found->values[0] == total[0] && found->values[1] < total[1])) {
        total[0] = found->values[0];
        total[1] = found->values[1];
    }
}

/* The longest Collatz sequence that starts in the range. From about 10^10 on, terms exceed 64 bits. */
static result find_collatz(uint64_t first, uint64_t end)
{
    result longest = {{0, 0}};

    for (uint64_t start = first > 0 ? first : 1; start < end; start++) {
        uint64_t terms = 1;

        for (wide n = start; n > 1; terms++) {
            n = n % 2 == 0 ? n / 2 : 3 * n + 1;
        }
        keep_longest(longest.values, &(result){{terms, start}});
    }
    return longest;
}

const task_kind farm_kinds[KINDS] = {
    [KIND_PRIMES] = {"primes", {"primes", "sum"}, find_primes, add},
    [KIND_COLLATZ] = {"collatz", {"collatz", "start"}, find_collatz, keep_longest},
    [KIND_PALINDROMES] = {"palindromes", {"palindromes", "total"}, find_palindromes, add},
};

bool farm_has_kind(const farm *f, int kind)
{
    return f->kinds == 0 ? kind == KIND_PRIMES : (f->kinds >> kind & 1) != 0;
}

static uint64_t count_kinds(const farm *f)
{
    return f->kinds == 0 ? 1 : (uint64_t)__builtin_popcountll(f->kinds);
}

/* Tasks are numbered by range, and within a range by kind. */
uint64_t farm_tasks(const farm *f)
{
    uint64_t ranges = f->plan[PLAN_BELOW] / f->plan[PLAN_TASK] + (f->plan[PLAN_BELOW] % f->plan[PLAN_TASK] != 0);

    return ranges * count_kinds(f);
}

int farm_kind_of(const farm *f, uint64_t task)
{
    int kind = -1;

    for (uint64_t left = task % count_kinds(f) + 1; left > 0;) {
        left -= farm_has_kind(f, ++kind);
    }
    return kind;
}

uint64_t *farm_total(farm *f, int kind)
{
    return kind == KIND_PRIMES ? &f->counts[COUNT_PRIMES] : f->totals[kind - 1];
}

answer farm_do(const farm *f, uint64_t task)
{
    const task_kind *kind = &farm_kinds[farm_kind_of(f, task)];
    uint64_t first = task / count_kinds(f) * f->plan[PLAN_TASK];
    uint64_t end = f->plan[PLAN_BELOW] - first > f->plan[PLAN_TASK] ? first + f->plan[PLAN_TASK] : f->plan[PLAN_BELOW];

    if (f->kinds != 0) {
        cairn_event_labelled(f->process, kind->name);
    }
    job_work(f->work);
    return (answer){task, kind->compute(first, end)};
}
