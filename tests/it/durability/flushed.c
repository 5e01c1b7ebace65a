// A model of a disk, loaded into a node. Whenever the node flushes a file of its store or its journal, the file is copied into the
// directory FLUSHED_TO. So that directory holds what a disk would hold after a loss of power.
//
// If FLUSHED_TO/NAME.fail exists, it is removed, and the next flush of the file or directory NAME fails as it does on Linux:
// - The changed pages stay readable, but no later flush writes them, unless they are written to again. NAME.dropped has a flag for each.
// - Every descriptor that has the file open reports the error once.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { PAGE_BYTES = 4096, DESCRIPTORS_MAX = 1024 };

static pthread_mutex_t disk = PTHREAD_MUTEX_INITIALIZER;
static bool has_error[DESCRIPTORS_MAX];

// Returns the last part of the file's path, which is stored in `path`.
static const char *name_of(int file, char path[PATH_MAX]) {
    char link[64];
    snprintf(link, sizeof link, "/proc/self/fd/%d", file);
    ssize_t length = readlink(link, path, PATH_MAX - 1);
    path[length < 0 ? 0 : length] = 0;
    const char *slash = strrchr(path, '/');
    return slash ? slash + 1 : path;
}

static bool is_modelled(const char *name) {
    return !strcmp(name, "store.db") || !strcmp(name, "store.db-wal") || !strcmp(name, "journal.ndjson");
}

static const char *on_disk(char path[PATH_MAX], const char *name, const char *suffix) {
    snprintf(path, PATH_MAX, "%s/%s%s", getenv("FLUSHED_TO"), name, suffix);
    return path;
}

static int open_on_disk(const char *name, const char *suffix, int flags) {
    char path[PATH_MAX];
    return open(on_disk(path, name, suffix), flags | O_CLOEXEC, 0600);
}

static void put(int file, const void *bytes, size_t count, off_t at) {
    if (syscall(SYS_pwrite64, file, bytes, count, at) != (long)count) abort();
}

// Reads a page, with zeros past the end of the file. Returns the number of bytes before that end.
static ssize_t read_page(int file, off_t page, char bytes[PAGE_BYTES]) {
    memset(bytes, 0, PAGE_BYTES);
    return pread(file, bytes, PAGE_BYTES, page * PAGE_BYTES);
}

// Flags the pages that differ from the disk, and returns whether there are any.
static bool drop_changed_pages(int file, const char *name) {
    int old = open_on_disk(name, "", O_RDONLY), flags = open_on_disk(name, ".dropped", O_WRONLY | O_CREAT);
    char cached[PAGE_BYTES], stored[PAGE_BYTES];
    bool is_changed = false;
    for (off_t page = 0; read_page(file, page, cached) > 0; page++) {
        read_page(old, page, stored);
        if (!memcmp(cached, stored, PAGE_BYTES)) continue;
        put(flags, "\1", 1, page);
        is_changed = true;
    }
    close(old);
    close(flags);
    return is_changed;
}

static void copy_to_disk(int file, const char *name) {
    int old = open_on_disk(name, "", O_RDONLY), flags = open_on_disk(name, ".dropped", O_RDONLY);
    int copy = open_on_disk("begun", "", O_WRONLY | O_CREAT | O_TRUNC);
    char bytes[PAGE_BYTES], begun[PATH_MAX], whole[PATH_MAX];
    ssize_t count;
    // By the node's own descriptor: closing another one would end its locks.
    for (off_t page = 0; (count = read_page(file, page, bytes)) > 0; page++) {
        char is_dropped = 0;
        if (flags >= 0 && pread(flags, &is_dropped, 1, page) == 1 && is_dropped) read_page(old, page, bytes);
        put(copy, bytes, count, page * PAGE_BYTES);
    }
    close(old);
    close(flags);
    if (count < 0 || close(copy) || rename(on_disk(begun, "begun", ""), on_disk(whole, name, ""))) abort();
}

static bool flush(int file, const char *name) {
    char path[PATH_MAX];
    if (file < DESCRIPTORS_MAX && has_error[file]) return has_error[file] = false;

    bool should_fail = !access(on_disk(path, name, ".fail"), F_OK);
    if (!should_fail || (is_modelled(name) && !drop_changed_pages(file, name))) {
        if (is_modelled(name)) copy_to_disk(file, name);
        return true;
    }

    unlink(path);
    for (int other = 0; other < DESCRIPTORS_MAX; other++)
        if (other != file && !strcmp(name_of(other, path), name)) has_error[other] = true;
    return false;
}

int fsync(int file) {
    char path[PATH_MAX];
    const char *name = name_of(file, path);
    pthread_mutex_lock(&disk);
    bool is_flushed = flush(file, name);
    pthread_mutex_unlock(&disk);
    if (!is_flushed) errno = EIO;
    return is_flushed ? 0 : -1;
}

// Only SQLite flushes a directory this way, in a connection's first flush of the log, and it ignores the result. That must not use up
// a failure which is meant for the node's own flush.
int fdatasync(int file) {
    struct stat status;
    return !fstat(file, &status) && S_ISDIR(status.st_mode) ? 0 : fsync(file);
}

// Writes at an offset, or at the descriptor's position if `at` is negative, and makes the pages dirty again.
static ssize_t write_pages(int file, const void *bytes, size_t count, off_t at) {
    char path[PATH_MAX];
    const char *name = name_of(file, path);
    if (!is_modelled(name)) return syscall(at < 0 ? SYS_write : SYS_pwrite64, file, bytes, count, at);

    pthread_mutex_lock(&disk);
    ssize_t written = syscall(at < 0 ? SYS_write : SYS_pwrite64, file, bytes, count, at);
    int error = errno, flags = open_on_disk(name, ".dropped", O_WRONLY);
    if (flags >= 0 && written > 0) {
        off_t end = at < 0 ? lseek(file, 0, SEEK_CUR) : at + written;
        for (off_t page = (end - written) / PAGE_BYTES; page * PAGE_BYTES < end; page++) put(flags, "", 1, page);
    }
    close(flags);
    pthread_mutex_unlock(&disk);
    errno = error;
    return written;
}

ssize_t write(int file, const void *bytes, size_t count) { return write_pages(file, bytes, count, -1); }
ssize_t pwrite(int file, const void *bytes, size_t count, off_t at) { return write_pages(file, bytes, count, at); }
ssize_t pwrite64(int file, const void *bytes, size_t count, off64_t at) { return write_pages(file, bytes, count, at); }
