/* Turns the downloads that a cache reports into notices of the type image.send.
 *
 * The hypervisor may have been broken into, so a download is charged to a user only with the proof
 * that a host gave this cache in that user's grant. A cache repeats a batch until a host has stored
 * it, so the ids of the command and of its messages follow from the batch's name. */
#include <stdlib.h>
#include <string.h>

#include "api/caches/calls.h"
#include "image/webhook/download_meter.h"
#include "image/webhook/notice.h"
#include "tessera/base/digest.h"
#include "tessera/base/need.h"
#include "tessera/base/readings.h"
#include "tessera/base/scoped.h"
#include "tessera/meta.h"

enum { PROOF_BYTES = 16, PROOF_TEXT = 2 * PROOF_BYTES + 1 };
static const int64_t clock_error_max_us = INT64_C(3600) * 1000000;

static struct download_meter *meter_of(const struct cache_call *call)
{
    return call->api->o.image->limits->meter;
}

/* A digest of @what that only hosts can make, and that differs for each cache and @purpose. */
static void seal(const struct cache_call *call, const char *purpose, json_t *what, uint8_t out[32])
{
    json_auto_t *all = json_pack("[s,I,O]", purpose, (json_int_t)call->req->from_host, what);
    size_t size = 0;
    char_auto_t *text = tsr_need(json_text(all, &size));
    hmac_sha256(call->signer->secret, sizeof(call->signer->secret), text, size, out);
}

static void proof_of(const struct cache_call *call, json_t *subject, char out[PROOF_TEXT])
{
    uint8_t digest[32];
    seal(call, "receiver", subject, digest);
    hex_encode(digest, PROOF_BYTES, out);
}

/* The four fields of download_meter_subject, and nothing else of @given. */
static json_t *subject_in(const json_t *given)
{
    return tsr_need(json_pack("{s:s?,s:s?,s:s?,s:s?}", "image_id", json_str(given, "image_id"),
                              "owner_id", json_str(given, "owner_id"), "receiver_tenant_id",
                              json_str(given, "receiver_tenant_id"), "receiver_user_id",
                              json_str(given, "receiver_user_id")));
}

json_t *cache_call_subject(const struct cache_call *call, const struct caller *caller,
                           const json_t *record)
{
    if (meter_of(call) == NULL) {
        return NULL;
    }
    char proof[PROOF_TEXT];
    json_t *subject = tsr_need(download_meter_subject(caller, record));
    proof_of(call, subject, proof);
    (void)json_set_str(subject, "proof", proof);
    return subject;
}

/* Without a proof the receiver is unknown. NULL: @given names no image. */
static json_t *proven_subject(const struct cache_call *call, struct meta_view *view,
                              const json_t *given)
{
    const char *image = json_str_or(given, "image_id", ""),
               *shown = json_str_or(given, "proof", "");
    char proof[PROOF_TEXT];
    if (!uuid_valid(image)) {
        return NULL;
    }
    json_t *subject = subject_in(given);
    json_auto_t *record = NULL;
    proof_of(call, subject, proof);
    if (strlen(shown) == strlen(proof) && digest_compare(shown, proof, strlen(proof)) == 0) {
        return subject;
    }
    json_decref(subject);
    (void)meta_image_get(view, image, &record); /* a deleted image has no owner */
    json_auto_t *known =
        json_pack("{s:s,s:s?}", "image_id", image, "owner_id", json_str(record, "owner"));
    subject = subject_in(known);
    return subject;
}

/* NULL: @reading is malformed. */
static json_t *notice_of(const struct cache_call *call, struct meta_view *view,
                         const json_t *reading)
{
    const json_t *given = json_obj(reading, "payload");
    int64_t bytes = json_int(given, "bytes_sent", -1), requests = json_int(given, "requests", 0);
    int64_t at = json_int(reading, "at", 0), now = loop_wall_us(call->req->loop);
    json_t *payload = bytes >= 0 && requests > 0 ? proven_subject(call, view, given) : NULL;
    if (payload == NULL) {
        return NULL;
    }
    (void)json_set_int(payload, "bytes_sent", bytes);
    (void)json_set_int(payload, "requests", requests);
    return json_pack("{s:s,s:I,s:o,s:s*}", "type", "image.send", "at",
                     (json_int_t)(at > 0 && at < now + clock_error_max_us ? at : now), "payload",
                     payload, "priority", json_str(reading, "priority") != NULL ? "ERROR" : NULL);
}

/* NULL: the records cannot be read. */
static json_t *commands_of(const struct cache_call *call, const json_t *readings, uint64_t name)
{
    meta_view_auto_t *view = NULL;
    if (meta_view_open(call->api->o.meta, &view) != 0) {
        return NULL;
    }
    json_t *commands = json_array();
    for (size_t i = 0; i < json_array_size(readings) && i < READINGS_BATCH_MAX; i++) {
        json_t *notice = notice_of(call, view, json_array_get(readings, i));
        if (notice != NULL) {
            (void)json_array_append_new(commands, notice_put_named(notice, name + i));
        }
    }
    return commands;
}

static void finish(struct cache_call *call, bool stored)
{
    (void)json_set_bool(call->answer, "metered", meter_of(call) != NULL);
    (void)json_set_bool(call->answer, "sent_stored", stored);
    cache_call_end(call, 0, (struct peer_bytes){0}, NULL);
}

static void submitted(struct meta_submit *submit, int status, json_t *result, const struct err *err)
{
    (void)result, (void)err;
    finish(submit->arg, status == 0);
}

void cache_call_store_sent(struct cache_call *call)
{
    const json_t *sent = json_obj(call->head, "sent");
    json_t *batch = json_object_get(sent, "name");
    if (!json_is_string(batch) || meter_of(call) == NULL) {
        finish(call, true);
        return;
    }
    uint8_t digest[32];
    uint64_t name;
    _Static_assert(COMMAND_ID_SIZE + sizeof(name) <= sizeof(digest), "both come from the digest");
    seal(call, "batch", batch, digest);
    memcpy(&name, digest + COMMAND_ID_SIZE, sizeof(name));
    json_t *commands = call->current && download_meter_has_room(meter_of(call))
                           ? commands_of(call, json_arr(sent, "readings"), name)
                           : NULL;
    if (json_array_size(commands) == 0) {
        finish(call, commands != NULL);
        json_decref(commands);
        return;
    }
    call->submit =
        (struct meta_submit){.loop = call->req->loop,
                             .command = json_pack("{s:s,s:o}", "op", "batch", "commands", commands),
                             .timeout_ms = READINGS_STORE_MS,
                             .cb = submitted,
                             .arg = call};
    memcpy(call->submit.id, digest, COMMAND_ID_SIZE);
    meta_submit(call->api->o.meta, &call->submit);
}
