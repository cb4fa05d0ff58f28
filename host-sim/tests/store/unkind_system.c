/* For LD_PRELOAD: a name service, a disk and a clock that obey files in the current folder. No
 * server is asked. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

/* The file with the name of a host has its address. If it is empty, the lookup hangs. */
int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints, struct addrinfo **found)
{
    FILE *file = fopen(name, "r");
    if (!file) return EAI_NONAME;
    char address[64];
    int words = fscanf(file, "%63s", address);
    fclose(file);
    while (words != 1) pause();
    __typeof__(&getaddrinfo) next = dlsym(RTLD_NEXT, "getaddrinfo");
    return next(address, service, hints, found);
}

/* With the file `suspended`, the machine has slept for an hour. */
int clock_gettime(clockid_t clock, struct timespec *time)
{
    __typeof__(&clock_gettime) next = dlsym(RTLD_NEXT, "clock_gettime");
    int result = next(clock, time);
    if (clock == CLOCK_BOOTTIME && access("suspended", F_OK) == 0) time->tv_sec += 3600;
    return result;
}

int fdatasync(int file)
{
    if (access("broken", F_OK) != 0) return fsync(file);
    errno = EIO;
    return -1;
}
