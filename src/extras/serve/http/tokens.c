#include "extras/serve/http/tokens.h"

#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/base/format.h"
#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#define TOKENS_MAX       255
#define TOKEN_LENGTH_MIN 16
#define TOKEN_LENGTH_MAX 128
#define RANDOM_BYTES     24
#define FILE_BYTES_MAX   (1u << 20)
#define HEADER           "# cairn tokens " /* and the version; optional, since users write such files too */
#define WHITE_SPACE      " \t\r\v\f"
#define VERSION          1

/* A token padded with zeros, so that comparing two takes the same time wherever they differ. */
typedef union secret {
    char text[TOKEN_LENGTH_MAX + 8];
    uint64_t words[TOKEN_LENGTH_MAX / 8 + 1];
} secret;

struct serve_tokens {
    secret secrets[TOKENS_MAX];
    serve_role roles[TOKENS_MAX];
    size_t count;
    secret key; /* "": there is none */
};

const char *const serve_role_names[] = {"anonymous", "read", "write", "run"};

static cairn_status create_file(const char *path, cairn_error *error)
{
    char text[512] = HEADER "1\n# ROLE (read, write or run) and TOKEN, for `Authorization: Bearer TOKEN`\n";
    uint8_t random[SERVE_RUN][RANDOM_BYTES];
    cairn_status status = cairn_random(random, sizeof random, error);

    if (status != CAIRN_OK) {
        return status;
    }
    for (serve_role role = SERVE_READ; role <= SERVE_RUN; role++) {
        (void)cairn_text_append(text, sizeof text, "%s ", serve_role_names[role]);
        for (size_t i = 0; i < RANDOM_BYTES; i++) {
            (void)cairn_text_append(text, sizeof text, "%02x", random[role - SERVE_READ][i]);
        }
        (void)cairn_text_append(text, sizeof text, "\n");
    }
    const int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0) {
        return errno == EEXIST ? CAIRN_OK : cairn_fail_errno(error, errno, path, "create");
    }
    if (!cairn_write_all(fd, text, strlen(text)) || fsync(fd) != 0) {
        status = cairn_fail_errno(error, errno, path, "write");
        (void)unlink(path);
    }
    (void)close(fd);
    return status;
}

static cairn_status parse_line(serve_tokens *tokens, char *line, const char *path, unsigned number, cairn_error *error)
{
    const char *name = strtok_r(line, WHITE_SPACE, &line);
    serve_role role = SERVE_RUN;

    if (name == NULL || name[0] == '#') {
        return CAIRN_OK;
    }
    const char *token = strtok_r(NULL, WHITE_SPACE, &line);
    const size_t length = token == NULL ? 0 : strlen(token);

    while (role != SERVE_ANONYMOUS && strcmp(name, serve_role_names[role]) != 0) {
        role--;
    }
    if (role == SERVE_ANONYMOUS || length < TOKEN_LENGTH_MIN || length > TOKEN_LENGTH_MAX) {
        return cairn_fail(error, CAIRN_E_INVALID,
                          "%s, line %u: expected a role (read, write or run) and a token of %d to %d characters", path,
                          number, TOKEN_LENGTH_MIN, TOKEN_LENGTH_MAX);
    }
    if (tokens->count == TOKENS_MAX) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s: more than %d tokens", path, TOKENS_MAX);
    }
    memcpy(tokens->secrets[tokens->count].text, token, length);
    tokens->roles[tokens->count++] = role;
    return CAIRN_OK;
}

static cairn_status read_private_file(const char *path, char **text, cairn_error *error)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    cairn_status status;
    struct stat file;

    if (fd < 0 || fstat(fd, &file) != 0) {
        status = cairn_fail_errno(error, errno, path, "open");
    } else if (file.st_uid != geteuid()) {
        status =
            cairn_fail(error, CAIRN_E_ACCESS, "%s: belongs to another user; name your own file with --tokens", path);
    } else if ((file.st_mode & 077) != 0) {
        status = cairn_fail(error, CAIRN_E_ACCESS, "%s: other users have access to it; run chmod 600 on it", path);
    } else {
        status = cairn_file_read_fd(fd, path, FILE_BYTES_MAX, text, NULL, error);
    }
    cairn_close(&fd);
    return status;
}

cairn_status serve_tokens_load(serve_tokens **out, const char *path, bool create, cairn_error *error)
{
    char *text = NULL;
    unsigned number = 0;

    *out = calloc(1, sizeof **out);
    if (*out == NULL) {
        return cairn_fail_errno(error, ENOMEM, path, "read");
    }
    cairn_status status = create ? create_file(path, error) : CAIRN_OK;
    if (status == CAIRN_OK) {
        status = read_private_file(path, &text, error);
    }
    if (status == CAIRN_OK) {
        status = cairn_format_check(path, cairn_format_after(text, HEADER), VERSION, error);
    }
    for (char *rest = text; status == CAIRN_OK && rest != NULL;) {
        status = parse_line(*out, strsep(&rest, "\n"), path, ++number, error);
    }
    free(text);
    if (status != CAIRN_OK) {
        free(*out);
        *out = NULL;
    }
    return status;
}

cairn_status serve_tokens_add_key(serve_tokens **tokens, char key[SERVE_KEY_BYTES], cairn_error *error)
{
    uint64_t random[2];
    const cairn_status status = cairn_random(random, sizeof random, error);

    if (status != CAIRN_OK) {
        return status;
    }
    *tokens = *tokens != NULL ? *tokens : calloc(1, sizeof **tokens);
    if (*tokens == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "the sign-in key");
    }
    (void)snprintf(key, SERVE_KEY_BYTES, "%016" PRIx64 "%016" PRIx64, random[0], random[1]);
    memcpy((*tokens)->key.text, key, SERVE_KEY_BYTES);
    return CAIRN_OK;
}

static bool is_same(const secret *a, const secret *b)
{
    uint64_t difference = 0;

    for (size_t i = 0; i < CAIRN_COUNT_OF(a->words); i++) {
        difference |= a->words[i] ^ b->words[i];
    }
    return difference == 0;
}

/* Every token is compared in full, so the time taken reveals nothing about them. */
serve_role serve_tokens_role(const serve_tokens *tokens, const char *authorization, bool *is_key)
{
    secret given = {.text = ""};
    serve_role role = SERVE_ANONYMOUS;

    *is_key = false;
    if (authorization == NULL || strncasecmp(authorization, "Bearer ", 7) != 0) {
        return SERVE_ANONYMOUS;
    }
    const char *text = authorization + 7 + strspn(authorization + 7, " ");
    if (strlen(text) > TOKEN_LENGTH_MAX) {
        return SERVE_ANONYMOUS;
    }
    memcpy(given.text, text, strlen(text) + 1);
    for (size_t i = 0; i < tokens->count; i++) {
        role = is_same(&given, &tokens->secrets[i]) ? tokens->roles[i] : role;
    }
    *is_key = tokens->key.text[0] != '\0' && is_same(&given, &tokens->key);
    return role;
}
