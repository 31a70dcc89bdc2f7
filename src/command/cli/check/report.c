#include "command/cli/check/check.h"

#include "foundation/base/array.h"
#include "foundation/os/host.h"
#include "foundation/os/time.h"

#include <cairn/version.h>

#define REPORT_VERSION 1
#define COLUMNS        100
#define INDENT         24 /* of the text, behind the verdict and the topic */
#define HOSTS_NAMED    3
#define GROUPS_SHOWN   4 /* of one topic and verdict */

/* In the order of the report. The trials follow, under the names of their modes. */
static const char *const topics[] = {"launcher", "mpi",     "memory", "kernel",    "processors",
                                     "software", "devices", "ports",  "directory", "visibility",
                                     "lock",     "space",   "speed"};
#define TOPIC_COUNT (CAIRN_COUNT_OF(topics) + SITE_MODE_COUNT)
/* What the trial of --transparent adds if it succeeds. These follow the others. */
static const char *const findings[] = {"threads", "environment", "fabric", "messages", "pinned", "fronts"};

/* Returns NULL for the trial of a mode that is not checked. */
static const char *topic_at(const check *c, size_t index)
{
    if (index < CAIRN_COUNT_OF(topics)) {
        return topics[index];
    }
    if (index >= TOPIC_COUNT) {
        return findings[index - TOPIC_COUNT];
    }
    const cairn_probe_mode mode = (cairn_probe_mode)(index - CAIRN_COUNT_OF(topics));

    return (c->settings->modes & SITE_BIT(mode)) != 0 ? cairn_probe_mode_name(mode) : NULL;
}

void check_merge(check *c, const char *host, const json_t *results)
{
    for (size_t i = 0; i < json_array_size(results); i++) {
        json_t *const result = json_array_get(results, i);
        char *const key = cairn_probe_concerns(result, c->settings->modes) ? json_dumps(result, JSON_COMPACT) : NULL;

        if (key != NULL && json_object_get(c->groups, key) == NULL) {
            json_t *const group = json_copy(result);

            (void)json_object_set_new(group, "hosts", json_array());
            (void)json_array_append(c->results, group);
            (void)json_object_set_new(c->groups, key, group);
        }
        if (key != NULL) {
            (void)json_array_append_new(json_object_get(json_object_get(c->groups, key), "hosts"), json_string(host));
        }
        free(key);
    }
}

static cairn_probe_verdict worst_verdict(const check *c, unsigned modes, const char *topic)
{
    cairn_probe_verdict worst = SITE_OK;

    for (size_t i = 0; i < json_array_size(c->results); i++) {
        const json_t *const result = json_array_get(c->results, i);

        if (cairn_probe_concerns(result, modes) && cairn_probe_verdict_of(result) > worst &&
            (topic == NULL || strcmp(topic, cairn_probe_text(result, "topic")) == 0)) {
            worst = cairn_probe_verdict_of(result);
        }
    }
    return worst;
}

bool check_is_impossible(const check *c, const char *topic)
{
    return worst_verdict(c, SITE_ALL_MODES, topic) == SITE_IMPOSSIBLE;
}

/* ---------------------------------------------------------------- the contents */

static int compare_names(const void *one, const void *other)
{
    return strverscmp(json_string_value(*(json_t *const *)one), json_string_value(*(json_t *const *)other));
}

/* Hosts report in any order. */
static void sort_hosts(json_t *result)
{
    const json_t *const hosts = json_object_get(result, "hosts");
    const size_t count = json_array_size(hosts);
    json_t **names = NULL;

    if (count < 2 || !CAIRN_RESIZE(names, count)) {
        return;
    }
    json_t *const sorted = json_array();

    for (size_t i = 0; i < count; i++) {
        names[i] = json_array_get(hosts, i);
    }
    qsort((void *)names, count, sizeof(json_t *), compare_names);
    for (size_t i = 0; i < count; i++) {
        (void)json_array_append(sorted, names[i]);
    }
    (void)json_object_set_new(result, "hosts", sorted);
    free((void *)names);
}

