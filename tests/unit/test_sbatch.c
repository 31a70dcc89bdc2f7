/* What `cairn sbatch` reads: sbatch's options, scripts, dependencies and the output of Slurm. */
#include "command/cli/sbatch/dependency.h"
#include "command/cli/sbatch/job/clock.h"
#include "command/cli/sbatch/request.h"
#include "command/cli/sbatch/submission.h"
#include "command/supervisor/output/notices.h"
#include "foundation/base/text.h"
#include "support/unit.h"

#include <math.h>

/* `expected` has the items, each followed by a bar. */
static void expect_list(const cairn_strings *list, const char *expected)
{
    char all[1000] = "";

    for (size_t i = 0; i < list->count; i++) {
        (void)cairn_text_append(all, sizeof all, "%s|", list->items[i]);
    }
    if (strcmp(all, expected) != 0) {
        printf("\n%s instead of %s\n", all, expected);
    }
    CU_ASSERT_STRING_EQUAL(all, expected);
}

static void expect_words(const char *const *words, size_t script, const char *passed, const char *seen)
{
    batch_request request = {0};

    CU_ASSERT_EQUAL(request_read_words(&request, words), script);
    expect_list(&request.passed, passed);
    expect_list(&request.seen, seen);
    request_discard(&request);
}

static void options_end_at_the_script(void)
{
    expect_words(CAIRN_ARGV("-N2", "-J", "job.sh", "job.sh", "--wait"), 3, "-N2|-J|job.sh|",
                 "nodes=2|job-name=job.sh|");
    expect_words(CAIRN_ARGV("--resume", "7", "--force", "--start-over", "-N2"), 5, "-N2|", "resume=7|nodes=2|");
    expect_words(CAIRN_ARGV("--exclusive", "job.sh"), 1, "--exclusive|", "exclusive=|");
    expect_words(CAIRN_ARGV("--time", "5", "--part=a", "job.sh"), 3, "--time|5|--part=a|", "time=5|partition=a|");
    expect_words(CAIRN_ARGV("-koff", "-k", "job.sh"), 2, "-koff|-k|", "no-kill=|");
    expect_words(CAIRN_ARGV("--of-a-site", "value", "--flag", "--", "-x"), 4, "--of-a-site|value|--flag|", "");
}

static void some_options_are_withheld(void)
{
    expect_words(CAIRN_ARGV("-vWHd", "afterok:1", "--sig=USR1", "--wait-all-nodes=1"), 4, "-v|--wait-all-nodes=1|",
                 "verbose=|wait=|hold=|dependency=afterok:1|signal=USR1|wait-all-nodes=1|");
    expect_words(CAIRN_ARGV("--no-requeue", "--requeue", "--array"), 3, "--no-requeue|--requeue|--array|", "requeue=|");
}

static void directives_keep_their_meaning(void)
{
    batch_request request = {0};

    request_read_script(&request, "#!/bin/sh\n#SBATCH -N 2  # --hold\n\n  # indented\n#SBATCH -W -J 'a \"b' -o x\\#\n"
                                  "#CAIRN --interval '1 m'\n#cairn dir=/\ndate\n#SBATCH --hold\n#PBS -q a\n");
    expect_list(&request.passed, "#SBATCH -N 2  # --hold|#SBATCH -J \"a \\\"b\" -o \"x#\"|#PBS -q a|");
    expect_list(&request.seen, "nodes=2|wait=|job-name=a \"b|output=x#|");
    expect_list(&request.own, "--interval|1 m|");
    CU_ASSERT_FALSE(request.is_heterogeneous);
    request_read_script(&request, "#!/bin/sh\n#SBATCH hetjob\n");
    CU_ASSERT_TRUE(request.is_heterogeneous);
    request_discard(&request);
}

static void variables_are_options(void)
{
    batch_request request = {0};

    request_read_environment(&request, (char *[]){"SBATCH_ARRAY_INX=1-3", "SBATCH_NO_KILL=1", "SBATCH_HOLD=1", "A=b",
                                                  "SLURM_JWT=secret", "SLURM_HINT=x", NULL});
    expect_list(&request.seen, "array=1-3|no-kill=1|");
    expect_list(&request.passed, "SBATCH_NO_KILL=1|SBATCH_HOLD=1|SLURM_HINT=x|");
    request_discard(&request);
}

