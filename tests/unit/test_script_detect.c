/* Which commands `cairn run --transparent` takes for job scripts. */
#include "command/cli/run/detect.h"
#include "foundation/base/array.h"
#include "foundation/os/child.h"
#include "foundation/os/shell.h"
#include "support/snapshots.h"
#include "support/unit.h"

typedef struct sample {
    bool is_script;
    const char *text;
} sample;

static bool run_is_script(const char *const *job)
{
    return run_detect_mode(job, false) == RUN_AS_SCRIPT;
}

static void check_texts(const char *interpreter, const sample *samples, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (run_is_script(CAIRN_ARGV(interpreter, "-c", samples[i].text)) != samples[i].is_script) {
            printf("wrongly judged: %s\n", samples[i].text);
            CU_FAIL("a text");
        }
    }
}

static void shells(void)
{
    static const sample samples[] = {
        {true, "mpirun -n 2 prog"},
        {true, "#!/bin/bash\n#SBATCH -n 4\nprog"},
        {true, "cd x && /opt/ompi/bin/mpiexec prog"},
        {true, "for i in 1 2; do\n  time OMP_NUM_THREADS=2 srun prog $i &\ndone"},
        {true, "if timeout -s 9 1h \"$MPI_HOME\"/bin/mpirun prog; then :; fi"},
        {true, "x=$(mpirun.openmpi prog)"},
        {true, "RUN=\"mpirun -n 4\"\n$RUN prog"},
        {true, "${MPIRUN:-mpirun} prog"},
        {true, "echo \"it's $#\" # isn't\nA=1 \\\n  mpirun prog"},
        {true, "cat <<'END' >in\nit's\nEND\nmpirun prog"},
        {false, "# mpirun -n 4 wrapper\nexec prog \"$@\" # or mpirun prog"},
        {false, "echo use mpirun; echo 'usage:\nmpirun prog'; exec prog"},
        {false, "cat <<-END\n\tmpirun -n 4 $0\n\tEND\nexec prog"},
        {false, "command -v mpirun; ls $(which mpirun); mpirun_like prog"},
        {false, "## SBATCH\n##SBATCH -n 4\nprog"},
        {false, "exec prog >mpirun.log 2>&1"},
        {false, "LOG=mpirun.log; exec prog"},
        {false, "echo \"unclosed \\"},
        {false, "cat <<"},
        {false, ""},
    };
    check_texts("bash", samples, CAIRN_COUNT_OF(samples));
}

static void python(void)
{
    static const sample samples[] = {
        {true, "import subprocess\nsubprocess.run(['mpirun', '-n', '2', 'prog'])"},
        {true, "import os\nos.system(f\"srun -n {n} prog\")"},
        {false, "\"\"\"mpirun -n 4 python this.py\"\"\"\nimport subprocess"},
        {false, "import subprocess # 'mpirun prog'"},
        {false, "print('mpirun -n 4 python this.py')"},
        {false, "import subprocess\nfrom mpi4py import MPI\nprint('mpirun -n 4 python this.py')"},
    };
    check_texts("python3", samples, CAIRN_COUNT_OF(samples));
}

static void write_text(const char *name, const char *text)
{
    FILE *const file = fopen(name, "we");

    CU_ASSERT_TRUE_FATAL(file != NULL && fputs(text, file) >= 0 && fclose(file) == 0);
}

static bool file_is_script(const char *text, const char *const *job)
{
    write_text("job", text);
    return run_is_script(job);
}

static void commands(void)
{
    char dir[PATH_ROOM];

    sample_folder(dir);
    CU_ASSERT_EQUAL_FATAL(chdir(dir), 0);
    CU_ASSERT_TRUE(run_is_script(CAIRN_ARGV("env", "A=1", "nice", "-n", "5", "srun", "prog")));
    CU_ASSERT_FALSE(run_is_script(CAIRN_ARGV("echo", "mpirun")));
    CU_ASSERT_TRUE(file_is_script("#!/usr/bin/env bash\nmpirun prog\n", CAIRN_ARGV("./job")));
    CU_ASSERT_TRUE(file_is_script("mpirun prog\n", CAIRN_ARGV("bash", "-eo", "pipefail", "job")));
    CU_ASSERT_FALSE(file_is_script("mpirun prog\n", CAIRN_ARGV("./job")));
    CU_ASSERT_FALSE(file_is_script("#SBATCH\n", CAIRN_ARGV("python3", "-m", "solver", "job")));
    CU_ASSERT_TRUE(file_is_script("all:\n\t@mpirun prog\n", CAIRN_ARGV("make", "-f", "job")));
    CU_ASSERT_TRUE(file_is_script("RUN ?= srun\nall:\n\t$(RUN) prog\n", CAIRN_ARGV("make", "-C", dir, "-f", "job")));
    CU_ASSERT_FALSE(file_is_script("all:\n\tcc prog.c\n", CAIRN_ARGV("make", "-f", "job")));
    CU_ASSERT_STRING_EQUAL(run_name_of(CAIRN_ARGV("mpirun", "-n", "2", "--wdir", "/", "/bin/cat", "sh")), "cat");
    CU_ASSERT_STRING_EQUAL(run_name_of(CAIRN_ARGV("mpirun", "-n", "2", "none-such")), "mpirun");
    CU_ASSERT_STRING_EQUAL(run_name_of(CAIRN_ARGV("env", "cat")), "env");
    CU_ASSERT_EQUAL(chdir("/"), 0);
    sample_remove(dir);
}

