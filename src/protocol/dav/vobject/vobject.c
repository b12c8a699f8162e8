/* vobject.c - looks up and changes the items of a tree. */
#include "vobject.h"

#include "utf8.h"

bool vobject_is_text(struct bytes text)
{
	if (bytes_find(text, 0) < text.n)
		return false;
	if (bytes_is_ascii(text))
		return true;
	for (size_t n; text.n > 0; text = bytes_from(text, n))
		if ((n = utf8_valid(text)) == 0)
			return false;
	return true;
}

bool vcomponent_is(const struct vcomponent *c, const char *name)
{
	return c != NULL && bytes_equal_nocase_str(c->name, name);
}

static struct vcomponent *first_component_named(struct vcomponent *c, struct bytes name)
{
	while (c != NULL && !(c->name.n == name.n && bytes_equal_nocase(c->name, name)))
		c = c->next;
	return c;
}

static struct vproperty *first_property_named(struct vproperty *p, struct bytes name)
{
	while (p != NULL && !(p->name.n == name.n && bytes_equal_nocase(p->name, name)))
		p = p->next;
	return p;
}

struct vcomponent *vobject_child(const struct vcomponent *c, const char *name)
{
	return c == NULL ? NULL : first_component_named(c->children, bytes_of(name));
}

struct vproperty *vobject_property(const struct vcomponent *c, const char *name)
{
	return c == NULL ? NULL : first_property_named(c->properties, bytes_of(name));
}

struct vcomponent *vcomponent_next_like(const struct vcomponent *c)
{
	return c == NULL ? NULL : first_component_named(c->next, c->name);
}

struct vproperty *vproperty_next_like(const struct vproperty *p)
{
	return p == NULL ? NULL : first_property_named(p->next, p->name);
}

struct bytes vobject_value(const struct vcomponent *c, const char *property)
{
	const struct vproperty *p = vobject_property(c, property);

	return p == NULL ? BYTES_NONE : p->value;
}

struct bytes vproperty_parameter(const struct vproperty *p, const char *name)
{
	for (const struct vparameter *q = p == NULL ? NULL : p->parameters; q != NULL; q = q->next)
		if (bytes_equal_nocase_str(q->name, name))
			return q->value;
	return BYTES_NONE;
}

struct bytes vobject_unescape(struct bytes value, struct arena *a)
{
	uint8_t *to;
	size_t n = 0;

	if (bytes_find(value, '\\') == value.n)
		return value;
	to = arena_alloc(a, value.n);
	for (size_t i = 0; i < value.n; i++) {
		uint8_t escaped = value.p[i] == '\\' && i + 1 < value.n ? value.p[i + 1] : 0;

		if (escaped == 'n' || escaped == 'N') {
			to[n++] = '\n';
			i++;
		} else if (escaped == '\\' || escaped == ',' || escaped == ';' || escaped == ':' || escaped == '"') {
			to[n++] = value.p[++i];
		} else {
			to[n++] = value.p[i];
		}
	}
	return bytes_make(to, n);
}

static bool needs_backslash(uint8_t c)
{
	return c == '\\' || c == ',' || c == ';' || c == '\n' || c == '\r';
}

struct bytes vobject_escape(struct bytes text, struct arena *a)
{
	size_t extra = 0, n = 0;
	uint8_t *to;

	for (size_t i = 0; i < text.n; i++)
		extra += needs_backslash(text.p[i]);
	if (extra == 0)
		return text;
	to = arena_alloc(a, text.n + extra);
	for (size_t i = 0; i < text.n; i++) {
		uint8_t c = text.p[i];

		if (c == '\r' && i + 1 < text.n && text.p[i + 1] == '\n')
			continue;
		if (needs_backslash(c))
			to[n++] = '\\';
		to[n++] = c == '\n' || c == '\r' ? 'n' : c;
	}
	return bytes_make(to, n);
}

bool vobject_split(struct bytes *value, uint8_t separator, struct bytes *part_r)
{
	if (value->p == NULL)
		return false;
	for (size_t i = 0; i < value->n; i++) {
		if (value->p[i] == '\\') {
			i++;
		} else if (value->p[i] == separator) {
			*part_r = bytes_make(value->p, i);
			value->p += i + 1;
			value->n -= i + 1;
			return true;
		}
	}
	*part_r = *value;
	*value = BYTES_NONE;
	return true;
}

struct vcomponent *vcomponent_new(const char *name, struct arena *a)
{
	struct vcomponent *c = arena_zalloc(a, sizeof(*c));

