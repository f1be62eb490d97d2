/* Data with a signature becomes an image only if the signature is right. The openssl command signs
 * it. */
#include "one_upload.h"

#include <time.h>

#include "image/upload/verifier.h"
#include "tessera/sys/fs.h"

#define CERT "8c2e4bd9-2a4b-4b1c-9d1a-5a5f3f0a9c11"
#define OTHER "8c2e4bd9-2a4b-4b1c-9d1a-5a5f3f0a9c12"

static const char data[] = "what is signed", changed[] = "what is signet";
static char dir[256], signature[400];

static void openssl(const char *words)
{
    char command[600];
    (void)snprintf(command, sizeof(command), "cd '%s' && openssl %s >log 2>&1", dir, words);
    if (system(command) != 0) {
        fail_msg("%s", command);
    }
}

static int sign_data(void **state)
{
    char *text = NULL;
    size_t size = 0;
    (void)state;
    (void)snprintf(dir, sizeof(dir), "%s", test_dir());
    check_ok(fs_write_file(fs_real(), test_path(dir, "data"), data, sizeof(data) - 1));
    openssl("ecparam -genkey -noout -name secp384r1 -out key");
    openssl("req -x509 -new -key key -subj /CN=x -out " CERT ".pem -days 2");
    do { /* until its length needs "=" at the end, as that of most signatures does */
        openssl("dgst -sha256 -sign key -out sig data");
        openssl("base64 -A -in sig -out text");
        check_ok(fs_read_file(fs_real(), test_path(dir, "text"), sizeof(signature), &text, &size));
        (void)snprintf(signature, sizeof(signature), "%.*s", (int)size, text);
        free(text);
    } while (strchr(signature, '=') == NULL);
    return 0;
}

/* Uploads @sent to an image with these properties; "" leaves one out. */
static int upload(const char *in, const char *sign, const char *hash, const char *type,
                  const char *cert, const char *sent)
{
    static const char *const names[] = {"img_signature", "img_signature_hash_method",
                                        "img_signature_key_type", "img_signature_certificate_uuid"};
    const char *const values[] = {sign, hash, type, cert};
    struct world w;
    struct err err = {0};
    char id[40];
    world_open(&w);
    w.c.v.now_ns = (uint64_t)time(NULL) * 1000000000; /* the certificate is valid from now on */
    w.limits.signature_dir = in;
    json_t *body = json_pack("{s:s,s:s}", "disk_format", "raw", "container_format", "bare");
    for (size_t i = 0; i < array_len(names); i++) {
        if (values[i][0] != '\0') {
            check_ok(json_set_str(body, names[i], values[i]));
        }
    }
    char *text = json_text(body, NULL);
    world_create(&w, text, id);
    int rv = world_upload(&w, id, sent, strlen(sent), &err);
    world_is(&w, id, rv == 0 ? "active" : "queued");
    check(rv == 0 || strncmp(err.msg, "Signature verification failed: ", 31) == 0);
    free(text);
    json_decref(body);
    world_close(&w);
    return rv;
}

static void only_signed_data_is_accepted(void **state)
{
    (void)state;
    static const char hash[] = "SHA-256", type[] = "ECC_SECP384R1";
    char printed[420];
    (void)snprintf(printed, sizeof(printed), "b'%s'", signature); /* as some clients send it */
    check_ok(upload(dir, signature, hash, type, CERT, data));
    check_ok(upload(dir, printed, hash, type, CERT, data));
    check_code(upload(dir, signature, hash, type, CERT, changed), TSR_EINVAL);
    check_code(upload(dir, signature, "SHA-512", type, CERT, data), TSR_EINVAL);
    check_code(upload(dir, signature, hash, "RSA-PSS", CERT, data), TSR_EINVAL);
    check_code(upload(dir, signature, hash, type, OTHER, data), TSR_EINVAL);
}

/* The image is looked at again when the log has the upload. */
static void a_signature_that_came_meanwhile_counts(void **state)
{
    (void)state;
    struct world w;
    struct one_upload o = {.failed = false};
    struct image_upload *u = NULL;
    char id[40], text[512];
    world_open(&w);
    w.limits.signature_dir = dir;
    world_create(&w, "{\"disk_format\":\"raw\",\"container_format\":\"bare\"}", id);
    const struct image_upload_options options = {.caller = &w.owner,
                                                 .id = id,
                                                 .content_length = 5,
                                                 .size_header = -1,
                                                 .on_ready = one_ready,
                                                 .on_drain = one_drained,
                                                 .on_fail = one_failed,
                                                 .arg = &o};
    image_upload_start(&w.ctx, &options, &u);
    (void)snprintf(
        text, sizeof(text),
        "{\"op\":\"image.update\",\"id\":\"%s\",\"set\":{},\"props_unset\":[],"
        "\"props_set\":{\"img_signature\":\"AAAA\",\"img_signature_hash_method\":\"MD5\","
        "\"img_signature_key_type\":\"RSA-PSS\","
        "\"img_signature_certificate_uuid\":\"" CERT "\"}}",
        id);
    world_submit(&w, text);
    check_code(world_wait(&w, &o.ready), TSR_EINVAL);
    check(strstr(o.ready.err.msg, "img_signature_hash_method") != NULL);
    cluster_settle(&w.c);
    world_is(&w, id, "queued");
    world_close(&w);
}

