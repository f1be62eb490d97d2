/* An answer is never better than what recent successes have proven. A known cause can make it
 * worse, and gives the more useful reason. Each explain_ function looks for the causes of a no
 * first, and then for those of a partly. */
#include "cluster/status/service.h"

static const char keystone_fails[] = "new tokens cannot be checked with Keystone";
static const char disk_hangs[] = "requests may wait for a disk that hangs";
static const char no_image_host[] = "no image host is up";
static const char lacks_changes[] = "this host refuses users, because it lacks changes that the "
                                    "others have";
static const char removed[] = "this host was removed from the cluster";
static const char no_metadata[] = "this host has not received the cluster's metadata yet";

static struct service_answer yes(const char *reason)
{
    return (struct service_answer){SERVICE_YES, reason};
}

static struct service_answer partly(const char *reason)
{
    return (struct service_answer){SERVICE_PARTLY, reason};
}

static struct service_answer no(const char *reason)
{
    return (struct service_answer){SERVICE_NO, reason};
}

static struct service_answer explain_login(const struct service_facts *f)
{
    bool alone = f->quorum != QUORUM_HELD;
    if (f->metadata_awaited && !f->keystone) {
        return no(no_metadata);
    }
    if (f->removed && !f->keystone) {
        return no(removed);
    }
    if (alone && !f->stale.logins) {
        return no(f->stale.why);
    }
    if (!alone && f->full_host_in_use && !f->keystone) {
        return partly("a host with a full or failed system disk may refuse logins, but the others "
                      "accept them");
    }
    if (!alone && f->deaf_host_in_use && !f->keystone) {
        return partly("a host whose consensus port is blocked may refuse logins");
    }
    if (f->uninformed && !f->keystone) {
        return partly(lacks_changes);
    }
    return yes(alone ? "logins are accepted without a quorum" : "logins are accepted");
}

static struct service_answer explain_download(const struct service_facts *f)
{
    bool alone = f->quorum != QUORUM_HELD;
    if (f->metadata_awaited) {
        return no(no_metadata);
    }
    if (alone && !f->stale.public_images) {
        return no(f->removed ? removed : f->stale.why);
    }
    if (f->hosts == 0) {
        return no(no_image_host);
    }
    if (f->images_unavailable > 0 && f->images_unavailable == f->images) {
        return no(f->images_incomplete ? "no image has a whole replica that can be read"
                                       : "all images are on hosts or disks that cannot be read");
    }
    if (f->removed) {
        return partly("this host was removed from the cluster, and may refuse any image");
    }
    if (alone && !f->stale.private_images) {
        return partly("only public images are served, because there has been no quorum for longer "
                      "than stale_rights_max");
    }
    if (f->images_unavailable > 0) {
        return partly(f->images_incomplete
                          ? "some images have no whole replica that can be read"
                          : "some images are only on hosts or disks that cannot be read");
    }
    if (f->data_lost) {
        return partly("some images have lost data");
    }
    if (alone && !f->stale.shared_images) {
        return partly("members get no shared images, because there has been no quorum for longer "
                      "than stale_rights_max");
    }
    if (!alone && f->full_host_in_use) {
        return partly("a host with a full or failed system disk may refuse new and private images, "
                      "but the others serve them");
    }
    if (f->hung_host_in_use) {
        return partly(disk_hangs);
    }
    if (f->uninformed) {
        return partly(lacks_changes);
    }
    if (f->proven[SERVICE_LOGIN] != SERVICE_YES || explain_login(f).level != SERVICE_YES) {
        return partly("clients may need a token that they already have");
    }
    if (f->images_unknown) {
        return partly("a host or a disk is away, and its images are not counted yet");
    }
    if (f->images_denied) {
        return partly("some images are only on hosts that may not read all of their files");
    }
    return yes("every image is served");
}

