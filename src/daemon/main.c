/* tesserad: one program a host.  tesserad --config FILE [--recover [INDEX]] | --check-config |
 * --sample-config | --list-metrics | --systemd-drop-in | --version | --help */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "daemon/cache/run.h"
#include "daemon/config/check_config.h"
#include "daemon/env.h"
#include "daemon/memory.h"
#include "daemon/storage/data_dir.h"
#include "daemon/storage/image_store.h"
#include "daemon/config/unit.h"
#include "tessera/base/buf.h"
#include "tessera/base/digest_batch.h"
#include "tessera/base/fips.h"
#include "tessera/base/log.h"
#include "tessera/base/metric_family.h"
#include "tessera/base/version.h"
#include "tessera/sys/inherited.h"
#include "tessera/sys/output.h"
#include "tessera/sys/signal.h"
#include "tessera/model/installed.h"
#include "tessera/sys/time_zone.h"

static const char usage[] =
    "usage: tesserad [--config FILE]   run this host's daemon in the foreground\n"
    "       tesserad [--config FILE] --recover [INDEX]\n"
    "                                  when most voters are lost for good: tell how far this "
    "host's\n"
    "                                  log goes; with that INDEX make it the only voter. Read\n"
    "                                  docs/recovery.md first\n"
    "       tesserad --check-config [FILE]\n"
    "                                  say what is wrong with the settings and the files that "
    "they\n"
    "                                  name, without starting; exit code 0 or 78\n"
    "       tesserad --sample-config   print all settings with their defaults\n"
    "       tesserad --list-metrics    print all metrics with their meanings\n"
    "       tesserad [--config FILE] --systemd-drop-in\n"
    "                                  print what the settings need of the systemd unit\n"
    "       tesserad --version\n"
    "Settings: FILE, else /etc/tessera/tesserad.conf if it exists. See docs/settings.md.\n";

static int print_text(int (*make)(struct buf *out))
{
    struct buf text;
    buf_init(&text);
    int rv = make(&text);
    if (rv == 0) {
        (void)fputs(text.data, stdout);
    }
    buf_free(&text);
    return rv == 0 && output_end("tesserad") ? 0 : EXIT_FAILURE;
}

/* This runs early in a boot, so it asks neither the network nor a name service. After a mistake in
 * the file, the settings before it still count. */
static int print_drop_in(const char *path)
{
    struct config cfg;
    struct err err = {0};
    if (config_init_defaults(&cfg) != 0) {
        return EXIT_FAILURE;
    }
    int rv = config_load(&cfg, path != NULL ? path : installed_path(INSTALLED_HOST_SETTINGS), &err);
    if (rv != 0) {
        (void)fprintf(stderr, "tesserad: %s\n", err.msg);
    }
    unit_print_drop_in(&cfg);
    config_free(&cfg);
    return !output_end("tesserad") ? EXIT_FAILURE : rv != 0 ? EXIT_CONFIG : 0;
}

/* Idle clients must leave file descriptors for connections between hosts, logs and chunk files: an
 * eighth of them, but at least 256, or half if there are very few. */
static void bound_connections(struct daemon *d)
{
    struct rlimit limit;
    d->connections_max = (uint64_t)d->cfg.connections_max;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur == RLIM_INFINITY) {
        return;
    }
    uint64_t files = limit.rlim_cur, left = files / 8 > 256 ? files / 8 : 256;
    uint64_t most = files - (left < files / 2 ? left : files / 2);
    if (d->connections_max > most) {
        log_info("daemon",
                 "the limit of %llu file descriptors allows %llu client connections at a time",
                 (unsigned long long)files, (unsigned long long)most);
        d->connections_max = most;
    }
}

static void tell_file_limit(void)
{
    if (inherited_file_max() != UINT64_MAX) {
        log_warn("daemon",
                 "no file of this process may grow past %llu bytes (ulimit -f, LimitFSIZE): the "
                 "metadata store will need more",
                 (unsigned long long)inherited_file_max());
    }
}

static void tell_fips_mode(const struct config *cfg)
{
    if (!fips_mode()) {
        return;
    }
    log_info("daemon", "OpenSSL is in FIPS mode: MD5 checksums are computed outside its module");
    if (!config_is_cache(cfg) && strcmp(cfg->identity, "embedded") == 0) {
        log_warn("daemon", "passwords are hashed with scrypt, which FIPS 140 does not approve: "
                           "identity = keystone avoids that");
    }
}

static void choose_digests(void)
{
    char method[DIGEST_METHOD_TEXT];
    digest_batch_setup();
    log_info("daemon", "%s", digest_batch_describe(method));
}

/* Reads the settings only, and opens or creates nothing. */
static int read_config(struct daemon *d, const char *path)
{
    struct err err = {0};
    if (config_init_defaults(&d->cfg) != 0) {
        return EXIT_FAILURE;
    }
    bool given = path != NULL;
    if (!given) {
        path = installed_path(INSTALLED_HOST_SETTINGS);
    }
    if (given || access(path, R_OK) == 0) {
        d->config_path = path;
    }
    if (d->config_path != NULL && config_load(&d->cfg, path, &err) != 0) {
        (void)fprintf(stderr, "tesserad: %s\n", err.msg);
        return EXIT_CONFIG;
    }
    if (fips_check(&err) != 0 || role_check(&d->cfg, &err) != 0 ||
        image_store_check_settings(&d->cfg, &err) != 0 ||
        host_addresses_of(&d->cfg, &d->host.addresses, &err) != 0) {
        (void)fprintf(stderr, "tesserad: %s\n", err.msg);
        return EXIT_CONFIG;
    }
    if (d->cfg.admin_socket[0] == '\0') {
        char socket[PATH_BYTES];
        path_join(socket, d->cfg.data_dir, "admin.sock");
        if (config_set(&d->cfg, "admin_socket", socket, &err) != 0) {
            (void)fprintf(stderr, "tesserad: %s\n", err.msg);
            return EXIT_CONFIG;
        }
    }
    return 0;
}