static void what_is_no_signature_is_refused_at_once(void **state)
{
    (void)state;
    static const char type[] = "ECC_SECP384R1";
    static const char *const texts[] = {"===", "a-b_", "b''", "%%%%", "A"};
    for (size_t i = 0; i < array_len(texts); i++) {
        check_code(upload(dir, texts[i], "SHA-256", type, CERT, data), TSR_EINVAL);
    }
    check_code(upload(dir, signature, "sha256", type, CERT, data), TSR_EINVAL);
    check_code(upload(dir, signature, "SHA-256", "ECC", CERT, data), TSR_EINVAL);
    check_code(upload(dir, signature, "SHA-256", type, "../key", data), TSR_EINVAL);
}

/* As with Glance: an image with fewer properties than these four is not a signed one. */
static void other_images_need_no_signature(void **state)
{
    (void)state;
    static const char type[] = "ECC_SECP384R1";
    check_ok(upload(dir, "", "SHA-256", type, CERT, changed));
    check_ok(upload(dir, signature, "", type, CERT, changed));
    check_ok(upload(dir, signature, "SHA-256", "", CERT, changed));
    check_ok(upload(dir, signature, "SHA-256", type, "", changed));
    check_ok(upload("", signature, "SHA-256", type, CERT, changed)); /* nothing is verified here */
    check_ok(upload(NULL, signature, "SHA-256", type, CERT, changed));
}

/* --- hashes that are given ------------------------------------------------------------------ */

static void never_paused(void *arg)
{
    (void)arg;
}

static void verified(void *arg, int status, const struct err *err)
{
    answer_cb(arg, status, NULL, err);
}

/* TSR_EINVAL: a digest is malformed. TSR_EMEDIA: the data has another one. */
static int hashed(const char *algo, const char *hex, const char *checksum, const char *sent)
{
    struct world w;
    struct answer a = {0};
    struct expected_digests expected;
    struct verifier *v = NULL;
    int rv = verifier_digests_parse(algo, hex, checksum, &expected, NULL);
    if (rv != 0) {
        return rv;
    }
    world_open(&w);
    check_ok(verifier_new(&w.ctx, NULL, &expected, never_paused, &a, &v));
    check_ok(verifier_write(v, sent, 1));
    check_ok(verifier_write(v, sent + 1, strlen(sent) - 1));
    verifier_finish(v, verified);
    rv = world_wait(&w, &a);
    verifier_free(v);
    world_close(&w);
    return rv != 0 ? TSR_EMEDIA : 0;
}

static void data_has_the_hashes_that_were_given(void **state)
{
    (void)state;
    static const char md5[] = "900150983cd24fb0d6963f7d28e17f72",
                      sha1[] = "a9993e364706816aba3e25717850c26c9cd0d89d",
                      sha256[] = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";
    check_ok(hashed("md5", md5, NULL, "abc"));
    check_ok(hashed("sha1", sha1, md5, "abc"));
    check_ok(hashed("sha256", sha256, md5, "abc"));
    check_code(hashed("sha256", sha256, md5, "abd"), TSR_EMEDIA);
    check_code(hashed("sha256", sha256, "900150983cd24fb0d6963f7d28e17f73", "abc"), TSR_EMEDIA);
    check_code(hashed("sha256", md5, NULL, "abc"), TSR_EINVAL);
    check_code(hashed("sha256", sha256, sha1, "abc"), TSR_EINVAL);
    check_code(hashed("sha384", sha256, NULL, "abc"), TSR_EINVAL);
    check_code(hashed("md5", "x00150983cd24fb0d6963f7d28e17f72", NULL, "abc"), TSR_EINVAL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        with_fast_threads(only_signed_data_is_accepted),
        cmocka_unit_test(only_signed_data_is_accepted),
        cmocka_unit_test(a_signature_that_came_meanwhile_counts),
        cmocka_unit_test(what_is_no_signature_is_refused_at_once),
        cmocka_unit_test(other_images_need_no_signature),
        cmocka_unit_test(data_has_the_hashes_that_were_given),
    };
    return cmocka_run_group_tests(tests, sign_data, NULL);
}