static struct service_answer explain_upload(const struct service_facts *f)
{
    if (f->metadata_awaited) {
        return no(no_metadata);
    }
    if (f->quorum != QUORUM_HELD) {
        return no(quorum_describe(f->quorum));
    }
    if (f->commits_hang) {
        return no("changes wait for a system disk that accepts no writes");
    }
    if (f->only_deaf_hosts) {
        return no("clients get to a host whose consensus port is blocked");
    }
    if (f->commits_stall) {
        return no("too few voters store changes: read the status on each of them");
    }
    if (f->metadata_full) {
        return no("the metadata store has no room for new images");
    }
    if (f->room == ROOM_FEW_HOSTS) {
        return no("too few hosts are up and have a working disk");
    }
    if (f->room == ROOM_NONE) {
        return no("too few hosts have room for image data");
    }
    if (f->deaf_host_in_use) {
        return partly(
            "a host whose consensus port is blocked refuses changes, but the others accept them");
    }
    if (f->room == ROOM_LITTLE) {
        return partly("there is only room for small images");
    }
    if (f->full_host_in_use) {
        return partly(
            "a host with a full or failed system disk refuses changes, but the others accept them");
    }
    if (f->hung_host_in_use) {
        return partly(disk_hangs);
    }
    if (f->uninformed) {
        return partly(lacks_changes);
    }
    if (f->proven[SERVICE_LOGIN] != SERVICE_YES) {
        return partly(keystone_fails);
    }
    if (f->skips_host) {
        return yes("a host that no other one can send to may get its copies only later");
    }
    return yes("there is a quorum, and room for images");
}

static struct service_answer explain_address(const struct service_facts *f)
{
    switch (f->address) {
    case ADDRESS_HELD:
        return yes("this host has the virtual IP");
    case ADDRESS_BORROWED:
        return yes("this host has borrowed the virtual IP");
    case ADDRESS_ELSEWHERE:
        return yes("another host has the virtual IP");
    case ADDRESS_UNKNOWN:
        return partly(
            "this host lacks the virtual IP, and cannot tell whether another one serves it");
    case ADDRESS_UNSTEADY:
        return partly(
            "the virtual IP keeps expiring, because the hosts answer each other too slowly");
    case ADDRESS_GONE:
        return no("no working host has the virtual IP");
    case ADDRESS_NONE:
        break;
    }
    if (f->metadata_awaited) {
        return partly("this host answers, but does not know yet which hosts serve clients");
    }
    if (f->hosts == 0) {
        return no(no_image_host);
    }
    if (f->superseded) {
        return partly("this host answers, but clients must use the one that has taken over");
    }
    if (f->hosts_unreachable > 0) {
        return partly("the API of a running host cannot be reached");
    }
    return yes("clients can use the address of any host that is up");
}

/* The reasons for an action that nothing has proven, or that is proven only in part. */
static const char *const unproven[SERVICE_ACTIONS][SERVICE_YES] = {
    [SERVICE_LOGIN] = {keystone_fails, "some hosts cannot check new tokens with Keystone"},
    [SERVICE_DOWNLOAD] = {"image data does not get to the hosts that clients use",
                          "some images are only on hosts that others cannot exchange data with"},
    [SERVICE_UPLOAD] = {"image data does not get to enough hosts",
                        "from some hosts, image data does not get to enough others"},
    [SERVICE_ADDRESS] = {"nobody reaches the clients' address",
                         "neither a client nor another host has lately reached the host with the "
                         "virtual IP"},
};

/* The catalog names the virtual IP, so a stock client gets nothing unless it reaches that. Without
 * a virtual IP, clients can turn to another host. */
static void limit_by_address(struct service *service, const struct service_facts *facts)
{
    enum service_level level = service->answers[SERVICE_ADDRESS].level;
    for (size_t i = 0; i < SERVICE_ADDRESS && facts->address != ADDRESS_NONE; i++) {
        if (level < service->answers[i].level) {
            service->answers[i] = level == SERVICE_NO
                                      ? no("clients do not reach the virtual IP")
                                      : partly("nothing shows that clients reach the virtual IP");
        }
    }
}

