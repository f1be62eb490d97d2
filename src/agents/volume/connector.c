#include "agents/volume/connector.h"

#include <libgen.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "agents/volume/device.h"
#include "agents/volume/nfs.h"
#include "tessera/base/need.h"
#include "tessera/base/redact.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/sys/http_client.h"

enum kind { BY_PATH, BY_NFS, BY_PROGRAM };

static bool is_automatic(const struct volume_settings *s)
{
    return strcmp(s->connector, "auto") == 0;
}

static const char *protocol_of(const json_t *connection)
{
    return json_str_or(connection, "driver_volume_type", "unknown");
}

static enum kind kind_of(const struct volume_settings *s, const json_t *connection)
{
    if (str_ieq(protocol_of(connection), "nfs")) {
        return BY_NFS;
    }
    return connector_is_by_path(connection) && is_automatic(s) ? BY_PATH : BY_PROGRAM;
}

bool connector_is_by_path(const json_t *connection)
{
    return str_ieq(protocol_of(connection), "local");
}

bool connector_is_exact(const json_t *connection)
{
    return str_ieq(protocol_of(connection), "nfs") || str_ieq(protocol_of(connection), "rbd");
}

/* --- secrets -------------------------------------------------------------------------------- */

static bool names_secret(const char *key)
{
    static const char *const parts[] = {"pass", "secret", "key", "token", "chap", "username"};
    for (size_t i = 0; i < array_len(parts); i++) {
        if (strcasestr(key, parts[i]) != NULL) {
            return true;
        }
    }
    return false;
}

static void redact_value(json_t *value, bool secret, char *text)
{
    const char *key;
    json_t *inner;
    size_t i;
    if (secret && json_string_length(value) > 0) {
        redact_secret(text, json_string_value(value), json_string_length(value));
    }
    json_object_foreach(value, key, inner)
    {
        redact_value(inner, secret || names_secret(key), text);
    }
    json_array_foreach(value, i, inner)
    {
        redact_value(inner, secret, text);
    }
}

void connector_redact(const json_t *connection, char *text)
{
    redact_value((json_t *)(uintptr_t)connection, false, text);
}

/* --- the program ---------------------------------------------------------------------------- */

/* The packaged script is found from this program, so that both work under any prefix. */
static void program_path(const struct volume_settings *s, char out[VOLUME_PATH])
{
    char self[VOLUME_PATH] = "";
    if (s->connector[0] == '/') {
        (void)str_copy(out, VOLUME_PATH, s->connector);
        return;
    }
    bool known = readlink("/proc/self/exe", self, sizeof(self) - 1) > 0;
    (void)snprintf(out, VOLUME_PATH, "%.900s/libexec/tessera/os-brick-connector",
                   known ? dirname(dirname(self)) : "/usr");
}

/* Takes the reference to @request. @out may be NULL. */
static int program_call(const struct volume_settings *s, const char *action, json_t *request,
                        json_t **out, struct err *err)
{
    char path[VOLUME_PATH];
    buf_auto_t output = {0};
    struct err why = {0};
    size_t size;
    program_path(s, path);
    (void)json_set_bool(request, "multipath", s->multipath);
    if (s->lock_path[0] != '\0') {
        (void)json_set_str(request, "lock_path", s->lock_path);
    }
    char_auto_t *input = tsr_need(json_text(request, &size));
    int rv = device_tool((const char *[]){path, action, NULL}, input, &output, &why);
    json_auto_t *answer = rv == 0 && output.size > 0 ? json_parse(output.data, output.size) : NULL;
    if (rv == 0 && !json_is_object(answer)) {
        rv = err_set(&why, TSR_EPROTO, "%s printed no JSON object", path);
    } else if (json_str(answer, "error") != NULL) {
        rv = err_set(&why, TSR_EIO, "%s", json_str(answer, "error"));
    }
    if (rv != 0) {
        connector_redact(request, why.msg);
        rv = err_set(err, TSR_EIO, "the connector failed: %s", why.msg);
    } else if (out != NULL) {
        *out = json_incref(answer);
    }
    json_decref(request);
    return rv;
}

static json_t *request_of(const json_t *connection, const json_t *device)
{
    return tsr_need(json_pack("{s:O?,s:O*}", "connection_info", connection, "device", device));
}

/* --- this machine --------------------------------------------------------------------------- */

