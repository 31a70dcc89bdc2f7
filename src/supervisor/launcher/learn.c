/* What `cairn run` learns from the launcher's words: which process failed first and how, which rank
 * failed later, and whether a host was lost. filter.c knows which words are the launcher's. */
#include "supervisor/run.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>

#define DIGITS_MAX 9 /* of the number of a task */

/* What srun says of the end of a task: "srun: error: moss: task 1: Killed", "tasks 0-1: Exited with
 * exit code 3". Under mpirun the tasks are its daemons. */
static void remember_task(cairn_run_filter *filter, const char *line)
{
    char host[65], kind[8], first[DIGITS_MAX + 2], how[64] = "";
    int behind = 0;

    /* "1", or "3-5,7" of any length: the first of them. */
    if (sscanf(line, "srun: error: %64[^: ]: %7[a-z] %10[0-9]%n", host, kind, first, &behind) != 3 ||
        strlen(first) > DIGITS_MAX) {
        return;
    }
    line += (size_t)behind + strspn(line + behind, "-0123456789,");
    if (sscanf(line, ": %63[^\n]", how) != 1) {
        return;
    }
    if ((strcmp(kind, "task") != 0 && strcmp(kind, "tasks") != 0) || filter->process >= 0 || filter->daemon_lost) {
        return;
    }
    if (!filter->srun) {
        if (filter->first_host[0] == '\0') {
            (void)snprintf(filter->first_host, sizeof filter->first_host, "%s", host);
        }
        return;
    }
    filter->process = (int32_t)strtol(first, NULL, 10);
    if (sscanf(how, "Exited with exit code %3d", &filter->exit) == 1) {
        return;
    }
    for (int signal = 1; signal < 32; signal++) {
        const char *name = strsignal(signal);
        if (name != NULL && strncmp(how, name, strlen(name)) == 0) {
            filter->signal = signal;
        }
    }
}

/* The hosts, their daemons or Slurm had a fault before the job had a chance. */
static void remember_start(cairn_run_filter *filter, const char *text)
{
    static const char *const faults[] = {
        "An ORTE daemon has unexpectedly failed after launch", "srun: error: Unable to create step",
        "srun: error: Unable to confirm allocation", "srun: error: Unable to allocate resources"};

    for (size_t i = 0; i < sizeof faults / sizeof faults[0]; i++) {
        filter->not_started = filter->not_started || strstr(text, faults[i]) != NULL;
    }
}

static void remember_slurm(cairn_run_filter *filter, const char *line)
{
    size_t used = strlen(filter->last_block);

    remember_task(filter, line);
    remember_start(filter, line);
    if (!filter->daemon_lost && sscanf(line, "srun: error: Node failure on %64s", filter->host) == 1) {
        filter->daemon_lost = true;
        filter->host[strcspn(filter->host, ",")] = '\0';
    }
    /* For a reader who has to know why nothing began. */
    if (filter->srun && filter->process < 0 && strncmp(line, "srun: error: ", 13) == 0) {
        (void)snprintf(filter->last_block + used, sizeof filter->last_block - used, "%s\n", line);
    }
}

static void remember_signal(cairn_run_filter *filter, const char *text)
{
    const char *at = strstr(text, "process rank ");
    const char *on = at == NULL ? NULL : strstr(at, " exited on signal ");

    if (on != NULL && filter->process < 0) {
        filter->process = (int32_t)strtol(at + strlen("process rank "), NULL, 10);
        filter->signal = (int)strtol(on + strlen(" exited on signal "), NULL, 10);
    }
}

/* "mpirun has exited due to process rank 1 with PID 0 on node moss exiting improperly. ..." */
static void remember_unfinalized(cairn_run_filter *filter, const char *text)
{
    const char *at = strstr(text, "process rank ");

    if (at != NULL && strstr(at, " exiting improperly") != NULL && filter->process < 0) {
        filter->unfinalized = (int32_t)strtol(at + strlen("process rank "), NULL, 10);
    }
}

/* "[[20028,1],2]", or in 5.x "[prterun-host-17@1,2]" */
static int32_t rank_of(const char *name)
{
    size_t length = strcspn(name, " ");

    while (length > 0 && name[length - 1] != ',') {
        length--;
    }
    return length > 0 ? (int32_t)strtol(name + length, NULL, 10) : -1;
}

