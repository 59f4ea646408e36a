// Preloaded into a gateway. Every name is 127.0.0.1, and no query leaves the process.
// Symbolic links in the working directory switch faults on; the target of each is a number.

#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <netdb.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#define REAL(name) ((__typeof__(name) *)dlsym(RTLD_NEXT, #name))

static long fault(const char *name) {
    char text[32] = {0};
    int before = errno;
    long value = readlink(name, text, sizeof text - 1) > 0 ? atol(text) : 0;
    errno = before;
    return value;
}

int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints, struct addrinfo **found) {
    while (fault("dns-hangs")) usleep(200000);
    int error = fault("dns-error");
    if (!error && fault("two-addresses")) {
        error = REAL(getaddrinfo)("127.0.0.2", service, hints, found);
        while (!error && *found) found = &(*found)->ai_next;
    }
    return error ? error : REAL(getaddrinfo)("127.0.0.1", service, hints, found);
}

int clock_gettime(clockid_t clock, struct timespec *time) {
    static __typeof__(clock_gettime) *real;
    if (!real) real = REAL(clock_gettime);
    int result = real(clock, time);
    long stopped = clock == CLOCK_REALTIME ? fault("clock-stopped") : 0;
    if (stopped) *time = (struct timespec){stopped, 0};
    if (clock == CLOCK_REALTIME) time->tv_sec += fault("clock-offset");
    return result;
}

int connect(int socket, const struct sockaddr *to, socklen_t size) {
    if (to->sa_family == AF_INET && ntohs(((struct sockaddr_in *)to)->sin_port) == fault("blocked-port")) {
        errno = ECONNREFUSED;
        return -1;
    }
    return REAL(connect)(socket, to, size);
}
