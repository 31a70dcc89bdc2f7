/* A report has these fields. A number is its length in bytes (u8) and that many bytes.
 *
 *   host + 1 (0: none), Lamport clock, messages in flight    numbers
 *   from the lowest rank of a file, its seal                 3 u64
 *   1 and the vector clock, or 0                             numbers
 *   for each slab: its name with the NUL (a number and the bytes), its type (u8), and its rank (u8)
 *   with the global shape, the offset and the shape (numbers). Rank 0: as the slab before. */
#include "protocols/snapshot/store/report.h"

#include "foundation/base/array.h"
#include "protocols/snapshot/store/slabs.h"

#include <inttypes.h>

static void pack_number(cairn_pack *to, uint64_t value)
{
    uint8_t bytes = 0;

    while (bytes < sizeof value && value >> (8 * bytes) != 0) {
        bytes++;
    }
    cairn_pack_u8(to, bytes);
    cairn_pack_uint(to, value, bytes);
}

static void pack_numbers(cairn_pack *to, const uint64_t *values, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        pack_number(to, values[i]);
    }
}

static uint64_t unpack_number(cairn_unpack *from)
{
    const uint8_t bytes = cairn_unpack_u8(from);

    from->bad = from->bad || bytes > sizeof(uint64_t);
    return from->bad ? 0 : cairn_unpack_uint(from, bytes);
}

static bool same_geometry(const cairn_state *a, const cairn_state *b)
{
    const size_t bytes = a->rank * sizeof a->shape[0];

    return a->rank == b->rank && memcmp(a->global_shape, b->global_shape, bytes) == 0 &&
           memcmp(a->offset, b->offset, bytes) == 0 && memcmp(a->shape, b->shape, bytes) == 0;
}

static void pack_slab(cairn_pack *to, const cairn_state *slab, const cairn_state *previous)
{
    const uint32_t rank = previous != NULL && same_geometry(slab, previous) ? 0 : slab->rank;

    pack_number(to, strlen(slab->name) + 1);
    cairn_pack_bytes(to, slab->name, strlen(slab->name) + 1);
    cairn_pack_u8(to, (uint8_t)slab->type);
    cairn_pack_u8(to, (uint8_t)rank);
    pack_numbers(to, slab->global_shape, rank);
    pack_numbers(to, slab->offset, rank);
    pack_numbers(to, slab->shape, rank);
}

void cairn_report_pack(cairn_pack *to, const cairn_part_report *report)
{
    const cairn_part_head *head = report->head;
    const cairn_location *location = &report->location;
    const cairn_state *previous = NULL;

    pack_number(to, (uint32_t)(location->host + 1));
    pack_number(to, head->lamport);
    pack_number(to, report->messages);
    if (cairn_is_first_of_file(head->process, location->host)) {
        cairn_pack_u64(to, location->seal.bytes);
        cairn_pack_u64(to, location->seal.digest.high);
        cairn_pack_u64(to, location->seal.digest.low);
    }
    pack_number(to, head->vector != NULL);
    pack_numbers(to, head->vector, head->vector != NULL ? head->count : 0);
    for (size_t i = 0; i < report->state_count; i++) {
        if (report->states[i].kind == CAIRN_STATE_SLAB) {
            pack_slab(to, &report->states[i], previous);
            previous = &report->states[i];
        }
    }
}

void cairn_report_append(cairn_pack *reports, const cairn_part *part, const cairn_location *location)
{
    const cairn_part_report report = {.location = *location,
                                      .head = cairn_part_get_head(part),
                                      .states = cairn_part_state(part, 0),
                                      .state_count = cairn_part_state_count(part),
                                      .messages = cairn_part_message_count(part)};

    cairn_pack_u32(reports, 0);
    const size_t begin = reports->bytes;

    cairn_report_pack(reports, &report);
    cairn_pack_close_text(reports, begin);
}

/* ---------------------------------------------------------------- unpacking
 *
 * These return false for lack of memory, and mark `from` as bad if it is no report. */

