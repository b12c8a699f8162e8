/* dav_propstat.c - writes the selected properties of a resource, grouped by their status. */
#include <string.h>

#include "dav_xml.h"

#define MAX_GETTERS 4 /* tables that have the same property */
/* Getters read the content of their element again for each response. */
#define MAX_SELECTION_ELEMENTS 1000

/* A property that each response is asked for. */
struct wanted_property {
	const char *ns, *name;
	const struct xml_node *asked; /* NULL: it is left out where it is absent */
	const struct dav_property *rows[MAX_GETTERS];
	size_t row_count;
	struct bytes start_tag, end_tag, empty_tag;
	unsigned status; /* in the current response */
};

struct dav_writer {
	struct dav_selection selection;
	struct wanted_property *wanted;
	size_t count;
};

static size_t count_descendants(const struct xml_node *parent)
{
	size_t count = 0;

	for (const struct xml_node *n = parent->first; n != NULL; n = n->next)
		count += 1 + count_descendants(n);
	return count;
}

bool dav_selection_read(const struct xml_node *parent, struct dav_selection *s, struct fault *why)
{
	size_t count = 0;

	*s = (struct dav_selection){ .mode = DAV_SELECT_NAMED, .named = xml_child(parent, NS_DAV, "prop") };
	if (s->named == NULL && xml_child(parent, NS_DAV, "propname") != NULL)
		s->mode = DAV_SELECT_NAMES;
	else if (s->named == NULL)
		*s = (struct dav_selection){ .mode = DAV_SELECT_ALL, .named = xml_child(parent, NS_DAV, "include") };
	for (const struct xml_node *n = s->named != NULL ? s->named->first : NULL; n != NULL; n = n->next)
		count++;
	if (s->named != NULL && count_descendants(s->named) > MAX_SELECTION_ELEMENTS)
		return fault_set(why, FAULT_CLIENT, "a list of properties can have at most %d elements",
		                 MAX_SELECTION_ELEMENTS);
	return count <= DAV_MAX_PROPERTIES ||
	       fault_set(why, FAULT_CLIENT, "a request can name at most %d properties", DAV_MAX_PROPERTIES);
}

static struct wanted_property *find_wanted(const struct dav_writer *w, const char *ns, const char *name)
{
	for (size_t i = 0; i < w->count; i++) {
		if (strcmp(w->wanted[i].name, name) == 0 && strcmp(w->wanted[i].ns, ns) == 0)
			return &w->wanted[i];
	}
	return NULL;
}

static void want_property(struct dav_writer *w, const char *ns, const char *name, const struct xml_node *asked,
                          struct arena *a)
{
	struct wanted_property *p = &w->wanted[w->count];
	struct buffer tags = { 0 };
	struct bytes text;

	if (find_wanted(w, ns, name) != NULL)
		return;
	w->count++;
	*p = (struct wanted_property){ .ns = ns, .name = name, .asked = asked };
	dav_add_named(&tags, ns, name, BYTES_NONE);
	p->empty_tag = arena_copy(a, buffer_bytes(&tags));
	buffer_clear(&tags);
	dav_add_named(&tags, ns, name, BYTES_LIT(" "));
	text = arena_copy(a, buffer_bytes(&tags));
	p->end_tag = bytes_from(text, bytes_rfind(text, '<'));
	p->start_tag = bytes_sub(text, 0, text.n - p->end_tag.n - 1);
	buffer_fini(&tags);
}

struct dav_writer *dav_writer_new(const struct dav_selection *s, const struct dav_property *const *tables,
                                  struct arena *a)
{
	const struct xml_node *first = s->named != NULL ? s->named->first : NULL;
	struct dav_writer *w = arena_zalloc(a, sizeof(*w));
	size_t room = 0;