static void remember_exit(cairn_run_filter *filter, const char *text)
{
    const char *at = strstr(text, "Process name: [");
    const char *code = at == NULL ? NULL : strstr(at, "Exit code:");

    if (code != NULL && filter->process < 0) {
        filter->process = rank_of(at + strlen("Process name: "));
        filter->exit = (int)strtol(code + strlen("Exit code:"), NULL, 10);
    }
    at = strstr(text, "MPI_ABORT was invoked on rank ");
    code = at == NULL ? NULL : strstr(at, "with errorcode ");
    code = code != NULL ? code + strlen("with errorcode ") : NULL;
    if (at != NULL && code == NULL) {
        code = strstr(at, "Errorcode: "); /* 5.x */
        code = code != NULL ? code + strlen("Errorcode: ") : NULL;
    }
    if (code != NULL && filter->process < 0) {
        filter->process = (int32_t)strtol(at + strlen("MPI_ABORT was invoked on rank "), NULL, 10);
        filter->exit = (int)(strtol(code, NULL, 10) & 0xff);
    }
}

static void remember_daemon(cairn_run_filter *filter, const char *text)
{
    const char *at = strstr(text, "lost communication with a remote daemon");

    if (at == NULL) {
        return;
    }
    filter->daemon_lost = true;
    at = strstr(at, "Remote daemon:");
    at = at == NULL ? NULL : strstr(at, " on node ");
    if (at != NULL) {
        (void)sscanf(at, " on node %64s", filter->host);
    }
}

/* The first report counts: Open MPI 4 calls a rank that has failed "normally terminated" later. */
static void remember_rank(cairn_run_filter *filter, long rank, cairn_run_rank_end end)
{
    if (rank >= 0 && rank < CAIRN_RUN_REPORTED_MAX && filter->ends[rank].how == CAIRN_RUN_UNREPORTED) {
        filter->ends[rank] = end;
    }
}

static cairn_run_rank_end end_by_status(int status)
{
    return (cairn_run_rank_end){status == 0 ? CAIRN_RUN_SUCCEEDED : CAIRN_RUN_EXITED, (uint8_t)status};
}

/* Open MPI 5: "[stone:17] [prterun-stone-17@0,0] odls:waitpid_fired child [prterun-stone-17@1,3] exit
 * code 2". After the name may also come "terminated with signal Killed", or "was already dead exit
 * code 512" with the status of waitpid. */
static void remember_status(cairn_run_filter *filter, const char *line)
{
    static const char exited[] = "] exit code ";
    static const char killed[] = "] terminated with signal";
    static const char dead[] = "] was already dead exit code ";
    const cairn_run_rank_end by_signal = {CAIRN_RUN_KILLED, 0};
    const char *at = strstr(line, " odls:waitpid_fired child ");
    const char *name = at == NULL ? NULL : strstr(at, "@1,");
    char *end = NULL;

    if (name == NULL) {
        return;
    }
    const long rank = strtol(name + strlen("@1,"), &end, 10);
    if (strncmp(end, exited, strlen(exited)) == 0) {
        remember_rank(filter, rank, end_by_status((int)strtol(end + strlen(exited), NULL, 10)));
    } else if (strncmp(end, killed, strlen(killed)) == 0) {
        remember_rank(filter, rank, by_signal);
    } else if (strncmp(end, dead, strlen(dead)) == 0) {
        const int status = (int)strtol(end + strlen(dead), NULL, 10);

        remember_rank(filter, rank, WIFEXITED(status) ? end_by_status(WEXITSTATUS(status)) : by_signal);
    }
}

/* "[stone:17] [[18942,0],0] ACTIVATE PROC [[18942,1],3] STATE ABORTED BY SIGNAL AT ...": of a rank
 * that was killed or has failed. */
static void remember_end(cairn_run_filter *filter, const char *line)
{
    static const char *const bad[] = {"ABORTED", "CALLED ABORT", "EXITED WITH NON-ZERO", "TERMINATED WITHOUT SYNC"};
    const char *at = strstr(line, " ACTIVATE PROC [[");
    const char *state = at == NULL ? NULL : strstr(at, ",1],");
    char *end = NULL;
    long rank;

    if (state == NULL) {
        return;
    }
    rank = strtol(state + strlen(",1],"), &end, 10);
    if (strncmp(end, "] STATE ", 8) != 0) {
        return;
    }
    if (strncmp(end + 8, "EXITED WITH NON-ZERO", 20) == 0) {
        remember_rank(filter, rank, (cairn_run_rank_end){CAIRN_RUN_EXITED, 0});
    } else if (strncmp(end + 8, "ABORTED BY SIGNAL", 17) == 0) {
        remember_rank(filter, rank, (cairn_run_rank_end){CAIRN_RUN_KILLED, 0});
    } else if (strncmp(end + 8, "TERMINATED WITHOUT SYNC", 23) == 0 ||
               strncmp(end + 8, "NORMALLY TERMINATED", 19) == 0) {
        remember_rank(filter, rank, (cairn_run_rank_end){CAIRN_RUN_SUCCEEDED, 0});
    }
    for (size_t i = 0; i < sizeof bad / sizeof bad[0] && filter->ended < 0; i++) {
        if (strncmp(end + 8, bad[i], strlen(bad[i])) == 0) {
            filter->ended = (int32_t)rank;
            filter->ended_by_signal = strncmp(end + 8, "ABORTED BY SIGNAL", 17) == 0;
        }
    }
}

