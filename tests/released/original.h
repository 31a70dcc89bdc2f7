/* A rehearsal's original of version 1 (foundation/rundir/originals.h). */
#define ORIGINAL_NAME  "9477bbd7f29f660dc02cec6e14fe8dcc"
#define ORIGINAL_ABOUT "cairn-original 1 33188 4711 1000 100 1798763360 5 1798763370000000000 \n/case/result"
