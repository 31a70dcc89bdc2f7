/* The world of one seed. It is in shared memory, since each launch is a process that gets killed. */
#ifndef CAIRN_TESTS_SIM_TEMPORARY_WORLD_H
#define CAIRN_TESTS_SIM_TEMPORARY_WORLD_H

#include "foundation/os/path.h"
#include "sim/chance.h"
#include "sim/seeds.h"
#include "transparent/journal/journal.h"

#define RUN           "run"
#define THEIRS        "theirs" /* the name and the contents of another job's file */
#define PICTURE_BYTES 8192
#define LARGE_BYTES   2000
#define ROUNDS        6
#define TRACE_BYTES   (1 << 20)

typedef enum counter { RESUMES, KILLS_AFTER_CALL, KILLS_IN_CAIRN, CLEANINGS, STEPS, REFUSALS, COUNTERS } counter;

typedef struct sim_world {
    FILE *trace;
    char *notes; /* TRACE_BYTES for the trace */
    _Atomic size_t note_bytes;
    uint64_t counts[COUNTERS];
    seeds_outcome outcome;
    char dir[CAIRN_PATH_BYTES], work[CAIRN_PATH_BYTES], scratch[CAIRN_PATH_BYTES];
    bool is_script;
    bool is_private;    /* `scratch` is on another file system than DIR */
    bool has_crossings; /* calls move and link nodes between `scratch` and `work` */
    bool prefers_links; /* more calls link and append, and more links and moves succeed */
    bool has_inner_tmp; /* directories named `tmp` are among the outputs */
    bool has_large;     /* some files get no copy, so the disk is never cleaned */
    bool has_undecided; /* steps are killed just before a commit */
    bool is_rebuilt;    /* the script has been resumed in this session */
    unsigned host;
    uint32_t part, steps; /* the part that changes files now; the steps so far */
    uint64_t attempt;
    cairn_journal_position positions[ROUNDS + 2]; /* the last snapshot of each part */
    cairn_journal_position undecided;             /* a later one of `part`, which does not count */
    char picture[PICTURE_BYTES];                  /* what a resume must bring back */
} sim_world;

extern sim_world *world;

/* main.c: the first failure counts. */
void fail(const char *property, const char *format, ...) CAIRN_PRINTF(2, 3);
/* Adds to the trace without a call, which the journal would answer, and so be killed sooner. */
void note(const char *format, ...) CAIRN_PRINTF(1, 2);
/* Prints the notes, while no launch is running. */
void print_notes(void);

/* faults.c: this process and its program are killed before its Nth next change or reply; 0: never.
 * Returns the earlier setting. */
uint64_t kill_after(uint64_t calls);
_Noreturn void kill_launch(void);

/* files.c */
void put_text(const char *path, const char *text);
void take_picture(char picture[static PICTURE_BYTES]);
/* Fails with this property if the files differ from the picture. */
void expect_picture(const char *property, const char *picture);
void change_a_file(chance *dice);

/* launch.c */
typedef enum launch_kind {
    LAUNCH_WORKS,  /* it resumes, changes files and takes snapshots, until it is killed */
    LAUNCH_WAITS,  /* a script resumes while its step is unfinished, and may be killed in that */
    LAUNCH_REFUSED /* another job's file is in the way */
} launch_kind;

void launch(uint32_t part, launch_kind kind, uint64_t seed);
/* As the supervisor does before a session. */
void set_target(uint32_t step);
cairn_status verify(uint32_t part, cairn_error *error);

#endif
