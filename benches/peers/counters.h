// Counts of the brokers' system calls and context switches, from the kernel's performance events.
//
// The counts are exact, but counting adds about a seventh to the CPU time of a broker with small records. So the counters exist
// only during rounds that are not timed. They need root, or CAP_PERFMON and access to tracefs. Include client.h first.

#include <dirent.h>
#include <errno.h>
#include <linux/perf_event.h>
#include <sys/syscall.h>

enum event { SYSTEM_CALLS, CONTEXT_SWITCHES, FSYNCS, FDATASYNCS, EVENT_COUNT };

// A counter covers one thread, and the threads that descend from it later. Its count outlasts these threads.
struct counter {
    enum event event;
    int file;
};

static struct counter *counters;
static int counter_count;

static void close_counters() {
    while (counter_count)
        close(counters[--counter_count].file);
}

// Prints `-` and the reason, which ends with the text of `errno`. Returns 0.
static int cannot_count(const char *action, const char *object) {
    printf("- cannot %s %s: %s\n", action, object, strerror(errno));
    close_counters();
    return 0;
}

static int find_tracepoint(const char *name, struct perf_event_attr *attributes) {
    char path[128];
    snprintf(path, sizeof(path), "/sys/kernel/tracing/events/%s/id", name);
    FILE *file = fopen(path, "r");
    if (!file)
        return cannot_count("read", path);
    attributes->type = PERF_TYPE_TRACEPOINT;
    if (fscanf(file, "%llu", &attributes->config) != 1)
        fail("unexpected format of %s", path);
    fclose(file);
    return 1;
}

static int count_thread(long thread, struct perf_event_attr *attributes) {
    counters = realloc(counters, (counter_count + EVENT_COUNT) * sizeof(*counters));
    if (!counters)
        fail("not enough memory");
    for (enum event event = 0; event < EVENT_COUNT; event++) {
        attributes[event].size = sizeof(*attributes);
        attributes[event].inherit = 1;
        int file = (int)syscall(SYS_perf_event_open, &attributes[event], thread, -1, -1, 0);
        // ESRCH: the thread has ended since it was listed.
        if (file < 0)
            return errno == ESRCH || cannot_count("open", "a performance event");
        counters[counter_count++] = (struct counter){event, file};
    }
    return 1;
}

// Lists all threads first: a thread that starts later inherits counters, and would otherwise be counted twice.
static int count_process(long pid, struct perf_event_attr *attributes) {
    char path[64];
    struct dirent **threads;
    snprintf(path, sizeof(path), "/proc/%ld/task", pid);
    int is_counted = 1, count = scandir(path, &threads, nullptr, nullptr);
    if (count < 0)
        return cannot_count("list", path);
    for (int index = 0; index < count; index++) {
        if (is_counted && threads[index]->d_name[0] != '.')
            is_counted = count_thread(atol(threads[index]->d_name), attributes);
        free(threads[index]);
    }
    free(threads);
    return is_counted;
}

// Opens all counters, or prints the reason and returns 0. Call this while the brokers are idle, because a thread that starts
// meanwhile can be missed.
static int open_counters() {
    struct perf_event_attr attributes[EVENT_COUNT] = {
        [CONTEXT_SWITCHES] = {.type = PERF_TYPE_SOFTWARE, .config = PERF_COUNT_SW_CONTEXT_SWITCHES}};
    int is_counted = find_tracepoint("raw_syscalls/sys_enter", &attributes[SYSTEM_CALLS]) &&
                     find_tracepoint("syscalls/sys_enter_fsync", &attributes[FSYNCS]) &&
                     find_tracepoint("syscalls/sys_enter_fdatasync", &attributes[FDATASYNCS]);
    for (char *rest = (char *)setting("pids"); is_counted && *rest;)
        is_counted = count_process(strtol(rest, &rest, 10), attributes);
    return is_counted;
}

// The counts of all brokers since their counters were opened.
struct counts {
    uint64_t of[EVENT_COUNT];
};

static struct counts read_counters() {
    struct counts sums = {0};
    for (int index = 0; index < counter_count; index++) {
        uint64_t count;
        if (read(counters[index].file, &count, sizeof(count)) != sizeof(count))
            fail("cannot read a performance event: %s", strerror(errno));
        sums.of[counters[index].event] += count;
    }
    return sums;
}