static void guesses(void)
{
    static const struct {
        run_mode mode;
        const char *text;
    } samples[] = {
        {RUN_AS_GUESSED_SCRIPT, "#!/bin/sh\necho 1 >>results; cat \"$@\""},
        {RUN_AS_GUESSED_SCRIPT, "#!/bin/sh\nlogged() { \"$@\" >log; }\nlogged mpirun prog"},
        {RUN_AS_GUESSED_SCRIPT, "#!/bin/sh\n. ./settings\n./job"},
        {RUN_AS_GUESSED_SCRIPT, "#!/usr/bin/python3\nprint(1)"},
        {RUN_AS_SCRIPT, "#!/bin/sh\n. ./functions\nparallel prog"},
        {RUN_AS_SCRIPT, "#!/bin/sh\nbash functions"},
        {RUN_AS_SCRIPT, "#!/bin/sh\nmake -j2"},
        {RUN_AS_RANKS, "#!/bin/sh\nprog >log.$PMIX_RANK"},
        {RUN_AS_RANKS, "#!/bin/sh\n. ./functions\nf() { :; }\nexec \"$@\""},
        {RUN_AS_RANKS, "#!/bin/sh\nnice \"$@\""},
        {RUN_AS_RANKS, "#!/bin/sh\npython3 solver.py"},
        {RUN_AS_RANKS, "#!/usr/bin/python3\nfrom petsc4py import PETSc"},
    };
    char dir[PATH_ROOM];

    sample_folder(dir);
    CU_ASSERT_EQUAL_FATAL(chdir(dir), 0);
    write_text("settings", "MPIRUN=mpirun");
    write_text("functions", "parallel() { mpirun \"$@\"; }");
    write_text("Makefile", "all:\n\t@mpirun prog");
    write_text("solver.py", "import mpi4py");
    for (size_t i = 0; i < CAIRN_COUNT_OF(samples); i++) {
        write_text("job", samples[i].text);
        if (run_detect_mode(CAIRN_ARGV("./job"), true) != samples[i].mode || run_is_script(CAIRN_ARGV("./job"))) {
            printf("wrongly judged: %s\n", samples[i].text);
            CU_FAIL("a text");
        }
    }
    CU_ASSERT_EQUAL(run_detect_mode(CAIRN_ARGV("sh", "-c", "prog"), true), RUN_AS_RANKS);
    CU_ASSERT_EQUAL(chdir("/"), 0);
    sample_remove(dir);
}

static void script_names(void)
{
    static const char *const samples[][2] = {
        {"a.py", "python3 -u -W ignore lib/a.py b.py"},
        {"a.sh", "mpirun -n 2 --bind-to none env A=1 sh a.sh"},
        {"pack.main", "python3.11 -m pack.main in"},
        {"pack", "python3 -mpack in"},
        {"python3", "python3 -c text a.py"},
        {"python3", "python3"},
        {"fit.R", "Rscript --vanilla fit.R"},
        {"a.jl", "julia -t 4 a.jl"},
        {"app.jar", "java -Xmx4g -jar /opt/app.jar in"},
        {"org.Main", "java -cp lib/a.jar org.Main"},
        {"job.sh", "time bash -e -o pipefail job.sh"},
        {"sh", "sh -ec text"},
        {"solver", "env A=1 nice -n 5 ./solver a.py"},
        {"make", "make all"},
    };

    for (size_t i = 0; i < CAIRN_COUNT_OF(samples); i++) {
        char **const job = cairn_shell_split(samples[i][1]);

        if (strcmp(run_script_name_of((const char *const *)job), samples[i][0]) != 0) {
            printf("wrongly named: %s\n", samples[i][1]);
            CU_FAIL("a name");
        }
        free((void *)job);
    }
}

UNIT_MAIN("script_detect", {"shells", shells}, {"Python", python}, {"commands and files", commands},
          {"guesses", guesses}, {"names of scripts", script_names})
