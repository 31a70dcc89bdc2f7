/* The translation of a launcher's command line, without a launcher: what the survey would be
 * asked. */
#include "command/supervisor/translation/parts.h"
#include "command/supervisor/translation/preview.h"
#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/shell.h"
#include "foundation/rundir/steps/allocations.h"
#include "support/unit.h"

#include <ctype.h>
#include <sys/stat.h>
#include <unistd.h>

static char root[CAIRN_PATH_BYTES];
static cairn_step_request request;
static cairn_translation t;
static cairn_error error;

static void write_file(const char *path, const char *text)
{
    CU_ASSERT_EQUAL(cairn_replace_file(path, text, strlen(text), NULL), CAIRN_OK);
}

static void add_words(cairn_strings *list, const char *line)
{
    char **const words = cairn_shell_split(line);

    for (char **at = words; at != NULL && *at != NULL; at++) {
        cairn_strings_add(list, "%s", *at);
    }
    free((void *)words);
}

static void expect_text(const char *got, const char *expected)
{
    if (got == NULL || strstr(got, expected) == NULL) {
        printf("\n'%s' lacks '%s'\n", got != NULL ? got : "(nothing)", expected);
        CU_FAIL("another text");
    }
}

static void expect_words(const cairn_strings *words, const char *expected)
{
    cairn_pack line = {0};

    cairn_pack_u8(&line, '^');
    for (size_t i = 0; i < words->count; i++) {
        cairn_pack_printf(&line, "%s%s", i > 0 ? " " : "", words->items[i]);
    }
    cairn_pack_u8(&line, '$');
    expect_text(cairn_pack_string(&line), expected);
    free(line.data);
}

static void forget(void)
{
    cairn_call_free(&t.call);
    cairn_present_free(&t.present);
    cairn_step_request_free(&request);
}

/* An empty DIR, outside Slurm. The directory is also the step's. */
static void begin(void)
{
    const char *const temporary = getenv("TMPDIR");

    (void)cairn_path_format(root, NULL, "%s/cairn-translation-XXXXXX", temporary != NULL ? temporary : "/tmp");
    CU_ASSERT_FATAL(mkdtemp(root) != NULL && chdir(root) == 0);
    for (const char *const *name = CAIRN_ARGV("SLURM_JOB_ID", "SLURM_JOB_NODELIST", "SLURM_TASKS_PER_NODE");
         *name != NULL; name++) {
        (void)unsetenv(*name);
    }
}

static void end(void)
{
    forget();
    CU_ASSERT_EQUAL(cairn_remove_tree(root, NULL), CAIRN_OK);
}

/* The script's supervisor starts in a job with two tasks on each host. */
static void allocate(const char *id, const char *hosts)
{
    cairn_step_task allocation = {0};
    cairn_nodelist names;
    char tasks[16];

    CU_ASSERT_EQUAL(cairn_nodelist_parse(&names, hosts, NULL), CAIRN_OK);
    for (uint32_t i = 0; i < names.count; i++) {
        cairn_task_add(&allocation, TASK_NODE, "%s", names.names[i]);
    }
    (void)snprintf(tasks, sizeof tasks, "2(x%u)", names.count);
    const char *const variables[][2] = {
        {"SLURM_JOB_ID", id}, {"SLURM_JOB_NODELIST", hosts}, {"SLURM_TASKS_PER_NODE", tasks}};

    for (size_t i = 0; i < CAIRN_COUNT_OF(variables); i++) {
        (void)setenv(variables[i][0], variables[i][1], 1);
        cairn_task_add(&allocation, TASK_VARIABLE, "%s=%s", variables[i][0], variables[i][1]);
    }
    CU_ASSERT_EQUAL(cairn_allocations_add(root, &allocation, NULL), CAIRN_OK);
    cairn_nodelist_free(&names);
    cairn_strings_free(&allocation);
}

