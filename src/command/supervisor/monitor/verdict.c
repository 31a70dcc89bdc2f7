#include "command/supervisor/monitor/verdict.h"

#include <stdarg.h>
#include <stdio.h>

cairn_verdict cairn_verdict_failed(int exit_status, const char *format, ...)
{
    cairn_verdict verdict = {.outcome = CAIRN_OUTCOME_FAILED, .exit_status = exit_status};
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(verdict.text, sizeof verdict.text, format, arguments);
    va_end(arguments);
    return verdict;
}

cairn_verdict cairn_verdict_restart(const char *format, ...)
{
    cairn_verdict verdict = CAIRN_VERDICT(RESTART);
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(verdict.text, sizeof verdict.text, format, arguments);
    va_end(arguments);
    return verdict;
}
