/* The least work that a transfer takes, for tests/bench/bytes to measure Tessera against.
 *
 * usage: bench_bare upload DIR     receives PUTs, and does what the first host of an upload must do
 *        bench_bare replica DIR    the same for each further host: no MD5 and no SHA-512
 *        bench_bare sendfile FILE  answers every request with the file
 *
 * An upload arrives in a ring of aligned buffers. One thread writes each buffer to a file of its
 * own, with direct I/O, and syncs it. Each digest has a thread, too. The program listens on
 * loopback, prints its port, and serves until its standard input ends. */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tessera/base/digest.h"

enum { CHUNK = 4 << 20, RING = 8, ALIGN = 4096, HEAD_MAX = 16 << 10 };
enum stage_kind { STAGE_DISK, STAGE_SHA256, STAGE_MD5, STAGE_SHA512, STAGES };

struct upload {
    pthread_mutex_t lock;
    pthread_cond_t changed;
    long total, received, done[STAGES]; /* in chunks */
};

struct stage {
    struct upload *upload;
    enum stage_kind kind;
    pthread_t thread;
};

static const char *path;
static unsigned stage_count;
static char *ring;

static void need(bool good, const char *what)
{
    if (!good) {
        perror(what);
        _exit(1);
    }
}

static void await_count(struct upload *u, const long *count, long least)
{
    pthread_mutex_lock(&u->lock);
    while (*count < least) {
        pthread_cond_wait(&u->changed, &u->lock);
    }
    pthread_mutex_unlock(&u->lock);
}

static void count_one(struct upload *u, long *count)
{
    pthread_mutex_lock(&u->lock);
    ++*count;
    pthread_mutex_unlock(&u->lock);
    pthread_cond_broadcast(&u->changed);
}

static void store(long number, const char *data)
{
    char name[4096];
    snprintf(name, sizeof(name), "%s/%ld", path, number);
    int fd = open(name, O_WRONLY | O_CREAT | O_DIRECT, 0600);
    if (fd < 0 && errno == EINVAL) {
        fd = open(name, O_WRONLY | O_CREAT, 0600);
    }
    need(fd >= 0 && write(fd, data, CHUNK) == CHUNK && fdatasync(fd) == 0 && close(fd) == 0, name);
}

static void *stage_main(void *arg)
{
    struct stage *s = arg;
    struct upload *u = s->upload;
    struct digest *running = digest_new(s->kind == STAGE_MD5 ? DIGEST_MD5 : DIGEST_SHA512);
    uint8_t sum[DIGEST_MAX];
    need(running != NULL, "digest");
    for (long n = 0; n < u->total; n++) {
        const char *data = ring + n % RING * CHUNK;
        await_count(u, &u->received, n + 1);
        if (s->kind == STAGE_DISK) {
            store(n, data);
        } else if (s->kind == STAGE_SHA256) {
            digest_of(DIGEST_SHA256, data, CHUNK, sum);
        } else {
            digest_update(running, data, CHUNK);
        }
        count_one(u, &u->done[s->kind]);
    }
    digest_free(running);
    return NULL;
}

/* Takes the head from the socket, and nothing of the body. */
static void read_head(int fd, char head[HEAD_MAX])
{
    size_t size = 0;
    while (size < 4 || memcmp(head + size - 4, "\r\n\r\n", 4) != 0) {
        need(size < HEAD_MAX - 1 && read(fd, head + size++, 1) == 1, "head");
    }
    head[size] = '\0';
}

static void receive(int fd)
{
    struct upload u = {.lock = PTHREAD_MUTEX_INITIALIZER, .changed = PTHREAD_COND_INITIALIZER};
    struct stage stages[STAGES];
    char head[HEAD_MAX];
    read_head(fd, head);
    const char *field = strcasestr(head, "content-length:");
    long bytes = field != NULL ? strtol(strchr(field, ':') + 1, NULL, 10) : 0;
    errno = EINVAL;
    need(bytes > 0 && bytes % CHUNK == 0, "the length must be a multiple of 4 MiB");
    u.total = bytes / CHUNK;
    for (unsigned i = 0; i < stage_count; i++) {
        stages[i] = (struct stage){.upload = &u, .kind = (enum stage_kind)i};
        need(pthread_create(&stages[i].thread, NULL, stage_main, &stages[i]) == 0, "thread");
    }
    for (long n = 0; n < u.total; n++) {
        for (unsigned i = 0; i < stage_count; i++) {
            await_count(&u, &u.done[i], n + 1 - RING);
        }
        need(recv(fd, ring + n % RING * CHUNK, CHUNK, MSG_WAITALL) == CHUNK, "body");
        count_one(&u, &u.received);
    }
    for (unsigned i = 0; i < stage_count; i++) {
        pthread_join(stages[i].thread, NULL);
    }
    need(dprintf(fd, "HTTP/1.1 204 No Content\r\n\r\n") > 0, "reply");
    close(fd);
}

static void *send_main(void *arg)
{
    int fd = (int)(intptr_t)arg, file = open(path, O_RDONLY);
    char head[HEAD_MAX];
    struct stat st;
    need(file >= 0 && fstat(file, &st) == 0, path);
    read_head(fd, head);
    dprintf(fd, "HTTP/1.1 200 OK\r\nContent-Length: %lld\r\n\r\n", (long long)st.st_size);
    while (sendfile(fd, file, NULL, (size_t)st.st_size) > 0) {
    }
    close(file);
    close(fd);
    return NULL;
}

static int listen_on_loopback(void)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof(at);
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    need(fd >= 0 && bind(fd, (struct sockaddr *)&at, size) == 0 && listen(fd, 128) == 0 &&
             getsockname(fd, (struct sockaddr *)&at, &size) == 0,
         "listen");
    printf("%u\n", ntohs(at.sin_port));
    fflush(stdout);
    return fd;
}

int main(int argc, char **argv)
{
    const char *role = argc == 3 ? argv[1] : "";
    stage_count = strcmp(role, "upload") == 0 ? STAGES : strcmp(role, "replica") == 0 ? 2 : 0;
    if (stage_count == 0 && strcmp(role, "sendfile") != 0) {
        fputs("usage: bench_bare upload DIR | replica DIR | sendfile FILE\n", stderr);
        return 2;
    }
    path = argv[2];
    signal(SIGPIPE, SIG_IGN);
    ring = aligned_alloc(ALIGN, (size_t)RING * CHUNK);
    need(ring != NULL, "buffers");
    memset(ring, 1, (size_t)RING * CHUNK); /* so that no upload pays for new pages */
    struct pollfd fds[2] = {{.fd = STDIN_FILENO, .events = POLLIN},
                            {.fd = listen_on_loopback(), .events = POLLIN}};
    while (poll(fds, 2, -1) > 0 && fds[0].revents == 0) {
        pthread_t thread;
        int fd = accept(fds[1].fd, NULL, NULL);
        need(fd >= 0, "accept");
        if (stage_count > 0) {
            receive(fd);
        } else {
            need(pthread_create(&thread, NULL, send_main, (void *)(intptr_t)fd) == 0, "thread");
            pthread_detach(thread);
        }
    }
    return 0;
}
