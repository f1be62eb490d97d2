/* What caches and image hosts say to each other.
 *
 * A cache is no member of the cluster. Its certificate opens only the calls below, and it gets
 * image data only under a grant: an image host's signed statement that this cache may read this
 * manifest until some time. Caches have the public key, so they can check grants but make none.
 *
 * A cache's id is its peer id: it has PEER_CACHE_BIT, also in JSON. Times are microseconds since
 * the epoch on the image hosts' clock. Heads are JSON, except those of CACHE_CHUNK and SOURCES. A
 * refusal has the head {error: a sentence}, or none. An image host answers every call of a cache
 * that was removed, or that it does not know, with TSR_EGONE.
 *
 * POST /v1/join {cache_secret, csr, name, zone, peer_address, version}
 *   -> CLUSTER + {cache_id, name, cert}
 *   The certificate is valid for 127.0.0.1, ::1 and localhost only.
 *
 * CLUSTER is {cluster_id, chunk_bytes, now_us, grant_key: hex,
 *             generation: "" or the end of the ALPN name "tessera-peer/1/GENERATION",
 *             authority: {version, trusted, link, known}, as in cluster/authority.h,
 *             hosts: [{id, name, zone, api_url, peer_address, up, api_cert?}]}
 *   `hosts` has no witnesses. `api_cert` is the operator's own certificate, if the API shows one.
 *
 * CACHE_REPORT {version, zone, peer_address, bytes, limit_bytes, every_ms, cert: the one in use,
 *               maps?: as in GRANT, authority: the version that is stored,
 *               troubles: [{code, message}],
 *               images: [{id, manifest: hex, state: "done" | "running" | "failed", bytes, error?,
 *                         rights?: from its last GRANT, while it remembers tokens}],
 *               sent?: {name: random, readings: [as in base/readings.h]}}
 *   -> CLUSTER + {gone: [image id], closed: [image id], revoked: [image id],
 *                 warm: [{id, manifest, size}], removed: [cache id], renew: bool,
 *                 metered: whether downloads are reported, sent_stored: bool}
 *   Any one host takes it. The data of `gone` is to be dropped. `closed` are not both public and
 *   active. `revoked` are not active, or have other `rights`, so their tokens are to be forgotten.
 *   `warm` is all that should be kept, and is absent if the host has no quorum. `renew`
 *   asks for RENEW, because the certificate ends soon or the authority has changed.
 *   `sent` are downloads for image.send. The cache repeats them unchanged until `sent_stored`.
 *
 * RENEW {csr} -> CLUSTER + {cert}. It also works with a certificate that has ended.
 *
 * GRANT {image, token, service_token?, request_id?}  judged like a download by that user
 *     | {image, warm: true}                          for an image in `warm`
 *     | {grant: hex}                                 extends a grant that has not ended
 *   each with have?: the hex id of a manifest that need not be sent,
 *   and maps?: true if the cache reads mapped images (model/image_map.h)
 *   -> {grant: hex, now_us, size, checksum, etag, public, stale, holders: [host id], rights,
 *       subject?: who gets which image, with a proof; for the download's reading,
 *       mapped_size?: the manifest is the image's stored one, and this is its own size};
 *      body: the manifest
 *   TSR_ECONFLICT: the image has no data, or a map that the cache does not read. Other codes are
 *   those of a download.
 *
 * CACHE_CHUNK grant, number u32 -> body: the chunk
 *   TSR_EFORBIDDEN, TSR_EUNAUTHORIZED: as cache_grant_check. TSR_ENOENT: it is not here. TSR_EBUSY:
 *   ask again soon, or elsewhere.
 *
 * Thread: any. */
#ifndef TESSERA_CACHE_PROTOCOL_H
#define TESSERA_CACHE_PROTOCOL_H

#include "tessera/base/id.h"
#include "tessera/base/json.h"
#include "tessera/peer.h"

enum {
    CACHE_CERT_DAYS = 30,
    CACHE_REPORT_IMAGES_MAX = 4096,
    CACHE_GRANT_LIFE_S = 3600,
    CACHE_GRANT_EXTEND_S = 24 * 3600, /* no grant lasts longer after the rights were checked */
    CACHE_KEY_SIZE = 32,
    CACHE_GRANT_SIZE = 160,
    CACHE_CHUNK_HEAD = CACHE_GRANT_SIZE + 4,
};

/* A signed grant, as it travels. */
struct cache_grant {
    uint8_t bytes[CACHE_GRANT_SIZE];
};
/* What it says. */
struct cache_terms {
    uint64_t cache;
    char image[UUID_TEXT + 1];
    struct chunk_id manifest;
    int64_t judged_us, ends_us;
};

/* The image hosts' key pair, which follows from the cluster's key. */
struct cache_signer {
    uint8_t secret[CACHE_KEY_SIZE], key[CACHE_KEY_SIZE];
};
int cache_signer_init(struct cache_signer *signer, const uint8_t cluster_key[32]);
int cache_grant_sign(const struct cache_signer *signer, const struct cache_terms *terms,
                     struct cache_grant *out);
/* Whether the peer @from may use the grant now. TSR_EFORBIDDEN: it is forged, or another cache's.
 * TSR_EUNAUTHORIZED: it has ended. Checking the same grant again is cheap. */
int cache_grant_check(const uint8_t key[CACHE_KEY_SIZE], const struct cache_grant *grant,
                      uint64_t from, int64_t now_us, struct cache_terms *out);
/* Reads the terms without checking the signature. TSR_EPROTO. */
int cache_grant_read(const struct cache_grant *grant, struct cache_terms *out);
/* The member "grant" of a head. TSR_EPROTO: it is absent or malformed. */
int cache_grant_get(const json_t *head, struct cache_grant *out);
void cache_grant_put(json_t *head, const struct cache_grant *grant);

/* The head of CACHE_CHUNK. TSR_EPROTO. */
void cache_chunk_encode(const struct cache_grant *grant, uint32_t number,
                        uint8_t out[CACHE_CHUNK_HEAD]);
int cache_chunk_decode(struct peer_bytes head, struct cache_grant *grant_out, uint32_t *number_out);

#endif
