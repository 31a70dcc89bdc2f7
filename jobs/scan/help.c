/* What scan takes. */
#include "scan.h"

#include "dataset/table/text_rows.h"

static const cairn_usage_row option_rows[] = {
    USAGE_OPTION("select", 0, 'c', "COLS", USAGE_TEXT,
                 "print rows, in the order of the files, instead of aggregates: columns, comma between, or '*'"),
    USAGE_OPTION(
        "where", 0, 'w', "CONDITION", USAGE_TEXT,
        "only rows of which this is true, such as \"origin = 'ATL' and (delay > 60 or delay is null)\": = <> < "
        "<= > >=, and, or, not, in (...), is [not] null, starts_with(COL, 'text'), + - * / %. Text is put in "
        "'single quotes', a column name that is no plain word in double quotes. Dates and times compare as times: day "
        ">= '2024-03-01'"),
    USAGE_OPTION("group-by", 0, 'g', "COLS", USAGE_TEXT, "columns, comma between; default: one group of all rows"),
    USAGE_OPTION("agg", 0, 'a', "LIST", USAGE_TEXT,
                 "comma between; default: count. count, count(COL), sum(COL), mean(COL), min(COL), max(COL), "
                 "geomean(COL) (the geometric mean), variance(COL), stddev(COL) of a sample, median(COL), "
                 "approx_quantile(COL, 0.9) within 0.2 %, "
                 "approx_distinct(COL) within 0.8 % mostly, nearly exact up to 2000, mode(COL) (of the most frequent "
                 "values the smallest). Of a column of text min and max are the first and the last text by their "
                 "bytes, and mode is a text: if most values in the first 64 KiB of each file are texts (--explain "
                 "tells), or when there are none, of all. A column name with a comma or parenthesis is put in double "
                 "quotes"),
    USAGE_OPTION("order-by", 0, 's', "LIST", USAGE_TEXT,
                 "columns of the answer, each with desc if the largest is to come first"),
    USAGE_OPTION("limit", 0, 'l', "N", USAGE_TEXT, "print the first N groups, or rows, only"),
    USAGE_FLAG("strict", 0, 'S',
               "text where a number is needed, or a row with too few or too many fields, is an error"),
    USAGE_OPTION("delimiter", 0, 'd', "C", USAGE_TEXT,
                 "one character, tab, or spaces (any run of them); default: found in the first file"),
    CAIRN_TEXT_ROWS('T'),
    USAGE_OPTION("columns", 0, 'C', "NAMES", USAGE_TEXT,
                 "the files have no header row; these are the names of their columns, comma between"),
    USAGE_CHOICE("format", 0, 'f', "F", "table csv json hdf5 spreadsheet",
                 "table (default), csv, json; spreadsheet: CSV in which a text that looks like a formula gets an "
                 "apostrophe; with --output hdf5: a table that scan reads again"),
    USAGE_OPTION("output", 0, 'o', "FILE", USAGE_FILE, "write the answer there instead of to standard output"),
    USAGE_OPTION("read-rate", 0, 'r', "BYTES", USAGE_TEXT,
                 "each process reads no more than this a second (K, M, G: thousands), to be polite on a shared file "
                 "system"),
    USAGE_OPTION("in-flight", 0, 'F', "N", USAGE_TEXT,
                 "each process has so many blocks more read, of as many files, while it works on one (default: 0, at "
                 "most 32): for data that come from disks or over a network"),
    USAGE_CHOICE("read-by", 0, 'B', "WAY", "any io_uring threads",
                 "how blocks in flight are read: any (default: io_uring where the kernel has it, else threads), "
                 "io_uring or threads"),
    USAGE_OPTION("near-wait", 0, 'W', "SECONDS", USAGE_TEXT,
                 "who has nothing left to read on its own host waits so long for others to be done, then reads what "
                 "lies elsewhere (default: 0.1)"),
    USAGE_OPTION("memory", 0, 'M', "BYTES", USAGE_TEXT,
                 "each process takes no more than that, about; groups that do not fit go to disk, to the folder of the "
                 "run, or without one to $TMPDIR (at least 16M; none: no limit; default: of 60 % of what the host, or "
                 "the control group, has left its share; without a folder on several hosts no limit)"),
    USAGE_OPTION("hdf5", 0, 'H', "PATH", USAGE_TEXT,
                 "what is read of HDF5 files: a group, whose datasets of one dimension are the columns (default: the "
                 "root), or a dataset; of one of two dimensions the columns are c0, c1, ...; NAME[]: a grid, with a "
                 "row for each cell and its coordinates"),
    USAGE_OPTION(
        "replica", 0, 'R', "FOLDER", USAGE_FOLDER,
        "the files are there as well, under the same names; may be said several times. What is missing, cannot "
        "be read, has another size or other bytes at its ends, or is damaged (compressed files and tables of "
        "cairn data), is read from the next folder that has it, and a line says so. HOST:FOLDER is on that "
        "host alone: its processes read there, and others only when nothing else is left"),
    USAGE_FLAG("explain", 0, 'e', "print what would be read, and how, and end"),
    USAGE_OPTION("block-size", 0, 'b', "BYTES", USAGE_TEXT,
                 "cut files into blocks of this size, at least 4K (default: a 256th of all bytes, within 65536 bytes "
                 "and 4 MiB)"),
    USAGE_HELP(0),
    USAGE_END,
};

