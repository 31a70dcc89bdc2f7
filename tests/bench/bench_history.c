/* bench_history DIR EVENTS PROCESSES [vectors]: a trace of a job that there never was, for measuring
 * what reads traces. Processes send to others drawn at random and receive what has come, and every
 * clock is right. */
#include "bench.h"

#include "protocols/trace/trace.h"

#define WAITING 64 /* messages in a channel, at most */

typedef struct channel {
    uint64_t clocks[WAITING]; /* of sends, by number */
    uint64_t *vectors;        /* the same, [WAITING][processes], or NULL */
    uint64_t sent, received;
} channel;

typedef struct participant {
    cairn_trace *trace;
    uint64_t clock;
    uint64_t *vector; /* [processes], or NULL */
} participant;

static uint64_t draw(uint64_t below)
{
    static uint64_t seed = 88172645463325252u;

    seed ^= seed << 13;
    seed ^= seed >> 7;
    seed ^= seed << 17;
    return seed % below;
}

static participant *begin(const char *dir, uint64_t events, uint32_t count, bool vectors)
{
    participant *all = calloc(count, sizeof *all);
    cairn_error error;

    for (uint32_t i = 0; i < count && all != NULL; i++) {
        cairn_trace_options options = {.dir = dir,
                                       .run = "",
                                       .job = "bench",
                                       .processes = count,
                                       .vectors = vectors,
                                       .bytes = events / count * 2 * sizeof(cairn_trace_event)};

        if (cairn_trace_open(&all[i].trace, &options, &error) != CAIRN_OK ||
            cairn_trace_begin(all[i].trace, i, 0, &error) != CAIRN_OK) {
            fprintf(stderr, "bench_history: %s\n", error.text);
            return NULL;
        }
    }
    return all;
}

/* The vector after a send, or after the receive of what `from` came with. */
static void go_on(participant *p, uint32_t self, uint32_t count, const uint64_t *from)
{
    for (uint32_t i = 0; i < count && from != NULL; i++) {
        p->vector[i] = from[i] > p->vector[i] ? from[i] : p->vector[i];
    }
    p->vector[self]++;
}

int main(int argc, char **argv)
{
    bool vectors = argc == 5 && strcmp(argv[4], "vectors") == 0;
    uint64_t events = argc == 4 || vectors ? strtoull(argv[2], NULL, 10) : 0;
    uint32_t count = argc == 4 || vectors ? (uint32_t)strtoul(argv[3], NULL, 10) : 0;
    channel *channels = calloc((size_t)count * count + 1, sizeof *channels);
    participant *all = count > 0 && channels != NULL ? begin(argv[1], events, count, vectors) : NULL;

    if (all == NULL) {
        fprintf(stderr, "usage: bench_history DIR EVENTS PROCESSES [vectors]\n");
        return 2;
    }
    for (uint32_t i = 0; i < count && vectors; i++) {
        all[i].vector = calloc(count, sizeof *all[i].vector);
        for (uint32_t j = 0; j < count; j++) {
            channels[(size_t)i * count + j].vectors = malloc((size_t)WAITING * count * sizeof(uint64_t));
        }
    }
    for (uint64_t i = 0; i < events;) {
        uint32_t from = (uint32_t)draw(count);
        uint32_t to = (uint32_t)draw(count);
        channel *c = &channels[(size_t)from * count + to];

        if (draw(2) == 0 && c->sent - c->received < WAITING) {
            if (vectors) {
                go_on(&all[from], from, count, NULL);
                memcpy(c->vectors + c->sent % WAITING * count, all[from].vector, count * sizeof(uint64_t));
            }
            c->clocks[c->sent++ % WAITING] = ++all[from].clock;
            cairn_trace_put(all[from].trace, TRACE_SEND, to, 0, c->sent, all[from].clock, all[from].vector);
            i++;
        } else if (c->received < c->sent) {
            if (vectors) {
                go_on(&all[to], to, count, c->vectors + c->received % WAITING * count);
            }
            uint64_t sent = c->clocks[c->received++ % WAITING];

            all[to].clock = (sent > all[to].clock ? sent : all[to].clock) + 1;
            cairn_trace_put(all[to].trace, TRACE_RECEIVE, from, 0, c->received, all[to].clock, all[to].vector);
            i++;
        }
    }
    for (uint32_t i = 0; i < count; i++) {
        cairn_trace_close(all[i].trace);
        free(all[i].vector);
    }
    for (size_t i = 0; i < (size_t)count * count; i++) {
        free(channels[i].vectors);
    }
    free(all);
    free(channels);
    return 0;
}
