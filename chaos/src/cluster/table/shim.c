// Preloaded into every process of a row. In a node, it injects the faults of the node's control file (machine.rs), gives
// outgoing connections the node's own address, and records how much of each file is synced.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/futex.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <netinet/in.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/xattr.h>
#include <time.h>
#include <unistd.h>

// In the order of `Knob`.
static struct control {
    int64_t address, sync_ms, syncs_hang, io_hangs, sync_errno, write_errno, syncs_lie, clock_s, drift_percent;
} no_faults;
static const volatile struct control *control = &no_faults;

#define NEXT(name)                 \
    static __typeof__(name) *next; \
    if (!next) next = dlsym(RTLD_NEXT, #name)

// The switch gets its TUN device as standard input, since safe Rust cannot attach one.
static void attach_tun(const char *name) {
    struct ifreq request = {.ifr_flags = IFF_TUN | IFF_NO_PI};
    snprintf(request.ifr_name, sizeof request.ifr_name, "%s", name);
    if (!freopen("/dev/net/tun", "r+", stdin) || ioctl(STDIN_FILENO, TUNSETIFF, &request) < 0) {
        perror("/dev/net/tun");
        _exit(1);
    }
    unsetenv("CHAOS_TUN");
}

// A node runs as `stentor ROLE --config .../NAME.toml`.
__attribute__((constructor)) static void start(int argc, char **argv) {
    const char *tun = getenv("CHAOS_TUN"), *folder = getenv("CHAOS_CONTROLS");
    if (tun) attach_tun(tun);
    if (!folder || argc != 4 || strcmp(argv[2], "--config")) return;
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/%s.control", folder, basename(argv[3]));
    int file = open(path, O_RDONLY);
    if (file < 0) return;
    void *mapped = mmap(NULL, sizeof no_faults, PROT_READ, MAP_SHARED, file, 0);
    if (mapped != MAP_FAILED) control = mapped;
    close(file);
}

// Standard output and error are on another disk, as in a container.
static int is_data(int file) {
    struct stat status;
    return file > STDERR_FILENO && !fstat(file, &status) && S_ISREG(status.st_mode);
}

static void hang(int file) {
    while (control->io_hangs && is_data(file)) usleep(10000);
}

static int write_fails(int file) {
    hang(file);
    return control->write_errno && is_data(file) && (errno = control->write_errno);
}

static int sync_with(int (*next)(int), int file) {
    struct stat before;
    if (control == &no_faults || fstat(file, &before)) return next(file);
    while (control->syncs_hang || control->io_hangs) usleep(10000);
    if (control->sync_ms) usleep(control->sync_ms * 1000);
    if (control->sync_errno) return errno = control->sync_errno, -1;
    if (control->syncs_lie) return 0;
    if (next(file)) return -1;
    int64_t length = before.st_size;
    fsetxattr(file, "user.synced", &length, sizeof length, 0);
    return 0;
}

int fsync(int file) {
    NEXT(fsync);
    return sync_with(next, file);
}

int fdatasync(int file) {
    NEXT(fdatasync);
    return sync_with(next, file);
}

ssize_t write(int file, const void *bytes, size_t length) {
    NEXT(write);
    return write_fails(file) ? -1 : next(file, bytes, length);
}

ssize_t pwrite64(int file, const void *bytes, size_t length, off64_t offset) {
    NEXT(pwrite64);
    return write_fails(file) ? -1 : next(file, bytes, length, offset);
}

ssize_t pwrite(int file, const void *bytes, size_t length, off_t offset) {
    return pwrite64(file, bytes, length, offset);
}

ssize_t pread64(int file, void *bytes, size_t length, off64_t offset) {
    NEXT(pread64);
    hang(file);
    return next(file, bytes, length, offset);
}

ssize_t pread(int file, void *bytes, size_t length, off_t offset) {
    return pread64(file, bytes, length, offset);
}

static int64_t to_ns(const struct timespec *time) { return time->tv_sec * 1000000000 + time->tv_nsec; }

static struct timespec from_ns(int64_t ns) { return (struct timespec){ns / 1000000000, ns % 1000000000}; }

// What the monotonic clock has gained. It keeps that after the drift.
static _Atomic int64_t drift_ns;

static void drift(struct timespec *time) {
    static _Atomic int64_t since_ns;
    int64_t percent = control->drift_percent, now = to_ns(time);
    if (percent && !since_ns) since_ns = now;
    *time = from_ns(now + (percent ? (drift_ns = (now - since_ns) * percent / 100) : drift_ns));
}

int epoll_wait(int epoll, struct epoll_event *events, int count, int ms) {
    NEXT(epoll_wait);
    return next(epoll, events, count, ms > 1 && control->drift_percent > 0 ? ms * 100L / (100 + control->drift_percent) : ms);
}

// Rust's locks give the kernel deadlines of the monotonic clock.
long syscall(long number, ...) {
    NEXT(syscall);
    long a[6];
    va_list list;
    va_start(list, number);
    for (int n = 0; n < 6; n++) a[n] = va_arg(list, long);
    va_end(list);
    struct timespec deadline;
    if (drift_ns && number == SYS_futex && (int)a[1] == FUTEX_WAIT_BITSET_PRIVATE && a[3]) {
        deadline = from_ns(to_ns((struct timespec *)a[3]) - drift_ns);
        a[3] = (long)&deadline;
    }
    return next(number, a[0], a[1], a[2], a[3], a[4], a[5]);
}

int clock_gettime(clockid_t clock, struct timespec *time) {
    NEXT(clock_gettime);
    int result = next(clock, time);
    if (clock == CLOCK_REALTIME) time->tv_sec += control->clock_s;
    if (clock == CLOCK_MONOTONIC) drift(time);
    return result;
}

int connect(int socket, __CONST_SOCKADDR_ARG target, socklen_t length) {
    NEXT(connect);
    struct sockaddr_in source = {.sin_family = AF_INET, .sin_addr = {htonl(0x7f000000 | control->address)}};
    // It fails for a socket that has an address already.
    if (control->address) (void)!bind(socket, (struct sockaddr *)&source, sizeof source);
    return next(socket, target, length);
}
