/* One host's consensus links, and what came through them. */
#ifndef TESSERA_TESTS_PEER_SIDE_H
#define TESSERA_TESTS_PEER_SIDE_H

#include "fixture.h"

enum { SIDES = 3 };

struct side {
    struct raft_links *links;
    struct loop *loop;
    uint64_t id;
    struct tls *server, *client;
    unsigned port;
    char address[64];
    /* what came */
    unsigned count, gone;
    uint64_t last_from;
    uint32_t next; /* numbers expected in order */
    unsigned gaps;
    size_t bytes;
    int answer;
    /* lives */
    uint64_t only; /* the mark that may speak; 0: all */
    bool live;     /* as admit was told last */
    int refused;
    unsigned ended; /* how often it was told that the other process has ended */
};

static inline int receive(void *arg, uint64_t from, const void *data, size_t size)
{
    struct side *s = arg;
    uint32_t number = 0;
    s->count++;
    s->last_from = from;
    s->bytes += size;
    memcpy(&number, data, size < 4 ? size : 4);
    check(number >= s->next); /* never back */
    s->gaps += number > s->next;
    s->next = number + 1;
    return s->answer;
}

static inline void disconnected(void *arg, uint64_t from)
{
    struct side *s = arg;
    s->gone++;
    s->last_from = from;
}

static inline int admit(void *arg, uint64_t from, const struct peer_life *life, bool live)
{
    struct side *s = arg;
    (void)from;
    s->live = live;
    return s->only != 0 && life->mark != s->only ? TSR_EEXIST : 0;
}

static inline void refused(void *arg, uint64_t to, int code)
{
    struct side *s = arg;
    if (code == TSR_ECONNECT) {
        s->ended++;
        return;
    }
    check_int(to >> 16, 2);
    s->refused = code;
}

static inline void side_open(struct side *s)
{
    char listen[64];
    struct err err = {0};
    (void)snprintf(listen, sizeof(listen), "127.0.0.1:%u", s->port);
    struct raft_link_options options = {.loop = s->loop,
                                        .server_tls = s->server,
                                        .client_tls = s->client,
                                        .cluster_id = CLUSTER,
                                        .listen = listen,
                                        .self = s->id,
                                        .address = s->address,
                                        .receive = receive,
                                        .disconnected = disconnected,
                                        .admit = admit,
                                        .refused = refused,
                                        .arg = s};
    if (s->port == 0) { /* the address to tell is known after the port */
        check_ok(raft_links_new(&options, &s->links, &err));
        s->port = raft_links_port(s->links);
        (void)snprintf(s->address, sizeof(s->address), "127.0.0.1:%u", s->port);
        bool closed = false;
        raft_links_close(s->links, set_true, &closed);
        test_run_until(s->loop, &closed, 5000);
        (void)snprintf(listen, sizeof(listen), "127.0.0.1:%u", s->port);
    }
    check_ok(raft_links_new(&options, &s->links, &err));
}

static inline void side_new(struct side *s, struct loop *loop, uint64_t id)
{
    memset(s, 0, sizeof(*s));
    s->loop = loop;
    s->id = id;
    s->server = tls_of(TLS_SERVER, id >> 16, RAFT_ALPN);
    s->client = tls_of(TLS_CLIENT, id >> 16, RAFT_ALPN);
    side_open(s);
}

static inline void side_close(struct side *s)
{
    bool closed = false;
    raft_links_close(s->links, set_true, &closed);
    check(!closed);
    test_run_until(s->loop, &closed, 5000);
    s->links = NULL;
}

static inline void side_free(struct side *s)
{
    if (s->links) {
        side_close(s);
    }
    tls_unref(s->server);
    tls_unref(s->client);
}

static inline struct loop *loop_new(void)
{
    struct loop *loop = NULL;
    check_ok(uv_loop_create("test", &loop));
    return loop;
}

struct want {
    struct side *side;
    unsigned count, gone;
};
static inline bool not_yet(void *arg)
{
    const struct want *w = arg;
    return w->side->count < w->count || w->side->gone < w->gone;
}
static inline void run_until_count(struct side *s, unsigned count, unsigned gone)
{
    struct want w = {s, count, gone};
    test_run_while(s->loop, not_yet, &w, 5000);
}

static inline void send_number(struct side *from, struct side *to, uint32_t number, size_t size)
{
    char *data = calloc(1, size);
    memcpy(data, &number, sizeof(number));
    raft_links_send(from->links, to->id, to->address, data, size);
    free(data);
}

#endif
