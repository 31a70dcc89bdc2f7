/* Grid Engine, PBS, Torque and LSF, with scripts in the place of their commands. */
#include "command/scheduler/job.h"
#include "foundation/os/child.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "support/unit.h"

#include <math.h>
#include <sys/stat.h>
#include <unistd.h>

#define DIRECTORY "/tmp/cairn-systems-XXXXXX"
#define SLACK     100 /* seconds that the test may take; the limits differ by much more */

static char directory[] = DIRECTORY;

static void write_file(const char *name, const char *text)
{
    CU_ASSERT_FATAL(cairn_replace_file(name, text, strlen(text), NULL) == CAIRN_OK && chmod(name, S_IRWXU) == 0);
}

/* The arguments are names and values in turn. */
static void enter_job(const char *const *variables)
{
    CU_ASSERT_FATAL(mkdtemp(memcpy(directory, DIRECTORY, sizeof directory)) != NULL && chdir(directory) == 0);
    CU_ASSERT_FATAL(clearenv() == 0 && setenv("PATH", directory, 1) == 0);
    for (; *variables != NULL; variables += 2) {
        (void)setenv(variables[0], variables[1], 1);
    }
}

static void leave_job(void)
{
    CU_ASSERT_TRUE(chdir("/") == 0 && cairn_remove_tree(directory, NULL) == CAIRN_OK);
}

static bool has_seconds_left(double expected)
{
    return fabs(cairn_allocation_seconds_left() - expected) < SLACK;
}

static void expect_hosts(const char *node_file)
{
    cairn_allocation allocation;

    write_file("nodes", node_file);
    CU_ASSERT_FATAL(cairn_allocation_read(&allocation, NULL) == CAIRN_OK && allocation.nodes.count == 2);
    CU_ASSERT_STRING_EQUAL(allocation.nodes.names[0], "b.site");
    CU_ASSERT_TRUE(allocation.tasks[0] == 3 && allocation.tasks[1] == 1 && allocation.ranks == 4);
    cairn_allocation_free(&allocation);
}

static void grid_engine(void)
{
    cairn_allocation allocation;

    enter_job(CAIRN_ARGV("JOB_ID", "7", "SGE_TASK_ID", "undefined", "NSLOTS", "4", "QUEUE", "long"));
    CU_ASSERT_FALSE(cairn_scheduler_has_job()); /* many programs have a JOB_ID */
    (void)setenv("SGE_JOB_SPOOL_DIR", directory, 1);
    CU_ASSERT_STRING_EQUAL(cairn_scheduler_this_start().id, "7");
    (void)setenv("SGE_TASK_ID", "3", 1);
    CU_ASSERT_STRING_EQUAL(cairn_scheduler_this_start().id, "7.3");
    CU_ASSERT_TRUE(cairn_allocation_read(&allocation, NULL) == CAIRN_OK && allocation.nodes.count == 1);
    CU_ASSERT_EQUAL(allocation.ranks, 4);
    cairn_allocation_free(&allocation);
    (void)setenv("PE_HOSTFILE", "nodes", 1);
    expect_hosts("b.site 2 long@b.site UNDEFINED\na 1 long@a 0,0\nb.site 1 short@b.site UNDEFINED\n");

    write_file("config", "");
    write_file("qstat", "#!/bin/sh\n[ $1 = -j ] && echo 'hard resource_list: path_rt=1,h_rt=9000,s_rt=8000' ||"
                        "printf '\\tqf:s_rt=infinity\\n\\tqf:h_rt=%s\\n' $limit\n");
    (void)setenv("limit", "1:00:00:00", 1);
    CU_ASSERT_TRUE(has_seconds_left(8000));
    (void)setenv("limit", "01:30:00", 1);
    CU_ASSERT_TRUE(has_seconds_left(5400));
    write_file("qstat", "#!/bin/sh\nexit 1\n");
    CU_ASSERT_TRUE(has_seconds_left(5400));
    leave_job();
}

static void pbs_and_torque(void)
{
    enter_job(CAIRN_ARGV("PBS_JOBID", "7[2].server", "PBS_NODEFILE", "nodes", "TZ", "EAST-9"));
    CU_ASSERT_STRING_EQUAL(cairn_scheduler_current()->name, "PBS");
    expect_hosts("b.site\na\nb.site\nb.site\n");
    write_file("qstat",
               "#!/bin/sh\nprintf '%s\\n' 'Job Id: 7' '    job_state = R' ${limit:+\"$limit\"} ${left:+\"$left\"} "
               "\"    stime = $(/bin/date -d '1 hour ago' '+%a %b %e %T %Y')\"\n");
    CU_ASSERT_TRUE(isinf(cairn_allocation_seconds_left()));
    (void)setenv("limit", "    Resource_List.walltime = 100:00:00", 1);
    CU_ASSERT_TRUE(has_seconds_left(99 * 3600));

    (void)setenv("PBS_VERSION", "TORQUE-6.1.3", 1);
    (void)setenv("left", "    Walltime.Remaining = 1234", 1);
    CU_ASSERT_STRING_EQUAL(cairn_scheduler_current()->name, "Torque");
    CU_ASSERT_TRUE(has_seconds_left(1234));
    leave_job();
}

