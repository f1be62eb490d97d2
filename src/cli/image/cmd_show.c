/* tessera image show */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/image/commands.h"
#include "cli/image/faults.h"
#include "cli/image/images.h"
#include "cli/image/project.h"
#include "cli/image/wrong_format.h"
#include "cli/replica/commands.h"
#include "cli/terminal/table.h"
#include "tessera/base/buf.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/model/image_fields.h"
#include "tessera/model/image_status.h"

/* --- the record ----------------------------------------------------------------------------- */

static void print_size(const char *label, int64_t bytes)
{
    char text[32];
    format_bytes(bytes, text);
    if (bytes >= 1024) {
        print_fact_format(label, "%s (%lld bytes)", text, (long long)bytes);
    } else if (bytes >= 0) {
        print_fact(label, text);
    }
}

static void print_project(const char *label, const char *id, const char *name)
{
    if (id != NULL && name != NULL) {
        print_fact_format(label, "%s (%s)", name, id);
    } else {
        print_fact(label, id);
    }
}

static void print_tags(const json_t *tags)
{
    buf_auto_t text = {0};
    for (size_t i = 0; i < json_array_size(tags); i++) {
        const char *tag = json_string_value(json_array_get(tags, i));
        (void)buf_printf(&text, "%s%s", i > 0 ? ", " : "", tag != NULL ? tag : "?");
    }
    print_fact("Tags", text.data);
}

static void print_counts(const json_t *image)
{
    for (unsigned place = 1, last = image_fields_last_place(); place <= last; place++) {
        const struct image_field *f = image_field_at(place);
        if (f != NULL && f->kind == VALUE_COUNT && json_int(image, f->name, 0) > 0) {
            print_fact_format(f->label, "%lld %s", (long long)json_int(image, f->name, 0), f->unit);
        }
    }
}

static void print_status(const json_t *image, const struct fault_words *fault)
{
    const char *status = json_str(image, "status");
    if (fault != NULL) {
        print_fact_format("Status", "%s (%s in the Image API)", fault->mark,
                          status != NULL ? status : "?");
    } else if (images_import_failed(image)) {
        print_fact("Status", "failed (queued for another import)");
    } else {
        print_fact("Status", status);
    }
}

static void print_facts(const json_t *image, const char *owner_name,
                        const struct fault_words *fault)
{
    const char *container = json_str_or(image, "container_format", "bare");
    print_fact("Name", json_str(image, "name"));
    print_fact("ID", json_str(image, "id"));
    print_status(image, fault);
    print_project("Owner", json_str(image, "owner"), owner_name);
    print_fact_format("Visibility", "%s%s", json_str_or(image, "visibility", "?"),
                      json_bool(image, "os_hidden", false) ? ", hidden from lists" : "");
    print_fact("Protected", json_bool(image, "protected", false) ? "yes" : "no");
    print_fact("Format", json_str(image, "disk_format"));
    print_fact("Container", strcmp(container, "bare") != 0 ? container : NULL);
    print_size("Size", json_int(image, "size", -1));
    print_size("Virtual size", json_int(image, "virtual_size", -1));
    print_counts(image);
    print_fact("Created", json_str(image, "created_at"));
    print_fact("Updated", json_str(image, "updated_at"));
    print_tags(json_arr(image, "tags"));
    print_fact("MD5", json_str(image, "checksum"));
    if (json_str(image, "os_hash_value") != NULL) {
        print_fact_format("Hash", "%s:%s", json_str_or(image, "os_hash_algo", "?"),
                          json_str(image, "os_hash_value"));
    }
    print_fact("Direct URL", json_str(image, "direct_url"));
}

/* Whether the key is neither among the facts, nor bookkeeping of the API. */
static bool is_property(const char *key)
{
    return image_field_find(key) == NULL && !str_starts(key, "os_glance_");
}

