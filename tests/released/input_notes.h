/* A host's notes of input files in formats 1 to 3, for tests/unit/test_input_notes.c. */
#ifndef CAIRN_TESTS_RELEASED_INPUT_NOTES_H
#define CAIRN_TESTS_RELEASED_INPUT_NOTES_H

static const char released_input_notes[] =
    "\n"
    "1 r 5 7 9 76c2c063261390e5474ac66e76452867 a%20b%0a%2541%20%23c #cec52d68\n"
    "1 r 5 7 0 76c2c063261390e5474ac66e76452867 link /scratch/out/state #b56210ee\n"
    "1 w 0 0 0 - /scratch/out #70fedd44\n";

/* Byte i of the output is i % 251. */
static const char released_output_rows[] =
    "\n"
    "1 w 0 0 0 - out #738d1eab\n"
    "2 m 0 0 0 - a1 b2 0 0 10 out #c17c64e1\n"
    "2 c 20000 7 0 ~43346b7a296395d88a1da6ef0aea2f77 a1 b2 0 1 20 out #0299657c\n";

/* Two hosts have made the link. */
static const char released_name_rows[] = "\n"
                                         "1 w 0 0 0 - made #87a08169\n"
                                         "2 c 0 0 0 @ a1 b2 0 1 20 made/link #f33cff7f\n"
                                         "2 c 0 0 0 @ a2 b3 0 1 21 made/link #dfdc6ac5\n"
                                         "2 c 0 0 0 / a1 b2 0 1 20 made/empty #1b3cacbb\n"
                                         "2 j 0 0 0 - 0 0 0 0 0 1234 #830afda4\n"
                                         "2 k 0 0 0 - 0 0 0 0 0 secret #c7fcd3af\n";

/* The file has held "300\n". */
static const char released_counted_row[] = "\n"
                                           "3 r 4 1799219765757009871 0 c085f7b28c3d31818cf215b4bfbe1adf 0 "
                                           "dbd3f2700000000 0 0 18f81cd82ed1c33f 1 1a4 case.dat #b43e9472\n";

/* The directory has held a.dat and big. */
static const char released_listing_row[] = "\n"
                                           "3 y 10 0 0 7439038e86af362b4526f178acf54b11 0 "
                                           "b136396100000000 0 0 18f8cd345ce494d7 1 180 ./ #7e6f4b32\n";

/* The link has led to c1. */
static const char released_link_row[] = "\n"
                                        "3 b 2 1799415208052670380 0 d7d3010b643ca5298ea6ff26c9a95602 0 "
                                        "c2e9693d00000000 0 1 18f8ce997813392c 8 0 current@ current #869d4aa2\n";

/* A file of 300 MiB, whose modification time is 1000 s. */
static const char released_identity_row[] =
    "\n"
    "3 r 314572800 1000000000000 0 = ab6f1b289950c1fb e660bc 18f8d961635f08da - 0 0 0 0 0 0 1a4 big #b5c60b1c\n";

/* A file is renamed, the end of another is met, and a third is followed. */
static const char released_use_rows[] = "\n"
                                        "3 R 4 1799426790194369852 0 06567c16a1de182538d12e73f626d650 0 "
                                        "5e5b20f700000000 0 1 18f8d921f836d5ee 8 0 in> in #a91a5ef7\n"
                                        "3 E 4 1799426793361167624 0 06567c16a1de182538d12e73f626d650 0 "
                                        "2cd4d74100000000 0 1 18f8d922822ff687 8 0 cases$ cases #ddd0fa71\n"
                                        "3 T 0 0 0 - 0 0 0 0 0 0 0 log #74b97a8e\n";

#endif
