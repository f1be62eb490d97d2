/* While the first of two name servers is down, each lookup takes five seconds, which is longer than
 * hosts wait for a connection. So a lookup outlives the connection that began it, and the process
 * keeps the last addresses of each name. A connection waits a moment for a fresh answer, so that it
 * follows a changed address at once, and otherwise uses the kept ones.
 *
 * A lookup cannot be canceled. It therefore has a thread for which nobody waits, and which calls no
 * loop, because that may be gone by then.
 *
 * Invariant: each name has at most one lookup under way, and is not freed while it has users. */
#include "sys/net/names.h"

#include <netdb.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/str.h"

enum { NAMES_MAX = 1024, FRESH_WAIT_MS = 100 };

struct name {
    struct list link;
    char host[256], port[8];
    unsigned users; /* connections, and the lookup */
    bool looking;
    uint64_t began_ms;
    struct addrinfo *addresses; /* the last that were found, or NULL */
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct list names = {&names, &names}; /* the least recently used comes first */

static void *look_up(void *arg)
{
    struct name *name = arg;
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_family = AF_UNSPEC}, *found = NULL;
    (void)pthread_setname_np(pthread_self(), "resolve");
    int code = getaddrinfo(name->host, name->port, &hints, &found);
    pthread_mutex_lock(&lock);
    if (code == 0) {
        if (name->addresses != NULL) {
            freeaddrinfo(name->addresses);
        }
        name->addresses = found;
    }
    name->looking = false;
    name->users--;
    pthread_mutex_unlock(&lock);
    return NULL;
}

/* With the lock. Takes the name out of the list, or makes a new one. */
static struct name *take(const char *host, const char *port)
{
    struct name *unused = NULL;
    size_t count = 0;
    list_each(node, &names)
    {
        struct name *name = container_of(node, struct name, link);
        if (strcmp(name->host, host) == 0 && strcmp(name->port, port) == 0) {
            list_remove(node);
            return name;
        }
        unused = unused == NULL && name->users == 0 ? name : unused;
        count++;
    }
    if (count >= NAMES_MAX && unused != NULL) {
        list_remove(&unused->link);
        if (unused->addresses != NULL) {
            freeaddrinfo(unused->addresses);
        }
        free(unused);
    }
    struct name *name = calloc(1, sizeof(*name));
    if (name != NULL) {
        (void)str_copy(name->host, sizeof(name->host), host);
        (void)str_copy(name->port, sizeof(name->port), port);
    }
    return name;
}

struct name *names_look_up(const char *host, const char *port, uint64_t now_ms)
{
    pthread_t thread;
    pthread_mutex_lock(&lock);
    struct name *name = take(host, port);
    if (name != NULL) {
        list_push(&names, &name->link);
        name->users++;
    }
    if (name != NULL && !name->looking && pthread_create(&thread, NULL, look_up, name) == 0) {
        (void)pthread_detach(thread);
        name->looking = true;
        name->began_ms = now_ms;
        name->users++;
    }
    pthread_mutex_unlock(&lock);
    return name;
}

bool names_fill(struct name *name, struct conn *c, uint64_t now_ms, uint64_t *wait_ms_out)
{
    pthread_mutex_lock(&lock);
    uint64_t age_ms = now_ms > name->began_ms ? now_ms - name->began_ms : 0;
    bool ready = !name->looking || (name->addresses != NULL && age_ms >= FRESH_WAIT_MS);
    for (const struct addrinfo *a = name->addresses; ready && a != NULL; a = a->ai_next) {
        if (a->ai_addrlen <= sizeof(c->addresses[0]) && c->address_count < NET_ADDRESSES_MAX) {
            memcpy(&c->addresses[c->address_count], a->ai_addr, a->ai_addrlen);
            c->address_sizes[c->address_count++] = a->ai_addrlen;
        }
    }
    pthread_mutex_unlock(&lock);
    *wait_ms_out = 1 + (age_ms < FRESH_WAIT_MS ? age_ms : FRESH_WAIT_MS) / 4;
    return ready;
}

void names_release(struct name *name)
{
    if (name != NULL) {
        pthread_mutex_lock(&lock);
        name->users--;
        pthread_mutex_unlock(&lock);
    }
}
