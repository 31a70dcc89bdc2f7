/* Tokens, and what their bearers may: a file with a right, a blank and a token a line. */
#include "serve/parts.h"

#include "base/format.h"
#include "os/durable.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#define TOKENS_MAX  256
#define TOKEN_BYTES 128
#define FILE_MAX    (64u << 10)
#define MADE_BYTES  24
#define HEADER      "# cairn tokens " /* and the version; optional, since users write such files too */
#define VERSION     1

/* Zeros are behind its bytes. */
typedef union secret {
    char bytes[TOKEN_BYTES + 8];
    uint64_t words[TOKEN_BYTES / 8 + 1];
} secret;

typedef struct token {
    serve_right right;
    secret text;
} token;

struct serve_tokens {
    token list[TOKENS_MAX];
    size_t count;
};

static const char *const right_names[] = {[SERVE_READ] = "read", [SERVE_WRITE] = "write", [SERVE_RUN] = "run"};

static cairn_status make_file(const char *path, cairn_error *error)
{
    char text[512] = HEADER "1\n# a right (read, write, run), and a token: Authorization: Bearer TOKEN\n";
    size_t at = strlen(text);
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

    if (fd < 0) {
        return errno == EEXIST ? CAIRN_OK : cairn_fail_errno(error, errno, path, "make");
    }
    for (unsigned right = SERVE_READ; right <= SERVE_RUN; right++) {
        uint8_t random[MADE_BYTES] = {0};

        if (getrandom(random, sizeof random, 0) != (ssize_t)sizeof random) {
            (void)close(fd);
            (void)unlink(path);
            return cairn_fail(error, CAIRN_E_IO, "%s: there are no random numbers", path);
        }
        at += (size_t)snprintf(text + at, sizeof text - at, "%s ", right_names[right]);
        for (size_t i = 0; i < sizeof random; i++) {
            at += (size_t)snprintf(text + at, sizeof text - at, "%02x", random[i]);
        }
        at += (size_t)snprintf(text + at, sizeof text - at, "\n");
    }
    bool written = write(fd, text, at) == (ssize_t)at && fsync(fd) == 0;
    int failed = errno;
    if (close(fd) != 0 || !written) {
        (void)unlink(path);
        return cairn_fail_errno(error, failed, path, "write");
    }
    return CAIRN_OK;
}

static cairn_status read_line(serve_tokens *tokens, const char *path, unsigned number, const char *line,
                              cairn_error *error)
{
    char right[8] = "";
    char text[TOKEN_BYTES + 2] = "";
    token *next = &tokens->list[tokens->count];
    int words = sscanf(line, " %7s %129s", right, text);

    if (words <= 0 || right[0] == '#') {
        return CAIRN_OK;
    }
    for (unsigned i = SERVE_READ; i <= SERVE_RUN; i++) {
        next->right = strcmp(right, right_names[i]) == 0 ? i : next->right;
    }
    if (words != 2 || next->right == SERVE_ANYBODY || strlen(text) < 16 || strlen(text) > TOKEN_BYTES) {
        return cairn_fail(error, CAIRN_E_INVALID,
                          "%s, line %u: a line is a right (read, write or run) and a token of 16 to %d characters",
                          path, number, TOKEN_BYTES);
    }
    if (tokens->count + 1 == TOKENS_MAX) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s: more than %d tokens", path, TOKENS_MAX - 1);
    }
    (void)snprintf(next->text.bytes, sizeof next->text.bytes, "%s", text);
    tokens->count++;
    return CAIRN_OK;
}

static cairn_status read_file(serve_tokens *tokens, const char *path, cairn_error *error)
{
    char *text = calloc(1, FILE_MAX + 1);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    cairn_status status = CAIRN_OK;
    struct stat about;
    unsigned number = 0;

    if (text == NULL || fd < 0 || fstat(fd, &about) != 0) {
        status =
            text == NULL ? cairn_fail(error, CAIRN_E_NOMEM, "%s", path) : cairn_fail_errno(error, errno, path, "open");
    } else if ((about.st_mode & 077) != 0) {
        status = cairn_fail(error, CAIRN_E_ACCESS, "%s: others may read it: chmod 600 first", path);
    } else if (read(fd, text, FILE_MAX) < 0) {
        status = cairn_fail_errno(error, errno, path, "read");
    } else {
        status = cairn_format_check(path, cairn_format_after(text, HEADER), VERSION, error);
    }
    for (char *line = text, *next = NULL; status == CAIRN_OK && line != NULL && *line != '\0'; line = next) {
        next = strchr(line, '\n');
        if (next != NULL) {
            *next++ = '\0';
        }
        status = read_line(tokens, path, ++number, line, error);
    }
    if (fd >= 0) {
        (void)close(fd);
    }
    free(text);
    return status;
}

cairn_status serve_tokens_open(serve_tokens **out, const char *path, bool make, cairn_error *error)
{
    serve_tokens *tokens = calloc(1, sizeof *tokens);
    cairn_status status = CAIRN_OK;

    if (tokens == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s", path);
    }
    if (make) {
        status = make_file(path, error);
    }
    if (status == CAIRN_OK) {
        status = read_file(tokens, path, error);
    }
    if (status != CAIRN_OK) {
        free(tokens);
        return status;
    }
    *out = tokens;
    return CAIRN_OK;
}

void serve_tokens_close(serve_tokens *tokens)
{
    free(tokens);
}

/* All are compared, each to its end: the time that it takes says nothing about them. */
serve_right serve_tokens_right(serve_tokens *tokens, const char *authorization)
{
    secret given = {.bytes = ""};
    serve_right right = SERVE_ANYBODY;

    if (authorization == NULL || strncasecmp(authorization, "Bearer ", 7) != 0) {
        return SERVE_ANYBODY;
    }
    const char *text = authorization + 7 + strspn(authorization + 7, " ");
    if (strlen(text) > TOKEN_BYTES) {
        return SERVE_ANYBODY;
    }
    memcpy(given.bytes, text, strlen(text));
    for (size_t i = 0; i < tokens->count; i++) {
        uint64_t differs = 0;

        for (size_t k = 0; k < sizeof given.words / sizeof given.words[0]; k++) {
            differs |= given.words[k] ^ tokens->list[i].text.words[k];
        }
        right = differs == 0 ? tokens->list[i].right : right;
    }
    return right;
}