/* As the same step again. */
static cairn_status resume(const char *environment, const char *line)
{
    forget();
    request = (cairn_step_request){0};
    add_words(&request.environment, environment);
    add_words(&request.arguments, line);
    request.launcher = strdup(request.arguments.items[0]);
    t = (cairn_translation){.request = &request, .caller = {.home = root}, .tool = "TOOL", .files = -1};
    CU_ASSERT_EQUAL(cairn_make_directories("tasks", NULL), CAIRN_OK);
    CU_ASSERT_EQUAL(cairn_present_open(&t.present, root, NULL, &request.environment, NULL), CAIRN_OK);
    (void)cairn_present_find_lost(&t.present, root, false);
    return cairn_call_parse(&t.call, &request, root, &t.workdir, &error);
}

static cairn_status parse(const char *environment, const char *line)
{
    (void)cairn_remove_tree("tasks", NULL);
    return resume(environment, line);
}

/* Either expectation may be NULL. */
static void expect_survey(const char *arguments, const char *environment)
{
    cairn_command command = {0};

    CU_ASSERT_EQUAL(translation_command(&t, TRANSLATION_NO_PROGRAM, &command, NULL), CAIRN_OK);
    expect_words(&command.arguments, arguments != NULL ? arguments : "");
    expect_words(&command.environment, environment != NULL ? environment : "");
    cairn_command_free(&command);
}

static void options_reach_the_survey(void)
{
    static const char *const cases[][2] = {
        {"mpirun -np 2 --map-by=core -mca a b --tag-output ./p -n 3", " -np 2 --map-by core -mca a b TOOL report"},
        {"mpiexec -n 1 a : -x A=1 -wdir /w -- b", " 0 a / : -x A=1 -wdir /w TOOL "},
        {"srun -lun4 -N 2 --ntasks-per-n 2 --exclusive -K p", "=p -u -n4 -N2 --ntasks-per-n=2 --exclusive TOOL "},
        {"srun --mpi=pmix -t 5 -o out -I3 p",
         "^srun --no-kill --mpi=none --kill-on-bad-exit=0 --wait=3 --job-name=p -I3 TOOL "},
        {"srun -n1 : -n2 p", " 0 p / : --job-name=p -n2 TOOL "},
        {"mpiexec.hydra -genv A 1 -env B=2 -l -NP=2 p", "^mpiexec.hydra -genv A 1 -env B=2 -NP 2 TOOL report"},
    };

    begin();
    for (size_t i = 0; i < CAIRN_COUNT_OF(cases); i++) {
        CU_ASSERT_EQUAL(parse("", cases[i][0]), CAIRN_OK);
        expect_survey(cases[i][1], NULL);
    }
    CU_ASSERT_EQUAL(parse("A=1 SLURM_LABELIO=1", "srun p"), CAIRN_OK);
    CU_ASSERT_PTR_NOT_NULL(cairn_call_find(&t.call, OPTION_LABEL, 0));
    expect_survey(NULL, "^* A=1$");
    for (const char *const *line = CAIRN_ARGV("mpirun", "mpirun -V p", "srun --mpi=list"); *line != NULL; line++) {
        CU_ASSERT(parse("", *line) == CAIRN_OK && t.call.informs);
    }
    end();
}

