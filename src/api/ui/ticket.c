/* Downloads by the browser itself. The browser writes to disk and resumes after a break, but it
 * sends no token.
 *
 * POST /v1/images/{id}/ticket returns a URL that contains the caller's token and the image, sealed
 * with a key that all hosts derive. It can start a download for TICKET_S. After that it can only
 * continue one, until the login ends. The token is checked at each use like one in a header. So a
 * logout, a lost role or a deleted image takes effect at once. */
#include "api/ui/ticket.h"

#include <stdlib.h>
#include <string.h>

#include "api/image/face.h"
#include "tessera/base/buf.h"
#include "tessera/base/id.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/sys/cert.h"

enum { TICKET_S = 60 };

/* The sealed content: this, and then the token with its 0 byte. */
struct ticket {
    int64_t issued_s;
    char image[IDENTITY_ID_MAX + 1];
};

static void ticket_key(const struct api_req *r, uint8_t key[32])
{
    static const char purpose[] = "download ticket 1";
    identity_mac(r->o->identity, purpose, sizeof(purpose), key);
}

/* --- making one ----------------------------------------------------------------------------- */

static int ticket_seal(const struct api_req *r, struct buf *out)
{
    const char *token = api_request_token(r);
    size_t token_size = token != NULL ? strlen(token) + 1 : 0, size = 0;
    uint8_t key[32], *sealed = NULL;
    struct ticket t = {.issued_s = loop_wall_us(r->o->loop) / 1000000};
    if (token == NULL) { /* the local socket needs no token, and browsers do not use it */
        return TSR_EUNAUTHORIZED;
    }
    char_auto_t *plain = malloc(sizeof(t) + token_size);
    if (plain == NULL) {
        return TSR_ENOMEM;
    }
    (void)str_copy(t.image, sizeof(t.image), r->args[0]);
    memcpy(plain, &t, sizeof(t));
    memcpy(plain + sizeof(t), token, token_size);
    ticket_key(r, key);
    int rv = seal_encrypt(key, plain, sizeof(t) + token_size, &sealed, &size);
    char_auto_t *text = rv == 0 ? malloc(size * 4 / 3 + 5) : NULL;
    if (text != NULL) {
        (void)base64url_encode(sealed, size, text);
        buf_append_str(out, text);
    }
    explicit_bzero(plain, sizeof(t) + token_size);
    free(sealed);
    return rv == 0 && text == NULL ? TSR_ENOMEM : rv;
}

/* "ubuntu 24.04.qcow2": the name that the browser gives the file. */
static void put_file_name(struct buf *out, const json_t *image)
{
    const char *name = json_str_or(image, "name", ""), *format = json_str(image, "disk_format");
    buf_auto_t text = {0};
    buf_append_str(&text, name[0] != '\0' ? name : json_str_or(image, "id", "image"));
    if (format != NULL) {
        (void)buf_printf(&text, ".%s", format);
    }
    buf_append(&text, "", 1);
    for (char *p = text.data; p != NULL && *p != '\0'; p++) {
        *p = *p == '/' || *p == '\\' || (unsigned char)*p < ' ' ? '_' : *p;
    }
    (void)percent_encode(out, text.data != NULL ? text.data : "image", false);
}

static void ticket_make(struct api_req *r)
{
    struct err err = {0};
    buf_auto_t url = {0};
    json_auto_t *image = NULL;
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return;
    }
    int rv = image_read(r, view, r->args[0], ACT_DOWNLOAD, &image, &err);
    meta_view_close(view);
    if (rv != 0) {
        api_error(r, rv, &err);
        return;
    }
    buf_append_str(&url, "/v1/downloads/");
    rv = ticket_seal(r, &url);
    buf_append_str(&url, "/");
    put_file_name(&url, image);
    buf_append(&url, "", 1);
    if (rv != 0 || url.failed) {
        api_error(r, rv != 0 ? rv : TSR_ENOMEM, &err);
        return;
    }
    api_json(r, 201, json_pack("{s:s,s:i}", "url", url.data, "seconds", TICKET_S));
}

/* --- using it ------------------------------------------------------------------------------- */

/* The opened text of the path, malloc'ed; NULL: it is not one of our tickets. */
static char *ticket_unseal(const struct api_req *r, size_t *size_out)
{
    const char *text = r->args[0];
    size_t size = strlen(text);
    uint8_t key[32], *plain = NULL;
    uint8_t *sealed = malloc(size + 1);
    long got = sealed != NULL ? base64url_decode(text, size, sealed, size) : -1;
    ticket_key(r, key);
    if (got <= 0 || seal_decrypt(key, sealed, (size_t)got, &plain, size_out) != 0) {
        plain = NULL;
    }
    free(sealed);
    return (char *)plain;
}

bool api_ticket_open(struct api_req *r)
{
    struct ticket t;
    size_t size = 0;
    r->ticket = ticket_unseal(r, &size);
    if (r->ticket == NULL || size <= sizeof(t) || r->ticket[size - 1] != '\0') {
        r->certain = true;
        api_errorf(r, TSR_ENOENT, "This is not a download link.");
        return false;
    }
    memcpy(&t, r->ticket, sizeof(t));
    int64_t age_s = loop_wall_us(r->o->loop) / 1000000 - t.issued_s;
    r->ticket_old = age_s > TICKET_S;
    r->token = r->ticket + sizeof(t);
    r->args[0] = r->ticket + offsetof(struct ticket, image);
    return true;
}

static void download(struct api_req *r)
{
    http_set_header(r->http, "Content-Disposition", "attachment");
    http_set_header(r->http, "X-Content-Type-Options", "nosniff");
    http_set_header(r->http, "Referrer-Policy", "no-referrer");
    api_image_download(r);
}

const struct api_route api_ticket_routes[] = {
    {HTTP_METHOD_POST, "/v1/images/{}/ticket", ticket_make, API_READ | API_NO_BODY},
    {HTTP_METHOD_GET, "/v1/downloads/{}/{}", download, API_READ | API_NO_BODY | API_TICKET},
    {0},
};