/* Logins go to Keystone, and only clients that are given a host's address get further. */
static void limit_by_catalog(struct service *service, const struct service_facts *facts)
{
    for (size_t i = SERVICE_DOWNLOAD; i < SERVICE_ACTIONS && facts->catalog_host_down; i++) {
        if (service->answers[i].level == SERVICE_YES) {
            service->answers[i] = partly("Keystone's catalog sends clients to a host that is down");
        }
    }
}

/* A superseded host has a quorum and its images, but it answers every user with 503. The host that
 * has taken over may serve them. */
static void limit_by_takeover(struct service *service, const struct service_facts *facts)
{
    size_t first = facts->keystone ? SERVICE_DOWNLOAD : SERVICE_LOGIN;
    for (size_t i = first; i < SERVICE_ADDRESS && facts->superseded; i++) {
        if (service->answers[i].level == SERVICE_YES) {
            service->answers[i] =
                partly("this host refuses all users, because the other one has taken over");
        }
    }
}

/* Old reports prove nothing about other hosts. The holder of the virtual IP needs them only to
 * answer for uploads. */
static void limit_by_reports(struct service *service, const struct service_facts *facts)
{
    bool outdated = facts->reports_outdated && facts->quorum == QUORUM_HELD;
    for (size_t i = 0; i < SERVICE_ACTIONS && outdated; i++) {
        bool knows_itself = facts->address == ADDRESS_HELD && i != SERVICE_UPLOAD;
        if (service->answers[i].level == SERVICE_YES && !knows_itself) {
            service->answers[i] =
                partly("this host gets no reports of the others: read the status on one of them");
        }
    }
}

struct service service_assess(const struct service_facts *facts)
{
    struct service service = {{
        [SERVICE_LOGIN] = explain_login(facts),
        [SERVICE_DOWNLOAD] = explain_download(facts),
        [SERVICE_UPLOAD] = explain_upload(facts),
        [SERVICE_ADDRESS] = explain_address(facts),
    }};
    for (size_t i = 0; i < SERVICE_ACTIONS; i++) {
        enum service_level proven = facts->proven[i];
        bool may_work = i == SERVICE_UPLOAD && proven == SERVICE_NO && facts->only_open_connections;
        if (may_work && service.answers[i].level == SERVICE_YES) {
            service.answers[i] =
                partly("image data gets to enough hosts only over connections that are open");
        } else if (!may_work && proven < SERVICE_YES && proven < service.answers[i].level) {
            service.answers[i] = (struct service_answer){proven, unproven[i][proven]};
        }
    }
    limit_by_takeover(&service, facts);
    limit_by_address(&service, facts);
    limit_by_catalog(&service, facts);
    limit_by_reports(&service, facts);
    return service;
}

enum service_level service_worst(const struct service *service)
{
    enum service_level worst = SERVICE_YES;
    for (size_t i = 0; i < SERVICE_ACTIONS; i++) {
        worst = service->answers[i].level < worst ? service->answers[i].level : worst;
    }
    return worst;
}

const char *service_action_name(enum service_action action)
{
    static const char *const names[SERVICE_ACTIONS] = {"login", "download", "upload", "address"};
    return names[action];
}

const char *service_level_name(enum service_level level)
{
    static const char *const names[] = {"no", "partly", "yes"};
    return names[level];
}

json_t *service_render(const struct service *service)
{
    json_t *out = json_object();
    for (enum service_action action = 0; action < SERVICE_ACTIONS; action++) {
        const struct service_answer *answer = &service->answers[action];
        json_object_set_new(out, service_action_name(action),
                            json_pack("{s:s,s:s}", "answer", service_level_name(answer->level),
                                      "reason", answer->reason));
    }
    return out;
}