/* Sorts the results by topic, the worst first, and lists the topics that have none. */
static void arrange(const check *c, json_t *results, json_t *untried)
{
    for (size_t t = 0; t < TOPIC_COUNT + CAIRN_COUNT_OF(findings); t++) {
        const char *const topic = topic_at(c, t);
        const size_t before = json_array_size(results);

        for (int verdict = SITE_IMPOSSIBLE; topic != NULL && verdict >= SITE_OK; verdict--) {
            for (size_t i = 0; i < json_array_size(c->results); i++) {
                json_t *const result = json_array_get(c->results, i);

                if (strcmp(cairn_probe_text(result, "topic"), topic) == 0 &&
                    (int)cairn_probe_verdict_of(result) == verdict) {
                    sort_hosts(result);
                    (void)json_array_append(results, result);
                }
            }
        }
        if (topic != NULL && t < TOPIC_COUNT && json_array_size(results) == before) {
            (void)json_array_append_new(untried, json_string(topic));
        }
    }
}

static json_t *describe(const check *c)
{
    json_t *const results = json_array();
    json_t *const untried = json_array();
    json_t *const modes = json_object();
    char now[CAIRN_TIMESTAMP_BYTES];
    char host[CAIRN_HOST_NAME_BYTES];

    arrange(c, results, untried);
    for (cairn_probe_mode mode = 0; mode < SITE_MODE_COUNT; mode++) {
        if ((c->settings->modes & SITE_BIT(mode)) != 0) {
            (void)json_object_set_new(modes, cairn_probe_mode_name(mode),
                                      json_string(cairn_probe_verdict_name(worst_verdict(c, SITE_BIT(mode), NULL))));
        }
    }
    /* The launcher's arguments and the environment are left out, since they may hold secrets. */
    return json_pack("{s:i, s:s, s:s, s:o, s:o, s:s, s:s, s:o, s:o, s:o, s:O?, s:O}", "format", REPORT_VERSION, "cairn",
                     cairn_version(), "time", cairn_timestamp(now, time(NULL)), "host",
                     cairn_probe_string(cairn_host_name(host)), "dir", cairn_probe_string(c->settings->dir), "launcher",
                     c->settings->run.launcher, "verdict",
                     cairn_probe_verdict_name(worst_verdict(c, c->settings->modes, NULL)), "modes", modes, "results",
                     results, "untried", untried, "advice", c->advice, "hosts", c->hosts);
}

/* ---------------------------------------------------------------- as text */

/* Continues a line at INDENT, and breaks it between words. */
static void print_wrapped(const char *text)
{
    for (int indent = 0; *text != '\0'; indent = INDENT) {
        size_t length = strcspn(text, "\n");

        if (length > COLUMNS - INDENT) {
            const char *const space = memrchr(text, ' ', COLUMNS - INDENT + 1);

            length = space != NULL && space > text ? (size_t)(space - text) : strcspn(text + 1, " \n") + 1;
        }
        printf("%*s%.*s\n", indent, "", (int)length, text);
        text += length + strspn(text + length, " \n");
    }
}

/* JSON keeps the released names of topics and modes. The text replaces those that the guide
 * lacks. */
static const char *label_of(const char *name)
{
    if (strcmp(name, "fronts") == 0) {
        return "programs";
    }
    return strcmp(name, cairn_probe_mode_name(SITE_UNDO_FILES)) == 0 ? "named+files" : name;
}

/* Appends "a, b, c and 997 more". */
static void list_hosts(cairn_pack *text, const json_t *names)
{
    const size_t count = json_array_size(names);
    const size_t named = count <= HOSTS_NAMED + 1 ? count : HOSTS_NAMED;

    for (size_t i = 0; i < named; i++) {
        cairn_pack_printf(text, "%s%s", i > 0 ? ", " : "", json_string_value(json_array_get(names, i)));
    }
    if (named < count) {
        cairn_pack_printf(text, " and %zu more", count - named);
    }
}

static void list_labels(cairn_pack *text, const json_t *names)
{
    for (size_t i = 0; i < json_array_size(names); i++) {
        cairn_pack_printf(text, "%s%s", i > 0 ? ", " : "", label_of(json_string_value(json_array_get(names, i))));
    }
}

static void print_line(const char *verdict, const char *topic, cairn_pack *text)
{
    printf("%-11s %-11s ", verdict, label_of(topic));
    print_wrapped(cairn_pack_string(text) != NULL ? (const char *)text->data : "...");
    free(text->data);
}

