/* Imports: staged data or a download becomes an image's data, in the background, and a task reports
 * the result.
 *
 * POST import is checked, and import.start in the log sets the status `importing` and the session
 * {task, host, epoch}. The host that received the request runs the import and ends it with
 * import.finish or import.fail. If that host goes down, the leader assigns the import to another
 * one (cluster/imports.c), whose importer claims it and begins anew. After the second crash of a
 * host that runs it, the import fails. Thread: the loop of the image_ctx. */
#ifndef TESSERA_IMAGE_IMPORT_H
#define TESSERA_IMAGE_IMPORT_H

#include "tessera/model/config.h"
#include "tessera/base/network.h"
#include "tessera/image.h"
#include "tessera/sys/http_client.h"

struct sockaddr;

/* --- what may be downloaded (pure) ---------------------------------------------------------- */

struct import_rules {
    const struct config_list
        *methods; /* glance-direct, web-download, copy-image, glance-download */
    const struct config_list *regions; /* "name=url": image services for glance-download */
    const struct config_list *schemes, *ports;
    const struct config_list *hosts_allowed; /* empty: all */
    const struct config_list *hosts_denied;  /* names, "*.name", addresses */
    /* networks in addition to the public ones: "10.0.0.0/8" */
    const struct config_list *addresses_allowed;
    const struct config_list *virtual_ips;  /* "10.0.0.10/24"; may be NULL */
    const char *ca_file;                    /* "": the system's */
    const char *proxy;                      /* "": none */
    const struct config_list *proxy_except; /* hosts that are reached without it */
    uint64_t connect_ms, idle_ms, total_ms;
    bool decompress;         /* packed data of `bare` images is stored unpacked */
    uint64_t decompress_max; /* the unpacked data may be at most that many times larger */
    const char *convert_to;  /* "raw", "qcow2": what `bare` disks are converted to; "none" */
    uint64_t convert_ms;     /* the longest time that a conversion may take */
};
/* The settings that can have made the guard refuse an address. */
const char *import_guard_setting(const struct import_rules *rules);
bool import_rules_method(const struct import_rules *rules, const char *name);
const char *import_rules_proxy(const struct import_rules *rules, const char *host); /* or NULL */
/* The URL of the image service of region @name, without a slash at its end; NULL: unknown. */
const char *import_rules_region(const struct import_rules *rules, const char *name);
/* Checks scheme, host and port of a URL before the name is looked up. TSR_EINVAL "URI for
 * web-download does not pass filtering: ...". */
int import_rules_url(const struct import_rules *rules, const char *url, struct http_client_url *out,
                     struct err *err);
/* Whether anybody on the internet may connect to this address. It must not belong to this host,
 * this link, or a private or special network, in any notation. IPv4 inside IPv6 counts as that IPv4
 * address. */
bool import_address_public(const struct sockaddr *address);

/* --- where downloads may go ------------------------------------------------------------------- */

/* The rules together with the addresses of the cluster's own hosts. */
enum { IMPORT_OWN_MAX = 256 };
struct import_guard {
    const struct import_rules *rules;
    size_t count;
    uint8_t own[IMPORT_OWN_MAX][NETWORK_ADDRESS];
};
void import_guard_init(struct import_guard *g, const struct import_rules *rules, struct meta *meta);
/* http_client_address_fn; @guard: struct import_guard. Any thread. */
bool import_guard_allows(void *guard, const struct sockaddr *address);

/* --- requests ------------------------------------------------------------------------------- */

struct image_import_options {
    const struct caller *caller;
    const char *id;
    const json_t *body;
    const char *header_store; /* X-Image-Meta-Store or NULL */
    const char *store_id;     /* of the cluster's one store */
    const char *request_id;   /* becomes the task's */
    const char *task_type;    /* "api_image_import" */
    const json_t *task_input; /* NULL: made from the request */
    /* the caller's own, for another region; it is forgotten after the import */
    const char *token;
    bool location; /* a location, as image_location_add sets it; needs the right @location_action */
    enum image_action location_action;
    /* {url, metadata}: what the image's locations list afterwards; may be NULL */
    const json_t *listed;
    /* 0: answer when the import has begun; otherwise when it has ended, or after this time */
    uint64_t wait_ms;
    /* 0 with the task's id as {"task"}: accepted. Otherwise the reason for the refusal. */
    image_cb cb;
    void *arg;
};
/* The options are borrowed only during the call. */
void image_import_start(struct image_ctx *ctx, const struct image_import_options *options);
/* @options->body is {"url", "validation_data"?}. The data is fetched as web-download does, and must
 * have these hashes. Without @listed this is POST locations, which services may use, and owners if
 * the operator allows it. With @listed it is a patch of /locations, which needs the right for
 * that. */
void image_location_add(struct image_ctx *ctx, const struct image_import_options *options);

/* Ends a running import. @task: its record, borrowed during the call. The caller needs the right to
 * upload the image's data. */
void image_import_cancel(struct image_ctx *ctx, const struct caller *caller, const json_t *task,
                         image_cb cb, void *arg);
/* What the task of such an import says. */
#define IMAGE_IMPORT_CANCELED "The import was canceled."

/* Whether clients can stage data in pieces, and import it into other images of the project. */
bool image_import_stages_archives(const struct image_ctx *ctx);

/* The record of a task in API form. @full: with input, result and message. A new reference. */
json_t *image_task_render(const json_t *task, bool full);
/* The last 1000 tasks of an image, oldest first. */
int image_task_list(struct meta_view *view, const char *image_id, json_t **array_out);
/* Whether the caller may read the task. A task contains a user and a URL, so only the project that
 * asked for it and administrators may, even if others can see the image. */
bool image_task_visible(const struct caller *caller, const json_t *task);

/* --- running them --------------------------------------------------------------------------- */

/* One a ctx; sets ctx->importer. TSR_ENOMEM. */
int image_importer_new(struct image_ctx *ctx, struct image_importer **out);
/* On one loop of the host: takes care of imports that were assigned to this host, or that its
 * previous process left unfinished. */
void image_importer_watch(struct image_importer *i);
/* Leaves running imports to another host or the next process. @cb runs once, when nothing runs any
 * more; then call image_importer_free. */
void image_importer_close(struct image_importer *i, void (*cb)(void *arg), void *arg);
void image_importer_free(struct image_importer *i);

#endif
