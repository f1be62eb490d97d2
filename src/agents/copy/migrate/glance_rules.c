#include "agents/copy/migrate/glance_rules.h"

#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agents/copy/migrate/glance_conf.h"
#include "agents/copy/migrate/glance_files.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/sys/fs.h"

enum { FILE_MAX = 4 << 20 };

#define POLICY_FILE "[oslo_policy] policy_file"

static int read_options(const char *path, json_t *options, struct err *err)
{
    char_auto_t *text = NULL;
    size_t size = 0;
    int rv = fs_read_file(fs_real(), path, FILE_MAX, &text, &size);
    if (rv != 0) {
        return err_set(err, TSR_EINVAL, "%.160s cannot be read: %s", path, err_text(rv));
    }
    rv = glance_conf_parse(text, size, options, err);
    return rv != 0 ? err_wrap(err, rv, path) : 0;
}

static const char *beside(const char *path, const char *name, char out[PATH_MAX])
{
    const char *slash = strrchr(path, '/');
    int folder = slash != NULL && name[0] != '/' ? (int)(slash + 1 - path) : 0;
    (void)snprintf(out, PATH_MAX, "%.*s%s", folder, path, name);
    return out;
}

/* Glance looks for relative names beside its file, and for @fallback without being told. */
static void locate(json_t *options, const char *path, const char *option, const char *fallback)
{
    char found[PATH_MAX];
    const char *name = json_str_or(options, option, "");
    if (name[0] != '\0') {
        json_set_str(options, option, beside(path, name, found));
    } else if (fallback != NULL && access(beside(path, fallback, found), F_OK) == 0) {
        json_set_str(options, option, found);
    }
}

/* Glance also reads these files without being told, in this order. */
static int read_folder(const char *path, const char *pattern, json_t *options, struct err *err)
{
    char files[PATH_MAX];
    glob_t found = {0};
    int rv = 0;
    (void)glob(beside(path, pattern, files), 0, NULL, &found); /* NOLINT(concurrency-mt-unsafe) */
    for (size_t i = 0; rv == 0 && i < found.gl_pathc; i++) {
        rv = read_options(found.gl_pathv[i], options, err);
    }
    globfree(&found);
    return rv;
}

static bool has_pipeline(json_t *options)
{
    const char *option;
    json_t *value;
    json_object_foreach(options, option, value)
    {
        if (str_starts(option, "[pipeline:") || str_starts(option, "[composite:")) {
            return true;
        }
    }
    return false;
}

static int read_files(const char *path, json_t *options, struct err *err)
{
    static const char *const more[] = {"glance-image-import.conf", "glance.conf.d/*.conf",
                                       "glance-api.conf.d/*.conf"};
    char inside[PATH_MAX];
    struct stat st;
    if (stat(path, &st) == 0 && S_ISDIR(st.st_mode)) {
        (void)snprintf(inside, sizeof(inside), "%s/glance-api.conf", path);
        path = inside;
    }
    int rv = read_folder(path, "glance.conf", options, err);
    if (rv != 0) {
        return rv;
    }
    rv = read_options(path, options, err);
    for (size_t i = 0; rv == 0 && i < array_len(more); i++) {
        rv = read_folder(path, more[i], options, err);
    }
    if (rv != 0) {
        return rv;
    }
    if (json_object_size(options) == 0) {
        return err_set(err, TSR_EINVAL, "%.160s sets no option, so it is not Glance's file", path);
    }
    if (has_pipeline(options)) {
        return err_set(err, TSR_EINVAL, "%.160s has Glance's pipelines; name glance-api.conf",
                       path);
    }
    locate(options, path, POLICY_FILE, "policy.yaml");
    locate(options, path, POLICY_FILE, "policy.json");
    locate(options, path, "[oslo_policy] policy_dirs", "policy.d");
    locate(options, path, "[DEFAULT] property_protection_file", NULL);
    return 0;
}

/* A cloud can depend on both although its policy file names neither role. */
static const char of_admin[] =
    "Every holder of the role admin, on any project, administers all images, unless "
    "context_is_admin in policy_file excludes it. That rule makes no administrator without this "
    "role. The login of this migration must pass it in both services, because Glance hides other "
    "projects' images from it otherwise.";
static const char of_old_roles[] =
    "Users who have only a role such as _member_ can do nothing, and the rule default does not "
    "admit "
    "them. Let that role imply member in Keystone, or admit it in policy_file: in get_image, and "
    "in "
    "the rule of each further action, such as download_image, add_image and upload_image.";

int glance_rules_read(const char *path, json_t **out, struct err *err)
{
    json_auto_t *options = tsr_need(json_object());
    char_auto_t *absolute = path != NULL ? realpath(path, NULL) : NULL;
    const char *file = absolute != NULL ? absolute : path;
    int rv = file != NULL ? read_files(file, options, err) : 0;
    if (rv != 0) {
        return rv;
    }
    json_t *unchecked = json_array();
    if (path == NULL) {
        json_array_append_new(
            unchecked, json_string("Glance's policy, protected properties, unified limits, CORS "
                                   "origins and store names stay behind. Add --glance-config FILE "
                                   "to see the settings that replace them."));
    } else if (json_str(options, POLICY_FILE) == NULL) {
        json_array_append_new(
            unchecked,
            json_string(
                "No policy.yaml is beside this file. If Glance has one, name it in policy_file."));
    }
    json_array_append_new(
        unchecked,
        json_string(
            "Glance hides the members of images that are not shared at present, so these members "
            "are not copied. They arrive with the first run after the image is shared again."));
    *out = glance_conf_match(options);
    json_t *changes = json_array(), *rights = tsr_need(json_pack("[s,s]", of_admin, of_old_roles));
    glance_files_check(json_obj(*out, "settings"), changes, rights, unchecked);
    json_object_set_new(*out, "changes", changes);
    json_object_set_new(*out, "rights", rights);
    json_object_set_new(*out, "unchecked", unchecked);
    return 0;
}
