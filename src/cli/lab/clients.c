/* cairn lab partition: its clients. Each asks the same again and again, by `cairn kv`, on its side. */
#include "cli/lab/lab.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { PAUSE_MS = 150, LINE = 4096 };

static pid_t clients[LAB_TABLES * LAB_SIDES * LAB_WHATS + LAB_SIDES];
static unsigned client_count;

const char *const lab_names[LAB_TABLES] = {"lab-eager-primary", "lab-lazy-primary", "lab-eager-any", "lab-lazy-any",
                                           NULL};
const char *const lab_titles[LAB_TABLES] = {"eager, primary", "lazy, primary", "eager, any", "lazy, any",
                                            "store of the job"};

double lab_now(void)
{
    struct timespec now;

    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec * 1e-9;
}

/* --- one command ---------------------------------------------------------------------------------- */

/* Within quotes, since a shell reads it; perhaps another one on another host. */
static void add_word(char line[LINE], const char *word)
{
    size_t used = strlen(line);

    (void)snprintf(line + used, LINE - used, " '%s'", word);
}

static char *read_all(int from)
{
    size_t used = 0, room = 4096;
    char *text = malloc(room);
    ssize_t got = 1;

    while (text != NULL && got > 0) {
        if (used + 1 == room) {
            char *more = realloc(text, room * 2);

            if (more == NULL) {
                break;
            }
            text = more;
            room *= 2;
        }
        got = read(from, text + used, room - used - 1);
        used += got > 0 ? (size_t)got : 0;
        got = got < 0 && errno == EINTR ? 1 : got;
    }
    if (text != NULL) {
        text[used] = '\0';
    }
    return text;
}

static _Noreturn void become(const char *line, int to)
{
    (void)dup2(to, STDOUT_FILENO);
    (void)dup2(to, STDERR_FILENO);
    (void)execl("/bin/sh", "sh", "-c", line, (char *)NULL);
    _exit(127);
}

int lab_kv(const lab_plan *plan, unsigned side, char **said, const char *const *arguments)
{
    const char *via = plan->via_count == 0 ? NULL : plan->via[side == LAB_ALL ? 0 : side];
    char line[LINE] = "", folder[LAB_PATH + 32];
    int ends[2], status = 0;
    char *text = NULL;
    pid_t child;

    (void)snprintf(folder, sizeof folder, "%s/side-%u", plan->room, side);
    (void)snprintf(line, sizeof line, via == NULL ? "exec '%s' kv" : "%s cairn kv", via == NULL ? plan->self : via);
    add_word(line, "--dir");
    add_word(line, via == NULL && side != LAB_ALL ? folder : plan->dir);
    for (size_t i = 0; arguments[i] != NULL; i++) {
        add_word(line, arguments[i]);
    }
    if (pipe(ends) != 0) {
        return 127;
    }
    child = fork();
    if (child == 0) {
        (void)close(ends[0]);
        become(line, ends[1]);
    }
    (void)close(ends[1]);
    text = read_all(ends[0]);
    (void)close(ends[0]);
    while (child > 0 && waitpid(child, &status, 0) < 0 && errno == EINTR) {
    }
    if (said != NULL) {
        *said = text;
    } else {
        free(text);
    }
    return child > 0 && WIFEXITED(status) ? WEXITSTATUS(status) : 127;
}

/* --- what clients do ------------------------------------------------------------------------------ */

static void session_file(const lab_plan *plan, unsigned table, unsigned side, char path[LAB_PATH + 32])
{
    (void)snprintf(path, LAB_PATH + 32, "%s/session-%u-%u", plan->room, table, side);
}

/* The clients of all sides have seen the first write, and from then on what their side shows them. */
static void share_session(const lab_plan *plan, unsigned table)
{
    char first[LAB_PATH + 32], other[LAB_PATH + 32], text[4096];
    FILE *from, *to;
    size_t bytes;

    session_file(plan, table, 0, first);
    from = fopen(first, "re");
    bytes = from == NULL ? 0 : fread(text, 1, sizeof text, from);
    for (unsigned side = 1; side < plan->sides; side++) {
        session_file(plan, table, side, other);
        to = fopen(other, "we");
        if (to != NULL) {
            (void)fwrite(text, 1, bytes, to);
            (void)fclose(to);
        }
    }
    if (from != NULL) {
        (void)fclose(from);
    }
}

bool lab_prepare(lab_plan *plan)
{
    static const char *const modes[LAB_STORE][2] = {
        {"--eager", "--primary"}, {"--lazy", "--primary"}, {"--eager", "--any"}, {"--lazy", "--any"}};
    char session[LAB_PATH + 32];
    char *said = NULL;

    for (unsigned i = 0; i < LAB_TABLES; i++) {
        int status = 0;

        session_file(plan, i, 0, session);
        if (i != LAB_STORE) {
            status = lab_kv(plan, 0, &said,
                            (const char *const[]){"table", "create", lab_names[i], modes[i][0], modes[i][1], NULL});
        }
        if (status == 0) {
            free(said);
            said = NULL;
            status = i == LAB_STORE ? lab_kv(plan, 0, &said, (const char *const[]){"put", "lab/seed", "1", NULL})
                                    : lab_kv(plan, 0, &said,
                                             (const char *const[]){"--table", lab_names[i], "--session", session, "put",
                                                                   "seed", "1", NULL});
        }
        plan->absent[i] = status != 0 && said != NULL && strstr(said, "this version has no tables") != NULL;
        if (status != 0) {
            fprintf(stderr, "cairn: lab: %s: %s%s", lab_titles[i], plan->absent[i] ? "left out: " : "",
                    said == NULL ? "out of memory\n" : said);
        }
        if (status != 0 && !plan->absent[i]) {
            free(said);
            return false;
        }
        free(said);
        said = NULL;
        share_session(plan, i);
    }
    return true;
}

