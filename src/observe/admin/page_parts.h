/* page_parts.h - the pieces of HTML that the status page is made of. Pure. */
#ifndef ROOST_ADMIN_PAGE_PARTS_H
#define ROOST_ADMIN_PAGE_PARTS_H

#include "buffer.h"
#include "health_figures.h"

/* Append MARKUP, with each %s replaced by an argument, escaped for text and quoted attributes. There is only %s. */
void page_add(struct buffer *to, const char *markup, ...) __attribute__((format(printf, 2, 3)));
/* Append TEXT, escaped, with what it has between backticks as code. */
void page_prose(struct buffer *to, struct health *h, const char *text);
/* Each severity has a shape of its own, so that nothing depends on colour. */
void page_mark(struct buffer *to, enum health_severity severity);
void page_graph(struct buffer *to, const struct health_series *s);

#endif