static void lsf(void)
{
    enter_job(CAIRN_ARGV("LSB_JOBID", "7", "LSB_JOBINDEX", "0", "LSB_DJOB_HOSTFILE", "nodes"));
    CU_ASSERT_STRING_EQUAL(cairn_scheduler_this_start().id, "7");
    expect_hosts("b.site\nb.site\nb.site\na\n");
    (void)setenv("CSM_ALLOCATION_ID", "9", 1);
    expect_hosts("b.site\nb.site\nb.site\na\n");
    (void)setenv("LSB_DJOB_NUMPROC", "5", 1);
    expect_hosts("launch\nb.site\nb.site\nb.site\na\n");
    leave_job();
}

static void time_limits_of_lsf(void)
{
    static const struct {
        const char *left, *limit;
        double seconds; /* 0: unknown */
    } cases[] = {
        {"2:5 L", "", 7500},
        {"2:5 X", "", 7500},
        {"02:05:07 L", "", 7507},
        {"-", "", HUGE_VAL},
        {"2:5 E", "- 600 second(s)", HUGE_VAL},
        {"2:5 E", "180.0/a 600 second(s)", 10200},
        {"02:05:00 E", "03:00:00 00:10:00", 10200},
        {"2:5 E", "", 0},
    };

    enter_job(CAIRN_ARGV("LSB_JOBID", "7"));
    write_file("bjobs", "#!/bin/sh\n[ \"$3\" = time_left ] && echo $left || echo $limit\n");
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        double seconds = 0;

        (void)setenv("left", cases[i].left, 1);
        (void)setenv("limit", cases[i].limit, 1);
        CU_ASSERT_EQUAL(cairn_allocation_ask_seconds_left(&seconds) ? seconds : 0, cases[i].seconds);
    }
    leave_job();
}

static void a_bad_node_file_is_named(void)
{
    cairn_allocation allocation;
    cairn_error error;

    enter_job(CAIRN_ARGV("PBS_JOBID", "7", "PBS_NODEFILE", "nodes"));
    CU_ASSERT_TRUE(cairn_allocation_read(&allocation, &error) == CAIRN_OK && allocation.nodes.count == 0);
    write_file("nodes", "a\nb many\n");
    CU_ASSERT_EQUAL(cairn_allocation_read(&allocation, &error), CAIRN_E_INVALID);
    CU_ASSERT_PTR_NOT_NULL(strstr(error.text, "PBS_NODEFILE: 'many' is not a number of slots on b"));
    cairn_allocation_free(&allocation);
    leave_job();
}

static bool qsub_reads(const char *const *argv)
{
    return cairn_scheduler_needs_input("qsub", argv, NULL);
}

static void submissions_from_standard_input(void)
{
    CU_ASSERT_TRUE(qsub_reads(CAIRN_ARGV("qsub")) && qsub_reads(CAIRN_ARGV("qsub", "-V", "-")));
    CU_ASSERT_TRUE(qsub_reads(CAIRN_ARGV("qsub", "-Vo", "log", "-lwalltime=5", "-N")));
    CU_ASSERT_FALSE(qsub_reads(CAIRN_ARGV("qsub", "-V", "job")) || qsub_reads(CAIRN_ARGV("qsub", "-cwd", "job")));
    CU_ASSERT_FALSE(qsub_reads(CAIRN_ARGV("qsub", "--", "true")));
    CU_ASSERT_TRUE(cairn_scheduler_needs_input("qsub", CAIRN_ARGV("qsub"), "error: no input read from stdin\n"));
    CU_ASSERT_FALSE(cairn_scheduler_needs_input("qdel", CAIRN_ARGV("qdel"), NULL));
}

UNIT_MAIN("scheduler_systems", {"Grid Engine", grid_engine}, {"PBS and Torque", pbs_and_torque}, {"LSF", lsf},
          {"time limits of LSF", time_limits_of_lsf}, {"a bad node file is named", a_bad_node_file_is_named},
          {"submissions from standard input", submissions_from_standard_input})
