/* The functions of the C library that the agent calls while it stops or restores a thread. The
 * linker names any that a change of the agent adds. */
#include "transparent/image/bare/agent/parts.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* ---------------------------------------------------------------- system calls */

int *__errno_location(void) // NOLINT(readability-identifier-naming): glibc's
{
    static _Thread_local int error_number;

    return &error_number;
}

long cairn_bare_result(long result)
{
    return cairn_agent_result(result);
}

long syscall(long number, ...)
{
    long a[6];
    va_list rest;

    va_start(rest, number);
    for (int i = 0; i < 6; i++) {
        a[i] = va_arg(rest, long);
    }
    va_end(rest);
    return cairn_agent_result(cairn_system_call(number, a[0], a[1], a[2], a[3], a[4], a[5]));
}

/* Without optimization, `major` calls it. The kernel's major numbers have 12 bits. */
unsigned gnu_dev_major(dev_t device);

unsigned gnu_dev_major(dev_t device)
{
    return (uint32_t)device << 12 >> 20;
}

/* For CAIRN_NEXT. */
__typeof__(clock_gettime) cairn_next_clock_gettime;

int cairn_next_clock_gettime(clockid_t clock, struct timespec *time)
{
    return (int)syscall(SYS_clock_gettime, clock, time);
}

/* ---------------------------------------------------------------- memory and strings */

/* Without volatile, the compiler may turn these two loops into calls of themselves. */
void *memmove(void *to, const void *from, size_t bytes)
{
    for (size_t i = 0; i < bytes; i++) {
        const size_t at = (uintptr_t)to < (uintptr_t)from ? i : bytes - 1 - i;

        ((volatile char *)to)[at] = ((const char *)from)[at];
    }
    return to;
}

void *memset(void *to, int value, size_t bytes)
{
    for (size_t i = 0; i < bytes; i++) {
        ((volatile char *)to)[i] = (char)value;
    }
    return to;
}

void *memcpy(void *to, const void *from, size_t bytes)
{
    return memmove(to, from, bytes);
}

int memcmp(const void *a, const void *b, size_t bytes)
{
    int difference = 0;

    for (size_t i = 0; i < bytes && difference == 0; i++) {
        difference = ((const unsigned char *)a)[i] - ((const unsigned char *)b)[i];
    }
    return difference;
}

/* Newer headers have macros for the functions whose names are in parentheses. */
void *(memchr)(const void *data, int value, size_t bytes)
{
    for (const char *at = data; bytes > 0; at++, bytes--) {
        if (*at == (char)value) {
            return (void *)(uintptr_t)at;
        }
    }
    return NULL;
}

size_t strnlen(const char *text, size_t most)
{
    const char *const end = memchr(text, '\0', most);

    return end != NULL ? (size_t)(end - text) : most;
}

size_t strlen(const char *text)
{
    return strnlen(text, PTRDIFF_MAX);
}

int strncmp(const char *a, const char *b, size_t most)
{
    const size_t length = strnlen(a, most);

    return memcmp(a, b, length < most ? length + 1 : most);
}

int strcmp(const char *a, const char *b)
{
    return memcmp(a, b, strlen(a) + 1);
}

char *stpcpy(char *to, const char *from)
{
    const size_t length = strlen(from);

    return (char *)memcpy(to, from, length + 1) + length;
}

char *strncpy(char *to, const char *from, size_t bytes)
{
    return memcpy(memset(to, 0, bytes), from, strnlen(from, bytes));
}

char *(strrchr)(const char *text, int letter)
{
    for (size_t i = strlen(text) + 1; i > 0; i--) {
        if (text[i - 1] == (char)letter) {
            return (char *)(uintptr_t)&text[i - 1];
        }
    }
    return NULL;
}

char *(strstr)(const char *text, const char *part)
{
    for (const size_t length = strlen(part); strncmp(text, part, length) != 0; text++) {
        if (*text == '\0') {
            return NULL;
        }
    }
    return (char *)(uintptr_t)text;
}

/* This agent has no environment. */
char *secure_getenv(const char *name)
{
    (void)name;
    return NULL;
}
