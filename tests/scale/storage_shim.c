// Preloaded by storage.py. It delays each read, write and sync below SLOW_DIR by 5 ms, and adds AHEAD_S to the wall clock.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define NEXT(name)                 \
    static __typeof__(name) *next; \
    if (!next) next = dlsym(RTLD_NEXT, #name)

static const char *slow_dir;
static long ahead_s;

__attribute__((constructor)) static void start(void) {
    slow_dir = getenv("SLOW_DIR");
    ahead_s = atol(getenv("AHEAD_S") ?: "0");
}

static void delay(int file) {
    if (!slow_dir) return;
    char link[32], path[PATH_MAX];
    snprintf(link, sizeof link, "/proc/self/fd/%d", file);
    ssize_t length = strlen(slow_dir);
    if (readlink(link, path, sizeof path) >= length && !memcmp(path, slow_dir, length)) usleep(5000);
}

#define DELAYED(result, name, parameters, arguments) \
    result name parameters {                         \
        NEXT(name);                                  \
        delay(file);                                 \
        return next arguments;                       \
    }

DELAYED(int, fsync, (int file), (file))
DELAYED(int, fdatasync, (int file), (file))
DELAYED(ssize_t, write, (int file, const void *bytes, size_t length), (file, bytes, length))
DELAYED(ssize_t, pwrite, (int file, const void *bytes, size_t length, off_t at), (file, bytes, length, at))
DELAYED(ssize_t, pwrite64, (int file, const void *bytes, size_t length, off64_t at), (file, bytes, length, at))
DELAYED(ssize_t, pread, (int file, void *bytes, size_t length, off_t at), (file, bytes, length, at))
DELAYED(ssize_t, pread64, (int file, void *bytes, size_t length, off64_t at), (file, bytes, length, at))

int clock_gettime(clockid_t clock, struct timespec *time) {
    NEXT(clock_gettime);
    int result = next(clock, time);
    if (clock == CLOCK_REALTIME) time->tv_sec += ahead_s;
    return result;
}
