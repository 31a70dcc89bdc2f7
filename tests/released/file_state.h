/* The state "cairn.files" as 0.2.0 stores it, for tests/unit/test_file_state.c. */
#ifndef CAIRN_TESTS_RELEASED_FILE_STATE_H
#define CAIRN_TESTS_RELEASED_FILE_STATE_H

static const char released_file_state[] = "\1\0\0\0"
                                          "\1\0\0\0\7\0\0\0"
                                          "\2\0\0\0\0\0\0\0"
                                          "\50\0\0\0\0\0\0\0"
                                          "\4\0\0\0\0\0\0\0"
                                          "\3\0\0\0\0\0\0\0"
                                          "\11\0\0\0\0\0\0\0"
                                          "\0\1\0\0\0\0\0\0"
                                          "\6\0\0\0/w/log";

#endif
