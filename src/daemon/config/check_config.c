/* tesserad --check-config: reads the files that the settings name in the same way as a start. */
#include "daemon/config/check_config.h"

#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "daemon/config/stored.h"
#include "daemon/certs/cert_use.h"
#include "daemon/daemon.h"
#include "daemon/storage/image_store.h"
#include "daemon/config/unit.h"
#include "tessera/base/assert.h"
#include "tessera/base/scoped.h"
#include "tessera/base/text_file.h"
#include "tessera/cluster/pair.h"
#include "tessera/identity/administrators.h"

enum { SECRET_BYTES = 4096 };

static unsigned problems;

static void tell(const char *setting, const char *text)
{
    (void)fprintf(stderr, "tesserad: %s%s%s\n", setting, setting[0] != '\0' ? ": " : "", text);
    problems++;
}

/* A start only warns of them, as such a file was good once. */
static void check_roles(const struct config *cfg, const struct rules *rules)
{
    char role[256], text[600];
    bool policy = policy_rules_strange(rules->policy, role);
    if (policy || property_rules_strange(rules->properties, role)) {
        (void)snprintf(
            text, sizeof(text),
            "%.200s: there is no role \"%.100s\": the roles are admin, member, reader and "
            "service",
            policy ? cfg->policy_file : cfg->property_protection_file, role);
        tell("", text);
    }
}

static void check_rules(const struct config *cfg)
{
    struct rules rules = {0};
    struct err err = {0};
    if (settings_rules(cfg, &rules, &err) != 0) {
        tell("", err.msg);
        return;
    }
    if (administrators_check_rule(rules.policy, &err) != 0) {
        tell(cfg->policy_file, err.msg);
    }
    if (strcmp(cfg->identity, "embedded") == 0) {
        check_roles(cfg, &rules);
    }
    settings_rules_free(&rules);
}

/* A start, a reload and an upgrade accept a mild trouble. Files of authorities never stop them
 * either, and count here only where they always have. */
static bool is_problem(const struct config *cfg, const struct cert_use *use)
{
    return !use->facts.mild && cfg->api_cert_file[0] != '\0' &&
           strcmp(use->setting, "webhook_ca_file") != 0;
}

/* Without a certificate of the operator's own, the cluster provides one, which the settings do not
 * name. */
static void check_certificates(struct daemon *d)
{
    struct cert_uses uses = {0};
    struct tls *tls = NULL;
    struct err err = {0};
    if (d->cfg.api_cert_file[0] == '\0') {
        cert_uses_add_trusted(&d->cfg, &uses);
    } else if (cert_uses_load(d, &d->cfg, &uses, &tls, &err) != 0) {
        tell("", err.msg);
        return;
    }
    for (size_t i = 0; i < uses.count; i++) {
        const struct cert_use *use = &uses.list[i];
        if (use->facts.trouble[0] != '\0' && is_problem(&d->cfg, use)) {
            tell(use->path, use->facts.trouble);
        } else if (use->facts.trouble[0] != '\0') {
            (void)fprintf(stderr, "tesserad: %s: warning: %s\n", use->path, use->facts.trouble);
        }
    }
    tls_unref(tls);
}

static void check_secret(const char *setting, const char *path)
{
    char_auto_t *text = NULL;
    char line[1400];
    size_t size = 0;
    struct err err = {0};
    if (path[0] == '\0') {
        return;
    }
    int rv = fs_read_file(fs_real(), path, SECRET_BYTES, &text, &size);
    const char *why = rv != 0                              ? err_text(rv)
                      : text_secret(text, size, &err) != 0 ? err.msg
                      : text[0] == '\0'                    ? "its first line is empty"
                                                           : NULL;
    if (why != NULL) {
        (void)snprintf(line, sizeof(line), "%s: %s", path, why);
        tell(setting, line);
    }
}

/* Such a path is valid, but hardly ever meant, as with quotes that a word processor has changed. A
 * start would make it below the root directory. */
