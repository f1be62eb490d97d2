#include "cli/image/vendor_sum.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/image/from_url.h"
#include "client/transfer/pieces.h"
#include "tessera/base/assert.h"
#include "tessera/base/checksums.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/base/version.h"
#include "tessera/client/meter.h"
#include "tessera/client/user_file.h"
#include "tessera/sys/http_client.h"

enum { REDIRECTS_MAX = 5, LIST_MS = 120000, LOCATION_MAX = 4096 };

static void expect(struct vendor_sum *v, const struct checksum *sum)
{
    v->algo = sum->algo;
    memcpy(v->hex, sum->hex, sizeof(v->hex));
}

bool vendor_sum_take(struct cli *cli, struct vendor_sum *out)
{
    static const struct {
        const char *name, *algo, *takes;
    } options[] = {
        {"--sha256", "sha256", "64 hexadecimal digits"},
        {"--sha512", "sha512", "128 hexadecimal digits"},
        {"--checksum", NULL, "an MD5, SHA-1, SHA-256 or SHA-512 in hexadecimal digits"},
    };
    out->list = cli_option(cli, "--checksum-url");
    out->option = out->list != NULL ? "--checksum-url" : NULL;
    if (out->list != NULL && out->list[0] == 0) {
        (void)fputs("tessera: --checksum-url takes the URL or the path of a list\n", stderr);
        return false;
    }
    for (size_t n = 0; n < array_len(options); n++) {
        struct checksum sum;
        const char *name = options[n].name, *algo = options[n].algo, *text = cli_option(cli, name);
        if (text == NULL) {
            continue;
        }
        if (cli_excludes(out->option != NULL, out->option, name)) {
            return false;
        }
        if (!checksum_parse(text, &sum) || (algo != NULL && strcmp(sum.algo, algo) != 0)) {
            (void)fprintf(stderr, "tessera: %s takes %s\n", name, options[n].takes);
            return false;
        }
        out->option = name;
        expect(out, &sum);
    }
    return true;
}

/* --- lists ---------------------------------------------------------------------------------- */

static int read_list(const char *path, struct buf *out)
{
    int error = user_file_load(path, CHECKSUMS_MAX, out);
    if (error == EFBIG) {
        (void)fprintf(stderr, "tessera: %s is larger than 1 MiB, so it is no list of checksums\n",
                      path);
    } else if (error != 0) {
        user_file_complain(path, error);
    }
    return error == 0 ? CLI_OK : CLI_FAILED;
}

/* One request. After a redirect, *@url is its target, and @out stays empty. The server is not the
 * cloud's, so it gets no token, and the cloud's authority does not apply. */
static int get(char **url, struct buf *out, bool *moved_out, struct err *err)
{
    char location[LOCATION_MAX], agent[128];
    const char *const headers[] = {agent}; /* some servers refuse clients without a name */
    (void)snprintf(agent, sizeof(agent), "User-Agent: Tessera/%s", tsr_version);
    const char *bundle = getenv("CURL_CA_BUNDLE");
    struct http_client_reply reply;
    struct http_client_request request = {.url = *url,
                                          .headers = headers,
                                          .header_count = array_len(headers),
                                          .ca_file = bundle != NULL && *bundle != 0 ? bundle : NULL,
                                          .proxy_from_environment = true,
                                          .timeout_ms = LIST_MS,
                                          .reply_max = CHECKSUMS_MAX};
    int rv = http_client_call(&request, &reply, err);
    if (rv != 0) {
        return rv == TSR_ETOOBIG ? err_set(err, rv, "it is larger than 1 MiB") : rv;
    }
    char *next = NULL;
    *moved_out =
        reply.status / 100 == 3 && http_client_header(&reply, "Location", location, LOCATION_MAX);
    if (*moved_out && http_client_url_join(*url, location, &next) == 0) {
        free(*url);
        *url = next;
    } else if (reply.status == 200) {
        *out = reply.body;
        reply.body = (struct buf){0};
    } else {
        rv = err_set(err, TSR_EINVAL, "the server answered with status %d", reply.status);
    }
    http_client_reply_free(&reply);
    return rv;
}