	c->name = bytes_of(name);
	return c;
}

struct vcomponent *vcomponent_copy(const struct vcomponent *c, struct arena *a)
{
	struct vcomponent *copy = arena_alloc(a, sizeof(*copy));

	*copy = (struct vcomponent){ .name = c->name, .begin = c->begin, .end = c->end };
	for (const struct vproperty *p = c->properties; p != NULL; p = p->next) {
		vobject_add_property(copy, vproperty_copy(p, a));
		copy->last_property->children_before = p->children_before;
	}
	for (const struct vcomponent *child = c->children; child != NULL; child = child->next)
		vobject_add_child(copy, vcomponent_copy(child, a));
	return copy;
}

static void append_vparameter(struct vproperty *p, struct bytes name, struct bytes value, struct arena *a)
{
	struct vparameter *q = arena_alloc(a, sizeof(*q));

	*q = (struct vparameter){ .name = name, .value = value };
	*(p->parameters == NULL ? &p->parameters : &p->last_parameter->next) = q;
	p->last_parameter = q;
}

struct vproperty *vproperty_copy(const struct vproperty *p, struct arena *a)
{
	struct vproperty *copy = arena_alloc(a, sizeof(*copy));

	*copy = (struct vproperty){ .group = p->group, .name = p->name, .value = p->value, .source = p->source };
	for (const struct vparameter *q = p->parameters; q != NULL; q = q->next)
		append_vparameter(copy, q->name, q->value, a);
	return copy;
}

void vobject_add_child(struct vcomponent *c, struct vcomponent *child)
{
	child->parent = c;
	child->next = NULL;
	child->previous = c->children == NULL ? NULL : c->last_child;
	*(child->previous == NULL ? &c->children : &child->previous->next) = child;
	c->last_child = child;
}

void vobject_remove_child(struct vcomponent *c, struct vcomponent *child)
{
	*(child->previous == NULL ? &c->children : &child->previous->next) = child->next;
	*(child->next == NULL ? &c->last_child : &child->next->previous) = child->previous;
	child->parent = NULL;
}

void vobject_add_property(struct vcomponent *c, struct vproperty *p)
{
	p->children_before = 0;
	p->next = NULL;
	p->previous = c->properties == NULL ? NULL : c->last_property;
	*(p->previous == NULL ? &c->properties : &p->previous->next) = p;
	c->last_property = p;
}

void vobject_remove_property(struct vcomponent *c, struct vproperty *p)
{
	*(p->previous == NULL ? &c->properties : &p->previous->next) = p->next;
	*(p->next == NULL ? &c->last_property : &p->next->previous) = p->previous;
}

struct vproperty *vobject_add(struct vcomponent *c, const char *name, struct bytes value, struct arena *a)
{
	struct vproperty *p = arena_alloc(a, sizeof(*p));

	*p = (struct vproperty){ .name = bytes_of(name), .value = value };
	vobject_add_property(c, p);
	return p;
}

struct vproperty *vobject_set(struct vcomponent *c, const char *name, struct bytes value, struct arena *a)
{
	struct vproperty *p = vobject_property(c, name);

	if (p == NULL)
		return vobject_add(c, name, value, a);
	vproperty_set_value(p, value);
	return p;
}

void vobject_remove(struct vcomponent *c, const char *name)
{
	for (struct vproperty *p = vobject_property(c, name); p != NULL; p = vproperty_next_like(p))
		vobject_remove_property(c, p);
}

void vproperty_set_value(struct vproperty *p, struct bytes value)
{
	p->value = value;
	p->source = BYTES_NONE;
}

void vproperty_set_parameter(struct vproperty *p, const char *name, struct bytes value, struct arena *a)
{
	bool is_pending = value.n > 0;

	p->last_parameter = NULL;
	for (struct vparameter **link = &p->parameters, *q; (q = *link) != NULL;) {
		if (bytes_equal_nocase_str(q->name, name)) {
			if (!bytes_equal(q->value, value) || !is_pending)
				p->source = BYTES_NONE;
			if (!is_pending) {
				*link = q->next;
				continue;
			}
			q->value = value;
			is_pending = false;
		}
		p->last_parameter = q;
		link = &q->next;
	}
	if (is_pending)
		vproperty_add_parameter(p, name, value, a);
}

void vproperty_add_parameter(struct vproperty *p, const char *name, struct bytes value, struct arena *a)
{
	append_vparameter(p, bytes_of(name), value, a);
	p->source = BYTES_NONE;
}
