/* glance-download: reads the image's record from the image service of another region. This image
 * gets its formats and the properties that a guest depends on. Then the data is downloaded, and
 * must have the size and hash in that record.
 *
 * The other service sees the user's own token, so an image that is hidden from the user there stays
 * hidden. Only this process has the token. If the host is lost, the token is lost, too, and the
 * import fails. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "image/import/job.h"
#include "tessera/image/disk_formats.h"
#include "tessera/model/image_status.h"
#include "tessera/base/str.h"

static const char *const copied[] = {"hw_", "trait:", "os_distro", "os_secure_boot", "os_type"};

/* The properties of @image that are copied. */
static json_t *props_of(const json_t *image)
{
    json_t *props = json_object(), *value;
    const char *name;
    json_object_foreach((json_t *)(uintptr_t)image, name, value)
    {
        for (size_t n = 0; n < array_len(copied); n++) {
            if (json_is_string(value) && str_starts(name, copied[n])) {
                (void)json_object_set(props, name, value);
            }
        }
    }
    return props;
}

static int refuse(struct err *err, const char *why)
{
    return err_set(err, TSR_EPROTO, "The image of the other region cannot be imported: %s.", why);
}

/* Notes where the data is, and the size and digest that it must have. */
static int expect_data(struct import_job *job, const json_t *image, struct err *err)
{
    const char *algo = json_str_or(image, "os_hash_algo", "");
    const char *hex = json_str_or(image, "os_hash_value", "");
    char *url;
    if (asprintf(&url, "%s/file", job->url) < 0) {
        return TSR_ENOMEM;
    }
    free(job->url);
    job->url = url;
    job->total = json_int(image, "size", -1);
    if (algo[0] == 0 || hex[0] == 0) {
        algo = "md5";
        hex = json_str_or(image, "checksum", "");
    }
    return hex[0] != 0 ? verifier_digests_parse(algo, hex, NULL, &job->digests, err) : 0;
}

static int copy_record(struct import_job *job, const json_t *image, struct err *err)
{
    struct declared *d = &job->image.declared;
    const char *disk = json_str(image, "disk_format");
    const char *container = json_str(image, "container_format");
    if (!image_status_in(image, IMAGE_ACTIVE) || disk == NULL || container == NULL) {
        return refuse(err, "it is not active");
    }
    if (!disk_formats_offer(job->ctx->limits, disk) && strcmp(disk, "gpt") != 0) {
        return disk_formats_check(job->ctx->limits, disk, err);
    }
    json_t *props = props_of(image);
    int64_t quota = job->ctx->limits->property_quota;
    bool too_many = quota >= 0 && json_object_size(props) > (size_t)quota;
    int rv = too_many
                 ? err_blame(err, "image_property_quota", refuse(err, "it has too many properties"))
                 : expect_data(job, image, err);
    if (rv != 0) {
        json_decref(props);
        return rv;
    }
    (void)str_copy(d->disk_format, sizeof(d->disk_format), disk);
    (void)str_copy(d->container_format, sizeof(d->container_format), container);
    json_t *formats = json_pack("{s:s, s:s}", "disk_format", d->disk_format, "container_format",
                                d->container_format);
    return import_job_update(job, formats, props, import_download_data);
}

static int record_reply(struct import_job *job, int status, const char *error,
                        const struct http_fetch_result *reply, struct err *err)
{
    if (status != 0) {
        return refuse(err, job->download.too_long ? "its service's answer is too long" : error);
    }
    if (reply->status != 200) {
        char text[64];
        (void)snprintf(text, sizeof(text), "its service answers with status %d", reply->status);
        return refuse(err,
                      reply->status == 404 ? "it is not there, or not visible to the user" : text);
    }
    json_auto_t *image = json_parse(job->download.body.data, job->download.body.size);
    return json_is_object(image) ? copy_record(job, image, err)
                                 : refuse(err, "its service's answer is not understood");
}

int import_remote_begin(struct import_job *job, struct err *err)
{
    tsr_assert(job->token != NULL); /* a job that takes over fails earlier: import_task_why_bound */
    return import_download(job, job->url, true, record_reply, err);
}
