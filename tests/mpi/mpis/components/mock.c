/* Stands for any component or plugin that a site has built: it is enough that it gets loaded. It
 * leaves a file of its own name in the working directory. */
#include <dlfcn.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

__attribute__((constructor)) static void load(void)
{
    static const char inside = 0;
    Dl_info self;

    if (dladdr(&inside, &self) != 0) {
        (void)close(creat(strrchr(self.dli_fname, '/') + 1, 0600));
    }
}