static const cairn_usage_status statuses[] = {
    {CAIRN_EXIT_OK, "done"},
    {CAIRN_EXIT_JOB_USAGE, "wrong arguments or input that cannot be read as asked"},
    {CAIRN_EXIT_IO, "reading or writing failed"},
    {CAIRN_EXIT_STOPPED, "stopped on request"},
    {0, NULL},
};

static const cairn_usage_entry environment[] = {
    {"TMPDIR", "where groups go that do not fit into memory, without a folder of the run"},
    {NULL, NULL},
};

static const cairn_usage_entry examples[] = {
    {"cairn run -n 4 -- scan --group-by origin --agg 'count,mean(delay)' data/flights",
     "The mean delay of each airport:"},
    {"cairn run -n 4 -- scan --select 'date,delay' --where \"origin = 'ATL' and delay > 60\" data/flights",
     "Single rows:"},
    {NULL, NULL},
};

const cairn_usage scan_takes = {
    .name = "scan",
    .job = true,
    .summary = "answer questions to CSV and HDF5 files, on all processes",
    .synopsis = "mpirun -n P scan [OPTIONS] FILES_OR_DIR...\ncairn run -n P -- scan [OPTIONS] FILES_OR_DIR...",
    .about = "Reads CSV files with a header row, divided among all processes, and prints aggregates by group. The "
             "answer is the same, to the last digit, whatever the number of processes, kills and restarts. Of a folder "
             "it reads its *.csv, *.tsv and *.txt; a name may be a pattern ('2023-*.csv', in quotes for the shell). "
             "Files may be compressed by gzip or zstd, which their first bytes say (in a folder: with .gz or .zst "
             "behind); such a file is read by one process. HDF5 files (*.h5, *.hdf5) are tables, too.",
    .rows = option_rows,
    .notes = "All files must have the same header, in any case of letters, or none with --columns. An empty value is "
             "missing: it is left out "
             "and counted. Text where a number is needed is left out, counted, and named once at the end. Sums of "
             "decimals are exact; a mean is the exact one, rounded once. Whole numbers of up to 64 bits are compared, "
             "counted and added exactly; min and max are rounded to a double from 2^53 on. Standard error gets closing "
             "lines: rows, bytes, files, blocks, processes, seconds; what each process did.",
    .statuses = statuses,
    .operands = USAGE_FILE,
    .environment = environment,
    .examples = examples,
    .see = "cairn-run cairn-data",
};