static void check_paths(const struct config *cfg)
{
    const char *const paths[][2] = {
        {"data_dir", cfg->data_dir},
        {"log_file", cfg->log_file},
        {"signature_certificates_dir", cfg->signature_certificates_dir}};
    for (size_t i = 0; i < array_len(paths); i++) {
        const char *path = paths[i][1];
        if (path[0] != '\0' && path[0] != '/') {
            (void)fprintf(stderr,
                          "tesserad: %s: warning: %s does not begin with /, so it lies below the "
                          "directory in which tesserad starts\n",
                          paths[i][0], path);
        }
    }
}

/* These are only warnings, because the host starts, and a reload or an upgrade must not fail. */
static void check_fence_agent(const struct config *cfg)
{
    const struct fence_hook hook = {.program = cfg->fence_hook,
                                    .options_file = cfg->fence_options_file,
                                    .timeout_ms = (uint64_t)cfg->fence_timeout_ms};
    struct err err = {0};
    if (hook.program[0] != '\0' &&
        (fence_hook_check_kind(&hook, &err) != 0 || fence_hook_check_time(&hook, &err) != 0)) {
        (void)fprintf(stderr, "tesserad: fence_hook: warning: %s\n", err.msg);
    }
}

/* The start's own code judges the URL and the mode of the secret. It sends nothing. */
static void check_keystone(const struct config *cfg)
{
    struct keystone_options options = {0};
    struct keystone *keystone = NULL;
    struct err err = {0};
    unsigned before = problems;
    check_secret("keystone_password_file", cfg->keystone_password_file);
    check_secret("keystone_application_credential_secret_file",
                 cfg->keystone_application_credential_secret_file);
    settings_keystone(cfg, &options);
    if (problems == before && keystone_new(&options, &keystone, &err) != 0) {
        tell("", err.msg);
    }
    keystone_free(keystone);
}

/* Root can read every file, but the service runs as the owner of data_dir. These are only warnings,
 * because a unit may give it another user or further groups. The process keeps that user's groups,
 * so this check is the last one. */
static void check_as_service_user(const struct config *cfg)
{
    struct stat st;
    size_t count;
    const struct config_setting *table = config_settings(&count);
    if (getuid() != 0 || stat(cfg->data_dir, &st) != 0 || st.st_uid == 0) {
        return;
    }
    const struct passwd *user = getpwuid(st.st_uid);
    if (user == NULL || initgroups(user->pw_name, user->pw_gid) != 0 ||
        setregid(user->pw_gid, (gid_t)-1) != 0 || setreuid(st.st_uid, (uid_t)-1) != 0) {
        return;
    }
    for (size_t i = 0; i < count; i++) { /* access() judges by the real user */
        const char *path = setting_path(cfg, &table[i]);
        if (path != NULL && access(path, R_OK) != 0 && errno == EACCES) {
            (void)fprintf(stderr,
                          "tesserad: %s: warning: user %s, who owns data_dir, cannot read %s\n",
                          table[i].name, user->pw_name, path);
        }
    }
    if (setreuid(0, (uid_t)-1) != 0) {
        tell("", "the check cannot become root again");
    }
}

int check_files(struct daemon *d)
{
    stored_print_notes(d);
    check_paths(&d->cfg);
    image_store_check_disks(&d->cfg, tell);
    check_rules(&d->cfg);
    check_certificates(d);
    if (strcmp(d->cfg.identity, "keystone") == 0) {
        check_keystone(&d->cfg);
    }
    virtual_ip_check(&d->cfg, tell);
    check_fence_agent(&d->cfg);
    check_secret("webhook_secret_file", d->cfg.webhook_secret_file);
    check_secret("webhook_token_file", d->cfg.webhook_token_file);
    check_as_service_user(&d->cfg);
    const char *advice = metrics_port_advice(&d->cfg);
    if (advice != NULL) {
        (void)fprintf(stderr, "tesserad: warning: %s\n", advice);
    }
    if (problems == 0) {
        (void)printf("%s: the settings are good\n",
                     d->config_path != NULL ? d->config_path : "no settings file: the defaults");
    }
    return problems == 0 ? 0 : EXIT_CONFIG;
}