static void scripts_and_signals_are_checked(void)
{
    batch_signal signal;

    CU_ASSERT_PTR_NULL(request_check_script("#! /bin/sh", 10));
    for (const char *const *text = CAIRN_ARGV("", "date\n", "#!\n", "#!/bin/sh\r\n"); *text != NULL; text++) {
        CU_ASSERT_PTR_NOT_NULL(request_check_script(*text, strlen(*text)));
    }
    CU_ASSERT_PTR_NOT_NULL(request_check_script("#!/bin/sh\n\0", 11));
    CU_ASSERT_TRUE(request_parse_signal("RB:sigusr1@300", &signal));
    CU_ASSERT_TRUE(signal.number == SIGUSR1 && signal.seconds == 300 && signal.is_for_script);
    CU_ASSERT_TRUE(request_parse_signal("12", &signal) && signal.seconds == 60 && !signal.is_for_script);
    for (const char *const *text = CAIRN_ARGV("", "B:", "USR", "USR1@", "USR1@65536", "99"); *text != NULL; text++) {
        CU_ASSERT_FALSE(request_parse_signal(*text, &signal));
    }
}

static void fields_survive_in_a_script(void)
{
    batch_submission submission = {.name = "a", .cairn = "/a b/cairn"};
    cairn_pack text = {0};

    cairn_strings_add(&submission.arguments, "x\\n\n\r=\xff");
    submission_wrap(&submission, &text);
    FIELDS_FREE(&submission);
    CU_ASSERT_EQUAL(fields_parse(FIELDS_OF(&submission), cairn_pack_string(&text), "#cairn ", "script", NULL),
                    CAIRN_OK);
    CU_ASSERT_TRUE(fields_equal(submission.name, "a") && fields_equal(submission.cairn, "/a b/cairn"));
    expect_list(&submission.arguments, "x\\n\n\r=\xff|");
    CU_ASSERT_EQUAL(fields_parse(FIELDS_OF(&submission), "format=2\n", "", "file", NULL), CAIRN_E_VERSION);
    CU_ASSERT_EQUAL(fields_parse(FIELDS_OF(&submission), "job=1\n", "", "file", NULL), CAIRN_E_CORRUPT);
    FIELDS_FREE(&submission);
    free(text.data);
}

/* `expected` has the lines that are written for a state that was read from `text`. */
static void expect_state(const char *text, const char *expected)
{
    batch_state state = {0};
    cairn_strings lines = {0};

    CU_ASSERT_EQUAL(fields_parse(FIELDS_OF(&state), text, "", "state", NULL), CAIRN_OK);
    fields_list(FIELDS_OF(&state), 0, &lines);
    expect_list(&lines, expected);
    cairn_strings_free(&lines);
    FIELDS_FREE(&state);
}

static void a_state_keeps_its_meaning(void)
{
    expect_state("format=1\n", "restarts=0|idle=0|lead=0|used=0|longest=0|");
    expect_state("format=1\nstatus=0\nprogress=\n", "restarts=0|status=0|idle=0|progress=|lead=0|used=0|longest=0|");
    expect_state("format=1\nlater=b\nlink=2\njobs=x\nlink=1\nlater=a\njob=3\njob=4\n",
                 "job=3|restarts=0|idle=0|link=2|link=1|lead=0|used=0|longest=0|later=b|jobs=x|later=a|");
}

static void paths_follow_a_move(void)
{
    static const char text[] =
        "format=1\ncwd=/old\nsbatch=--chdir=/old/a\nscript=/old/b\nargument=/old/c\nlater=/old/d\n";
    batch_submission submission = {.dir = "/old/D"};
    cairn_workdir workdir = {.place = "/new", .moves = 1};
    cairn_strings lines = {0};

    cairn_strings_add(&workdir.names, "/old");
    CU_ASSERT_EQUAL(fields_parse(FIELDS_OF(&submission), text, "", "submission", NULL), CAIRN_OK);
    fields_follow_move(FIELDS_OF(&submission), &workdir);
    fields_list(FIELDS_OF(&submission), 0, &lines);
    expect_list(&lines, "cwd=/new|dir=/new/D|sbatch=--chdir=/new/a|script=/old/b|argument=/old/c|later=/new/d|");
    cairn_strings_free(&lines);
    cairn_workdir_free(&workdir);
    FIELDS_FREE(&submission);
}

