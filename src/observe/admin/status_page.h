/* status_page.h - the page at "/": a judgement as HTML, complete without its script. Pure. */
#ifndef ROOST_ADMIN_STATUS_PAGE_H
#define ROOST_ADMIN_STATUS_PAGE_H

#include "buffer.h"
#include "embedded.h"
#include "health.h"

void status_page_write(struct health *h, int64_t now_s, struct buffer *to);

/* status.css and status.js */
extern const struct embedded_file status_files[];

#endif
