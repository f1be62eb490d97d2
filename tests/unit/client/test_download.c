/* Downloads, checked uploads and patches, against a host that gives each connection the next of its
 * replies. */
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "client/transfer/download.h"
#include "client/transfer/transfer.h"
#include "tessera/base/str.h"
#include "tessera/client/checksum.h"
#include "test.h"

#define ALL "HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\n"
#define PART(range) "HTTP/1.1 206 Part\r\nContent-Range: bytes " range "\r\n\r\n"
#define REFUSAL(status) "HTTP/1.1 " status " No\r\n\r\n"
#define MD5 "781e5e245d69b566979b86e28d23f2c7" /* of 0123456789 */

static struct {
    const char *const *replies; /* until NULL; "" answers nothing */
    char asked[4][512];
    unsigned count;
    int fd;
    pthread_t thread;
    struct sockaddr_un address;
    struct connection conn;
    char file[512];
} host;

static bool is_whole(const char *request)
{
    const char *body = strstr(request, "\r\n\r\n");
    const char *length = strstr(request, "\r\nContent-Length:");
    size_t announced = length != NULL ? strtoul(strchr(length, ':') + 1, NULL, 10) : 0;
    return body != NULL && strlen(body + 4) >= announced;
}

/* A reply before the end of the body would race with the client, which is still sending. */
static void read_request(int fd, char *text, size_t capacity)
{
    size_t size = 0;
    ssize_t n;
    while (!is_whole(text) && (n = recv(fd, text + size, capacity - 1 - size, 0)) > 0) {
        size += (size_t)n;
    }
}

static void *serve(void *arg)
{
    int fd;
    (void)arg;
    while (host.replies[host.count] != NULL && (fd = accept(host.fd, NULL, NULL)) >= 0) {
        const char *reply = host.replies[host.count];
        read_request(fd, host.asked[host.count++], sizeof(host.asked[0]));
        (void)send(fd, reply, strlen(reply), MSG_NOSIGNAL);
        close(fd);
    }
    (void)shutdown(host.fd, SHUT_RDWR);
    return NULL;
}

/* @content: of host.file. */
static void host_start(const char *const *replies, const char *content)
{
    const char *dir = test_dir();
    memset(&host, 0, sizeof(host));
    host.replies = replies;
    host.address.sun_family = AF_UNIX;
    check(str_copy(host.address.sun_path, sizeof(host.address.sun_path), test_path(dir, "s")));
    check(str_copy(host.file, sizeof(host.file), test_path(dir, "file")));
    FILE *file = fopen(host.file, "w");
    check(file != NULL && fputs(content, file) >= 0 && fclose(file) == 0);
    host.conn = (struct connection){.socket = host.address.sun_path,
                                    .base = "http://localhost",
                                    .image_url = "http://localhost"};
    host.fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    check_ok(bind(host.fd, (struct sockaddr *)&host.address, sizeof(host.address)));
    check_ok(listen(host.fd, 4));
    check_ok(pthread_create(&host.thread, NULL, serve, NULL));
}

static void host_stop(void)
{
    (void)shutdown(host.fd, SHUT_RDWR);
    check_ok(pthread_join(host.thread, NULL));
    close(host.fd);
    check_ok(unlink(host.address.sun_path));
}

static const char *file_text(void)
{
    static char text[64];
    int fd = open(host.file, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return "(deleted)";
    }
    ssize_t n = read(fd, text, sizeof(text) - 1);
    check(n >= 0 && close(fd) == 0);
    text[n] = '\0';
    return text;
}