static void refusals_name_the_option(void)
{
    static const char *const cases[][3] = {
        {"", "mpirun --nonsense p", "--nonsense is no option"},
        {"", "mpirun -xterm 1 p", "-xterm is not supported"},
        {"", "mpirun --mca orte_output_filename o p", "orte_output_filename is not supported"},
        {"", "mpirun --mca a", "--mca: a value is missing"},
        {"", "mpirun -n 1 a :", "a program is missing"},
        {"", "mpirun --hostfile /dev/fd/63 p", "--hostfile /dev/fd/63"},
        {"", "srun -lY p", "-Y is no option"},
        {"", "srun --async p", "--async is not supported"},
        {"", "srun --container-image=i p", "--container-image is not supported"},
        {"", "srun --label=1 p", "--label takes no value"},
        {"", "srun --pty p", "--pty is not supported"},
        {"", "srun -W 5 p", "-W is not supported"},
        {"", "mpiexec.hydra -genv A", "-genv: a value is missing"},
        {"", "mpiexec.hydra -perhost 1 p", "-perhost is no option"},
        {"HYDRA_MEMBIND=numa", "mpiexec.hydra p", "HYDRA_MEMBIND is not supported"},
        {"HYDRA_MEMBIND=none", "mpiexec.hydra -genv HYDRA_MEMBIND=numa -dac p", "HYDRA_MEMBIND is not supported"},
        {"HYDRA_MEMBIND=none", "mpiexec.hydra -genv HYDRA_MEMBIND none -dac p", "-dac is not supported"},
        {"SLURM_BCAST=/tmp/p", "srun p", "SLURM_BCAST is not supported"},
    };

    begin();
    for (size_t i = 0; i < CAIRN_COUNT_OF(cases); i++) {
        CU_ASSERT_EQUAL(parse(cases[i][0], cases[i][1]), CAIRN_E_INVALID);
        expect_text(error.text, cases[i][2]);
    }
    end();
}

/* The script stands for an srun with a plugin. */
static void unknown_options_reach_srun(void)
{
    begin();
    write_file("srun", "#!/bin/sh\n"
                       "[ \"$*\" != --mode ] || echo \"srun: option '$1' requires an argument\" >&2\n"
                       "[ -z \"$AWAY\" ] || echo 'srun: fatal: Could not establish a configuration source' >&2\n"
                       "exit 1\n");
    CU_ASSERT_EQUAL(chmod("srun", S_IRWXU), 0);
    CU_ASSERT_EQUAL(parse("", "./srun --mode fast --flag --other=1 --treewidth 4 --flag p x"), CAIRN_OK);
    expect_survey(" --mode=fast --flag --other=1 --treewidth=4 --flag TOOL ", NULL);
    expect_words(&t.call.programs[0], "^p x$");
    CU_ASSERT_EQUAL(parse("AWAY=1", "./srun --mode fast p"), CAIRN_E_STATE);

    CU_ASSERT_EQUAL(parse("SRUN_OUTPUT=new SLURM_STDOUTMODE=old SRUN_INPUT=in SRUN_ERROR=e", "srun p"), CAIRN_OK);
    CU_ASSERT_STRING_EQUAL(cairn_call_value(&t.call, OPTION_OUTPUT, 0), "new");
    expect_survey(NULL, "^*$");
    end();
}

static void refusals_are_found_in_a_script(void)
{
    static const char *const cases[][2] = {
        {"srun -n $N --plugin=1 --pty bash", "--pty is not"},
        {"if true; then A=1 time /usr/bin/srun -lW 5 p; fi", "-W is not"},
        {"x=$(srun --jobid=3 p)", "--jobid is not"},
        {"cd d && mpirun -np 4 --hostfile missing --output-filename o p", "--output-filename is not"},
        {"srun -l -o out.%t p", "together with --label"},
        {"srun --error=%N.err --label -n $N p", "together with --label"},
        {"srun -l -o out.%j p", NULL},
        {"srun -l -n1 -o out.%t p", NULL},
        {"srun -o out.%t p -l", NULL},
        {"srun -W $SECONDS p --pty", NULL},
        {"echo srun --pty p", NULL},
        {"true # srun --pty p", NULL},
        {"mpiexec -ppn 2 p", NULL},
        {"mpirun --nonsense p", NULL},
    };

    for (size_t i = 0; i < CAIRN_COUNT_OF(cases); i++) {
        const bool is_found = cairn_preview_finds_refusal(cases[i][0], &error);

        expect_text(is_found ? error.text : "accepted", cases[i][1] != NULL ? cases[i][1] : "accepted");
    }
}

