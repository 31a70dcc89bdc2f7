/* How the values of predefined datatypes are represented. That decides their operations. */
#ifndef CAIRN_MPI_LOCAL_DATATYPE_NUMBER_H
#define CAIRN_MPI_LOCAL_DATATYPE_NUMBER_H

#include <float.h>

/* Fortran's REAL*16, and the long double of external32. */
#if LDBL_MANT_DIG == 113
typedef long double number_quad;
#else
typedef __float128 number_quad;
#endif

typedef enum number_kind {
    NUMBER_NONE,
    NUMBER_BYTE,
    NUMBER_I8,
    NUMBER_I16,
    NUMBER_I32,
    NUMBER_I64,
    NUMBER_I128,
    NUMBER_U8,
    NUMBER_U16,
    NUMBER_U32,
    NUMBER_U64,
    NUMBER_LOGICAL8,
    NUMBER_LOGICAL16,
    NUMBER_LOGICAL32,
    NUMBER_LOGICAL64,
    NUMBER_LOGICAL128,
    NUMBER_HALF,
    NUMBER_BFLOAT,
    NUMBER_FLOAT,
    NUMBER_DOUBLE,
    NUMBER_LONG_DOUBLE,
    NUMBER_QUAD,
    NUMBER_COMPLEX_HALF,
    NUMBER_COMPLEX_FLOAT,
    NUMBER_COMPLEX_DOUBLE,
    NUMBER_COMPLEX_LONG_DOUBLE,
    NUMBER_COMPLEX_QUAD,
    NUMBER_SHORT_INT,
    NUMBER_INT_INT,
    NUMBER_LONG_INT,
    NUMBER_FLOAT_INT,
    NUMBER_DOUBLE_INT,
    NUMBER_LONG_DOUBLE_INT,
    NUMBER_FLOAT_FLOAT,
    NUMBER_DOUBLE_DOUBLE,
    NUMBER_KINDS
} number_kind;

/* 2 for a complex number, otherwise 1. */
#define NUMBER_COMPONENTS(kind) ((kind) >= NUMBER_COMPLEX_HALF && (kind) <= NUMBER_COMPLEX_QUAD ? 2 : 1)

#endif
