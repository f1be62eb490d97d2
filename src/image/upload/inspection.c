#include "image/upload/inspection.h"

#include <stdio.h>
#include <string.h>

#include "image/change.h"
#include "tessera/base/log.h"
#include "tessera/base/str.h"
#include "tessera/image/disk_formats.h"
#include "tessera/image/examine.h"

void inspection_declared_of(const json_t *record, struct declared *out)
{
    const json_t *props = json_obj(record, "props");
    (void)str_copy(out->disk_format, sizeof(out->disk_format),
                   json_str_or(record, "disk_format", ""));
    (void)str_copy(out->container_format, sizeof(out->container_format),
                   json_str_or(record, "container_format", ""));
    /* Nova makes images without data, as qcow2, for snapshots of servers that boot from volumes.
     * Their properties name the snapshots of the volumes. */
    out->may_be_empty = json_object_get(props, "block_device_mapping") != NULL ||
                        strcmp(json_str_or(props, "image_type", ""), "snapshot") == 0;
    out->provisional = disk_formats_is_provisional(record);
    out->copied = json_str(record, "origin") != NULL || json_obj(record, "mirror") != NULL;
    bool says_so = json_object_get(props, DISK_FORMATS_STORED_BEFORE) != NULL;
    out->stored_before = says_so || out->copied;
    out->marked = says_so || json_object_get(props, IMAGE_DATA_IS) != NULL ||
                  json_object_get(props, IMAGE_MISSING_BYTES) != NULL ||
                  json_object_get(props, IMAGE_UNBOOTABLE) != NULL;
}

int inspection_begin(struct inspection *s, const struct image_ctx *ctx,
                     const struct declared *declared)
{
    s->declared = *declared;
    s->limits = ctx->limits;
    /* Horizon declares every VHD with the container `ovf`, although it is a plain disk. Releases
     * before 0.7 did not inspect that container, and what they stored must be able to come back. */
    bool may_be_plain = strcmp(declared->container_format, "ovf") == 0 && !declared->stored_before;
    s->inspect =
        inspect_new(declared->disk_format, may_be_plain ? "bare" : declared->container_format);
    if (s->inspect == NULL) {
        return TSR_ENOMEM;
    }
    if (may_be_plain) {
        inspect_only_if_declared(s->inspect);
    }
    if (declared->guessed) {
        inspect_guessed(s->inspect);
    }
    if (ctx->limits->raw_strict) {
        inspect_raw_strict(s->inspect);
    }
    if (declared->copied) {
        inspect_keep_odd(s->inspect);
    }
    if (ctx->limits->nova_strict && !declared->copied) {
        inspect_nova_strict(s->inspect);
    }
    if (!ctx->limits->allow_cut_off) {
        inspect_refuse_cut_off(s->inspect);
    }
    if (declared->may_be_empty) {
        inspect_may_be_empty(s->inspect);
    }
    return 0;
}

/* For data that has arrived. A guess is judged when it has been corrected. */
static int judge_provisional(const struct inspection *s, struct err *err)
{
    const struct declared *d = &s->declared;
    bool due = s->inspect != NULL && d->provisional && !d->guessed && d->disk_format[0] != '\0';
    struct err why = {0};
    if (!due || disk_formats_check(s->limits, d->disk_format, &why) == 0) {
        return 0;
    }
    return err_blame(err, why.setting, err_set(err, TSR_EMEDIA, "%s", why.msg));
}

int inspection_write(struct inspection *s, const void *data, size_t size, struct err *err)
{
    int rv = size > 0 ? judge_provisional(s, err) : 0;
    return rv == 0 && s->inspect != NULL ? inspect_write(s->inspect, data, size, err) : rv;
}