/* Each line of a help text that describes an option begins with its names. Returns their number. */
static size_t check_help(const cairn_dialect *dialect, char *text)
{
    size_t count = 0;

    for (char *line; (line = strsep(&text, "\n")) != NULL;) {
        char *at = line + strspn(line, " ");

        for (bool is_listed = at - line <= 6; is_listed && at[0] == '-' && isalpha((unsigned char)at[strspn(at, "-")]);
             at += strspn(at, ",| ")) {
            char name[64];

            at += strspn(at, "-");
            (void)snprintf(name, sizeof name, "%.*s", (int)strcspn(at, ",| =["), at);
            at += strlen(name);
            const cairn_option_row *const row = cairn_dialect_find(dialect, name);
            const int values = strstr(at, "<arg1>") != NULL ? 2 : strstr(at, "<arg0>") != NULL || *at == '=';

            if (row == NULL || (row->role < OPTION_INFORMS && *at != ',' && !cairn_starts_with(at, "  --") &&
                                (row->values > 0 ? row->values : 0) != values)) {
                printf("\n%s: %s is missing, or has other values\n", dialect->name, name);
                CU_FAIL("the table differs from the help");
            }
            count++;
        }
    }
    return count;
}

static void tables_have_all_options(void)
{
    char *text = NULL;

    begin();
    write_file("slurm.conf", "ClusterName=none\nSlurmctldHost=localhost\n");
    const cairn_child srun = {.argv = CAIRN_ARGV("srun", "--help"), .env = CAIRN_ARGV("SLURM_CONF=./slurm.conf")};
    const cairn_child mpirun = {.argv = CAIRN_ARGV("mpirun", "--allow-run-as-root", "--help", "all")};

    if (cairn_child_run(&srun, false, 0, &text, NULL) == 0) {
        CU_ASSERT(check_help(&cairn_dialect_srun, text) > 100);
    }
    free(text);
    if (cairn_child_run(&mpirun, false, 0, &text, NULL) >= 0 && strstr(text, "(Open MPI) 4.") != NULL) {
        CU_ASSERT(check_help(&cairn_dialect_mpirun, text) > 100); /* Open MPI 5 lists none */
    }
    free(text);
    end();
}

#define FIRST "SLURM_JOB_ID=1 SLURM_JOB_NODELIST=n[1-3] 'SLURM_TASKS_PER_NODE=2(x3)'"

static void steps_use_the_present_allocation(void)
{
    char hosts[64];

    begin();
    allocate("1", "n[1-3]");
    write_file("hosts", "n1 slots=2\nn2\n");
    CU_ASSERT_EQUAL(parse(FIRST, "mpirun -hostfile hosts -H n3:2,other p"), CAIRN_OK);
    write_file("hosts", "rewritten\n");
    allocate("2", "m1,n2,m2");
    CU_ASSERT_EQUAL(resume(FIRST, "mpirun -hostfile hosts -H n3:2,other p"), CAIRN_OK);
    expect_survey("/tasks/hosts0 -H m2:2,other ", "SLURM_JOB_ID=2 SLURM_JOB_NODELIST=m1,n2,m2 ");
    (void)cairn_file_read_start("tasks/hosts0", hosts, sizeof hosts);
    CU_ASSERT_STRING_EQUAL(hosts, "m1 slots=2\nn2\n");
    CU_ASSERT_FALSE(cairn_present_is_smaller(&t.present));

    /* The script has changed one variable and removed another. It has learnt "m2" in the second
     * job. */
    allocate("3", "k[1-3]");
    CU_ASSERT_EQUAL(parse("SLURM_JOB_ID=1 SLURM_JOB_NODELIST=n[2-3]", "srun -w m2 -x n[1-2] p"), CAIRN_OK);
    expect_survey(" -wk3 --exclude=k1,k2 ", "^* SLURM_JOB_ID=3 SLURM_JOB_NODELIST=k2,k3 SLURM_OOM_KILL_STEP=0$");
    end();
}

