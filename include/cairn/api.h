/* Declarations between CAIRN_API_BEGIN and CAIRN_API_END have C linkage, and are the only symbols
 * that a shared libcairn exports. */
#ifndef CAIRN_API_H
#define CAIRN_API_H

#if defined(__GNUC__)
#define CAIRN_API_SHOW  _Pragma("GCC visibility push(default)")
#define CAIRN_API_SHOWN _Pragma("GCC visibility pop")
#else
#define CAIRN_API_SHOW
#define CAIRN_API_SHOWN
#endif

#ifdef __cplusplus
#define CAIRN_API_BEGIN                                                                                                \
    CAIRN_API_SHOW extern "C"                                                                                          \
    {
#define CAIRN_API_END                                                                                                  \
    }                                                                                                                  \
    CAIRN_API_SHOWN
#else
#define CAIRN_API_BEGIN CAIRN_API_SHOW
#define CAIRN_API_END   CAIRN_API_SHOWN
#endif

#endif
