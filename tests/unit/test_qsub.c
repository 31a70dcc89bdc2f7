/* What `cairn qsub` reads: the options and directives of Grid Engine and PBS, ids and
 * dependencies. */
#include "command/cli/sbatch/dependency.h"
#include "command/cli/sbatch/submission.h"
#include "foundation/base/text.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "support/unit.h"

#include <sys/stat.h>

extern const cairn_scheduler_submitter cairn_grid_engine_submitter, cairn_pbs_submitter;
#define GRID_ENGINE (&cairn_grid_engine_submitter)
#define PBS         (&cairn_pbs_submitter)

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

static void options_of_grid_engine_are_sorted(void)
{
    batch_request request = {0};

    CU_ASSERT_EQUAL(qsub_read_words(&request, GRID_ENGINE->syntax,
                                    CAIRN_ARGV("-pe", "mpi", "4", "-h", "--cairn-interval", "5m", "-binding", "env",
                                               "linear:1", "-sync", "Y", "-p", "-5", "-t", "1-9:2", "-site", "value",
                                               "-l", "gpu=1,s_rt=60", "-V", "job.sh", "-h")),
                    20);
    expect_list(&request.passed, "-pe|mpi|4|-binding|env|linear:1|-p|-5|-site|value|-l|gpu=1,s_rt=60|-V|");
    expect_list(&request.first, "-h|-t|1-9:2|");
    expect_list(&request.own, "--interval=5m|");
    expect_list(&request.seen, "wait=yes|array=1-9:2|soft-limit=yes|gpus=yes|");
    CU_ASSERT_STRING_EQUAL(request.refusal, "");
    CU_ASSERT_TRUE(qsub_count_tasks("1-9:2") == 5 && qsub_count_tasks("7") == 1 && qsub_count_tasks("0-3%2") == 4);
    (void)qsub_read_words(&request, GRID_ENGINE->syntax, CAIRN_ARGV("-pe", "mpi"));
    CU_ASSERT_STRING_EQUAL(request.refusal, "-pe: a value is missing");
    request_discard(&request);
}

static void options_of_pbs_are_sorted(void)
{
    batch_request request = {0};

    CU_ASSERT_EQUAL(qsub_read_words(&request, PBS->syntax,
                                    CAIRN_ARGV("-Vzlwalltime=5", "-hJ", "1-2", "-W",
                                               "depend=afterok:1,afterany:2,block=true,umask=7", "--", "ls", "-l")),
                    6);
    expect_list(&request.passed, "-V|-l|walltime=5|-W|umask=7|");
    expect_list(&request.first, "-h|-J|1-2|-W|depend=afterok:1,afterany:2|");
    expect_list(&request.seen, "quiet=|array=1-2|dependency=afterok:1,afterany:2|wait=yes|binary=yes|");
    request_discard(&request);
}

static void directives_are_sorted(void)
{
    batch_request request = {0};

    qsub_read_script(&request, GRID_ENGINE->syntax, NULL,
                     "#!/bin/sh\n#$ -clear\n#$ -o 'a b' # -h\n#CAIRN --spares 1\n #$ -h\ntrue\n# other\n"
                     "#$ -N \"c d\" -t 1-2\n#CAIRN --late\n");
    expect_list(&request.passed, "#$ -clear|#$ -o 'a b' # -h|#$ -N \"c d\"|");
    expect_list(&request.first, "-t|1-2|");
    expect_list(&request.own, "--spares|1|");
    CU_ASSERT_STRING_EQUAL(request.refusal, "");
    request_discard(&request);
    qsub_read_script(&request, PBS->syntax, NULL, "#PBS -q \\\nlong\n  #PBS -h -j oe\n# site\ntrue\n#PBS -J 1-2\n");
    expect_list(&request.passed, "#PBS -q long|#PBS -j oe|# site|");
    expect_list(&request.first, "-h|");
    request_discard(&request);
    qsub_read_script(&request, PBS->syntax, "#X", "#X -h\n#X -I\n");
    expect_list(&request.first, "-h|");
    CU_ASSERT_TRUE(cairn_starts_with(request.refusal, "-I: "));
    request_discard(&request);
}

static void expect_header(const cairn_scheduler_submitter *system, const char *script, const char *expected)
{
    batch_request request = {0};

    qsub_read_script(&request, system->syntax, NULL, script);
    expect_list(&request.passed, expected);
    CU_ASSERT_STRING_EQUAL(request.refusal, "");
    request_discard(&request);
}

