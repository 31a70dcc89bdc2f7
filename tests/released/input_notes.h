/* A host's notes of input files in format 1, for tests/unit/test_input_notes.c. */
#ifndef CAIRN_TESTS_RELEASED_INPUT_NOTES_H
#define CAIRN_TESTS_RELEASED_INPUT_NOTES_H

static const char released_input_notes[] =
    "\n"
    "1 r 5 7 9 76c2c063261390e5474ac66e76452867 a%20b%0a%2541%20%23c #cec52d68\n"
    "1 r 5 7 0 76c2c063261390e5474ac66e76452867 link /scratch/out/state #b56210ee\n"
    "1 w 0 0 0 - /scratch/out #70fedd44\n";

#endif
