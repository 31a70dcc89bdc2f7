/* The names that differ between the mpirun of Open MPI 4 (ORTE) and that of Open MPI 5 (PRRTE).
 * docs/internals/open-mpi.md explains the workarounds. */
#ifndef CAIRN_SUPERVISOR_LAUNCHER_OPENMPI_VERSIONS_H
#define CAIRN_SUPERVISOR_LAUNCHER_OPENMPI_VERSIONS_H

/* A list of these ends with a name of NULL. */
typedef struct cairn_openmpi_setting {
    const char *name, *value;
} cairn_openmpi_setting;

/* A NULL string or an empty list means that this version has or needs no such thing. */
typedef struct cairn_openmpi {
    /* In Open MPI 5 the launcher has parameters of its own, apart from those of the ranks. */
    const char *launcher_option; /* sets one on the command line */
    const char *launcher_prefix; /* precedes its name in the environment */

    /* Arguments. The lists end with NULL. */
    const char *oversubscribe[3];
    const char *raw_output[3];    /* passes the ranks' output on as it comes */
    const char *recovery[4];      /* keeps the other ranks running when one fails */
    const char *recovery_keyword; /* shows that the user has chosen that behaviour */
    const char *attach_daemons;   /* forwards what the daemons on other hosts print */

    /* Names of parameters. */
    const char *end_reports; /* with the value end_reports_level, reports how each rank ends */
    const char *ulfm;        /* keeps a rank running when its TCP connection to another one breaks */
    const char *shared_memory_directory, *session_directory;
    const char *default_hostfile, *binding_policy;
    const char *kill_timeout;   /* seconds from SIGTERM to SIGKILL for the ranks of a failed job */
    const char *launch_agent;   /* the command that starts a daemon on another host */
    const char *remote_shell;   /* runs that command there */
    const char *no_tree;        /* mpirun starts all daemons itself, and they leave their remote shell */
    const char *tree_width;     /* how many daemons mpirun starts and watches itself */
    const char *shells_at_once; /* how many remote shells it runs at a time */

    /* Values of parameters. */
    const char *end_reports_level;
    const char *bind_to_core;          /* also with more processes than cores */
    const char *local_btl, *local_plm; /* the transports and the starter for one host */
    const char *daemon;                /* the program that launch_agent is by default */
    /* The variables that leave out what a few companions on one host do not use. */
    const cairn_openmpi_setting *minimal;
} cairn_openmpi;

/* An unknown version is treated like the nearest known one. */
const cairn_openmpi *cairn_openmpi_of_major(unsigned major);
/* Chooses by the output of `mpirun --version`. Returns NULL if that is not Open MPI's. */
const cairn_openmpi *cairn_openmpi_of_version(const char *text);

#endif