static void a_line_without_a_value_is_absent(void)
{
    cairn_strings lines = {0};

    cairn_strings_add(&lines, "job");
    CU_ASSERT_PTR_NULL(request_value(&lines, "job"));
    cairn_strings_free(&lines);
}

static void the_stored_sample_is_read(void)
{
    batch_submission submission = {0};

    CU_ASSERT_EQUAL(submission_unwrap(CAIRN_SAMPLES "/queued.sbatch", &submission, NULL), CAIRN_OK);
    expect_list(&submission.script, "#!/bin/sh|#SBATCH -N2|mpirun ./solver \"$1\"|");
    expect_list(&submission.arguments, "a\nb|");
    expect_list(&submission.common.unknown, "");
    CU_ASSERT_EQUAL(submission_lead(&submission), 120);
    FIELDS_FREE(&submission);
}

static void replace_12(dependency *term, void *context)
{
    (void)context;
    if (term->id[0] == '\0' || strcmp(term->id, "12") == 0) {
        (void)snprintf(term->id, sizeof term->id, term->is_array ? "99" : "13");
    }
}

static void dependencies_are_rewritten(void)
{
    static const char *const cases[][2] = {
        {"afterok:11:12,after:12+5", "afterok:11,afterok:13,after:12+5"},
        {"12", "afterany:13"},
        {"afterok:12(unfulfilled)?afternotok:12_*(failed)", "afterok:13?afternotok:99"},
        {"singleton(unfulfilled)", "singleton,afterany:13"},
        {"singleton,afterany:12", "singleton,afterany:13"},
        {"singleton,afterany:13", NULL},
        {"afterok:120,afterok:12_1", NULL},
        {"afterok:12,afterok:", NULL},
        {"(null)", NULL},
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        cairn_pack result = {0};
        const bool is_changed = dependency_rewrite(cases[i][0], replace_12, NULL, &result);

        CU_ASSERT_STRING_EQUAL(is_changed ? (char *)result.data : "", cases[i][1] != NULL ? cases[i][1] : "");
        free(result.data);
    }
}

static void slurm_is_understood(void)
{
    static const char ended[] =
        "abcslurmstepd-moss: error: *** JOB 7 ON moss CANCELLED AT 2024 DUE TO PREEMPTION ***\n";
    char id[CAIRN_JOB_ID_BYTES];
    char cluster[CAIRN_JOB_WORD_BYTES];
    cairn_scheduler_job job;

    slurm_parse_job(
        "JobId=7\n   Priority=0 Account=(null) QOS= JobState=COMPLETING Reason=None\n   Requeue=0 Restarts=3\n"
        "   PreemptTime=None\n   ExcNodeList=a\n   NodeList=b[1-2]\n   WorkDir=/a b\n",
        &job);
    CU_ASSERT_TRUE(job.is_held && job.forbids_requeue && job.restarts == 3 && !job.is_interrupted);
    CU_ASSERT_TRUE(job.account[0] == '\0' && job.qos[0] == '\0' && slurm_job_is_active(&job));
    CU_ASSERT_STRING_EQUAL(job.nodes, "b[1-2]");
    CU_ASSERT_STRING_EQUAL(job.workdir, "/a b");
    slurm_parse_job("JobState=COMPLETING StartTime=2024-05-17T09:30:00 PreemptTime=2024-05-17T09:00:00", &job);
    CU_ASSERT_FALSE(job.is_interrupted);
    slurm_parse_job("JobState=COMPLETING Reason=TimeLimit", &job);
    CU_ASSERT_TRUE(job.is_interrupted);
    CU_ASSERT_TRUE(slurm_parse_submitted("3 hours are left\nSubmitted batch job 17 on cluster b\n", id, cluster));
    CU_ASSERT_TRUE(strcmp(id, "17") == 0 && strcmp(cluster, "b") == 0);
    CU_ASSERT_FALSE(slurm_parse_submitted("3 hours are left\n", id, cluster));
    CU_ASSERT_TRUE(slurm_is_id("12_3") && !slurm_is_id("12_") && !slurm_is_id("../1"));
    CU_ASSERT_EQUAL(cairn_notices_find(ended, "7", true), 3);
    CU_ASSERT_EQUAL(cairn_notices_find(ended, "77", false), strlen(ended));
}

