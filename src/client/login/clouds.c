#include "tessera/client/clouds.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/login/yaml_file.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/client/login.h"

enum { PATH_ROOM = 4096 };

extern char **environ;
const char clouds_variables[] = "envvars";

/* --- variables ------------------------------------------------------------------------------ */

const char *clouds_getenv(const char *name)
{
    const char *value = getenv(name);
    return value != NULL && value[0] != '\0' ? value : NULL;
}

bool clouds_rc_loaded(void)
{
    return clouds_getenv("OS_AUTH_URL") != NULL ||
           (clouds_getenv("OS_ENDPOINT") != NULL && clouds_getenv("OS_TOKEN") != NULL);
}

static bool had_windows_line_ends;

bool clouds_rc_is_from_windows(void)
{
    return had_windows_line_ends;
}

void clouds_clean_variables(void)
{
    for (char **v = environ; *v != NULL; v++) {
        char *end = *v + strlen(*v);
        bool url = strncmp(*v, "OS_AUTH_URL=", 12) == 0;
        while (strncmp(*v, "OS_", 3) == 0 && end > *v &&
               (end[-1] == '\r' || (url && end[-1] == ' '))) {
            had_windows_line_ends = had_windows_line_ends || end[-1] == '\r';
            *--end = '\0';
        }
    }
}

/* All OS_* variables that are not empty. */
static json_t *variables(void)
{
    json_t *cloud = json_object();
    for (char **v = environ; *v != NULL; v++) {
        char name[64];
        const char *value = strchr(*v, '=');
        size_t size = value != NULL ? (size_t)(value - *v) : 0;
        if (strncmp(*v, "OS_", 3) != 0 || size <= 3 || size - 3 >= sizeof(name) || value[1] == 0) {
            continue;
        }
        for (size_t i = 3; i < size; i++) {
            name[i - 3] = (char)tolower((unsigned char)(*v)[i]);
        }
        name[size - 3] = '\0';
        (void)json_set_str(cloud, name, value + 1);
    }
    return cloud;
}

/* --- files ---------------------------------------------------------------------------------- */

/* A file that the user may not read is skipped, because /etc/openstack often has such files. */
static bool has_file(char path[PATH_ROOM], const char *dir, const char *below, const char *name)
{
    static const char *const endings[] = {"yaml", "yml", "json"};
    for (size_t i = 0; dir != NULL && i < array_len(endings); i++) {
        (void)snprintf(path, PATH_ROOM, "%.2000s%s/%s.%s", dir, below, name, endings[i]);
        if (access(path, R_OK) == 0) {
            return true;
        }
    }
    return false;
}

struct file {
    const char *name, *section;
    const char *given;    /* its path, if a variable names one */
    char path[PATH_ROOM]; /* where it was found, or empty */
};

/* Searches the same places, in the same order, as the OpenStack clients. */
static bool find_file(struct file *f)
{
    if (f->given != NULL) {
        (void)snprintf(f->path, PATH_ROOM, "%.4000s", f->given);
        return true;
    }
    return has_file(f->path, ".", "", f->name) ||
           has_file(f->path, clouds_getenv("XDG_CONFIG_HOME"), "/openstack", f->name) ||
           has_file(f->path, clouds_getenv("HOME"), "/.config/openstack", f->name) ||
           has_file(f->path, "/etc/xdg", "/openstack", f->name) ||
           has_file(f->path, "/etc", "/openstack", f->name);
}

/* Lays the file's entry @name over @cloud. Neither the file nor the entry has to exist. */
static int add_entry(json_t *cloud, struct file *f, const char *name, struct err *err)
{
    if (!find_file(f)) {
        f->path[0] = '\0';
        return 0;
    }
    json_auto_t *content = yaml_file_read(f->path, err);
    if (content == NULL) {
        return TSR_EINVAL;
    }
    settings_overlay(cloud, json_obj(json_obj(content, f->section), name));
    return 0;
}

/* A profile supplies what the cloud's own entry leaves out. */
static int add_profile(json_t *cloud, struct err *err)
{
    struct file vendors = {.name = "clouds-public", .section = "public-clouds"};
    const char *name = json_str_or(cloud, "profile", json_str(cloud, "cloud"));
    if (name == NULL) {
        return 0;
    }
    json_auto_t *profile = tsr_need(json_object());
    int rv = add_entry(profile, &vendors, name, err);
    if (rv == 0 && json_object_size(profile) == 0 && settings_text(cloud, "auth_url") == NULL) {
        rv = err_set(err, TSR_ENOENT,
                     "profile %.60s is not in a clouds-public.yaml, and the built-in and remote "
                     "profiles of openstacksdk are not supported: add auth_url to the cloud",
                     name);
    }
    settings_overlay(profile, cloud);
    (void)json_object_update(cloud, profile);
    return rv;
}