static void print_properties(json_t *image)
{
    const char *key, *heading = "\nProperties\n";
    json_t *value;
    json_object_foreach(image, key, value)
    {
        if (is_property(key)) {
            char_auto_t *text = json_is_string(value) ? NULL : json_text(value, NULL);
            (void)printf("%s  ", heading);
            print_text(key);
            (void)putchar('=');
            print_text(json_is_string(value) ? json_string_value(value) : text);
            (void)putchar('\n');
            heading = "";
        }
    }
}

/* --- what other calls tell ------------------------------------------------------------------ */

/* The newest task that tells why the image has no data yet, if the caller sees one. */
static json_t *read_task(struct cli *cli, const json_t *image)
{
    bool importing = image_status_in(image, IMAGE_IMPORTING);
    char path[128];
    json_auto_t *reply = NULL;
    json_t *task, *found = NULL;
    size_t i;
    if (!importing && !image_status_in(image, IMAGE_QUEUED | IMAGE_UPLOADING)) {
        return NULL;
    }
    (void)snprintf(path, sizeof(path), "/v2/images/%.64s/tasks", json_str_or(image, "id", ""));
    (void)connection_try(&cli->conn, "GET", path, NULL, &reply);
    json_array_foreach(json_arr(reply, "tasks"), i, task)
    {
        if (strcmp(json_str_or(task, "status", ""), importing ? "processing" : "failure") == 0) {
            found = task;
        }
    }
    return json_incref(found);
}

/* Whether the image is in the Ceph pool. NULL if the cluster has none. */
static json_t *read_ceph(struct cli *cli, const json_t *image)
{
    char path[128];
    json_auto_t *reply = NULL;
    (void)snprintf(path, sizeof(path), "/v1/ceph/images/%.64s", json_str_or(image, "id", ""));
    return connection_try(&cli->conn, "GET", path, NULL, &reply) == 200 ? json_incref(reply) : NULL;
}

static void print_ceph(const json_t *ceph)
{
    const char *reason = json_str(ceph, "reason"), *state = json_str_or(ceph, "state", "");
    bool in_pool = strcmp(state, "ready") == 0 || strcmp(state, "posted") == 0;
    if (ceph != NULL) {
        print_fact_format("Ceph", "%s%s%s", in_pool ? "In the pool." : "Not in the pool.",
                          reason != NULL ? " " : "", reason != NULL ? reason : "");
    }
}

/* The last import may be an operator's, whose task the owner does not see. */
static void print_import(const json_t *image, const json_t *task, const json_t *about)
{
    const char *reason = json_str(about, "import_failure");
    if (task == NULL && reason == NULL && !images_import_failed(image)) {
        return;
    }
    (void)printf("\nimport: %s", image_status_in(image, IMAGE_IMPORTING) ? "" : "failed: ");
    print_text(reason != NULL ? reason
                              : json_str_or(task, "message", "An administrator can see why."));
    (void)putchar('\n');
}

static void print_upload(const json_t *about)
{
    if (json_str(about, "upload_failure") != NULL) {
        (void)fputs("\nupload: failed: ", stdout);
        print_text(json_str(about, "upload_failure"));
        (void)putchar('\n');
    }
}

static void print_advice(struct cli *cli, const json_t *image)
{
    struct data_type is = wrong_format(image);
    char advice[160];
    if (is.kind != DATA_UNREMARKABLE) {
        wrong_format_advice(is, json_str_or(image, "id", "?"), &(struct format_offer){.cli = cli},
                            advice);
        (void)printf("\nThe data is %s, and not %s as the image says: no guest can boot it.\nTo "
                     "fix it: %s\n",
                     is.name, json_str_or(image, "disk_format", "?"), advice);
    }
    if (wrong_format_missing_bytes(image) > 0) {
        wrong_format_missing_text(wrong_format_missing_bytes(image), advice);
        (void)printf("\nThe data is shorter than its own tables say: %s.\n", advice);
    }
    if (wrong_format_obstacle(image) != NULL) {
        (void)fputs("\nThe image may not boot: ", stdout);
        print_text(wrong_format_obstacle(image));
        (void)puts(".");
    }
}