/* One blank for each run of blanks and line ends: where a sentence is broken depends on the names
 * in it. */
static void unfold(char *text)
{
    char *to = text;

    for (const char *from = text; *from != '\0'; from++) {
        if (!isspace((unsigned char)*from)) {
            *to++ = *from;
        } else if (to != text && to[-1] != ' ') {
            *to++ = ' ';
        }
    }
    *to = '\0';
}

/* Each message that mpirun writes when processes die has one of these words. A message without one
 * is about the options of the launch, and is shown. */
static bool is_launchers(const char *text)
{
    static const char *const words[] = {"mpirun",       "prterun",     "ORTE",        "PRTE",         "PMI",
                                        "Open MPI",     "Open RTE",    "MPI_",        "daemon",       "ocal host",
                                        "MCA",          "component",   "Primary job", "peer process", "hwloc",
                                        "process rank", "Process name"};

    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++) {
        if (strstr(text, words[i]) != NULL) {
            return true;
        }
    }
    return false;
}

/* A whole block, its rules included. false: it is the job's. */
bool cairn_run_learn_block(cairn_run_filter *filter, const char *block, size_t bytes)
{
    size_t kept = bytes < sizeof filter->last_block ? bytes : sizeof filter->last_block - 1;
    char text[sizeof filter->last_block], whole[sizeof filter->last_block];

    memcpy(whole, block, kept);
    whole[kept] = '\0';
    memcpy(text, whole, kept + 1);
    unfold(text);
    if (!is_launchers(text)) {
        return false;
    }
    remember_signal(filter, text);
    remember_exit(filter, text);
    remember_unfinalized(filter, text);
    remember_daemon(filter, text);
    remember_start(filter, text);
    /* "Primary job terminated ..." says nothing that helps a reader. */
    if (strstr(text, "Per user-direction, the job has been aborted") == NULL) {
        memcpy(filter->last_block, whole, kept + 1);
    }
    return true;
}

/* "ERROR: ld.so: object '/usr/lib/libcairnmpi.so.0' from LD_PRELOAD cannot be preloaded (cannot open
 * shared object file): ignored.", or of a library that it needs itself "./program: error while loading
 * shared libraries: libz.so.1: cannot open shared object file: No such file or directory" */
static void remember_loader(cairn_run_filter *filter, const char *line)
{
    static const char ignored[] = " cannot be preloaded (", fatal[] = ": error while loading shared libraries: ";
    const char *reason = strstr(line, ignored);
    const char *end = reason == NULL ? NULL : strstr(reason, "): ignored");

    if (end != NULL) {
        filter->not_preloaded = true;
        reason += sizeof ignored - 1;
    } else if ((reason = strstr(line, fatal)) != NULL) {
        reason += sizeof fatal - 1;
        end = reason + strlen(reason);
    }
    if (reason != NULL && filter->not_loaded[0] == '\0') {
        (void)snprintf(filter->not_loaded, sizeof filter->not_loaded, "%.*s", (int)(end - reason), reason);
    }
}

/* "[stone:00017] *** An error occurred in MPI_Put", and later "[stone:00017] *** MPI_ERR_RMA_SYNC:
 * error executing rma sync". Only the first error is kept; those of other ranks follow from it. */
static void remember_mpi_error(cairn_run_filter *filter, const char *line)
{
    const size_t used = strlen(filter->mpi_error);
    const char *at = strstr(line, used == 0 ? "] *** An error occurred in " : "] *** MPI_ERR_");

    if (at != NULL && strstr(filter->mpi_error, "*** MPI_ERR_") == NULL) {
        (void)snprintf(filter->mpi_error + used, sizeof filter->mpi_error - used, "%.190s\n", at + strlen("] "));
    }
}

void cairn_run_learn_line(cairn_run_filter *filter, const char *line)
{
    remember_loader(filter, line);
    remember_mpi_error(filter, line);
    remember_signal(filter, line);
    remember_end(filter, line);
    remember_status(filter, line);
    remember_slurm(filter, line);
}
