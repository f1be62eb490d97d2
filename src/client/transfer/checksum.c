#include "tessera/client/checksum.h"

#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/digest_names.h"
#include "tessera/base/id.h"
#include "tessera/base/str.h"

/* NULL if the field is missing, null or empty. */
static const char *text_of(const json_t *image, const char *name)
{
    const char *text = json_str(image, name);
    return text != NULL && text[0] != '\0' ? text : NULL;
}

/* The system may lack BLAKE2b, so an image with that hash is compared by its MD5. */
static bool kind_of(const char *algo, enum digest_kind *out)
{
    const struct digest_name *found = digest_names_find(algo);
    if (found == NULL || found->kind == DIGEST_BLAKE2B) {
        return false;
    }
    *out = found->kind;
    return true;
}

int checksum_init(struct checksum_state *c, const json_t *image, struct err *err)
{
    const char *hash = text_of(image, "os_hash_value"), *md5 = text_of(image, "checksum");
    enum digest_kind kind = DIGEST_MD5;
    bool by_hash = hash != NULL && kind_of(json_str_or(image, "os_hash_algo", "sha512"), &kind);
    *c = (struct checksum_state){.size = json_int(image, "size", -1), .want = by_hash ? hash : md5};
    if (c->want == NULL) {
        return hash == NULL ? 0 : err_set(err, TSR_EINVAL, "its os_hash_algo is unknown");
    }
    size_t digits = 2 * digest_size(kind);
    if (strlen(c->want) != digits || strspn(c->want, "0123456789abcdefABCDEF") != digits) {
        return err_set(err, TSR_EINVAL, "its %s is not %zu hexadecimal digits",
                       by_hash ? "os_hash_value" : "checksum", digits);
    }
    c->digest = digest_new(kind);
    return c->digest != NULL ? 0 : err_set(err, TSR_ENOMEM, "%s", err_text(TSR_ENOMEM));
}

void checksum_free(struct checksum_state *c)
{
    digest_free(c->digest);
    c->digest = NULL;
}

void checksum_add(struct checksum_state *c, const void *data, size_t size)
{
    if (c->digest != NULL) {
        digest_update(c->digest, data, size);
    }
    c->got += (int64_t)size;
}

void checksum_reset(struct checksum_state *c)
{
    if (c->digest != NULL) {
        digest_reset(c->digest);
    }
    c->got = 0;
}

int checksum_finish(struct checksum_state *c)
{
    uint8_t sum[DIGEST_MAX];
    char hex[2 * DIGEST_MAX + 1];
    if (c->size >= 0 && c->got != c->size) {
        return TSR_EEOF;
    }
    if (c->digest == NULL) {
        return 0;
    }
    digest_final(c->digest, sum);
    hex_encode(sum, strlen(c->want) / 2, hex);
    return str_ieq(hex, c->want) ? 0 : TSR_ECORRUPT;
}

bool checksum_same(const json_t *a, const json_t *b)
{
    int64_t size_a = json_int(a, "size", -1), size_b = json_int(b, "size", -1);
    bool same_algo =
        str_ieq(json_str_or(a, "os_hash_algo", "sha512"), json_str_or(b, "os_hash_algo", "sha512"));
    if (size_a >= 0 && size_b >= 0 && size_a != size_b) {
        return false;
    }
    if (same_algo && text_of(a, "os_hash_value") != NULL && text_of(b, "os_hash_value") != NULL) {
        return str_ieq(text_of(a, "os_hash_value"), text_of(b, "os_hash_value"));
    }
    if (text_of(a, "checksum") != NULL && text_of(b, "checksum") != NULL) {
        return str_ieq(text_of(a, "checksum"), text_of(b, "checksum"));
    }
    /* An empty image is no copy of one whose size is unknown. */
    return size_a == size_b || (size_a != 0 && size_b != 0);
}