static void directives_keep_their_order(void)
{
    batch_request request = {0};

    expect_header(GRID_ENGINE, "#$ -S /bin/sh -l h_rt=100\n#$ -t 1-2\n#$ -l h_rt=900\n",
                  "#$ -l h_rt=100|#$ -l h_rt=900|");
    expect_header(GRID_ENGINE, "#$ -h -soft\n#$ -q a\n", "#$ -soft|#$ -q a|");
    expect_header(PBS, "#PBS -hV -v 'A=\"b,c\"' -A ''\n", "#PBS -V -v 'A=\"b,c\"' -A \"\"|");
    qsub_read_script(&request, PBS->syntax, NULL, "#PBS -h -v A=\\\"\\'\n");
    CU_ASSERT_PTR_NOT_NULL(strstr(request.refusal, "both kinds of quotes"));
    request_discard(&request);
}

static void the_header_is_that_of_pbs(void)
{
    expect_header(PBS, ": ${STEPS:=100}\n\f\n#PBS -q a\n : indented\n#PBS -q b\n", "#PBS -q a|");
    (void)setenv("PBS_DPREFIX", "#X", 1);
    expect_header(PBS, "#X -J 1-2 -q a\n#PBS -I\n", "#X -q a|#PBS -I|");
    expect_header(GRID_ENGINE, "#$ -h -q a\n", "#$ -q a|");
    (void)unsetenv("PBS_DPREFIX");
}

static void options_have_several_values(void)
{
    batch_request request = {0};

    CU_ASSERT_EQUAL(qsub_read_words(&request, GRID_ENGINE->syntax,
                                    CAIRN_ARGV("-mods", "l_hard", "s_rt", "0:30:00", "-adds", "l_hard", "gpu", "1",
                                               "-clears", "l_hard", "h_rt", "-xd", "--rm", "job.sh")),
                    13);
    expect_list(&request.passed, "-mods|l_hard|s_rt|0:30:00|-adds|l_hard|gpu|1|-clears|l_hard|h_rt|-xd|--rm|");
    expect_list(&request.seen, "soft-limit=yes|gpus=yes|");
    request_discard(&request);
    expect_header(GRID_ENGINE, "#$ -site /bin/sh b c -t 1-2\n", "#$ -site /bin/sh b c|");
}

static bool wants_gpus(const cairn_scheduler_submitter *system, const char *resources)
{
    batch_request request = {0};

    (void)qsub_read_words(&request, system->syntax, CAIRN_ARGV("-l", resources));
    const bool wants = request_has(&request.seen, "gpus");

    request_discard(&request);
    return wants;
}

static void only_a_request_for_gpus_counts(void)
{
    CU_ASSERT_TRUE(wants_gpus(GRID_ENGINE, "h_rt=1:00:00,gpu") && wants_gpus(GRID_ENGINE, "GPU_card=0.5"));
    CU_ASSERT_TRUE(wants_gpus(PBS, "select=1:ngpus=0+2:ngpus=4:mem=1gb"));
    CU_ASSERT_FALSE(wants_gpus(GRID_ENGINE, "h=!gpu*") || wants_gpus(GRID_ENGINE, "gpu=FALSE,h_rt=5"));
    CU_ASSERT_FALSE(wants_gpus(PBS, "ngpus=0") || wants_gpus(PBS, "select=1:ngpus=0:host=gpu1"));
}

static bool needs_rerun(const char *parameters)
{
    cairn_strings seen = {0};
    batch_submission submission = {0};

    (void)setenv("parameters", parameters, 1);
    request_set(&seen, "rerun", "no");
    submission.name = "job";
    const bool is_refused = GRID_ENGINE->complete(&seen, &submission) != NULL;

    cairn_strings_free(&seen);
    FIELDS_FREE(&submission);
    return is_refused;
}