static void print_result(const check *c, const json_t *result)
{
    const json_t *const hosts = json_object_get(result, "hosts");
    const char *const topic = cairn_probe_text(result, "topic");
    cairn_pack text = {0};

    /* One host reads the free space for all. */
    if (hosts != NULL && json_array_size(hosts) < json_object_size(c->hosts) && strcmp(topic, "space") != 0) {
        list_hosts(&text, hosts);
        cairn_pack_printf(&text, ": ");
    }
    if (strcmp(topic, "kernel") == 0 && cairn_probe_verdict_of(result) != SITE_OK) {
        cairn_pack_printf(&text, "for ");
        list_labels(&text, json_object_get(result, "modes"));
        cairn_pack_printf(&text, ": ");
    }
    cairn_pack_printf(&text, "%s", cairn_probe_text(result, "text"));
    if (cairn_probe_verdict_of(result) != SITE_OK) {
        cairn_pack_printf(&text, "\ncure: %s", cairn_probe_text(result, "cure"));
    }
    print_line(cairn_probe_text(result, "verdict"), topic, &text);
}

static bool is_alike(const json_t *one, const json_t *other)
{
    return strcmp(cairn_probe_text(one, "topic"), cairn_probe_text(other, "topic")) == 0 &&
           cairn_probe_verdict_of(one) == cairn_probe_verdict_of(other);
}

static void print_results(const check *c, const json_t *results)
{
    for (size_t first = 0, end = 0; first < json_array_size(results); first = end) {
        const json_t *const result = json_array_get(results, first);
        size_t partial = 0; /* results of only some hosts, of which there may be a thousand */

        for (; end < json_array_size(results) && is_alike(result, json_array_get(results, end)); end++) {
            const size_t hosts = json_array_size(json_object_get(json_array_get(results, end), "hosts"));

            if (hosts == 0 || hosts == json_object_size(c->hosts) || ++partial <= GROUPS_SHOWN) {
                print_result(c, json_array_get(results, end));
            }
        }
        if (partial > GROUPS_SHOWN) {
            cairn_pack text = {0};

            cairn_pack_printf(&text, "and %zu more such results; --json has them all", partial - GROUPS_SHOWN);
            print_line(cairn_probe_text(result, "verdict"), cairn_probe_text(result, "topic"), &text);
        }
    }
}

/* Most users need only the first line. */
static void print_summary(const json_t *verdicts)
{
    static const struct {
        cairn_probe_mode mode;
        const char *subject;
    } lines[] = {{SITE_TRANSPARENT, "unchanged programs and job scripts"},
                 {SITE_NAMED, "programs that name their state"},
                 {SITE_UNDO_FILES, "named state with a rollback of files"}};

    for (size_t i = 0; i < CAIRN_COUNT_OF(lines); i++) {
        const char *const verdict = cairn_probe_text(verdicts, cairn_probe_mode_name(lines[i].mode));

        if (verdict[0] != '\0') {
            printf("  %s: %s\n", lines[i].subject, verdict);
        }
    }
}

static void print_text(const check *c, json_t *report)
{
    const json_t *const untried = json_object_get(report, "untried");
    const size_t hosts = json_object_size(c->hosts);

    print_results(c, json_object_get(report, "results"));
    if (json_array_size(untried) > 0) {
        cairn_pack text = {0};

        list_labels(&text, untried);
        print_line("not tried", "", &text);
    }
    if (c->advice != NULL) {
        check_print_advice(c->advice);
    }
    printf("\nIn %s", c->settings->dir);
    if (hosts > 0) {
        printf(", on %zu host%s", hosts, cairn_plural(hosts));
    }
    printf(":\n");
    print_summary(json_object_get(report, "modes"));
}

int check_report(const check *c)
{
    static const int statuses[] = {CAIRN_EXIT_OK, CHECK_EXIT_WEAKER, CHECK_EXIT_IMPOSSIBLE};
    json_t *const report = describe(c);
    int status = CAIRN_EXIT_OK;

    if (c->settings->json || report == NULL) {
        status = cairn_cli_print_json("check", report);
    } else {
        print_text(c, report);
        json_decref(report);
    }
    return status != CAIRN_EXIT_OK ? status : statuses[worst_verdict(c, c->settings->modes, NULL)];
}