static void the_part_ends_as_the_image_or_is_not_called_whole(void **state)
{
    static const struct {
        const char *md5, *before, *replies[4];
        int code;
        const char *after;
    } rows[] = {
        {MD5, "", {ALL "0123", PART("4-5/10") "45", PART("6-9/*") "6789"}, 0, "0123456789"},
        {MD5, "", {ALL "0123", REFUSAL("503"), ALL "0123456789"}, 0, "0123456789"},
        {MD5, "0123", {PART("4-9/10") "456789"}, 0, "0123456789"},
        {MD5, "0123", {ALL "0123456789"}, 0, "0123456789"},
        {MD5, "0123456789", {NULL}, 0, "0123456789"},
        /* a part of nearly the same image */
        {MD5, "012x", {PART("4-9/10") "456789", ALL "0123456789"}, 0, "0123456789"},
        {MD5, "012x", {ALL "0123456789", ALL "0123456789"}, 0, "0123456789"},
        {MD5, "012345678x", {ALL "0123456789"}, 0, "0123456789"},
        {MD5, "0123456789x", {ALL "0123456789"}, 0, "0123456789"},
        {MD5, "", {ALL "0123", PART("4-9/10") "45678x"}, TSR_ECORRUPT, "(deleted)"},
        {MD5, "0123", {REFUSAL("503")}, TSR_EUNAVAILABLE, "0123"},
        {MD5, "0123", {REFUSAL("404")}, TSR_EFORBIDDEN, "(deleted)"},
        /* without a checksum */
        {NULL, "012x", {ALL "0123456789"}, 0, "0123456789"},
        {NULL, "", {"HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\n0123"}, TSR_ECORRUPT, "(deleted)"},
        {NULL, "", {"HTTP/1.0 200 OK\r\n\r\n0123"}, TSR_EUNAVAILABLE, "0123"},
    };
    (void)state;
    for (size_t i = 0; i < array_len(rows); i++) {
        json_t *image = json_pack("{s:s,s:i,s:s?}", "id", "i", "size", 10, "checksum", rows[i].md5);
        host_start(rows[i].replies, rows[i].before);
        check_int(download_to_part(&host.conn, image, host.file), rows[i].code);
        host_stop();
        check_str(file_text(), rows[i].after);
        check(rows[i].replies[host.count] == NULL);
        json_decref(image);
    }
}

static void a_stream_gets_every_byte_once(void **state)
{
    json_t *image = json_pack("{s:s,s:i,s:s}", "id", "i", "size", 10, "checksum", MD5);
    (void)state;
    host_start((const char *[]){ALL "0123", ALL "012345", PART("6-9/10") "6789", NULL}, "");
    int fd = open(host.file, O_WRONLY | O_APPEND | O_CLOEXEC);
    check_int(download_to_stream(&host.conn, image, fd, "stream"), 0);
    host_stop();
    close(fd);
    check_str(file_text(), "0123456789");
    check(strstr(host.asked[2], "\r\nRange: bytes=6-\r\n") != NULL);
    json_decref(image);
}

static void a_file_that_has_changed_is_never_sent_whole(void **state)
{
    static const char *const contents[] = {"x123456789", "012345678x", "012345678"};
    json_t *image = json_pack("{s:i,s:s}", "size", 10, "checksum", MD5);
    (void)state;
    for (size_t i = 0; i < array_len(contents); i++) {
        struct checksum_state sum;
        check_ok(checksum_init(&sum, image, NULL));
        host_start((const char *[]){"", NULL}, contents[i]);
        int fd = open(host.file, O_RDONLY | O_CLOEXEC);
        check_int(transfer_send_checked(&host.conn, "http://localhost/", fd, "data", &sum),
                  TSR_EIO);
        host_stop();
        close(fd);
        const char *body = strstr(host.asked[0], "\r\n\r\n");
        check(body == NULL || strlen(body + 4) < 10);
        checksum_free(&sum);
    }
    json_decref(image);
}

static const char no_leader[] = REFUSAL("503") "{\"error\":{\"reason\":\"no_leader\"}}";

static void every_change_waits_for_an_election(void **state)
{
    static const char *const methods[] = {"POST", "PUT", "PATCH", "DELETE"};
    (void)state;
    for (size_t i = 0; i < array_len(methods); i++) {
        host_start((const char *[]){no_leader, "HTTP/1.1 200 OK\r\n\r\n{}", NULL}, "");
        check_int(connection_try(&host.conn, methods[i], "/v1/any", NULL, NULL), 200);
        host_stop();
    }
}

static void a_patch_waits_for_an_election(void **state)
{
    json_auto_t *changes = json_pack("[{s:s,s:s}]", "op", "remove", "path", "/color");
    (void)state;
    host_start((const char *[]){no_leader, "HTTP/1.1 200 OK\r\n\r\n{}", NULL}, "");
    check_int(connection_try(&host.conn, "PATCH", "/v2/images/id", changes, NULL), 200);
    host_stop();
    check(strstr(host.asked[1], "application/openstack-images-v2.1-json-patch") != NULL);
}

TEST_MAIN(cmocka_unit_test(every_change_waits_for_an_election),
          cmocka_unit_test(a_patch_waits_for_an_election),
          cmocka_unit_test(the_part_ends_as_the_image_or_is_not_called_whole),
          cmocka_unit_test(a_stream_gets_every_byte_once),
          cmocka_unit_test(a_file_that_has_changed_is_never_sent_whole))
