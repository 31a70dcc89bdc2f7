/* The program or script after which a default DIR is named. */
#include "command/cli/run/detect.h"
#include "foundation/base/array.h"
#include "foundation/os/shell.h"
#include "support/unit.h"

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

UNIT_MAIN("script_detect", {"names of scripts", script_names})
