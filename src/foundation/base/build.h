/* What tells this build from others of its version. */
#ifndef CAIRN_BASE_BUILD_H
#define CAIRN_BASE_BUILD_H

/* 12 hex digits, with "-dirty" if the sources differed from that commit, or "unknown".
 * package/Commit.cmake generates the definition. */
extern const char cairn_source_commit[];

#endif
