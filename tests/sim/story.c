#include "story.h"

#include "copies.h"
#include "tessera/base/raft_id.h"

enum { STEP_MS = 60 * 1000, LOOK_MS = 50 };

struct answer {
    bool came;
    int status;
    json_t *result;
    struct err err;
};

static void answered(struct cluster_call *call, int status, json_t *result, const struct err *err)
{
    struct answer *answer = call->arg;
    *answer = (struct answer){true, status, json_incref(result), *err};
}

static struct answer ask(struct sim_host *via, const char *method, json_t *args)
{
    struct world *w = via->w;
    struct answer answer = {0};
    struct cluster_call call = {
        .loop = via->worker, .method = method, .args = args, .cb = answered, .arg = &answer};
    uint64_t end_ms = world_ms(w) + STEP_MS;
    cluster_call(via->cluster, &call);
    while (!answer.came && world_ms(w) < end_ms) {
        world_step(w);
    }
    if (!answer.came) {
        world_fail(w, "host %u does not answer %s", via->n, method);
    }
    world_note(w, "%s at host %u: %s", method, via->n, answer.status == 0 ? "ok" : answer.err.msg);
    return answer;
}

int story_try(struct sim_host *via, const char *method, json_t *args, json_t **result_out)
{
    struct answer answer = ask(via, method, args);
    *result_out = answer.result;
    return answer.status;
}

int story_ask(struct sim_host *via, const char *method, json_t *args)
{
    struct answer answer = ask(via, method, args);
    json_decref(answer.result);
    return answer.status;
}

json_t *story_result(struct sim_host *via, const char *method, json_t *args)
{
    struct answer answer = ask(via, method, args);
    if (answer.status != 0) {
        world_fail(via->w, "host %u refuses %s: %s", via->n, method, answer.err.msg);
    }
    return answer.result;
}

void story_order(struct sim_host *via, const char *method, json_t *args)
{
    json_decref(story_result(via, method, args));
}

void story_upload(struct sim_host *via, unsigned count)
{
    struct world *w = via->w;
    uint64_t wanted = w->ops_ok[OP_upload] + count, end_ms = world_ms(w) + STEP_MS;
    for (unsigned i = 0; i < count; i++) {
        clients_upload_through(via, world_ms(w));
    }
    while (w->ops_ok[OP_upload] < wanted && world_ms(w) < end_ms) {
        world_step(w);
    }
    story_expect(w, w->ops_ok[OP_upload] == wanted);
}

static bool is_at_rest(struct world *w)
{
    struct sim_host *leader = host_leader(w);
    json_auto_t *result = leader != NULL ? ask(leader, "backlog", NULL).result : NULL;
    return json_bool(result, "at_rest", false);
}

void story_settle(struct world *w)
{
    char why[200] = "";
    story_expect(w, world_wait(w, is_at_rest, LOOK_MS, STEP_MS));
    if (!check_settled(w)) {
        check_settled_why(w, why, sizeof(why));
        world_fail(w, "the hosts say that they are at rest, but: %s", why);
    }
}

/* A member with that role which does not lead, and if possible does not hold the admin endpoint. */
static struct sim_host *member_with(struct world *w, enum consensus_role role)
{
    static struct consensus_status st;
    struct sim_host *leader = host_leader(w), *found = NULL;
    story_expect(w, leader != NULL);
    consensus_status(leader->consensus, &st);
    for (unsigned i = 0; i < st.member_count && (found == NULL || found->n == w->holder); i++) {
        if (st.members[i].role == role && st.members[i].id != leader->raft_id) {
            found = &w->hosts[raft_id_host(st.members[i].id)];
        }
    }
    story_expect(w, found != NULL);
    return found;
}

struct sim_host *story_follower(struct world *w)
{
    return member_with(w, CONSENSUS_VOTER);
}

struct sim_host *story_standby(struct world *w)
{
    return member_with(w, CONSENSUS_STANDBY);
}

unsigned story_images_on(struct sim_host *h)
{
    json_auto_t *images = records_images(host_leader(h->w));
    unsigned count = 0;
    for (size_t i = 0; i < json_array_size(images); i++) {
        const json_t *image = json_array_get(images, i);
        count += record_has_data(image) && copies_lacking(h, record_content(image), true) == NULL;
    }
    return count;
}
