#include "image/webhook/headers.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/digest.h"
#include "tessera/base/id.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/base/text_file.h"
#include "tessera/sys/fs.h"

enum { SECRET_BYTES = 16384 }; /* a token may be a JWT with many claims */

static int add(struct webhook_headers *h, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));
static int add(struct webhook_headers *h, const char *fmt, ...)
{
    va_list args;
    tsr_assert(h->count < WEBHOOK_HEADERS_MAX);
    va_start(args, fmt);
    int size = vasprintf(&h->lines[h->count], fmt, args);
    va_end(args);
    h->count += size >= 0;
    return size >= 0 ? 0 : TSR_ENOMEM;
}

static int read_secret(const char *path, char out[SECRET_BYTES + 1], struct err *err)
{
    char_auto_t *text = NULL;
    size_t size = 0;
    int rv = fs_read_file(fs_real(), path, SECRET_BYTES, &text, &size);
    if (rv == 0) {
        rv = text_secret(text, size, err);
    }
    (void)str_copy(out, SECRET_BYTES + 1, rv == 0 ? text : "");
    if (text != NULL) {
        explicit_bzero(text, size);
    }
    return rv == 0 ? 0 : err_wrap(err, rv, path);
}

/* Converts between the two alphabets of base64. */
static void translate(char *text, const char *from, const char *to)
{
    for (char *p = strpbrk(text, from); p != NULL; p = strpbrk(p + 1, from)) {
        *p = to[*p == from[1]];
    }
}

/* Standard Webhooks writes a key as "whsec_" and its base64. Any other secret is the key itself. */
static size_t standard_key(const char *secret, char key[SECRET_BYTES + 1])
{
    static const char prefix[] = "whsec_";
    char encoded[SECRET_BYTES + 1];
    long size = 0;
    if (str_starts(secret, prefix)) {
        (void)str_copy(encoded, sizeof(encoded), secret + sizeof(prefix) - 1);
        translate(encoded, "+/", "-_");
        size = base64url_decode(encoded, strlen(encoded), key, SECRET_BYTES);
        explicit_bzero(encoded, sizeof(encoded));
    }
    if (size > 0) {
        return (size_t)size;
    }
    (void)str_copy(key, SECRET_BYTES + 1, secret);
    return strlen(key);
}

static int sign_standard(struct webhook_headers *h, const struct webhook_message *m,
                         const char *secret)
{
    char key[SECRET_BYTES + 1], text[48];
    uint8_t sum[32];
    buf_auto_t content = {0};
    int rv = buf_printf(&content, "%s.%lld.%s", m->id, (long long)m->sent_s, m->body);
    if (rv != 0) {
        return rv;
    }
    hmac_sha256(key, standard_key(secret, key), content.data, content.size, sum);
    explicit_bzero(key, sizeof(key));
    (void)base64url_encode(sum, sizeof(sum), text);
    translate(text, "-_", "+/");
    return add(h, "webhook-signature: v1,%s=", text); /* 32 bytes need one sign of padding */
}

static int sign_body(struct webhook_headers *h, const char *body, const char *secret)
{
    uint8_t sum[32];
    char hex[2 * sizeof(sum) + 1];
    hmac_sha256(secret, strlen(secret), body, strlen(body), sum);
    hex_encode(sum, sizeof(sum), hex);
    return add(h, "X-Tessera-Signature: sha256=%s", hex);
}

static int add_token(struct webhook_headers *h, const char *line, struct err *err)
{
    const char *token = line + strspn(line, " \t"), *end = token;
    while (*end > ' ' && *end < 0x7f) {
        end++;
    }
    if (end == token || end[strspn(end, " \t")] != '\0') {
        return err_set(err, TSR_EINVAL,
                       "the first line of webhook_token_file must be the token alone, in ASCII and "
                       "without the word Bearer");
    }
    return add(h, "Authorization: Bearer %.*s", (int)(end - token), token);
}

/* @secret is room for the secrets, which the caller wipes. */
static int add_all(const struct webhook_options *o, const struct webhook_message *message,
                   char secret[SECRET_BYTES + 1], struct webhook_headers *out, struct err *err)
{
    int rv = add(out, "X-Tessera-Event: %s", message->type);
    if (rv != 0) {
        return rv;
    }
    rv = add(out, "webhook-id: %s", message->id);
    if (rv != 0) {
        return rv;
    }
    rv = add(out, "webhook-timestamp: %lld", (long long)message->sent_s);
    if (rv != 0) {
        return rv;
    }
    if (o->secret_file[0] != '\0') {
        rv = read_secret(o->secret_file, secret, err);
        if (rv != 0) {
            return rv;
        }
        rv = sign_body(out, message->body, secret);
        if (rv != 0) {
            return rv;
        }
        rv = sign_standard(out, message, secret);
        if (rv != 0) {
            return rv;
        }
    }
    if (o->token_file[0] == '\0') {
        return 0;
    }
    rv = read_secret(o->token_file, secret, err);
    if (rv != 0) {
        return rv;
    }
    return add_token(out, secret, err);
}

int webhook_headers_make(const struct webhook_options *o, const struct webhook_message *message,
                         struct webhook_headers *out, struct err *err)
{
    char secret[SECRET_BYTES + 1];
    int rv = add_all(o, message, secret, out, err);
    explicit_bzero(secret, sizeof(secret));
    return rv;
}

void webhook_headers_free(struct webhook_headers *headers)
{
    while (headers->count > 0) {
        char_auto_t *line = headers->lines[--headers->count];
        explicit_bzero(line, strlen(line));
    }
}
