#include "test.h"

#include <stdlib.h>

#include "tessera/base/buf.h"
#include "tessera/model/config.h"
#include "tessera/base/str.h"

static struct config cfg;
static struct err why;

static int setup(void **state)
{
    (void)state;
    why = (struct err){0};
    return config_init_defaults(&cfg);
}

static int teardown(void **state)
{
    (void)state;
    config_free(&cfg);
    return 0;
}

static int load(const char *text)
{
    const char *path = test_path(test_dir(), "conf");
    FILE *f = fopen(path, "w");
    fwrite(text, 1, strlen(text), f);
    fclose(f);
    return config_load(&cfg, path, &why);
}

static void defaults_are_typed(void **state)
{
    (void)state;
    check_str(cfg.data_dir, "/var/lib/tessera");
    check_int(cfg.chunk_bytes, 4 << 20);
    check_int(cfg.stale_reads_max, 24 * CONFIG_HOUR);
    check_int(cfg.api_listen.count, 1);
    check_str(cfg.api_listen.items[0], "[::]:9292");
    check_int(cfg.api_listen_plain.count, 0);
    check(!cfg.strict_write_replicas);
    check_ok(config_check(&cfg, NULL));
}

/* Neither the network itself, nor all of its machines, nor what no other machine can reach. */
static void a_virtual_ip_is_the_address_of_one_machine(void **state)
{
    (void)state;
    static const struct {
        const char *ip;
        bool good;
    } rows[] = {{"10.0.0.10/24", true},
                {"10.0.0.10/32", true},
                {"10.0.0.10/31", true},
                {"10.0.0.11/31", true},
                {"10.0.0.10", false},
                {"10.0.0.0/24", false},
                {"10.0.0.255/24", false},
                {"10.0.0.127/24", true},
                {"127.0.0.2/8", false},
                {"224.0.0.5/24", false},
                {"2001:db8::10/64", true},
                {"2001:db8::/64", false},
                {"2001:db8::ffff:ffff:ffff:ffff/64", true},
                {"2001:db8::ff:ffff:ffff/90", true},
                {"2001:db8::10/128", true},
                {"fe80::10/64", false},
                {"::1/128", false}};
    for (size_t i = 0; i < array_len(rows); i++) {
        int rv = config_set(&cfg, "virtual_ip", rows[i].ip, &why);
        if ((rv == 0) != rows[i].good) {
            fail_msg("%s: %d", rows[i].ip, rv);
        }
    }
}

static void a_bad_value_leaves_the_old_one(void **state)
{
    (void)state;
    static const char *const bad[][2] = {
        {"replicas", "0"},
        {"replicas", "three"},
        {"image_tag_quota", "many"}, /* which is not 0 */
        {"chunk_bytes", "8MiB"},
        {"upload_idle_ms", "5w"},
        {"upload_idle_ms", "-5s"},
        {"upload_idle_ms", ""},
        {"log_level", "loud"},
        {"log_level", ""},
        {"log_level", "info|debug"},
        {"import_addresses_allowed", "10.0.0.0/33"},
        {"api_listen", ""},
        {"api_listen", "a:1,,b:2"},
        {"api_listen", "::1:9292"},
        {"api_listen", "h:70000"},
        {"peer_listen", "9293"},
        {"strict_write_replicas", "2"},
        {"data_dir", ""},
        {"host_name", "\xff"},
        {"peer_listen", "[]:1"},
    };
    for (size_t i = 0; i < array_len(bad); i++) {
        check_code(config_set(&cfg, bad[i][0], bad[i][1], &why), TSR_EINVAL);
        check_int(strncmp(why.msg, bad[i][0], strlen(bad[i][0])), 0);
    }
    check_code(config_set(&cfg, "colour", "red", &why), TSR_ENOENT);
    check_int(cfg.replicas, 3);
    check_str(cfg.api_listen.items[0], "[::]:9292");
}