/* The format that the data has is judged as if it had been declared, also before a conversion. */
static int correct_guess(struct inspection *s, struct err *err)
{
    const char *found = inspect_disk_format(s->inspect);
    struct err why = {0};
    bool judged = !s->declared.provisional && strcmp(found, s->declared.disk_format) == 0;
    if (!judged && disk_formats_check(s->limits, found, &why) != 0) {
        return err_blame(err, why.setting,
                         err_set(err, TSR_EMEDIA, "The data is %s. %s", found, why.msg));
    }
    (void)str_copy(s->declared.disk_format, sizeof(s->declared.disk_format), found);
    return 0;
}

int inspection_finish(struct inspection *s, uint64_t size, struct err *err)
{
    int rv = size > 0 || !s->declared.may_be_empty ? judge_provisional(s, err) : 0;
    if (rv == 0 && s->inspect != NULL) {
        rv = inspect_finish(s->inspect, size, &s->virtual_size, err);
    }
    return rv == 0 && s->declared.guessed ? correct_guess(s, err) : rv;
}

bool inspection_knows_rest(const struct inspection *s)
{
    return s->inspect != NULL && inspect_knows_rest(s->inspect);
}

/* Sets the mark @name, or removes it if @value is NULL or empty. */
static void mark(json_t *update, const char *name, const char *value)
{
    (void)(value != NULL && value[0] != 0
               ? json_set_str(json_obj(update, "props_set"), name, value)
               : json_array_append_new(json_arr(update, "props_unset"), json_string(name)));
}

/* The command that sets the image's marks and @properties. */
static json_t *mark_command(const char *id, const struct inspect *i, json_t *properties)
{
    const struct inspect_verdict *v = inspect_verdict(i);
    char missing[24] = "";
    json_t *update = json_pack("{s:s, s:s, s:{}, s:{}, s:[]}", "op", "image.update", "id", id,
                               "set", "props_set", "props_unset");
    const char *key;
    json_t *value;
    json_object_foreach(properties, key, value)
    {
        mark(update, key, json_string_value(value));
    }
    if (v->missing_bytes > 0) {
        (void)snprintf(missing, sizeof(missing), "%llu", (unsigned long long)v->missing_bytes);
    }
    mark(update, DISK_FORMATS_STORED_BEFORE, NULL);
    mark(update, IMAGE_DATA_IS, v->data_is.name);
    mark(update, IMAGE_MISSING_BYTES, missing);
    mark(update, IMAGE_UNBOOTABLE, inspect_nova(i));
    return update;
}

json_t *inspection_apply(const struct inspection *s, json_t *properties, json_t *command)
{
    if (command == NULL || s->inspect == NULL) {
        return command;
    }
    const struct inspect_verdict *v = inspect_verdict(s->inspect);
    if (json_set_str(command, "disk_format", s->declared.disk_format) != 0 ||
        json_set_str(command, "container_format", s->declared.container_format) != 0) {
        json_decref(command);
        return NULL;
    }
    bool flawed = v->data_is.kind != DATA_UNREMARKABLE || v->missing_bytes > 0 ||
                  inspect_nova(s->inspect) != NULL;
    if (!flawed && !s->declared.marked && json_object_size(properties) == 0) {
        return command;
    }
    return change_batch(command, SIZE_MAX,
                        mark_command(json_str(command, "id"), s->inspect, properties));
}

void inspection_log(const struct inspection *s, const char *id)
{
    const struct inspect_verdict *v = s->inspect != NULL ? inspect_verdict(s->inspect) : NULL;
    if (v != NULL && v->data_is.kind != DATA_UNREMARKABLE) {
        log_warn("image", "image=%s is declared raw, but its data is %s: no guest can boot it", id,
                 v->data_is.name);
    }
    if (v != NULL && v->missing_bytes > 0) {
        log_warn("image", "image=%s is at least %llu bytes shorter than its own tables say", id,
                 (unsigned long long)v->missing_bytes);
    }
}

void inspection_end(struct inspection *s)
{
    inspect_free(s->inspect);
    s->inspect = NULL;
}