static void settings_of_grid_engine_have_values(void)
{
    static const char qconf[] = "#!/bin/sh\nprintf 'qmaster_params  %s\\nother FORBID_RESCHEDULE' \"$parameters\"\n";
    char directory[] = "/tmp/cairn-qsub-XXXXXX";
    char path[CAIRN_PATH_BYTES];

    CU_ASSERT_FATAL(mkdtemp(directory) != NULL && setenv("PATH", directory, 1) == 0);
    CU_ASSERT_EQUAL(cairn_replace_file(cairn_path_join(path, directory, "qconf"), qconf, strlen(qconf), NULL),
                    CAIRN_OK);
    CU_ASSERT_EQUAL(chmod(path, S_IRWXU), 0);
    CU_ASSERT_TRUE(needs_rerun("FORBID_RESCHEDULE") && needs_rerun("A=0, \\\n  FORBID_RESCHEDULE=1"));
    CU_ASSERT_TRUE(needs_rerun("A;forbid_reschedule=True;B"));
    CU_ASSERT_FALSE(needs_rerun("none") || needs_rerun("FORBID_RESCHEDULE=false"));
    CU_ASSERT_FALSE(needs_rerun("FORBID_RESCHEDULE,FORBID_RESCHEDULE=0"));
    CU_ASSERT_EQUAL(cairn_remove_tree(directory, NULL), CAIRN_OK);
}

static void ids_have_one_form(void)
{
    static const char *const pairs[][2] = {{"12", "12"},         {"12.head.site", "12"}, {"12[].head", "12"},
                                           {"12[0].a", "12_0"},  {"12.3", "12_3"},       {"12_3", "12_3"},
                                           {"12.10.0.0.1", "12"}};
    char id[CAIRN_JOB_ID_BYTES];
    char cluster[CAIRN_JOB_WORD_BYTES];

    for (size_t i = 0; i < sizeof pairs / sizeof *pairs; i++) {
        CU_ASSERT_TRUE(cairn_scheduler_plain_id(pairs[i][0], id) && strcmp(id, pairs[i][1]) == 0);
    }
    CU_ASSERT_FALSE(cairn_scheduler_plain_id("12x", id) || cairn_scheduler_plain_id("../1", id));
    CU_ASSERT_TRUE(GRID_ENGINE->parse_submitted("3 hours are left\nYour job-array 17.1-4:1 (\"a\") has", id, cluster));
    CU_ASSERT_STRING_EQUAL(id, "17");
    CU_ASSERT_TRUE(PBS->parse_submitted("3.5 hours are left\n18[].head\n", id, cluster));
    CU_ASSERT_STRING_EQUAL(id, "18");
    CU_ASSERT_FALSE(GRID_ENGINE->parse_submitted("verification: found suitable queue(s)\n", id, cluster));
}

static void replace_12(dependency *term, void *context)
{
    (void)context;
    if (strcmp(term->id, "12") == 0) {
        (void)snprintf(term->id, sizeof term->id, "%s", term->is_array ? "30" : "20");
    }
}

static void dependencies_of_pbs_are_rewritten(void)
{
    cairn_pack result = {0};

    CU_ASSERT_TRUE(PBS->chains->rewrite("after:12,afterok:7[].a@a:12.a@a,afterany:12[]", replace_12, NULL, &result));
    CU_ASSERT_STRING_EQUAL((const char *)result.data, "after:12,afterok:7[].a@a:20,afterany:30");
    CU_ASSERT_FALSE(PBS->chains->rewrite("afterok:112,beforeok:12", replace_12, NULL, &result));
    free(result.data);
}

static void the_stored_sample_is_read(void)
{
    batch_submission submission = {0};

    CU_ASSERT_EQUAL(submission_unwrap(CAIRN_SAMPLES "/queued.qsub", &submission, NULL), CAIRN_OK);
    CU_ASSERT_PTR_EQUAL(submitter_of(submission.system), GRID_ENGINE);
    CU_ASSERT_TRUE(fields_equal(submission.shell, "/bin/bash") && submission.tasks.value == 2 &&
                   submission.is_login_shell);
    FIELDS_FREE(&submission);
}

UNIT_MAIN("qsub", {"options of Grid Engine are sorted", options_of_grid_engine_are_sorted},
          {"options of PBS are sorted", options_of_pbs_are_sorted}, {"directives are sorted", directives_are_sorted},
          {"directives keep their order", directives_keep_their_order},
          {"the header is that of PBS", the_header_is_that_of_pbs},
          {"options have several values", options_have_several_values},
          {"only a request for GPUs counts", only_a_request_for_gpus_counts},
          {"settings of Grid Engine have values", settings_of_grid_engine_have_values},
          {"ids have one form", ids_have_one_form},
          {"dependencies of PBS are rewritten", dependencies_of_pbs_are_rewritten},
          {"the stored sample is read", the_stored_sample_is_read})
