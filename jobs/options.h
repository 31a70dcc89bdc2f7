/* How the jobs parse their command lines, from the table that --help prints too. Typed rows are stored
 * in `settings`, and job_next returns the others:
 *
 *   job_options o = job_options_of(&usage, &fault, &settings, argc, argv);
 *   while (job_next(&o)) {
 *       settings.bytes = job_amount(&o, 1);
 *   }
 *
 * Options are parsed before cairn_init, and an error is only recorded then. If a rank exited before
 * the others had started, mpirun would kill rank 0 before it could print the message. */
#ifndef CAIRN_JOBS_OPTIONS_H
#define CAIRN_JOBS_OPTIONS_H

#include "foundation/base/parse.h"
#include "foundation/os/time.h"
#include "foundation/rundir/config.h"
#include "foundation/usage/usage.h"

#include <cairn/cairn.h>
#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

typedef struct job_fault {
    char text[300]; /* empty: none */
} job_fault;

/* The option that was read last, and what is needed to read the next one. */
typedef struct job_options {
    int id;            /* as the usage table has it */
    const char *name;  /* without dashes */
    const char *value; /* NULL: it takes none */
    bool help;         /* --help was asked for, and nothing else counts */

    const cairn_usage *usage;
    cairn_getopt takes;
    job_fault *fault;
    void *settings;
    int argc;
    char **argv;
} job_options;

/* Note the first fault. */
CAIRN_PRINTF(2, 3) static inline void job_wrong(job_fault *fault, const char *format, ...)
{
    va_list arguments;

    if (fault->text[0] != '\0') {
        return;
    }
    va_start(arguments, format);
    (void)vsnprintf(fault->text, sizeof fault->text, format, arguments);
    va_end(arguments);
}

static inline job_options job_options_of(const cairn_usage *usage, job_fault *fault, void *settings, int argc,
                                         char **argv)
{
    job_options o = {.usage = usage, .fault = fault, .settings = settings, .argc = argc, .argv = argv};

    cairn_usage_getopt(&o.takes, usage, "");
    opterr = 0;
    return o;
}

/* getopt_long did not take the word before optind. */
static inline void job_unknown(const job_options *o)
{
    const char *word = o->argv[optind - 1];
    const char *near = cairn_usage_near_option(o->takes.options, word);

    if (near != NULL && strcmp(word + strspn(word, "-"), near) != 0) {
        job_wrong(o->fault, "%s: unknown option; did you mean --%s? See %s --help", word, near, o->usage->name);
    } else {
        job_wrong(o->fault, "%s: unknown option, or its value is missing; see %s --help", word, o->usage->name);
    }
}

/* Returns whether the option in o->id needs no more handling: it is unknown, or typed and now stored. */
static inline bool job_handle(const job_options *o)
{
    const cairn_usage_row *row = cairn_usage_option(o->usage, o->id);
    const bool is_typed = row != NULL && row->type != USAGE_UNTYPED;
    cairn_error error;

    if (o->id == '?') {
        job_unknown(o);
    } else if (is_typed && cairn_usage_store(row, optarg, o->settings, &error) != CAIRN_OK) {
        job_wrong(o->fault, "%s", error.text);
    }
    return o->id == '?' || is_typed;
}

/* Reads the next untyped option. Returns false at the end, where the operands begin at argv[optind]. */
static inline bool job_next(job_options *o)
{
    int index;

    do {
        index = -1;
        o->id = getopt_long(o->argc, o->argv, o->takes.letters, o->takes.options, &index);
    } while (job_handle(o));
    if (o->id == 'h') {
        o->help = true;
        return false;
    }
    if (o->id == -1) {
        if (o->usage->operands == USAGE_NOTHING && optind < o->argc) {
            job_wrong(o->fault, "%s: unexpected argument; see %s --help", o->argv[optind], o->usage->name);
        }
        return false;
    }
    o->name = index >= 0 ? o->takes.options[index].name : cairn_usage_name(o->usage, o->id);
    o->value = optarg;
    return true;
}