/* `slab` is the one before, or has rank 0. */
static bool unpack_slab(cairn_unpack *from, cairn_slab *slab, cairn_slab_list *list)
{
    const uint64_t length = unpack_number(from);

    slab->name = (const char *)cairn_unpack_bytes(from, length);
    slab->type = (cairn_type)cairn_unpack_u8(from);
    const uint32_t rank = cairn_unpack_u8(from);

    if (from->bad || length == 0 || slab->name[length - 1] != '\0' || rank > CAIRN_DIMENSIONS_MAX ||
        rank + slab->rank == 0) {
        from->bad = true;
        return true;
    }
    if (!CAIRN_RESERVE(list->numbers, list->number_capacity, list->number_count + (3 * (size_t)rank)) ||
        !CAIRN_RESERVE(list->items, list->capacity, list->count + 1)) {
        return false;
    }
    if (rank > 0) {
        slab->rank = rank;
        slab->geometry = list->number_count;
    }
    for (uint32_t i = 0; i < 3 * rank; i++) {
        list->numbers[list->number_count++] = unpack_number(from);
    }
    list->items[list->count++] = *slab;
    return true;
}

/* The lowest rank of a host file reports its seal. */
static void unpack_seal(cairn_unpack *from, uint32_t process, cairn_reported *out)
{
    const uint32_t host = out->hosts[process];
    cairn_part_seal *seal = &out->parts[process];

    if (cairn_is_first_of_file(process, host)) {
        seal->bytes = cairn_unpack_u64(from);
        seal->digest.high = cairn_unpack_u64(from);
        seal->digest.low = cairn_unpack_u64(from);
    } else if (host < process && out->hosts[host] == host) {
        *seal = out->parts[host];
    } else {
        from->bad = true;
    }
}

static bool unpack_report(cairn_unpack *from, uint32_t process, uint32_t count, cairn_reported *out,
                          cairn_slab_list *slabs)
{
    out->hosts[process] = (uint32_t)(unpack_number(from) - 1);
    out->lamport[process] = unpack_number(from);
    out->messages += unpack_number(from);
    unpack_seal(from, process, out);
    const bool has_vector = unpack_number(from) != 0;
    cairn_slab slab = {.process = process, .host = out->hosts[process]};
    bool fits = true;

    if (has_vector && out->vector == NULL) {
        out->vector = calloc((size_t)count * count, sizeof *out->vector);
        fits = out->vector != NULL;
    }
    for (uint32_t i = 0; fits && has_vector && i < count; i++) {
        out->vector[((size_t)process * count) + i] = unpack_number(from);
    }
    while (fits && slabs != NULL && cairn_unpack_left(from) > 0) {
        fits = unpack_slab(from, &slab, slabs);
    }
    return fits;
}

cairn_status cairn_reports_unpack(cairn_unpack reports, uint32_t count, cairn_reported *out, cairn_slab_list *slabs,
                                  cairn_error *error)
{
    *out = (cairn_reported){.parts = calloc(count, sizeof *out->parts),
                            .hosts = calloc(count, sizeof *out->hosts),
                            .lamport = calloc(count, sizeof *out->lamport)};
    bool fits = out->parts != NULL && out->hosts != NULL && out->lamport != NULL;

    for (uint32_t process = 0; fits && process < count; process++) {
        cairn_unpack one = {0};

        one.data = cairn_unpack_text(&reports, &one.bytes);
        fits = unpack_report(&one, process, count, out, slabs);
        if (fits && one.bad) {
            return cairn_fail(error, CAIRN_E_CORRUPT, "the report of rank %" PRIu32 " is missing or invalid", process);
        }
    }
    return fits ? CAIRN_OK : cairn_fail(error, CAIRN_E_NOMEM, "no memory for the reports of %" PRIu32 " ranks", count);
}

void cairn_reported_free(cairn_reported *reported)
{
    free(reported->parts);
    free(reported->hosts);
    free(reported->lamport);
    free(reported->vector);
    *reported = (cairn_reported){0};
}
