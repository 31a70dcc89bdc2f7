/* Symbols of libraries that the caller does not link. */
#ifndef CAIRN_OS_LOADED_H
#define CAIRN_OS_LOADED_H

/* The address of a function or variable in any loaded object, also one that was opened with
 * RTLD_LOCAL, or NULL. The executable's copy of a variable comes first. */
void *cairn_loaded_symbol(const char *name);

#endif
