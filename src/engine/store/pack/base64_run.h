/* base64_run.h - the parts of a message that can be stored decoded, because encoding them again gives the same bytes.
 * Pure.
 *
 * A run is a row of lines of base64 digits that have the same length and end with CRLF. Its last line may be shorter.
 * It has a multiple of four digits and ends with a digit, so padding and the last line end are not part of it. Such
 * text has only one decoding, whatever the MIME structure around it says. */
#ifndef ROOST_STORE_PACK_BASE64_RUN_H
#define ROOST_STORE_PACK_BASE64_RUN_H

#include "buffer.h"

struct base64_run {
	uint32_t start, size; /* in the message, with line ends */
	uint32_t line;        /* digits in a line */
};

/* The first run of at least MIN_SIZE bytes that begins at or behind FROM. False: there is none. */
bool base64_run_find(struct bytes message, size_t from, size_t min_size, struct base64_run *run_r);
/* Whether base64_run_find() could have returned that size and line length. */
bool base64_run_is_valid(const struct base64_run *run);
/* Append the content of RUN, which was found in MESSAGE. */
void base64_run_decode(struct bytes message, const struct base64_run *run, struct buffer *to);
/* The part of the content that is needed for SIZE bytes of RUN's text, from OFFSET within the run. SIZE is not 0. */
void base64_run_content(const struct base64_run *run, size_t offset, size_t size, size_t *offset_r, size_t *size_r);
/* Append that text. CONTENT is that part. */
void base64_run_encode(const struct base64_run *run, size_t offset, size_t size, struct bytes content,
                       struct buffer *to);

#endif