static void a_file_is_read_over_the_defaults(void **state)
{
    (void)state;
    check_ok(load("# comment\nzone = rack 7\nreplicas=2\nsuspect_ms = 1500\n"
                  "api_listen = 10.0.0.1:9292,\n   [fd00::1]:9292\n   :80\n"
                  "strict_write_replicas = yes\n"));
    check_str(cfg.zone, "rack 7");
    check_int(cfg.replicas, 2);
    check_int(cfg.suspect_ms, 1500);
    check(cfg.strict_write_replicas);
    check_int(cfg.api_listen.count, 3);
    check_str(cfg.api_listen.items[1], "[fd00::1]:9292");
}

static void check_refused(const char *text, const char *reason)
{
    check_code(load(text), TSR_EINVAL);
    if (strstr(why.msg, reason) == NULL) {
        fail_msg("\"%s\" does not say \"%s\"", why.msg, reason);
    }
}

static void an_error_names_line_and_setting(void **state)
{
    (void)state;
    check_refused("\nzone = a\nreplicas = 99\n", "conf line 3: replicas: \"99\"");
    check_refused("colour = red\n", "line 1: colour: no such setting");
    check_refused("zone = a\nzone = b\n", "line 2: zone: set twice");
    check_refused("[tesserad]\nzone = a\n", "sections are not used");
    check_refused("zone = a\nnonsense\n", "line 2: not of the form");
    check_refused("replicas = 1\n", "replicas cannot be less than write_replicas, which is 2");
    check_refused("peer_listen = 127.0.0.1:9292\n", "the same port for two services");
    check_refused("api_listen_plain = 127.0.0.1:9294\n", "the same port for two services");
    char *lengthy = malloc(4096);
    snprintf(lengthy, 4096, "zone = a\nhost_name = %02000d\n", 1);
    check_refused(lengthy, "line 2: host_name: \"000");
    free(lengthy);
    check_code(config_load(&cfg, "/nonexistent/conf", &why), TSR_ENOENT);
    check_code(config_load(&cfg, test_dir(), &why), TSR_EIO);
}

/* As editors on other systems save it, and as people write it. */
static void a_file_says_what_its_writer_meant(void **state)
{
    (void)state;
    check_ok(load("\xef\xbb\xbf" /* byte-order mark */
                  "data_dir =\xc2\xa0/srv/t   # the big disk\r\n"
                  "import_hosts_denied = old.example.org   # gone\r\n"
                  "   \"new.example.org\", 'b.example.org' ; soon\r\n"
                  "  region = \"Region Two\"\r\n"
                  "zone = it's#1\r\n"
                  "  replicas : 2\r\n"));
    check_str(cfg.data_dir, "/srv/t");
    check_int(cfg.import_hosts_denied.count, 3);
    check_str(cfg.import_hosts_denied.items[0], "old.example.org");
    check_str(cfg.import_hosts_denied.items[1], "new.example.org");
    check_str(cfg.import_hosts_denied.items[2], "b.example.org");
    check_str(cfg.region, "Region Two");
    check_str(cfg.zone, "it's#1");
    check_int(cfg.replicas, 2);
    char lengthy[9000];
    snprintf(lengthy, sizeof(lengthy), "# %08000d\nzone = far\n", 1);
    check_ok(load(lengthy));
    check_str(cfg.zone, "far");
}

static void what_cannot_be_read_is_refused_by_name(void **state)
{
    (void)state;
    check_refused("zone = caf\xe9\n", "line 1: byte 0xE9 is not UTF-8: save the file as UTF-8");
    check_refused("\xff\xfez", "line 1: byte 0xFF is not UTF-8: save the file as UTF-8");
    check_refused("zone = \"a\n", "line 1: zone: the quote before a is not closed");
    check_refused("import_hosts_denied = \"a, b\" c\n", "a quote encloses one item");
    check_refused("import_hosts_denied = a\n  regoin = West\n", "line 2: regoin: no such setting");
}

