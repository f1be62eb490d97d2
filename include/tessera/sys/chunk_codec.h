/* The encoding of a chunk: its plain bytes, or one zstd frame (RFC 8878) that is shorter than these
 * and states their number. A frame depends on nothing but its chunk, so any receiver can keep it
 * or send it on. The chunk's name stays the SHA-256 of the plain bytes.
 *
 * An image may itself be a zstd file. So the content never tells which of the two it is, and
 * whatever carries a chunk must say that. Thread: any except those of loops, because packing and
 * unpacking take milliseconds. */
#ifndef TESSERA_SYS_CHUNK_CODEC_H
#define TESSERA_SYS_CHUNK_CODEC_H

#include <stddef.h>

#include "tessera/sys/frame_memory.h"

/* Writes the frame to @out, which has @size bytes, and returns its size. 0: the chunk stays plain,
 * because it would hardly shrink or there is no memory. A small sample decides that, so compressed
 * and encrypted data costs almost nothing. */
size_t chunk_codec_pack(const void *data, size_t size, void *out);
/* The same into a frame of its own, which is empty if the chunk stays plain. */
struct chunk_frame chunk_codec_pack_frame(const void *data, size_t size);
/* The same, and the frame replaces the beginning of the chunk. */
size_t chunk_codec_pack_in_place(void *buffer, size_t size);
/* The same into new memory, which the caller frees. NULL: the chunk stays plain. */
void *chunk_codec_pack_new(const void *data, size_t size, size_t *frame_size_out);

/* TSR_ECORRUPT unless @frame is such a frame of exactly @size bytes. It writes no more than those,
 * and the caller must still check their digest. TSR_ENOMEM says nothing about the frame. */
int chunk_codec_unpack(const void *frame, size_t frame_size, void *out, size_t size);
/* The same for a frame at the beginning of @buffer, which has @size bytes. */
int chunk_codec_unpack_in_place(void *buffer, size_t frame_size, size_t size);

#endif
