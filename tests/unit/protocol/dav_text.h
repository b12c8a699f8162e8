/* dav_text.h - what the tests of content lines and of calendar objects share. */
#ifndef ROOST_TESTS_DAV_TEXT_H
#define ROOST_TESTS_DAV_TEXT_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <string.h>

#include "dav_xml.h"
#include "vobject.h"

#define ROWS(table) (sizeof(table) / sizeof((table)[0]))

static struct arena arena;
static uint64_t seed = 1;

static inline int free_arena(void **state)
{
	arena_fini(&arena);
	return 0;
}

/* A repeatable number below LIMIT. */
static inline int below(size_t limit)
{
	seed = seed * 6364136223846793005u + 1442695040888963407u;
	return (int)((seed >> 33) % limit);
}

#define ANY(table) ((table)[below(ROWS(table))])

/* The content of B, which is freed. */
static inline const char *finish(struct buffer *b)
{
	const char *text = arena_str(&arena, buffer_bytes(b));

	buffer_fini(b);
	return text;
}

static inline struct vcomponent *parsed(const char *text)
{
	struct fault why;
	struct vcomponent *c = vobject_parse(bytes_of(text), &arena, &why);

	if (c == NULL)
		fail_msg("%s in %s", why.what, text);
	return c;
}

static inline const char *written(const struct vcomponent *c)
{
	struct buffer b = { 0 };

	vobject_write(&b, c);
	return finish(&b);
}

/* An element of the namespace NS with CONTENT. */
static inline const struct xml_node *element(const char *ns, const char *content)
{
	struct fault why;
	const struct xml_node *n = xml_parse(bytes_of(arena_printf(&arena, "<x xmlns='%s'>%s</x>", ns, content)),
	                                     &arena, &why);

	assert_non_null(n);
	return n;
}

#endif
