/* GET /v2/schemas/{name}: JSON schemas from which clients build their models. glanceclient does not
 * send properties that are readOnly here. Nova reads the enum of disk_format. Cinder treats
 * properties with "is_base": false as custom ones. An image's fields are described from their
 * table. The rest is kept as pieces of text, which each request joins. */
#include <stdlib.h>
#include <string.h>

#include "api/image/face.h"
#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/image/disk_formats.h"
#include "tessera/model/image_fields.h"

struct property {
    const char *name, *schema;
};

#define UUID_PATTERN \
    "^([0-9a-fA-F]){8}-([0-9a-fA-F]){4}-([0-9a-fA-F]){4}-([0-9a-fA-F]){4}-([0-9a-fA-F]){12}$"
#define TEXT(description) "{\"type\":\"string\",\"description\":\"" description "\"}"
#define READ_ONLY(description) \
    "{\"type\":\"string\",\"readOnly\":true,\"description\":\"" description "\"}"
#define EXTRA(description) \
    "{\"type\":\"string\",\"is_base\":false,\"description\":\"" description "\"}"

/* Each kind of value in the words of JSON Schema. */
static const struct {
    const char *type, *rules;
} value_schemas[] = {
    [VALUE_CUSTOM] = {"string", ""},
    [VALUE_TEXT] = {"string", ""},
    [VALUE_TEXT_NULL] = {"string", ""},
    [VALUE_TIME] = {"string", ""},
    [VALUE_UUID] = {"string", "\"pattern\":\"" UUID_PATTERN "\","},
    [VALUE_UUID_NULL] = {"string", "\"pattern\":\"" UUID_PATTERN "|^nokernel$\","},
    [VALUE_BOOL] = {"boolean", ""},
    [VALUE_COUNT] = {"integer", "\"minimum\":0,\"maximum\":2147483647,"},
    [VALUE_INT_NULL] = {"integer", ""},
    [VALUE_TAGS] = {"array", "\"items\":{\"type\":\"string\",\"maxLength\":255},"},
    [VALUE_LOCATIONS] =
        {"array",
         "\"items\":{\"type\":\"object\",\"required\":[\"url\",\"metadata\"],"
         "\"properties\":{\"url\":{\"type\":\"string\",\"maxLength\":255},\"metadata\":{\"type\":"
         "\"object\"},\"validation_data\":{\"type\":\"object\",\"additionalProperties\":false,"
         "\"required\":[\"os_hash_algo\",\"os_hash_value\"],\"properties\":{\"checksum\":{\"type\":"
         "\"string\",\"minLength\":32,\"maxLength\":32},\"os_hash_algo\":{\"type\":\"string\","
         "\"maxLength\":64},\"os_hash_value\":{\"type\":\"string\",\"maxLength\":128}}}}},"},
    [VALUE_WORD] = {"string", ""},
    [VALUE_WORD_NULL] = {"string", ""},
};

/* The custom properties that clients know. They follow the fields. */
static const struct property image_properties[] = {
    {"kernel_id", "{\"type\":[\"null\",\"string\"],\"pattern\":\"" UUID_PATTERN "|^nokernel$\","
                  "\"is_base\":false,\"description\":\"ID of image stored in Glance that should be "
                  "used as the kernel when booting an AMI-style image.\"}"},
    {"ramdisk_id", "{\"type\":[\"null\",\"string\"],\"pattern\":\"" UUID_PATTERN "|^nokernel$\","
                   "\"is_base\":false,\"description\":\"ID of image stored in Glance that should "
                   "be used as the ramdisk when booting an AMI-style image.\"}"},
    {"instance_uuid", EXTRA("Metadata which can be used to record which instance this image is "
                            "associated with. (Informational only, does not create an instance "
                            "snapshot.)")},
    {"architecture", EXTRA("Operating system architecture as specified in "
                           "https://docs.openstack.org/python-glanceclient/latest/cli/"
                           "property-keys.html")},
    {"os_distro", EXTRA("Common name of operating system distribution")},
    {"os_version", EXTRA("Operating system version as specified by the distributor.")},
    {"description", EXTRA("A human-readable string describing this image.")},
    {"cinder_encryption_key_id",
     EXTRA("Identifier in the OpenStack Key Management Service for the encryption key for the "
           "Block Storage Service to use when mounting a volume created from this image")},
    {"cinder_encryption_key_deletion_policy",
     "{\"type\":\"string\",\"enum\":[\"on_image_deletion\",\"do_not_delete\"],\"is_base\":false,"
     "\"description\":\"States the condition under which the Image Service will delete the object "
     "associated with the 'cinder_encryption_key_id' image property.\"}"},
    {"os_encrypt_format",
     EXTRA("The format in which the image's data is encrypted, such as LUKSv1.")},
    {"os_encrypt_key_id", EXTRA("The id of the image's encryption key in the key manager.")},
    {"os_encrypt_key_deletion_policy",
     "{\"type\":\"string\",\"enum\":[\"on_image_deletion\",\"do_not_delete\"],\"is_base\":false,"
     "\"description\":\"Whether the key that os_encrypt_key_id names is meant to be deleted with "
     "the image.\"}"},
};