/* An item that can never match anything would silently allow or deny nothing. */
static void each_item_of_a_list_is_checked(void **state)
{
    (void)state;
    check_refused("import_ports = 443, http\n", "import_ports: \"http\" is not a port from 1");
    check_refused("import_methods = web_download\n", "is not glance-direct, web-download,");
    check_refused("disk_formats = raw, img\n", "\"img\" is not ami, ari,");
    check_refused("disk_formats = raw, gpt\n", "disk_format_gpt offers that format");
    check_refused("disk_formats = raw\nimport_convert = qcow2\n", "disk_formats must have qcow2");
    check_ok(load("disk_formats = raw, qcow2\nimport_convert = qcow2\n"));
    check_refused("import_schemes = ftp\n", "\"ftp\" is not http or https");
    check_refused("cors_origins = cloud.example.org\n", "is not an origin such as https://");
    check_refused("cors_origins = https://cloud.example.org/horizon\n", "without a path");
    check_refused("cors_origins = HTTPS://cloud.example.org\n", "is not an origin");
    check_refused("cors_origins = file://\n", "is not an origin");
    check_refused("trusted_proxies = 10.0.0.0/40\n", "is not a network");
    check_refused("import_hosts_denied = http://old.example.org/\n", "is not a host's name");
    static const char *const regions[] = {"West", "West=", "West=https://", "=http://west",
                                          "West=west"};
    for (size_t i = 0; i < sizeof(regions) / sizeof(regions[0]); i++) {
        char line[80];
        (void)snprintf(line, sizeof(line), "glance_regions = %s\n", regions[i]);
        check_refused(line, "is not a region such as West=");
    }
    check_refused("api_listen = 9292, x:y\n", "is not an address such as");
    check_refused("import_schemes = http, https, http\n", "3 items: it takes 0 to 2");
    check_ok(load("import_ports = 80, 8443\ncors_origins = *, https://a.example.org:8443\n"
                  "import_hosts_allowed = *.example.org, 192.0.2.0/24, mirror, 2001:db8::1\n"
                  "glance_regions = West=https://images.west.example.org:9292\n"));
    check_ok(load("glance_regions = West=HTTPS://images.west.example.org, East=http://east\n"));
    check_ok(
        load("cors_origins = null, app://localhost, moz-extension://6f0e-41d2, http://[::1]:80\n"));
}

static void an_endpoint_is_a_url(void **state)
{
    (void)state;
    static const char *const good[] = {"", "https://images.example.org:9292/", "http://[fd00::1]",
                                       "https://example.org/images"};
    static const char *const bad[] = {"images.example.org:9292",
                                      "images.example.org",
                                      "ftp://images.example.org",
                                      "https://",
                                      "https:///images",
                                      "https://:9292",
                                      "https://a b",
                                      "https://a\t",
                                      "https://a/?x",
                                      "https://a/#x"};
    static const char *const names[] = {"public_endpoint", "internal_endpoint"};
    for (size_t n = 0; n < array_len(names); n++) {
        for (size_t i = 0; i < array_len(bad); i++) {
            check_ok(config_set(&cfg, names[n], bad[i], NULL));
            check_code(config_check(&cfg, &why), TSR_EINVAL);
            check(str_starts(why.msg, names[n]) && strstr(why.msg, "a URL such as") != NULL);
        }
        for (size_t i = 0; i < array_len(good); i++) {
            check_ok(config_set(&cfg, names[n], good[i], NULL));
            check_ok(config_check(&cfg, &why));
        }
    }
}

static void changes_that_need_a_restart_are_told(void **state)
{
    (void)state;
    struct config other;
    check_ok(config_init_defaults(&other));
    check_str(config_restart_needed(&cfg, &other), NULL);
    check_ok(config_set(&other, "replicas", "5", NULL));
    check_str(config_restart_needed(&cfg, &other), NULL);
    check_ok(config_set(&other, "workers", "5", NULL));
    check_str(config_restart_needed(&cfg, &other), "workers");
    config_free(&other);
}