/* For a job that has only typed options. Returns whether --help was given. */
static inline bool job_parse(const cairn_usage *usage, job_fault *fault, void *settings, int argc, char **argv)
{
    job_options o = job_options_of(usage, fault, settings, argc, argv);

    (void)job_next(&o);
    return o.help;
}

/* The value as a number of bytes or rows, at least `min`, with an optional K, M or G. */
static inline uint64_t job_amount(const job_options *o, uint64_t min)
{
    const char *at = o->value + strspn(o->value, " \t+");
    uint64_t value = 0;
    const bool is_number = cairn_take_u64(&at, &value);
    const int suffix = toupper((unsigned char)*at);
    const uint64_t unit = suffix == 'K' ? 1000 : suffix == 'M' ? 1000000 : suffix == 'G' ? 1000000000 : 1;

    if (!is_number || at[unit > 1] != '\0' || value > UINT64_C(1000000000000000000) / unit) {
        job_wrong(o->fault, "--%s %s: must be an integer up to 10^18, with an optional K, M or G", o->name, o->value);
    } else if (value * unit < min) {
        job_wrong(o->fault, "--%s %s: must be at least %llu", o->name, o->value, (unsigned long long)min);
    } else {
        return value * unit;
    }
    return min;
}

/* The place of the value among the words of USAGE_CHOICE, from 0. */
static inline int job_choice(const job_options *o)
{
    const char *words = cairn_usage_words(o->usage, o->name);
    int place = 0;

    for (const char *word = words; *word != '\0'; place++) {
        size_t length = strcspn(word, " ");

        if (strlen(o->value) == length && strncmp(word, o->value, length) == 0) {
            return place;
        }
        word += length + (word[length] == ' ');
    }
    job_wrong(o->fault, "--%s %s: must be one of %s", o->name, o->value, words);
    return 0;
}

/* True in a program that no launcher started, and in the launcher's first process: who prints the help. */
static inline bool job_speaks(void)
{
    static const char *const names[] = {"OMPI_COMM_WORLD_RANK", "PMIX_RANK", "PMI_RANK", "SLURM_PROCID"};

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        const char *rank = getenv(names[i]);

        if (rank != NULL) {
            return strcmp(rank, "0") == 0;
        }
    }
    return true;
}

/* What --help asked for, right after getopt_long returned it. The exit status. */
static inline int job_help(const cairn_usage *usage)
{
    return job_speaks() ? cairn_usage_help(usage, optarg) : CAIRN_EXIT_OK;
}

/* For the jobs that use the coordination service, which lives in DIR. */
static inline void job_require_dir(job_fault *fault, const char *job)
{
    if (!cairn_config_is_set(CONFIG_DIR)) {
        job_wrong(fault, "needs a DIR: start it with `cairn run -n 3 -- %s`, or set %s", job,
                  cairn_config_name(CONFIG_DIR));
    }
}

/* Stands for work, so that a run lasts. A signal cuts it short. */
static inline void job_work(uint64_t microseconds)
{
    if (microseconds > 0) {
        cairn_sleep((double)microseconds * 1e-6);
    }
}

/* The way out after a fault, on all processes: process 0 says it, the others wait for that in cairn_finalize. */
static inline int job_refuse(cairn_process *process, const char *job, const job_fault *fault)
{
    if (cairn_id(process) == 0) {
        fprintf(stderr, "%s: %s\n", job, fault->text);
        (void)fflush(stderr);
    }
    (void)cairn_finalize(process);
    return CAIRN_EXIT_JOB_USAGE;
}

/* A bijection of 64 bits with good avalanche (the finalizer of SplitMix64, Steele et al. 2014). */
static inline uint64_t job_mix(uint64_t x)
{
    x += UINT64_C(0x9e3779b97f4a7c15);
    x = (x ^ (x >> 30)) * UINT64_C(0xbf58476d1ce4e5b9);
    x = (x ^ (x >> 27)) * UINT64_C(0x94d049bb133111eb);
    return x ^ (x >> 31);
}

#endif
