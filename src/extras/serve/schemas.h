/* The types of the bodies that the server sends and accepts, for its OpenAPI document.
 *
 * A type is a list of alternatives, separated by "|". Each is a simple type of JSON Schema, `any`,
 * the name of a schema, or a fixed string after an apostrophe. With "[]" after it, it is an array of
 * those, and with "{}" an object with any names. */
#ifndef CAIRN_SERVE_SCHEMAS_H
#define CAIRN_SERVE_SCHEMAS_H

#include "extras/serve/http/route.h"

typedef struct serve_schema {
    const char *name, *about;
    const serve_member *members; /* of an object; NULL: it is `type` */
    const char *type;
    const char *media_type; /* NULL: JSON */
} serve_schema;

extern const serve_schema serve_schemas[]; /* ends with a NULL name */

#endif
