/* The requests and replies of an upload in pieces (docs/uploads.md). The upload of a file and the
 * mirror both use them, and each decides for itself where to send and when to try again. Pure. */
#ifndef TESSERA_CLIENT_PIECES_PROTOCOL_H
#define TESSERA_CLIENT_PIECES_PROTOCOL_H

#include "tessera/base/json.h"
#include "tessera/client/pieces_data.h"

struct http_client_request;

enum { PIECES_PATH = 160 };

struct pieces_start {
    const char *image, *fingerprint;
    int64_t size;
    bool drops_image;   /* the hosts delete the image if nobody continues the upload */
    bool chunk_digests; /* the digest of a piece is made of those of its chunks */
};
/* Returns the body of the POST that begins an upload, as a new reference. */
json_t *pieces_protocol_start(const struct pieces_start *start, char path_out[PIECES_PATH]);
/* @more: "", "/pieces" or "/seal". Returns @out. */
const char *pieces_protocol_path(const char *id, const char *more, char out[PIECES_PATH]);

enum pieces_state { PIECES_OPEN, PIECES_CHECKING, PIECES_COMPLETE, PIECES_FAILED };
/* @upload is a host's reply, or NULL. */
enum pieces_state pieces_protocol_state(const json_t *upload);

/* A walk over the pieces that @upload lacks. The caller sets the first two members. */
struct pieces_missing {
    const json_t *upload;
    int64_t piece_count;
    size_t range;
    int64_t in_range, given;
};
/* False: the end. Whatever the host has replied, there are at most piece_count numbers, and each is
 * that of a piece. */
bool pieces_protocol_next_missing(struct pieces_missing *walk, int64_t *number_out);

struct piece_head {
    char number[48], sha256[96], data[PIECE_DATA_HEADER];
    const char *lines[3];
};
/* Makes @request the PUT of a piece, without its URL and body. It points into @head. @sha256: NULL
 * if the host need not compare it. @data: the parts in the body, or NULL if that is the whole
 * piece. @from: the offset in @data at which the piece begins. */
void pieces_protocol_put(struct http_client_request *request, struct piece_head *head,
                         int64_t number, const char *sha256, const struct piece_data *data,
                         int64_t from);
/* Adds to such a request without @data that its body has the piece's @size bytes as records. */
void pieces_protocol_as_records(struct http_client_request *request, struct piece_head *head,
                                int64_t size);

#endif
