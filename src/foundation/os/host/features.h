/* What this host's kernel lets Cairn do. Each feature is tried, since vendors backport features,
 * and containers and security modules forbid them. */
#ifndef CAIRN_OS_HOST_FEATURES_H
#define CAIRN_OS_HOST_FEATURES_H

#include <stdbool.h>
#include <stdint.h>

/* A set of features has bit 1 << feature for each. */
typedef enum cairn_feature {
    CAIRN_FEATURE_PIDFD,
    CAIRN_FEATURE_LISTENER,
    CAIRN_FEATURE_PTRACE,
    CAIRN_FEATURE_PEEK,
    CAIRN_FEATURE_OWN_DESCRIPTORS,
    CAIRN_FEATURE_RESTORE,
    CAIRN_FEATURE_PID_NAMESPACE,
    CAIRN_FEATURE_TIME_NAMESPACE,
    CAIRN_FEATURES
} cairn_feature;

typedef enum cairn_feature_mode {
    CAIRN_FOR_NAMED_STATE,
    CAIRN_FOR_UNDO_FILES,
    CAIRN_FOR_TRANSPARENT,
    CAIRN_FEATURE_MODES
} cairn_feature_mode;

typedef enum cairn_feature_level {
    CAIRN_FEATURE_OK,
    CAIRN_FEATURE_WEAKER,
    CAIRN_FEATURE_IMPOSSIBLE
} cairn_feature_level;

typedef struct cairn_feature_verdict {
    const char *name; /* one word, for JSON and logs */
    bool is_lacking;  /* a lack that the mode does not notice is ok */
    cairn_feature_level level;
    char text[320]; /* what is lacking, and the consequence; "" if the level is ok */
    const char *cure;
} cairn_feature_verdict;

/* Tries all features, and returns the set of those that are lacking. It forks, and takes a few
 * milliseconds. */
uint32_t cairn_features_lacking(void);
/* Tries one. For the listener and for restores it does not fork, so an MPI rank may ask. */
bool cairn_feature_exists(cairn_feature feature);
/* Of the lacking features, those that make snapshots impossible, so that a run warns when it starts.
 * The journal and the restore report the others, to the few programs that need them. */
uint32_t cairn_features_announced(uint32_t lacking);
/* Call it on the host that the set is of: the text names that host's settings. */
cairn_feature_verdict cairn_feature_judge(uint32_t lacking, cairn_feature feature, cairn_feature_mode mode);

/* kernel.yama.ptrace_scope; 0 without Yama. */
unsigned cairn_yama_scope(void);

#endif
