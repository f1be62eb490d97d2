#include "tessera/host/settings.h"

#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/digest.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"

void settings_limits(const struct local_host *h, const struct config *cfg, struct image_limits *out)
{
    int64_t size_max = manifest_size_max(h->files.me.chunk_bytes);
    *out = (struct image_limits){
        .image_size_cap = cfg->image_size_cap < size_max ? cfg->image_size_cap : size_max,
        .cap_as_set = cfg->image_size_cap < size_max ? 0 : cfg->image_size_cap,
        .property_quota = (int)cfg->image_property_quota,
        .tag_quota = (int)cfg->image_tag_quota,
        .member_quota = (int)cfg->image_member_quota,
        .location_quota = (int)cfg->image_location_quota,
        .replicas = (int)cfg->replicas,
        .write_replicas = (int)cfg->write_replicas,
        .strict_write_replicas = cfg->strict_write_replicas,
        .raw_strict = cfg->raw_strict,
        .nova_strict = cfg->nova_strict,
        .allow_cut_off = cfg->allow_cut_off,
        .disk_formats = &cfg->disk_formats,
        .gpt_allowed = cfg->disk_format_gpt,
        .signature_dir = cfg->signature_certificates_dir,
        .locations_by_owners = cfg->locations_by_owners,
        .upload_idle_ms = cfg->upload_idle_ms,
        .shown = {.store_id = cfg->store_id,
                  .cluster_id = h->files.me.cluster_id,
                  .ceph_pool = cfg->ceph_pool[0] != '\0' ? cfg->ceph_pool : NULL,
                  .locations = cfg->show_multiple_locations,
                  .direct_url = cfg->show_image_direct_url},
    };
}

/* A short digest of the value, or 0 for the default, which is not reported. So hosts of two
 * versions only differ in settings that somebody has changed. */
static uint32_t value_digest(const struct config *cfg, const struct config *defaults,
                             const char *name)
{
    buf_auto_t value = {0}, fallback = {0};
    tsr_assert(config_get(cfg, name, &value) == 0 && config_get(defaults, name, &fallback) == 0);
    bool same = value.size == fallback.size && memcmp(value.data, fallback.data, value.size) == 0;
    uint32_t digest = same ? 0 : crc32c(0, value.data, value.size) | 1u;
    return digest;
}

/* For cluster_options.settings. */
static json_t *common_settings(const struct config *cfg)
{
    struct config defaults;
    json_t *out = tsr_need(json_object());
    size_t count = 0;
    const struct config_setting *table = config_settings(&count);
    tsr_assert(config_init_defaults(&defaults) == 0);
    for (size_t i = 0; i < count; i++) {
        uint32_t digest =
            table[i].scope != CONFIG_HOST ? value_digest(cfg, &defaults, table[i].name) : 0;
        if (digest != 0) {
            json_set_int(out, table[i].name, digest);
        }
    }
    config_free(&defaults);
    return out;
}

struct stale_limits settings_stale(const struct config *cfg)
{
    return (struct stale_limits){
        .reads = {cfg->stale_reads_max, cfg->given.stale_reads_max},
        .rights = {cfg->stale_rights_max, cfg->given.stale_rights_max},
        .keystone = strcmp(cfg->identity, "keystone") == 0,
    };
}

void settings_cluster(const struct config *cfg, struct cluster_options *out)
{
    out->settings = common_settings(cfg);
    out->join_token_life_us = cfg->join_token_life_ms * 1000;
    out->suspect_ms = (uint64_t)cfg->suspect_ms;
    out->stale = settings_stale(cfg);
    out->down_ms = (uint64_t)cfg->down_ms;
    out->repair_after_ms = (uint64_t)cfg->repair_after_ms;
    out->replicas = (unsigned)cfg->replicas;
    out->write_replicas = (unsigned)cfg->write_replicas;
    out->strict_write_replicas = cfg->strict_write_replicas;
    out->stage_life_ms = (uint64_t)cfg->stage_life_ms;
    out->ceph_pool = cfg->ceph_pool[0] != '\0' ? cfg->ceph_pool : NULL;
}

void settings_pins(const struct config *cfg, struct replica_pin_limits *out)
{
    *out = (struct replica_pin_limits){.bytes_max = cfg->cache_bytes_max,
                                       .free_min = cfg->cache_free_min};
}

void settings_import(const struct config *cfg, struct import_rules *out)
{
    *out = (struct import_rules){
        .methods = &cfg->import_methods,
        .regions = &cfg->glance_regions,
        .schemes = &cfg->import_schemes,
        .ports = &cfg->import_ports,
        .hosts_allowed = &cfg->import_hosts_allowed,
        .hosts_denied = &cfg->import_hosts_denied,
        .addresses_allowed = &cfg->import_addresses_allowed,
        .virtual_ips = &cfg->virtual_ip,
        .ca_file = cfg->import_ca_file,
        .proxy = cfg->import_proxy,
        .proxy_except = &cfg->import_proxy_except,
        .connect_ms = (uint64_t)cfg->import_connect_ms,
        .idle_ms = (uint64_t)cfg->import_idle_ms,
        .total_ms = (uint64_t)cfg->import_time_max,
        .decompress = cfg->import_decompress,
        .convert_to = cfg->import_convert,
        .convert_ms = (uint64_t)cfg->import_convert_ms,
        .decompress_max = (uint64_t)cfg->import_decompress_max,
    };
}

void settings_virtual_ips(const struct config *cfg, struct endpoint_options *out)
{
    out->interface = cfg->virtual_ip_interface;
    out->never = strcmp(cfg->virtual_ip_interface, SETTINGS_NO_INTERFACE) == 0;
    for (size_t i = 0; i < cfg->virtual_ip.count && i < ENDPOINT_IPS; i++) {
        out->ip_count += network_parse(cfg->virtual_ip.items[i], &out->ips[out->ip_count]);
    }
}
