#include "cluster/endpoint/clients.h"

#include <stdio.h>
#include <stdlib.h>

#include "cluster/endpoint/holding.h"
#include "cluster/internal.h"
#include "tessera/base/assert.h"
#include "tessera/base/str.h"

static bool text_copy(char out[VIRTUAL_IP_SOCKET_TEXT], const json_t *text)
{
    return json_is_string(text) && str_copy(out, VIRTUAL_IP_SOCKET_TEXT, json_string_value(text));
}

static void add_to_remind(struct clients *k, const json_t *list)
{
    for (size_t i = 0; i < json_array_size(list) && k->remind_count < array_len(k->to_remind);
         i++) {
        const json_t *pair = json_array_get(list, i);
        struct virtual_ip_client *client = &k->to_remind[k->remind_count];
        k->remind_count += text_copy(client->local, json_array_get(pair, 0)) &&
                           text_copy(client->peer, json_array_get(pair, 1));
    }
}

static void heard_set(struct clients *k, uint64_t host, json_t *list)
{
    char id[24];
    (void)snprintf(id, sizeof(id), "%llu", (unsigned long long)host);
    (void)json_object_del(k->heard, id);
    if (json_array_size(list) == 0) {
        return;
    }
    k->heard = k->heard != NULL ? k->heard : json_object();
    if (json_object_size(k->heard) == CLUSTER_HOSTS_MAX) { /* the oldest is of a removed host */
        (void)json_object_del(k->heard, json_object_iter_key(json_object_iter(k->heard)));
    }
    (void)json_object_set(k->heard, id, list);
}

void clients_heard(struct clients *k, uint64_t host, const json_t *report)
{
    if (report != NULL) {
        heard_set(k, host, json_arr(report, "clients"));
    }
}

void clients_inherit(struct clients *k, json_t *heard)
{
    const char *id;
    json_t *list;
    json_object_foreach(heard, id, list)
    {
        heard_set(k, strtoull(id, NULL, 10), list);
    }
}

void clients_job_start(struct clients *k, unsigned sets)
{
    k->remind_count = 0;
    if (sets >= CLIENTS_REMINDERS) {
        json_decref(k->former);
        json_decref(k->heard);
        k->former = k->heard = NULL;
        return;
    }
    /* The last report of a dead host stays for a long time. So the hosts take turns to come first,
     * in case there is no room for all. */
    const json_t *lists[CLUSTER_HOSTS_MAX];
    size_t count = 0;
    for (void *at = json_object_iter(k->heard); at != NULL;
         at = json_object_iter_next(k->heard, at)) {
        lists[count++] = json_object_iter_value(at);
    }
    for (size_t i = 0; i < count; i++) {
        add_to_remind(k, lists[(i + sets) % count]);
    }
    add_to_remind(k, k->former);
}

void clients_remind(struct clients *k, const struct endpoint_options *o)
{
    for (size_t i = 0; i < o->ip_count && k->remind_count > 0 && o->net->ops->remind != NULL; i++) {
        o->net->ops->remind(o->net, &o->ips[i], k->to_remind, k->remind_count);
    }
}

void clients_read(struct clients *k, struct virtual_ip_net *net)
{
    k->was_read = net->ops->clients != NULL;
    k->read_count = k->was_read ? net->ops->clients(net, k->read, CLIENTS_MAX) : 0;
}

void clients_job_done(struct clients *k, bool reset, uint64_t now_ms)
{
    bool was_read = k->was_read;
    k->was_read = false;
    if (!was_read || (reset && k->read_count == 0)) { /* a drop may be tried several times */
        return;
    }
    json_decref(k->present);
    k->present = json_array();
    k->read_ms = now_ms;
    for (size_t i = 0; i < k->read_count; i++) {
        (void)json_array_append_new(k->present,
                                    json_pack("[s,s]", k->read[i].local, k->read[i].peer));
    }
    if (reset) {
        json_decref(k->former);
        k->former = json_incref(k->present);
    }
}

/* The report gets a copy, because other threads read it as a part of the status. */
void clients_report(const struct clients *k, uint64_t now_ms, json_t *report)
{
    if (json_array_size(k->present) > 0 && now_ms - k->read_ms < HOLDING_KEEP_MS) {
        (void)json_object_set_new(report, "clients", json_deep_copy(k->present));
    }
}

void clients_close(struct clients *k)
{
    json_decref(k->present);
    json_decref(k->former);
    json_decref(k->heard);
}
