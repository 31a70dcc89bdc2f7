/* Operations of the program, and MPI_Reduce_local. */
#include "mpi/local/operation/operation.h"

#include "mpi/local/datatype/node.h"
#include "mpi/local/operation/loops.h"

#include <limits.h>
#include <stdlib.h>

typedef void operation_function_c(void *in, void *inout, MPI_Count *count, MPI_Datatype *type);

/* Exactly one of the three functions is set. */
typedef struct operation {
    MPI_User_function *function;
    operation_function_c *function_c;
    operation_function_x *function_x;
    operation_proxy *proxy;
    void (*destructor)(void *state);
    void *state;
    bool commutes;
} operation;

static handle_table handles;

static operation *operation_of(MPI_Op op)
{
    return handle_object(&handles, HANDLE_OPERATION, op);
}

static int create(operation model, MPI_Op *out, const char *call)
{
    if (out == NULL || (model.function == NULL && model.function_c == NULL && model.function_x == NULL)) {
        return local_error(MPI_ERR_ARG, call);
    }
    operation *made = malloc(sizeof *made);
    const MPI_Op op = made == NULL ? 0 : handle_new(&handles, HANDLE_OPERATION, made);

    if (op == 0) {
        free(made);
        return local_error(MPI_ERR_NO_MEM, call);
    }
    *made = model;
    *out = op;
    return MPI_SUCCESS;
}

LOCAL(Op_create, MPI_User_function *function, int commutes, MPI_Op *out)
{
    return create((operation){.function = function, .commutes = commutes != 0}, out, LOCAL_CALL);
}

LOCAL(Op_create_c, operation_function_c *function, int commutes, MPI_Op *out)
{
    return create((operation){.function_c = function, .commutes = commutes != 0}, out, LOCAL_CALL);
}

LOCAL_EXTENSION(Op_create_x, operation_function_x *function, void (*destructor)(void *state), int commutes, void *state,
                MPI_Op *out)
{
    const operation model = {.function_x = function, .destructor = destructor, .state = state, .commutes = commutes};

    return create(model, out, LOCAL_CALL);
}

void local_op_set_proxy(MPI_Op op, operation_proxy *proxy)
{
    operation *own = operation_of(op);

    if (own != NULL) {
        own->proxy = proxy;
    }
}

LOCAL(Op_free, MPI_Op *op)
{
    operation *own = op == NULL ? NULL : operation_of(*op);

    if (own == NULL) {
        return local_error(op == NULL ? MPI_ERR_ARG : MPI_ERR_OP, LOCAL_CALL);
    }
    handle_drop(&handles, HANDLE_OPERATION, *op);
    *op = MPI_OP_NULL;
    if (own->destructor != NULL) {
        own->destructor(own->state);
    }
    free(own);
    return MPI_SUCCESS;
}

static bool is_predefined(MPI_Op op)
{
    return op == MPI_REPLACE || op == MPI_NO_OP || op == MPI_MINLOC || op == MPI_MAXLOC ||
           operation_loop_for(op, NUMBER_I32) != NULL;
}

LOCAL(Op_commutative, MPI_Op op, int *commutes)
{
    const operation *own = operation_of(op);

    if (commutes == NULL || (own == NULL && !is_predefined(op))) {
        return local_error(commutes == NULL ? MPI_ERR_ARG : MPI_ERR_OP, LOCAL_CALL);
    }
    *commutes = own != NULL ? own->commutes : op != MPI_REPLACE && op != MPI_NO_OP;
    return MPI_SUCCESS;
}

/* A function with an int for its count gets a long array in parts. */
static void call_own(const operation *own, uintptr_t in, uintptr_t inout, MPI_Count count, const datatype *type)
{
    MPI_Datatype handle = type->handle;

    if (own->function_x != NULL) {
        own->function_x((void *)in, (void *)inout, count, handle, own->state);
    } else if (own->function_c != NULL) {
        own->function_c((void *)in, (void *)inout, &count, &handle);
    } else {
        for (MPI_Count done = 0; done < count; done += INT_MAX) {
            const uintptr_t offset = (uintptr_t)(done * type->extent);
            int part = (int)(count - done < INT_MAX ? count - done : INT_MAX);

            if (own->proxy != NULL) {
                own->proxy((void *)(in + offset), (void *)(inout + offset), part, handle, own->function);
            } else {
                own->function((void *)(in + offset), (void *)(inout + offset), &part, &handle);
            }
        }
    }
}

/* The front relies on the pair of datatype and operation being checked even for 0 elements. */
static inline int reduce(const void *in, void *inout, MPI_Count count, MPI_Datatype handle, MPI_Op op, const char *call)
{
    const type_node *node = node_of(handle);

    if (count < 0 || node == NULL || !node->head.is_committed) {
        return local_error(count < 0 ? MPI_ERR_COUNT : MPI_ERR_TYPE, call);
    }
    operation_loop *loop = operation_loop_for(op, node->number);
    const operation *own = loop == NULL ? operation_of(op) : NULL;

    if (loop == NULL && own == NULL) {
        return local_error(MPI_ERR_OP, call);
    }
    if (count == 0) {
        return MPI_SUCCESS;
    }
    if (in == inout || in == MPI_IN_PLACE || inout == MPI_IN_PLACE || (loop != NULL && (in == NULL || inout == NULL))) {
        return local_error(MPI_ERR_BUFFER, call);
    }
    if (loop != NULL) {
        loop(in, inout, (size_t)count);
    } else {
        call_own(own, (uintptr_t)in, (uintptr_t)inout, count, &node->head);
    }
    return MPI_SUCCESS;
}

LOCAL(Reduce_local, const void *in, void *inout, int count, MPI_Datatype type, MPI_Op op)
{
    return reduce(in, inout, count, type, op, LOCAL_CALL);
}

LOCAL(Reduce_local_c, const void *in, void *inout, MPI_Count count, MPI_Datatype type, MPI_Op op)
{
    return reduce(in, inout, count, type, op, LOCAL_CALL);
}
