/* Tables from a name to a number. A job may use a million files, so a table has only the digest of
 * each name. If there is no memory for an entry, that file is merely noted more than once. */
#include "transparent/companion/inputs/parts.h"

uint32_t names_get(const jn_table *table, const char *name)
{
    const cairn_digest key = cairn_digest_of(name, strlen(name));

    return jn_table_get(table, key.high, key.low);
}

void names_set(jn_table *table, const char *name, uint32_t value)
{
    const cairn_digest key = cairn_digest_of(name, strlen(name));

    (void)jn_table_set(table, key.high, key.low, value);
}

bool names_cover(const jn_table *table, const char *name)
{
    for (size_t length = strlen(name); length > 0; length--) {
        if (name[length] != '\0' && name[length] != '/') {
            continue;
        }
        const cairn_digest key = cairn_digest_of(name, length);

        if (jn_table_get(table, key.high, key.low) != 0) {
            return true;
        }
    }
    return false;
}

void names_clear(jn_table *table)
{
    free(table->cells);
    *table = (jn_table){0};
}
