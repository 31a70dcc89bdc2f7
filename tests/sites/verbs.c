/* A program that holds an RDMA device open, as one that uses verbs itself does, until the file GATE
 * exists.
 *
 *   verbs GATE */
#include <dlfcn.h>
#include <stdio.h>
#include <unistd.h>

int main(int argc, char **argv)
{
    void *library = dlopen("libibverbs.so.1", RTLD_NOW);
    void **(*list_devices)(int *count) = NULL;
    void *(*open_device)(void *device) = NULL;
    int count = 0;

    if (argc != 2 || library == NULL) {
        return 2;
    }
    *(void **)&list_devices = dlsym(library, "ibv_get_device_list");
    *(void **)&open_device = dlsym(library, "ibv_open_device");
    void **devices = list_devices(&count);

    if (count == 0 || open_device(devices[0]) == NULL) {
        return 1;
    }
    fprintf(stderr, "the device is open\n");
    while (access(argv[1], F_OK) != 0) {
        (void)usleep(100000);
    }
    return 0;
}
