/* For LD_PRELOAD: a name service and a disk that obey files in the current folder. No server is
 * asked. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <netdb.h>
#include <stdio.h>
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

int fdatasync(int file)
{
    if (access("broken", F_OK) != 0) return fsync(file);
    errno = EIO;
    return -1;
}