static int add_files(json_t *cloud, const char *name, struct err *err)
{
    struct file clouds = {
        .name = "clouds", .section = "clouds", .given = clouds_getenv("OS_CLIENT_CONFIG_FILE")};
    struct file secure = {
        .name = "secure", .section = "clouds", .given = clouds_getenv("OS_CLIENT_SECURE_FILE")};
    if (add_entry(cloud, &clouds, name, err) != 0 || add_entry(cloud, &secure, name, err) != 0) {
        return TSR_EINVAL;
    }
    if (json_object_size(cloud) > 0) {
        return add_profile(cloud, err);
    }
    if (clouds.path[0] != '\0') {
        return err_set(err, TSR_ENOENT, "%.150s has no cloud named %.60s", clouds.path, name);
    }
    return err_set(err, TSR_ENOENT,
                   "cloud %.60s is unknown: there is no clouds.yaml that you can read here, in "
                   "~/.config/openstack or in /etc/openstack; the name %s stands for the OS_* "
                   "variables",
                   name, clouds_variables);
}

/* --- a cloud -------------------------------------------------------------------------------- */

static bool agree(const json_t *cloud, const json_t *rc, const char *key)
{
    const char *ours = settings_text(cloud, key);
    return ours == NULL || strcmp(ours, json_str_or(rc, key, "")) == 0;
}

/* Takes the secrets that @cloud lacks from an RC file of the same user at the same service, because
 * Horizon writes clouds.yaml without a password. No secret goes to another service. Returns whether
 * both describe the same login. */
static bool borrow_from_rc(json_t *cloud, const json_t *rc)
{
    static const char *const keys[] = {"username", "password", "application_credential_secret",
                                       "cacert"};
    char ours[LOGIN_URL], theirs[LOGIN_URL];
    login_root(json_str_or(cloud, "auth_url", ""), ours, sizeof(ours));
    login_root(json_str_or(rc, "auth_url", "?"), theirs, sizeof(theirs));
    bool same_service = strcmp(ours, theirs) == 0;
    bool same_user = same_service && agree(cloud, rc, "username") && agree(cloud, rc, "user_id") &&
                     agree(cloud, rc, "token") && agree(cloud, rc, "application_credential_id");
    for (size_t i = 0; i < array_len(keys); i++) {
        bool fits = strcmp(keys[i], "cacert") == 0 ? same_service : same_user;
        if (fits && settings_text(cloud, keys[i]) == NULL) {
            (void)json_set_str(cloud, keys[i], settings_text(rc, keys[i]));
        }
    }
    return same_user && agree(cloud, rc, "project_name") && agree(cloud, rc, "project_id") &&
           agree(rc, cloud, "region_name");
}

/* Takes @cloud, and returns it with @overrides (may be NULL) and ready for use, or NULL. */
static json_t *finish(json_t *cloud, const char *name, json_t *overrides, struct err *err)
{
    struct err why = {0};
    int rv = settings_select_region(cloud, settings_text(overrides, "region_name"), &why);
    settings_overlay(cloud, overrides);
    if (rv == 0) {
        rv = settings_finish(cloud, &why);
    }
    if (rv != 0) {
        const char *source = name != NULL ? name : "OS_* variables";
        (void)err_set(err, rv, "%s%.40s: %.190s", name != NULL ? "cloud " : "", source, why.msg);
        json_decref(cloud);
        return NULL;
    }
    return cloud;
}

static json_t *of_variables(struct err *err)
{
    if (!clouds_rc_loaded()) {
        (void)err_set(err, TSR_ENOENT,
                      "OS_AUTH_URL is not set: source the RC file of the cloud first");
        return NULL;
    }
    json_auto_t *own = variables();
    return finish(tsr_need(json_object()), NULL, own, err);
}

static json_t *of_files(const char *name, struct err *err)
{
    json_t *cloud = tsr_need(json_object());
    if (add_files(cloud, name, err) != 0) {
        json_decref(cloud);
        return NULL;
    }
    return cloud;
}

static bool means_variables(const char *name)
{
    const char *alias = clouds_getenv("OS_CLOUD_NAME");
    return strcmp(name, clouds_variables) == 0 ||
           (alias != NULL && strcmp(name, alias) == 0 && clouds_rc_loaded());
}

json_t *clouds_find(const char *name, struct err *err)
{
    if (strcmp(name, clouds_variables) == 0) {
        return of_variables(err);
    }
    json_t *cloud = of_files(name, err);
    return cloud != NULL ? finish(cloud, name, NULL, err) : NULL;
}

json_t *clouds_chosen(const char *name, bool *rc_ignored_out, struct err *err)
{
    *rc_ignored_out = false;
    name = name != NULL ? name : clouds_getenv("OS_CLOUD");
    if (name == NULL && !clouds_rc_loaded()) {
        (void)err_set(err, TSR_ENOENT,
                      "neither OS_AUTH_URL nor OS_CLOUD is set: source an RC file first, or name a "
                      "cloud with --os-cloud");
        return NULL;
    }
    if (name == NULL || means_variables(name)) {
        return of_variables(err);
    }
    json_t *cloud = of_files(name, err);
    if (cloud == NULL) {
        return NULL;
    }
    bool two_logins = clouds_rc_loaded() && (settings_text(cloud, "auth_url") != NULL ||
                                             settings_text(cloud, "endpoint") != NULL ||
                                             json_arr(cloud, "regions") != NULL);
    json_auto_t *own = variables();
    cloud = finish(cloud, name, two_logins ? NULL : own, err);
    *rc_ignored_out = cloud != NULL && two_logins && !borrow_from_rc(cloud, own);
    return cloud;
}
