#include "tessera/model/old_text.h"

#include <stdio.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/base/str.h"

/* --- errors --------------------------------------------------------------------------------- */

/* Glance names no reasons, and neither does a cache. The first row that matches counts. */
static const struct {
    int http_status;
    const char *words;
    enum reason reason;
} errors[] = {
    {413, " limit ", REASON_LIMIT},
    {413, "", REASON_NO_ROOM},
    {415, "failed safety checks", REASON_UNSAFE},
    {415, "does not match", REASON_WRONG_FORMAT},
    {503, "not part of a cluster", REASON_NO_CLUSTER},
};

enum reason old_text_reason(int http_status, const char *message)
{
    for (size_t i = 0; i < array_len(errors); i++) {
        if (errors[i].http_status == http_status && strstr(message, errors[i].words) != NULL) {
            return errors[i].reason;
        }
    }
    return REASON_NONE;
}

/* --- the images in a stored text ------------------------------------------------------------ */

/* Whether an image's id begins at @at in @text. A cluster's id has the same form. */
static bool id_at(const char *text, const char *at, char id[UUID_TEXT + 1])
{
    static const char cluster[] = "cluster ";
    size_t size = strlen(cluster);
    (void)snprintf(id, UUID_TEXT + 1, "%.*s", UUID_TEXT, at);
    return uuid_valid(id) && ((size_t)(at - text) < size || !str_starts(at - size, cluster));
}

/* Skips " (name)". The parentheses within a name come in pairs (cluster/status/image_name.h). If
 * they do not, all that follows counts as the name. */
static const char *behind_name(const char *at)
{
    if (!str_starts(at, " (")) {
        return at;
    }
    at += 2;
    for (int open = 1; open > 0 && *at != '\0'; at++) {
        open += (*at == '(') - (*at == ')');
    }
    return at;
}

json_t *old_text_parts(const char *text)
{
    json_t *parts = json_array();
    const char *from = text, *at = text;
    int failed = 0;
    while (*at != '\0') {
        char id[UUID_TEXT + 1];
        if (!id_at(text, at, id)) {
            at++;
            continue;
        }
        const char *end = behind_name(at + UUID_TEXT);
        failed |= json_array_append_new(parts, json_stringn(from, (size_t)(at - from)));
        failed |= json_array_append_new(
            parts, json_pack("{s:s,s:s%}", "image", id, "text", at, (size_t)(end - at)));
        from = at = end;
    }
    if ((failed | json_array_append_new(parts, json_string(from))) != 0) {
        json_decref(parts);
        return NULL;
    }
    return parts;
}

/* --- events and tasks ----------------------------------------------------------------------- */

static const char *changed_field(const char *words, size_t size)
{
    static const char *const fields[][2] = {
        {"name", "name"},
        {"visibility", "visibility"},
        {"owner", "owner"},
        {"protection", "protected"},
        {"whether it is listed", "os_hidden"},
        {"tags", "tags"},
        {"properties", "properties"},
        {"disk format", "disk_format"},
        {"container format", "container_format"},
        {"disk needed", "min_disk"},
        {"memory needed", "min_ram"},
        {"locations", "locations"},
    };
    for (size_t i = 0; i < array_len(fields); i++) {
        if (strlen(fields[i][0]) == size && memcmp(fields[i][0], words, size) == 0) {
            return fields[i][1];
        }
    }
    return NULL;
}

/* The text ends like `" was changed: name, properties.`. The image's name may contain anything, but
 * the last quotation mark is ours. */
json_t *old_text_changed(const char *text)
{
    static const char changed[] = "\" was changed:";
    const char *at = strrchr(text, '"');
    if (at != NULL && strcmp(at, "\" was empty, and is queued again.") == 0) {
        return json_pack("[s]", "status");
    }
    if (at == NULL || !str_starts(at, changed)) {
        return NULL;
    }
    json_t *fields = json_array();
    for (at += strlen(changed); *at == ' '; at++) {
        size_t size = strcspn(++at, ",.");
        const char *field = changed_field(at, size);
        at += size;
        if (field == NULL || json_array_append_new(fields, json_string(field)) != 0) {
            break;
        }
        if (strcmp(at, ".") == 0) {
            return fields;
        }
        if (*at != ',') {
            break;
        }
    }
    json_decref(fields);
    return NULL;
}

bool old_text_import_canceled(const char *message)
{
    return message != NULL && strcmp(message, "The import was canceled.") == 0;
}

/* --- other texts ---------------------------------------------------------------------------- */

/* The level follows the time. Later on, the same word may be a part of an image's name. */
bool old_text_log_is_error(const char *line)
{
    return str_starts(line + strcspn(line, " "), " ERROR ");
}

bool old_text_is_vague(const char *message, int code)
{
    const char *general = err_text(code);
    size_t size = strlen(message), end = strlen(general);
    return size >= end && strcmp(message + size - end, general) == 0;
}

bool old_text_curl_says(const char *message, enum curl_cause cause)
{
    static const struct {
        enum curl_cause cause;
        const char *words;
    } causes[] = {
        {CAUSE_CERTIFICATE_NAME, "subject name"},
        {CAUSE_CERTIFICATE_TIME, "expired"},
        {CAUSE_CERTIFICATE_TIME, "not yet valid"},
        {CAUSE_CA_FILE, "certificate file"},
        {CAUSE_CLIENT_FILES, "client certificate"},
        {CAUSE_CLIENT_FILES, "private key"},
        {CAUSE_UNKNOWN_NAME, "resolve"},
        {CAUSE_CONTENT_LENGTH, "Content-Length"},
    };
    for (size_t i = 0; i < array_len(causes); i++) {
        if (causes[i].cause == cause && strstr(message, causes[i].words) != NULL) {
            return true;
        }
    }
    return false;
}
