/* Writes keys to a table of each mode, many at a time, and notes in files which ones were acknowledged;
 * first it looks whether those of earlier runs are there. For tables.sh, which kills it.
 *
 *   program_tables ROOM verify|write
 *
 * ROOM/acknowledged-TABLE-ID has numbers of keys, as they come; ROOM/missing-TABLE-ID the keys that
 * are not there. */
#include <cairn/cairn.h>

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define WINDOW 64
#define PAGE   1000

typedef struct work {
    const char *name;
    cairn_table_mode mode;
    cairn_table_level level;
    cairn_process *process;
    cairn_table *table;
    char file[3000];
    int acknowledged;
    uint64_t next;
    cairn_status failed;
} work;

typedef struct one {
    work *w;
    uint64_t number;
} one;

static void key_of(char key[32], uint32_t process, uint64_t number)
{
    (void)snprintf(key, 32, "%03" PRIu32 "/%09" PRIu64, process, number);
}

static void on_put(void *context, cairn_status status, const cairn_cell *cell)
{
    one *o = context;

    (void)cell;
    if (status == CAIRN_OK) {
        if (write(o->w->acknowledged, &o->number, sizeof o->number) != (ssize_t)sizeof o->number) {
            o->w->failed = CAIRN_E_IO;
        }
    } else if (status == CAIRN_E_ROLLBACK) { /* a lazy table lost what this handle has seen */
        static const cairn_seen nothing;

        cairn_table_see(o->w->table, &nothing);
    } else if (status != CAIRN_E_PEER && status != CAIRN_E_TIMEOUT) {
        o->w->failed = status;
    }
    free(o);
}

/* How many there are in the table, by number: a bit each. */
static cairn_status read_all(work *w, uint8_t *there, uint64_t most)
{
    char prefix[32];
    char after[32] = "";
    bool more = true;
    cairn_status status = CAIRN_OK;

    (void)snprintf(prefix, sizeof prefix, "%03" PRIu32 "/", cairn_id(w->process));
    while (more && status == CAIRN_OK) {
        const cairn_cell *cells;
        size_t count = 0;

        status =
            cairn_table_list(w->table, prefix, after[0] == '\0' ? NULL : after, PAGE, w->level, &cells, &count, &more);
        for (size_t i = 0; i < count && status == CAIRN_OK; i++) {
            uint64_t number = strtoull(cells[i].key + 4, NULL, 10);

            if (number < most) {
                there[number] = 1;
            }
            (void)snprintf(after, sizeof after, "%s", cells[i].key);
        }
    }
    return status;
}

/* What was acknowledged before, and is not there. */
static cairn_status verify(work *w, const char *room)
{
    char path[3100];
    uint64_t number;
    uint64_t most = 1;
    uint64_t count = 0;
    uint64_t missing = 0;
    FILE *file = fopen(w->file, "re");
    uint8_t *there;
    cairn_status status;

    while (file != NULL && fread(&number, sizeof number, 1, file) == 1) {
        most = number + 1 > most ? number + 1 : most;
    }
    there = calloc(most, 1);
    /* A copy may be behind: what this handle has written is not there before the rest is. */
    status = there == NULL ? CAIRN_E_NOMEM : cairn_table_put(w->table, "last", "", 0);
    status = status == CAIRN_OK ? read_all(w, there, most) : status;
    (void)snprintf(path, sizeof path, "%s/missing-%s-%03" PRIu32, room, w->name, cairn_id(w->process));
    FILE *out = fopen(path, "we");
    if (file != NULL) {
        rewind(file);
    }
    while (file != NULL && out != NULL && status == CAIRN_OK && fread(&number, sizeof number, 1, file) == 1) {
        count++;
        if (!there[number]) {
            char key[32];

            key_of(key, cairn_id(w->process), number);
            fprintf(out, "%s\n", key);
            missing++;
        }
    }
    if (file != NULL) {
        (void)fclose(file);
    }
    if (out == NULL || fclose(out) != 0) {
        status = CAIRN_E_IO;
    }
    free(there);
    w->next = most; /* keys that may have been written are left alone */
    printf("%s %" PRIu32 ": %" PRIu64 " acknowledged, %" PRIu64 " missing\n", w->name, cairn_id(w->process), count,
           missing);
    (void)fflush(stdout);
    return status;
}

