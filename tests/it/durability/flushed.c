// Loaded into a node: whenever it flushes a file of its store, the file is copied into the directory FLUSHED_TO.
// So that directory holds what a disk would hold after a loss of power.
#define _GNU_SOURCE
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static pthread_mutex_t copying = PTHREAD_MUTEX_INITIALIZER;
static char bytes[1 << 16];

int fdatasync(int file) {
    char link[64], path[PATH_MAX] = {0}, begun[PATH_MAX], whole[PATH_MAX];
    snprintf(link, sizeof link, "/proc/self/fd/%d", file);
    if (readlink(link, path, sizeof path - 1) < 0) return -1;
    const char *name = strstr(path, "/store.db");
    if (!name) return 0;
    snprintf(begun, sizeof begun, "%s/begun", getenv("FLUSHED_TO"));
    snprintf(whole, sizeof whole, "%s%s", getenv("FLUSHED_TO"), name);

    pthread_mutex_lock(&copying);
    int copy = open(begun, O_WRONLY | O_CREAT | O_TRUNC, 0600);
    ssize_t count;
    // By the node's own descriptor: closing another one would end its locks.
    for (off_t at = 0; (count = pread(file, bytes, sizeof bytes, at)) > 0; at += count)
        if (write(copy, bytes, count) != count) abort();
    if (count < 0 || close(copy) || rename(begun, whole)) abort();
    pthread_mutex_unlock(&copying);
    return 0;
}

int fsync(int file) { return fdatasync(file); }
