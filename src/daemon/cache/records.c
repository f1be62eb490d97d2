/* Besides an image's data, Nova reads its record, the schema and the API's versions. The latest of
 * these replies stay in memory for the time when no image host answers.
 *
 * A record is served only to those who would get the data. Properties and locations may be hidden
 * from some users, so the holder of another token gets only the fields that a download needs. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/cache/role.h"
#include "tessera/base/assert.h"
#include "tessera/base/digest.h"
#include "tessera/base/metric.h"
#include "tessera/base/str.h"
#include "tessera/model/image_fields.h"

enum { RECORDS_BYTES_MAX = 2 << 20, TOKEN_HASH = 32 };

struct record {
    struct list link;
    char path[64];
    uint8_t token[TOKEN_HASH];
    bool in_ceph;                /* it has a location in Ceph, which is only for */
    uint8_t service[TOKEN_HASH]; /* the service with this token */
    uint64_t at_ms;
    int status;
    size_t size;
    char body[];
};

/* The id in "/v2/images/ID", or NULL. */
static const char *image_of(const char *path)
{
    static const char prefix[] = "/v2/images/";
    return str_starts(path, prefix) && strlen(path + strlen(prefix)) == UUID_TEXT
               ? path + strlen(prefix)
               : NULL;
}

static bool is_kept(const struct http_req *req)
{
    const char *path = http_path(req);
    return http_method(req) == HTTP_METHOD_GET && http_query(req)[0] == '\0' &&
           (image_of(path) != NULL || strcmp(path, "/v2/schemas/image") == 0 ||
            strcmp(path, "/") == 0 || strcmp(path, "/versions") == 0);
}

/* Replies other than an image's record are the same for all tokens. */
static void hash_token(const struct http_req *req, const char *header, uint8_t out[TOKEN_HASH])
{
    const char *token = http_header(req, header);
    token = token != NULL && image_of(http_path(req)) != NULL ? token : "";
    digest_of(DIGEST_SHA256, token, strlen(token), out);
}

/* The newest record of @path; for any token if @token is NULL. */
static struct record *find(struct records *records, const char *path, const uint8_t *token)
{
    for (struct list *node = records->list.prev; node != &records->list; node = node->prev) {
        struct record *record = container_of(node, struct record, link);
        if (strcmp(record->path, path) == 0 &&
            (token == NULL || memcmp(record->token, token, TOKEN_HASH) == 0)) {
            return record;
        }
    }
    return NULL;
}

static void forget(struct records *records, struct record *record)
{
    records->bytes -= sizeof(*record) + record->size;
    list_remove(&record->link);
    free(record);
}

static void shrink(struct records *records, size_t bytes_max)
{
    list_each(node, &records->list)
    {
        if (records->bytes <= bytes_max) {
            break;
        }
        forget(records, container_of(node, struct record, link));
    }
}

void records_note(struct records *records, const struct http_req *req, int status, const char *body,
                  size_t size)
{
    if (!is_kept(req) || (status != 200 && status != 300) || size == 0) {
        return;
    }
    struct record *record = malloc(sizeof(*record) + size);
    if (record == NULL) {
        return;
    }
    *record = (struct record){.at_ms = loop_now_ms(http_loop(req)), .status = status, .size = size};
    (void)str_copy(record->path, sizeof(record->path), http_path(req));
    hash_token(req, "X-Auth-Token", record->token);
    hash_token(req, "X-Service-Token", record->service);
    record->in_ceph = memmem(body, size, "\"rbd://", strlen("\"rbd://")) != NULL;
    memcpy(record->body, body, size);
    struct record *older = find(records, record->path, record->token);
    list_push(&records->list, &record->link);
    records->bytes += sizeof(*record) + size;
    if (older != NULL) {
        forget(records, older);
    }
    shrink(records, RECORDS_BYTES_MAX);
}

static json_t *common_fields(const struct record *record)
{
    static const char *const signature[] = {"img_signature", "img_signature_hash_method",
                                            "img_signature_key_type",
                                            "img_signature_certificate_uuid"};
    json_auto_t *all = json_parse(record->body, record->size);
    json_t *common = json_object();
    for (const struct image_field *f = image_fields; f->name != NULL; f++) {
        if ((f->flags & FIELD_BY_POLICY) == 0) {
            (void)json_object_set(common, f->name, json_object_get(all, f->name));
        }
    }
    for (size_t i = 0; i < array_len(signature); i++) {
        (void)json_object_set(common, signature[i], json_object_get(all, signature[i]));
    }
    return common;
}

bool records_answer(struct records *records, struct cache *cache, struct http_req *req)
{
    const char *path = http_path(req), *image = image_of(path);
    const struct record *newest = is_kept(req) ? find(records, path, NULL) : NULL;
    uint8_t token[TOKEN_HASH], service[TOKEN_HASH];
    uint64_t granted_ms = 0;
    char age[32];
    if (newest == NULL ||
        (image != NULL &&
         !cache_offline_allows(cache, image, http_header(req, "X-Auth-Token"), &granted_ms))) {
        return false;
    }
    hash_token(req, "X-Auth-Token", token);
    hash_token(req, "X-Service-Token", service);
    const struct record *own = find(records, path, token);
    if (own != NULL && own->in_ceph && memcmp(own->service, service, TOKEN_HASH) != 0) {
        own = NULL;
    }
    uint64_t age_ms = loop_now_ms(http_loop(req)) - (own != NULL ? own : newest)->at_ms;
    (void)snprintf(age, sizeof(age), "%llu", (unsigned long long)(age_ms / 1000));
    http_set_header(req, "X-Tessera-Stale", age);
    metric_add(METRIC_cache_offline_total, 1);
    if (own != NULL) {
        http_reply(req, own->status, "application/json", own->body, own->size);
    } else {
        role_reply_json(req, 200, common_fields(newest));
    }
    return true;
}

void records_free(struct records *records)
{
    shrink(records, 0);
}
