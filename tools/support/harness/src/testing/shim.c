/* Injects faults between the broker and the C library. Loaded with LD_PRELOAD, and controlled through a small file that the
 * test and the process map. It contains 64-bit numbers:
 *
 *   0  1: fdatasync and fsync fail                 8  how often they failed
 *  16  seconds by which the wall clock is shifted  24  how often the wall clock was read
 *  32  1: fdatasync and fsync block               40  milliseconds by which they are delayed
 *  48  how often they were blocked or delayed     56  1: they succeed without reaching the disk
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

static volatile int64_t *board;

[[gnu::constructor]] static void begin() {
    const char *path = getenv("FAULT_BOARD");
    int file = path ? open(path, O_RDWR | O_CLOEXEC) : -1;
    if (file < 0)
        return;
    void *found = mmap(nullptr, 4096, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    if (found != MAP_FAILED)
        board = found;
    close(file);
}

/* Blocks like a disk that is slow, or no longer responds. */
static void hold() {
    if (!board || !(board[4] || board[5]))
        return;
    __sync_fetch_and_add(&board[6], 1);
    for (int64_t waited_ms = 0; board[4] || waited_ms < board[5]; waited_ms += 10)
        usleep(10 * 1000);
}

static bool fails() {
    if (!board || !board[0])
        return false;
    __sync_fetch_and_add(&board[1], 1);
    errno = EIO;
    return true;
}

int fdatasync(int file) {
    static int (*real)(int);
    if (!real)
        real = (int (*)(int))dlsym(RTLD_NEXT, "fdatasync");
    hold();
    if (board && board[7])
        return 0;
    return fails() ? -1 : real(file);
}

int fsync(int file) {
    static int (*real)(int);
    if (!real)
        real = (int (*)(int))dlsym(RTLD_NEXT, "fsync");
    hold();
    if (board && board[7])
        return 0;
    return fails() ? -1 : real(file);
}

int clock_gettime(clockid_t clock, struct timespec *time) {
    static int (*real)(clockid_t, struct timespec *);
    if (!real)
        real = (int (*)(clockid_t, struct timespec *))dlsym(RTLD_NEXT, "clock_gettime");
    int result = real(clock, time);
    if (board && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE)) {
        time->tv_sec += board[2];
        __sync_fetch_and_add(&board[3], 1);
    }
    return result;
}
