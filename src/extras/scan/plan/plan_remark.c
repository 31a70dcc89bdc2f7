/* Keeps what is to be said about the input before it is read. */
#include "extras/scan/plan/plan_parts.h"

#include <stdarg.h>
#include <stdio.h>

void plan_say(cairn_plan *plan, plan_remark remark, const char *format, ...)
{
    va_list arguments;

    if (plan->remarks[remark] == NULL) { /* of many files the first one is enough */
        va_start(arguments, format);
        if (vasprintf(&plan->remarks[remark], format, arguments) < 0) {
            plan->remarks[remark] = NULL;
        }
        va_end(arguments);
    }
}