static void lost_hosts_keep_the_count(void)
{
    static const struct {
        const char *environment, *line;
        uint32_t count;
    } cases[] = {
        {FIRST, "mpirun p", 6},
        {FIRST, "mpirun -n 5 p", 5},
        {FIRST, "mpirun -N 1 p", 3},
        {FIRST, "mpirun --map-by ppr:2:node -H n1,n2 p", 4},
        {FIRST, "mpirun --map-by ppr:1:socket p", 0},
        {FIRST, "mpirun --host n1:2,n2 p", 3},
        {FIRST, "mpirun --rankfile ranks p", 2},
        {FIRST, "mpiexec.hydra p", 6},
        {FIRST, "mpiexec.hydra -ppn 3 -hosts n1,n2 p", 6},
        {FIRST " HYDRA_HOST_FILE=machines", "mpiexec.hydra p", 4},
        {FIRST " HYDRA_HOST_FILE=missing", "mpiexec.hydra p : -hosts n1:2 q", 2},
        {FIRST, "srun p", 3},
        {FIRST " SLURM_NTASKS=6", "srun -N1 p", 6},
        {FIRST " SLURM_NTASKS=6", "srun -N2 --ntasks-per-node=1 p", 2},
    };

    begin();
    allocate("1", "n[1-3]");
    write_file("steps/lost-hosts", "n2\n");
    write_file("machines", "n1:3 binding=core\n# n3\nn2\n");
    write_file("ranks", "rank 0=n1 slot=0\nrank 1=n2 slot=0\n");
    for (size_t i = 0; i < CAIRN_COUNT_OF(cases); i++) {
        CU_ASSERT_EQUAL(parse(cases[i].environment, cases[i].line), CAIRN_OK);
        CU_ASSERT_EQUAL(translation_count(&t, 0), cases[i].count);
    }
    CU_ASSERT_EQUAL(parse(FIRST " SLURM_DISTRIBUTION=cyclic", "srun -N3 -w n2 -c2 p"), CAIRN_OK);
    t.is_relaxed = true;
    t.counts = (uint32_t[]){3};
    expect_survey(" --overcommit --job-name=p -c2 --ntasks=3 --nodes=2 --exclude=n2 TOOL ",
                  " SLURM_JOB_NODELIST=n1,n3 SLURM_TASKS_PER_NODE=2,2 SLURM_OOM_KILL_STEP=0$");
    end();
}

static void hydra_reads_a_file_of_programs(void)
{
    begin();
    write_file("programs", "-n 2 \\\n a \"b  c\" :\n# d\n-n 3 e\n");
    CU_ASSERT_EQUAL(parse("HYDRA_CONFIG_FILE=programs", "mpiexec.hydra -wdir /w"), CAIRN_OK);
    expect_survey("-wdir /w -n 2 TOOL report  PMI_RANK PMI_SIZE 0 0 a / : -n 3 TOOL ", "^*$");
    expect_words(&t.call.programs[0], "^a \"b c\"$");
    write_file("hydra_bstrap_proxy", "");
    CU_ASSERT_EQUAL(parse("", "./mpiexec.hydra -perhost 1 -configfile programs"), CAIRN_OK);
    expect_words(&t.call.programs[0], "^a b  c$");
    end();
}

static void programs_of_a_configuration(void)
{
    static const char text[] = "# comment\n4-5,1 a %t-%o 'b %t' \\\n c\\ d\n* rest %o\n";
    static const char *const expected[] = {"^rest 0$", "^a 1-2 b %t c d$"};

    for (uint32_t i = 0; i < CAIRN_COUNT_OF(expected); i++) {
        cairn_strings words = {0};

        CU_ASSERT_EQUAL(translation_configured(text, i, &words), 6);
        expect_words(&words, expected[i]);
        cairn_strings_free(&words);
    }
}

