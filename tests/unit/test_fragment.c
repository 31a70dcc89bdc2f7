/* Goal: reassembly returns a message intact or not at all, whichever fragments are dropped.
 * Method: every subset of the fragments of one message, followed by a complete second message. */
#include "rank/channel/fragment.h"

#include "support/unit.h"

#define FRAGMENT_BYTES 4U
#define FRAGMENTS      5U

static const char first[] = "the first message"; /* the last fragment is short */
static const char second[] = "a second message.";

static const void *add(cairn_reassembly *reassembly, const char *message, size_t total, size_t offset, size_t bytes)
{
    const cairn_envelope fragment = {
        .tag = (uint32_t)total, .sequence = cairn_fragment_sequence(7, offset), .bytes = bytes};

    CU_ASSERT_EQUAL(cairn_fragment_origin(&fragment), 7);
    return cairn_reassemble(reassembly, &fragment, message + offset);
}

/* Adds the fragments whose bits are set. Returns how often the message came out. */
static unsigned deliver(cairn_reassembly *reassembly, const char *message, unsigned fragments)
{
    const size_t total = strlen(message) + 1;
    unsigned completed = 0;

    for (size_t i = 0; i < FRAGMENTS; i++) {
        const size_t offset = i * FRAGMENT_BYTES;
        const size_t bytes = i + 1 < FRAGMENTS ? FRAGMENT_BYTES : total - offset;
        const char *got = (fragments >> i & 1) != 0 ? add(reassembly, message, total, offset, bytes) : NULL;

        if (got != NULL) {
            CU_ASSERT_EQUAL(memcmp(got, message, total), 0);
            completed++;
        }
    }
    return completed;
}

static void a_message_is_intact_or_lost(void)
{
    const unsigned all = (1U << FRAGMENTS) - 1;
    cairn_reassembly *reassembly = calloc(1, sizeof *reassembly);

    for (unsigned fragments = 0; fragments <= all; fragments++) {
        CU_ASSERT_EQUAL(deliver(reassembly, first, fragments), fragments == all ? 1 : 0);
        CU_ASSERT_EQUAL(deliver(reassembly, second, all), 1);
    }
    cairn_reassemblies_free(reassembly, 1);
}

static void a_single_fragment_is_not_copied(void)
{
    cairn_reassembly reassembly = {0};

    CU_ASSERT_PTR_EQUAL(add(&reassembly, first, sizeof first, 0, sizeof first), first);
    CU_ASSERT_PTR_NULL(reassembly.received.data);
}

static void fragments_that_do_not_fit_are_dropped(void)
{
    cairn_reassembly *reassembly = calloc(1, sizeof *reassembly);

    CU_ASSERT_PTR_NULL(add(reassembly, first, 8, 0, 4));
    CU_ASSERT_PTR_NULL(add(reassembly, first, 8, 4, 8)); /* beyond the end */
    CU_ASSERT_PTR_NULL(add(reassembly, first, 8, 0, 4));
    CU_ASSERT_PTR_NULL(add(reassembly, first, 6, 4, 2)); /* of another message */
    CU_ASSERT_PTR_NULL(add(reassembly, first, 8, 0, 4));
    reassembly->total = 0;
    CU_ASSERT_PTR_NULL(add(reassembly, first, 8, 4, 4));
    cairn_reassemblies_free(reassembly, 1);
}

UNIT_MAIN("fragment", {"a message is intact or lost", a_message_is_intact_or_lost},
          {"a single fragment is not copied", a_single_fragment_is_not_copied},
          {"fragments that do not fit are dropped", fragments_that_do_not_fit_are_dropped})
