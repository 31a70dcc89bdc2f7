/* Finds two keys of an answer that a person would take for one: ATL and atl, or Zürich with its ü
 * stored as one character and as u with a combining mark.
 *
 * Each key is reduced to an outline, in which letters are in lower case and every accented Latin
 * letter is the same, in either form. Keys with one outline are then compared more closely. */
#include "extras/scan/answer/answer_parts.h"
#include "foundation/base/checksum.h"

#include <locale.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <wchar.h>
#include <wctype.h>

#define ROWS_MAX     65536 /* that are examined, so that a large answer takes no longer */
#define ANY_ACCENTED L'\x1'

typedef struct spelling {
    uint64_t outline, lower_case; /* checksums */
    bool has_marks;
    char text[CAIRN_SPELLING_BYTES]; /* empty in a free slot */
} spelling;

static bool is_mark(wint_t c)
{
    return c >= 0x300 && c <= 0x36F;
}

/* Whether Unicode can also write this lower-case letter as another one with a mark. */
static bool is_accented(wint_t c)
{
    const bool is_latin = (c >= 0xE0 && c <= 0x21F) || (c >= 0x1E00 && c <= 0x1EFF);

    return is_latin && wcschr(L"æð÷øþđħıłŋœŧ", (wchar_t)c) == NULL;
}

/* The key is shorter than CAIRN_SPELLING_BYTES. A byte that is not UTF-8 stands for itself. */
static spelling spell(cairn_field key)
{
    wint_t lower_case[CAIRN_SPELLING_BYTES];
    wint_t outline[CAIRN_SPELLING_BYTES];
    size_t characters = 0;
    size_t letters = 0;
    spelling s = {0};

    for (size_t at = 0; at < key.bytes;) {
        wchar_t wide = 0;
        const size_t bytes = mbrtowc(&wide, key.text + at, key.bytes - at, &(mbstate_t){0});
        const bool is_valid = bytes >= 1 && bytes <= key.bytes;
        const wint_t c = is_valid ? towlower((wint_t)wide) : 0xDC00 + (wint_t)(unsigned char)key.text[at];

        lower_case[characters++] = c;
        if (is_mark(c) && letters > 0) {
            outline[letters - 1] = ANY_ACCENTED;
            s.has_marks = true;
        } else {
            outline[letters++] = is_accented(c) ? ANY_ACCENTED : c;
        }
        at += is_valid ? bytes : 1;
    }
    s.outline = cairn_digest_of(outline, letters * sizeof *outline).low;
    s.lower_case = cairn_digest_of(lower_case, characters * sizeof *lower_case).low;
    memcpy(s.text, key.text, key.bytes);
    return s;
}

/* Adds the key to a hash table that has a free slot, unless it is there. Returns true if the table
 * has another spelling of it. */
static bool add(spelling *table, size_t slots, spelling key, cairn_spellings *found)
{
    size_t at = key.outline % slots;

    for (; table[at].text[0] != '\0'; at = (at + 1) % slots) {
        const spelling *const other = &table[at];

        if (strcmp(other->text, key.text) == 0) {
            return false;
        }
        if (other->outline == key.outline &&
            (other->lower_case == key.lower_case || other->has_marks != key.has_marks)) {
            memcpy(found->first, other->text, sizeof found->first);
            memcpy(found->second, key.text, sizeof found->second);
            found->differ_in_case = other->lower_case == key.lower_case;
            return true;
        }
    }
    table[at] = key;
    return false;
}

bool cairn_answer_find_spellings(cairn_answer_rows *answer, uint32_t column, cairn_spellings *found)
{
    const size_t count = MIN(answer->count, ROWS_MAX);
    const size_t slots = (2 * count) + 1;
    spelling *const table = calloc(slots, sizeof *table);
    const locale_t utf8 = newlocale(LC_CTYPE_MASK, "C.UTF-8", (locale_t)0);
    const locale_t before = uselocale(utf8); /* without that locale, only ASCII has cases */
    const row *r = NULL;
    bool is_found = false;

    answer_rewind(answer);
    for (size_t i = 0; table != NULL && !is_found && i < count && (r = answer_next(answer)) != NULL; i++) {
        const cairn_field key = r->key[column];

        is_found = key.bytes > 0 && key.bytes < CAIRN_SPELLING_BYTES && add(table, slots, spell(key), found);
    }
    (void)uselocale(before);
    if (utf8 != (locale_t)0) {
        freelocale(utf8);
    }
    free(table);
    return is_found;
}