static int check_config(const char *path)
{
    struct daemon *d = calloc(1, sizeof(*d));
    if (d == NULL) {
        return EXIT_FAILURE;
    }
    int code = read_config(d, path);
    code = code == 0 ? check_files(d) : code;
    config_free(&d->cfg);
    free(d);
    return code;
}

static int load_config(struct daemon *d, const char *path)
{
    int code = read_config(d, path);
    if (code != 0) {
        return code;
    }
    if (unit_discards(d->cfg.data_dir)) {
        (void)fprintf(stderr,
                      "tesserad: data_dir %s is in a private temporary directory, which ends with "
                      "the service "
                      "(PrivateTmp): run `systemctl daemon-reload`, and start again\n",
                      d->cfg.data_dir);
        return EXIT_CONFIG;
    }
    int rv = d->cfg.log_file[0] != '\0' ? log_open(d->cfg.log_file) : 0;
    if (rv != 0) {
        (void)fprintf(stderr, "tesserad: cannot open the log file %s: %s\n", d->cfg.log_file,
                      err_text(rv));
        return rv == TSR_EEXIST ? EXIT_CONFIG : exit_code_of(rv);
    }
    settings_log(&d->cfg);
    log_set_host(d->host.addresses.name);
    bound_connections(d);
    tell_file_limit();
    tell_fips_mode(&d->cfg);
    choose_digests();
    return 0;
}

/* Forms a cluster or runs. A host that was just formed starts again in the same process, so that
 * there is only one way to start, which is from what is on disk. */
static int run(struct daemon *d)
{
    struct err err = {0};
    int rv = log_start_thread();
    if (rv != 0) {
        log_error("daemon", "cannot start the thread that writes the log: %s", err_text(rv));
        return exit_code_of(rv);
    }
    rv = data_dir_hold(d);
    if (rv != 0) {
        return rv;
    }
    rv = env_open(d);
    if (rv != 0) {
        log_error("daemon", "cannot create the control loop: %s", err_text(rv));
        return exit_code_of(rv);
    }
    if (config_is_cache(&d->cfg)) {
        return role_run_cache(d);
    }
    rv = host_files_load(d->cfg.data_dir, &d->host.files, &err);
    if (rv == TSR_ENOENT) {
        return form_run(d);
    }
    if (rv != 0) {
        char why[DATA_DIR_WHY];
        log_error("daemon", "cannot start: %s", data_dir_explain(d, rv, err.msg, why));
        return exit_code_of(rv);
    }
    return daemon_run(d);
}

static int recover_host(struct daemon *d, const char *index)
{
    if (config_is_cache(&d->cfg)) {
        (void)fputs("tesserad: a cache has no metadata to recover a cluster from\n", stderr);
        return EXIT_CONFIG;
    }
    return recover_run(d, index);
}

static void prepare_process(void)
{
    inherited_files();
    (void)log_find_journal("/run/systemd/journal/socket");
    json_memory_or_end();
    memory_limit_arenas();
    time_zone_use_utc();
}

int main(int argc, char **argv)
{
    const char *config = NULL, *index = NULL;
    bool recover = false, check = false, drop_in = false;
    prepare_process();
    for (int i = 1; i < argc; i++) {
        if (strcmp(argv[i], "--sample-config") == 0) {
            return print_text(config_print_sample);
        }
        if (strcmp(argv[i], "--list-metrics") == 0) {
            return print_text(metric_family_list);
        }
        if (strcmp(argv[i], "--version") == 0) {
            (void)printf("tesserad %s\n", tsr_version);
            return 0;
        }
        if (strcmp(argv[i], "--config") == 0 && i + 1 < argc) {
            config = argv[++i];
            continue;
        }
        if (strcmp(argv[i], "--check-config") == 0) {
            check = true;
            config = i + 1 < argc && argv[i + 1][0] != '-' ? argv[++i] : config;
            continue;
        }
        if (strcmp(argv[i], "--systemd-drop-in") == 0) {
            drop_in = true;
            continue;
        }
        if (strcmp(argv[i], "--recover") == 0) {
            recover = true;
            index = i + 1 < argc && argv[i + 1][0] != '-' ? argv[++i] : NULL;
            continue;
        }
        bool help = strcmp(argv[i], "--help") == 0;
        (void)fputs(usage, help ? stdout : stderr);
        return help ? 0 : EXIT_CONFIG;
    }
    if (check || drop_in) {
        return check ? check_config(config) : print_drop_in(config);
    }
    struct daemon *d = calloc(1, sizeof(*d));
    if (d == NULL || (!recover && signals_hold() != 0)) { /* a recovery may be interrupted */
        free(d);
        return EXIT_FAILURE;
    }
    inherited_settle(); /* this also delivers signals that have waited */
    d->argv = argv;
    int code = load_config(d, config);
    if (code == 0) {
        code = recover ? recover_host(d, index) : run(d);
        uv_loop_free(d->control);
        log_flush();
        /* A thread that waits for a hung disk outlives us, and would keep the lock of data_dir. */
        closefrom(STDERR_FILENO + 1);
    }
    host_files_free(&d->host.files);
    config_free(&d->cfg);
    free(d);
    return code;
}