static int download_list(const char *first_url, struct buf *out)
{
    struct err err = {0};
    char *url = tsr_need(strdup(first_url));
    bool moved = true;
    int rv = 0;
    for (int n = 0; rv == 0 && moved; n++) {
        rv = n <= REDIRECTS_MAX ? get(&url, out, &moved, &err)
                                : err_set(&err, TSR_EINVAL, "the server redirects too often");
    }
    free(url);
    if (rv != 0) {
        (void)fprintf(stderr, "tessera: the list at --checksum-url cannot be downloaded: %s\n",
                      err.msg);
    }
    return rv == 0 ? CLI_OK : CLI_FAILED;
}

int vendor_sum_look_up(struct vendor_sum *v, const char *source)
{
    buf_auto_t text = {0};
    struct checksums_found found;
    struct err err = {0};
    if (v->list == NULL) {
        return CLI_OK;
    }
    int rv = from_url_is_web(v->list) ? download_list(v->list, &text) : read_list(v->list, &text);
    if (rv != CLI_OK) {
        return rv;
    }
    struct checksums_list list = {text.data, text.size, v->list, v->option};
    rv = from_url_is_web(source) ? checksums_find_url(&list, source, &found, &err)
                                 : checksums_find(&list, source, &found, &err);
    if (rv != 0) {
        (void)fprintf(stderr, "tessera: %s\n", err.msg[0] != 0 ? err.msg : err_text(rv));
        return CLI_FAILED;
    }
    v->list = NULL;
    memcpy(v->other_file, found.other_file, sizeof(v->other_file));
    expect(v, &found.sum);
    return CLI_OK;
}

/* --- data ----------------------------------------------------------------------------------- */

/* The number of digits tells the algorithms of base/checksum.h apart. */
static enum digest_kind kind_of(const struct vendor_sum *v)
{
    size_t size = strlen(v->hex) / 2;
    return size == digest_size(DIGEST_SHA512)   ? DIGEST_SHA512
           : size == digest_size(DIGEST_SHA256) ? DIGEST_SHA256
           : size == digest_size(DIGEST_SHA1)   ? DIGEST_SHA1
                                                : DIGEST_MD5;
}

static int compare(const struct vendor_sum *v, const char *hex, struct err *err)
{
    enum { SHOWN = 64 }; /* a message has no room for two whole SHA-512 */
    if (strcmp(hex, v->hex) == 0) {
        return 0;
    }
    if (v->other_file[0] != 0) {
        return err_set(err, TSR_ECORRUPT,
                       "the data does not match the list's only checksum, which is for another "
                       "file: %s",
                       v->other_file);
    }
    return err_set(err, TSR_ECORRUPT,
                   "the data does not match the checksum: its %s is %s, and not %.*s%s", v->algo,
                   hex, SHOWN, v->hex, strlen(v->hex) > SHOWN ? "..." : "");
}

static void add_to_digest(void *digest, const void *data, size_t size)
{
    digest_update(digest, data, size);
}

int vendor_sum_check_file(const struct vendor_sum *v, int fd, int64_t size, const char *path,
                          struct piece_sums *sums)
{
    struct vendor_sum pass = *v;
    struct err err = {0};
    if (v->algo == NULL) {
        return CLI_OK;
    }
    vendor_sum_begin(&pass);
    int rv = pieces_read_for_checksum(FILE_VIEW_OF(fd), size, add_to_digest, pass.digest, sums);
    if (vendor_sum_end(&pass, &err) == 0 && rv == 0) {
        return CLI_OK;
    }
    (void)fprintf(stderr, "tessera: %s: %s\n", path, rv != 0 ? err_text(rv) : err.msg);
    return CLI_FAILED;
}

void vendor_sum_begin(struct vendor_sum *v)
{
    v->digest = v->algo != NULL ? tsr_need(digest_new(kind_of(v))) : NULL;
}

int vendor_sum_end(struct vendor_sum *v, struct err *err)
{
    uint8_t sum[DIGEST_MAX];
    char hex[DIGEST_TEXT];
    if (v->digest == NULL) {
        return 0;
    }
    digest_final(v->digest, sum);
    digest_free(v->digest);
    v->digest = NULL;
    hex_encode(sum, digest_size(kind_of(v)), hex);
    return compare(v, hex, err);
}
