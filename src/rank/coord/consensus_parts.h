/* What the files of the runtime's member of the coordination service share. A file of rank/coord
 * calls only those above it.
 *
 *   consensus_peers.c    which peer speaks for which member; long messages
 *   consensus_ask.c      questions and answers
 *   coord_trace.c        questions and answers, for the trace
 *   coord.c              a handle's questions, and its session kept alive
 *   coord_many.c         several questions at a time
 *   coord_open.c         begin and end of a handle
 *   coord_wait.c         locks, elections, barriers, watches
 *   coord_calls.c        keys, transactions, leases
 *   socket.c             the clients of `cairn kv`
 *   consensus.c          driving: the log's thread, messages, timers
 *   consensus_options.c  what the environment says, and opening what is on disk
 *   consensus_group.c    who votes
 *   consensus_speak.c    taking a process's place, or that of an acceptor that died
 *   consensus_join.c     joining, until there is a leader, and leaving
 *
 * coord_handle.h has what the files of a handle share. */
#ifndef CAIRN_PROCESS_CONSENSUS_PARTS_H
#define CAIRN_PROCESS_CONSENSUS_PARTS_H

#include "protocols/coord/replica/group.h"
#include "rank/channel/fragment.h"
#include "rank/coord/consensus.h"
#include "rank/runtime/log_thread.h"

#define CONSENSUS_VALUE_MAX   (64u << 10)
#define CONSENSUS_ASKED_MAX   16384
#define CONSENSUS_ANNOUNCE_US UINT64_C(1000000) /* for so long an acceptor announces its new rank */

typedef struct question {
    uint64_t tag; /* 0: free */
    cairn_asked asked;
    void *context;
    uint32_t next_free;
} question;

/* An answer that may not be given from within the call that asked. */
typedef struct deferred {
    struct deferred *next;
    uint64_t tag;
    size_t bytes;
    char data[];
} deferred;

typedef struct speaker {
    uint32_t member, peer;
} speaker;

typedef struct assembly {
    uint32_t peer;
    cairn_reassembly message;
} assembly;

typedef struct consensus {
    cairn_replica *replica;
    cairn_disk disk;
    bool has_disk, failed, asking;
    bool over;      /* too many acceptors have left: the service has ended */
    uint32_t left;  /* of them */
    bool serves;    /* clients of the socket are answered */
    uint64_t begun; /* the revision at which this launch found the store */
    cairn_group group;
    /* The member that this process speaks for: its own number, or that of an acceptor that died. */
    uint32_t self;
    speaker *speakers; /* the members for which another peer speaks, as far as is known here */
    uint32_t speaker_count, speaker_capacity;
    bool has_moved; /* this rank speaks for an acceptor that it did not begin as */
    uint64_t announce_at, announce_until;
    char folder[CAIRN_PATH_BYTES];
    cairn_log_thread log;
    bool log_due; /* a group waits; whoever drives has it written */
    uint64_t next_tick;
    bool leads;
    uint64_t questions_asked;               /* high bits of the next tag */
    question *questions;                    /* [CONSENSUS_ASKED_MAX] */
    uint32_t free_question, question_count; /* question_count: entries that were ever used */
    deferred *first, **end;
    cairn_pack pack;
    cairn_storage storage;
    assembly *assemblies;
    uint32_t assembly_count, assembly_capacity;
} consensus;

/* --- consensus_peers.c --- */
void consensus_set_speaker(consensus *c, uint32_t member, uint32_t peer);
/* The members for which a peer speaks, one a call, then CAIRN_NO_RANK. *cursor is 0 at first. */
uint32_t consensus_next_member(const cairn_process *p, uint32_t peer, uint32_t *cursor);
/* Tells all ranks which acceptor this one speaks for, if that is due. */
void consensus_announce(cairn_process *p, uint64_t now);
void consensus_take_announcement(cairn_process *p, const cairn_frame *frame);
/* As cairn_reassemble. */
const void *consensus_reassemble(consensus *c, const cairn_frame *frame);
void consensus_drop_fragments(consensus *c, uint32_t peer); /* or CAIRN_TO_ALL */
void consensus_free_peers(consensus *c);

/* --- consensus.c --- */
cairn_status consensus_start_log(cairn_process *p, cairn_error *error);
void consensus_end_log(consensus *c);
cairn_replica_host consensus_host(cairn_process *p);

/* --- consensus_options.c --- */
mp_options consensus_paxos_options(const cairn_process *p, const cairn_group *group);
/* In survive mode as many deaths as possible leave a majority, also on one host. 0: any number. */
uint32_t consensus_wanted_acceptors(const cairn_process *p);
/* For the member that this process speaks for; an acceptor's disk as well. CAIRN_E_BUSY: another
 * process has that one's log. */
cairn_status consensus_open_replica(cairn_process *p, cairn_error *error);

/* --- consensus_group.c: collective --- */
/* The group as it is, or one for this number of processes, with the old one's state. */
cairn_status consensus_agree_on_group(cairn_process *p, cairn_error *error);
/* A majority must have kept what it voted for. opened: how this process's replica was opened. */
cairn_status consensus_count_logs(cairn_process *p, cairn_status opened, cairn_error *error);
/* All acceptors have a durable log: a missing one is a lost one from now on. own: how this
 * process has fared so far. */
cairn_status consensus_form_group(cairn_process *p, cairn_status own, cairn_error *error);

/* --- consensus_ask.c --- */
/* After every call of the replica: when it failed for good this process leaves the service. */
void consensus_check(cairn_process *p, cairn_status status);
void consensus_answer(void *context, uint64_t tag, const cairn_response *response);
void consensus_give_deferred(consensus *c);
/* Every open question is answered with an error. */
void consensus_refuse_all(consensus *c);
/* This process neither votes nor answers any more. The job goes on, without snapshots. Whoever
 * waits for an answer is told. */
void consensus_out_of_service(cairn_process *p, const char *why);

#endif
