/* fuzz_vobject.c - the input is an iCalendar object or a vCard. */
#include "fuzz.h"
#include "vobject.h"

static size_t count_properties(const struct vcomponent *c)
{
	size_t count = 0;

	for (const struct vproperty *p = c->properties; p != NULL; p = p->next)
		count++;
	for (const struct vcomponent *child = c->children; child != NULL; child = child->next)
		count += count_properties(child);
	return count;
}

/* Give each property its own value as a new value and as a parameter. */
static void change_lines(struct vcomponent *c, struct arena *a)
{
	for (struct vproperty *p = c->properties; p != NULL; p = p->next) {
		struct bytes text = vobject_unescape(p->value, a);

		FUZZ_CHECK(bytes_find(text, '\r') < text.n ||
		           bytes_equal(vobject_unescape(vobject_escape(text, a), a), text));
		vproperty_set_value(p, text);
		vproperty_set_parameter(p, "ENCODING", BYTES_NONE, a);
		vproperty_set_parameter(p, "X-TEXT", text, a);
	}
	for (struct vcomponent *child = c->children; child != NULL; child = child->next)
		change_lines(child, a);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct bytes in = bytes_make(data, size);
	struct buffer out = { 0 };
	struct arena a = { 0 };
	struct fault why;
	struct vcomponent *c = vobject_parse(in, &a, &why), *again;

	vobject_repair_folds(&out, in);
	FUZZ_CHECK(out.n <= in.n && (!bytes_is_ascii(in) || bytes_equal(buffer_bytes(&out), in)));
	FUZZ_CHECK(c != NULL || why.kind == FAULT_CLIENT);
	if (c != NULL) {
		buffer_clear(&out);
		vobject_write(&out, vcomponent_copy(c, &a));
		FUZZ_CHECK(bytes_equal(buffer_bytes(&out), in));
		buffer_clear(&out);
		change_lines(c, &a);
		vobject_write(&out, c);
		again = vobject_parse(buffer_bytes(&out), &a, &why);
		FUZZ_CHECK(again != NULL && count_properties(again) == count_properties(c));
	}
	buffer_fini(&out);
	arena_fini(&a);
	return 0;
}