static void print_members(struct cli *cli, const char *id, const json_t *names)
{
    char path[128];
    json_auto_t *reply = NULL;
    json_t *member;
    size_t i;
    (void)snprintf(path, sizeof(path), "/v2/images/%.64s/members", id);
    (void)connection_try(&cli->conn, "GET", path, NULL, &reply);
    json_array_foreach(json_arr(reply, "members"), i, member)
    {
        (void)printf("%sshared with project ", i == 0 ? "\n" : "");
        const char *project = json_str_or(member, "member_id", "?");
        print_text(project);
        if (json_str(names, project) != NULL) {
            (void)fputs(" (", stdout);
            print_text(json_str(names, project));
            (void)putchar(')');
        }
        (void)printf(": %s\n", json_str_or(member, "status", "?"));
    }
}

static void print_image(struct cli *cli, json_t *image, const json_t *task, const json_t *replicas,
                        const json_t *ceph)
{
    json_auto_t *alone = json_pack("[O]", image);
    json_auto_t *names = project_names(cli, alone);
    json_auto_t *about = images_about(cli, image);
    json_auto_t *faults = faults_read(cli, json_str_or(image, "id", ""));
    const struct fault_words *fault = faults_find(faults, image);
    bool terminal = isatty(STDOUT_FILENO) == 1;
    print_facts(image,
                json_str_or(names, json_str_or(image, "owner", ""), json_str(about, "owner_name")),
                terminal ? fault : NULL);
    print_ceph(ceph);
    print_properties(image);
    print_advice(cli, image);
    print_import(image, task, about);
    print_upload(about);
    print_members(cli, json_str_or(image, "id", ""), names);
    for (size_t i = 0; i < json_array_size(replicas); i++) {
        const json_t *r = json_array_get(replicas, i);
        (void)printf("%sreplica on %s: %s\n", i == 0 ? "\n" : "", json_str_or(r, "host", "?"),
                     cmd_replica_state(r));
    }
    if (fault == NULL) {
        faults_mention_unnamed(faults);
    } else if (terminal) {
        (void)printf("\n%s\n", fault->explanation);
    } else { /* a script reads the output, but a person may be watching */
        (void)fflush(stdout);
        (void)fprintf(stderr, "tessera: %s\n", fault->explanation);
    }
}

int cmd_image_show(struct cli *cli)
{
    char path[128];
    json_auto_t *image = NULL;
    json_auto_t *placed = NULL;
    if (cli->argc != 1) {
        return CLI_USAGE;
    }
    int rv = cli_connect_image(cli);
    if (rv != CLI_OK || (rv = images_read(cli, cli->argv[0], &image)) != CLI_OK) {
        return rv;
    }
    /* Only administrators see which hosts hold the image. */
    (void)snprintf(path, sizeof(path), "/v1/images/%.64s/replicas", json_str_or(image, "id", ""));
    (void)connection_try(&cli->conn, "GET", path, NULL, &placed);
    json_auto_t *task = read_task(cli, image);
    json_auto_t *ceph = read_ceph(cli, image);
    if (cli->json) {
        (void)json_object_set(image, "replicas", json_arr(placed, "replicas"));
        (void)json_object_set(image, "task", task);
        if (ceph != NULL) {
            (void)json_object_set(image, "ceph", ceph);
        }
        json_auto_t *about = image_status_in(image, IMAGE_QUEUED) ? images_about(cli, image) : NULL;
        if (json_str(about, "upload_failure") != NULL) {
            (void)json_set_str(image, "upload_failure", json_str(about, "upload_failure"));
        }
        print_json(image);
    } else {
        print_image(cli, image, task, json_arr(placed, "replicas"), ceph);
    }
    return CLI_OK;
}
