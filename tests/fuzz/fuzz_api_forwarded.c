/* X-Forwarded-*: the headers of a stranger change nothing. Those of a trusted proxy yield a valid
 * origin and address, and nothing in front of what the proxy has appended counts. Each line of the
 * input is a header, whose first byte chooses the name. */
#include "api/face.h"
#include "fuzz.h"
#include "tessera/base/network.h"
#include "tessera/base/str.h"
#include "tessera/model/config.h"

enum { HEADERS_MAX = 16 };
enum header { FOR, HOST, PROTO, KINDS };
static const char own_origin[] = "http://inner:9292";

static struct {
    const char *peer;
    enum header kinds[HEADERS_MAX + KINDS];
    char *values[HEADERS_MAX + KINDS];
    size_t count;
} request;

/* The linker puts these in the place of a connection (CMakeLists.txt). */
__typeof__(http_header_at) played_header_at __asm__("__wrap_http_header_at");
__typeof__(http_origin) played_origin __asm__("__wrap_http_origin");
__typeof__(http_conn) played_conn __asm__("__wrap_http_conn");
__typeof__(conn_peer_address) played_peer_address __asm__("__wrap_conn_peer_address");

bool played_header_at(const struct http_req *req, size_t n, const char **name, const char **value)
{
    static const char *const names[] = {"X-Forwarded-For", "x-forwarded-host", "X-FORWARDED-PROTO"};
    (void)req;
    if (n >= request.count) {
        return false;
    }
    *name = names[request.kinds[n]];
    *value = request.values[n];
    return true;
}

void played_origin(const struct http_req *req, char *out, size_t size)
{
    (void)req;
    fuzz_check(str_copy(out, size, own_origin));
}

struct conn *played_conn(const struct http_req *req)
{
    (void)req;
    return NULL;
}

const char *played_peer_address(const struct conn *c)
{
    (void)c;
    return request.peer;
}

static void add_header(enum header kind, char *value)
{
    request.kinds[request.count] = kind;
    request.values[request.count++] = value;
}

struct outcome {
    char origin[512], client[API_CLIENT_TEXT];
};

static struct outcome send_from(const char *peer)
{
    char *networks[] = {"192.0.2.0/24", "2001:db8::/64"};
    struct config_list proxies = {.items = networks, .count = 2};
    struct api_options options = {.trusted_proxies = &proxies};
    struct api_req r = {.o = &options};
    struct outcome out;
    request.peer = peer;
    api_origin(&r, out.origin, sizeof(out.origin));
    api_client(&r, out.client);
    return out;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_in in = {data, size};
    uint8_t address[NETWORK_ADDRESS];
    while (in.size > 0 && request.count < HEADERS_MAX) {
        enum header kind = (enum header)(fuzz_u8(&in) % KINDS);
        add_header(kind, fuzz_text(fuzz_until(&in, '\n')));
    }
    struct outcome out = send_from("198.51.100.1:5000");
    fuzz_check(strcmp(out.origin, own_origin) == 0);
    fuzz_check(strcmp(out.client, request.peer) == 0);

    out = send_from("192.0.2.1:5000");
    fuzz_check(str_starts(out.origin, "http://") || str_starts(out.origin, "https://"));
    fuzz_check(http_host_valid(strchr(out.origin, '/') + 2));
    fuzz_check(network_address(out.client, address));
    fuzz_check(out.client[strspn(out.client, "0123456789abcdefABCDEF.:[]")] == '\0');

    add_header(FOR, strdup("203.0.113.9"));
    add_header(HOST, strdup("images.example"));
    add_header(PROTO, strdup("https"));
    out = send_from("192.0.2.1:5000");
    fuzz_check(strcmp(out.origin, "https://images.example") == 0);
    fuzz_check(strcmp(out.client, "203.0.113.9") == 0);
    while (request.count > 0) {
        free(request.values[--request.count]);
    }
    return 0;
}