/* Completes two tasks on different hosts, and expects fields of the first. */
static void expect_fields(const char *line, const char *fields)
{
    cairn_step_task tasks[2] = {0};

    CU_ASSERT_EQUAL(parse("SLURM_JOB_ID=1", line), CAIRN_OK);
    add_words(&tasks[0], "ha d/w% eSLURM_JOB_ID=2 eSLURM_PROCID=0 eSLURM_STEP_ID=7 eSLURMD_NODENAME=a");
    add_words(&tasks[1], "hb d/w% eSLURM_JOB_ID=2 eSLURM_PROCID=1 eSLURM_STEP_ID=7 eSLURMD_NODENAME=b");
    t.survey = (cairn_launcher_survey){.tasks = tasks, .count = 2};
    if (translation_complete(&t, &error) == CAIRN_OK) {
        expect_words(&tasks[0], fields);
    } else {
        expect_text(error.text, fields);
    }
    cairn_strings_free(&tasks[0]);
    cairn_strings_free(&tasks[1]);
}

static void tasks_are_completed(void)
{
    begin();
    expect_fields("srun p", " eSLURM_JOB_ID=1 ");
    expect_fields("srun p x", " na ap ax P0 k1 M1$");
    expect_fields("srun -K -t 1:30 p", " P0 t120 143 M1$");
    expect_fields("srun -K -t 1-2 p", " t93600 143 M1$");
    expect_fields("srun -t soon p", "-t soon: is not a time");
    expect_fields("srun -o o%3j.%J.%2t%% p", " O/w%%/o001.1.7.%2t%% E/w%%/o001.1.7.%2t%%$");
    expect_fields("srun -i in%t -o none -e %N p", " 0/w%/in0 O/dev/null 2/w%/a$");
    expect_fields("srun -o 1 -e all p", " 1/dev/null$");
    expect_fields("srun -l -o o%t p", "-o o%t is not supported");
    expect_fields("srun --mpi=pmi2 p", " ePMI_RANK=0 ePMI_SIZE=2 ");
    expect_fields("mpiexec.hydra -outfile /o.%h.%p%% -errfile /e%g%%.%r p", " 1/o.a.0% E/e0%%.%t$");
    expect_fields("mpiexec.hydra -output-from 1 p", " 1/dev/null 2/dev/null$");
    expect_fields("mpiexec.hydra -prepend-pattern %h p", "%h is not supported under Cairn on several");
    expect_fields("mpiexec.hydra -l -outfile o.%r p", "together with -prepend-rank");
    expect_fields("mpirun --stdin 2 p", "--stdin 2: must be a rank");
    expect_fields("mpirun --output timestamp p", "--output timestamp");
    end();
}

static void released_table_is_read(void)
{
    cairn_step_task task = {0};
    uint32_t count = 0;

    CU_ASSERT_EQUAL(cairn_task_read(CAIRN_SAMPLES "/tasks", 0, &task, &count, NULL), CAIRN_OK);
    CU_ASSERT_EQUAL(count, 2);
    expect_words(&task, "^hstone c0, eA=1 a./solver ainput$");
    CU_ASSERT_EQUAL(cairn_task_read(CAIRN_SAMPLES "/tasks", 2, &task, NULL, NULL), CAIRN_E_CORRUPT);
    cairn_strings_free(&task);
}

UNIT_MAIN("translation", {"options reach the survey", options_reach_the_survey},
          {"refusals name the option", refusals_name_the_option},
          {"unknown options reach srun", unknown_options_reach_srun},
          {"refusals are found in a script", refusals_are_found_in_a_script},
          {"the tables have all options of the installed launchers", tables_have_all_options},
          {"steps use the present allocation", steps_use_the_present_allocation},
          {"lost hosts do not change the number of ranks", lost_hosts_keep_the_count},
          {"Hydra reads a file of programs", hydra_reads_a_file_of_programs},
          {"the programs of --multi-prog", programs_of_a_configuration}, {"tasks are completed", tasks_are_completed},
          {"the released table is read", released_table_is_read})