	for (const struct xml_node *n = first; n != NULL; n = n->next)
		room++;
	for (size_t i = 0; s->mode != DAV_SELECT_NAMED && tables[i] != NULL; i++) {
		for (const struct dav_property *row = tables[i]; row->name != NULL; row++)
			room++;
	}
	w->selection = *s;
	w->wanted = arena_array(a, room + 1, sizeof(*w->wanted));
	for (const struct xml_node *n = first; n != NULL; n = n->next)
		want_property(w, n->ns, n->name, n, a);
	for (size_t i = 0; tables[i] != NULL; i++) {
		for (const struct dav_property *row = tables[i]; row->name != NULL; row++) {
			struct wanted_property *p;

			if (s->mode == DAV_SELECT_NAMES || (s->mode == DAV_SELECT_ALL && (row->flags & DAV_IN_ALLPROP)))
				want_property(w, row->ns, row->name, NULL, a);
			p = find_wanted(w, row->ns, row->name);
			if (p != NULL && p->row_count < MAX_GETTERS)
				p->rows[p->row_count++] = row;
		}
	}
	return w;
}

/* Append P if it is found, and return its status. */
static unsigned add_wanted(const struct dav_writer *w, const struct wanted_property *p, struct buffer *to,
                           void *subject, const struct dav_stored_property *stored, size_t stored_count)
{
	const size_t start = to->n, content = start + p->start_tag.n;
	unsigned status = DAV_ABSENT;

	buffer_add(to, p->start_tag);
	for (size_t i = 0; i < p->row_count && status == DAV_ABSENT; i++) {
		status = p->rows[i]->get(subject, p->asked, to);
		if (status != DAV_FOUND)
			to->n = content;
	}
	for (size_t i = 0; i < stored_count && status == DAV_ABSENT; i++) {
		if (strcmp(stored[i].name, p->name) == 0 && strcmp(stored[i].ns, p->ns) == 0) {
			buffer_add(to, stored[i].content);
			status = DAV_FOUND;
		}
	}
	if (to->n > content && w->selection.mode != DAV_SELECT_NAMES) {
		buffer_add(to, p->end_tag);
		return status;
	}
	to->n = start;
	if (status == DAV_FOUND)
		buffer_add(to, p->empty_tag);
	return status;
}

static bool is_reported_failure(const struct dav_writer *w, const struct wanted_property *p)
{
	return p->status != DAV_FOUND && p->asked != NULL && (p->status != DAV_ABSENT || !w->selection.omits_absent);
}

static void end_propstat(struct buffer *to, unsigned status)
{
	buffer_add_str(to, "</D:prop>");
	dav_add_status(to, status);
	buffer_add_str(to, "</D:propstat>");
}

static void add_failed_propstats(struct dav_writer *w, struct buffer *to)
{
	for (size_t first = 0; first < w->count; first++) {
		const unsigned status = w->wanted[first].status;

		if (!is_reported_failure(w, &w->wanted[first]))
			continue;
		buffer_add_str(to, "<D:propstat><D:prop>");
		for (struct wanted_property *p = &w->wanted[first]; p < w->wanted + w->count; p++) {
			if (p->status == status && p->asked != NULL) {
				buffer_add(to, p->empty_tag);
				p->status = DAV_FOUND;
			}
		}
		end_propstat(to, status);
	}
}

void dav_write_response(struct dav_writer *w, struct buffer *to, struct bytes base, struct bytes name, void *subject,
                        const struct dav_stored_property *stored, size_t stored_count)
{
	bool has_failures = false;
	size_t start, content;

	buffer_add_str(to, "<D:response>");
	dav_add_href(to, base, name);
	start = to->n;
	buffer_add_str(to, "<D:propstat><D:prop>");
	content = to->n;
	for (struct wanted_property *p = w->wanted; p < w->wanted + w->count; p++) {
		p->status = add_wanted(w, p, to, subject, stored, stored_count);
		has_failures = has_failures || is_reported_failure(w, p);
	}
	for (size_t i = 0; w->selection.mode != DAV_SELECT_NAMED && i < stored_count; i++) {
		if (find_wanted(w, stored[i].ns, stored[i].name) == NULL)
			dav_add_named(to, stored[i].ns, stored[i].name,
			              w->selection.mode == DAV_SELECT_ALL ? stored[i].content : BYTES_NONE);
	}
	if (to->n == content && has_failures)
		to->n = start;
	else
		end_propstat(to, DAV_FOUND);
	if (has_failures)
		add_failed_propstats(w, to);
	buffer_add_str(to, "</D:response>");
}
