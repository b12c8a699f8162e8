/* mime_line_ends.h - lines that end in LF alone, where RFC 5322 section 2.3 demands CR LF. Pure. */
#ifndef ROOST_MIME_LINE_ENDS_H
#define ROOST_MIME_LINE_ENDS_H

#include "mime.h"

/* The number of LFs in TEXT that do not follow a CR. */
size_t mime_count_bare_lf(struct bytes text);
/* MESSAGE without the byte order mark that an editor has put before its first field. */
struct bytes mime_without_bom(struct bytes message);
/* MESSAGE without that mark, and with a CR before each such LF, except in the content of parts whose
 * Content-Transfer-Encoding is binary. The result is MESSAGE itself if it has neither, else in A. */
struct bytes mime_with_crlf(struct bytes message, const struct mime_limits *limits, struct arena *a);

#endif
