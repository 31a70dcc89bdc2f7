"""Prints the cases of misuse.c: a valid call of each function, and that call with each pointer null.

The arguments are mpi.h of MPICH, whose parameters have regular names, and mpi.h of the MPI that is
tested. Both have been through the preprocessor."""
import re
import sys

# Functions that Cairn lacks, that end or begin MPI, or that need other ranks or Fortran.
LEFT_OUT = re.compile(
    r"MPI_(T_|Session|Init$|Init_thread|Abort|Pcontrol|Comm_(spawn|accept|(dis)?connect|join)|Intercomm|"
    r".*_port$|.*darray|"
    r"(Lookup|Publish|Unpublish)_name|P(send|recv|ready|arrived)|.*pset|Register_datarep|.*(2f|2c|2f08)$)")

# The first pattern that matches "FUNCTION TYPE NAME" gives an argument.
ARGUMENTS = [
    (r"MPI_(Cart(?!_create|_map)|I?[Nn]eighbor).* MPI_Comm ", "new_grid()"),
    (r"MPI_Graph(?!_create|_map).* MPI_Comm ", "new_graph()"),
    (r"MPI_Dist_graph_neighbors.* MPI_Comm ", "new_distributed_graph()"),
    (r"MPI_(Comm|Group|Win|File|Datatype|Op|Info|Errhandler|Message)\* ", r"&(MPI_\1){new_\1()}"),
    (r"MPI_Type_.* MPI_Datatype datatype", "new_Datatype()"),
    (r"MPI_(Comm|Group|Win|File|Info) ", r"new_\1()"),
    (r"MPI_Start.* MPI_Request\W+ ", "&(MPI_Request){new_request(0)}"),
    (r"MPIO?_Request\W+ ", "&(MPI_Request){new_request(1)}"),
    (r"MPI_Request ", "new_request(1)"),
    (r"MPI_Datatype ", "MPI_INT"),
    (r"MPI_Datatype\[", "(MPI_Datatype[8]){MPI_INT, MPI_INT}"),
    (r"MPI_Op ", "MPI_SUM"),
    (r"MPI_Errhandler ", "MPI_ERRORS_RETURN"),
    (r"_function\w*\* ", "(void *)callback"),
    (r"int (comm_|type_|win_|)keyval", r"new_\1key()"),
    (r"int\* (comm_|type_|win_|)keyval", r"&(int){new_\1key()}"),
    (r"external.* datarep", '"external32"'),
    (r"char\W+ ", '(char[MPI_MAX_LIBRARY_VERSION_STRING]){"native"}'),
    (r" ranges", "(int[1][3]){{0, 0, 1}}"),
    (r"(\w+)\[\] (\w*(counts|sizes|lengths)|dims|degrees|indx)$", r"(\1[8]){1, 1}"),
    (r"int\* (buf|value)len", "&(int){8}"),
    (r"[*\]] ", "(void *)(long[512]){0}"),
    (r" amode", "MPI_MODE_CREATE | MPI_MODE_RDWR"),
    (r" split_type", "MPI_COMM_TYPE_SHARED"),
    (r" order", "MPI_ORDER_C"),
    (r" (\w*size|valuelen|max_\w+)$", "1024"),
    (r"nthkey int n", "0"),
    (r" disp_unit| sendtag|[Ss]end\w* int tag", "1"),
    (r" (\w*count|n|ndims|nnodes|max\w+|\w+degree)$", "count"),
    (r"", "0"),
]


def prototypes(path):
    with open(path, encoding="utf-8") as file:
        return dict(re.findall(r"\bint (MPI_\w+)\(([^)]*)\)", file.read()))


def argument(function, kind, name):
    matches = ((re.search(pattern, f"{function} {kind} {name}"), value) for pattern, value in ARGUMENTS)
    return next(match.expand(value) for match, value in matches if match)


def print_cases(function, text):
    parameters = [(base + stars + array, name) for base, stars, name, array in
                  re.findall(r"(?:const )?(\w+) +(\**) *(\w+)([\[\]3]*)", text)]
    values, pointers = [], []
    for kind, name in parameters:
        values.append(argument(function, kind, name))
        if not kind.isidentifier():
            pointers.append(f'"{name}"')
            values[-1] = f"null == {len(pointers)} ? NULL : {values[-1]}"
    names = ", ".join(['"-"'] + pointers)
    print(f"FUNCTION({function}, ({', '.join(values)}), {int('count' in values)}, {names})")


tested = prototypes(sys.argv[2])
for prototype in prototypes(sys.argv[1]).items():
    if prototype[0] in tested and not LEFT_OUT.match(prototype[0]):
        print_cases(*prototype)
