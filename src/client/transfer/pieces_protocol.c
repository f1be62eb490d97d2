#include "tessera/client/pieces_protocol.h"

#include <stdio.h>
#include <string.h>

#include "tessera/model/piece_records.h"
#include "tessera/sys/http_client.h"

json_t *pieces_protocol_start(const struct pieces_start *start, char path_out[PIECES_PATH])
{
    const char *keep = start->drops_image ? "keep_image=false&" : "";
    const char *digests = start->chunk_digests ? "chunk_digests=true&" : "";
    (void)snprintf(path_out, PIECES_PATH, "/v1/uploads?%s%sfingerprint=%s", keep, digests,
                   start->fingerprint);
    return json_pack("{s:s, s:I}", "image", start->image, "size", (json_int_t)start->size);
}

const char *pieces_protocol_path(const char *id, const char *more, char out[PIECES_PATH])
{
    (void)snprintf(out, PIECES_PATH, "/v1/uploads/%.64s%s", id, more);
    return out;
}

enum pieces_state pieces_protocol_state(const json_t *upload)
{
    const char *state = json_str_or(upload, "state", "");
    if (strcmp(state, "checking") == 0) {
        return PIECES_CHECKING;
    }
    if (strcmp(state, "complete") == 0) {
        return PIECES_COMPLETE;
    }
    return strcmp(state, "failed") == 0 ? PIECES_FAILED : PIECES_OPEN;
}

bool pieces_protocol_next_missing(struct pieces_missing *walk, int64_t *number_out)
{
    const json_t *ranges = json_arr(walk->upload, "missing");
    while (walk->range < json_array_size(ranges) && walk->given < walk->piece_count) {
        const json_t *range = json_array_get(ranges, walk->range);
        int64_t number = json_integer_value(json_array_get(range, 0)) + walk->in_range;
        int64_t last = json_integer_value(json_array_get(range, 1));
        if (number >= 0 && number <= last && number < walk->piece_count) {
            walk->in_range++;
            walk->given++;
            *number_out = number;
            return true;
        }
        walk->range++;
        walk->in_range = 0;
    }
    return false;
}

void pieces_protocol_put(struct http_client_request *request, struct piece_head *head,
                         int64_t number, const char *sha256, const struct piece_data *data,
                         int64_t from)
{
    request->method = "PUT";
    request->content_type = "application/octet-stream";
    request->headers = head->lines;
    request->header_count = 0;
    (void)snprintf(head->number, sizeof(head->number), "X-Tessera-Piece: %lld", (long long)number);
    head->lines[request->header_count++] = head->number;
    if (sha256 != NULL) {
        (void)snprintf(head->sha256, sizeof(head->sha256), "X-Tessera-SHA256: %s", sha256);
        head->lines[request->header_count++] = head->sha256;
    }
    if (data != NULL) {
        piece_data_header(data, from, head->data);
        head->lines[request->header_count++] = head->data;
    }
}

void pieces_protocol_as_records(struct http_client_request *request, struct piece_head *head,
                                int64_t size)
{
    (void)snprintf(head->data, sizeof(head->data), PIECE_RECORDS_HEADER "%lld", (long long)size);
    head->lines[request->header_count++] = head->data;
}
