/* What a probe has found out about a site. Results travel between hosts and end in reports, so they
 * are JSON objects: {"topic", "verdict", "text", "cure", "modes"}. A list of them is an array. */
#ifndef CAIRN_SITE_RESULT_H
#define CAIRN_SITE_RESULT_H

#include <cairn/status.h>
#include <jansson.h>
#include <stdbool.h>

typedef enum cairn_probe_verdict { SITE_OK, SITE_WEAKER, SITE_IMPOSSIBLE } cairn_probe_verdict;

/* The ways to run a job. A set of them has the bit SITE_BIT of each. */
typedef enum cairn_probe_mode { SITE_NAMED, SITE_UNDO_FILES, SITE_TRANSPARENT, SITE_MODE_COUNT } cairn_probe_mode;
#define SITE_BIT(mode) (1U << (mode))
#define SITE_ALL_MODES (SITE_BIT(SITE_MODE_COUNT) - 1)

/* Begins the line in which `cairn run` shows a result. */
#define SITE_CHECK   "check of the "
#define SITE_WARNING "warning: " SITE_CHECK

typedef struct cairn_probe_result {
    const char *topic;
    cairn_probe_verdict verdict;
    const char *cure; /* of all that is not ok */
    unsigned modes;   /* that it concerns; 0: all */
} cairn_probe_result;

/* Equal results of many hosts are shown once, so the text should not name its own host. */
void cairn_probe_add(json_t *results, cairn_probe_result result, const char *format, ...) CAIRN_PRINTF(3, 4);

#define SITE_ADD_OK(results, topic, ...)                                                                               \
    cairn_probe_add(results, (cairn_probe_result){topic, SITE_OK, NULL, 0}, __VA_ARGS__)
#define SITE_ADD_WEAKER(results, topic, cure, ...)                                                                     \
    cairn_probe_add(results, (cairn_probe_result){topic, SITE_WEAKER, cure, 0}, __VA_ARGS__)
#define SITE_ADD_IMPOSSIBLE(results, topic, cure, ...)                                                                 \
    cairn_probe_add(results, (cairn_probe_result){topic, SITE_IMPOSSIBLE, cure, 0}, __VA_ARGS__)

const char *cairn_probe_verdict_name(cairn_probe_verdict verdict);
const char *cairn_probe_mode_name(cairn_probe_mode mode);

/* An unknown verdict counts as SITE_IMPOSSIBLE. */
cairn_probe_verdict cairn_probe_verdict_of(const json_t *result);
bool cairn_probe_concerns(const json_t *result, unsigned modes);
/* A string member of any object, or "". */
const char *cairn_probe_text(const json_t *object, const char *name);
/* A JSON string. If the text is not UTF-8, it has '?' for each byte beyond ASCII. */
json_t *cairn_probe_string(const char *text);

#endif