static void every_value_is_printed_as_it_can_be_read(void **state)
{
    (void)state;
    size_t count;
    const struct config_setting *table = config_settings(&count);
    struct buf b = {0};
    for (size_t i = 0; i < count; i++) {
        buf_clear(&b);
        check_ok(config_get(&cfg, table[i].name, &b));
        check_str(b.data, table[i].fallback); /* defaults are written in the shortest form */
        check_ok(config_set(&cfg, table[i].name, b.data, NULL));
    }
    buf_free(&b);
}

static void addresses_are_split(void **state)
{
    (void)state;
    char host[64];
    uint16_t port;
    check_ok(config_address("[::1]:9292", host, sizeof(host), &port));
    check_str(host, "::1");
    check_int(port, 9292);
    check_ok(config_address(":0", host, sizeof(host), &port));
    check_str(host, "");
    check_code(config_address("h:", host, sizeof(host), &port), TSR_EINVAL);
    check_code(config_address("h", host, sizeof(host), &port), TSR_EINVAL);
    check_code(config_address("h:1", host, 1, &port), TSR_EINVAL);
}

static void the_sample_is_a_valid_file_that_names_every_setting(void **state)
{
    (void)state;
    struct buf sample = {0};
    check_ok(config_print_sample(&sample));
    check_ok(load(sample.data));
    size_t count;
    const struct config_setting *table = config_all_settings(&count);
    for (const struct config_setting *s = table; s < table + count; s++) {
        char line[100];
        snprintf(line, sizeof(line), config_find(s->name) != NULL ? "\n#%s =" : "config set %s ",
                 s->name);
        check(strstr(sample.data, line) != NULL);
    }
    buf_free(&sample);
}

static void a_setting_that_only_the_cluster_stores_is_refused_with_its_command(void **state)
{
    (void)state;
#define STORED(name, type, fallback, ...)                                               \
    check(config_find(#name) == NULL && config_has_own_record(config_find_any(#name))); \
    check_refused(#name " = " fallback "\n", "`tessera config set " #name " VALUE`");
    TSR_SETTINGS(CONFIG_SKIP, STORED)
#undef STORED
}

static void an_external_keystone_needs_an_address_and_a_user(void **state)
{
    (void)state;
#define KEYSTONE "identity = keystone\n"
#define AT KEYSTONE "keystone_url = https://keystone:5000\n"
    check_refused(KEYSTONE, "needs keystone_url");
    check_refused(AT, "needs either keystone_username or");
    check_refused(AT "keystone_username = tessera\n", "needs keystone_password_file");
    check_refused(AT "keystone_username =\nkeystone_application_credential_id = a\n",
                  "secret_file");
    check_refused(AT "keystone_username = t\nkeystone_password_file = /p\n"
                     "keystone_application_credential_id = a\n",
                  "needs either");
    check_ok(load(AT "keystone_username = tessera\nkeystone_password_file = /p\n"
                     "keystone_application_credential_id =\n"));
    check_str(cfg.keystone_project, "service");
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
TEST_MAIN(CASE(defaults_are_typed), CASE(a_virtual_ip_is_the_address_of_one_machine),
          CASE(a_bad_value_leaves_the_old_one), CASE(a_file_is_read_over_the_defaults),
          CASE(an_error_names_line_and_setting),
          CASE(an_external_keystone_needs_an_address_and_a_user), CASE(an_endpoint_is_a_url),
          CASE(a_file_says_what_its_writer_meant), CASE(what_cannot_be_read_is_refused_by_name),
          CASE(each_item_of_a_list_is_checked), CASE(changes_that_need_a_restart_are_told),
          CASE(every_value_is_printed_as_it_can_be_read), CASE(addresses_are_split),
          CASE(the_sample_is_a_valid_file_that_names_every_setting),
          CASE(a_setting_that_only_the_cluster_stores_is_refused_with_its_command))