void lab_clean(const lab_plan *plan)
{
    char *keys = NULL, *rest = NULL;

    for (unsigned i = 0; i < LAB_STORE; i++) {
        (void)lab_kv(plan, 0, NULL, (const char *const[]){"table", "drop", lab_names[i], NULL});
    }
    (void)lab_kv(plan, 0, &keys, (const char *const[]){"list", "lab/", NULL});
    for (char *key = strtok_r(keys, "\n", &rest); key != NULL; key = strtok_r(NULL, "\n", &rest)) {
        key[strcspn(key, "\t")] = '\0';
        (void)lab_kv(plan, 0, NULL, (const char *const[]){"del", key, NULL});
    }
    free(keys);
}

static int ask(const lab_plan *plan, unsigned table, unsigned side, lab_what what, uint32_t number, char **said)
{
    static const char *const levels[LAB_WHATS] = {
        [LAB_STRONG] = "strong", [LAB_SESSION] = "session", [LAB_WEAK] = "weak"};
    char key[40], session[LAB_PATH + 32];

    session_file(plan, table, side, session);
    (void)snprintf(key, sizeof key, "%s%u-%u", table == LAB_STORE ? "lab/" : "", side, number);
    if (table == LAB_STORE) {
        return what == LAB_WRITE
                   ? lab_kv(plan, side, said, (const char *const[]){"--timeout", "1", "put", key, "1", NULL})
                   : lab_kv(plan, side, said, (const char *const[]){"--timeout", "1", "get", "lab/seed", NULL});
    }
    if (what == LAB_WRITE) {
        return lab_kv(plan, side, said,
                      (const char *const[]){"--timeout", "1", "--table", lab_names[table], "put",
                                            table == LAB_MERGED && number == 0 ? "both" : key, key, NULL});
    }
    return lab_kv(plan, side, said,
                  (const char *const[]){"--timeout", "1", "--table", lab_names[table], "get", "seed", "--level",
                                        levels[what], what == LAB_SESSION ? "--session" : NULL, session, NULL});
}

static void note(lab_cell *cell, bool done, double at)
{
    uint32_t *count = done ? &cell->done : &cell->refused;

    if ((*count)++ == 0) {
        *(done ? &cell->first_done : &cell->first_refused) = at;
    }
    *(done ? &cell->last_done : &cell->last_refused) = at;
}

static void ask_on(const lab_plan *plan, lab_result *result, unsigned table, unsigned side, lab_what what)
{
    lab_cell *cell = &result->cells[table][side][what];

    for (uint32_t i = 0; !atomic_load(&result->stop) && i < LAB_WRITES; i++) {
        char *said = NULL;
        int status = ask(plan, table, side, what, i, &said);
        const char *old = said == NULL ? NULL : strstr(said, "this may be ");
        double age = old == NULL ? 0.0 : strtod(old + strlen("this may be "), NULL);

        if (!atomic_load(&result->stop)) { /* what was answered after the healing says nothing of the cut */
            note(cell, status == 0, lab_now() - result->cut_at);
            cell->age = age > cell->age ? age : cell->age;
        }
        cell->acknowledged[i] = what == LAB_WRITE && status == 0;
        free(said);
        (void)usleep(PAUSE_MS * 1000);
    }
}

static bool began(pid_t child)
{
    if (child < 0) {
        perror("cairn: lab: fork");
        return false;
    }
    clients[client_count++] = child;
    return true;
}

bool lab_ask_all(const lab_plan *plan, lab_result *result)
{
    for (unsigned side = 0; side < plan->sides && plan->keys > 0; side++) {
        pid_t child = fork();

        if (child == 0) {
            (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
            lab_write_keys(plan, result, side, lab_names[LAB_MERGED]);
            _exit(0);
        }
        if (!began(child)) {
            return false;
        }
    }
    for (unsigned table = 0; table < LAB_TABLES; table++) {
        for (unsigned side = 0; side < plan->sides; side++) {
            for (lab_what what = LAB_WRITE; what < LAB_WHATS; what++) {
                pid_t child;

                if (plan->absent[table] || (table == LAB_STORE && what > LAB_STRONG)) {
                    continue; /* the store has no levels */
                }
                child = fork();
                if (child == 0) {
                    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
                    ask_on(plan, result, table, side, what);
                    _exit(0);
                }
                if (!began(child)) {
                    return false;
                }
            }
        }
    }
    return true;
}

void lab_wait_all(void)
{
    while (client_count > 0) {
        int status;

        if (waitpid(clients[client_count - 1], &status, 0) >= 0 || errno != EINTR) {
            client_count--;
        }
    }
}