static const struct property member_properties[] = {
    {"member_id", TEXT("An identifier for the image member (tenantId)")},
    {"image_id", "{\"type\":\"string\",\"pattern\":\"" UUID_PATTERN "\","
                 "\"description\":\"An identifier for the image\"}"},
    {"created_at", TEXT("Date and time of image member creation")},
    {"updated_at", TEXT("Date and time of last modification of image member")},
    {"status", "{\"type\":\"string\",\"enum\":[\"pending\",\"accepted\",\"rejected\"],"
               "\"description\":\"The status of this image member\"}"},
    {"schema", "{\"type\":\"string\",\"readOnly\":true}"},
};

static const struct property task_properties[] = {
    {"id", "{\"type\":\"string\",\"pattern\":\"" UUID_PATTERN "\","
           "\"description\":\"An identifier for the task\"}"},
    {"type", "{\"type\":\"string\",\"enum\":[\"import\",\"api_image_import\",\"location_import\"],"
             "\"description\":\"The type of task represented by this content\"}"},
    {"status", "{\"type\":\"string\",\"enum\":[\"pending\",\"processing\",\"success\",\"failure\"],"
               "\"description\":\"The current status of this task\"}"},
    {"input", "{\"type\":[\"null\",\"object\"],"
              "\"description\":\"The parameters required by task, JSON blob\"}"},
    {"result", "{\"type\":[\"null\",\"object\"],"
               "\"description\":\"The result of current task, JSON blob\"}"},
    {"owner", TEXT("An identifier for the owner of this task")},
    {"message", TEXT("Human-readable informative message only included when appropriate (usually "
                     "on failure)")},
    {"image_id", TEXT("Image associated with the task")},
    {"request_id", TEXT("Human-readable informative request-id")},
    {"user_id", TEXT("User associated with the task")},
    {"bytes_done", "{\"type\":\"integer\",\"description\":"
                   "\"Bytes that have been copied, while the task runs\"}"},
    {"bytes_total", "{\"type\":[\"null\",\"integer\"],\"description\":"
                    "\"Bytes that are to be copied, if that is known\"}"},
    {"waiting", "{\"type\":\"boolean\",\"description\":"
                "\"The import waits for its turn to be unpacked or converted\"}"},
    {"expires_at", "{\"type\":[\"null\",\"string\"],\"description\":"
                   "\"Datetime when this resource would be subject to removal\"}"},
    {"created_at", TEXT("Datetime when this resource was created")},
    {"updated_at", TEXT("Datetime when this resource was updated")},
    {"self", "{\"type\":\"string\",\"readOnly\":true}"},
    {"schema", "{\"type\":\"string\",\"readOnly\":true}"},
};

/* The schema of one thing, and that of a list. */
static const struct kind {
    const char *one, *many;
    const struct property *properties;
    size_t property_count;
    const char *rest;      /* of the schema of one */
    const char *rest_many; /* of the schema of many, with its properties besides the list */
} kinds[] = {
    {"image", "images", image_properties, array_len(image_properties),
     ",\"additionalProperties\":{\"type\":\"string\"},\"links\":[{\"rel\":\"self\",\"href\":\"{"
     "self}\"},"
     "{\"rel\":\"enclosure\",\"href\":\"{file}\"},{\"rel\":\"describedby\",\"href\":\"{schema}\"}]",
     ",\"first\":{\"type\":\"string\"},\"next\":{\"type\":\"string\"},\"schema\":{\"type\":"
     "\"string\"}},"
     "\"links\":[{\"rel\":\"first\",\"href\":\"{first}\"},{\"rel\":\"next\",\"href\":\"{next}\"},"
     "{\"rel\":\"describedby\",\"href\":\"{schema}\"}]"},
    {"member", "members", member_properties, array_len(member_properties), "",
     ",\"schema\":{\"type\":\"string\"}},\"links\":[{\"rel\":\"describedby\",\"href\":\"{schema}\"}"
     "]"},
    {"task", "tasks", task_properties, array_len(task_properties), "",
     ",\"schema\":{\"type\":\"string\"}},\"links\":[{\"rel\":\"describedby\",\"href\":\"{schema}\"}"
     "]"},
};

/* "gpt" depends on a setting, so image_schema adds it. */
static void add_words(struct buf *b, const struct image_field *f)
{
    const char *before = image_field_takes_null(f) ? "\"enum\":[null," : "\"enum\":[";
    for (const char *at = f->words; *at != '\0';) {
        size_t size = strcspn(at, "|");
        if (size != strlen("gpt") || memcmp(at, "gpt", size) != 0) {
            (void)buf_printf(b, "%s\"%.*s\"", before, (int)size, at);
            before = ",";
        }
        at += size + (at[size] == '|');
    }
    (void)buf_append_str(b, "],");
}

