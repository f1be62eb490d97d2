#include "cli/replica/replica_loss.h"

#include <string.h>

#include "cli/replica/verify_job.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"

static bool is(const json_t *object, const char *key, const char *value)
{
    return strcmp(json_str_or(object, key, ""), value) == 0;
}

static int each_image(struct cli *cli, void (*visit)(const json_t *image, void *arg), void *arg)
{
    char marker[64] = "", path[128];
    do {
        json_auto_t *page = NULL;
        (void)snprintf(path, sizeof(path), "/v1/replicas?marker=%s", marker);
        int rv = cli_call(cli, "GET", path, NULL, &page);
        if (rv != CLI_OK) {
            return rv;
        }
        const json_t *images = json_arr(page, "images");
        for (size_t i = 0; i < json_array_size(images); i++) {
            visit(json_array_get(images, i), arg);
        }
        (void)str_copy(marker, sizeof(marker), json_str_or(page, "next", ""));
    } while (marker[0] != '\0');
    return CLI_OK;
}

/* --- a host leaves -------------------------------------------------------------------------- */

struct leaving {
    const char *host;
    json_t *lost, *stranded;
};

static void judge_without_host(const json_t *image, void *arg)
{
    const struct leaving *leaving = arg;
    const json_t *replicas = json_arr(image, "replicas");
    bool here = false, elsewhere = false, reachable = false;
    for (size_t i = 0; i < json_array_size(replicas); i++) {
        const json_t *replica = json_array_get(replicas, i);
        if (is(replica, "host", leaving->host)) {
            here = true;
        } else if (verify_job_is_present(replica) && !json_bool(replica, "damaged", false)) {
            elsewhere = true;
            reachable = reachable || !is(replica, "host_state", "down");
        }
    }
    if (here && !reachable &&
        json_set_str(elsewhere ? leaving->stranded : leaving->lost, json_str_or(image, "id", ""),
                     json_str_or(image, "name", "")) != 0) {
        tsr_out_of_memory();
    }
}

int replica_loss_of_host(struct cli *cli, const char *host, json_t *lost, json_t *stranded)
{
    return each_image(cli, judge_without_host, &(struct leaving){host, lost, stranded});
}

/* --- the setting falls ---------------------------------------------------------------------- */

struct surplus {
    int64_t kept; /* replicas of each image */
    int64_t images, replicas;
};

static int64_t count_present(const json_t *image)
{
    const json_t *replicas = json_arr(image, "replicas");
    int64_t present = 0;
    for (size_t i = 0; i < json_array_size(replicas); i++) {
        present += verify_job_is_present(json_array_get(replicas, i));
    }
    return present;
}

static void count_surplus(const json_t *image, void *arg)
{
    struct surplus *surplus = arg;
    int64_t present = count_present(image);
    bool has_own_number = json_int(image, "replicas_wanted", 0) > 0;
    if (!has_own_number && present > surplus->kept) {
        surplus->images++;
        surplus->replicas += present - surplus->kept;
    }
}

static int64_t count_image_hosts(const json_t *hosts)
{
    int64_t count = 0;
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        const json_t *host = json_array_get(hosts, i);
        const char *role = json_string_value(json_array_get(json_arr(host, "roles"), 0));
        count += role != NULL && strcmp(role, "image") == 0 && !is(host, "state", "left");
    }
    return count;
}

static const json_t *find_setting(const json_t *settings)
{
    for (size_t i = 0; i < json_array_size(settings); i++) {
        if (is(json_array_get(settings, i), "name", "replicas")) {
            return json_array_get(settings, i);
        }
    }
    return NULL;
}

int replica_loss_of_setting(struct cli *cli, const int64_t *number, struct buf *text)
{
    json_auto_t *settings = NULL, *hosts = NULL;
    char replicas[COUNT_TEXT], images[COUNT_TEXT];
    int rv = cli_call(cli, "GET", "/v1/settings", NULL, &settings);
    if (rv != CLI_OK || (rv = cli_call(cli, "GET", "/v1/hosts", NULL, &hosts)) != CLI_OK) {
        return rv;
    }
    const json_t *setting = find_setting(json_arr(settings, "settings"));
    int64_t before = json_int(setting, "value", 0);
    struct surplus surplus = {.kept =
                                  number != NULL ? *number : json_int(setting, "file_value", 0)};
    if (surplus.kept < 1 || surplus.kept >= before ||
        surplus.kept >= count_image_hosts(json_arr(hosts, "hosts"))) {
        return CLI_OK;
    }
    if ((rv = each_image(cli, count_surplus, &surplus)) != CLI_OK) {
        return rv;
    }
    (void)buf_printf(text, "This lowers replicas from %lld to %lld", (long long)before,
                     (long long)surplus.kept);
    if (surplus.images > 0) {
        (void)buf_printf(text, ", so the hosts delete %s of %s",
                         str_count(replicas, surplus.replicas, "replica"),
                         str_count(images, surplus.images, "image"));
    }
    (void)buf_append_str(text, surplus.kept == 1
                                   ? ". An image is then lost if its only host or disk is lost."
                                   : ".");
    if (text->failed) {
        tsr_out_of_memory();
    }
    return CLI_OK;
}

int replica_loss_of_image(struct cli *cli, const char *id, const int64_t *number, struct buf *text)
{
    json_auto_t *image = NULL, *settings = NULL;
    char path[128], replicas[COUNT_TEXT];
    (void)snprintf(path, sizeof(path), "/v1/images/%.64s/replicas", id);
    int rv = cli_call(cli, "GET", path, NULL, &image);
    if (rv == CLI_OK && number == NULL) {
        rv = cli_call(cli, "GET", "/v1/settings", NULL, &settings);
    }
    const json_t *setting = find_setting(json_arr(settings, "settings"));
    int64_t kept = number != NULL ? *number : json_int(setting, "value", 0);
    int64_t present = count_present(image);
    if (rv == CLI_OK && kept >= 1 && present > kept &&
        buf_printf(text, "The hosts delete %s of image %s, and keep %lld.",
                   str_count(replicas, present - kept, "replica"), id, (long long)kept) != 0) {
        tsr_out_of_memory();
    }
    return rv;
}
