#include "mpi/front/coll/stamp.h"

#include "mpi/front/finding.h"

#define KIND_MASK 31U

_Static_assert((MATCH_STAMPED | KIND_MASK << STAMP_KIND_SHIFT | (STAMP_DETAILS - 1) * STAMP_NUMBERS) == MATCH_STAMP,
               "matching ignores exactly the stamp");

static const struct {
    const char *name;
    collective_flow flow;
} kinds[KIND_MASK + 1] = {
#define COLLECTIVE_KIND(id, name, flow) {name, FLOW_##flow},
    COLLECTIVE_KINDS(COLLECTIVE_KIND)
#undef COLLECTIVE_KIND
};

static const struct {
    MPI_Op op;
    const char *name;
} operations[] = {{0, "no operation"},       {MPI_SUM, "MPI_SUM"},   {MPI_MAX, "MPI_MAX"},   {MPI_MIN, "MPI_MIN"},
                  {MPI_PROD, "MPI_PROD"},    {MPI_LAND, "MPI_LAND"}, {MPI_BAND, "MPI_BAND"}, {MPI_LOR, "MPI_LOR"},
                  {MPI_BOR, "MPI_BOR"},      {MPI_LXOR, "MPI_LXOR"}, {MPI_BXOR, "MPI_BXOR"}, {MPI_MAXLOC, "MPI_MAXLOC"},
                  {MPI_MINLOC, "MPI_MINLOC"}};

collective_flow stamp_flow(collective_kind kind)
{
    return kinds[kind].flow;
}

uint32_t stamp_operation(MPI_Op op)
{
    uint32_t number = 0;

    while (number < CAIRN_COUNT_OF(operations) && operations[number].op != op) {
        number++;
    }
    return number;
}

const char *stamp_operation_name(uint32_t operation)
{
    return operation < CAIRN_COUNT_OF(operations) ? operations[operation].name : "an operation of the program";
}

static collective_kind kind_in(uint32_t tag)
{
    const uint32_t kind = tag >> STAMP_KIND_SHIFT & KIND_MASK;

    return kinds[kind].name != NULL ? (collective_kind)kind : KIND_OTHER;
}

void stamp_refuse(const communicator *c, uint32_t own_tag, uint32_t got_tag, uint32_t from, bool is_in_call)
{
    static const char hint[] = "Cairn's option --watch mpi shows the calls of all ranks, with their source lines";
    const collective_kind kind = kind_in(own_tag);
    const finding_call other = {.rank = from, .function = kinds[kind_in(got_tag)].name};
    finding_call own = finding_this_call(kinds[kind].name);
    char name[MPI_MAX_OBJECT_NAME];

    own.site = is_in_call ? own.site : 0;
    (void)finding_communicator(c, name);
    if (kind != kind_in(got_tag)) {
        finding_fatal("collective-call", &own, &other, "%s meets %s on %s; %s", own.function, other.function, name,
                      hint);
    }
    if (kinds[kind].flow == FLOW_FROM_ROOT || kinds[kind].flow == FLOW_TO_ROOT) {
        finding_fatal("collective-root", &own, &other, "%s on %s has different roots%s; %s", own.function, name,
                      kind == KIND_REDUCE ? " or operations" : "", hint);
    }
    finding_fatal("collective-operation", &own, &other, "%s on %s has the operations %s and %s; %s", own.function, name,
                  stamp_operation_name(own_tag / STAMP_NUMBERS % STAMP_DETAILS),
                  stamp_operation_name(got_tag / STAMP_NUMBERS % STAMP_DETAILS), hint);
}