static cairn_status put_next(work *w)
{
    char key[32];
    one *o = malloc(sizeof *o);
    cairn_status status;

    if (o == NULL) {
        return CAIRN_E_NOMEM;
    }
    *o = (one){.w = w, .number = w->next++};
    key_of(key, cairn_id(w->process), o->number);
    status = cairn_table_begin_put(w->table, key, key, strlen(key), on_put, o);
    if (status != CAIRN_OK) {
        free(o);
    }
    return status == CAIRN_OK ? cairn_table_flush(w->table, WINDOW) : status;
}

static cairn_status open_table(work *w, const char *room)
{
    cairn_status status = cairn_table_create(w->process, w->name, w->mode, CAIRN_TABLE_SIBLINGS, 0);

    (void)snprintf(w->file, sizeof w->file, "%s/acknowledged-%s-%03" PRIu32, room, w->name, cairn_id(w->process));
    if (status == CAIRN_OK) {
        status = cairn_table_open(w->process, w->name, &w->table);
    }
    if (status == CAIRN_OK) {
        status = verify(w, room);
    }
    w->acknowledged = open(w->file, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0666);
    return status;
}

/* The tables go on without it, and so does this job. */
static cairn_status on_lost(cairn_process *process, uint32_t id, void *context)
{
    (void)process;
    (void)id;
    (void)context;
    return CAIRN_OK;
}

int main(int argc, char **argv)
{
    work works[] = {{.name = "eager", .mode = CAIRN_TABLE_EAGER_PRIMARY, .level = CAIRN_TABLE_STRONG},
                    {.name = "lazy", .mode = CAIRN_TABLE_LAZY_PRIMARY, .level = CAIRN_TABLE_SESSION},
                    {.name = "eager-any", .mode = CAIRN_TABLE_EAGER_ANY, .level = CAIRN_TABLE_STRONG},
                    {.name = "lazy-any", .mode = CAIRN_TABLE_LAZY_ANY, .level = CAIRN_TABLE_SESSION}};
    enum { WORKS = sizeof works / sizeof works[0] };
    cairn_process *process;
    cairn_status status = cairn_init(&process, &argc, &argv);

    if (status != CAIRN_OK) {
        return cairn_exit_code(status);
    }
    if (argc != 3) {
        return cairn_leave(process, CAIRN_E_INVALID, "ROOM verify|write");
    }
    cairn_lost_handler(process, on_lost, NULL);
    status = cairn_restore(process, NULL); /* tables are in no snapshot */
    for (int i = 0; i < WORKS && status == CAIRN_OK; i++) {
        works[i].process = process;
        status = open_table(&works[i], argv[1]);
    }
    while (status == CAIRN_OK && strcmp(argv[2], "write") == 0) {
        for (int i = 0; i < WORKS && status == CAIRN_OK; i++) {
            status = works[i].failed == CAIRN_OK ? put_next(&works[i]) : works[i].failed;
        }
        status = status == CAIRN_OK ? cairn_safepoint(process, works[0].next) : status;
    }
    for (int i = 0; i < WORKS; i++) {
        if (status != CAIRN_OK && works[i].table != NULL && cairn_table_error(works[i].table)[0] != '\0') {
            fprintf(stderr, "program_tables: %s\n", cairn_table_error(works[i].table));
        }
        if (status == CAIRN_OK) {
            cairn_table_close(works[i].table);
        }
    }
    return cairn_leave(process, status, "program_tables");
}
