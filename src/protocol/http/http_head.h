/* http_head.h - the head of an HTTP/1.1 message: a start line, header fields and an empty line (RFC 9112). Pure.
 * Results borrow from the input. */
#ifndef ROOST_HTTP_HEAD_H
#define ROOST_HTTP_HEAD_H

#include "buffer.h"

/* The value of the first field called NAME (in any case), without the spaces around it; empty if there is none. */
struct bytes http_head_field(struct bytes head, const char *name);

#endif