#define CLOCK(limit, total, signal)                                                                                    \
    (&(job_clock){.end = (limit), .length = (limit), .total_end = (total), .lead = 120, .signal_seconds = (signal)})

static void short_jobs_have_time_to_compute(void)
{
    CU_ASSERT_EQUAL(job_clock_stop(CLOCK(60, HUGE_VAL, 0)), 45);
    CU_ASSERT_EQUAL(job_clock_stop(CLOCK(3600, HUGE_VAL, 0)), 3480);
    CU_ASSERT_TRUE(isinf(job_clock_stop(CLOCK(HUGE_VAL, HUGE_VAL, 0))));
    CU_ASSERT_EQUAL(job_clock_stop(CLOCK(HUGE_VAL, 60, 0)), 45);
}

static void all_of_a_grace_time_is_for_the_snapshot(void)
{
    job_clock *const preempted = CLOCK(3600, HUGE_VAL, 0);

    preempted->end = 60;
    CU_ASSERT_TRUE(job_clock_stop(preempted) < 0);
}

static void only_the_last_start_gets_the_signal(void)
{
    CU_ASSERT_TRUE(isinf(job_clock_signal(CLOCK(3600, 7200, 300))));
    CU_ASSERT_TRUE(isinf(job_clock_signal(CLOCK(HUGE_VAL, HUGE_VAL, 300))));
    CU_ASSERT_EQUAL(job_clock_signal(CLOCK(3600, 3700, 300)), 3300); /* the rest is not worth a start */
    CU_ASSERT_EQUAL(job_clock_signal(CLOCK(7200, 3600, 60)), 3450);
    CU_ASSERT_EQUAL(job_clock_signal(CLOCK(60, 60, 300)), 22.5);
}

static void total_times_are_unambiguous(void)
{
    double seconds = 0;

    CU_ASSERT_TRUE(submission_parse_total_time("1d2h", &seconds) && lround(seconds) == 26 * 3600);
    CU_ASSERT_TRUE(submission_parse_total_time("2-01:00:30", &seconds) && lround(seconds) == (49 * 3600) + 30);
    CU_ASSERT_TRUE(submission_parse_total_time("unlimited", &seconds) && isinf(seconds));
    for (const char *const *text = CAIRN_ARGV("", "60", "12:00", "1-12", "0s", "0:0:0", "1h:2:3"); *text != NULL;
         text++) {
        CU_ASSERT_FALSE(submission_parse_total_time(*text, &seconds));
    }
}

UNIT_MAIN("sbatch", {"options end at the script", options_end_at_the_script},
          {"some options are withheld", some_options_are_withheld},
          {"directives keep their meaning", directives_keep_their_meaning},
          {"variables are options", variables_are_options},
          {"scripts and signals are checked", scripts_and_signals_are_checked},
          {"fields survive in a script", fields_survive_in_a_script},
          {"a state keeps its meaning", a_state_keeps_its_meaning}, {"paths follow a move", paths_follow_a_move},
          {"a line without a value is absent", a_line_without_a_value_is_absent},
          {"the stored sample is read", the_stored_sample_is_read},
          {"dependencies are rewritten", dependencies_are_rewritten}, {"Slurm is understood", slurm_is_understood},
          {"short jobs have time to compute", short_jobs_have_time_to_compute},
          {"all of a grace time is for the snapshot", all_of_a_grace_time_is_for_the_snapshot},
          {"only the last start gets the signal", only_the_last_start_gets_the_signal},
          {"total times are unambiguous", total_times_are_unambiguous})