static void add_image_fields(struct buf *b)
{
    for (const struct image_field *f = image_fields; f->name != NULL; f++) {
        (void)buf_printf(b, "\"%s\":{\"type\":", f->name);
        (void)buf_printf(b, image_field_takes_null(f) ? "[\"null\",\"%s\"]," : "\"%s\",",
                         value_schemas[f->kind].type);
        if (f->class == FIELD_READ_ONLY || f->class == FIELD_HASH) {
            (void)buf_append_str(b, "\"readOnly\":true,");
        }
        if (f->max > 0) {
            (void)buf_printf(b, "\"maxLength\":%u,", f->max);
        }
        if (f->words != NULL) {
            add_words(b, f);
        }
        (void)buf_printf(b, "%s\"description\":\"%s\"},", value_schemas[f->kind].rules,
                         f->description);
    }
}

static void add_one(struct buf *b, const struct kind *k)
{
    (void)buf_printf(b, "{\"name\":\"%s\",\"properties\":{", k->one);
    if (k->properties == image_properties) {
        add_image_fields(b);
    }
    for (size_t i = 0; i < k->property_count; i++) {
        (void)buf_printf(b, "%s\"%s\":", i == 0 ? "" : ",", k->properties[i].name);
        (void)buf_append_str(b, k->properties[i].schema);
    }
    (void)buf_append_str(b, "}");
    (void)buf_append_str(b, k->rest);
    (void)buf_append_str(b, "}");
}

static void add_many(struct buf *b, const struct kind *k)
{
    (void)buf_printf(b, "{\"name\":\"%s\",\"properties\":{\"%s\":{\"type\":\"array\",\"items\":",
                     k->many, k->many);
    add_one(b, k);
    (void)buf_append_str(b, "}");
    (void)buf_append_str(b, k->rest_many);
    (void)buf_append_str(b, "}");
}

char *schema_text(const char *name)
{
    struct buf b = {0};
    for (size_t i = 0; i < array_len(kinds); i++) {
        if (strcmp(kinds[i].one, name) == 0) {
            add_one(&b, &kinds[i]);
        } else if (strcmp(kinds[i].many, name) == 0) {
            add_many(&b, &kinds[i]);
        }
    }
    if (b.failed || b.size == 0) {
        buf_free(&b);
        return NULL;
    }
    return buf_detach(&b, NULL);
}

/* Inserts @addition after each @last. Takes @text; NULL: out of memory. */
static char *with_addition(char *text, const char *last, const char *addition)
{
    buf_auto_t b = {0};
    const char *at = text, *next;
    while ((next = strstr(at, last)) != NULL) {
        next += strlen(last);
        (void)buf_append(&b, at, (size_t)(next - at));
        (void)buf_append_str(&b, addition);
        at = next;
    }
    (void)buf_append_str(&b, at);
    free(text);
    if (b.failed) {
        return NULL;
    }
    return buf_detach(&b, NULL);
}

/* Nova and the clients' help take the formats for new images from the enum of disk_format. But
 * glanceclient also validates a stored image against the schema before it changes that image, and
 * would refuse one whose format is no longer in the enum. Validators of draft 4 follow a $ref and
 * ignore the keywords beside it. So the enum gets the offered formats, and the $ref all of them.
 * Takes @text. */
static char *with_offered_formats(char *text, const struct image_limits *limits)
{
    json_auto_t *schema = tsr_need(json_parse(text, strlen(text))), *offered = json_array();
    json_t *format = json_obj(json_obj(schema, "properties"), "disk_format"), *word;
    size_t i;
    json_array_foreach(json_arr(format, "enum"), i, word)
    {
        if (json_is_null(word) || disk_formats_offer(limits, json_string_value(word))) {
            (void)json_array_append(offered, word);
        }
    }
    if (json_array_size(offered) == json_array_size(json_arr(format, "enum"))) {
        return text;
    }
    free(text);
    (void)json_object_set_new(schema, "definitions",
                              json_pack("{s:o}", "stored_disk_format", json_copy(format)));
    (void)json_set_str(schema, "$schema", "http://json-schema.org/draft-04/schema#");
    (void)json_set_str(format, "$ref", "#/definitions/stored_disk_format");
    (void)json_object_set(format, "enum", offered);
    return json_text(schema, NULL);
}

void image_schema(struct api_req *r)
{
    char_auto_t *text = schema_text(r->args[0]);
    if (text != NULL && r->o->image->limits->gpt_allowed) {
        text = with_addition(text, "\"ploop\"", ",\"gpt\"");
    }
    /* Nova sees that copy-image has failed only if the schema has this property. Otherwise it waits
     * until its timeout. */
    if (text != NULL && r->o->image->limits->shown.ceph_pool != NULL) {
        text = with_addition(text, "{\"name\":\"image\",\"properties\":{",
                             "\"os_glance_failed_import\":" READ_ONLY(
                                 "The stores that the image could not be imported into") ",");
    }
    if (text != NULL && strcmp(r->args[0], "image") == 0) {
        text = with_offered_formats(text, r->o->image->limits);
    }
    if (text == NULL) {
        api_errorf(r, TSR_ENOENT, "The resource could not be found.");
        return;
    }
    api_text(r, 200, "application/json", text);
}
