/* Calls from one loop to other hosts. This file finds the channel (connection) for a call.
 *
 * There are two channels to each host. Calls with large bodies, in either direction, have their
 * own, so that small calls never wait behind them. When the client stops, calls end with
 * TSR_ECANCELED, and connections close. A client that is also closed is freed when no entry and no
 * connection is left, and the close callback then runs from the loop. */
#include <stdlib.h>
#include <string.h>

#include "peer/channel.h"
#include "tessera/base/assert.h"
#include "tessera/base/err.h"
#include "tessera/base/metric.h"

enum { BULK_FROM = 64 * 1024, IDLE_CACHES_MAX = 64 };

static struct peer_client *client_of(struct peer_net *net)
{
    return container_of(net, struct peer_client, net);
}

static bool is_bulk(const struct peer_call *call)
{
    bool tests_bulk = call->type == PEER_PING && call->body.size > 0;
    return call->body.size > BULK_FROM || call->type == PEER_CHUNK_GET ||
           call->type == PEER_CACHE_CHUNK || call->type == PEER_MANIFEST_GET ||
           call->type == PEER_HELLO || tests_bulk;
}

/* There may be thousands of caches, so only the @keep idle channels that were used last stay. A
 * channel is closed in one call of this, and freed in a later one. */
static void trim_caches(struct peer_client *client, unsigned keep)
{
    unsigned idle = 0;
    list_each(node, &client->channels)
    {
        struct channel *ch = container_of(node, struct channel, node);
        if (!peer_is_cache(ch->host_id) || ch->entries > 0) {
            continue;
        }
        if (ch->state == CHANNEL_IDLE) {
            list_remove(node);
            free(ch);
        } else if (ch->state == CHANNEL_OPEN && ++idle > keep) {
            channel_break(ch);
        }
    }
}

static struct channel *channel_find(struct peer_client *client, uint64_t host_id, bool bulk)
{
    list_each(node, &client->channels)
    {
        struct channel *ch = container_of(node, struct channel, node);
        if (ch->host_id == host_id && ch->bulk == bulk) {
            return ch;
        }
    }
    trim_caches(client, IDLE_CACHES_MAX);
    return channel_new(client, host_id, bulk);
}

static void client_call(struct peer_net *net, struct peer_call *call)
{
    struct peer_client *client = client_of(net);
    struct call_entry *e = calloc(1, sizeof(*e));
    tsr_assert(e); /* it is a tiny object of fixed size, and a call cannot fail at once */
    e->client = client;
    e->call = call;
    list_init(&e->node);
    timer_init(&e->timer, net->loop, NULL);
    client->entries++;
    metric_add(METRIC_peer_calls_total, 1);
    memset(call->state, 0, sizeof(call->state));
    call->state[0] = e;
    call->received = 0;
    if (client->closing) {
        call_entry_complete(e, TSR_ECANCELED);
        return;
    }
    if (call->head.size > PEER_HEAD_MAX || call->body.size > PEER_BODY_MAX) {
        call_entry_complete(e, TSR_ETOOBIG);
        return;
    }
    struct channel *ch = channel_find(client, call->host_id, is_bulk(call));
    if (!ch) {
        call_entry_complete(e, TSR_ENOMEM);
        return;
    }
    list_remove(&ch->node);
    list_insert_before(client->channels.next, &ch->node);
    channel_add(ch, e);
}

static void client_cancel(struct peer_net *net, struct peer_call *call)
{
    struct call_entry *e = call->state[0];
    (void)net;
    if (e) {
        tsr_assert(e->call == call);
        bool sent = e->in_slot && !e->done;
        call_entry_complete(e, TSR_ECANCELED);
        if (sent && call->type == PEER_CACHE_CHUNK) {
            channel_break(e->channel);
        }
    }
}

static const struct peer_net_ops client_ops = {.call = client_call, .cancel = client_cancel};

int peer_client_new(struct loop *loop, struct tls *tls, const char *cluster_id,
                    peer_address_fn address, void *arg, struct peer_client **out)
{
    struct peer_client *client = calloc(1, sizeof(*client));
    char *id = strdup(cluster_id);
    if (!client || !id || payload_memory_init(&client->memory) != 0) {
        free(client);
        free(id);
        return TSR_ENOMEM;
    }
    client->net.ops = &client_ops;
    client->net.loop = loop;
    client->tls = tls;
    tls_ref(tls);
    client->cluster_id = id;
    client->address = address;
    client->arg = arg;
    list_init(&client->channels);
    *out = client;
    return 0;
}

struct peer_net *peer_client_net(struct peer_client *client)
{
    return &client->net;
}

void peer_client_on_ended(struct peer_client *client, void (*cb)(void *arg))
{
    client->ended = cb;
}

void peer_client_set_tls(struct peer_client *client, struct tls *tls)
{
    tls_ref(tls);
    tls_unref(client->tls);
    client->tls = tls;
}

void peer_client_disconnect(struct peer_client *client)
{
    list_each(node, &client->channels)
    {
        channel_break(container_of(node, struct channel, node));
    }
}

void peer_client_shrink(struct peer_client *client)
{
    payload_shrink(&client->memory);
    trim_caches(client, client->entries > 0 ? IDLE_CACHES_MAX : 0);
}

static bool client_quiet(const struct peer_client *client)
{
    if (client->entries > 0) {
        return false;
    }
    list_each(node, &client->channels)
    {
        if (!channel_quiet(container_of(node, struct channel, node))) {
            return false;
        }
    }
    return true;
}

static void client_close_task(struct task *task)
{
    struct peer_client *client = container_of(task, struct peer_client, close_task);
    client->close_posted = false;
    if (!client_quiet(client)) {
        return; /* the last one that ends posts this again */
    }
    void (*cb)(void *) = client->close_cb;
    void *arg = client->close_arg;
    struct list *node;
    while ((node = list_pop(&client->channels))) {
        struct channel *ch = container_of(node, struct channel, node);
        timer_stop(&ch->timer);
        free(ch);
    }
    payload_memory_close(&client->memory);
    tls_unref(client->tls);
    free(client->cluster_id);
    free(client);
    if (cb) {
        cb(arg);
    }
}

void peer_client_check_closed(struct peer_client *client)
{
    if (client->close_task.run != NULL && !client->close_posted && client_quiet(client)) {
        client->close_posted = true;
        loop_post(client->net.loop, &client->close_task);
    }
}

void peer_client_stop(struct peer_client *client)
{
    if (client->closing) {
        return;
    }
    client->closing = true;
    list_each(node, &client->channels)
    {
        channel_close(container_of(node, struct channel, node));
    }
}

void peer_client_close(struct peer_client *client, void (*cb)(void *arg), void *arg)
{
    tsr_assert(client->close_task.run == NULL);
    client->close_cb = cb;
    client->close_arg = arg;
    client->close_task.run = client_close_task;
    peer_client_stop(client);
    peer_client_check_closed(client);
}
