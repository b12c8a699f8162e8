/* json.h - writing JSON (RFC 8259) into a buffer. Commas are the writer's: json_sep() adds one where needed. */
#ifndef ROOST_BASE_JSON_H
#define ROOST_BASE_JSON_H

#include "buffer.h"

/* A quoted string; bytes that are not valid UTF-8 are taken for Latin-1. */
void json_add_text(struct buffer *to, struct bytes s);
/* The number of bytes that this would append: up to six for each of S. */
size_t json_text_size(struct bytes s);
/* A comma unless the last byte is '{', '[', ':' or ',' or the buffer is empty. */
void json_sep(struct buffer *to);
/* ,"KEY": in front of a value, ,"KEY":"VALUE", ,"KEY":N, ,"KEY":true; each with json_sep(). KEY is plain text. */
void json_key(struct buffer *to, const char *key);
void json_key_string(struct buffer *to, const char *key, struct bytes value);
void json_key_u64(struct buffer *to, const char *key, uint64_t value);
void json_key_bool(struct buffer *to, const char *key, bool value);

#endif
