/* The life of a datatype: its handle, its references and its name. */
#include "mpi/local/datatype/node.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static handle_table handles;
static pthread_mutex_t names_lock = PTHREAD_MUTEX_INITIALIZER;

datatype *datatype_of(MPI_Datatype handle)
{
    type_node *node = node_named(handle);

    return (datatype *)(node != NULL ? node : handle_object(&handles, HANDLE_DATATYPE, handle));
}

bool node_publish(type_node *node)
{
    node->head.handle = handle_new(&handles, HANDLE_DATATYPE, node);
    return node->head.handle != 0;
}

type_node *node_hold(type_node *node)
{
    if (!node->is_permanent) {
        node->references++;
    }
    return node;
}

static void destroy(type_node *node)
{
    if (node->head.handle != 0) {
        handle_drop(&handles, HANDLE_DATATYPE, node->head.handle);
    }
    for (size_t i = 0; i < node->block_count; i++) {
        (void)node_release(node->blocks[i].part);
    }
    for (size_t i = 0; i < node->arguments.type_count; i++) {
        (void)node_release(node->arguments.types[i]);
    }
    free((void *)node->arguments.types);
    free(node->arguments.values);
    free(node->steps.places);
    free(node->steps.loops);
    free(node->blocks);
    free(node->name);
    free(node);
}

int node_release(type_node *node)
{
    int code = MPI_SUCCESS;

    if (node == NULL || node->is_permanent || --node->references > 0) {
        return code;
    }
    if (node->head.attributes != NULL) {
        node->references = 1; /* a callback may use the datatype, or even keep it */
        code = datatype_delete_attributes(&node->head);
        if (--node->references > 0) {
            return code;
        }
    }
    destroy(node);
    return code;
}

void datatype_hold(datatype *type)
{
    (void)node_hold(node_from(type));
}

void datatype_release(datatype *type)
{
    (void)node_release(node_from(type));
}

MPI_Datatype datatype_share(datatype *type)
{
    node_hold(node_from(type))->program_references++;
    return type->handle;
}

LOCAL(Type_commit, MPI_Datatype *handle)
{
    datatype *type = handle == NULL ? NULL : datatype_of(*handle);

    if (type == NULL) {
        return local_error(handle == NULL ? MPI_ERR_ARG : MPI_ERR_TYPE, LOCAL_CALL);
    }
    type->is_committed = true;
    return MPI_SUCCESS;
}

/* Like MPICH, this tolerates the types of Fortran kinds, although they are predefined. */
LOCAL(Type_free, MPI_Datatype *handle)
{
    type_node *node = handle == NULL ? NULL : node_of(*handle);

    if (node == NULL || node->arguments.combiner == MPI_COMBINER_NAMED ||
        (!node->is_permanent && node->program_references == 0)) {
        return local_error(handle == NULL ? MPI_ERR_ARG : MPI_ERR_TYPE, LOCAL_CALL);
    }
    node->program_references--;
    *handle = MPI_DATATYPE_NULL;
    const int code = node_release(node);

    return code == MPI_SUCCESS ? code : local_error(code, LOCAL_CALL);
}

LOCAL(Type_set_name, MPI_Datatype handle, const char *name)
{
    type_node *node = node_of(handle);

    if (node == NULL || name == NULL) {
        return local_error(node == NULL ? MPI_ERR_TYPE : MPI_ERR_ARG, LOCAL_CALL);
    }
    char *copy = strndup(name, MPI_MAX_OBJECT_NAME - 1);

    if (copy == NULL) {
        return local_error(MPI_ERR_NO_MEM, LOCAL_CALL);
    }
    (void)pthread_mutex_lock(&names_lock);
    free(node->name);
    node->name = copy;
    (void)pthread_mutex_unlock(&names_lock);
    return MPI_SUCCESS;
}

static const char *name_of(const type_node *node)
{
    if (node == NULL) {
        return "MPI_DATATYPE_NULL";
    }
    return node->name != NULL ? node->name : node->default_name != NULL ? node->default_name : "";
}

LOCAL(Type_get_name, MPI_Datatype handle, char *name, int *length)
{
    const type_node *node = node_of(handle);

    if (node == NULL && handle != MPI_DATATYPE_NULL) {
        return local_error(MPI_ERR_TYPE, LOCAL_CALL);
    }
    if (name == NULL || length == NULL) {
        return local_error(MPI_ERR_ARG, LOCAL_CALL);
    }
    (void)pthread_mutex_lock(&names_lock);
    *length = snprintf(name, MPI_MAX_OBJECT_NAME, "%s", name_of(node));
    (void)pthread_mutex_unlock(&names_lock);
    return MPI_SUCCESS;
}