/* The address from which this machine reaches @url. Connecting a UDP socket sends nothing. */
static void own_address(const char *url, char out[NI_MAXHOST])
{
    struct http_client_url parts;
    struct addrinfo hints = {.ai_socktype = SOCK_DGRAM}, *all;
    out[0] = '\0';
    if (http_client_url_parse(url, &parts) != 0 ||
        getaddrinfo(parts.host, "443", &hints, &all) != 0) {
        return;
    }
    for (const struct addrinfo *a = all; a != NULL && out[0] == '\0'; a = a->ai_next) {
        struct sockaddr_storage own;
        socklen_t size = sizeof(own);
        int fd = socket(a->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
        if (fd < 0) {
            continue;
        }
        if (connect(fd, a->ai_addr, a->ai_addrlen) == 0 &&
            getsockname(fd, (struct sockaddr *)&own, &size) == 0) {
            (void)getnameinfo((struct sockaddr *)&own, size, out, NI_MAXHOST, NULL, 0,
                              NI_NUMERICHOST);
        }
        (void)close(fd);
    }
    freeaddrinfo(all);
}

int connector_properties(const struct volume_settings *s, const json_t *connection, const char *url,
                         json_t **out, struct err *err)
{
    struct utsname machine = {0};
    char address[NI_MAXHOST];
    (void)uname(&machine);
    own_address(url, address);
    json_t *basic = tsr_need(json_pack("{s:s,s:s,s:s,s:s}", "host", machine.nodename, "ip", address,
                                       "platform", machine.machine, "os_type", "linux"));
    int rv = program_call(s, "properties", json_incref(basic), out, err);
    bool may_be_built_in = connection == NULL || kind_of(s, connection) != BY_PROGRAM;
    if (rv != 0 && is_automatic(s) && may_be_built_in) { /* those connectors need no more */
        *out = basic;
        return 0;
    }
    json_decref(basic);
    return rv;
}

static int check(const struct volume_settings *s, const json_t *connection, json_t **answer,
                 struct err *err)
{
    struct err why = {0};
    bool needed = connection != NULL ? kind_of(s, connection) == BY_PROGRAM
                                     : !is_automatic(s) || s->multipath;
    int rv = device_tools_check(err);
    if (rv != 0 || !needed) {
        return rv;
    }
    rv = program_call(s, "check", request_of(connection, NULL), answer, &why);
    if (rv != 0 && connection != NULL) {
        return err_set(err, TSR_ENOTSUP, "it needs %.20s, and %s", protocol_of(connection),
                       why.msg);
    }
    return rv == 0 ? 0 : err_set(err, rv, "%s", why.msg);
}

int connector_check(const struct volume_settings *s, const json_t *connection, struct err *err)
{
    return check(s, connection, NULL, err);
}

int connector_check_any(const struct volume_settings *s, struct err *err)
{
    json_auto_t *answer = NULL;
    int rv = check(s, NULL, &answer, err);
    const char *warning = json_str(answer, "warning");
    return warning != NULL ? err_set(err, TSR_ENOTSUP, "%s", warning) : rv;
}

/* --- connections ---------------------------------------------------------------------------- */

int connector_accepts(const json_t *connection, struct err *err)
{
    const char *format = json_str_or(connection, "format", "raw");
    if (json_bool(connection, "encrypted", false)) {
        return err_set(err, TSR_ENOTSUP, "it is encrypted: choose a type without encryption");
    }
    if (strcmp(format, "raw") != 0) {
        return err_set(err, TSR_ENOTSUP, "it is a %.20s file: choose a type with raw volumes",
                       format);
    }
    if (strcmp(json_str_or(connection, "access_mode", "rw"), "ro") == 0) {
        return err_set(err, TSR_ENOTSUP, "the service attaches it read-only");
    }
    return 0;
}

int connector_connect(const struct volume_settings *s, const json_t *connection,
                      json_t **device_out, struct err *err)
{
    char loop[VOLUME_PATH] = "";
    json_auto_t *device = NULL;
    int rv = connector_accepts(connection, err);
    if (rv != 0) {
        return rv;
    }
    switch (kind_of(s, connection)) {
    case BY_NFS:
        rv = nfs_connect(s, connection, loop, err);
        device = json_pack("{s:s}", "path", loop);
        break;
    case BY_PROGRAM:
        rv = program_call(s, "connect", request_of(connection, NULL), &device, err);
        break;
    default:
        device = json_pack("{s:s}", "path", json_str_or(connection, "device_path", ""));
    }
    if (rv != 0) {
        return rv;
    }
    const char *path = json_str_or(device, "path", "");
    if (path[0] != '/' || strlen(path) >= VOLUME_PATH) {
        return err_set(err, TSR_EPROTO, "the connector names no device");
    }
    *device_out = json_incref(device);
    return 0;
}

int connector_disconnect(const struct volume_settings *s, const json_t *connection,
                         const json_t *device, struct err *err)
{
    switch (kind_of(s, connection)) {
    case BY_NFS:
        return nfs_disconnect(s, connection, err);
    case BY_PROGRAM:
        return program_call(s, "disconnect", request_of(connection, device), NULL, err);
    default:
        return 0;
    }
}

int connector_extend(const struct volume_settings *s, const json_t *connection,
                     const json_t *device, struct err *err)
{
    switch (kind_of(s, connection)) {
    case BY_NFS:
        return nfs_extend(s, connection, err);
    case BY_PROGRAM:
        return program_call(s, "extend", request_of(connection, device), NULL, err);
    default:
        return 0;
    }
}
