/* Lets Cairn load a library before main without calling the program's allocator, which may work
 * only once main has set it up. */
#ifndef CAIRN_OS_RANK_LINKER_HEAP_H
#define CAIRN_OS_RANK_LINKER_HEAP_H

/* Between these calls, the dynamic linker takes its memory from the C library's own allocator. They
 * do nothing if that is the program's, or before glibc 2.34. The caller must never be unloaded. */
void cairn_linker_heap_begin(void);
void cairn_linker_heap_end(void);

#endif
