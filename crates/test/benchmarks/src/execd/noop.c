/* A minimal agent that only records its resource's number and its start time. */
#include <fcntl.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

int main(void)
{
    const char *resource = getenv("OCF_RESOURCE_INSTANCE");
    struct timespec now;
    unsigned long long run[2];
    int file = open("/tmp/runs", O_WRONLY | O_APPEND);

    if (file >= 0 && resource != NULL) {
        clock_gettime(CLOCK_MONOTONIC, &now);
        run[0] = strtoull(resource + 1, NULL, 10);
        run[1] = now.tv_sec * 1000000000ULL + now.tv_nsec;
        if (write(file, run, sizeof run) != sizeof run)
            return 1;
    }
    return 0;
}
