/* page_parts.c - escaping, marks and graphs. */
#include "page_parts.h"

#include <assert.h>
#include <string.h>

#include "health_words.h"

#define GRAPH_WIDTH 120
#define GRAPH_HEIGHT 30
#define GRAPH_SAMPLES_MIN 12

void page_add(struct buffer *to, const char *markup, ...)
{
	const char *hole;
	va_list ap;

	va_start(ap, markup);
	for (; (hole = strchr(markup, '%')) != NULL; markup = hole + 2) {
		assert(hole[1] == 's');
		buffer_add(to, bytes_make(markup, (size_t)(hole - markup)));
		for (const char *c = va_arg(ap, const char *); *c != '\0'; c++) {
			if (strchr("<>&\"'", *c) != NULL)
				buffer_addf(to, "&#%d;", *c);
			else
				buffer_add_u8(to, (uint8_t)*c);
		}
	}
	va_end(ap);
	buffer_add_str(to, markup);
}

void page_prose(struct buffer *to, struct health *h, const char *text)
{
	const char *begin, *end;

	while ((begin = strchr(text, '`')) != NULL && (end = strchr(begin + 1, '`')) != NULL) {
		page_add(to, "%s<code>%s</code>", health_say(h, "%.*s", (int)(begin - text), text),
		         health_say(h, "%.*s", (int)(end - begin - 1), begin + 1));
		text = end + 1;
	}
	page_add(to, "%s", text);
}

void page_mark(struct buffer *to, enum health_severity severity)
{
	static const char circle[] = "M10 1a9 9 0 100 18 9 9 0 000-18";
	static const char *const shapes[][2] = {
		[HEALTH_OK] = { circle, "M6 10.5l3 3 5-6.5" },
		[HEALTH_NOTICE] = { circle, "M10 6v.1M10 9.5v5" },
		[HEALTH_WARNING] = { "M10 1l10 18H0z", "M10 8v4.5M10 16v.1" },
		[HEALTH_CRITICAL] = { "M6 1h8l5 5v8l-5 5H6l-5-5V6z", "M7 7l6 6M13 7l-6 6" },
	};
	const char *name = health_severity_name(severity);

	page_add(to,
	         "<svg class='mark %s' viewBox='0 0 20 20' role=img aria-label=%s><path d='%s'/><path d='%s'/></svg>",
	         name, name, shapes[severity][0], shapes[severity][1]);
}

/* A young daemon's samples fill the width, too. */
static double graph_x(const struct health_series *s, size_t age)
{
	size_t span = s->count > GRAPH_SAMPLES_MIN ? s->count : GRAPH_SAMPLES_MIN;

	return GRAPH_WIDTH - GRAPH_WIDTH * (double)age / (double)(span - 1);
}

static void add_points(struct buffer *to, const struct health_series *s)
{
	double peak = health_peak(s), scale = peak > 0 ? (GRAPH_HEIGHT - 2) / peak : 0;

	for (size_t age = 0; age < s->count; age++)
		buffer_addf(to, "%.1f,%.1f ", graph_x(s, age), GRAPH_HEIGHT - s->at[age] * scale);
}

void page_graph(struct buffer *to, const struct health_series *s)
{
	buffer_addf(to, "<svg class=graph viewBox='0 0 %d %d' preserveAspectRatio=none aria-hidden=true>", GRAPH_WIDTH,
	            GRAPH_HEIGHT);
	if (s->count > 1) {
		buffer_addf(to, "<polygon points='%.1f,%d %d,%d ", graph_x(s, s->count - 1), GRAPH_HEIGHT, GRAPH_WIDTH,
		            GRAPH_HEIGHT);
		add_points(to, s);
		buffer_add_str(to, "'/><polyline points='");
		add_points(to, s);
		buffer_add_str(to, "'/>");
	}
	buffer_add_str(to, "</svg>");
}
