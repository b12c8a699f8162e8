/* top_screen.h - what `roost top` shows, as lines of text. Pure. */
#ifndef ROOST_VERBS_TOP_SCREEN_H
#define ROOST_VERBS_TOP_SCREEN_H

#include "buffer.h"
#include "health.h"

struct top_style {
	size_t columns;
	bool is_terminal, has_colour, has_utf8;
};

void top_screen(struct health *h, const struct top_style *style, struct buffer *to);

#endif
